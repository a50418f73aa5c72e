//! The reason why a request fails.

use grpc::Code;
use hyper::StatusCode;

/// A status of HTTP, and a sentence for people.
#[derive(Clone, Debug)]
pub struct Refusal {
    pub status: StatusCode,
    pub text: String,
}

pub type Result<T> = std::result::Result<T, Refusal>;

impl Refusal {
    pub fn new(status: StatusCode, text: impl Into<String>) -> Refusal {
        Refusal { status, text: text.into() }
    }

    /// Returns the refusal of a request that must not be repeated.
    pub fn invalid(text: impl Into<String>) -> Refusal {
        Refusal::new(StatusCode::BAD_REQUEST, text)
    }

    /// Returns the refusal of a request that may succeed later, or at another collector.
    pub fn unavailable(text: impl Into<String>) -> Refusal {
        Refusal::new(StatusCode::SERVICE_UNAVAILABLE, text)
    }

    /// Returns the status of gRPC that makes an exporter react in the same way.
    pub fn grpc_code(&self) -> Code {
        match self.status {
            StatusCode::BAD_REQUEST => Code::InvalidArgument,
            StatusCode::FORBIDDEN => Code::PermissionDenied,
            StatusCode::PAYLOAD_TOO_LARGE => Code::ResourceExhausted,
            StatusCode::SERVICE_UNAVAILABLE => Code::Unavailable,
            StatusCode::UNAUTHORIZED => Code::Unauthenticated,
            // Another path, method or encoding.
            _ => Code::Unimplemented,
        }
    }
}
