//! Passes the requests of clients to the event loop.

use std::sync::Arc;
use std::time::{Duration, Instant};

use api::etcd::{self, Error, Header};
use node::admin::{History, Load, Sample, SurveyCache, Totals};
use node::request_queue::RequestError;
use replica::journal::Capture;
use replica::{Machine, Operation};
use store::etcd::{Command, Etcd, Keys, Query, Range, Reply};
use tonic::Status as GrpcStatus;
use tracing::warn;

use super::request_counts::RequestCounts;
use super::workers::Workers;
use crate::clients::transport::request_memory::RequestMemory;
use crate::clients::transport::response_memory::ResponseMemory;
use crate::config::Config;
use crate::event_loop::{ClientOperation, ClientQueue};
use crate::order::StoreOrder;
use crate::states::States;
use crate::status::Status;
use crate::tokens::Tokens;
use crate::watches::Watches;

/// The interval at which the disk is checked.
const DISK_CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// The implementation of etcd's gRPC services on one node.
#[derive(Clone)]
pub struct EtcdService {
    pub(crate) queue: Arc<ClientQueue<Etcd>>,
    pub(crate) status: Arc<Status>,
    pub(crate) config: Arc<Config>,
    pub(crate) watches: Arc<Watches>,
    pub(crate) handled: Arc<RequestCounts>,
    pub(crate) history: Arc<History>,
    pub(crate) load: Arc<Load>,
    pub(crate) last_surveys: Arc<SurveyCache<serde_json::Value>>,
    pub(crate) memory: ResponseMemory,
    pub(crate) requests: RequestMemory,
    pub(crate) workers: Workers,
    states: Arc<States>,
    pub(crate) tokens: Arc<Tokens>,
    /// The lock that a change of the users and roles holds from its check to its reply.
    pub(crate) auth_turn: Arc<tokio::sync::Mutex<()>>,
    /// The user whom the certificate of the client names.
    pub(crate) certificate_user: Option<Arc<str>>,
    /// Becomes true when the node disconnects the client. Its WebSocket subscribes to this.
    pub(crate) evicted: tokio::sync::watch::Sender<bool>,
    /// Whether the connection of the client has TLS.
    pub(crate) has_tls: bool,
    /// Whether its port leaves everything but gRPC to another one.
    pub(crate) is_only_for_grpc: bool,
    header: Header,
}

impl EtcdService {
    /// Creates the services of one node.
    pub fn new(
        queue: Arc<ClientQueue<Etcd>>,
        status: Arc<Status>,
        watches: Arc<Watches>,
        states: Arc<States>,
        config: Config,
    ) -> EtcdService {
        let header = header(&config);
        let tokens = Arc::new(Tokens::new(config.auth_token_ttl, config.jwt.clone()));
        let (config, handled, history) = (Arc::new(config), Arc::default(), Arc::default());
        EtcdService {
            queue,
            status,
            config,
            watches,
            handled,
            history,
            load: Arc::default(),
            last_surveys: Arc::default(),
            memory: ResponseMemory::new(),
            requests: RequestMemory::default(),
            workers: Workers::default(),
            states,
            tokens,
            auth_turn: Arc::default(),
            certificate_user: None,
            evicted: Default::default(),
            has_tls: false,
            is_only_for_grpc: false,
            header,
        }
    }

    /// Returns the services for a new connection, whose certificate may name a user.
    pub(crate) fn for_connection(&self, user: Option<String>, has_tls: bool) -> EtcdService {
        let (memory, requests) = (self.memory.for_connection(), self.requests.for_connection());
        let certificate_user = user.map(Arc::from);
        let evicted = Default::default();
        EtcdService { certificate_user, evicted, has_tls, memory, requests, ..self.clone() }
    }

    /// Returns the protocol that orders the commands.
    pub(crate) fn order(&self) -> StoreOrder {
        self.config.order
    }

    /// Returns the range of times without progress after which a node calls for a new leader.
    pub(crate) fn leader_timeout(&self) -> std::ops::Range<Duration> {
        #[cfg(feature = "all-engines")]
        if self.order().is_byzantine() {
            let (tick, patience) = crate::further_orders::byzantine_timers(&self.config);
            return tick * patience..tick * (patience + 1);
        }
        self.config.election_timeout()
    }

    /// Returns whether this node does the chores of the cluster. That is the leader, unless it may
    /// lie: then every node does them.
    pub(crate) fn does_chores(&self) -> bool {
        self.order().is_byzantine() || self.status.leader() == Some(self.config.me())
    }

    pub(crate) fn header(&self) -> Header {
        Header { raft_term: self.status.term(), ..self.header }
    }

    /// Executes an operation, and calls `respond` with its reply, or with `TimedOut` at the
    /// deadline. `read_bytes` is the memory that the operation takes if it is a read.
    pub(crate) fn submit(
        &self,
        operation: ClientOperation<Etcd>,
        read_bytes: usize,
        deadline: Option<Instant>,
        respond: impl FnOnce(Result<Reply, Error>) + Send + 'static,
    ) {
        let bytes = match &operation {
            _ if self.status.is_diverged() => Err(Error::Corrupt),
            Operation::Update(_) if self.status.is_corrupt() => Err(Error::Corrupt),
            Operation::Update(command) => self.check_space(command),
            Operation::Read(_) | Operation::LocalRead(_) => Ok(read_bytes),
        };
        match bytes {
            Ok(bytes) => {
                let respond = |reply: Result<_, _>| respond(reply.map_err(error));
                self.queue.submit_until(operation, bytes, deadline, respond);
            }
            Err(error) => respond(Err(error)),
        }
    }

