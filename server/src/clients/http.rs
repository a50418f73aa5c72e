//! Requests that are not gRPC: health and version for probes, metrics, and the API as JSON.

use std::convert::Infallible;
use std::sync::Arc;

use api::etcd::gateway::{Route, take_message};
use api::etcd::{MESSAGE_HEADER, query};
use bytes::{Bytes, BytesMut};
use http_body_util::{BodyExt, Full, Limited, StreamBody};
use hyper::body::{Frame, Incoming};
use hyper::header::{CONTENT_TYPE, HeaderValue};
use hyper::service::service_fn;
use hyper::{Method, Request, Response, StatusCode};
use hyper_util::rt::TokioIo;
use store::etcd::{Keys, Query, Range};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::mpsc;
use tonic::body::Body;
use tonic::codegen::StdError;
use tonic::codegen::tokio_stream::wrappers::ReceiverStream;
use tonic::{Code, Status};

use super::auth::CERTIFICATE_REFUSAL;
use super::console::{self, PAGE};
use super::kv::IDEMPOTENCY_KEY;
use super::maintenance::VERSION;
use super::{EtcdService, other_services};
use crate::guarded::guarded;

/// The number of responses of a stream that may wait for a slow client.
const MAX_WAITING: usize = 16;

/// The paths that a port for metrics serves.
const PROBES: [&str; 5] = ["/health", "/livez", "/readyz", "/version", "/metrics"];

/// Serves a connection until one side closes it, perhaps only probes and metrics.
pub async fn serve<S>(stream: S, service: Arc<EtcdService>, is_for_metrics: bool)
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    let respond = service_fn(move |request: Request<Incoming>| {
        let service = service.clone();
        let is_served = !is_for_metrics || PROBES.contains(&request.uri().path());
        async move {
            Ok::<_, Infallible>(match is_served {
                true => respond(request, service).await,
                false => not_found(),
            })
        }
    });
    // The error says only that the client is gone, or does not speak HTTP.
    _ = hyper::server::conn::http1::Builder::new()
        .serve_connection(TokioIo::new(stream), respond)
        .await;
}

/// Executes a request. Clients that use TLS send it over HTTP/2, others over HTTP/1.1.
pub async fn respond<B>(request: Request<B>, service: Arc<EtcdService>) -> Response<Body>
where
    B: hyper::body::Body,
    B::Error: Into<StdError>,
{
    let (path, options) = (request.uri().path(), request.uri().query().unwrap_or_default());
    let has = |option: &str| options.split('&').any(|other| other == option);
    match (request.method(), path) {
        (&Method::GET, "/") => text(StatusCode::OK, "text/html; charset=utf-8", PAGE),
        (&Method::GET, "/console") => match service.console(request.headers()).await {
            Ok(state) => json(StatusCode::OK, &state),
            Err(status) => failure(&status),
        },
        (&Method::GET, "/console/watchers") => {
            match service.watched_keys(request.headers()).await {
                Ok(keys) => json(StatusCode::OK, &keys),
                Err(status) => failure(&status),
            }
        }
        (&Method::POST, _) if path.starts_with("/console/") => match console::route(path) {
            Some(route) => call(&route, request, service).await,
            None => not_found(),
        },
        _ if service.refuses_certificate(path) => {
            text(StatusCode::BAD_REQUEST, PLAIN, CERTIFICATE_REFUSAL)
        }
        (&Method::GET, "/health") => {
            let problem = service.problem(has("serializable=true"), has("exclude=NOSPACE")).await;
            service.handled.add_health(problem.is_none());
            let (health, reason) = (problem.is_none().to_string(), problem.unwrap_or_default());
            let status = status_of(reason.is_empty());
            json(status, &serde_json::json!({ "health": health, "reason": reason }))
        }
        // A restart would not help a node that waits for its state.
        (&Method::GET, "/livez") if !service.status.is_ready() => probe(None),
        (&Method::GET, "/livez") => probe(service.problem(true, true).await),
        (&Method::GET, "/readyz") => probe(service.problem(false, true).await),
        (&Method::GET, "/version") => {
            let cluster = VERSION.rsplit_once('.').map_or(VERSION, |(minor, _)| minor);
            let cluster = format!("{cluster}.0");
            let versions = serde_json::json!({ "etcdserver": VERSION, "etcdcluster": cluster });
            json(StatusCode::OK, &versions)
        }
        (&Method::GET, "/metrics") => {
            text(StatusCode::OK, "text/plain; version=0.0.4", service.metrics())
        }
        (method, path) => match Route::find(path) {
            Some(route) if method == Method::POST => call(&route, request, service).await,
            Some(_) => text(StatusCode::METHOD_NOT_ALLOWED, PLAIN, "use POST\n"),
            None => not_found(),
        },
    }
}

const PLAIN: &str = "text/plain; charset=utf-8";

impl EtcdService {
    /// Returns why the node cannot serve requests, if it cannot.
    pub(super) async fn problem(&self, is_local: bool, ignores_quota: bool) -> Option<String> {
        if self.status.has_no_space() && !ignores_quota {
            return Some("ALARM NOSPACE".into());
        }
        if self.status.leader().is_none() && !is_local {
            return Some("RAFT NO LEADER".into());
        }
        let range = Range { serializable: is_local, ..Range::new(Keys::One("health".into())) };
        let read = self.queue.execute(query(Query::Range(range)), 0).await;
        read.err().map(|error| format!("RANGE ERROR:{error}"))
    }
}

