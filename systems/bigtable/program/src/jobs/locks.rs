//! A client of the lock service, which moves on to another node well within a lease.

use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use api::etcd::etcdserverpb as pb;
use api::etcd::etcdserverpb::kv_client::KvClient;
use api::etcd::etcdserverpb::lease_client::LeaseClient;
use futures_util::stream::{self, FuturesUnordered, StreamExt};
use node::tls::Tls;
use node::{Address, Url};
use tokio::sync::Mutex;
use tokio::time::{sleep, timeout};
use tonic::metadata::AsciiMetadataValue;
use tonic::transport::Channel;
use tonic::{Code, Request, Status};

/// The silence after which a request also goes to the next node. Three nodes are tried within a
/// quarter of the shortest lease.
const HEDGE_DELAY: Duration = Duration::from_millis(200);

/// The time limit of a request at one node: a few elections.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);

/// The time limit of a login, which hashes a password slowly on purpose.
const LOGIN_TIMEOUT: Duration = Duration::from_secs(10);

/// The nodes of a lock service, and a login there.
#[derive(Clone)]
pub struct LockAccess {
    pub nodes: Vec<Address>,
    pub tls: Tls,
    /// The name and the password of a user.
    pub user: Option<(String, String)>,
}

/// The client. It keeps one connection to each node.
pub struct LockClient {
    nodes: Vec<(Address, Channel)>,
    /// The index of the node that gets the next request first.
    current: AtomicUsize,
    user: Option<(String, String)>,
    token: Mutex<Option<AsciiMetadataValue>>,
}

/// The means to send one request to one node.
struct Attempt {
    channel: Channel,
    token: Option<AsciiMetadataValue>,
}

impl LockClient {
    /// Returns a client that connects with its first request. It needs a runtime.
    pub fn new(LockAccess { nodes, tls, user }: LockAccess) -> Result<LockClient, String> {
        let open = |address: Address| {
            let channel = calls::channel(tls.clone(), Url::from(address.clone()), LOGIN_TIMEOUT);
            channel.map_err(|why| format!("{address}: {why}")).map(|channel| (address, channel))
        };
        let nodes = nodes.into_iter().map(open).collect::<Result<_, _>>()?;
        Ok(LockClient { nodes, current: AtomicUsize::new(0), user, token: Mutex::default() })
    }

    /// Runs a transaction. It goes to a second node only if `is_repeatable`.
    pub async fn transact(
        &self,
        transaction: pb::TxnRequest,
        is_repeatable: bool,
    ) -> Result<pb::TxnResponse, Status> {
        let send = |attempt: Attempt| {
            let request = attempt.request(transaction.clone());
            async move { Ok(KvClient::new(attempt.channel).txn(request).await?.into_inner()) }
        };
        self.call(is_repeatable, send).await
    }

    /// Returns a new lease. A duplicate has no keys, and expires.
    pub async fn grant(&self, seconds: u64) -> Result<i64, Status> {
        let send = |attempt: Attempt| async move {
            let request = attempt.request(pb::LeaseGrantRequest { ttl: seconds as i64, id: 0 });
            Ok(LeaseClient::new(attempt.channel).lease_grant(request).await?.into_inner().id)
        };
        self.call(true, send).await
    }

    /// Renews a lease. Fails with `NotFound` if it has ended.
    pub async fn keep_alive(&self, id: i64) -> Result<(), Status> {
        let send = |attempt: Attempt| async move {
            let request = attempt.request(stream::iter([pb::LeaseKeepAliveRequest { id }]));
            let responses = LeaseClient::new(attempt.channel).lease_keep_alive(request).await?;
            match responses.into_inner().message().await? {
                Some(response) if response.ttl > 0 => Ok(()),
                Some(_) => Err(Status::not_found("the lease has ended")),
                None => Err(Status::unavailable("it has closed the stream")),
            }
        };
        self.call(true, send).await
    }

