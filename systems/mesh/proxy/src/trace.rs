//! The spans of the proxy: one for a request or a tunnel, and below a request one for each attempt.
//!
//! The attributes have OpenTelemetry's names. The query is left out, because it may hold secrets. A
//! request that is not recorded keeps its `traceparent`.

use std::net::SocketAddr;

use hyper::StatusCode;
use hyper::header::{HeaderName, HeaderValue};
use spans::{Kind, Span};

use crate::headers::Head;
use crate::problem::Problem;
use crate::route::Settings;

const TRACEPARENT: HeaderName = HeaderName::from_static(spans::HEADER);

/// Begins the span of a request. `caller` is the service that the client's certificate names.
pub fn request(settings: &Settings, head: &Head, caller: Option<&HeaderValue>) -> Span {
    let mut span = Span::server("", head.headers.get(TRACEPARENT).map(HeaderValue::as_bytes));
    if span.is_recorded() {
        describe(&mut span, head.method.as_str(), settings);
        span.set("http.request.method", head.method.as_str());
        span.set("url.path", head.uri.path());
        if let Some(caller) = caller.and_then(|it| it.to_str().ok()) {
            span.set("synod.caller", caller);
        }
    }
    span
}

/// Begins the span of a connection of TCP.
pub fn tunnel(settings: &Settings) -> Span {
    let mut span = Span::server("", None);
    describe(&mut span, "TCP", settings);
    span
}

/// Begins the span of an attempt, and names it in the request as the parent of the instance's.
pub fn attempt(request: &Span, head: &mut Head, to: SocketAddr) -> Span {
    let mut span = Span::below(request.context(), "attempt", Kind::Client);
    if let Some(context) = span.context().filter(|_| span.is_recorded()) {
        let value = HeaderValue::try_from(context.to_string()).expect("A context is ASCII.");
        head.headers.insert(TRACEPARENT, value);
        span.set("server.address", &*to.ip().to_string());
        span.set("server.port", i64::from(to.port()));
    }
    span
}

/// Records the status of an instance's response.
pub fn respond(span: &mut Span, status: StatusCode) {
    span.set("http.response.status_code", i64::from(status.as_u16()));
    if status.is_server_error() {
        span.fail(status);
    }
}

/// Records a response that the proxy has made itself.
pub fn fail(span: &mut Span, problem: &Problem) {
    respond(span, problem.status);
    span.set("error.type", problem.error);
    span.fail(&problem.why);
}

fn describe(span: &mut Span, kind: &str, settings: &Settings) {
    span.rename(format_args!("{kind} {}", settings.service));
    span.set("synod.direction", settings.direction.name());
}
