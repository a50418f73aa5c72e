//! What the value of a key consists of. Logs store these types, so new variants go at the end.

use alloc::boxed::Box;
use alloc::vec::Vec;

use bytes::Bytes;
use model::named;
use serde::{Deserialize, Serialize};

use crate::causality::{Actor, Dot};
use crate::splice::Splice;

named! {
    /// What a field belongs to. If concurrent writes give a key several types, the first one shows.
    pub enum Kind {
        /// A string. Its one field has an empty name.
        String,
        /// A hash.
        Hash,
        /// A set.
        Set,
        /// A sorted set. A value is a score, as bytes that sort as the scores do.
        SortedSet,
        /// A list. A name is a position.
        List,
        /// The time at which the key expires, in milliseconds since 1970; an empty value means
        /// never. Fields with a name are markers that end with the key.
        Expiry,
        /// Markers about writes that were repeated elsewhere, or abandoned. They outlast the key.
        Void,
        /// A stream with its groups. Only a serial edit writes it, so it never follows a marker.
        Stream,
    }
}

/// The place of a value within a key.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Field {
    /// Its type.
    pub kind: Kind,
    /// Its name within that type.
    pub name: Bytes,
}

/// The order in which concurrent writes count.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default, Serialize, Deserialize,
)]
pub struct Stamp {
    /// A hybrid clock: microseconds since 1970, but later than all that the writer has heard of.
    pub time: u64,
    /// The number of the request, which no other one has. A version adds flags to it.
    pub tag: u64,
}

/// What one write has put into a field.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Version {
    /// The write.
    pub dot: Dot,
    /// Its stamp.
    pub stamp: Stamp,
    /// What it has written.
    pub content: Content,
}

/// A value, or a part of a counter.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Content {
    /// A value.
    Value(Bytes),
    /// The first increment of a missing value. Concurrent ones add up.
    Counter(i64),
    /// All that one actor has added to the version with this dot. It shows only with that version,
    /// so a deleted value never returns through a concurrent increment.
    Increments(Dot, i64),
    /// A value that is given by its difference from another one. No object has it.
    Splice(Box<Splice>),
}

/// A version with its field.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Entry {
    /// The field.
    pub field: Field,
    /// The version.
    pub version: Version,
}

/// The difference between two states of a key.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Change {
    /// The versions that end.
    pub removed: Vec<(Field, Dot)>,
    /// The versions that begin.
    pub added: Vec<Entry>,
}

impl Kind {
    /// The types that a key can have without a leader. With one it can also be a stream.
    pub const TYPES: [Kind; 5] = [Kind::String, Kind::Hash, Kind::Set, Kind::SortedSet, Kind::List];

    /// Returns whether its fields can be counters.
    pub(crate) fn can_count(self) -> bool {
        matches!(self, Kind::String | Kind::Hash)
    }
}

impl Field {
    /// Returns the field of a kind whose name is empty. It precedes all others of that kind.
    pub fn first(kind: Kind) -> Field {
        Field { kind, name: Bytes::new() }
    }
}

impl Version {
    /// Returns its value, which is empty for a part of a counter.
    pub(crate) fn bytes(&self) -> &[u8] {
        if let Content::Value(value) = &self.content { value } else { &[] }
    }
}

impl Change {
    /// Returns the removal that stands for all versions, except those of the kind `Void`. It comes
    /// first. No write has its dot.
    pub fn clearing() -> (Field, Dot) {
        (Field::first(Kind::String), Dot { actor: Actor(u64::MAX), count: 0 })
    }

    /// Returns whether it has a [clearing](Change::clearing).
    pub fn clears(&self) -> bool {
        self.removed.first().is_some_and(|(_, dot)| *dot == Change::clearing().1)
    }

    /// Returns whether it has a clearing or a [`Splice`].
    pub(crate) fn has_shorthand(&self) -> bool {
        // Only a string is spliced, and its field precedes all others.
        let first = self.added.first().map(|entry| &entry.version.content);
        self.clears() || matches!(first, Some(Content::Splice(_)))
    }

    /// Returns whether it changes nothing.
    pub fn is_empty(&self) -> bool {
        self.removed.is_empty() && self.added.is_empty()
    }
}
