//! Serves clients: etcd's API over gRPC, and the same as JSON over HTTP/1.1 on the same port.
//!
//! The methods of the KV service take a short path: a `Call` goes through the request queue
//! and sends the response itself, without a task of its own. All others have a task.
//!
//! Each layer uses only those that follow it: `routing`, `monitoring`, `services`, `auth`, `shared`
//! and `transport`.
//!
//! A call ends at its deadline (`grpc-timeout`, also in the JSON API), or when its client gives up.
//! A waiting Lock or Campaign then deletes its key.
//!
//! # Rare differences from etcd
//!
//! - In etcd, a restarted member serves serializable reads without a leader. Here it does too,
//!   unless it stopped before the first heartbeat of its cluster.
//! - In etcd, `member list` is sorted by id. Here, it is in the order in which members were added.
//! - In etcd, a compaction ends a `RangeStream` of an older revision. Here, the stream completes.
//! - In etcd, a checksum covers both changes if one transaction writes and deletes a key. Here, it
//!   covers the last.
//! - In etcd, `endpoint hashkv --rev` with the last compacted revision shows the checksum from
//!   before the compaction. Here, it shows that after it. All other checksums are equal.
//! - In etcd, Lock or Campaign with a lease that has its key already writes nothing. Here, it
//!   writes the key again, so that a cancelled call cannot delete it afterwards.
//! - In etcd, every error of Lock and Election has the code `Unknown`, and a refused Observe ends
//!   silently. Here, `Unavailable` and "too many requests" keep their codes, and Observe returns
//!   its error.
//! - In etcd, Proclaim without a lease grants one. Here, the key keeps its lease.
//! - In etcd, a unary call is executed before the client ends its stream. Here, it waits for the
//!   end, and a second message is refused.
//! - In etcd, malformed JSON in a stream is dropped. Here, the stream ends with an error. Errors
//!   also have the fields of etcd 3.5, and their texts about JSON differ.
//! - In etcd, name constraints work in every chain. Here, a chain that has them, and ends in a
//!   certificate of version 1 or of a CA, is refused.
//! - In etcd, with `--discovery-srv` and no trusted CA, a peer's certificate names the domain.
//!   Here, it names the peer's host.
//! - In etcd, `UserAdd` ignores `hashedPassword`, and the user can log in with the empty password.
//!   Here, it uses the hash.
//! - In etcd, a password's hash can have any cost. Here, a cost above 16 and above `--bcrypt-cost`
//!   is refused.
//! - In etcd, a second grant for a range can leave the first in force, if another range begins at
//!   the same key. Here, it always replaces the first.
//! - In etcd, an empty range is sometimes denied although its first key is permitted. Here, the
//!   permission for its first key decides.
//! - In etcd, a JWT can have a negative `ttl`. Here, the node does not start.
//! - In etcd, a watcher gets a long history in one response, which can exceed the client's limit.
//!   Here, it gets responses of about 1 MiB, and the events of a revision stay together.
//! - In etcd, a member can be added only while all others are connected. Here, they need not be.

mod auth;
mod monitoring;
mod routing;
mod services;
mod shared;
mod transport;

use std::sync::Arc;
use std::time::Duration;

pub use shared::service::{EtcdService, header};
#[cfg(feature = "fuzzing")]
pub(crate) use transport::authority::fuzz;

pub use crate::retention::Retention;
pub use crate::tokens::JwtKeys;

use node::Error;
use node::listeners::Ports;
use routing::{connection, http};
use shared::tasks::spawn;
use tokio::time::timeout;
use tokio_util::either::Either;
use tracing::warn;
use transport::authority::Connection;
use transport::connections::{self, Listener, Slot, Stream};
use transport::handshake::Acceptor;

use crate::urls::Purpose;

/// The time that a client has to begin with a request or the preface of HTTP/2.
const PROTOCOL_TIMEOUT: Duration = Duration::from_secs(30);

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
        spawn(async move {
            loop {
                if let Some((stream, slot)) = connections::accept(&listener, &open).await {
                    spawn(serve_connection(stream, slot, acceptor.clone(), service.clone()));
                }
            }
        });
    }
    // Every batch of requests wakes these two. As tasks, they do not poll the others each time.
    let (requests, responses) = (service.queue.clone(), service.queue.clone());
    spawn(async move { requests.announce_requests().await });
    #[cfg(target_os = "linux")]
    let note_batch = {
        let mut scheduling = transport::scheduling::Scheduling::new();
        move |size| scheduling.note_batch(size)
    };
    #[cfg(not(target_os = "linux"))]
    let note_batch = |_| {};
    spawn(async move { responses.deliver_responses(note_batch).await });
    tokio::select! {
        () = service.watches.deliver_responses() => Ok(()),
        () = service.queue.expire_requests() => Ok(()),
        () = service.watch_disk() => Ok(()),
        () = service.compare_members() => Ok(()),
        () = service.compact_history() => Ok(()),
        () = service.record_history() => Ok(()),
    }
}

/// Serves a connection in the protocol that the client speaks.
async fn serve_connection(
    stream: Stream,
    slot: Slot,
    acceptor: Arc<Acceptor>,
    service: Arc<EtcdService>,
) {
    let Ok(Some((stream, user))) = timeout(PROTOCOL_TIMEOUT, acceptor.accept(stream)).await else {
        return;
    };
    let has_tls = matches!(stream, Either::Right(_));
    let revocation = acceptor.revocation(&stream);
    let opening = timeout(PROTOCOL_TIMEOUT, Connection::open(stream)).await;
    let Ok(Ok((mut stream, is_http2))) = opening else { return };
    stream.slot = Some(slot);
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
        true => spawn(connection::serve(stream, service.clone())),
        false => spawn(http::serve(stream, service.clone(), false)),
    };
    let ended = async {
        _ = (&mut served).await;
        // A WebSocket outlives the task of its connection.
        service.evicted.closed().await;
    };
    tokio::select! {
        () = ended => {}
        () = memory.wait_for_stall() => {
            warn!(event = "slow-client", "disconnected a client that does not read its responses");
        }
        () = revocation => acceptor.log_refusal("a client", "its certificate is no longer valid"),
    }
    served.abort();
    service.evicted.send_replace(true);
}
