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
use hyper::http::request::Parts;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::upgrade::OnUpgrade;
use hyper::{Method, Request, Response, StatusCode, Version};
use hyper_util::rt::TokioIo;
use mesh_policy::Outcome;
use tokio::io::AsyncReadExt;
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep, timeout};

use crate::download::ResponseBody;
use crate::exchange::Exchange;
use crate::half_close::{HalfClose, Tracked};
use crate::headers::{self, CALLER, Head, UNSENT};
use crate::incoming::CheckedBody;
use crate::interim::{Interims, Sink};
use crate::problem::Problem;
use crate::routing::{Session, Table};
use crate::socket::Socket;
use crate::splice::{Splice, Spliced};
use crate::streams::{self, Responder};
use crate::target::Targets;
use crate::tunnel::Upgrade;
use crate::upload::Upload;
use crate::{MAX_HEAD, WINDOW, lock, trace};

/// The time in which the head of the next request must arrive. It is longer than clients keep idle
/// connections (90 s in Go), so they close first.
const HEAD_TIMEOUT: Duration = Duration::from_secs(120);

/// How a client of HTTP/2 begins (RFC 9113, 3.4).
const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

/// The sender of a request.
#[derive(Clone, Copy)]
pub enum Client<'a> {
    Http1(&'a Http1Client),
    Http2(&'a Responder),
}

/// A connection of HTTP/1.1, with the links to its socket.
pub struct Http1Client {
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
            let mut exchange = begin(&self.session, &table, request, body, Client::Http1(&self));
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

/// Checks a request, and translates it for its route.
pub fn begin<'a>(
    session: &Arc<Session>,
    table: &'a Table,
    mut request: Parts,
    body: CheckedBody,
    client: Client<'_>,
) -> Result<Exchange<'a>, Problem> {
    let original = match client {
        Client::Http1(client) => lock(&client.targets).next_original(),
        Client::Http2(_) => None,
    };
    let host = headers::check(&request)?;
    let route = table.route(host.as_ref())?;
    headers::count_hop(&mut request);
    let upgrade = request.extensions.remove::<OnUpgrade>();
    let is_connect = request.method == Method::CONNECT;
    let upgrade = upgrade.map(|client| Upgrade { client, session: session.clone(), is_connect });
    let upload = Upload::of(body, route.settings.retry_buffer);
    let mut head = Head::new(request, host, upload.as_ref(), &route.settings)?;
    if let Some(original) = original {
        head.restore_target(&original)?;
    }
    if let Some(name) = &session.caller {
        head.headers.insert(CALLER, name.clone());
    }
    let interims = match client {
        // RFC 9110, 15.2: a client of HTTP/1.0 gets no interim responses.
        Client::Http1(_) if head.version == Version::HTTP_10 => None,
        Client::Http1(client) => Some(client.interims.sink()),
        Client::Http2(responder) => Some(Sink::Http2(responder.clone())),
    };
    let span = trace::request(&route.settings, &head, session.caller.as_ref());
    Ok(Exchange { route, head, upload, upgrade, interims, span })
}

/// Returns the response of the service, or else one of the proxy.
pub async fn answer(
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
