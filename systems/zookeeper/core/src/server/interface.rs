//! The calls that a server takes, and its replies and notices.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt::{self, Display};

use bytes::Bytes;
use model::{NodeId, named};
use replica::{MembershipTimer, Operation, ReplicatedCommand, ReplicatedQuery, ReplicatedReply};
use serde::{Deserialize, Serialize};

use crate::acl::Identity;
use crate::database::{Applied, Barrier, Command, Handshake, JournalEntry, Part, Totals};
use crate::reconfiguration::Plan;
use crate::request::Request;
use crate::response::{Event, Outcome, SessionId, Zxid, describe};

/// The number of a connection. A node never uses one twice while it is up.
pub type ConnectionId = u64;

/// An operation of the replica below a server.
pub type ReplicaOperation = Operation<ReplicatedCommand<Command>, ReplicatedQuery<Barrier>>;

/// What the ports of a node ask of its server.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Call {
    /// Begins a connection.
    Connect(ConnectionId, Box<Greeting>),
    /// The next request of a connection, with the time of day in milliseconds since 1970 if it is a
    /// transaction. Responses come in the order of the requests.
    Request(ConnectionId, i64, Request),
    /// Ends a connection, but not its session.
    Disconnect(ConnectionId),
    /// Asks for a description of the node. With `true`, it lists the connections.
    Inspect(bool),
    /// Reads a znode as a client without a login, and its children from the one with this name on.
    Browse(String, String),
    /// Begins a backup, or asks for the part of the state at this zxid that begins at this place.
    Export(Option<(Zxid, Bytes)>),
    /// Passes an operation of an operator to the replica: one about the members, or an import.
    Members(Box<ReplicaOperation>),
    /// Begins a `reconfig` at the leader, which is connected to these members, itself included.
    BeginPlan(Box<Plan>, Vec<NodeId>),
    /// Asks for the response to that `reconfig`. It is `ReconfigInProgress` until then.
    PlanResult(Box<Plan>),
    /// Prepares a connection for the response to a `reconfig` that has removed this node.
    AnnounceRemoval(ConnectionId),
    /// Asks a node of the lab for its journal, from the entry with this index on.
    Journal(u64),
    /// Asks for all sessions of the cluster, with their ephemeral znodes.
    ListSessions,
    /// Asks for the sessions that have watches at this node, with the watched paths.
    ListWatches,
}

/// What a node knows about a new connection.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Greeting {
    /// The session and the timeout that the client asks for.
    pub handshake: Handshake,
    /// Its address, and the subject of its certificate.
    pub identity: Identity,
    /// Whether it accepts a node that has no leader.
    pub can_be_read_only: bool,
}

/// A reply to a call, or a notice.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Reply {
    /// The connection has its session.
    Connected(Welcome),
    /// The response to a request. The client has had all events up to this zxid.
    Response(Zxid, Outcome),
    /// A notice with the event of a watch, for these connections.
    Event(Vec<ConnectionId>, Event),
    /// The connection has ended. It is the reply to each of its open calls, and then a notice.
    Closed(ConnectionId, Reason),
    /// The description of the node.
    Overview(Box<Overview>),
    /// The part, unless the node no longer has that state.
    Export(Option<Box<Export>>),
    /// The reply of the replica to an operator.
    Members(Box<ReplicatedReply<Applied>>),
    /// The entries of the journal from this index on.
    Journal(u64, Vec<JournalEntry>),
    /// The sessions that were asked for.
    Sessions(Vec<SessionSummary>),
}

/// The session of a new connection.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Welcome {
    /// The session.
    pub session: SessionId,
    /// Its timeout in milliseconds, within the limits of the node.
    pub timeout: u32,
    /// Whether the node has no leader, so that it refuses writes and its reads can be old.
    pub is_read_only: bool,
}

named! {
    /// The reason why a connection has ended.
    pub enum Reason {
        /// The client has left.
        Left,
        /// The session has ended, or the password is wrong.
        Expired,
        /// The session has a later connection.
        Moved,
        /// The client has seen a transaction that this node does not have.
        Behind,
        /// The node has been without a leader for too long.
        NoLeader,
        /// The connection was read-only, and the node has a leader again.
        LeaderFound,
        /// The node has received a whole state, so it does not know which watches would have fired.
        NewState,
        /// A request had no response in time, its result is unknown, or the client is silent.
        TimedOut,
    }
}

/// A timer of a server or of its replica.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Timer<O> {
    /// A timer of the replica.
    Member(MembershipTimer<O>),
    /// The node has been without a leader for too long.
    Isolation,
    /// No backup has asked for the exported state for a while.
    Export,
    /// The next tick of the tracker of sessions.
    Sessions,
}

/// A part of the state for a backup.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Export {
    /// The last transaction of the state.
    pub zxid: Zxid,
    /// The part.
    pub part: Part,
    /// The place of the next part, if there is one.
    pub next: Option<Bytes>,
}

