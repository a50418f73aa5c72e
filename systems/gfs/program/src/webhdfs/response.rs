//! The kinds of responses.

use bytes::Bytes;
use futures_util::stream::{LocalBoxStream, Stream, StreamExt, TryStreamExt};
use http_body_util::{Either, Full, StreamBody};
use hyper::StatusCode;
use hyper::body::Frame;
use hyper::header::{CONTENT_TYPE, HeaderValue, WWW_AUTHENTICATE};
use serde::Serialize;

use super::error::{Error, Result};

pub const JSON: &str = "application/json";
pub const BYTES: &str = "application/octet-stream";

pub type Response =
    hyper::Response<Either<Full<Bytes>, StreamBody<LocalBoxStream<'static, Result<Frame<Bytes>>>>>>;

pub fn whole(content_type: &'static str, body: impl Into<Bytes>) -> Response {
    typed(content_type, Response::new(Either::Left(Full::new(body.into()))))
}

/// Returns a response whose pieces are produced as the client reads them. After an error the
/// connection closes, so the client sees that the response is incomplete.
pub fn streamed(
    content_type: &'static str,
    pieces: impl Stream<Item = Result<Bytes>> + 'static,
) -> Response {
    let frames = pieces.map_ok(Frame::data).boxed_local();
    typed(content_type, Response::new(Either::Right(StreamBody::new(frames))))
}

/// Lets a streamed response break off as soon as a check fails.
pub fn guarded(response: Response, check: impl Fn() -> Result<()> + 'static) -> Response {
    response.map(|body| {
        let Either::Right(frames) = body else { return body };
        Either::Right(StreamBody::new(frames.map(move |frame| check().and(frame)).boxed_local()))
    })
}

pub fn empty() -> Response {
    whole(BYTES, Bytes::new())
}

pub fn json(value: &impl Serialize) -> Response {
    whole(JSON, serde_json::to_vec(value).expect("the keys of a response are texts"))
}

pub fn failure(error: &Error) -> Response {
    let mut response = json(&error.to_json());
    *response.status_mut() = error.status;
    if error.status == StatusCode::UNAUTHORIZED {
        response.headers_mut().insert(WWW_AUTHENTICATE, HeaderValue::from_static("Bearer"));
    }
    response.extensions_mut().insert(error.outcome());
    response
}

fn typed(content_type: &'static str, mut response: Response) -> Response {
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(content_type));
    response
}
