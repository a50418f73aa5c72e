//! The numbers that clients choose, and the version vectors that consist of them.

use alloc::vec::Vec;
use core::fmt::{self, Display};

use serde::{Deserialize, Serialize};

/// The bits of an id for the client's counter. They last 35 years at 1,000 ids a second.
const COUNTER_BITS: u32 = 40;

/// The number of writers that a version vector names. A conflict depends only on the latest
/// writer of the other version, so forgetting the oldest ones hides none.
pub const MAX_WRITERS: usize = 8;

/// The number that the volume has given to a cache. The volume itself has the number 0.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default, Serialize, Deserialize,
)]
pub struct ClientId(pub u32);

/// A client's number and a value of its counter. It names an object, where it is also the inode
/// number, or one write. A client thus needs no server to choose one.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Id(pub u64);

/// The latest write of each client from which some contents descend. The newest write is first.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct VersionVector(pub(crate) Vec<Id>);

impl Id {
    /// The root folder.
    pub const ROOT: Id = Id(1);

    /// Returns the id that a client has for this value of its counter.
    pub fn new(client: ClientId, counter: u64) -> Id {
        Id(u64::from(client.0) << COUNTER_BITS | counter)
    }

    /// Returns an id that no object has. It is in the upper half of the volume's own range.
    pub fn spare(number: u64) -> Id {
        Id(1 << (COUNTER_BITS - 1) | number)
    }

    /// Returns whether it is such an id.
    pub fn is_spare(self) -> bool {
        self.0 >> (COUNTER_BITS - 1) == 1
    }

    /// Returns the client that has chosen it.
    pub fn client(self) -> ClientId {
        ClientId((self.0 >> COUNTER_BITS) as u32)
    }

    /// Returns the value of that client's counter.
    pub fn counter(self) -> u64 {
        self.0 & ((1 << COUNTER_BITS) - 1)
    }
}

impl VersionVector {
    /// Returns the newest write, unless the file was never written.
    pub fn latest(&self) -> Option<Id> {
        self.0.first().copied()
    }

    /// Returns the version of a write that is based on this one.
    pub fn followed_by(&self, write: Id) -> VersionVector {
        let others = self.0.iter().copied().filter(|it| it.client() != write.client());
        VersionVector([write].into_iter().chain(others).take(MAX_WRITERS).collect())
    }

    /// Returns whether this version descends from another one. If not, the two are concurrent.
    pub fn descends_from(&self, other: &VersionVector) -> bool {
        other.latest().is_none_or(|write| self.contains(write))
    }

    /// Returns whether this version descends from a write.
    pub(crate) fn contains(&self, write: Id) -> bool {
        self.0.iter().any(|it| it.client() == write.client() && *it >= write)
    }
}

impl Display for ClientId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "c{}", self.0)
    }
}

impl Display for Id {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.client(), self.counter())
    }
}

impl Display for VersionVector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("[")?;
        for (index, write) in self.0.iter().enumerate() {
            write!(f, "{}{write}", if index == 0 { "" } else { " " })?;
        }
        f.write_str("]")
    }
}
