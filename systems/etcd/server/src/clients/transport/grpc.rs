//! The headers of a call of gRPC, and the statuses with which the transport refuses one. Codes and
//! texts are those of Go's library, which etcd uses.

use std::future::pending;
use std::time::{Duration, Instant};

use grpc::headers::{ACCEPT_ENCODING, TIMEOUT, has_gzip, parse_timeout};
use tokio::time::sleep_until;
use tonic::codegen::http::header::CONTENT_TYPE;
use tonic::codegen::http::{HeaderValue, Method, Request, Response, StatusCode};
use tonic::{Code, Status};

/// The settings of a call that its headers state.
#[derive(Clone, Copy, Default, Debug)]
pub struct CallOptions {
    /// The time at which the client stops waiting.
    pub deadline: Option<Instant>,
    /// Whether requests may be compressed with gzip. Responses then are, too.
    pub has_gzip: bool,
}

impl CallOptions {
    /// Reads the headers of a call that has begun at this time.
    ///
    /// # Errors
    /// Returns the response that refuses the call.
    pub fn of<B>(request: &Request<B>, begun: Instant) -> Result<CallOptions, Refusal> {
        let (method, headers) = (request.method(), request.headers());
        let text = |value: &HeaderValue| String::from_utf8_lossy(value.as_bytes()).into_owned();
        if !is_grpc(request) {
            let kind = headers.get(CONTENT_TYPE).map(text).unwrap_or_default();
            let status = format!("invalid gRPC request content-type {kind:?}");
            return Err(Refusal(StatusCode::UNSUPPORTED_MEDIA_TYPE, Code::InvalidArgument, status));
        }
        if method != Method::POST {
            let status =
                format!("Received a HEADERS frame with :method \"{method}\" which should be POST");
            return Err(Refusal(StatusCode::METHOD_NOT_ALLOWED, Code::Internal, status));
        }
        let has_gzip = has_gzip(headers).map_err(|name| {
            let status = "grpc: Decompressor is not installed for grpc-encoding";
            Refusal(StatusCode::OK, Code::Unimplemented, format!("{status} {:?}", text(name)))
        })?;
        let Some(value) = headers.get(&TIMEOUT) else {
            return Ok(CallOptions { deadline: None, has_gzip });
        };
        let Some(timeout) = parse_timeout(value) else {
            let status = format!("malformed grpc-timeout: {:?}", text(value));
            return Err(Refusal(StatusCode::BAD_REQUEST, Code::Internal, status));
        };
        if has_passed(begun, timeout) {
            return Err(Refusal(StatusCode::OK, Code::DeadlineExceeded, DEADLINE_EXCEEDED.into()));
        }
        Ok(CallOptions { deadline: begun.checked_add(timeout), has_gzip })
    }
}

/// The codes of HTTP and gRPC, and the text, for a call that does not begin.
#[derive(Debug)]
pub struct Refusal(StatusCode, Code, String);

impl Refusal {
    /// Returns the code of gRPC.
    pub fn code(&self) -> Code {
        self.1
    }

    /// Returns the response, which has no content.
    pub fn into_response(self) -> Response<()> {
        let mut response = Status::new(self.1, self.2).into_http();
        *response.status_mut() = self.0;
        response.headers_mut().insert(&ACCEPT_ENCODING, HeaderValue::from_static("identity,gzip"));
        response
    }
}

/// Returns whether the content type of a request is that of gRPC.
pub fn is_grpc<B>(request: &Request<B>) -> bool {
    let kind = request.headers().get(CONTENT_TYPE);
    let rest = kind.and_then(|kind| kind.as_bytes().strip_prefix(b"application/grpc"));
    matches!(rest, Some([] | [b'+' | b';', ..]))
}

/// Returns whether the timeout of a call that has just begun has passed. A usual one cannot have,
/// so it costs no reading of the clock.
pub fn has_passed(begun: Instant, timeout: Duration) -> bool {
    timeout < Duration::from_millis(1) && begun.elapsed() >= timeout
}

const DEADLINE_EXCEEDED: &str = "context deadline exceeded";

/// Returns the status of a call that has passed its deadline.
pub fn deadline_exceeded() -> Status {
    Status::deadline_exceeded(DEADLINE_EXCEEDED)
}

/// Waits for a result, but not beyond the deadline.
pub async fn until<T>(
    deadline: Option<Instant>,
    result: impl Future<Output = Result<T, Status>>,
) -> Result<T, Status> {
    let expiry = async {
        match deadline {
            Some(deadline) => sleep_until(deadline.into()).await,
            None => pending().await,
        }
    };
    tokio::select! {
        biased;
        () = expiry => Err(deadline_exceeded()),
        result = result => result,
    }
}

/// Returns the status for a message of this many bytes, which is larger than the limit.
pub fn too_large(bytes: usize, limit: usize) -> Status {
    Status::resource_exhausted(format!(
        "grpc: received message larger than max ({bytes} vs. {limit})"
    ))
}
