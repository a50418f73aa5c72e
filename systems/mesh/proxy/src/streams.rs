//! The streams of a client of HTTP/2.
//!
//! They run directly on `h2`, because the server of `hyper` cannot send interim responses.

use std::error::Error;
use std::future::poll_fn;
use std::iter::successors;
use std::pin::Pin;
use std::sync::Arc;
use std::task::Poll;
use std::time::SystemTime;

use bytes::Bytes;
use h2::server::{Builder, SendResponse};
use h2::{Reason, RecvStream, SendStream};
use hyper::body::Body;
use hyper::header::{CONNECTION, CONTENT_LENGTH, DATE, HeaderValue, UPGRADE};
use hyper::http::response::Parts;
use hyper::{Request, Response, StatusCode};
use tokio::sync::{Semaphore, oneshot};

use crate::download::ResponseBody;
use crate::incoming::CheckedBody;
use crate::interim::Sink;
use crate::request::{answer, begin};
use crate::responder::Responder;
use crate::routing::Session;
use crate::socket::Socket;
use crate::{BoxError, CONNECTION_WINDOW, MAX_HEAD, WINDOW, headers};

/// The most streams on one connection: the default bulkhead.
const MAX_STREAMS: u32 = 1024;

/// The most of them that are forwarded and have no response yet. Further ones wait, so that one
/// client's burst takes only a quarter of that bulkhead.
const MAX_UNANSWERED: usize = 256;

/// Serves a connection to its end. After `closing`, it takes no new streams.
pub async fn serve(session: Arc<Session>, socket: Socket, mut closing: oneshot::Receiver<()>) {
    let mut builder = Builder::new();
    builder.max_concurrent_streams(MAX_STREAMS).max_header_list_size(MAX_HEAD as u32);
    // A client may cancel all its calls at once.
    builder.max_pending_accept_reset_streams(MAX_STREAMS as usize);
    builder.initial_connection_window_size(CONNECTION_WINDOW).initial_window_size(WINDOW);
    let Ok(mut connection) = builder.handshake(socket).await else { return };
    let turns = Arc::new(Semaphore::new(MAX_UNANSWERED));
    loop {
        let accepted = tokio::select! {
            biased;
            _ = &mut closing, if !closing.is_terminated() => {
                connection.graceful_shutdown();
                continue;
            }
            accepted = connection.accept() => accepted,
        };
        let Some(Ok((request, stream))) = accepted else { return };
        // Spawning a task moves its future a dozen times.
        tokio::spawn(Box::pin(serve_stream(session.clone(), turns.clone(), request, stream)));
    }
}

/// Forwards one request and its response. A reset by the client cancels both.
async fn serve_stream(
    session: Arc<Session>,
    turns: Arc<Semaphore>,
    request: Request<RecvStream>,
    stream: SendResponse<Bytes>,
) {
    let responder = Responder::new(stream);
    let (request, body) = request.into_parts();
    let method = request.method.clone();
    let body = CheckedBody::of_stream(body, &request.headers, &responder);
    let answering = async {
        let _turn = turns.acquire().await;
        let table = session.table();
        let interims = Some(Sink::Http2(responder.clone()));
        let mut exchange = begin(&session, &table, request, body, None, interims);
        answer(&session, &mut exchange).await
    };
    let response = tokio::select! {
        biased;
        response = answering => Some(response),
        () = poll_fn(|cx| responder.poll_reset(cx)) => None,
    };
    let mut stream = responder.close();
    let Some((head, body)) = response.map(Response::into_parts) else { return };
    let has_body = headers::has_content(&method, head.status) && !body.is_end_stream();
    let length = if has_body { body.size_hint().exact() } else { None };
    match stream.send_response(translate(head, length), !has_body) {
        Ok(mut stream) if has_body => {
            if let Err(error) = send_body(&mut stream, body).await {
                stream.send_reset(reason(&*error));
            }
        }
        Ok(_) => {}
        Err(_) => stream.send_reset(Reason::INTERNAL_ERROR),
    }
}

/// Returns the head of a response as HTTP/2 carries it. `length` is that of a complete body.
fn translate(mut head: Parts, length: Option<u64>) -> Response<()> {
    // RFC 9113, 8.2.2. No other response still has fields of a connection.
    if head.status == StatusCode::UPGRADE_REQUIRED {
        head.headers.remove(CONNECTION);
        head.headers.remove(UPGRADE);
    }
    // RFC 9110, 6.6.1.
    head.headers.entry(DATE).or_insert_with(|| {
        let now = httpdate::fmt_http_date(SystemTime::now());
        HeaderValue::try_from(now).expect("A date is ASCII.")
    });
    if let Some(length) = length {
        head.headers.entry(CONTENT_LENGTH).or_insert_with(|| length.into());
    }
    Response::from_parts(head, ())
}

async fn send_body(stream: &mut SendStream<Bytes>, mut body: ResponseBody) -> Result<(), BoxError> {
    loop {
        let frame = poll_fn(|cx| match stream.poll_reset(cx)? {
            Poll::Ready(reason) => Poll::Ready(Some(Err(h2::Error::from(reason).into()))),
            Poll::Pending => Pin::new(&mut body).poll_frame(cx),
        });
        let Some(frame) = frame.await.transpose()? else {
            return Ok(stream.send_data(Bytes::new(), true)?);
        };
        let data = match frame.into_data() {
            Ok(data) => data,
            Err(frame) => {
                let mut trailers = frame.into_trailers().unwrap_or_default();
                headers::remove_hop_by_hop(&mut trailers);
                return Ok(stream.send_trailers(trailers)?);
            }
        };
        if !data.is_empty() {
            wait_for_window(stream).await?;
        }
        let is_last = body.is_end_stream();
        stream.send_data(data, is_last)?;
        if is_last {
            return Ok(());
        }
    }
}

/// Waits until the client has taken the earlier data, and takes more. It reserves one byte, and
/// only for data that has arrived, so a quiet stream holds nothing of the connection's window.
async fn wait_for_window(stream: &mut SendStream<Bytes>) -> Result<(), BoxError> {
    stream.reserve_capacity(1);
    while stream.capacity() == 0 {
        poll_fn(|cx| stream.poll_capacity(cx)).await.ok_or("the client has reset the stream")??;
    }
    Ok(())
}

/// Returns the code with which an instance has reset its stream, from which gRPC derives a status.
fn reason(error: &(dyn Error + 'static)) -> Reason {
    let mut causes = successors(Some(error), |&error| error.source());
    let code = causes.find_map(|cause| cause.downcast_ref::<h2::Error>()?.reason());
    code.unwrap_or(Reason::INTERNAL_ERROR)
}
