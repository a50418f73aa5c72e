//! The gateway over a WebSocket, for clients that cannot stream the content of a request. Each
//! message is a request or a response in JSON.

use std::future::poll_fn;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::Poll;
use std::time::{Duration, Instant};

use api::etcd::gateway::Route;
use bytes::Bytes;
use futures_util::{Sink, SinkExt, Stream, StreamExt};
use http_body_util::BodyExt;
use hyper::header::{
    AUTHORIZATION, COOKIE, HeaderMap, HeaderValue, SEC_WEBSOCKET_PROTOCOL, UPGRADE,
};
use hyper::upgrade::OnUpgrade;
use hyper::{Method, Request, Response, StatusCode};
use hyper_util::rt::TokioIo;
use tokio::sync::mpsc;
use tokio::time::timeout;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::handshake::server::create_response_with_body;
use tokio_tungstenite::tungstenite::protocol::frame::coding::CloseCode;
use tokio_tungstenite::tungstenite::protocol::{CloseFrame, Role, WebSocketConfig};
use tokio_tungstenite::tungstenite::{Error as SocketError, Message, Utf8Bytes};
use tokio_util::io::InspectReader;
use tonic::body::Body;
use tonic::codegen::tokio_stream::wrappers::ReceiverStream;

use super::gateway;
use super::methods::body_of;
use crate::clients::shared::EtcdService;
use crate::clients::shared::tasks::spawn;
use crate::clients::transport::http_response::plain;
use crate::clients::transport::request_memory::Arrival;

/// The size of the buffer for reading in bytes. A node can have thousands of WebSockets, and most
/// of them wait.
const BUFFER: usize = 4 << 10;

/// The size of the header of a client's ping or pong in bytes (RFC 6455, §5.2).
const CONTROL_HEADER: usize = 6;

/// The number of pings that a client may send at once, and then in each second. Their pongs wait in
/// memory until the client reads.
const MAX_PINGS: (u64, u64) = (1000, 10);

/// The time that a client has to confirm the end.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);

/// Returns whether a request asks for a WebSocket.
pub fn is_requested<B>(request: &Request<B>) -> bool {
    let upgrade = request.headers().get(UPGRADE);
    upgrade.is_some_and(|name| name.as_bytes().eq_ignore_ascii_case(b"websocket"))
}

/// Returns the response that opens a WebSocket, which a new task serves.
pub fn accept(mut request: Request<Body>, service: Arc<EtcdService>) -> Response<Body> {
    let mut response = match create_response_with_body(&request, Body::empty) {
        Ok(response) => response,
        Err(error) => return plain(StatusCode::BAD_REQUEST, format!("{error}\n")),
    };
    let protocol = request.headers().get(SEC_WEBSOCKET_PROTOCOL);
    if protocol.is_some_and(|protocol| protocol.as_bytes().starts_with(b"Bearer")) {
        response.headers_mut().insert(SEC_WEBSOCKET_PROTOCOL, HeaderValue::from_static("Bearer"));
    }
    let upgrade = hyper::upgrade::on(&mut request);
    let authorization = authorization(request.headers());
    request.headers_mut().extend(authorization.map(|value| (AUTHORIZATION, value)));
    *request.method_mut() = Method::POST;
    let mut evicted = service.evicted.subscribe();
    spawn(async move {
        tokio::select! {
            () = serve(upgrade, request, &service) => {}
            _ = evicted.changed() => {}
        }
    });
    response
}

/// Returns the token of a browser, which cannot set headers: the cookie `token`, or else the
/// subprotocol after `Bearer`.
fn authorization(headers: &HeaderMap) -> Option<HeaderValue> {
    let texts = |name| headers.get_all(name).into_iter().filter_map(|value| value.to_str().ok());
    let mut cookies = texts(COOKIE).flat_map(|cookies| cookies.split(';'));
    let cookie = cookies.find_map(|cookie| cookie.trim().strip_prefix("token="));
    let protocol = texts(SEC_WEBSOCKET_PROTOCOL).find_map(|list| list.strip_prefix("Bearer,"));
    HeaderValue::try_from(format!("Bearer {}", cookie.or(protocol)?.trim().trim_matches('"'))).ok()
}

