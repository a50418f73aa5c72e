//! The responses that all admin ports have in common.

use hyper::header::{ALLOW, CACHE_CONTROL, CONTENT_TYPE, X_CONTENT_TYPE_OPTIONS};
use hyper::{Response, StatusCode};
use net::http::{JSON, TEXT};
use serde_json::json;

pub fn refuse_method() -> Response<String> {
    let why = "This port only shows the node. Use GET.\n";
    let mut refusal = response(StatusCode::METHOD_NOT_ALLOWED, TEXT, why.into());
    refusal.headers_mut().insert(ALLOW, "GET, HEAD".try_into().expect("It is ASCII."));
    refusal
}

pub fn health(problem: Option<String>) -> Response<String> {
    let health = json!({ "health": problem.is_none(), "reason": problem });
    response(code(problem.is_none()), JSON, health.to_string())
}

pub fn probe(problem: Option<String>) -> Response<String> {
    response(code(problem.is_none()), TEXT, problem.unwrap_or_else(|| "ok".into()) + "\n")
}

fn code(is_healthy: bool) -> StatusCode {
    if is_healthy { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE }
}

pub fn response(code: StatusCode, kind: &'static str, body: String) -> Response<String> {
    let head = Response::builder().status(code).header(CONTENT_TYPE, kind);
    // Names and URLs come from users, so no browser may take such a text for a page.
    let head = head.header(X_CONTENT_TYPE_OPTIONS, "nosniff").header(CACHE_CONTROL, "no-store");
    head.body(body).expect("The headers are valid.")
}
