//! The names of chunks and of their versions.

use core::fmt::{self, Display};

use serde::{Deserialize, Serialize};

/// The handle of a chunk. None is used twice.
pub type ChunkId = u64;

/// The version of a chunk. Each master has an epoch of its own, so no version is offered twice,
/// and none needs an entry in the log before it is offered.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default, Serialize, Deserialize,
)]
pub struct Version {
    /// The number of the master's election, from 1.
    pub epoch: u32,
    /// The number of the offer in that epoch.
    pub count: u32,
}

/// A point in the history of a chunk. A replica stores the last one that it has reached, and the
/// log the last one that was acknowledged. So a replica that has lost an overwrite is behind.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default, Serialize, Deserialize,
)]
pub struct Watermark {
    /// The version of a lease.
    pub version: Version,
    /// The number of mutations under that lease. It saturates.
    pub mutations: u32,
}

impl Watermark {
    pub(crate) fn new(version: Version, mutations: u64) -> Watermark {
        Watermark { version, mutations: mutations.try_into().unwrap_or(u32::MAX) }
    }
}

impl Version {
    /// The version of a chunk that has no replicas yet.
    pub const NONE: Version = Version { epoch: 0, count: 0 };
    /// A version above all that a chunk can have.
    pub const MAX: Version = Version { epoch: u32::MAX, count: u32::MAX };
}

impl Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "v{}.{}", self.epoch, self.count)
    }
}
