//! The names of ranges, transactions and commits, and the ages of transactions.

use core::fmt::{self, Display};

pub use groups::GroupId as RangeId;
use model::NodeId;
use serde::{Deserialize, Serialize};
use spanner_keys::report::Name;
use spanner_keys::{GATE, PATIENT, Timestamp};

/// The name of a transaction in the cluster. Prints as `n0#7`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct TransactionId {
    /// The node of its client.
    pub gateway: NodeId,
    /// The number of that node's start.
    pub boot: u32,
    /// Its number at that node.
    pub number: u64,
}

impl TransactionId {
    /// Returns whether the transaction is [`PATIENT`]. That is a part of its name.
    pub fn is_patient(self) -> bool {
        self.number & PATIENT != 0
    }

    /// Returns whether the transaction is a [`GATE`].
    pub(crate) fn is_gate(self) -> bool {
        self.number & GATE != 0
    }
}

impl From<TransactionId> for Name {
    fn from(id: TransactionId) -> Name {
        Name { node: id.gateway.0, boot: id.boot, number: id.number }
    }
}

/// A transaction that competes for locks. The lesser of two is the older one.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Contender {
    pub age: Timestamp,
    pub id: TransactionId,
}

/// The name of a commit. A gateway numbers its commits in the order in which they begin.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct CommitId {
    pub gateway: NodeId,
    pub boot: u32,
    pub sequence: u64,
}

/// The name of one stay of a transaction in a table of locks: a range, a term and a counter. A
/// transaction that loses its locks and takes them again gets another token.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Token(pub RangeId, pub u64, pub u64);

impl Display for TransactionId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mark = if self.is_patient() { "p" } else { "" };
        write!(f, "{}#{}{mark}", self.gateway, self.number & !PATIENT)
    }
}

impl Display for CommitId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}c{}", self.gateway, self.sequence)
    }
}
