//! A map from keys to values in which writes win over concurrent removals: the OR-map.
//!
//! It is an [OR-set](super::or_set) of keys whose elements have values, or a
//! [multi-value register](super::multi_value) for each key. A write replaces the values of its key
//! that its node has [observed](super::observed), and a removal deletes them. A value that was
//! written at the same time stays. So a key can have several values, until a client writes again.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use core::fmt::{self, Display};

use model::NodeId;
use serde::{Deserialize, Serialize};

use super::DataType;
use super::observed::Observed;

/// An update of the map.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the comment of a variant explains its fields")]
pub enum Operation {
    /// Sets the value of a key.
    Put { key: u64, value: u64 },
    /// Removes a key with its values.
    Remove { key: u64 },
}

/// The values of each key. Prints as `{1=5 2=6,7}`.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Entries(pub BTreeMap<u64, BTreeSet<u64>>);

/// The values of each key, with the updates that wrote them.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct OrMap(Observed<u64, u64>);

impl DataType for OrMap {
    type Operation = Operation;
    type Content = Entries;

    fn change(&self, node: NodeId, operation: Operation) -> OrMap {
        OrMap(match operation {
            Operation::Put { key, value } => self.0.put(node, key, value),
            Operation::Remove { key } => self.0.remove(&key),
        })
    }

    fn merge(&mut self, other: &OrMap) {
        self.0.merge(&other.0);
    }

    fn content(&self) -> Entries {
        let mut entries = Entries::default();
        for (key, _, value) in self.0.entries() {
            entries.0.entry(*key).or_default().insert(*value);
        }
        entries
    }
}

impl Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Operation::Put { key, value } => write!(f, "put {key}={value}"),
            Operation::Remove { key } => write!(f, "remove {key}"),
        }
    }
}

impl Display for Entries {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("{")?;
        for (index, (key, values)) in self.0.iter().enumerate() {
            write!(f, "{}{key}=", if index == 0 { "" } else { " " })?;
            for (index, value) in values.iter().enumerate() {
                write!(f, "{}{value}", if index == 0 { "" } else { "," })?;
            }
        }
        f.write_str("}")
    }
}

impl Display for OrMap {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let entries = self.0.entries().map(|(key, dot, value)| format!("{key}={value}@{dot}"));
        super::write_set(f, entries)?;
        write!(f, " seen={}", self.0.seen())
    }
}