async fn serve(upgrade: OnUpgrade, request: Request<Body>, service: &Arc<EtcdService>) {
    let Ok(stream) = upgrade.await else { return };
    let arrived = AtomicUsize::new(0);
    let count = |bytes: &[u8]| _ = arrived.fetch_add(bytes.len(), Ordering::Relaxed);
    let stream = InspectReader::new(TokioIo::new(stream), count);
    let limit = Some(gateway::max_json_bytes(service));
    let config = WebSocketConfig::default().read_buffer_size(BUFFER);
    let config = config.max_message_size(limit).max_frame_size(limit);
    let socket = WebSocketStream::from_raw_socket(stream, Role::Server, Some(config)).await;
    let (mut output, mut input) = socket.split();
    let has_stream = Route::find(request.uri().path()).is_some_and(|r| r.has_request_stream());
    let (requests, received) = mpsc::channel(1);
    let received = ReceiverStream::new(received).take(if has_stream { usize::MAX } else { 1 });
    let request = request.map(|_| body_of(received.map(Ok)));
    let code = tokio::select! {
        code = read(&mut input, requests, &arrived, service) => code,
        () = write(&mut output, request, service) => CloseCode::Normal,
        () = service.queue.wait_until_stopping() => CloseCode::Away,
    };
    let close = async {
        _ = output.send(Message::Close(Some(CloseFrame { code, reason: "".into() }))).await;
        // Closing a connection with unread input would discard the last responses.
        while let Some(Ok(_)) = input.next().await {}
    };
    _ = timeout(CLOSE_TIMEOUT, close).await;
}

/// Passes the client's messages on, and returns why the WebSocket ends. `arrived` counts the bytes
/// of the next message.
async fn read(
    input: &mut (impl Stream<Item = Result<Message, SocketError>> + Unpin),
    requests: mpsc::Sender<Bytes>,
    arrived: &AtomicUsize,
    service: &EtcdService,
) -> CloseCode {
    let (mut arrival, mut pings, begun) = (Arrival::default(), 0, Instant::now());
    loop {
        let next = poll_fn(|context| match input.poll_next_unpin(context) {
            Poll::Ready(message) => Poll::Ready(Ok(message)),
            Poll::Pending => match arrived.load(Ordering::Relaxed) {
                0 => {
                    arrival = Arrival::default();
                    Poll::Pending
                }
                bytes => arrival.poll(context, &service.requests, bytes).map(Err),
            },
        });
        match next.await {
            Ok(Some(Ok(Message::Ping(data) | Message::Pong(data)))) => {
                pings += 1;
                if pings > MAX_PINGS.0 + MAX_PINGS.1 * begun.elapsed().as_secs() {
                    return CloseCode::Policy;
                }
                let bytes = arrived.load(Ordering::Relaxed);
                arrived.store(bytes.saturating_sub(CONTROL_HEADER + data.len()), Ordering::Relaxed);
            }
            Ok(Some(Ok(Message::Close(_))) | None) => return CloseCode::Normal,
            Ok(Some(Ok(message))) => {
                arrived.store(0, Ordering::Relaxed);
                arrival = Arrival::default();
                // A method with one request ignores further ones.
                _ = requests.send(message.into_data()).await;
            }
            Ok(Some(Err(SocketError::Capacity(_)))) => return CloseCode::Size,
            Ok(Some(Err(_))) => return CloseCode::Protocol,
            Err(_) => return CloseCode::Again,
        }
    }
}

/// Executes the request, and sends each line of its response as a message.
async fn write(
    output: &mut (impl Sink<Message> + Unpin),
    request: Request<Body>,
    service: &Arc<EtcdService>,
) {
    let mut lines = gateway::respond(request, service.clone()).await.into_body();
    while let Some(Ok(frame)) = lines.frame().await {
        let Some(line) = frame.data_ref() else { continue };
        let Ok(text) = Utf8Bytes::try_from(line.slice_ref(line.trim_ascii_end())) else { return };
        if output.send(Message::Text(text)).await.is_err() {
            return;
        }
    }
}
