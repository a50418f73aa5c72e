//! The headers of a call, and the status in its last ones.

use std::time::Duration;

use grpc_codec::Code;
use http::{HeaderMap, HeaderName, HeaderValue};
use percent_encoding::{AsciiSet, CONTROLS, percent_decode, utf8_percent_encode};

use crate::error::Error;

/// The content type of requests and responses.
pub const CONTENT: HeaderValue = HeaderValue::from_static("application/grpc");
/// The header with the time that a call may take.
pub static TIMEOUT: HeaderName = HeaderName::from_static("grpc-timeout");
/// The header with the compression of messages.
pub static ENCODING: HeaderName = HeaderName::from_static("grpc-encoding");
/// The header with the compressions that the sender understands.
pub static ACCEPT_ENCODING: HeaderName = HeaderName::from_static("grpc-accept-encoding");

static STATUS: HeaderName = HeaderName::from_static("grpc-status");
static MESSAGE: HeaderName = HeaderName::from_static("grpc-message");
const ESCAPED: &AsciiSet = &CONTROLS.add(b'%');

/// The bytes of an error's text. Clients take 8 KiB of headers, and an escaped byte takes three.
const MAX_TEXT_BYTES: usize = 2_000;

/// Reads a timeout: at most eight digits and a unit, such as `500m`.
pub fn parse_timeout(value: &HeaderValue) -> Option<Duration> {
    let (unit, digits) = value.as_bytes().split_last()?;
    if !(1..=8).contains(&digits.len()) || !digits.iter().all(u8::is_ascii_digit) {
        return None;
    }
    let number = digits.iter().fold(0, |number, digit| 10 * number + u64::from(digit - b'0'));
    Some(match unit {
        b'H' => Duration::from_hours(number),
        b'M' => Duration::from_mins(number),
        b'S' => Duration::from_secs(number),
        b'm' => Duration::from_millis(number),
        b'u' => Duration::from_micros(number),
        b'n' => Duration::from_nanos(number),
        _ => return None,
    })
}

/// Returns whether messages may be compressed with gzip. Fails with any other compression.
pub fn has_gzip(headers: &HeaderMap) -> Result<bool, &HeaderValue> {
    match headers.get(&ENCODING) {
        Some(name) if name == "gzip" => Ok(true),
        Some(name) if name != "identity" && !name.is_empty() => Err(name),
        _ => Ok(false),
    }
}

/// Adds the status `OK` to the last headers of a call.
pub fn write_success(headers: &mut HeaderMap) {
    headers.insert(&STATUS, HeaderValue::from_static("0"));
}

/// Adds an error to the last headers of a call.
pub fn write_failure(headers: &mut HeaderMap, code: Code, text: &str) {
    headers.insert(&STATUS, (code as u16).into());
    let text = text[..text.floor_char_boundary(MAX_TEXT_BYTES)].trim();
    if let Ok(value) = utf8_percent_encode(text, ESCAPED).to_string().try_into() {
        headers.insert(&MESSAGE, value);
    }
}

/// Returns the status in the last headers of a call, if they have one.
pub fn read_status(headers: &HeaderMap) -> Option<Result<(), Error>> {
    let number = headers.get(&STATUS)?.to_str().ok().and_then(|text| text.parse().ok());
    let number = number.unwrap_or(Code::Unknown as u64);
    if number == 0 {
        return Some(Ok(()));
    }
    let text = percent_decode(headers.get(&MESSAGE).map_or(&[], HeaderValue::as_bytes));
    Some(Err(Error::Status(Code::from_number(number), text.decode_utf8_lossy().into())))
}
