//! The pause that a collector asks for, which OTLP calls throttling.

use std::time::{Duration, SystemTime};

use base64::Engine;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use grpc::protobuf::{last, repeated};
use hyper::HeaderMap;
use hyper::header::RETRY_AFTER;

/// The longest pause. A wrong clock or a wrong unit must not end the export.
const MAX_PAUSE: Duration = Duration::from_mins(5);

/// Returns the pause that the first headers of a response ask for.
pub fn requested_pause(headers: &HeaderMap) -> Option<Duration> {
    let pause = retry_after(headers).or_else(|| retry_info(headers))?;
    Some(pause.min(MAX_PAUSE))
}

/// Reads a number of seconds, or a date (RFC 9110 §10.2.3).
fn retry_after(headers: &HeaderMap) -> Option<Duration> {
    let text = headers.get(RETRY_AFTER)?.to_str().ok()?;
    match text.parse() {
        Ok(seconds) => Some(Duration::from_secs(seconds)),
        Err(_) => httpdate::parse_http_date(text).ok()?.duration_since(SystemTime::now()).ok(),
    }
}

/// Reads the `RetryInfo` among the details of a `google.rpc.Status`.
fn retry_info(headers: &HeaderMap) -> Option<Duration> {
    let encoded = headers.get("grpc-status-details-bin")?.to_str().ok()?;
    let status = STANDARD_NO_PAD.decode(encoded.trim_end_matches('=')).ok()?;
    let is_retry_info = |any: &&[u8]| last(any, 1).bytes().ends_with(b"/google.rpc.RetryInfo");
    let detail = repeated(&status, 3).find(is_retry_info)?;
    let delay = last(last(detail, 2).bytes(), 1).bytes();
    let seconds = Duration::from_secs(last(delay, 1).number());
    Some(seconds.saturating_add(Duration::from_nanos(last(delay, 2).number())))
}
