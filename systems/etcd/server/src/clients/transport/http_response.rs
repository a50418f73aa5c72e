//! Responses of HTTP with text, JSON, or an error of gRPC.

use bytes::Bytes;
use http_body_util::Full;
use hyper::header::{CONTENT_TYPE, HeaderValue, WWW_AUTHENTICATE, X_CONTENT_TYPE_OPTIONS};
use hyper::{Response, StatusCode};
use serde_json::{Value, json};
use tonic::body::Body;
use tonic::{Code, Status};

/// The content type of JSON.
pub const JSON: &str = "application/json";

/// Returns a response with content of this type.
pub fn text(status: StatusCode, kind: &'static str, text: impl Into<Bytes>) -> Response<Body> {
    let mut response = Response::new(Body::new(Full::new(text.into())));
    *response.status_mut() = status;
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(kind));
    response
}

/// Returns a response with text that no browser takes for a page.
pub fn plain(status: StatusCode, content: impl Into<Bytes>) -> Response<Body> {
    let mut response = text(status, "text/plain; charset=utf-8", content);
    response.headers_mut().insert(X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    response
}

pub fn json(status: StatusCode, value: &Value) -> Response<Body> {
    text(status, JSON, value.to_string())
}

pub fn not_found() -> Response<Body> {
    plain(StatusCode::NOT_FOUND, "404 page not found\n")
}

/// Returns the response to a call that has failed. The field `error` is that of etcd 3.5.
pub fn failure(status: &Status) -> Response<Body> {
    let (code, message) = (status.code() as i32, status.message());
    let error = json!({ "error": message, "code": code, "message": message });
    let mut response = json(http_status(status.code()), &error);
    if let (Code::Unauthenticated, Ok(reason)) = (status.code(), HeaderValue::from_str(message)) {
        response.headers_mut().insert(WWW_AUTHENTICATE, reason);
    }
    response
}

/// Returns the error that ends a stream. `code` is the field of etcd 3.6, the others with a code
/// are those of etcd 3.5.
pub fn stream_error(status: &Status) -> Value {
    let (code, http) = (status.code() as i32, http_status(status.code()));
    json!({ "error": {
        "code": code,
        "message": status.message(),
        "grpc_code": code,
        "http_code": http.as_u16(),
        "http_status": http.canonical_reason(),
    } })
}

/// Returns the status of HTTP for one of gRPC, as etcd's gateway does.
pub fn http_status(code: Code) -> StatusCode {
    match code {
        Code::Ok => StatusCode::OK,
        Code::Cancelled => StatusCode::from_u16(499).expect("The code has three digits."),
        Code::InvalidArgument | Code::FailedPrecondition | Code::OutOfRange => {
            StatusCode::BAD_REQUEST
        }
        Code::DeadlineExceeded => StatusCode::GATEWAY_TIMEOUT,
        Code::NotFound => StatusCode::NOT_FOUND,
        Code::AlreadyExists | Code::Aborted => StatusCode::CONFLICT,
        Code::PermissionDenied => StatusCode::FORBIDDEN,
        Code::Unauthenticated => StatusCode::UNAUTHORIZED,
        Code::ResourceExhausted => StatusCode::TOO_MANY_REQUESTS,
        Code::Unimplemented => StatusCode::NOT_IMPLEMENTED,
        Code::Unavailable => StatusCode::SERVICE_UNAVAILABLE,
        Code::Unknown | Code::Internal | Code::DataLoss => StatusCode::INTERNAL_SERVER_ERROR,
    }
}
