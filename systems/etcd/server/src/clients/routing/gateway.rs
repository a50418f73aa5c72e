//! The API as JSON over HTTP: converts a request to a call of gRPC, and its responses back.

use std::future::poll_fn;
use std::sync::Arc;
use std::time::{Duration, Instant};

use api::etcd::MESSAGE_HEADER;
use api::etcd::gateway::{Route, Splitter};
use bytes::Bytes;
use futures_util::StreamExt;
use futures_util::stream::try_unfold;
use grpc::headers::{TIMEOUT, parse_timeout};
use http_body_util::{BodyExt, Full};
use hyper::header::{AUTHORIZATION, HeaderMap, HeaderName};
use hyper::http::request::Parts;
use hyper::{Method, Request, Response, StatusCode};
use serde_json::json;
use tokio::time::timeout;
use tonic::body::Body;
use tonic::{Code, Status};

use super::incoming::Incoming;
use super::methods::body_of;
use super::other_services::{call_streaming, call_unary};
use crate::clients::services::kv::IDEMPOTENCY_KEY;
use crate::clients::shared::EtcdService;
use crate::clients::shared::call_metrics::CountedCall;
use crate::clients::transport::grpc::{deadline_exceeded, has_passed, too_large, until};
use crate::clients::transport::http_response::{JSON, failure, http_status, stream_error, text};
use crate::clients::transport::outgoing::Responses;
use crate::clients::transport::response_memory::Reserved;

/// The time that the head of a stream waits for the first response. As in etcd, an error before
/// that response decides the status of HTTP.
const HEAD_DELAY: Duration = Duration::from_secs(1);

/// The time for which the rest of a refused request is read. Most clients read no response before
/// they have sent their request.
const DISCARD_TIMEOUT: Duration = Duration::from_secs(5);

/// Returns the size of the largest request in JSON. Base64 adds a third to a message, and the rest
/// is for names and white space.
pub fn max_json_bytes(service: &EtcdService) -> usize {
    2 * service.config.limits.message_bytes()
}

/// Executes a request whose path belongs to the gateway.
pub async fn respond(request: Request<Body>, service: Arc<EtcdService>) -> Response<Body> {
    let Some(route) = Route::find(request.uri().path()) else {
        return failure(&Status::not_found("Not Found"));
    };
    if request.method() != Method::POST {
        return failure(&Status::unimplemented("Method Not Allowed"));
    }
    call(route, request, service).await
}

/// Calls a method with a request in JSON.
pub async fn call(
    route: Route,
    request: Request<Body>,
    service: Arc<EtcdService>,
) -> Response<Body> {
    let counted = service.handled.calls.start(&route.grpc_path(), request.headers());
    let (head, body) = request.into_parts();
    let begun = async {
        let deadline = deadline_of(&head.headers, counted.begun())?;
        let messages = until(deadline, read(&route, body, &service)).await?;
        Ok::<_, Status>((deadline, messages))
    };
    let head = grpc_head(&route, &head.headers);
    let result = match begun.await {
        Ok((deadline, Messages::One(message))) if !route.is_streaming() => {
            let response = Box::pin(unary(route, head, message, &service));
            until(deadline, spans::Scoped::new(counted.context(), response)).await
        }
        Ok((deadline, messages)) => {
            let responses = until(deadline, call_streaming(head, messages.into(), &service)).await;
            return match responses {
                Ok(responses) => {
                    stream(Lines { route, responses, deadline, service }, counted).await
                }
                Err(status) => refuse_stream(&status, counted),
            };
        }
        Err(status) => Err(status),
    };
    counted.finish(result.as_ref().err().map_or(Code::Ok, Status::code));
    result.map_or_else(|status| failure(&status), |json| text(StatusCode::OK, JSON, json))
}

/// Returns the deadline of a request. As in etcd, a timeout of 0 means that there is none.
fn deadline_of(headers: &HeaderMap, begun: Instant) -> Result<Option<Instant>, Status> {
    let Some(value) = headers.get(&TIMEOUT).filter(|value| !value.is_empty()) else {
        return Ok(None);
    };
    match parse_timeout(value) {
        Some(Duration::ZERO) => Ok(None),
        Some(timeout) if has_passed(begun, timeout) => Err(deadline_exceeded()),
        Some(timeout) => Ok(begun.checked_add(timeout)),
        None => {
            let value = String::from_utf8_lossy(value.as_bytes());
            Err(Status::invalid_argument(format!("invalid grpc-timeout: {value}")))
        }
    }
}

/// Returns the head of the call for a request with these headers.
fn grpc_head(route: &Route, headers: &HeaderMap) -> Parts {
    let request = Request::post(route.grpc_path()).body(());
    let (mut head, ()) = request.expect("The path is valid.").into_parts();
    for (name, value) in headers {
        let name = match name.as_str().strip_prefix("grpc-metadata-") {
            // Such names belong to the transport.
            Some(name) if name.starts_with("grpc-") => None,
            Some(name) => HeaderName::try_from(name).ok(),
            None => (name == AUTHORIZATION || *name == IDEMPOTENCY_KEY).then(|| name.clone()),
        };
        head.headers.extend(name.map(|name| (name, value.clone())));
    }
    head
}

/// The requests of a call, as messages of gRPC.
enum Messages {
    One(Bytes),
    /// They are converted as they arrive.
    Stream(Body),
}

impl From<Messages> for Body {
    fn from(messages: Messages) -> Body {
        match messages {
            Messages::One(message) => Body::new(Full::new(message)),
            Messages::Stream(body) => body,
        }
    }
}

