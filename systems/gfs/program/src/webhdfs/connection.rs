//! One connection of a client: TLS, HTTP/1.1, and the timeouts.

use std::io::{self, IoSlice};
use std::pin::{Pin, pin};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use futures_util::future::{Fuse, FusedFuture, FutureExt};
use http_body_util::BodyExt;
use hyper::StatusCode;
use hyper::body::Incoming;
use hyper::header::{ACCEPT, CONTENT_TYPE, HeaderMap, HeaderValue, USER_AGENT, WWW_AUTHENTICATE};
use net::http::Server;
use net::tls::{Revocation, client_certificate};
use node::tls::Certificate;
use spans::Span;
use spans::responses::{self, Outcome};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::time::{Sleep, sleep};

use super::access::Access;
use super::error::Error;
use super::route::Port;
use super::transfer::STALL_TIMEOUT;
use super::{negotiate, response};
use crate::cluster::FileSystem;

/// The time within which the head of the next request must have arrived.
const IDLE_TIMEOUT: Duration = Duration::from_secs(60);

/// The size to which the buffers of a connection grow, in bytes. It also limits a request's head.
const MAX_BUFFER: usize = 512 << 10;

/// A stream whose writes fail if the other side reads nothing for too long. It fails altogether
/// once its client's CA is revoked, so that a request in progress ends as if the client had left.
struct Impatient<S> {
    stream: S,
    stall: Option<Pin<Box<Sleep>>>,
    revocation: Option<Fuse<Revocation>>,
}

/// Serves one connection until its client leaves.
pub async fn serve(access: &Access, stream: TcpStream, files: &FileSystem) -> io::Result<()> {
    let address = stream.local_addr()?;
    let mut port = Port { access, files, address, has_tls: false, certificate: None };
    let stream = Impatient { stream, stall: None, revocation: None };
    let Some(tls) = access.tls() else { return converse(&port, stream).await };
    let mut stream = tls.accept(stream).await?;
    let revocation = tls.revocation(&stream);
    let (socket, _) = stream.get_mut();
    socket.revocation = Some(revocation.fuse());
    let certificate = client_certificate(&stream).and_then(|der| Certificate::parse(der).ok());
    port.certificate = certificate.and_then(|it| it.common_name().map(String::from));
    port.has_tls = true;
    Box::pin(converse(&port, stream)).await
}

/// Returns the response that tells a client why the node closes its new connection.
pub fn refusal(reason: &str) -> Vec<u8> {
    let error = Error::retriable(reason);
    let body = error.to_json().to_string();
    let head = format!(
        "HTTP/1.1 {}\r\nconnection: close\r\ncontent-type: {}",
        error.status,
        response::JSON
    );
    format!("{head}\r\ncontent-length: {}\r\n\r\n{body}", body.len()).into()
}

async fn converse(port: &Port<'_>, stream: impl AsyncRead + AsyncWrite + Unpin) -> io::Result<()> {
    let respond = |request| async move {
        let mut span = begin_span(&request);
        let is_plain_java = is_plain_java(request.headers());
        let operation = if request.method().is_safe() { "read" } else { "change" };
        let response = span.around(pin!(port.respond(request))).await;
        let mut response = response.unwrap_or_else(|error| response::failure(&error));
        responses::count(operation, response.extensions().get().copied().unwrap_or(Outcome::Ok));
        // Java reads only the last of these headers.
        if response.status() == StatusCode::UNAUTHORIZED && port.access.negotiator().is_some() {
            let scheme = HeaderValue::from_static(negotiate::SCHEME);
            response.headers_mut().append(WWW_AUTHENTICATE, scheme);
        }
        let headers = response.headers_mut();
        if is_plain_java && headers.get(CONTENT_TYPE).is_some_and(|it| it == response::JSON) {
            headers.remove(CONTENT_TYPE);
        }
        span.answer(response.status().as_u16());
        response.map(|body| body.map_err(io::Error::other))
    };
    let mut server = Server::api();
    server.idle_timeout = IDLE_TIMEOUT;
    server.max_buffer = MAX_BUFFER;
    server.has_title_case = true;
    // A request goes on when its client has left, so that a stream at the end of a file is closed.
    server.allows_half_close = true;
    server.converse(stream, respond).await
}

/// Returns whether a request comes from Java's own HTTP client, and does not ask for JSON.
///
/// Hadoop's client is such a one. Its shaded build 3.5.0, which Spark 4.3 has, lacks the class that
/// parses a content type, and fails on JSON that has one. It reads JSON without one.
fn is_plain_java(headers: &HeaderMap) -> bool {
    let text = |name| headers.get(name).and_then(|it| it.to_str().ok()).unwrap_or_default();
    text(USER_AGENT).starts_with("Java/") && !text(ACCEPT).contains("json")
}

/// Begins the span of a request, which has the name of its operation.
fn begin_span(request: &hyper::Request<Incoming>) -> Span {
    let mut span = Span::server("WebHDFS", request.headers().get(spans::HEADER).map(AsRef::as_ref));
    let query = request.uri().query().filter(|_| span.is_recorded()).unwrap_or_default();
    let is_word = |it: &&str| it.len() <= 32 && it.bytes().all(|byte| byte.is_ascii_alphabetic());
    let operation = query.split('&').find_map(|pair| pair.strip_prefix("op=")).filter(is_word);
    operation.inspect(|name| span.rename(name.to_ascii_uppercase()));
    span
}

impl<S: Unpin> Impatient<S> {
    fn check_trust(&mut self, context: &mut Context<'_>) -> io::Result<()> {
        if let Some(revocation) = &mut self.revocation
            && (revocation.is_terminated() || revocation.poll_unpin(context).is_ready())
        {
            let why = "the CA of its certificate is no longer trusted";
            return Err(io::Error::new(io::ErrorKind::PermissionDenied, why));
        }
        Ok(())
    }

    fn watch<T>(
        &mut self,
        context: &mut Context<'_>,
        write: impl FnOnce(Pin<&mut S>, &mut Context<'_>) -> Poll<io::Result<T>>,
    ) -> Poll<io::Result<T>> {
        self.check_trust(context)?;
        let result = write(Pin::new(&mut self.stream), context);
        if result.is_ready() {
            self.stall = None;
            return result;
        }
        let stall = self.stall.get_or_insert_with(|| Box::pin(sleep(STALL_TIMEOUT)));
        ready!(stall.as_mut().poll(context));
        Poll::Ready(Err(io::ErrorKind::TimedOut.into()))
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for Impatient<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.check_trust(context)?;
        Pin::new(&mut self.stream).poll_read(context, buffer)
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Impatient<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.watch(context, |stream, context| stream.poll_write(context, bytes))
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.watch(context, |stream, context| stream.poll_write_vectored(context, slices))
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}
