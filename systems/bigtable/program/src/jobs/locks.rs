//! A client of the lock service, which moves on to another node well within a lease.
//!
//! Every write of a row waits for one of its requests, so it uses the lean connections of `load`.

use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use api::etcd::etcdserverpb as pb;
use futures_util::stream::{FuturesUnordered, StreamExt};
use load::{Access, Connection, Failure};
use prost::Message;
use tokio::sync::Mutex;
use tokio::time::{sleep, timeout};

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

/// The reason why a request has failed.
#[derive(Debug)]
pub enum LockError {
    /// The lease has ended.
    NoLease,
    /// The login or a permission is missing.
    Denied(String),
    /// No node has answered. The request may take effect.
    Unavailable(String),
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

    /// Runs a transaction. It goes to a second node only if `is_repeatable`.
    pub async fn transact(
        &self,
        transaction: pb::TxnRequest,
        is_repeatable: bool,
    ) -> Result<pb::TxnResponse, LockError> {
        let request =
            Request { service: "KV", method: "Txn", message: transaction.encode_to_vec() };
        self.hedge(&request, is_repeatable).await
    }

    /// Returns a new lease. A duplicate has no keys, and expires.
    pub async fn grant(&self, seconds: u64) -> Result<i64, LockError> {
        let request =
            for_lease("LeaseGrant", &pb::LeaseGrantRequest { ttl: seconds as i64, id: 0 });
        self.hedge(&request, true).await.map(|response: pb::LeaseGrantResponse| response.id)
    }

    /// Renews a lease.
    pub async fn keep_alive(&self, id: i64) -> Result<(), LockError> {
        let request = for_lease("LeaseKeepAlive", &pb::LeaseKeepAliveRequest { id });
        let response: pb::LeaseKeepAliveResponse = self.hedge(&request, true).await?;
        if response.ttl > 0 { Ok(()) } else { Err(LockError::NoLease) }
    }

    /// Ends a lease, unless it has ended.
    pub async fn revoke(&self, id: i64) -> Result<(), LockError> {
        match self.hedge(&for_lease("LeaseRevoke", &pb::LeaseRevokeRequest { id }), true).await {
            Ok(pb::LeaseRevokeResponse { .. }) | Err(LockError::NoLease) => Ok(()),
            Err(error) => Err(error),
        }
    }

    /// Sends a request to the current node, and to the next one after each failure or silence.
    /// Returns the first answer. Without one, the error names every node that was tried.
    async fn hedge<R: Message + Default>(
        &self,
        request: &Request,
        is_repeatable: bool,
    ) -> Result<R, LockError> {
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
                Some((_, Err(LockError::Unavailable(why)))) => reasons.push(why),
                Some((index, answer)) => {
                    self.current.store(index, Relaxed);
                    return answer;
                }
            }
        }
        _ = self.current.compare_exchange(first, (first + 1) % count, Relaxed, Relaxed);
        Err(LockError::Unavailable(reasons.join("; ")))
    }

    /// Sends a request to one node. After a failure of the connection or of its token, the next
    /// request connects and logs in again.
    async fn send<R: Message + Default>(
        &self,
        index: usize,
        request: &Request,
    ) -> Result<R, LockError> {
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

fn explain(address: &str, failure: Failure) -> LockError {
    match failure {
        Failure::Refused(why) if why.contains(NO_LEASE) => LockError::NoLease,
        Failure::Refused(why) if has_any(&why, &DENIALS) => LockError::Denied(why),
        Failure::Refused(why) => LockError::Unavailable(format!("{address}: {why}")),
        Failure::Broken(why) => LockError::Unavailable(why),
    }
}

fn has_any(text: &str, parts: &[&str]) -> bool {
    parts.iter().any(|part| text.contains(part))
}
