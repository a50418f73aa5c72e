//! Accepts connections, and finds out which version of HTTP each one speaks.

use std::convert::Infallible;
use std::io::{self, Cursor};
use std::sync::Arc;
use std::time::Duration;

use hyper::server::conn::{http1, http2};
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use node::LimitedPort;
use tokio::io::AsyncReadExt;
use tokio::net::TcpStream;
use tokio::sync::{Notify, Semaphore};
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;
use tokio_util::either::Either;

use super::access::Access;
use super::body::Budget;
use crate::cluster::Cluster;
use crate::collector::Workers;

/// The time that a connection may be silent before a request of HTTP/1.1, and between two pings of
/// HTTP/2. Exporters of Go close idle connections after 90 s.
const IDLE_TIMEOUT: Duration = Duration::from_secs(120);

/// The time that a client has to establish TLS.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);

/// The requests at a time on a connection of HTTP/2. OpenTelemetry's collector sends 10.
const MAX_STREAMS: u32 = 32;

/// The bytes of the head of a request: a search with a position for each of 64 peers takes 4 KiB.
const MAX_HEAD_BYTES: usize = 64 << 10;

/// The exports that are decoded at a time. Each may expand to 64 MiB.
const MAX_DECODERS: usize = 4;

/// The reads at a time. Each holds the answers of all collectors.
const MAX_READS: usize = 8;

/// The state that all connections to a collector share.
pub struct Server {
    pub(super) cluster: Cluster,
    pub(super) access: Access,
    pub(super) budget: Budget,
    pub(super) decoders: Workers,
    pub(super) renderers: Workers,
    pub(super) reads: Semaphore,
}

impl Server {
    pub fn new(cluster: Cluster, access: Access) -> Arc<Server> {
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        let (decoders, renderers) = (Workers::new(cores.min(MAX_DECODERS)), Workers::new(1));
        let (budget, reads) = (Budget::new(), Semaphore::new(MAX_READS));
        Arc::new(Server { cluster, access, budget, decoders, renderers, reads })
    }

    /// Serves a port forever. A connection above its limit is closed, which exporters retry.
    pub async fn run(self: Arc<Self>, port: LimitedPort) {
        loop {
            if let (stream, Some(permit)) = port.accept().await {
                let server = self.clone();
                // A client may leave at any time, so an error of its connection is no event.
                tokio::spawn(async move { drop((server.serve(stream).await, permit)) });
            }
        }
    }

    async fn serve(self: Arc<Self>, stream: TcpStream) -> io::Result<()> {
        let stream = match self.access.tls.as_ref().map(|it| (*it.server()).clone()) {
            None => Either::Left(stream),
            Some(mut config) => {
                config.alpn_protocols = vec![b"h2".into(), b"http/1.1".into()];
                let handshake = TlsAcceptor::from(Arc::new(config)).accept(stream);
                Either::Right(Box::new(timeout(HANDSHAKE_TIMEOUT, handshake).await??))
            }
        };
        let ((mut input, output), mut first) = (tokio::io::split(stream), [0; 4]);
        timeout(IDLE_TIMEOUT, input.read_exact(&mut first)).await??;
        let stream = TokioIo::new(tokio::io::join(Cursor::new(first).chain(input), output));
        let close = Arc::new(Notify::new());
        let service = service_fn(|request| {
            let (server, close) = (self.clone(), close.clone());
            async move { Ok::<_, Infallible>(server.respond(request, &close).await) }
        });
        let served = async {
            if first != *b"PRI " {
                let mut options = http1::Builder::new();
                options.timer(TokioTimer::new()).header_read_timeout(IDLE_TIMEOUT);
                options.half_close(true).max_buf_size(MAX_HEAD_BYTES);
                return options.serve_connection(stream, service).await;
            }
            let mut options = http2::Builder::new(TokioExecutor::new());
            options.timer(TokioTimer::new()).keep_alive_interval(IDLE_TIMEOUT);
            options.max_concurrent_streams(MAX_STREAMS).max_header_list_size(MAX_HEAD_BYTES as u32);
            options.serve_connection(stream, service).await
        };
        tokio::select! {
            served = served => served.map_err(io::Error::other),
            () = close.notified() => Ok(()),
        }
    }
}
