//! Accepts connections, and decides who may use the replica.

use std::net::{SocketAddr, TcpListener};
use std::pin::pin;
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use hyper::body::Incoming;
use hyper::header::{HeaderValue, WWW_AUTHENTICATE};
use hyper::http::request::Parts;
use hyper::{Request, Response, StatusCode};
use net::http::access::{is_from_page, names_no_site};
use net::{LimitedPort, Token};
use node::admin::Sample;
use node::tls::Credentials;
use spans::Span;
use spans::responses::{self, Outcome};
use tokio::task::block_in_place;

use super::body::{self, Body, MAX_TRANSFER_BYTES, SILENCE};
use super::routes;
use crate::error::{Result, invalid};
use crate::folder::Folder;

/// The connections that fit into 1,024 open files. Each has up to four.
pub const USUAL_CLIENTS: u32 = 128;

/// The size in bytes of a connection's buffers, and so of a request's head with its session.
const MAX_BUFFER: usize = 512 << 10;

/// The maximum size of a request in JSON: a write of 1 MiB, with room for escapes.
const MAX_JSON_BYTES: u64 = 4 << 20;

/// The paths that metrics tell apart.
const OPERATIONS: [&str; 4] = ["write", "read", "sync", "replicas"];

/// How long a connection may last, so that a client which never reads does not keep its place.
const LIFETIME: Duration = Duration::from_secs(3_600);

/// The size of a thread's stack. SQLite's parser and triggers recurse.
pub const STACK_BYTES: usize = 8 << 20;

/// What a client needs in order to be served.
#[derive(Default)]
pub struct Access {
    pub token: Option<Token>,
    pub tls: Option<Arc<Credentials>>,
}

struct Server {
    folder: Arc<Folder>,
    access: Access,
}

/// Serves a replica until the process ends, and returns the address.
pub fn start(
    folder: Arc<Folder>,
    address: SocketAddr,
    access: Access,
    max_clients: u32,
) -> Result<SocketAddr> {
    let listener = TcpListener::bind(address).map_err(|error| {
        invalid(format!("cannot listen on {address}: {error}. Choose another port"))
    })?;
    let mut runtime = tokio::runtime::Builder::new_multi_thread();
    let runtime = runtime.thread_stack_size(STACK_BYTES).enable_all().build()?;
    let port = runtime.block_on(async { LimitedPort::from_std(listener, max_clients as usize) })?;
    let address = port.address()?;
    let tls = access.tls.clone().map(|tls| tls.acceptor().with_timeout(SILENCE));
    let mut http = net::http::Server::api().with_tls(tls);
    http.idle_timeout = SILENCE;
    http.lifetime = LIFETIME;
    http.max_buffer = MAX_BUFFER;
    let measured = folder.clone();
    runtime.spawn(async move {
        let total = || Sample::of_requests(measured.request_durations.distribution());
        measured.load.record(total).await
    });
    let server = Arc::new(Server { folder, access });
    let serving = runtime.spawn(http.serve(port, move |request, _| server.clone().answer(request)));
    thread::spawn(move || runtime.block_on(serving));
    Ok(address)
}

impl Server {
    async fn answer(self: Arc<Server>, request: Request<Incoming>) -> Response<Body> {
        let caller = request.headers().get(spans::HEADER).map(AsRef::as_ref);
        let mut span = Span::server(request.method().as_str(), caller);
        span.set("url.path", request.uri().path());
        // The others are probes and pages.
        let is_counted = request.method() == "POST";
        let path = request.uri().path();
        let operation = OPERATIONS.into_iter().find(|it| path.strip_prefix('/') == Some(it));
        let response = span.around(pin!(self.respond(request))).await;
        let response = response.unwrap_or_else(|it| routes::explain(&it));
        let status = response.status().as_u16();
        span.answer(status);
        if is_counted {
            responses::count(operation.unwrap_or(responses::OTHER), Outcome::of_http(status));
        }
        response
    }

    async fn respond(&self, request: Request<Incoming>) -> Result<Response<Body>> {
        let (request, content) = request.into_parts();
        if let Some(refusal) = self.refusal(&request) {
            return Ok(refusal);
        }
        let limit = if request.uri.path() == "/sync" { MAX_TRANSFER_BYTES } else { MAX_JSON_BYTES };
        let mut content = body::receive(content, limit, &self.folder.path).await?;
        // SQLite blocks, so another thread takes over the other connections.
        block_in_place(|| routes::respond(&self.folder, &request, &mut content))
    }

    fn refusal(&self, request: &Parts) -> Option<Response<Body>> {
        let Parts { headers, uri, .. } = request;
        let is_open = self.access.token.is_none() && self.access.tls.is_none();
        if is_from_page(headers) || (is_open && !names_no_site(headers, uri)) {
            let why = "web pages cannot use a replica, and without a token its host is localhost";
            return Some(routes::refuse(StatusCode::FORBIDDEN, why));
        }
        if matches!(request.uri.path(), "/health" | "/livez" | "/readyz") {
            return None;
        }
        let token = self.access.token.as_ref()?;
        (!token.admits_request(headers)).then(|| {
            let why = "the token is missing or wrong: send `Authorization: Bearer TOKEN`, or give \
                a command --token-file";
            let mut response = routes::refuse(StatusCode::UNAUTHORIZED, why);
            let challenge = HeaderValue::from_static("Basic realm=\"Bayou\"");
            response.headers_mut().insert(WWW_AUTHENTICATE, challenge);
            response
        })
    }
}
