//! What a node's connections ask of its process, and what they get.

use alloc::boxed::Box;
use core::fmt::{self, Display};

use bytes::Bytes;
use dynamo_types::Text;
use dynamo_types::channels::{Counts, Notice};
use replica::journal::Capture;
use replica::{
    MembershipTimer, Operation, Replicated, ReplicatedCommand, ReplicatedQuery, ReplicatedReply,
};
use serde::{Deserialize, Serialize};

use crate::batch::{Batch, Outcome};
use crate::keyspace::Census;
use crate::machine::{Answer, Command, Query, Store};

/// An operation of the replica below a server.
pub type ReplicaOperation = Operation<ReplicatedCommand<Command>, ReplicatedQuery<Query>>;

/// A call of a connection.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Call {
    /// Runs a batch.
    Execute(Batch),
    /// Responds once a key may have changed, or after a second.
    Wait {
        /// Its database.
        database: u8,
        /// Its name.
        name: Bytes,
        /// The number of writes in the outcome that the client has last seen.
        since: u64,
    },
    /// Counts the keys that this node has applied.
    Census,
    /// Lists or changes the members.
    Members(Box<ReplicaOperation>),
    /// Replaces some counts of this node's subscribers.
    Subscribe(Counts),
    /// Asks for the state that this node has applied.
    Snapshot,
    /// Asks for that state with the journal, for a continuous backup.
    Capture,
}

/// The response to a call.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Response {
    /// The outcome of a batch.
    Outcome(Outcome),
    /// The end of a wait.
    Woken,
    /// The numbers of keys.
    Census(Census),
    /// The reply of the replica about its members.
    Members(Box<ReplicatedReply<Answer>>),
    /// The new counts hold for all later messages.
    Subscribed,
    /// A notice for the subscribers.
    Notice(Notice),
    /// A clone of the state, which shares its memory. It never leaves its process.
    #[serde(skip)]
    Snapshot(Box<Store>),
    /// The same with the journal.
    #[serde(skip)]
    Capture(Box<Capture<Replicated<Store>>>),
}

/// A timer of a server, given those of its order.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Timer<T> {
    /// A timer of the replica.
    Member(MembershipTimer<T>),
    /// It ends old waits, and lets a leader delete expired keys.
    Tick,
    /// It runs a rehearsal, unless the node has threads for that.
    Rehearse,
}

impl From<ReplicaOperation> for Call {
    fn from(operation: ReplicaOperation) -> Call {
        Call::Members(Box::new(operation))
    }
}

impl TryFrom<Response> for ReplicatedReply<Answer> {
    type Error = ();

    fn try_from(response: Response) -> Result<Self, ()> {
        if let Response::Members(reply) = response { Ok(*reply) } else { Err(()) }
    }
}

impl Display for Call {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Call::Execute(batch) => write!(f, "{batch}"),
            Call::Wait { name, since, .. } => write!(f, "wait for {} after {since}", Text(name)),
            Call::Subscribe(counts) => write!(f, "subscribe {} topics", counts.len()),
            Call::Snapshot => f.write_str("snapshot"),
            Call::Capture => f.write_str("capture"),
            Call::Census => f.write_str("census"),
            Call::Members(operation) => write!(f, "{operation}"),
        }
    }
}

impl Display for Response {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Response::Outcome(outcome) => write!(f, "{outcome}"),
            Response::Subscribed => f.write_str("subscribed"),
            Response::Notice(notice) => write!(f, "{notice}"),
            Response::Snapshot(_) => f.write_str("snapshot"),
            Response::Capture(_) => f.write_str("capture"),
            Response::Woken => f.write_str("woken"),
            Response::Census(_) => f.write_str("census"),
            Response::Members(reply) => write!(f, "{reply}"),
        }
    }
}

impl<T: Display> Display for Timer<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Timer::Member(timer) => write!(f, "{timer}"),
            Timer::Tick => f.write_str("tick"),
            Timer::Rehearse => f.write_str("rehearse"),
        }
    }
}
