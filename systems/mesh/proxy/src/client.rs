//! The connection of one client of HTTP.
//!
//! It runs in a task of its own. A second task watches for the events that end it, and sleeps while
//! requests flow, so that a request sets no timer of the connection and polls no shared signal.

use std::convert::Infallible;
use std::io;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use hyper::body::Incoming;
use hyper::header::{CONNECTION, CONTENT_LENGTH, HeaderValue};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Request, Response, StatusCode, Version};
use hyper_util::rt::TokioIo;
use tokio::io::AsyncReadExt;
use tokio::sync::oneshot;
use tokio::time::{sleep, timeout};

use crate::download::ResponseBody;
use crate::half_close::{HalfClose, Tracked};
use crate::incoming::CheckedBody;
use crate::interim::Interims;
use crate::request::{answer, begin};
use crate::routing::Session;
use crate::socket::Socket;
use crate::splice::{Splice, Spliced};
use crate::target::Targets;
use crate::{MAX_HEAD, WINDOW, headers, lock, streams};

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
        tokio::spawn(streams::serve(session.clone(), socket, closing))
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
        // An invalid request has had its response, and a client that has left needs none.
        let result = tokio::select! {
            biased;
            result = &mut connection => result,
            _ = closing => {
                std::pin::Pin::new(&mut connection).graceful_shutdown();
                (&mut connection).await
            }
        };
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
            let (request, body) = request.into_parts();
            let body = CheckedBody::new(body, version);
            let original = lock(&self.targets).next_original();
            // RFC 9110, 15.2: a client of HTTP/1.0 gets no interim responses.
            let interims = (version != Version::HTTP_10).then(|| self.interims.sink());
            let mut exchange = begin(&self.session, &table, request, body, original, interims);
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
        // `hyper` drops the length of a 304 if it can tell that the body is empty.
        if response.status() == StatusCode::NOT_MODIFIED
            && response.headers().contains_key(CONTENT_LENGTH)
        {
            *response.body_mut() = ResponseBody::of_unknown_length();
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
