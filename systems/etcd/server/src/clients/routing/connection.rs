//! An HTTP/2 connection of a client.

use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use api::etcd::Method;
use api::etcd::gateway::Route;
use bytes::Bytes;
use h2::server::SendResponse;
use h2::{Ping, PingPong, Reason, RecvStream};
use node::request_queue::MAX_PENDING_REQUESTS;
use tokio::time::{sleep, timeout};
use tonic::codegen::http::Request;

use super::call::Call;
use super::grpc_call;
use super::http;
use super::incoming::{Incoming, RequestBody};
use crate::clients::shared::EtcdService;
use crate::clients::shared::tasks::spawn;
use crate::clients::transport::authority::Connection;
use crate::clients::transport::grpc::{CallOptions, is_grpc, until};
use crate::clients::transport::handshake;
use crate::clients::transport::response_memory::SMALL_RESPONSE;
use crate::config::Config;

/// A connection of a client, with or without TLS.
type ClientStream = Connection<handshake::Stream>;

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

/// The bytes that leave with one system call: four frames of 16 KiB, with their headers. The call
/// costs little compared to copying them.
const WRITE_BYTES: usize = 80 << 10;

/// Serves a connection until one side closes it.
pub async fn serve(stream: ClientStream, service: Arc<EtcdService>) {
    let mut builder = h2::server::Builder::new();
    builder
        .max_concurrent_streams(service.config.max_streams.unwrap_or(u32::MAX).min(MAX_STREAMS))
        // A client may give all its calls up at once.
        .max_pending_accept_reset_streams(MAX_STREAMS as usize)
        // A stream makes its next response when no more than this is left of the last one.
        .max_send_buffer_size(SMALL_RESPONSE)
        .initial_window_size(WINDOW)
        .initial_connection_window_size(WINDOW)
        .max_header_list_size(MAX_HEADER_BYTES);
    let opened = grpc::server::Connection::open(stream, &builder, WRITE_BYTES);
    let Ok(Ok(mut connection)) = timeout(HANDSHAKE_TIMEOUT, opened).await else { return };
    let mut client_is_gone = pin!(ping(connection.take_pings(), &service.config));
    let (mut stop, mut is_stopping) = (pin!(service.queue.wait_until_stopping()), false);
    loop {
        let request = tokio::select! {
            biased;
            request = connection.accept() => request,
            () = &mut client_is_gone => return,
            () = &mut stop, if !is_stopping => {
                connection.go_away();
                is_stopping = true;
                continue;
            }
        };
        let Some((request, mut response)) = request else { return };
        if service.queue.is_stopping() {
            // With this code, gRPC knows that the call has not run, and sends it to another node.
            response.send_reset(Reason::REFUSED_STREAM);
            if !std::mem::replace(&mut is_stopping, true) {
                connection.go_away();
            }
            continue;
        }
        begin(request, response, &service).await;
    }
}

/// Pings the client, and returns when it does not respond.
async fn ping(pings: Option<PingPong>, config: &Config) {
    let Some(interval) = config.keepalive_interval else { return std::future::pending().await };
    let mut pings = pings.expect("Nothing else has taken the pings of this connection.");
    loop {
        sleep(interval).await;
        let answer = timeout(config.keepalive_timeout, pings.ping(Ping::opaque())).await;
        if !matches!(answer, Ok(Ok(_))) {
            return;
        }
    }
}

/// Begins to execute a request. A usual call of the KV service needs no task, because its message
/// has arrived together with its headers.
async fn begin(
    request: Request<RecvStream>,
    mut response: SendResponse<Bytes>,
    service: &Arc<EtcdService>,
) {
    let path = request.uri().path();
    let method = Method::from_path(path);
    let is_http = method.is_none() && !is_grpc(&request) && Route::from_grpc_path(path).is_none();
    if is_http && !service.is_only_for_grpc {
        spawn(http::serve_stream(request, response, service.clone()));
        return;
    }
    let counted = service.handled.calls.start(path, request.headers());
    let options = match CallOptions::of(&request, counted.begun()) {
        Ok(options) => options,
        Err(refusal) => {
            counted.finish(refusal.code());
            // The client may be gone; ignore the error.
            _ = response.send_response(refusal.into_response(), true);
            return;
        }
    };
    let Some(method) = method.filter(|_| !options.has_gzip && !service.must_wait(path)) else {
        spawn(grpc_call::execute(request, response, options, counted, service.clone()));
        return;
    };
    let deadline = options.deadline;
    let call = Call::new(method, request.headers(), deadline, response, counted, service.clone());
    let mut incoming = Incoming::new(RequestBody(request.into_body()));
    match poll_fn(|context| Poll::Ready(incoming.poll_only(context, service, false))).await {
        Poll::Ready(message) => call.execute(message),
        Poll::Pending => {
            let service = service.clone();
            spawn(async move {
                let message = poll_fn(|context| incoming.poll_only(context, &service, false));
                call.execute(until(deadline, message).await);
            });
        }
    }
}
