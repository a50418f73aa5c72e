//! Serves Google's API on connections of HTTP/2.

mod call;
mod headers;
mod procedures;
mod responder;

use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use bigtable_rows::{Error, Request, Response};
use grpc::server::Connection;
use grpc::{Budget, Transport};
use net::Token;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpListener;
use tokio::time::timeout;

use crate::transport::WRITE_BYTES;
use responder::Responder;

/// The calls that a connection may have open. Google allows 100. Clients queue further calls.
const STREAMS: u32 = 256;
/// The bytes of responses that a connection holds for a client that does not read. Past them, reads
/// with large pages wait. Each other call may hold two small pages, which makes 32 MiB more.
const UNSENT_BYTES: usize = 64 << 20;
/// The bytes of a page that never waits, so that unread scans do not hold up reads of single rows.
const SMALL_PAGE_BYTES: usize = 64 << 10;
/// The bytes that a client may send before the server has read them: 400 MB/s at 10 ms.
const WINDOW_BYTES: u32 = 4 << 20;
/// The time that a client has for the preface of its connection, and for the message of a call.
const ARRIVAL_TIMEOUT: Duration = Duration::from_secs(60);

/// Executes the requests of a [`Server`].
pub trait Store: Send + Sync + 'static {
    /// Executes a request. The future is dropped if the client gives up.
    fn execute(&self, request: Request) -> impl Future<Output = Result<Response, Error>> + Send;

    /// Returns the number that tells its database from all others, if it has one.
    fn database(&self) -> Option<u64> {
        None
    }
}

/// The settings of a [`Server`].
#[derive(Clone, Debug)]
pub struct Options {
    /// The token that every call must present as `authorization: Bearer TOKEN`.
    pub token: Option<String>,
    /// The largest request. All large requests together may hold twice as much. Google's limit and
    /// the default is 256 MiB.
    pub max_request_bytes: usize,
}

impl Default for Options {
    fn default() -> Options {
        Options { token: None, max_request_bytes: 256 << 20 }
    }
}

/// A server of the data API and of the admin API. Clones share their limits.
#[derive(Clone)]
pub struct Server(Arc<Shared>);

struct Shared {
    store: Box<dyn ErasedStore>,
    token: Option<Token>,
    max_request_bytes: usize,
    requests: Arc<Budget>,
}

type Execution<'a> = Pin<Box<dyn Future<Output = Result<Response, Error>> + Send + 'a>>;

/// A store without its type, so that the server is compiled once.
trait ErasedStore: Send + Sync {
    fn start(&self, request: Request) -> Execution<'_>;
    fn number(&self) -> Option<u64>;
}

impl<S: Store> ErasedStore for S {
    fn start(&self, request: Request) -> Execution<'_> {
        Box::pin(self.execute(request))
    }

    fn number(&self) -> Option<u64> {
        self.database()
    }
}

impl Server {
    /// Returns a server that passes requests to `store`.
    pub fn new(store: impl Store, options: Options) -> Server {
        Server::with_token(store, options.token.map(Token::fixed), options.max_request_bytes)
    }

    /// Returns a server whose token can change while it runs. [`Options`] explains the arguments.
    pub fn with_token(store: impl Store, token: Option<Token>, max_request_bytes: usize) -> Server {
        let requests = Budget::new(max_request_bytes.saturating_mul(2));
        Server(Arc::new(Shared { store: Box::new(store), token, max_request_bytes, requests }))
    }

    /// Serves a connection until it ends. Each call runs in a task of its own.
    pub async fn serve(&self, stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static) {
        self.start(Box::new(stream)).await;
    }

    /// Serves any number of connections, without TLS, for ever.
    pub async fn listen(&self, listener: TcpListener) {
        _ = net::bind::keep_alive(&listener);
        loop {
            let (stream, _) = net::next_connection(|| listener.accept()).await;
            _ = stream.set_nodelay(true);
            tokio::spawn(self.start(Box::new(stream)));
        }
    }

    fn start(&self, stream: Box<dyn Transport>) -> Pin<Box<dyn Future<Output = ()> + Send>> {
        Box::pin(serve_connection(self.0.clone(), stream))
    }
}

async fn serve_connection(shared: Arc<Shared>, stream: Box<dyn Transport>) {
    let mut settings = h2::server::Builder::new();
    settings
        .initial_window_size(WINDOW_BYTES)
        .initial_connection_window_size(WINDOW_BYTES)
        .max_frame_size(1 << 20)
        .max_concurrent_streams(STREAMS)
        .max_pending_accept_reset_streams(4 * STREAMS as usize)
        .max_send_buffer_size(SMALL_PAGE_BYTES)
        .max_header_list_size(16 << 10);
    let opened = Connection::open(stream, &settings, WRITE_BYTES);
    let Ok(Ok(mut connection)) = timeout(ARRIVAL_TIMEOUT, opened).await else { return };
    let unsent = Budget::new(UNSENT_BYTES);
    while let Some((request, respond)) = connection.accept().await {
        tokio::spawn(call::serve(shared.clone(), request, Responder::new(respond, unsent.clone())));
    }
}
