//! The state that all roles of a node share.

use model::NodeId;
use served::Version;

use crate::locality::Localities;
use crate::mutant::Mutant;
use crate::range::Scanner;
use crate::routes::Routes;
use crate::settings::{Settings, Ticks};

/// The state that all roles of a node read.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Local {
    pub me: NodeId,
    /// The number of this start.
    pub boot: u32,
    pub now: Ticks,
    pub settings: Settings,
    pub mutant: Option<Mutant>,
    pub scanner: Scanner,
    pub routes: Routes,
    pub localities: Localities,
    /// The cluster's version, as far as this node knows.
    pub version: Version,
    /// The keys that its leaders had locked by their hashes at the last tick.
    pub hashed_locks: usize,
}

impl Local {
    /// Returns the size of a commit above which its writes are staged. Until then they stay in
    /// memory. A short one takes about four times its size there, unless it is packed.
    pub fn unstaged_bytes(&self) -> u64 {
        self.settings.memory_bytes / 64 * self.settings.batches.unstaged_shares as u64
    }
}

/// The counts of a node's work since its start.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub struct Counts {
    /// The transactions of its clients that have committed.
    pub commits: u64,
    /// Those that have aborted.
    pub aborts: u64,
    /// The time for which their commits have waited for the clock, after the log had them.
    pub commit_wait_micros: u64,
    /// The reads that its own replicas have served without a leader.
    pub local_reads: u64,
    /// The transactions that have lost their locks to older ones in the ranges that it leads.
    pub wounds: u64,
    /// The splits of those ranges.
    pub splits: u64,
    /// Their merges.
    pub merges: u64,
    /// The replicas that it has begun to add to them.
    pub moves: u64,
    /// ε at the last tick, unless the node had no time.
    pub epsilon_micros: Option<u64>,
    /// The bytes of the files that it has written.
    pub flushed_bytes: u64,
    /// The blocks that it has read from files for requests.
    pub fetched_blocks: u64,
    /// The bytes of versions that its scrub has read from files.
    pub scrubbed_bytes: u64,
    /// How often writes have had to wait for flushes.
    pub stalls: u64,
}
