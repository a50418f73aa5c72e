//! What the console shows: servers, tablets, their files and compactions.

use alloc::string::String;
use alloc::vec::Vec;

use bytes::Bytes;
use model::NodeId;
use serde::{Deserialize, Serialize};

use crate::settings::Description;

/// The whole cluster, as the master knows it. Figures are as old as the last heartbeats.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Overview {
    /// The holders of servers' locks.
    pub servers: Vec<ServerStatus>,
    /// The tablets, by table and row. The first is that of METADATA.
    pub tablets: Vec<TabletStatus>,
    /// The number of tablets that the list leaves out, because there are too many.
    pub omitted_tablets: u64,
}

/// The holder of a server's lock.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Member {
    /// Its number.
    pub node: NodeId,
    /// Its name and addresses.
    pub description: Description,
    /// Whether it also holds the master's lock.
    pub is_master: bool,
}

/// A tablet server.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct ServerStatus {
    /// Who it is.
    pub member: Member,
    /// Whether it hands its tablets over in order to leave.
    pub is_draining: bool,
    /// What it has done since its start.
    pub counters: Counters,
    /// Its last compactions, the latest first.
    pub compactions: Vec<Compacted>,
}

/// A tablet.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct TabletStatus {
    /// The name of its table.
    pub table: String,
    /// Its first row.
    pub start: Bytes,
    /// The first row after it, or nothing at the end of the table.
    pub end: Option<Bytes>,
    /// The server that it is assigned to.
    pub server: Option<NodeId>,
    /// Whether that server has loaded it.
    pub is_serving: bool,
    /// The bytes in its memtables.
    pub memtable_bytes: u64,
    /// Its requests a second.
    pub load: u64,
    /// Its runs, the oldest first. A run is a list of SSTables whose rows do not overlap.
    pub runs: Vec<Vec<FileStatus>>,
    /// The compaction that is running.
    pub compaction: Option<CompactionKind>,
}

/// An SSTable of a tablet.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct FileStatus {
    /// Its path.
    pub path: String,
    /// The tablet's share of its bytes. The halves of a split tablet share files.
    pub bytes: u64,
}

/// The kinds of compactions (§5.4).
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum CompactionKind {
    /// It writes a memtable as a run.
    Minor,
    /// It merges the newest runs, and keeps deletions.
    Merging,
    /// It merges all runs, and drops deletions.
    Major,
}

/// A compaction that has ended.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Compacted {
    /// Its kind.
    pub kind: CompactionKind,
    /// The name of the table.
    pub table: String,
    /// The first row of the tablet.
    pub start: Bytes,
    /// The bytes of its inputs.
    pub input_bytes: u64,
    /// The bytes that it has written.
    pub output_bytes: u64,
    /// The time of its end, in milliseconds since 1970.
    pub ended_at: u64,
    /// Its duration in milliseconds.
    pub duration: u64,
}

/// What a node has done since its start. The write amplification is the sum of `logged_bytes`,
/// `flushed_bytes` and `compacted_bytes`, divided by `written_bytes`.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Counters {
    /// The rows that its tablets have returned.
    pub rows_read: u64,
    /// The rows that its tablets have changed.
    pub rows_written: u64,
    /// The bytes of those changes, with their row keys.
    pub written_bytes: u64,
    /// The bytes that it has appended to commit logs.
    pub logged_bytes: u64,
    /// The number of those appends.
    pub log_appends: u64,
    /// The bytes that minor compactions and recoveries have written.
    pub flushed_bytes: u64,
    /// The bytes that merging and major compactions have written.
    pub compacted_bytes: u64,
    /// The number of minor compactions.
    pub minor_compactions: u64,
    /// The number of merging compactions.
    pub merging_compactions: u64,
    /// The number of major compactions.
    pub major_compactions: u64,
    /// The blocks that reads have found in the cache.
    pub cache_hits: u64,
    /// The reads from GFS that they have waited for.
    pub cache_misses: u64,
    /// The SSTables that Bloom filters have spared them.
    pub bloom_skips: u64,
    /// The requests that have waited for a compaction.
    pub stalled_writes: u64,
    /// The tablets that it has split.
    pub splits: u64,
    /// The pairs of tablets that it has merged as the master.
    pub merges: u64,
    /// The tablets that it has handed over.
    pub moves: u64,
    /// The tablets that it has recovered from the log of a dead server.
    pub recoveries: u64,
    /// The locks that it has lost.
    pub lost_locks: u64,
}
