//! An HTTP server for pages on the local machine.

use std::convert::Infallible;
use std::io;
use std::net::{TcpListener, TcpStream};
use std::process::{Command, Stdio};
use std::thread;
use std::time::Duration;

use http_body_util::{BodyExt, Limited};
use hyper::body::Incoming;
use hyper::header::{CONTENT_TYPE, HOST, HeaderValue};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Method, StatusCode};
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::time::timeout;

/// The longest body that is accepted: a story of tens of thousands of commands.
const MAX_BODY: usize = 4 << 20;

/// The longest head that is accepted. Browsers send some hundred bytes.
const MAX_HEAD: usize = 64 << 10;

/// How long a browser may take to send its request.
const READ_TIMEOUT: Duration = Duration::from_secs(30);

/// A request of a browser. A path comes without its query: no page has parameters, and links that
/// were shared or that bypass a cache must still work, as they do on a static site.
pub enum Request<'a> {
    /// Asks for a path.
    Get(&'a str),
    /// Sends a body to a path.
    Post(&'a str, &'a str),
}

/// The response to a request.
pub enum Response {
    /// A page.
    Html(String),
    /// Data.
    Json(String),
    /// There is no such page, for this reason.
    NotFound(String),
}

impl Response {
    /// Says that a page does not exist.
    pub fn not_found() -> Response {
        Response::NotFound("This page does not exist.".into())
    }

    fn into_http(self) -> hyper::Response<String> {
        let (status, kind, body) = match self {
            Response::Html(page) => (StatusCode::OK, "text/html; charset=utf-8", page),
            Response::Json(json) => (StatusCode::OK, "application/json", json),
            Response::NotFound(why) => (StatusCode::NOT_FOUND, "text/plain; charset=utf-8", why),
        };
        let mut response = hyper::Response::new(body);
        *response.status_mut() = status;
        response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(kind));
        response
    }
}

/// Handles requests forever. `host` is the address that browsers must ask for.
///
/// # Errors
/// The listener fails. If a connection fails, the browser repeats its request.
pub fn serve(
    listener: &TcpListener,
    host: &str,
    handle: impl Fn(Request<'_>) -> Response + Sync,
) -> io::Result<()> {
    let handle = &handle;
    thread::scope(|scope| {
        for stream in listener.incoming() {
            let stream = stream?;
            // A response can take long to compute, so each connection has a thread of its own.
            scope.spawn(move || handle_connection(stream, host, handle));
        }
        Ok(())
    })
}

/// Opens the page in the user's browser, if there is a desktop. The address is printed anyway, so
/// errors do not matter.
pub fn open_browser(url: &str) {
    let has_desktop =
        ["DISPLAY", "WAYLAND_DISPLAY"].iter().any(|name| std::env::var_os(name).is_some());
    let program = match cfg!(target_os = "macos") {
        true => "open",
        false if has_desktop => "xdg-open",
        false => return,
    };
    let quiet = || Stdio::null();
    let _ = Command::new(program).arg(url).stdin(quiet()).stdout(quiet()).stderr(quiet()).spawn();
}

fn handle_connection(
    stream: TcpStream,
    host: &str,
    handle: &impl Fn(Request<'_>) -> Response,
) -> io::Result<()> {
    let service = service_fn(|request| async {
        let response = respond(request, host, handle).await.unwrap_or_else(Response::not_found);
        Ok::<_, Infallible>(response.into_http())
    });
    let mut options = http1::Builder::new();
    options.timer(TokioTimer::new()).header_read_timeout(READ_TIMEOUT).max_buf_size(MAX_HEAD);
    options.keep_alive(false).half_close(true).title_case_headers(true);
    stream.set_nonblocking(true)?;
    tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(async {
        let stream = TokioIo::new(tokio::net::TcpStream::from_std(stream)?);
        options.serve_connection(stream, service).await.map_err(io::Error::other)
    })
}

/// Returns the response to a request, unless the request is not one that a page sends.
async fn respond(
    request: hyper::Request<Incoming>,
    host: &str,
    handle: &impl Fn(Request<'_>) -> Response,
) -> Option<Response> {
    let (head, body) = request.into_parts();
    let body = timeout(READ_TIMEOUT, Limited::new(body, MAX_BODY).collect()).await.ok()?.ok()?;
    // Prevents DNS rebinding: a foreign site whose name resolves to this machine has another host.
    let asked = head.headers.get(HOST)?.to_str().ok()?;
    if asked != host && !asked.starts_with("localhost:") {
        return None;
    }
    let path = head.uri.path();
    match head.method {
        Method::GET => Some(handle(Request::Get(path))),
        Method::POST => Some(handle(Request::Post(path, str::from_utf8(&body.to_bytes()).ok()?))),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use std::io::{Read, Write};

    use super::*;

    /// Returns the response of a server that repeats the path and the body of a request.
    fn exchange(request: &str) -> String {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let mut client = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
        client.write_all(request.as_bytes()).unwrap();
        let repeat = |request: Request<'_>| match request {
            Request::Get(path) => Response::Html(path.into()),
            Request::Post(path, body) => Response::Json(format!("{path} {body}")),
        };
        handle_connection(listener.accept().unwrap().0, "127.0.0.1:1", &repeat).unwrap();
        let mut response = String::new();
        client.read_to_string(&mut response).unwrap();
        response
    }

    #[test]
    fn a_page_gets_its_response() {
        let response = exchange("GET /raft.html?from=index HTTP/1.1\r\nHost: localhost:1\r\n\r\n");
        assert!(response.starts_with("HTTP/1.1 200 OK\r\nContent-Type: text/html"), "{response}");
        assert!(response.ends_with("\r\n\r\n/raft.html"), "{response}");
        let head = "POST /view HTTP/1.1\r\nHost: 127.0.0.1:1\r\nTransfer-Encoding: chunked\r\n";
        let response = exchange(&format!("{head}\r\n2\r\nn0\r\n1\r\n!\r\n0\r\n\r\n"));
        assert!(response.ends_with("\r\n\r\n/view n0!"), "{response}");
    }

    #[test]
    fn other_hosts_and_methods_are_refused() {
        for head in [
            "GET / HTTP/1.1\r\nHost: other.test:1",
            "GET / HTTP/1.1",
            "DELETE / HTTP/1.1\r\nHost: localhost:1",
        ] {
            let response = exchange(&format!("{head}\r\n\r\n"));
            assert!(response.starts_with("HTTP/1.1 404 "), "{head}: {response}");
        }
    }
}
