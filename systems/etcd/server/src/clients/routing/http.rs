//! Requests that are not gRPC: probes, the console, and the API as JSON.

use std::convert::Infallible;
use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::task::Poll;

use bytes::Bytes;
use grpc::server::wait_for_room;
use h2::RecvStream;
use h2::server::SendResponse;
use http_body_util::BodyExt;
use hyper::body::Incoming;
use hyper::header::{HeaderValue, LOCATION};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Method, Request, Response, StatusCode, Uri};
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_util::io::InspectReader;
use tonic::body::Body;

use super::gateway;
use super::incoming::RequestBody;
use super::websocket;
use crate::clients::auth::CERTIFICATE_REFUSAL;
use crate::clients::monitoring::console;
use crate::clients::monitoring::probes;
use crate::clients::shared::EtcdService;
use crate::clients::transport::http_response::{failure, json, not_found, plain, text};
use crate::clients::transport::origins::{cors_headers, forbidden_host, is_from_forbidden_page};
use crate::clients::transport::outgoing::unless_reset;
use crate::clients::transport::request_memory::Arrival;

/// The size in bytes of the largest head of a request, and of a connection's buffers.
const MAX_BUFFER: usize = 64 << 10;

/// Serves a connection of HTTP/1 until one side closes it, perhaps only probes and metrics.
pub async fn serve<S>(stream: S, service: Arc<EtcdService>, is_for_metrics: bool)
where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    let head = Arc::new(NextHead::default());
    let counted = head.clone();
    let stream = InspectReader::new(stream, move |bytes: &[u8]| counted.add(bytes.len()));
    let respond = service_fn(|request: Request<Incoming>| {
        let (service, busy) = (service.clone(), Busy::new(head.clone()));
        async move {
            let response = match is_for_metrics {
                true => probes::respond(request.method(), request.uri(), &service).await,
                false => respond(request.map(Body::new), service).await,
            };
            // The closure keeps the connection busy until the content is dropped.
            let keep = move |error| (&busy, error).1;
            Ok::<_, Infallible>(response.map(|body| body.map_err(keep)))
        }
    });
    let mut builder = http1::Builder::new();
    let connection =
        builder.max_buf_size(MAX_BUFFER).serve_connection(TokioIo::new(stream), respond);
    let mut connection = pin!(connection.with_upgrades());
    let mut arrival = Arrival::default();
    // The error of a connection says only that the client is gone, or does not speak HTTP.
    let served = poll_fn(|context| {
        if connection.as_mut().poll(context).is_ready() {
            return Poll::Ready(());
        }
        match head.bytes.load(Ordering::Relaxed) {
            0 => {
                arrival = Arrival::default();
                Poll::Pending
            }
            bytes => arrival.poll(context, &service.requests, bytes).map(drop),
        }
    });
    tokio::select! {
        () = served => return,
        () = service.queue.wait_until_stopping() => {}
    }
    connection.as_mut().graceful_shutdown();
    _ = connection.await;
}

/// The head of the next request of a connection. A client may pause before it, but not within it.
#[derive(Default)]
struct NextHead {
    /// The number of its bytes that have arrived.
    bytes: AtomicUsize,
    /// Whether a request is in progress, to which arriving bytes belong.
    is_busy: AtomicBool,
}

impl NextHead {
    fn add(&self, bytes: usize) {
        if !self.is_busy.load(Ordering::Relaxed) {
            self.bytes.fetch_add(bytes, Ordering::Relaxed);
        }
    }
}

/// Marks a request as in progress until it is dropped.
struct Busy(Arc<NextHead>);

impl Busy {
    fn new(head: Arc<NextHead>) -> Busy {
        head.bytes.store(0, Ordering::Relaxed);
        head.is_busy.store(true, Ordering::Relaxed);
        Busy(head)
    }
}

impl Drop for Busy {
    fn drop(&mut self) {
        self.0.is_busy.store(false, Ordering::Relaxed);
    }
}

