//! The additions to gRPC that the server and the client share.

use bigtable_rows::Error;
use http::{HeaderName, HeaderValue};

pub static TRACEPARENT: HeaderName = HeaderName::from_static(spans::HEADER);
/// The header with a client's `FeatureFlags`, in Base64.
pub static FEATURES: HeaderName = HeaderName::from_static("bigtable-features");
/// The value of the header `server`. It promises that `UNAVAILABLE` means "not executed".
pub const SYNOD: HeaderValue = HeaderValue::from_static("synod");
/// A page of a scan leaves with one system call, though `h2` cuts it into frames of 16 KiB.
pub const WRITE_BYTES: usize = 128 << 10;

/// Converts the failure of a call to an error of the API.
pub fn api_error(error: grpc::Error) -> Error {
    Error::new(error.code(), error.to_string())
}
