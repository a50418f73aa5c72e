//! The two HTTP ports of ZooKeeper: its AdminServer, and its provider of metrics for Prometheus.

use std::convert::Infallible;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http_body_util::Full;
use hyper::header::{AUTHORIZATION, CONTENT_LENGTH, HOST, TRANSFER_ENCODING};
use hyper::{Method, Request, Response};
use net::LimitedPort;
use net::http::access::names_no_site;
use net::http::{Client, HTML, JSON, Server, TEXT, response};
use net::tls::{Acceptor, FIRST_BYTE};
use node::admin::console::escape;
use tokio::net::TcpStream;

use super::view::{NOT_SERVING, View};
use super::{commands, metrics};
use crate::front::Front;

/// The largest page of the console that is passed on, in bytes.
const MAX_PAGE: usize = 16 << 20;

/// The host of a forwarded request from another machine. The console shows no data under this name.
const REMOTE_HOST: &str = "remote.invalid";

/// The time for which a connection may hold its place, as with [`Server::admin`].
const LIFETIME: Duration = Duration::from_secs(10);

/// Serves the AdminServer forever.
pub async fn serve(port: LimitedPort, front: Arc<Front>) -> Infallible {
    let tls = front.flags.admin_tls.acceptor();
    if let Some(tls) = &tls
        && front.flags.admin_tls.admin_server_allow_plaintext
    {
        loop {
            let (stream, Some(permit)) = port.accept().await else { continue };
            let served = serve_either(stream, tls.clone(), front.clone());
            tokio::task::spawn_local(async move {
                // A client may leave at any time, so an error of its connection is no event.
                _ = tokio::time::timeout(LIFETIME, served).await;
                drop(permit);
            });
        }
    }
    let respond = move |request: Request<_>, connection: net::http::Connection| {
        let front = front.clone();
        async move { respond(request.map(drop), connection.remote(), &front).await }
    };
    Server::admin().with_tls(tls).serve(port, respond).await
}

/// Serves a connection with or without TLS, as its first byte shows.
async fn serve_either(stream: TcpStream, tls: Acceptor, front: Arc<Front>) -> io::Result<()> {
    let remote = stream.peer_addr().ok();
    let respond = |request: Request<_>| respond(request.map(drop), remote, &front);
    let mut first = [0];
    stream.peek(&mut first).await?;
    if first == [FIRST_BYTE] {
        return Server::admin().converse(tls.accept(stream).await?, respond).await;
    }
    front.count(|it| it.plain_admin_connections += 1);
    Server::admin().converse(stream, respond).await
}

/// Serves the metrics forever.
pub async fn serve_metrics(port: LimitedPort, front: Arc<Front>) -> Infallible {
    let respond = move |request: Request<_>, _| {
        let front = front.clone();
        let is_known = request.uri().path() == "/metrics";
        async move {
            if !is_known {
                return response(404, TEXT, "The only path is /metrics.\n".into());
            }
            // Like ZooKeeper, a node without a leader has none of the gauges, but still responds.
            let text = match View::take(&front, false).await {
                Some(view) => metrics::as_prometheus(&metrics::measure(&view).await),
                None => format!("# {NOT_SERVING}\n"),
            };
            response(200, node::metrics::CONTENT_TYPE, text)
        }
    };
    Server::admin().serve(port, respond).await
}

async fn respond(
    request: Request<()>,
    remote: Option<SocketAddr>,
    front: &Front,
) -> Response<String> {
    let prefix = front.flags.admin_server_path.trim_end_matches('/');
    let rest = request.uri().path().strip_prefix(prefix);
    let Some(rest) = rest.filter(|rest| rest.is_empty() || rest.starts_with('/')) else {
        let Some(console) = front.launch.as_ref().and_then(|launch| launch.console) else {
            return response(404, TEXT, format!("The commands are at {prefix}.\n"));
        };
        let forwarded = forward(&request, remote, console).await;
        return forwarded
            .unwrap_or_else(|why| response(502, TEXT, format!("No console: {why}.\n")));
    };
    let is_on_loopback = front.flags.admin_server.is_some_and(|it| it.ip().is_loopback());
    if is_on_loopback && !names_no_site(request.headers(), request.uri()) {
        return response(403, TEXT, "Call this port as localhost, or by its address.\n".into());
    }
    let name = rest.trim_matches('/');
    if name.is_empty() {
        let link = |name| format!("<a href=\"{}/{name}\">{name}</a>\n<br/>\n", escape(prefix));
        return response(200, HTML, commands::NAMES.iter().map(|names| link(names[0])).collect());
    }
    let (status, body) = commands::run(name, request.uri().query().unwrap_or(""), front).await;
    response(status, JSON, pretty(&body))
}

/// Returns JSON with a space before each colon. Probes search ZooKeeper's for `"error" : null`.
fn pretty(body: &serde_json::Value) -> String {
    let text = format!("{body:#}");
    let lines = text.lines().map(|line| {
        let content = line.trim_start();
        let mut strings = serde_json::Deserializer::from_str(content).into_iter::<String>();
        let is_string = strings.next().is_some_and(|it| it.is_ok());
        match line.split_at(line.len() - content.len() + strings.byte_offset()) {
            (key, rest) if is_string && rest.starts_with(':') => format!("{key} {rest}\n"),
            _ => format!("{line}\n"),
        }
    });
    lines.collect()
}

/// Passes a request to the node's admin port, which has the console, its metrics and its probes.
async fn forward(
    request: &Request<()>,
    remote: Option<SocketAddr>,
    console: SocketAddr,
) -> io::Result<Response<String>> {
    let method = if request.method() == Method::HEAD { &Method::GET } else { request.method() };
    let path = request.uri().path_and_query().map_or("/", |it| it.as_str());
    let mut head = Request::builder().method(method).uri(path);
    let is_local = remote.is_some_and(|it| it.ip().to_canonical().is_loopback());
    head = match request.headers().get(HOST) {
        Some(host) if is_local => head.header(HOST, host),
        _ => head.header(HOST, REMOTE_HOST),
    };
    // With the second field, the console's own polls get no password dialog.
    for name in [AUTHORIZATION.as_str(), "x-requested-with"] {
        if let Some(value) = request.headers().get(name) {
            head = head.header(name, value);
        }
    }
    let forwarded = head.body(Full::<Bytes>::default()).map_err(io::Error::other)?;
    let mut client = Client::over(TcpStream::connect(console).await?).await?;
    let mut response = client.fetch(forwarded, MAX_PAGE).await?;
    response.headers_mut().remove(CONTENT_LENGTH);
    response.headers_mut().remove(TRANSFER_ENCODING);
    Ok(response.map(|body| String::from_utf8_lossy(&body).into()))
}