/// Serves one request over HTTP/2, which clients with TLS use. The client may be gone at any time,
/// so errors of the connection are ignored.
pub async fn serve_stream(
    request: Request<RecvStream>,
    mut send: SendResponse<Bytes>,
    service: Arc<EtcdService>,
) {
    let wants_content = request.method() != Method::HEAD;
    let response = tokio::select! {
        response = respond(request.map(|body| Body::new(RequestBody(body))), service) => response,
        _ = poll_fn(|context| send.poll_reset(context)) => return,
    };
    let (head, mut body) = response.into_parts();
    let Ok(mut stream) = send.send_response(Response::from_parts(head, ()), false) else { return };
    while wants_content && !http_body::Body::is_end_stream(&body) {
        if wait_for_room(&mut stream).await.is_err() {
            return;
        }
        match unless_reset(&mut stream, async { body.frame().await.transpose() }).await {
            Ok(Some(frame)) => _ = stream.send_data(frame.into_data().unwrap_or_default(), false),
            Ok(None) => break,
            Err(_) => return,
        }
    }
    _ = stream.send_data(Bytes::new(), true);
}

/// Executes a request at the port for clients.
async fn respond(request: Request<Body>, service: Arc<EtcdService>) -> Response<Body> {
    if let Some(host) = forbidden_host(&request, &service.config).filter(|_| !service.has_tls) {
        let advice = format!("The host {host:?} is unknown: use TLS, or --host-whitelist.\n");
        return plain(StatusCode::MISDIRECTED_REQUEST, advice);
    }
    // The console is for no other page.
    match (request.method(), request.uri().path()) {
        (&Method::GET | &Method::HEAD, "/") => {
            text(StatusCode::OK, "text/html; charset=utf-8", console::page())
        }
        (&Method::GET, "/console") => match service.console_for(request.headers()).await {
            Ok(state) => json(StatusCode::OK, &state),
            Err(status) => failure(&status),
        },
        (&Method::GET, "/console/watchers") => {
            match service.watched_keys(request.headers()).await {
                Ok(keys) => json(StatusCode::OK, &keys),
                Err(status) => failure(&status),
            }
        }
        (&Method::GET, "/console/cluster") => {
            match service.cluster_for(request.headers(), console::window(request.uri())).await {
                Ok(cluster) => json(StatusCode::OK, &cluster),
                Err(status) => failure(&status),
            }
        }
        (&Method::GET, console::REPORT) => {
            match service.report_for(request.headers(), console::window(request.uri())) {
                Ok(report) => json(StatusCode::OK, &report),
                Err(status) => failure(&status),
            }
        }
        (method, path) if path.starts_with("/console") => match console::route(path) {
            Some(route) if method == Method::POST => gateway::call(route, request, service).await,
            _ => not_found(),
        },
        (_, path) if service.refuses_certificate(path) => {
            plain(StatusCode::BAD_REQUEST, CERTIFICATE_REFUSAL)
        }
        _ => {
            let cors = cors_headers(&request, &service.config);
            let mut response = respond_as_etcd(request, service).await;
            response.headers_mut().extend(cors);
            response
        }
    }
}

async fn respond_as_etcd(request: Request<Body>, service: Arc<EtcdService>) -> Response<Body> {
    if request.method() == Method::OPTIONS {
        return Response::new(Body::empty());
    }
    if request.uri().path().contains("//") {
        return redirect_to_clean_path(request.uri());
    }
    let is_api = ["/v3/", "/v3beta/"].iter().any(|prefix| request.uri().path().starts_with(prefix));
    if !is_api || !service.config.has_gateway {
        let (head, _) = request.into_parts();
        return probes::respond(&head.method, &head.uri, &service).await;
    }
    if !websocket::is_requested(&request) {
        return gateway::respond(request, service).await;
    }
    if is_from_forbidden_page(&request, &service.config) {
        return plain(StatusCode::FORBIDDEN, "The origin of this page is not in --cors.\n");
    }
    websocket::accept(request, service)
}

/// Sends a client to the same path without empty segments, as etcd does. They come from an endpoint
/// that ends with a slash.
fn redirect_to_clean_path(uri: &Uri) -> Response<Body> {
    let segments: Vec<_> = uri.path().split('/').filter(|segment| !segment.is_empty()).collect();
    // A browser reads a backslash as a slash, and what follows two of them as a host.
    let path = segments.join("/").replace('\\', "%5C");
    let query = uri.query().map(|query| format!("?{query}")).unwrap_or_default();
    let Ok(location) = HeaderValue::try_from(format!("/{path}{query}")) else { return not_found() };
    let mut response = plain(StatusCode::TEMPORARY_REDIRECT, "");
    response.headers_mut().insert(LOCATION, location);
    response
}