fn not_found() -> Response<Body> {
    text(StatusCode::NOT_FOUND, PLAIN, "404 page not found\n")
}

fn status_of(is_healthy: bool) -> StatusCode {
    if is_healthy { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE }
}

fn probe(problem: Option<String>) -> Response<Body> {
    let status = status_of(problem.is_none());
    text(status, PLAIN, problem.map_or("ok\n".into(), |problem| format!("{problem}\n")))
}

fn text(status: StatusCode, kind: &'static str, text: impl Into<Bytes>) -> Response<Body> {
    let mut response = Response::new(Body::new(Full::new(text.into())));
    *response.status_mut() = status;
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(kind));
    response
}

fn json(status: StatusCode, value: &serde_json::Value) -> Response<Body> {
    text(status, "application/json", value.to_string())
}

/// Calls a method of gRPC with a request in JSON.
async fn call<B>(route: &Route, request: Request<B>, service: Arc<EtcdService>) -> Response<Body>
where
    B: hyper::body::Body,
    B::Error: Into<StdError>,
{
    let (head, body) = request.into_parts();
    let Ok(body) = Limited::new(body, 2 * service.config.limits.message_bytes()).collect().await
    else {
        return failure(&Status::resource_exhausted("the request is too large, or incomplete"));
    };
    let messages = match route.request(&body.to_bytes()) {
        Ok(messages) => messages,
        Err(error) => return failure(&Status::invalid_argument(error)),
    };
    let mut request = Request::new(Body::new(Full::new(messages)));
    *request.method_mut() = Method::POST;
    *request.uri_mut() = route.grpc_path().parse().expect("The path is valid.");
    let headers = request.headers_mut();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/grpc"));
    if let Some(token) = head.headers.get("authorization") {
        headers.insert("token", token.clone());
    }
    if let Some(key) = head.headers.get(&IDEMPOTENCY_KEY) {
        headers.insert(&IDEMPOTENCY_KEY, key.clone());
    }
    let response = other_services::call(request, service).await;
    if let Some(status) = Status::from_header_map(response.headers()).filter(is_error) {
        return failure(&status);
    }
    let body = response.into_body();
    if route.is_streaming() { stream(route.clone(), body) } else { single(route, body).await }
}

/// Converts the response of a method that has one.
async fn single(route: &Route, body: Body) -> Response<Body> {
    let Ok(body) = body.collect().await else {
        return failure(&Status::internal("the response is incomplete"));
    };
    let trailers = body.trailers().and_then(Status::from_header_map);
    if let Some(status) = trailers.filter(is_error) {
        return failure(&status);
    }
    let message = body.to_bytes();
    match route.response(message.get(MESSAGE_HEADER..).unwrap_or_default()) {
        // The message holds the reservation of memory for this response.
        Ok(json) => text(StatusCode::OK, "application/json", guarded(json.into(), message)),
        Err(error) => failure(&Status::internal(error)),
    }
}

/// Converts the responses of a stream, one line each, as they come.
fn stream(route: Route, mut body: Body) -> Response<Body> {
    let (lines, receiver) = mpsc::channel::<Result<Frame<Bytes>, Status>>(MAX_WAITING);
    tokio::spawn(async move {
        let mut bytes = BytesMut::new();
        let mut status = None;
        while status.is_none() {
            let frame = tokio::select! {
                frame = body.frame() => frame,
                () = lines.closed() => return, // The client is gone.
            };
            let Some(Ok(frame)) = frame else { return };
            match frame.into_data() {
                Ok(data) => bytes.extend_from_slice(&data),
                Err(frame) => status = frame.trailers_ref().and_then(Status::from_header_map),
            }
            while let Some(message) = take_message(&mut bytes) {
                let Ok(json) = route.response(&message) else { return };
                let line = Bytes::from(format!("{{\"result\":{json}}}\n"));
                if lines.send(Ok(Frame::data(line))).await.is_err() {
                    return;
                }
            }
        }
        if let Some(status) = status.filter(is_error) {
            let (code, http) = (status.code() as i32, http_status(status.code()));
            let error = serde_json::json!({ "error": {
                "grpc_code": code,
                "http_code": http.as_u16(),
                "message": status.message(),
                "http_status": http.canonical_reason(),
            } });
            _ = lines.send(Ok(Frame::data(Bytes::from(format!("{error}\n"))))).await;
        }
    });
    let mut response = Response::new(Body::new(StreamBody::new(ReceiverStream::new(receiver))));
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
    response
}

fn is_error(status: &Status) -> bool {
    status.code() != Code::Ok
}

fn failure(status: &Status) -> Response<Body> {
    let (code, message) = (status.code() as i32, status.message());
    let error = serde_json::json!({ "error": message, "code": code, "message": message });
    json(http_status(status.code()), &error)
}

/// Returns the status of HTTP for one of gRPC, as etcd's gateway does.
fn http_status(code: Code) -> StatusCode {
    match code {
        Code::Ok => StatusCode::OK,
        Code::Cancelled => StatusCode::REQUEST_TIMEOUT,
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
