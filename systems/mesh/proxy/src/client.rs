//! The connection of one client of HTTP.
//!
//! It runs in a task of its own. A second task watches for the events that end it, and sleeps while
//! requests flow, so that a request sets no timer of the connection and polls no shared signal.

use std::convert::Infallible;
use std::io;
use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use hyper::body::Incoming;
use hyper::header::{CONNECTION, HeaderValue};
use hyper::server::conn::{http1, http2};
use hyper::service::service_fn;
use hyper::upgrade::OnUpgrade;
use hyper::{Method, Request, Response, Version};
use hyper_util::rt::{TokioExecutor, TokioIo};
use mesh_policy::Outcome;
use tokio::io::AsyncReadExt;
use tokio::sync::{Semaphore, oneshot};
use tokio::time::{Instant, sleep, timeout};

use crate::download::ResponseBody;
use crate::exchange::Exchange;
use crate::half_close::{HalfClose, Tracked};
use crate::headers::{self, CALLER, Head, UNSENT};
use crate::incoming::CheckedBody;
use crate::interim::Interims;
use crate::problem::Problem;
use crate::routing::{Session, Table};
use crate::socket::Socket;
use crate::splice::{Splice, Spliced};
use crate::target::Targets;
use crate::tunnel::Upgrade;
use crate::upload::Upload;
use crate::{CONNECTION_WINDOW, MAX_HEAD, WINDOW, lock, trace};

/// The most streams on one connection of HTTP/2: the default bulkhead.
const MAX_STREAMS: u32 = 1024;

/// The most of them that are forwarded and have no response yet. Further ones wait, so that one
/// client's burst takes only a quarter of that bulkhead.
const MAX_UNANSWERED: usize = 256;

/// The time in which the head of the next request must arrive. It is longer than clients keep idle
/// connections (90 s in Go), so they close first.
const HEAD_TIMEOUT: Duration = Duration::from_secs(120);

/// How a client of HTTP/2 begins (RFC 9113, 3.4).
const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

/// A connection of HTTP/1.1, with the links to its socket.
struct Http1Client {
    session: Arc<Session>,
    targets: Arc<Mutex<Targets>>,
    half_close: HalfClose,
    interims: Interims,
    splice: Splice,
}

/// Serves a connection until it ends, or until its caller is no longer admitted.
pub async fn serve(session: Arc<Session>, mut socket: Socket) {
    let is_http2 = tokio::select! {
        biased;
        () = session.until_revoked() => return,
        read = timeout(HEAD_TIMEOUT, has_preface(&mut socket)) => read,
        () = session.until_stop() => return,
    };
    let Ok(Ok(is_http2)) = is_http2 else { return };
    let (close, closing) = oneshot::channel();
    let mut http1 = None;
    let mut task = if is_http2 {
        socket.begin_http2(PREFACE.len());
        tokio::spawn(serve_http2(session.clone(), socket, closing))
    } else {
        let client = Arc::new(Http1Client::new(session.clone(), &mut socket));
        tokio::spawn(http1.insert(client).clone().serve(socket, closing))
    };
    let watching = async {
        // In HTTP/1.1, a close would race with the next request, so a response announces it.
        tokio::select! {
            () = session.until_stop() => {}
            () = session.until_outdated(), if is_http2 => {}
        }
        _ = close.send(());
        std::future::pending().await
    };
    let idling = async {
        let Some(client) = &http1 else { return std::future::pending().await };
        client.until_idle().await;
    };
    tokio::select! {
        biased;
        _ = &mut task => {}
        () = session.until_revoked() => task.abort(),
        () = idling => task.abort(),
        () = watching => {}
    }
}

impl Http1Client {
    fn new(session: Arc<Session>, socket: &mut Socket) -> Http1Client {
        let targets = Arc::<Mutex<Targets>>::default();
        let half_close = HalfClose::default();
        let interims = Interims::default();
        let splice = socket.serve_http1(targets.clone(), half_close.clone(), interims.clone());
        Http1Client { session, targets, half_close, interims, splice }
    }

    async fn serve(self: Arc<Self>, socket: Socket, closing: oneshot::Receiver<()>) {
        let service = service_fn(move |request| {
            // `hyper` reads on before it polls the future.
            self.half_close.note_request();
            self.clone().respond(request)
        });
        let mut builder = http1::Builder::new();
        builder.header_read_timeout(None).allow_multiple_spaces_in_request_line_delimiters(true);
        builder.max_header_size(MAX_HEAD).max_buf_size(WINDOW as usize);
        let mut connection =
            builder.serve_connection(TokioIo::new(socket), service).with_upgrades();
        let result = drive(&mut connection, closing, |it| it.graceful_shutdown()).await;
        // A body has broken off. A client of HTTP/1.0 would take a plain close for its end.
        if result.is_err_and(|error| error.is_user()) {
            connection.into_parts().into_iter().for_each(|it| it.io.into_inner().abort());
        }
    }

