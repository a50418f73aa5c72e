//! Serves clients: etcd's API over gRPC, and the same as JSON over HTTP/1.1 on the same port.
//!
//! The methods of the KV service take a short path: a [`call::Call`] goes through the request queue
//! and sends the response itself, without a task of its own. All other services are tonic's.

mod auth;
mod authority;
mod auto_compaction;
mod call;
mod call_metrics;
mod checksum;
mod cluster;
mod concurrency;
mod connection;
mod connections;
mod consistency;
mod console;
mod health;
mod http;
mod kv;
mod leases;
mod maintenance;
mod metrics;
mod other_services;
mod output;
mod range_stream;
mod readiness;
mod response_memory;
mod scheduling;
mod service;
mod tokens;
mod watch;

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
use scheduling::Scheduling;
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;
use tokio_util::either::Either;
use tracing::{debug, warn};

use crate::error::Error;
use crate::ports::Ports;

/// The time that a client has to begin with a request or the preface of HTTP/2.
const PROTOCOL_TIMEOUT: Duration = Duration::from_secs(30);

/// A connection of a client, with or without TLS.
type ClientStream = Connection<Either<ClientConnection, TlsStream<ClientConnection>>>;

/// Serves clients until the runtime ends.
///
/// # Errors
/// Fails if a listener cannot be used.
pub async fn serve(ports: Ports, service: EtcdService) -> Result<(), Error> {
    let (service, open) = (Arc::new(service), Arc::default());
    let clients = ports.clients.into_iter().map(|port| (Listener::port(port), false));
    let sockets = ports.sockets.into_iter().map(|socket| (Listener::socket(socket), false));
    let metrics = ports.metrics.into_iter().map(|port| (Listener::port(port), true));
    for (listener, is_for_metrics) in clients.chain(sockets).chain(metrics) {
        let listener = listener.map_err(Error::System)?;
        let (service, open) = (service.clone(), Arc::clone(&open));
        // The task ends with the runtime.
        tokio::spawn(async move {
            loop {
                if let Some(stream) = connections::accept(&listener, &open).await {
                    match is_for_metrics {
                        true => tokio::spawn(http::serve(stream, service.clone(), true)),
                        false => tokio::spawn(serve_connection(stream, service.clone())),
                    };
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

/// Returns the common name in the certificate of the client, if it has one.
fn certified_user(stream: &TlsStream<ClientConnection>) -> Option<String> {
    let certificate = stream.get_ref().1.peer_certificates()?.first()?;
    let (_, certificate) = x509_parser::parse_x509_certificate(certificate).ok()?;
    let name = certificate.subject().iter_common_name().next()?;
    name.as_str().ok().map(str::to_string)
}

/// Serves a connection in the protocol that the client speaks.
async fn serve_connection(stream: ClientConnection, service: Arc<EtcdService>) {
    let mut user = None;
    let stream = match &service.config.tls.clients {
        Some(credentials) => {
            let acceptor = TlsAcceptor::from(credentials.server());
            let stream = match timeout(PROTOCOL_TIMEOUT, acceptor.accept(stream)).await {
                Ok(Ok(stream)) => stream,
                Ok(Err(error)) => return debug!(event = "tls", "rejected a client: {error}"),
                Err(_) => return debug!(event = "tls", "a client does not begin with TLS"),
            };
            user = certified_user(&stream);
            Either::Right(stream)
        }
        None => Either::Left(stream),
    };
    let opening = timeout(PROTOCOL_TIMEOUT, Connection::open(stream)).await;
    let Ok(Ok((stream, is_http2))) = opening else { return };
    let service = Arc::new(service.for_connection(user));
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
