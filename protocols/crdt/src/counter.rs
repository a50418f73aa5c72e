//! Counters: the grow-only counter, or G-counter, and the PN-counter, which can go down too, of
//! SPBZ.
//!
//! Each node counts its own increments, and no other node does. So the merge of two states takes
//! the higher number of each node, and no count is lost or counted twice. The content is their sum.
//!
//! A PN-counter consists of two G-counters: the increments and the decrements. One number per node
//! would not be enough: the higher of two numbers is the later one only if it never goes down.

use core::fmt::{self, Display};

use model::NodeId;
use protocols_clock::vector::Vector;
use serde::{Deserialize, Serialize};

use super::DataType;

/// Adds 1.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Increment;

/// An update of a PN-counter.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Operation {
    /// Adds 1.
    Increment,
    /// Subtracts 1.
    Decrement,
}

/// A G-counter: the increments of each node. Prints as `[n0:2]`.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct GrowOnlyCounter(Vector);

/// A PN-counter: the increments and decrements of each node. Prints as `+[n0:2] -[n1:1]`.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Counter {
    increments: GrowOnlyCounter,
    decrements: GrowOnlyCounter,
}

impl DataType for GrowOnlyCounter {
    type Operation = Increment;
    type Content = u64;

    /// Returns the node's own number, and no others.
    fn change(&self, node: NodeId, Increment: Increment) -> GrowOnlyCounter {
        let mut change = Vector::default();
        change.set(node, self.0.get(node).saturating_add(1));
        GrowOnlyCounter(change)
    }

    fn merge(&mut self, other: &GrowOnlyCounter) {
        self.0.merge(&other.0);
    }

    fn content(&self) -> u64 {
        self.0.iter().fold(0, |sum, (_, count)| sum.saturating_add(count))
    }
}

impl DataType for Counter {
    type Operation = Operation;
    type Content = i64;

    fn change(&self, node: NodeId, operation: Operation) -> Counter {
        let mut change = Counter::default();
        match operation {
            Operation::Increment => change.increments = self.increments.change(node, Increment),
            Operation::Decrement => change.decrements = self.decrements.change(node, Increment),
        }
        change
    }

    fn merge(&mut self, other: &Counter) {
        self.increments.merge(&other.increments);
        self.decrements.merge(&other.decrements);
    }

    fn content(&self) -> i64 {
        // Wraps only if a faulty peer claims more than 2^63 updates.
        self.increments.content().wrapping_sub(self.decrements.content()) as i64
    }
}

impl Display for Increment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("increment")
    }
}

impl Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Operation::Increment => "increment",
            Operation::Decrement => "decrement",
        })
    }
}

impl Display for GrowOnlyCounter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)
    }
}

impl Display for Counter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "+{} -{}", self.increments, self.decrements)
    }
}
