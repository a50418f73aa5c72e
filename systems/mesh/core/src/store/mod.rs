//! The agent's client of the store: which transactions it sends, to which node, and what their
//! results mean. Its driver encodes them, and has the connection.

mod client;
mod removal;

use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::instance::Instance;
use crate::interface::Change;
pub use client::{Client, Step};
pub use removal::Removal;

/// Operations on the keys of one agent, which take effect together or not at all.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Transaction {
    /// The agent.
    pub agent: String,
    /// The revision that its guard must have. A guard that does not exist has 0.
    pub guard: Option<u64>,
    /// The operations. Only the last one may read.
    pub operations: Vec<Operation>,
}

/// A part of a transaction.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[expect(clippy::large_enum_variant, reason = "Most operations store an instance.")]
pub enum Operation {
    /// Stores an instance under an ID, or removes it.
    Set(String, Option<Instance>),
    /// Changes the guard. With `true`, it then says that the agent has left.
    SetGuard(bool),
    /// Removes the guard and all instances.
    RemoveAll,
    /// Reads the guard and all instances.
    ReadOwn,
    /// Reads the keys of all agents.
    ReadCatalog,
    /// Reads nothing, but needs a quorum as every read does.
    Probe,
}

/// One version of a key.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Pair {
    /// The agent that owns the key.
    pub agent: String,
    /// The ID of the instance. It is empty for the guard.
    pub id: String,
    /// The revision that has written or removed it.
    pub revision: u64,
    /// Its value.
    pub value: Value,
    /// The revision that has created the key, unless it is removed.
    #[serde(default)]
    pub created: u64,
}

/// The value of a key.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Value {
    /// The key is removed.
    Removed,
    /// It is a guard. With `true`, its agent has left.
    Guard(bool),
    /// It has an instance.
    Instance(Instance),
    /// It should have an instance, but cannot be read, for this reason.
    Unreadable(String),
}

/// What a node of the store has answered, or its driver has observed.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Answer {
    /// A transaction has left the store at this revision, and has read these keys.
    Committed(u64, Vec<Pair>),
    /// A transaction has found another revision of the guard, and has had no effect.
    Refused,
    /// The next changes of the watch, in order. There may be none.
    Events(Vec<Pair>),
    /// The watch has had no message for a few seconds.
    Silence,
    /// The node has failed, timed out or ended the watch. A transaction may still take effect.
    Failed(String),
}

impl Transaction {
    /// Returns whether it may read many instances, and so needs more time.
    pub fn is_long(&self) -> bool {
        matches!(self.operations.last(), Some(Operation::ReadOwn | Operation::ReadCatalog))
    }
}

impl Pair {
    /// Returns it as a change. An unreadable instance counts as removed.
    fn into_change(self) -> Change {
        let Pair { agent, id, mut revision, value, created } = self;
        if id.is_empty() && value == Value::Removed {
            revision = 0;
        }
        let has_left = value == Value::Guard(true);
        let instance =
            if let Value::Instance(it) = value { Some(it.settled(revision)) } else { None };
        Change { agent, id, instance, revision, has_left, created }
    }
}
