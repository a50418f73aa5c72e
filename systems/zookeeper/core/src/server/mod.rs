//! The process of one node: a replica of the database, with the connections of its clients.
//!
//! | guarantee | how |
//! |---|---|
//! | writes are linearizable | they pass through the log |
//! | a client's requests keep their order | `connection.rs`, and the generation of its session |
//! | a client never sees an older state | its handshake passes through the log |
//! | an event comes before a response that shows its change | the order in `process.rs` |
//! | a session outlives each answered request by its timeout | a renewal covers the request |
//! | pings and reads write nothing | `tracker.rs` renews sessions with barriers |
//!
//! The last rule also bounds the age of what a client reads: a node that is cut off cannot renew
//! sessions, so it stops answering after the [grace](crate::database::GRACE).

mod capacity;
mod checks;
mod clients;
mod configuration;
mod connection;
mod export;
mod interface;
mod local;
mod overview;
mod process;
mod reconfig;
mod serving;
mod tracker;
mod watches;

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::time::Duration;

use model::Moment;
use model::order::Order;
use replica::{Membership, Replicated, ReplicatedCommand};

use crate::database::{Command, Database};
use crate::response::SessionId;
pub use checks::Mutant;
use connection::Connection;
pub use interface::{
    Call, ConnectionId, ConnectionSummary, Export, Follower, Greeting, Mode, Overview, Reason,
    ReplicaOperation, Reply, SessionSummary, Timer, Welcome,
};
pub use local::{MAX_LOGINS, MAX_MULTI_READ_BYTES};
pub use overview::BROWSED_CHILDREN;
use tracker::Tracker;
pub use watches::MAX_WATCH_BYTES;
use watches::Watches;

/// A command in the order below a server.
pub type Ordered = replica::Command<ReplicatedCommand<Command>>;

/// The replica below a server.
pub type Member<O> = Membership<O, Replicated<Database>>;

/// The settings of a node.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Settings {
    /// The shortest timeout of a session, in milliseconds.
    pub min_timeout: u32,
    /// The longest one.
    pub max_timeout: u32,
    /// The size of the database in bytes from which it takes no further znodes and data.
    pub max_size: u64,
    /// Whether every read waits for a barrier, as if a `sync` came before it.
    pub has_linearizable_reads: bool,
    /// Whether a node without a leader serves reads to the clients that accept that.
    pub has_read_only_mode: bool,
    /// Whether clients are refused until an import has finished. They would otherwise hear that
    /// their sessions have expired, or fill the tree.
    pub awaits_import: bool,
    /// The time without a leader after which a node closes its connections, so that their clients
    /// try other nodes. Connections survive an election, which takes a fraction of it.
    pub patience: Duration,
    /// Whether this node, while it is the only member, lists nobody in `/zookeeper/config` and
    /// ignores the messages of other nodes.
    pub is_standalone: bool,
    /// Whether a standalone node lists itself after all, because `reconfig` needs its line.
    pub has_reconfig: bool,
    /// Whether `/zookeeper/config` omits the client addresses while this node leads.
    pub hides_client_addresses: bool,
    /// The weight at which a batch is full. The transaction that reaches it is still included.
    pub batch_weight: usize,
}

impl Default for Settings {
    /// Returns ZooKeeper's timeouts: from 2 to 20 ticks of two seconds.
    fn default() -> Settings {
        Settings {
            min_timeout: 4_000,
            max_timeout: 40_000,
            max_size: 8 << 30,
            has_linearizable_reads: false,
            has_read_only_mode: false,
            awaits_import: false,
            patience: Duration::from_secs(1),
            is_standalone: false,
            has_reconfig: false,
            hides_client_addresses: false,
            batch_weight: 256 << 10,
        }
    }
}

