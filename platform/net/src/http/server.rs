//! Serves HTTP at a port, with limits on what a slow or silent client can hold.

use std::convert::Infallible;
use std::error::Error;
use std::future::pending;
use std::io::{self, Cursor, Write};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use hyper::body::{Body, Incoming};
use hyper::server::conn::{http1, http2};
use hyper::service::service_fn;
use hyper::{Request, Response};
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite};
use tokio::net::TcpStream;
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};
use tokio_util::either::Either;

use crate::limited_port::LimitedPort;
use crate::linger::linger;
use crate::tls::{Acceptor, Revocation, TlsStream};

/// The time for which a server discards what a client still sends after the last response.
const LINGER: Duration = Duration::from_secs(10);

/// The requests at a time on a connection of HTTP/2. OpenTelemetry's collector sends 10.
const MAX_STREAMS: u32 = 32;

/// The requests that a client may cancel before the server has seen them. One more counts as an
/// attack, and ends the connection with all its other requests.
const MAX_EARLY_RESETS: usize = 1024;

/// The first bytes of a client of HTTP/2 (RFC 9113, 3.4).
const HTTP2_METHOD: [u8; 4] = *b"PRI ";

type Stream = Either<TcpStream, Box<TlsStream<TcpStream>>>;

/// The settings of a server. Begin with [`Server::api`] or [`Server::admin`].
#[derive(Clone, Debug)]
pub struct Server {
    /// The time in which the head of the next request must arrive, and between pings of HTTP/2.
    pub idle_timeout: Duration,
    /// The time after which even a busy connection is closed.
    pub lifetime: Duration,
    /// The size in bytes of a connection's buffers, and so of a request's head. At least 8 KiB.
    pub max_buffer: usize,
    /// Whether a connection carries more than one request.
    pub reuses_connections: bool,
    /// Whether a request goes on after its client has stopped sending, and has perhaps left.
    pub allows_half_close: bool,
    /// Whether responses say `Content-Type`, not `content-type`.
    pub has_title_case: bool,
    /// The bytes that a connection above the port's limit gets before it is closed.
    pub refusal: &'static [u8],
    tls: Option<Acceptor>,
}

/// The connection on which a request has arrived.
#[derive(Clone, Debug)]
pub struct Connection {
    remote: Option<SocketAddr>,
    closing: Arc<Notify>,
}

impl Server {
    /// Returns the settings for applications, which keep their connections.
    pub fn api() -> Server {
        Server {
            // Clients should close first, and those of Go do so after 90 s.
            idle_timeout: Duration::from_secs(120),
            lifetime: Duration::MAX,
            max_buffer: 64 << 10,
            reuses_connections: true,
            allows_half_close: true,
            has_title_case: false,
            refusal: b"",
            tls: None,
        }
    }

    /// Returns the settings for probes, metrics and consoles. A connection carries one request, so
    /// a client that sends or reads slowly holds its place for only 10 s.
    pub fn admin() -> Server {
        Server {
            lifetime: Duration::from_secs(10),
            // Twice the head that proxies usually allow.
            max_buffer: 16 << 10,
            reuses_connections: false,
            ..Server::api()
        }
    }

    /// Demands TLS of every client, if there is an acceptor.
    pub fn with_tls(self, tls: Option<Acceptor>) -> Server {
        Server { tls, ..self }
    }

    /// Serves HTTP/1.1 forever, with a task for each connection.
    pub async fn serve<R, F, B>(self, port: LimitedPort, respond: R) -> Infallible
    where
        R: Fn(Request<Incoming>, Connection) -> F + Clone + Send + Sync + 'static,
        F: Future<Output = Response<B>> + Send + 'static,
        B: Body<Data: Send, Error: Error + Send + Sync> + Send + 'static,
    {
        let speak = move |server: Server, stream, connection: Connection| async move {
            server.converse(stream, move |request| respond(request, connection.clone())).await
        };
        self.accept(port, &["http/1.1"], speak).await
    }