    async fn respond(
        self: Arc<Self>,
        request: Request<Incoming>,
    ) -> Result<Response<Tracked<Spliced<ResponseBody>>>, Infallible> {
        let version = request.version();
        let method = request.method().clone();
        let may_switch = headers::may_switch(&request);
        let table = self.session.table();
        let mut response = {
            let mut exchange = begin(&self.session, &table, request, Some(&self));
            answer(&self.session, &mut exchange).await
        };
        self.interims.finish().await;
        if !headers::has_switched(&method, response.status()) {
            if may_switch {
                lock(&self.targets).decline_switch();
            }
            if self.session.is_outdated(&table) {
                response.headers_mut().append(CONNECTION, HeaderValue::from_static("close"));
            }
        }
        let response = response.map(|body| Spliced::new(body, Some(self.splice.clone())));
        Ok(self.half_close.track(response, version))
    }

    /// Returns once the head of the next request is overdue.
    async fn until_idle(&self) {
        let mut left = HEAD_TIMEOUT;
        while !left.is_zero() {
            sleep(left).await;
            left = match self.half_close.idle_since() {
                Some(since) if !lock(&self.targets).is_within_body() => {
                    HEAD_TIMEOUT.saturating_sub(since.elapsed())
                }
                _ => HEAD_TIMEOUT,
            };
        }
    }
}

async fn serve_http2(session: Arc<Session>, socket: Socket, closing: oneshot::Receiver<()>) {
    let turns = Arc::new(Semaphore::new(MAX_UNANSWERED));
    let service = service_fn(move |request| {
        let session = session.clone();
        let turns = turns.clone();
        // Spawning a stream's task moves its future a dozen times.
        Box::pin(async move {
            let _turn = turns.acquire().await;
            let table = session.table();
            let mut exchange = begin(&session, &table, request, None);
            Ok::<_, Infallible>(answer(&session, &mut exchange).await)
        })
    });
    let mut builder = http2::Builder::new(TokioExecutor::new());
    builder.max_concurrent_streams(MAX_STREAMS).max_header_list_size(MAX_HEAD as u32);
    // A client may cancel all its calls at once.
    builder.max_pending_accept_reset_streams(MAX_STREAMS as usize);
    builder.initial_connection_window_size(CONNECTION_WINDOW);
    builder.initial_stream_window_size(WINDOW);
    let mut connection = Box::new(builder.serve_connection(TokioIo::new(socket), service));
    _ = drive(&mut *connection, closing, |it| it.graceful_shutdown()).await;
}

/// Checks a request, and translates it for its route.
fn begin<'a>(
    session: &Arc<Session>,
    table: &'a Table,
    request: Request<Incoming>,
    http1: Option<&'a Http1Client>,
) -> Result<Exchange<'a>, Problem> {
    let (mut request, body) = request.into_parts();
    let original = http1.and_then(|client| lock(&client.targets).next_original());
    let host = headers::check(&request)?;
    let route = table.route(host.as_ref())?;
    headers::count_hop(&mut request);
    let upgrade = request.extensions.remove::<OnUpgrade>();
    let is_connect = request.method == Method::CONNECT;
    let upgrade = upgrade.map(|client| Upgrade { client, session: session.clone(), is_connect });
    let upload = Upload::of(CheckedBody::new(body, request.version), route.settings.retry_buffer);
    let mut head = Head::new(request, host, upload.as_ref(), &route.settings)?;
    if let Some(original) = original {
        head.restore_target(&original)?;
    }
    if let Some(name) = &session.caller {
        head.headers.insert(CALLER, name.clone());
    }
    // RFC 9110, 15.2: a client of HTTP/1.0 gets no interim responses.
    let interims = match http1 {
        Some(client) if head.version == Version::HTTP_11 => Some(&client.interims),
        _ => None,
    };
    let span = trace::request(&route.settings, &head, session.caller.as_ref());
    Ok(Exchange { route, head, upload, upgrade, interims, span })
}

/// Returns the response of the service, or else one of the proxy.
async fn answer(
    session: &Session,
    exchange: &mut Result<Exchange<'_>, Problem>,
) -> Response<ResponseBody> {
    let exchange = match exchange {
        Ok(exchange) => exchange,
        Err(problem) => return problem.response(None),
    };
    let began = Instant::now();
    let route = exchange.route;
    let response = exchange.run().await.unwrap_or_else(|problem| {
        route.report(problem.error, &problem.why);
        trace::fail(&mut exchange.span, &problem);
        let mut response = problem.response(Some(&route.settings.service));
        if session.caller.is_some() && problem.outcome == Some(Outcome::Unsent) {
            response.headers_mut().insert(UNSENT, HeaderValue::from_static("1"));
        }
        response
    });
    route.metrics.count_response(response.status(), began.elapsed());
    response
}

/// Runs a connection to its end. An invalid request has had its response, and a client that has
/// left needs none.
async fn drive<C: Future + Unpin>(
    connection: &mut C,
    closing: oneshot::Receiver<()>,
    close: fn(Pin<&mut C>),
) -> C::Output {
    tokio::select! {
        biased;
        result = &mut *connection => return result,
        _ = closing => close(Pin::new(connection)),
    }
    connection.await
}

/// Returns whether a client speaks HTTP/2, and leaves its input unread.
async fn has_preface(socket: &mut Socket) -> io::Result<bool> {
    let mut start = Vec::with_capacity(1024);
    while start.len() < PREFACE.len() && PREFACE.starts_with(&start) {
        if socket.read_buf(&mut start).await? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
    }
    socket.unread(&start);
    Ok(start.starts_with(PREFACE))
}
