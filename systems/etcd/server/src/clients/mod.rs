//! Serves clients: etcd's API over gRPC, and the same as JSON over HTTP/1.1 on the same port.
//!
//! The methods of the KV service take a short path: a [`call::Call`] goes through the request queue
//! and sends the response itself, without a task of its own. All other services are tonic's.

mod alarms;
mod auth;
mod authority;
mod auto_compaction;
mod call;
mod call_metrics;
mod candidacy;
mod checksum;
mod cluster;
mod concurrency;
mod connection;
mod connections;
mod consistency;
mod console;
mod framing;
mod gateway;
mod grpc;
mod grpc_call;
mod handshake;
mod health;
mod http;
mod http_response;
mod incoming;
mod kv;
mod leases;
mod maintenance;
mod metrics;
mod origins;
mod other_services;
mod outgoing;
mod output;
mod pacing;
mod probes;
mod range_stream;
mod readiness;
mod request_memory;
mod response_memory;
mod scheduling;
mod service;
mod tokens;
mod watch;
mod websocket;
mod workers;

use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;
use std::time::Duration;

#[cfg(feature = "fuzzing")]
pub(crate) use authority::fuzz;
pub use auto_compaction::Retention;
pub use service::{EtcdService, header};
pub use tokens::JwtKeys;

use authority::Connection;
use connections::{ClientConnection, Listener};
use handshake::Acceptor;
use scheduling::Scheduling;
use tokio::time::timeout;
use tokio_util::either::Either;
use tracing::warn;

use crate::error::Error;
use crate::ports::Ports;
use crate::urls::Purpose;

/// The time that a client has to begin with a request or the preface of HTTP/2.
const PROTOCOL_TIMEOUT: Duration = Duration::from_secs(30);

/// A connection of a client, with or without TLS.
type ClientStream = Connection<handshake::Stream>;

/// Serves clients until the runtime ends.
///
/// # Errors
/// Fails if a listener cannot be used.
pub async fn serve(ports: Ports, service: EtcdService) -> Result<(), Error> {
    let (service, open) = (Arc::new(service), Arc::default());
    for (socket, accepted) in ports.clients {
        let listener = Listener::new(socket).map_err(Error::System)?;
        let acceptor = Arc::new(Acceptor::new(accepted, service.config.tls.clients.clone()));
        let (service, open) = (service.clone(), Arc::clone(&open));
        // The task ends with the runtime.
        tokio::spawn(async move {
            loop {
                if let Some(stream) = connections::accept(&listener, &open).await {
                    tokio::spawn(serve_connection(stream, acceptor.clone(), service.clone()));
                }
            }
        });
    }
    // Every batch of requests wakes these two. As tasks, they do not poll the others each time.
    let (requests, responses) = (service.queue.clone(), service.queue.clone());
    tokio::spawn(async move { requests.announce_requests().await });
    let mut scheduling = Scheduling::new();
    let note_batch = move |size| scheduling.note_batch(size);
    tokio::spawn(async move { responses.deliver_responses(note_batch).await });
    tokio::select! {
        () = service.watches.deliver_responses() => Ok(()),
        () = service.queue.expire_requests() => Ok(()),
        () = service.watch_disk() => Ok(()),
        () = service.compare_members() => Ok(()),
        () = service.compact_history() => Ok(()),
        () = service.record_history() => Ok(()),
    }
}

/// Returns random numbers that nobody can predict.
fn random() -> [u64; 4] {
    // The operating system's random numbers seed each new hasher, which is a keyed hash.
    std::array::from_fn(|index| RandomState::new().hash_one(index))
}

/// Serves a connection in the protocol that the client speaks.
async fn serve_connection(
    stream: ClientConnection,
    acceptor: Arc<Acceptor>,
    service: Arc<EtcdService>,
) {
    let Ok(Some((stream, user))) = timeout(PROTOCOL_TIMEOUT, acceptor.accept(stream)).await else {
        return;
    };
    let has_tls = matches!(stream, Either::Right(_));
    let opening = timeout(PROTOCOL_TIMEOUT, Connection::open(stream)).await;
    let Ok(Ok((stream, is_http2))) = opening else { return };
    match (acceptor.listener.purpose, is_http2) {
        (Purpose::Http | Purpose::Metrics, true) => {
            return acceptor.log_refusal("a client", "gRPC is served at --listen-client-urls");
        }
        (Purpose::Grpc, false) => {
            return acceptor.log_refusal("a client", "HTTP is served at --listen-client-http-urls");
        }
        (Purpose::Metrics, false) => return http::serve(stream, service, true).await,
        _ => {}
    }
    let mut service = service.for_connection(user, has_tls);
    service.is_only_for_grpc = matches!(acceptor.listener.purpose, Purpose::Grpc);
    let service = Arc::new(service);
    let memory = service.memory.clone();
    let mut served = match is_http2 {
        true => tokio::spawn(connection::serve(stream, service)),
        false => tokio::spawn(http::serve(stream, service, false)),
    };
    tokio::select! {
        _ = &mut served => {}
        () = memory.wait_for_stall() => {
            warn!(event = "slow-client", "disconnected a client that does not read its responses");
            served.abort();
        }
    }
}