    /// Serves HTTP/1.1 and HTTP/2 forever. The first bytes of a client choose between them.
    pub async fn serve_with_http2<R, F, B>(self, port: LimitedPort, respond: R) -> Infallible
    where
        R: Fn(Request<Incoming>, Connection) -> F + Clone + Send + Sync + 'static,
        F: Future<Output = Response<B>> + Send + 'static,
        B: Body<Data: Send, Error: Error + Send + Sync> + Send + 'static,
    {
        let speak = move |server: Server, mut stream: Stream, connection: Connection| async move {
            let respond = move |request| respond(request, connection.clone());
            let mut first = [0; HTTP2_METHOD.len()];
            timeout(server.idle_timeout, stream.read_exact(&mut first)).await??;
            let (input, output) = tokio::io::split(stream);
            let stream = tokio::io::join(Cursor::new(first).chain(input), output);
            if first != HTTP2_METHOD {
                return server.converse(stream, respond).await;
            }
            let mut options = http2::Builder::new(TokioExecutor::new());
            options.timer(TokioTimer::new()).keep_alive_interval(server.idle_timeout);
            options.max_concurrent_streams(MAX_STREAMS);
            options.max_pending_accept_reset_streams(MAX_EARLY_RESETS);
            options.max_header_list_size(server.max_buffer.try_into().unwrap_or(u32::MAX));
            let service = service_fn(move |request| respond(request).never_error());
            options.serve_connection(TokioIo::new(stream), service).await.map_err(io::Error::other)
        };
        self.accept(port, &["h2", "http/1.1"], speak).await
    }

    /// Serves HTTP/1.1 on one connection until it ends. The caller has accepted it, and so is in
    /// charge of its TLS and its lifetime.
    ///
    /// # Errors
    /// Fails if the client leaves within a request, falls silent, or does not speak HTTP.
    pub async fn converse<S, R, F, B>(&self, mut stream: S, respond: R) -> io::Result<()>
    where
        S: AsyncRead + AsyncWrite + Unpin,
        R: Fn(Request<Incoming>) -> F,
        F: Future<Output = Response<B>>,
        B: Body<Error: Error + Send + Sync> + 'static,
    {
        let mut options = http1::Builder::new();
        options.timer(TokioTimer::new()).header_read_timeout(self.idle_timeout);
        options.max_buf_size(self.max_buffer).title_case_headers(self.has_title_case);
        options.keep_alive(self.reuses_connections).half_close(self.allows_half_close);
        let service = service_fn(move |request| respond(request).never_error());
        let served = options.serve_connection(TokioIo::new(&mut stream), service).await;
        if !served.as_ref().is_err_and(hyper::Error::is_timeout) {
            linger(stream, LINGER).await;
        }
        served.map_err(io::Error::other)
    }

    async fn accept<F: Future<Output = io::Result<()>> + Send + 'static>(
        mut self,
        port: LimitedPort,
        protocols: &'static [&'static str],
        speak: impl FnOnce(Server, Stream, Connection) -> F + Clone + Send + 'static,
    ) -> Infallible {
        self.tls = self.tls.map(|tls| tls.offering(protocols));
        loop {
            let (stream, permit) = port.accept().await;
            if permit.is_none() {
                // The buffer of a new socket has room, so this does not wait.
                _ = stream.into_std().and_then(|mut stream| stream.write_all(self.refusal));
                continue;
            }
            let closing = Arc::new(Notify::new());
            let remote = stream.peer_addr().ok();
            let connection = Connection { remote, closing: closing.clone() };
            let lifetime = self.lifetime;
            let server = self.clone();
            let speak = speak.clone();
            tokio::spawn(async move {
                let served = async move {
                    let (stream, revocation) = server.secure(stream).await?;
                    tokio::select! {
                        biased;
                        () = revocation => Ok(()),
                        spoken = speak(server, stream, connection) => spoken,
                    }
                };
                // A client may leave at any time, so an error of its connection is no event.
                tokio::select! {
                    _ = served => {}
                    () = sleep(lifetime) => {}
                    () = closing.notified() => {}
                }
                drop(permit);
            });
        }
    }

    async fn secure(&self, stream: TcpStream) -> io::Result<(Stream, Revocation)> {
        let Some(tls) = &self.tls else { return Ok((Either::Left(stream), Box::pin(pending()))) };
        let log = |why: &io::Error| tracing::debug!(event = "tls", "a client is refused: {why}");
        let stream = tls.accept(stream).await.inspect_err(log)?;
        let revocation = tls.revocation(&stream);
        Ok((Either::Right(Box::new(stream)), revocation))
    }
}

impl Connection {
    /// Returns the address of the client, unless it left at once.
    pub fn remote(&self) -> Option<SocketAddr> {
        self.remote
    }

    /// Closes the connection, and drops the responses that it has not sent.
    pub fn close(&self) {
        self.closing.notify_one();
    }
}
