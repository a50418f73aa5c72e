//! A register that keeps concurrent writes side by side: the multi-value register, or MV-register,
//! of SPBZ. Dynamo calls the values siblings.
//!
//! A write replaces the values that its node has [observed](super::observed). If two nodes write at
//! the same time, neither has observed the other's value, so both stay until a client that sees
//! them writes again. A [register in which the last writer wins](super::register) loses one of them
//! silently; here, clients see the conflict, and must resolve it.

use alloc::collections::BTreeSet;
use alloc::format;
use core::fmt::{self, Display};

use model::NodeId;
use serde::{Deserialize, Serialize};

use super::DataType;
use super::observed::Observed;
use super::or_set::Elements;
use super::register::Write;

/// The values that no later write has replaced.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct MultiValue(Observed<(), u64>);

impl DataType for MultiValue {
    type Operation = Write;
    /// One value, or several that were written concurrently.
    type Content = Elements;

    fn change(&self, node: NodeId, Write(value): Write) -> MultiValue {
        MultiValue(self.0.put(node, (), value))
    }

    fn merge(&mut self, other: &MultiValue) {
        self.0.merge(&other.0);
    }

    fn content(&self) -> Elements {
        let values: BTreeSet<u64> = self.0.entries().map(|(.., value)| *value).collect();
        Elements(values)
    }
}

impl Display for MultiValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let values = self.0.entries().map(|((), dot, value)| format!("{value}@{dot}"));
        super::write_set(f, values)?;
        write!(f, " seen={}", self.0.seen())
    }
}
