//! A register in which the last writer wins: the LWW-register of SPBZ.
//!
//! Each write has a [timestamp](protocols_clock::lamport::Timestamp) that is later than all that
//! its node has seen. The merge keeps the value with the later one. So a write replaces every value
//! that its client could have read. Of two concurrent writes, one is lost, and no client learns of
//! it: the price of a single value.

use core::fmt::{self, Display};

use model::NodeId;
use protocols_clock::lamport::Timestamp;
use serde::{Deserialize, Serialize};

use super::DataType;

/// Writes a value.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Write(pub u64);

/// The value of a register, or nothing.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Content(pub Option<u64>);

/// The last write, with its timestamp. Prints as `7 at 2@n0`.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct LastWriterWins(Option<(Timestamp, u64)>);

impl DataType for LastWriterWins {
    type Operation = Write;
    type Content = Content;

    fn change(&self, node: NodeId, Write(value): Write) -> LastWriterWins {
        let latest = self.0.map_or(0, |(timestamp, _)| timestamp.time);
        LastWriterWins(Some((Timestamp { time: latest.saturating_add(1), node }, value)))
    }

    fn merge(&mut self, other: &LastWriterWins) {
        self.0 = self.0.max(other.0);
    }

    fn content(&self) -> Content {
        Content(self.0.map(|(_, value)| value))
    }

    fn has_effect(&self, Write(value): &Write, result: &LastWriterWins) -> bool {
        result.content() == Content(Some(*value))
    }
}

impl Display for Write {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "write {}", self.0)
    }
}

impl Display for Content {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            Some(value) => write!(f, "{value}"),
            None => f.write_str("nothing"),
        }
    }
}

impl Display for LastWriterWins {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            Some((timestamp, value)) => write!(f, "{value} at {timestamp}"),
            None => f.write_str("nothing"),
        }
    }
}
