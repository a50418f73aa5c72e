//! The state that the threads of a mount share about its locks.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Instant;

use coda::venus::Locks;
use coda::version::Id;
use fuser::{INodeNo, RequestId};

/// The locks of a mount.
#[derive(Default)]
pub struct LockState {
    pub table: Locks,
    /// Whether locks and new names fail while the mount is offline, even after `disconnect`.
    pub is_strict: bool,
    /// The number of programs that wait.
    pub waiters: u32,
    /// The requests for locks that have no reply yet, and whether the kernel has interrupted each.
    pub is_interrupted: BTreeMap<RequestId, bool>,
    pub failure: Option<Failure>,
    /// The nodes that have moved to a newer version, while the kernel has pages of the old one.
    pub stale: BTreeSet<INodeNo>,
    /// The nodes through which each locked file has been locked. They keep their versions.
    pub nodes: BTreeMap<Id, BTreeSet<INodeNo>>,
}

/// The failures of all claims since the last success.
pub struct Failure {
    pub since: Instant,
    pub last: Instant,
}
