//! The claims by which clients exclude each other's locks.
//!
//! Two clients that write one file conflict, whichever ranges they write. So a claim covers a whole
//! file. The client that has it grants ranges to its own programs.

use serde::{Deserialize, Serialize};

use crate::version::Id;

/// The milliseconds for which claims last without a renewal.
pub const LEASE: u64 = 30_000;

/// The number of files that one client can lock at once. Each request lists all, in 20 bytes each.
pub const MAX_CLAIMS: usize = 4096;

/// The strength of a lock or a claim.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum LockMode {
    /// It admits other shared ones.
    Shared,
    /// It admits no other.
    Exclusive,
}

/// A file that a client wants for its locks.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Claim {
    pub(crate) object: Id,
    /// The checksum of its path. Clients that both create a lock file have different objects at
    /// first, and must still exclude each other.
    pub(crate) name: u32,
    pub(crate) mode: LockMode,
}

/// The answer to a claim.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Grant {
    pub(crate) object: Id,
    /// The mode that the client has now, which may be less than it wants.
    pub(crate) mode: Option<LockMode>,
    /// Whether another client waits for it.
    pub(crate) is_contended: bool,
    /// Whether two clients share the file, and each waits for the other to give it up.
    pub(crate) is_deadlock: bool,
}

impl LockMode {
    /// Returns whether it cannot coexist with another mode.
    pub fn excludes(self, other: LockMode) -> bool {
        self == LockMode::Exclusive || other == LockMode::Exclusive
    }
}