/// A node of ZooKeeper, over the order `O`.
///
/// Invariants between steps: the connections have had the events of all transactions that the
/// database has applied; `by_session` lists exactly the open connections.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Server<O: Order<Command = Ordered>> {
    member: Member<O>,
    settings: Settings,
    connections: BTreeMap<ConnectionId, Connection>,
    by_session: BTreeMap<SessionId, ConnectionId>,
    watches: Watches,
    tracker: Tracker,
    /// The connections that may have something to send at the next flush.
    active: Vec<ConnectionId>,
    /// The calls to the replica that have no reply, by number.
    pending: BTreeMap<u64, Purpose>,
    last_call: u64,
    /// Whether connections have ended whose calls the replica may still repeat.
    has_abandoned_calls: bool,
    contact: Contact,
    /// The last slot of the log at the last change of the leader.
    elected_at: u64,
    /// Whether the replica has stopped after its removal, and the node has not.
    is_exit_deferred: bool,
    /// The pending calls for [`Purpose::Configuration`], in order.
    configuring: Vec<u64>,
    /// The state in which `/zookeeper/config` was last found to be current.
    checked_configuration: Option<configuration::Versions>,
    /// The state that a backup reads.
    exported: Option<Database>,
    expired_sessions: u64,
    mutant: Option<Mutant>,
}

/// What a call to the replica is for.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
enum Purpose {
    /// The handshake of a connection.
    Handshake(ConnectionId),
    /// Its transactions. The moment at which they were sent is there if they renew the session.
    Transactions(ConnectionId, Option<Moment>),
    /// A renewal that it has sent at this moment.
    Renewal(ConnectionId, Moment),
    /// A barrier for its requests up to this call.
    Barrier(ConnectionId, u64),
    /// A step of a client's `reconfig`, or the members in `/zookeeper/config`.
    Configuration,
    /// This call about the members.
    Members(u64),
    /// The barrier that the tracker has sent at this moment.
    Tick(Moment),
    /// The release of sessions whose connections have ended.
    Release,
    /// The revocation of another node's holds.
    Revocation,
}

/// Whether a node knows a leader.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
enum Contact {
    Led,
    /// It knows none, but one may be elected in a moment.
    Waiting,
    Isolated,
}

impl<O: Order<Command = Ordered>> Server<O> {
    /// Creates a server whose replica has not started.
    pub fn new(member: Member<O>, settings: Settings) -> Self {
        Server {
            member,
            settings,
            connections: BTreeMap::new(),
            by_session: BTreeMap::new(),
            watches: Watches::default(),
            tracker: Tracker::default(),
            active: Vec::new(),
            pending: BTreeMap::new(),
            last_call: 0,
            has_abandoned_calls: false,
            contact: Contact::Waiting,
            elected_at: 0,
            is_exit_deferred: false,
            configuring: Vec::new(),
            checked_configuration: None,
            exported: None,
            expired_sessions: 0,
            mutant: None,
        }
    }

    /// Returns the member below, for a takeover before the node starts.
    pub fn member_mut(&mut self) -> &mut Member<O> {
        &mut self.member
    }

    /// Returns the same server with a deliberate bug, or with none.
    #[must_use]
    pub fn with_mutant(self, mutant: Option<Mutant>) -> Self {
        Server { mutant, ..self }
    }

    /// Returns the replica.
    pub fn member(&self) -> &Member<O> {
        &self.member
    }

    /// Returns the database of this node.
    pub fn database(&self) -> &Database {
        self.member.machine().inner()
    }

    /// Returns the number of sessions that have expired while this node led, since its start.
    pub fn expired_sessions(&self) -> u64 {
        self.expired_sessions
    }

    /// Returns whether clients are refused because an import has not finished.
    fn lacks_import(&self) -> bool {
        let totals = self.database().totals();
        totals.is_importing || (self.settings.awaits_import && !totals.is_imported)
    }
}

impl Purpose {
    fn connection(self) -> Option<ConnectionId> {
        match self {
            Purpose::Handshake(connection)
            | Purpose::Transactions(connection, _)
            | Purpose::Renewal(connection, _)
            | Purpose::Barrier(connection, _) => Some(connection),
            Purpose::Configuration
            | Purpose::Members(_)
            | Purpose::Tick(_)
            | Purpose::Release
            | Purpose::Revocation => None,
        }
    }

    /// Returns whether the tracker makes the call again if it still needs it.
    fn is_of_tracker(self) -> bool {
        matches!(self, Purpose::Tick(_) | Purpose::Release | Purpose::Revocation)
    }
}
