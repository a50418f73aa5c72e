//! The commands, queries and answers of the state machine.

use alloc::vec::Vec;
use core::fmt::{self, Display};

use serde::{Deserialize, Serialize};

use super::entry::{Change, Entry, Performance};
use crate::batch::{Batch, Outcome};

/// An entry of the log.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Command {
    /// A change, which runs at once unless it has a script or the queue has entries.
    Change(Entry),
    /// Lets the first entries of the queue run. It has no effect if another rehearsal has done so.
    Rehearsed {
        /// The ticket of the first one.
        first: u64,
        /// For each of them, what its scripts have done.
        performances: Vec<Vec<Performance>>,
    },
}

/// A batch that only reads.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Query {
    /// The batch.
    pub batch: Batch,
    /// The milliseconds since 1970 at the reading node.
    pub now: u64,
    /// It decides random choices.
    pub seed: u64,
}

/// The answer to a command or a query.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Answer {
    /// A batch has this outcome.
    Outcome(Outcome),
    /// An entry waits in the queue with this ticket.
    Queued(u64),
    /// Only the log can tell whether a key of this read has expired.
    InDoubt(Batch),
    /// A command without a client has run.
    Done,
}

impl Display for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Command::Change(Entry { stamp, change }) => match change {
                Change::Batch(batch) => write!(f, "{batch} at {}", stamp.now),
                Change::Announce(it) => write!(f, "n{} has {} topics", it.node, it.counts.len()),
                Change::Dismiss(node, _) => write!(f, "dismiss the subscribers of n{node}"),
                Change::Upgrade(batch) => write!(f, "upgrade, and {batch} at {}", stamp.now),
                Change::Sweep => write!(f, "sweep at {}", stamp.now),
                Change::Evict(victims) => write!(f, "evict {} at {}", victims.len(), stamp.now),
                Change::Use(uses) => write!(f, "use {} at {}", uses.len(), stamp.now),
            },
            Command::Rehearsed { first, performances } => {
                write!(f, "rehearsed {} from {first}", performances.len())
            }
        }
    }
}

impl Display for Query {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} at {}", self.batch, self.now)
    }
}

impl Display for Answer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Answer::Outcome(outcome) => write!(f, "{outcome}"),
            Answer::Queued(ticket) => write!(f, "queued as {ticket}"),
            Answer::InDoubt(_) => f.write_str("in doubt"),
            Answer::Done => f.write_str("done"),
        }
    }
}
