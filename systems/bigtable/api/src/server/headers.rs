//! The headers of a call.

use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use bigtable_rows::{Code, Error};
use bytes::Bytes;
use grpc::headers::{TIMEOUT, parse_timeout};
use http::header::CONTENT_TYPE;
use http::request::Parts;
use http::{HeaderMap, HeaderValue, Method};
use net::Token;
use net::http::access::bearer;

use crate::transport::FEATURES;
use crate::wire::{Field, Reader};

/// Returns whether a request is a call of gRPC with protobuf.
pub fn is_grpc(head: &Parts) -> bool {
    let content = head.headers.get(CONTENT_TYPE).map(HeaderValue::as_bytes).unwrap_or_default();
    let content = content.split(|byte| *byte == b';').next().unwrap_or_default();
    head.method == Method::POST
        && matches!(content, b"application/grpc" | b"application/grpc+proto")
}

/// Refuses a call without the token, if the server has one.
pub fn authenticate(headers: &HeaderMap, token: Option<&Token>) -> Result<(), Error> {
    let Some(token) = token else { return Ok(()) };
    let refuse = |message| Err(Error::new(Code::Unauthenticated, message));
    match bearer(headers) {
        Some(given) if token.admits(given.as_bytes()) => Ok(()),
        Some(_) => refuse("The token is wrong."),
        None => refuse("This server needs a token. Send it as `authorization: Bearer TOKEN`."),
    }
}

/// Returns the time for which the client waits.
pub fn timeout(headers: &HeaderMap) -> Result<Option<Duration>, Error> {
    let Some(value) = headers.get(&TIMEOUT) else { return Ok(None) };
    let refuse = || Error::invalid("grpc-timeout must be up to 8 digits and a unit, such as 500m.");
    parse_timeout(value).map(Some).ok_or_else(refuse)
}

/// Returns whether the request may be compressed with gzip.
pub fn has_gzip(headers: &HeaderMap) -> Result<bool, Error> {
    let refuse = |_| Error::unimplemented("The only supported compression is gzip.");
    grpc::headers::has_gzip(headers).map_err(refuse)
}

/// Returns whether the client has the feature flag `last_scanned_row_responses`. The other flags
/// permit what Synod never sends, or what only a client that knows it asks for.
pub fn takes_last_scanned_row(headers: &HeaderMap) -> Result<bool, Error> {
    let Some(value) = headers.get(&FEATURES) else { return Ok(false) };
    let text = value.as_bytes().split(|byte| *byte == b'=').next().unwrap_or_default();
    let refuse = |_| Error::invalid("bigtable-features must be in Base64 for URLs.");
    let flags = Bytes::from(URL_SAFE_NO_PAD.decode(text).map_err(refuse)?);
    Reader::new(&flags).find(4)?.map_or(Ok(false), Field::flag)
}