async fn read(route: &Route, body: Body, service: &Arc<EtcdService>) -> Result<Messages, Status> {
    let mut incoming = Incoming::new(body);
    if route.has_request_stream() {
        let requests = (incoming, route.clone(), service.clone());
        let messages = try_unfold(requests, |(mut incoming, route, service)| async move {
            let message = next_request(&mut incoming, &route, &service).await?;
            Ok(message.map(|message| (message, (incoming, route, service))))
        });
        return Ok(Messages::Stream(body_of(messages)));
    }
    // The whole content is read. Only then does a connection notice that its client is gone.
    let refusal = loop {
        match poll_fn(|context| incoming.poll_more(context, service, false)).await {
            Ok(_) if incoming.bytes().len() > max_json_bytes(service) => break None,
            Ok(true) => {}
            Ok(false) => {
                let json = incoming.take(incoming.bytes().len());
                return convert(route, &json, service).map(Messages::One);
            }
            Err(status) => break Some(status),
        }
    };
    let (mut bytes, mut rest) = (incoming.bytes().len(), incoming.into_body());
    let discard = async {
        while let Some(Ok(frame)) = rest.frame().await {
            bytes += frame.data_ref().map_or(0, Bytes::len);
        }
    };
    _ = timeout(DISCARD_TIMEOUT, discard).await;
    Err(refusal.unwrap_or_else(|| too_large(bytes, max_json_bytes(service))))
}

/// Returns the next request of a stream, or `None` at its end.
async fn next_request(
    incoming: &mut Incoming<Body>,
    route: &Route,
    service: &EtcdService,
) -> Result<Option<Bytes>, Status> {
    let mut splitter = Splitter::default();
    loop {
        let bytes = incoming.bytes().len();
        let length = match splitter.next_length(incoming.bytes()) {
            Some(length) => length,
            None if bytes > max_json_bytes(service) => {
                return Err(too_large(bytes, max_json_bytes(service)));
            }
            None if poll_fn(|context| incoming.poll_more(context, service, true)).await? => {
                continue;
            }
            None if bytes == 0 => return Ok(None),
            None => bytes,
        };
        let json = incoming.take(length);
        if !json.trim_ascii().is_empty() {
            return convert(route, &json, service).map(Some);
        }
    }
}

/// Converts one request to a message.
fn convert(route: &Route, json: &[u8], service: &EtcdService) -> Result<Bytes, Status> {
    let message = route.request(json).map_err(Status::invalid_argument)?;
    let (bytes, limit) = (message.len() - MESSAGE_HEADER, service.config.limits.message_bytes());
    if bytes > limit { Err(too_large(bytes, limit)) } else { Ok(message) }
}

async fn unary(
    route: Route,
    head: Parts,
    message: Bytes,
    service: &Arc<EtcdService>,
) -> Result<Bytes, Status> {
    let (Reserved(response, reservation), _) = call_unary(head, message, service).await?;
    Ok(Reserved(to_json(route, response, |json| json, service).await?, reservation).into_bytes())
}

/// Converts one response to JSON, which `wrap` completes.
async fn to_json(
    route: Route,
    message: Bytes,
    wrap: fn(String) -> String,
    service: &EtcdService,
) -> Result<Bytes, Status> {
    let converted = service.workers.convert(message.len(), move || {
        let json = route.response(&message[MESSAGE_HEADER..]).map_err(Status::internal)?;
        Ok(wrap(json).into())
    });
    converted.await?
}

/// The responses of a stream, one line each.
struct Lines {
    route: Route,
    responses: Responses,
    deadline: Option<Instant>,
    service: Arc<EtcdService>,
}

impl Lines {
    async fn next_message(&mut self) -> Result<Option<Bytes>, Status> {
        until(self.deadline, self.responses.next()).await
    }

    async fn line_of(&mut self, message: Option<Bytes>) -> Result<Option<Bytes>, Status> {
        let Some(message) = message else { return Ok(None) };
        let wrap = |json| format!("{{\"result\":{json}}}\n");
        to_json(self.route.clone(), message, wrap, &self.service).await.map(Some)
    }
}

/// Returns the response to a streaming call. Each line is made when the connection can take it.
async fn stream(mut lines: Lines, counted: CountedCall) -> Response<Body> {
    let first = match timeout(HEAD_DELAY, lines.next_message()).await {
        Ok(Err(status)) => return refuse_stream(&status, counted),
        first => first.ok(),
    };
    let all = try_unfold((lines, first, counted), |(mut lines, first, counted)| async move {
        let line = async {
            let message = match first {
                Some(first) => first?,
                None => lines.next_message().await?,
            };
            lines.line_of(message).await
        };
        match line.await {
            Ok(Some(line)) => Ok(Some((line, (lines, None, counted)))),
            end => {
                counted.finish(end.as_ref().err().map_or(Code::Ok, Status::code));
                end.map(|_| None)
            }
        }
    });
    let error_line = |status: Status| Bytes::from(format!("{}\n", stream_error(&status)));
    let all = all.map(move |line| Ok(line.unwrap_or_else(error_line)));
    text(StatusCode::OK, JSON, "").map(|_| body_of(all))
}

/// Returns the response to a streaming call that has failed before its first response.
fn refuse_stream(status: &Status, counted: CountedCall) -> Response<Body> {
    counted.finish(status.code());
    let mut error = stream_error(status);
    (error["code"], error["message"]) = (json!(status.code() as i32), json!(status.message()));
    text(http_status(status.code()), JSON, format!("{error}\n"))
}
