//! A client of the lock service, which moves on to another node well within a lease.
//!
//! Every write of a row waits for one of its requests, so it uses the lean connections of `load`.

use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use api::etcd::etcdserverpb as pb;
use bigtable::database::{Error, ErrorKind, LockRequest, Response};
use futures_util::stream::{FuturesUnordered, StreamExt};
use load::{Access, Connection, Failure};
use prost::Message;
use tokio::sync::Mutex;
use tokio::time::{sleep, timeout};

use super::keys;

/// The silence after which a request also goes to the next node. Three nodes are tried within a
/// quarter of the shortest lease.
const HEDGE_DELAY: Duration = Duration::from_millis(200);

/// The time limit of a request at one node: a few elections.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);

/// The time limit of a connection with its login, which hashes a password slowly on purpose.
const LOGIN_TIMEOUT: Duration = Duration::from_secs(5);

/// Parts of etcd's errors, whose texts belong to its API.
const NO_LEASE: &str = "requested lease not found";
const DENIALS: [&str; 4] = [
    "permission denied",
    "user name is empty",
    "authentication failed",
    "authentication is not enabled",
];
const OLD_TOKENS: [&str; 2] = ["invalid auth token", "auth store is old"];

/// The nodes of a lock service, and a login there.
#[derive(Clone)]
pub struct LockAccess {
    pub nodes: Vec<String>,
    pub access: Access,
}

/// The client. It keeps one connection to each node.
pub struct LockClient {
    nodes: Vec<(String, Mutex<Option<Connection>>)>,
    access: Access,
    /// The index of the node that gets the next request first.
    current: AtomicUsize,
}

/// An encoded request.
struct Request {
    service: &'static str,
    method: &'static str,
    message: Vec<u8>,
}

impl LockClient {
    /// Returns a client that connects with its first request.
    pub fn new(LockAccess { nodes, access }: LockAccess) -> LockClient {
        let nodes = nodes.into_iter().map(|address| (address, Mutex::default())).collect();
        LockClient { nodes, access, current: AtomicUsize::new(0) }
    }

    /// Carries out a request.
    pub async fn run(&self, request: LockRequest) -> Result<Response, Error> {
        match request {
            LockRequest::Grant(seconds) => {
                // A duplicate has no keys, and expires.
                let grant = pb::LeaseGrantRequest { ttl: seconds as i64, id: 0 };
                let granted: pb::LeaseGrantResponse =
                    self.hedge(&for_lease("LeaseGrant", &grant), true).await?;
                Ok(Response::Lease(granted.id))
            }
            LockRequest::KeepAlive(id) => {
                let request = for_lease("LeaseKeepAlive", &pb::LeaseKeepAliveRequest { id });
                let renewed: pb::LeaseKeepAliveResponse = self.hedge(&request, true).await?;
                if renewed.ttl <= 0 {
                    return Err(Error::new(ErrorKind::NotFound, NO_LEASE));
                }
                Ok(Response::Nothing)
            }
            LockRequest::Revoke(id) => {
                let request = for_lease("LeaseRevoke", &pb::LeaseRevokeRequest { id });
                let pb::LeaseRevokeResponse { .. } = self.hedge(&request, true).await?;
                Ok(Response::Nothing)
            }
            LockRequest::Transact(transaction) => {
                let is_repeatable = transaction.is_repeatable();
                let message = keys::encode(transaction).encode_to_vec();
                let request = Request { service: "KV", method: "Txn", message };
                Ok(Response::Transacted(keys::decode(self.hedge(&request, is_repeatable).await?)))
            }
        }
    }

    /// Sends a request to the current node, and to the next one after each failure or silence.
    /// Returns the first answer. Without one, the error names every node that was tried.
    async fn hedge<R: Message + Default>(
        &self,
        request: &Request,
        is_repeatable: bool,
    ) -> Result<R, Error> {
        let (first, count) = (self.current.load(Relaxed), self.nodes.len());
        let mut untried =
            (first..first + if is_repeatable { count } else { 1 }).map(|it| it % count);
        let (mut attempts, mut reasons) = (FuturesUnordered::new(), Vec::new());
        loop {
            if let Some(index) = untried.next() {
                attempts.push(async move { (index, self.send(index, request).await) });
            }
            let ended = tokio::select! {
                ended = attempts.next() => ended,
                () = sleep(HEDGE_DELAY), if untried.len() > 0 => continue,
            };
            match ended {
                None => break,
                Some((_, Err(Error { kind: ErrorKind::Unavailable, text }))) => reasons.push(text),
                Some((index, answer)) => {
                    self.current.store(index, Relaxed);
                    return answer;
                }
            }
        }
        _ = self.current.compare_exchange(first, (first + 1) % count, Relaxed, Relaxed);
        Err(Error::new(ErrorKind::Unavailable, reasons.join("; ")))
    }

    /// Sends a request to one node. After a failure of the connection or of its token, the next
    /// request connects and logs in again.
    async fn send<R: Message + Default>(
        &self,
        index: usize,
        request: &Request,
    ) -> Result<R, Error> {
        let (address, kept) = &self.nodes[index];
        let silent = |_| Err(Failure::Broken(format!("{address} is silent")));
        let connect = async {
            let mut kept = kept.lock().await;
            match &*kept {
                Some(connection) => Ok(connection.clone()),
                None => Ok(kept.insert(Connection::open(address, &self.access).await?).clone()),
            }
        };
        let connected = timeout(LOGIN_TIMEOUT, connect).await.unwrap_or_else(silent);
        let connection = connected.map_err(|failure| explain(address, failure))?;
        let response = connection.request(request.service, request.method, &request.message);
        let failure = match timeout(REQUEST_TIMEOUT, response).await {
            Ok(Ok(response)) => return Ok(response),
            Ok(Err(failure)) => failure,
            Err(_) => Failure::Broken(format!("{address} is silent")),
        };
        let is_sound = matches!(&failure, Failure::Refused(why) if !has_any(why, &OLD_TOKENS));
        // If another request holds the lock, it is making a new connection.
        if let (false, Ok(mut kept)) = (is_sound, kept.try_lock()) {
            *kept = None;
        }
        Err(explain(address, failure))
    }
}

fn for_lease(method: &'static str, message: &impl Message) -> Request {
    Request { service: "Lease", method, message: message.encode_to_vec() }
}

fn explain(address: &str, failure: Failure) -> Error {
    match failure {
        Failure::Refused(why) if why.contains(NO_LEASE) => Error::new(ErrorKind::NotFound, why),
        Failure::Refused(why) if has_any(&why, &DENIALS) => Error::new(ErrorKind::Refused, why),
        Failure::Refused(why) => Error::new(ErrorKind::Unavailable, format!("{address}: {why}")),
        Failure::Broken(why) => Error::new(ErrorKind::Unavailable, why),
    }
}

fn has_any(text: &str, parts: &[&str]) -> bool {
    parts.iter().any(|part| text.contains(part))
}