    /// Ends a lease, unless it has ended.
    pub async fn revoke(&self, id: i64) -> Result<(), Status> {
        let send = |attempt: Attempt| async move {
            let request = attempt.request(pb::LeaseRevokeRequest { id });
            match LeaseClient::new(attempt.channel).lease_revoke(request).await {
                Err(status) if status.code() != Code::NotFound => Err(status),
                _ => Ok(()),
            }
        };
        self.call(true, send).await
    }

    /// Sends a request, and logs in first or again if that is needed.
    async fn call<T, F: Future<Output = Result<T, Status>>>(
        &self,
        is_repeatable: bool,
        send: impl Fn(Attempt) -> F,
    ) -> Result<T, Status> {
        let mut expired = None;
        loop {
            let token = self.log_in(expired.as_ref()).await?;
            let send = |channel| send(Attempt { channel, token: token.clone() });
            match self.hedge(is_repeatable, REQUEST_TIMEOUT, send).await {
                // A request with a wrong token has had no effect.
                Err(status) if status.code() == Code::Unauthenticated && expired.is_none() => {
                    expired = Some(token.ok_or(status)?);
                }
                outcome => return outcome,
            }
        }
    }

    /// Returns the token of the user, if there is a user. It replaces one that has `expired`.
    async fn log_in(
        &self,
        expired: Option<&AsciiMetadataValue>,
    ) -> Result<Option<AsciiMetadataValue>, Status> {
        let Some((name, password)) = &self.user else { return Ok(None) };
        let mut token = self.token.lock().await;
        if token.is_none() || token.as_ref() == expired {
            let login = pb::AuthenticateRequest { name: name.clone(), password: password.clone() };
            let send = |channel| calls::authenticate(channel, Request::new(login.clone()));
            let text = self.hedge(true, LOGIN_TIMEOUT, send).await?.into_inner().token;
            *token = Some(text.parse().map_err(|_| Status::internal("its token is no text"))?);
        }
        Ok(token.clone())
    }

    /// Sends a request to the current node, and to the next one after each failure or silence.
    /// Returns the first answer. Without one, the error names every node that was tried.
    async fn hedge<T, F: Future<Output = Result<T, Status>>>(
        &self,
        is_repeatable: bool,
        limit: Duration,
        send: impl Fn(Channel) -> F,
    ) -> Result<T, Status> {
        let (first, count) = (self.current.load(Relaxed), self.nodes.len());
        let mut untried =
            (first..first + if is_repeatable { count } else { 1 }).map(|it| it % count);
        let (mut attempts, mut reasons) = (FuturesUnordered::new(), Vec::new());
        loop {
            if let Some(index) = untried.next() {
                let response = timeout(limit, send(self.nodes[index].1.clone()));
                attempts.push(async move { (index, response.await) });
            }
            let ended = tokio::select! {
                ended = attempts.next() => ended,
                () = sleep(HEDGE_DELAY), if untried.len() > 0 => continue,
            };
            let Some((index, outcome)) = ended else { break };
            match outcome.unwrap_or_else(|_| Err(Status::unavailable("it is silent"))) {
                Err(status) if !is_answer(&status) => {
                    reasons.push(format!("{}: {}", self.nodes[index].0, status.message()));
                }
                answer => {
                    self.current.store(index, Relaxed);
                    return answer;
                }
            }
        }
        _ = self.current.compare_exchange(first, (first + 1) % count, Relaxed, Relaxed);
        Err(Status::unavailable(reasons.join("; ")))
    }
}

impl Attempt {
    fn request<T>(&self, message: T) -> Request<T> {
        let mut request = Request::new(message);
        if let Some(token) = &self.token {
            request.metadata_mut().insert("token", token.clone());
        }
        request
    }
}

/// Returns whether every node would give this error.
pub fn is_answer(status: &Status) -> bool {
    use Code::*;
    matches!(
        status.code(),
        NotFound | InvalidArgument | PermissionDenied | Unauthenticated | FailedPrecondition
    )
}