    /// Returns the size of a command in bytes, unless it is too large for the order, or would make
    /// the store exceed its quota or fill the disk.
    fn check_space(&self, command: &Command) -> Result<usize, Error> {
        let bytes = Etcd::weight(command);
        let encoded = || postcard::serialized_size(command).unwrap_or(usize::MAX);
        if self.order().max_command_bytes().is_some_and(|most| bytes.max(encoded()) > most) {
            return Err(Error::RequestTooLarge);
        }
        if !command.has_put() {
            return Ok(bytes);
        }
        if self.status.is_no_space_raised() {
            return Err(Error::NoSpace);
        }
        let is_full =
            self.status.size() + bytes as u64 >= self.config.quota || self.status.is_disk_full();
        self.status.set_refused(is_full);
        if is_full { Err(Error::NoSpace) } else { Ok(bytes) }
    }

    pub(crate) async fn query(&self, query: Query) -> Result<Reply, GrpcStatus> {
        if self.status.is_diverged() {
            return Err(Error::Corrupt.into());
        }
        self.read(etcd::query(query)).await
    }

    pub(crate) async fn read(&self, read: ClientOperation<Etcd>) -> Result<Reply, GrpcStatus> {
        Ok(self.queue.execute(read, 0).await.map_err(error)?)
    }

    pub(crate) async fn update(&self, command: Command) -> Result<Reply, GrpcStatus> {
        if command.has_put() && self.status.is_corrupt() {
            return Err(Error::Corrupt.into());
        }
        let bytes = self.check_space(&command)?;
        Ok(self.queue.execute(Operation::Update(command), bytes).await.map_err(error)?)
    }

    /// Returns a copy of this node's own state.
    pub(crate) async fn state(&self) -> Result<Etcd, GrpcStatus> {
        let state = self.states.request();
        self.queue.wake();
        Ok(state.await.map_err(|_| Error::Stopped)?)
    }

    /// Returns this node's own state with its journal. The order must tolerate only crashes.
    pub(crate) async fn capture(&self) -> Result<Capture<Etcd>, GrpcStatus> {
        let capture = self.status.captures.request();
        self.queue.wake();
        let capture = capture.await.map_err(|_| Error::Stopped)?;
        Ok(*capture.downcast().map_err(|_| Error::UnexpectedReply)?)
    }

    /// Checks the disk for stalls, and turns a lack of room into an alarm, forever.
    pub async fn watch_disk(&self) {
        // After the longest election timeout, the others elect another leader. A node whose sync
        // takes that long does not claim to know the leader.
        let max_sync = self.config.election_timeout().end;
        loop {
            if self.status.notice_stall(max_sync) {
                warn!(event = "stall", "the disk is slow: a sync takes more than {max_sync:?}");
            }
            let is_full = self.status.health().check_room().is_err();
            match (self.status.is_disk_full(), is_full) {
                (false, true) => {
                    self.status.note_alarm("The disk is almost full: no keys are written.");
                }
                (true, false) => self.status.note_alarm("The disk has space again."),
                _ => {}
            }
            self.status.set_disk_full(is_full);
            tokio::time::sleep(DISK_CHECK_INTERVAL).await;
        }
    }

    /// Records the requests to this node, forever.
    pub async fn record_history(&self) {
        let totals = || {
            let durations = self.handled.calls.kv_totals();
            Totals { requests: durations.0, durations, size: self.status.size() }
        };
        let total = || {
            let latencies = self.handled.calls.kv_latencies();
            let mut total = Sample::total(&self.status.node, latencies, self.queue.failed());
            total.size = self.status.size();
            total.applied = self.status.applied_slot();
            total
        };
        tokio::select! {
            never = self.history.record(totals) => match never {},
            never = self.load.record(total) => match never {},
        }
    }

    /// Returns the revision of this node's own state. The event loop publishes it before it
    /// replies, so it reflects every response that this node has given.
    pub(crate) fn local_revision(&self) -> i64 {
        self.status.revisions().0.max(1)
    }

    /// Returns a revision that reflects every earlier response of any node.
    pub(crate) async fn revision(&self) -> Result<i64, GrpcStatus> {
        // Every reply to a range query contains the revision. This one reads no keys.
        let no_keys = Range { count_only: true, ..Range::new(Keys::new("\0".into(), "".into())) };
        match self.query(Query::Range(no_keys)).await? {
            Reply::Range(reply) => Ok(reply.revision),
            _ => Err(Error::UnexpectedReply.into()),
        }
    }
}

/// Returns the header of a node's responses, without a term.
pub fn header(config: &Config) -> Header {
    let (cluster_id, member_id) = (config.cluster(), config.member_id(config.me()));
    Header { cluster_id, member_id, raft_term: 0 }
}

fn error(error: RequestError) -> Error {
    match error {
        RequestError::Overloaded => Error::TooManyRequests,
        RequestError::TimedOut | RequestError::Unknown => Error::TimedOut,
        RequestError::Stopping | RequestError::Closed => Error::Stopped,
    }
}
