//! The identity of a node, and its sizes and times.

use alloc::string::String;
use core::time::Duration;

use bigtable_rows::limits;
use serde::{Deserialize, Serialize};

/// What a node tells the others about itself, in the value of its lock.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Description {
    /// Its name for people.
    pub name: String,
    /// The URL at which other nodes reach it.
    pub peers: String,
    /// The address at which clients reach it.
    pub clients: String,
}

/// The sizes and times of a node. Sizes are in bytes. Nodes may differ in all of them.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Settings {
    /// The time to live of the lock's lease, in seconds. etcd grants at least 2.
    pub lease_seconds: u64,
    /// The interval at which the node reads the locks, and repeats what is unanswered.
    pub tick: Duration,
    /// The time after which a request fails. It is below the 7 s that the platform gives a call.
    pub patience: Duration,
    /// The time after which a job on GFS counts as failed.
    pub file_timeout: Duration,
    /// The interval at which the master looks for files that nothing names.
    pub collection_interval: Duration,
    /// The time over which a tablet's requests are counted. A tablet is merged, or moved for its
    /// load, only after this time at its server.
    pub load_interval: Duration,
    /// The time after which a tablet that has several runs gets a major compaction.
    pub major_interval: Duration,
    /// The most that all memtables hold, and the most of the commit log that a recovery replays.
    /// Minor compactions begin at half of it, and writes wait at all of it.
    pub memtable_bytes: u64,
    /// The size of the block cache, which also holds indexes and Bloom filters.
    pub cache_bytes: u64,
    /// The size of a block before compression.
    pub block_bytes: u64,
    /// The size of an SSTable before compression. A compaction holds one of each input in memory.
    pub file_bytes: u64,
    /// The size of a file of the commit log.
    pub segment_bytes: u64,
    /// The most that one append to the commit log carries.
    pub group_bytes: u64,
    /// The most that one response of a scan carries, unless it is a single row.
    pub page_bytes: u64,
    /// The size in SSTables from which a row takes only deletions. A cell counts 64 bytes more.
    pub row_bytes: u64,
    /// The size at which a tablet splits. Two neighbours merge below a quarter of it.
    pub split_bytes: u64,
    /// The requests a second at which a tablet splits, if they go to several rows.
    pub split_load: u64,
    /// The number of runs of similar size that a merging compaction waits for.
    pub merge_width: usize,
    /// The bytes in flight to a peer below which another large message may leave.
    pub window_bytes: usize,
    /// A further cap on every batch and list, such as the dropped ranges of a tablet; at least 1.
    /// Only simulations set one, to reach the ends of those.
    pub max_batch: usize,
}

impl Settings {
    /// The default limit of a node's memory.
    pub const MEMORY: u64 = 1 << 30;

    /// The smallest limit that [`Settings::with_memory`] keeps.
    pub const MIN_MEMORY: u64 = 16 << 20;

    /// Returns the settings that keep the data in a node's memory within a limit. Half of it is the
    /// block cache. Memtables take an eighth, and so do a recovery, minor and merging compactions.
    pub fn with_memory(bytes: u64) -> Settings {
        // GFS writes 64 MiB in 0.6 s, which a recovery adds to the lease of 2 s.
        let memtable_bytes = (bytes / 8).min(64 << 20);
        Settings {
            lease_seconds: 2,
            tick: Duration::from_millis(100),
            patience: Duration::from_secs(6),
            file_timeout: Duration::from_secs(20),
            collection_interval: Duration::from_secs(30),
            load_interval: Duration::from_secs(10),
            major_interval: Duration::from_secs(24 * 3600),
            memtable_bytes,
            cache_bytes: bytes / 2,
            block_bytes: 32 << 10,
            file_bytes: (bytes / 128).clamp(256 << 10, 8 << 20),
            segment_bytes: (memtable_bytes / 8).max(1 << 20),
            group_bytes: 2 << 20,
            page_bytes: 1 << 20,
            row_bytes: limits::ROW_BYTES as u64,
            split_bytes: 200 << 20,
            split_load: 5_000,
            merge_width: 4,
            window_bytes: 3 << 20,
            max_batch: usize::MAX,
        }
    }
}

impl Default for Settings {
    fn default() -> Settings {
        Settings::with_memory(Settings::MEMORY)
    }
}
