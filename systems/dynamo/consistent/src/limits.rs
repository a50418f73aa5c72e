//! The limits of the state machine, each with the reason for its served value.

use serde::{Deserialize, Serialize};

/// The limits of a store. All replicas have the same, because they decide what an entry does. Only
/// simulations change them, to reach their ends.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Limits {
    /// The deletions that are remembered at least. A transaction that watches a missing key during
    /// more deletions than these may abort although that key has not changed.
    pub kept_tombstones: usize,
    /// The keys that one sweep deletes.
    pub swept_keys: usize,
    /// The size at which a part of the state is full, in bytes.
    pub part_bytes: usize,
    /// The size of the replies after which the rest of a pipeline is left to another batch.
    pub pipeline_reply_bytes: usize,
    /// The growth after which the same happens, so that the leader checks its limit again.
    pub pipeline_growth_bytes: u64,
    /// The growth after which a transaction or a script adds no more data. The leader cannot check
    /// its limit in between, and an entry that exhausts the memory would do so at every replay.
    pub atomic_growth_bytes: u64,
    /// The size of the replies after which a transaction returns errors in their place.
    pub transaction_reply_bytes: usize,
    /// The most entries that one rehearsal gets.
    pub rehearsed_entries: usize,
    /// The size of the performances after which a rehearsal ends, so that the clients of the first
    /// scripts get their replies.
    pub rehearsed_bytes: usize,
    /// The most that the scripts of one batch write and reply, in bytes.
    pub effect_bytes: usize,
    /// The cost of the commands above which another thread runs them.
    pub long_cost: usize,
    /// The keys whose reads fill an entry.
    pub uses_per_entry: usize,
}

impl Limits {
    pub const SERVED: Limits = Limits {
        kept_tombstones: 16_384,
        // They take about a millisecond.
        swept_keys: 1_000,
        part_bytes: 256 << 10,
        pipeline_reply_bytes: 1 << 20,
        // A short command such as `SETBIT` can add 30 MiB.
        pipeline_growth_bytes: 1 << 20,
        atomic_growth_bytes: 1 << 30,
        transaction_reply_bytes: 256 << 20,
        rehearsed_entries: 1_024,
        rehearsed_bytes: 1 << 20,
        // One message carries them, of up to 64 MiB.
        effect_bytes: 48 << 20,
        // About a millisecond.
        long_cost: 1 << 20,
        // They take about a millisecond too.
        uses_per_entry: 1_024,
    };
}

impl Default for Limits {
    fn default() -> Limits {
        Limits::SERVED
    }
}
