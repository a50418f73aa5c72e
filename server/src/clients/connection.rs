//! An HTTP/2 connection of a client.

use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use api::etcd::Method;
use bytes::Bytes;
use h2::server::SendResponse;
use h2::{Ping, PingPong, RecvStream};
use tokio::time::{sleep, timeout};
use tonic::Status;
use tonic::codegen::http::Request;

use super::call::{Call, IncomingMessage};
use super::output::{Gate, Output};
use super::{ClientStream, EtcdService, other_services};
use crate::options::Options;
use crate::request_queue::MAX_PENDING_REQUESTS;

/// The time that a client has to send its settings.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(30);

/// The number of streams that one connection may open. A client library may share one connection
/// among all its callers, so one connection may use the whole request queue.
const MAX_STREAMS: u32 = MAX_PENDING_REQUESTS as u32;

/// The number of bytes that a client may send on one stream, and on all streams of a connection,
/// before this node has read them. At a round trip of 10 ms, 1 MiB allows 100 MiB/s.
const WINDOW: u32 = 1 << 20;

/// The maximum size of the headers of a request in bytes.
const MAX_HEADER_BYTES: u32 = 16 << 10;

/// Serves a connection until one side closes it.
pub async fn serve(stream: ClientStream, service: Arc<EtcdService>) {
    let mut builder = h2::server::Builder::new();
    builder
        .max_concurrent_streams(MAX_STREAMS)
        .initial_window_size(WINDOW)
        .initial_connection_window_size(WINDOW)
        .max_header_list_size(MAX_HEADER_BYTES);
    let (output, gate) = Output::new(stream);
    let Ok(Ok(mut connection)) = timeout(HANDSHAKE_TIMEOUT, builder.handshake(output)).await else {
        return;
    };
    let mut client_is_gone = pin!(ping(connection.ping_pong(), &service.options));
    loop {
        let request = tokio::select! {
            biased;
            request = poll_fn(|context| accept(&mut connection, &gate, context)) => request,
            () = &mut client_is_gone => return,
        };
        match request {
            Some(Ok((request, response))) if service.must_wait(request.uri().path()) => {
                tokio::spawn(begin_when_ready(request, response, service.clone()));
            }
            Some(Ok((request, response))) => begin(request, response, &service).await,
            // The connection is closed, with or without an error.
            Some(Err(_)) | None => return,
        }
    }
}

/// The next request, or an error that ends the connection.
type Accepted = Option<Result<(Request<RecvStream>, SendResponse<Bytes>), h2::Error>>;

/// Returns the next request. Responses wait while there is one, and then leave together.
fn accept(
    connection: &mut h2::server::Connection<Output<ClientStream>, Bytes>,
    gate: &Gate,
    context: &mut Context<'_>,
) -> Poll<Accepted> {
    gate.hold(true);
    let accepted = connection.poll_accept(context);
    gate.hold(false);
    match accepted {
        // This time, the connection writes what it has collected.
        Poll::Pending if gate.has_collected() => connection.poll_accept(context),
        accepted => accepted,
    }
}

/// Pings the client, and returns when it does not respond.
async fn ping(pings: Option<PingPong>, options: &Options) {
    let Some(interval) = options.keepalive_interval else { return std::future::pending().await };
    let mut pings = pings.expect("Nothing else has taken the pings of this connection.");
    loop {
        sleep(interval).await;
        if !matches!(
            timeout(options.keepalive_timeout, pings.ping(Ping::opaque())).await,
            Ok(Ok(_))
        ) {
            return;
        }
    }
}

async fn begin_when_ready(
    request: Request<RecvStream>,
    mut response: SendResponse<Bytes>,
    service: Arc<EtcdService>,
) {
    let waited = tokio::select! {
        waited = service.wait_until_ready(request.headers()) => waited,
        _ = poll_fn(|context| response.poll_reset(context)) => return,
    };
    match waited {
        Ok(()) => begin(request, response, &service).await,
        // The client may be gone; ignore the error.
        Err(error) => _ = response.send_response(Status::from(error).into_http(), true),
    }
}

/// Begins to execute a request. Usually its message has arrived together with its headers; a task
/// waits for other messages.
async fn begin(
    request: Request<RecvStream>,
    response: SendResponse<Bytes>,
    service: &Arc<EtcdService>,
) {
    let counted = service.handled.calls.start(request.uri().path());
    let Some(method) = Method::from_path(request.uri().path()) else {
        tokio::spawn(other_services::execute(request, response, counted, service.clone()));
        return;
    };
    let call = Call::new(method, request.headers(), response, counted, service.clone());
    let mut message =
        IncomingMessage::new(request.into_body(), service.config.limits.message_bytes());
    match poll_fn(|context| Poll::Ready(message.poll(context))).await {
        Poll::Ready(message) => call.execute(message),
        Poll::Pending => {
            tokio::spawn(async move {
                call.execute(poll_fn(|context| message.poll(context)).await);
            });
        }
    }
}