/// The state of a node, for operators.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Overview {
    /// The zxid, and the numbers of znodes and sessions.
    pub totals: Totals,
    /// The approximate size of the database in bytes.
    pub size: u64,
    /// The role of the node in ZooKeeper's words, or `None` if it serves no clients.
    pub mode: Option<Mode>,
    /// The data of `/zookeeper/config`.
    pub configuration: String,
    /// The number of connections.
    pub connection_count: usize,
    /// The connections, if they were asked for.
    pub connections: Vec<ConnectionSummary>,
    /// The number of requests without a response.
    pub outstanding: usize,
    /// The numbers of the connections with watches, of the watched paths, and of the watches.
    pub watches: (usize, usize, usize),
    /// The last committed slot.
    pub committed: u64,
    /// The other members, if this node leads.
    pub followers: Vec<Follower>,
    /// Whether the cluster uses format 3 or a later one.
    pub is_upgraded: bool,
    /// The result of [`Database::format`](crate::Database::format).
    pub format: Option<u64>,
    /// Whether an import would end no session, and replace no data or ACL of the root.
    pub is_blank: bool,
}

/// A session, for operators.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct SessionSummary {
    /// Its number.
    pub session: SessionId,
    /// Its timeout in milliseconds.
    pub timeout: u32,
    /// The paths of its ephemeral znodes, or of its watches.
    pub paths: Vec<String>,
}

/// Another member, as the leader sees it.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Follower {
    /// Its number.
    pub number: NodeId,
    /// Whether it is meant to have no vote.
    pub is_observer: bool,
    /// Whether it counts towards a quorum. A new member does once it has caught up.
    pub has_vote: bool,
    /// The last slot that it has acknowledged to this leader.
    pub acknowledged: u64,
}

named! {
    /// The role of a node that serves clients.
    pub enum Mode {
        /// It is the only member.
        Standalone,
        /// It leads.
        Leader,
        /// It follows and votes.
        Follower,
        /// It follows without a vote.
        Observer,
        /// It has no leader, and serves reads.
        ReadOnly,
    }
}

/// A connection, for operators.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct ConnectionSummary {
    /// Its number.
    pub id: ConnectionId,
    /// Its session, or 0 if it has none yet.
    pub session: SessionId,
    /// The timeout of the session in milliseconds.
    pub timeout: u32,
    /// The number of its requests without a response.
    pub queued: usize,
}

impl From<ReplicaOperation> for Call {
    fn from(operation: ReplicaOperation) -> Call {
        Call::Members(Box::new(operation))
    }
}

impl TryFrom<Reply> for ReplicatedReply<Applied> {
    type Error = ();

    fn try_from(reply: Reply) -> Result<Self, ()> {
        if let Reply::Members(reply) = reply { Ok(*reply) } else { Err(()) }
    }
}

impl Display for Call {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Call::Connect(connection, greeting) => {
                write!(f, "c{connection} {}", greeting.handshake)
            }
            Call::Request(connection, _, request) => write!(f, "c{connection} {request}"),
            Call::Disconnect(connection) => write!(f, "c{connection} leaves"),
            Call::Browse(path, _) => write!(f, "browse {path}"),
            Call::Export(_) => f.write_str("export"),
            Call::Journal(first) => write!(f, "journal from {first}"),
            Call::ListSessions => f.write_str("list sessions"),
            Call::ListWatches => f.write_str("list watches"),
            Call::Inspect(_) => f.write_str("inspect"),
            Call::Members(operation) => write!(f, "{operation}"),
            Call::BeginPlan(plan, _) => write!(f, "reconfig from {:#x}", plan.base),
            Call::PlanResult(plan) => write!(f, "result of reconfig from {:#x}", plan.base),
            Call::AnnounceRemoval(connection) => write!(f, "c{connection} has removed this node"),
        }
    }
}

impl Display for Reply {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Reply::Connected(Welcome { session, is_read_only, .. }) => {
                write!(f, "session {session:#x}{}", if *is_read_only { " read-only" } else { "" })
            }
            Reply::Response(zxid, outcome) => write!(f, "{} at {zxid:#x}", describe(outcome)),
            Reply::Event(connections, event) => {
                connections.iter().try_for_each(|connection| write!(f, "c{connection} "))?;
                write!(f, "{event}")
            }
            Reply::Closed(connection, reason) => write!(f, "c{connection} closed: {reason}"),
            Reply::Overview(overview) => write!(f, "zxid {:#x}", overview.totals.zxid),
            Reply::Export(Some(export)) => write!(f, "{}", export.part),
            Reply::Journal(_, entries) => write!(f, "{} commands", entries.len()),
            Reply::Sessions(sessions) => write!(f, "{} sessions", sessions.len()),
            Reply::Export(None) => f.write_str("no such state"),
            Reply::Members(reply) => write!(f, "{reply}"),
        }
    }
}

impl<O: Display> Display for Timer<O> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Timer::Member(timer) => write!(f, "{timer}"),
            Timer::Export => f.write_str("export"),
            Timer::Sessions => f.write_str("sessions"),
            Timer::Isolation => f.write_str("isolation"),
        }
    }
}
