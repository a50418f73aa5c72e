//! The settings and limits of a node.

use core::time::Duration;

pub use groups::Ticks;
use lsm::engine::Limits;

use crate::locality::Locality;
use crate::registry::NUMBERS_AT_ONCE;

/// The size of the largest key in bytes.
pub const MAX_KEY: usize = 16 << 10;

/// The size of the largest value in bytes. A message with one such value takes an eighth of the
/// 8 MiB that a node queues for a peer.
pub const MAX_VALUE: usize = 1 << 20;

/// The bytes of all spans that one transaction clears or fences, and of the filter of one scan.
/// They may travel in one message.
pub const MAX_SPAN_BYTES: usize = 1 << 20;

/// The sizes of a node's batches and windows. Only simulations change them, to reach their ends.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Batches {
    /// The pieces that a commit names one by one. Further ones share a span for each range. A
    /// survivor must know the number with which its logs were written.
    pub(crate) named_pieces: usize,
    /// The pieces of a commit that are in flight at a time.
    pub(crate) pieces: usize,
    /// The most pieces of a commit in one round. It is at most each of those two numbers.
    pub votes: usize,
    /// The changes from which a piece is packed.
    pub(crate) packed_changes: usize,
    /// The 64ths of [`Settings::memory_bytes`] above which a commit is staged.
    pub(crate) unstaged_shares: usize,
    /// The requests of a read that are in flight at a time.
    pub(crate) reads: usize,
    /// The confirmations of locks that are in flight at a time.
    pub(crate) confirmations: usize,
    /// The routes in one message.
    pub(crate) routes: usize,
    /// The idle replicas that a tick visits.
    pub(crate) visits: usize,
    /// The layers that the flush of a large memtable merges: that one and some files.
    pub(crate) layers: usize,
    /// The blocks that one attempt of a request asks for.
    pub(crate) misses: usize,
    /// The blocks that a request keeps while it waits for more, if it can go on without them.
    pub(crate) pins: usize,
    /// The blocks that a long scan reads ahead.
    pub(crate) blocks_ahead: usize,
    /// The blocks that a flush gathers before it writes them.
    pub(crate) written_blocks: usize,
    /// The steps of sweeps in one tick.
    pub(crate) sweep_steps: usize,
    /// The numbers of ranges that a node uses of those that it takes at a time.
    pub(crate) numbers: usize,
    /// The ranges of one leader that move for the balance at a time.
    pub(crate) moves: usize,
    /// The entries that the successor of a leader may lack.
    pub(crate) successor_lag: usize,
    /// The multiple of [`Settings::lock_bytes`] that a split or an abdication hands over.
    pub(crate) handed_shares: usize,
    /// The requests in each of two successive half seconds that attract a leader.
    pub(crate) attracting_requests: usize,
}

impl Batches {
    const SERVED: Batches = Batches {
        // With the longest keys, their spans have 1 MiB.
        named_pieces: 32,
        pieces: 64,
        votes: 32,
        // From here on, a memtable takes them as whole blocks.
        packed_changes: 32,
        // 128 MiB, or three million short index entries.
        unstaged_shares: 4,
        // Their answers have at most 2 MiB, unless single rows are larger than a page.
        reads: 8,
        // Each answer has two keys, so they have at most 2 MiB too.
        confirmations: 64,
        // With the longest keys they have 512 KiB.
        routes: 16,
        // A round over a thousand takes 3 s, so idle ranges cost the same however many there are.
        visits: 16,
        layers: usize::MAX,
        misses: 64,
        pins: 256,
        // 128 KiB.
        blocks_ahead: 16,
        // 512 KiB.
        written_blocks: 64,
        // They pass a million versions a second.
        sweep_steps: 6,
        numbers: NUMBERS_AT_ONCE as usize,
        moves: 2,
        // The range serves nothing until it has them.
        successor_lag: 64,
        // 1 MiB, or the locks of some 15,000 short keys.
        handed_shares: 16,
        // A transfer costs about as much as ten of them.
        attracting_requests: 24,
    };

    /// Returns the served sizes, but none above a limit.
    pub fn at_most(limit: usize) -> Batches {
        let served = Self::SERVED;
        Batches {
            named_pieces: served.named_pieces.min(limit),
            pieces: served.pieces.min(limit),
            votes: served.votes.min(limit),
            packed_changes: served.packed_changes.min(limit),
            unstaged_shares: served.unstaged_shares.min(limit),
            reads: served.reads.min(limit),
            confirmations: served.confirmations.min(limit),
            routes: served.routes.min(limit),
            visits: served.visits.min(limit),
            layers: served.layers.min(limit),
            misses: served.misses.min(limit),
            pins: served.pins.min(limit),
            blocks_ahead: served.blocks_ahead.min(limit),
            written_blocks: served.written_blocks.min(limit),
            sweep_steps: served.sweep_steps.min(limit),
            numbers: served.numbers.min(limit),
            moves: served.moves.min(limit),
            successor_lag: served.successor_lag.min(limit),
            handed_shares: served.handed_shares.min(limit),
            attracting_requests: served.attracting_requests.min(limit),
        }
    }
}

/// The settings of a node. All nodes of a cluster should have the same, but for the locality.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Settings {
    /// The settings of TrueTime.
    pub clock: truetime::Settings,
    /// The timers and sizes of the ranges' consensus groups. Its tick is that of the whole node,
    /// and its `part_bytes` also limits a page of a scan and a piece of a commit.
    pub groups: groups::Settings,
    /// The limits of those groups.
    pub group_limits: groups::Limits,
    /// The number of replicas of a range, if the cluster has that many members.
    pub replication: usize,
    /// Where the node is. The replicas of a range keep apart, as far as localities allow.
    pub locality: Option<Locality>,
    /// The length of a leader's lease. Writes wait at most that long after an election.
    pub lease: Duration,
    /// The time for which an old version stays readable.
    pub retention: Duration,
    /// The silence after which a request to a range is sent again.
    pub retry: Ticks,
    /// The silence after which a call fails. A wait for a lock is no silence.
    pub patience: Ticks,
    /// The time after which an unfinished call gets [`Reply::Later`](crate::Reply::Later).
    pub long_poll: Ticks,
    /// The time that an older transaction waits before it wounds a younger one, unless a deadlock
    /// is likely.
    pub wound_delay: Ticks,
    /// The silence of a node after which its replicas are replaced. A restart should take less.
    pub repair_delay: Ticks,
    /// The size in bytes above which a range splits.
    pub split_bytes: u64,
    /// The size in bytes below which the only range does not split for its size, nor for a load
    /// that comes from its leader's own node. Every commit then has one entry.
    pub first_split_bytes: u64,
    /// The number of requests in `load_window` above which a range splits.
    pub split_load: u64,
    /// The time over which the load of a range is measured.
    pub load_window: Ticks,
    /// The size in bytes below which a quiet range merges into the one before it. Its whole state
    /// becomes one entry of that range's log.
    pub merge_bytes: u64,
    /// The time for which a range must have been quiet before it merges.
    pub merge_delay: Ticks,
    /// Whether leaders and replicas move to the nodes that have the fewest, and a leader to the
    /// node whose clients use its range most.
    pub is_balancing: bool,
    /// The bytes of a transaction's locks in one range above which its further locks become one
    /// span for each prefix.
    pub lock_bytes: usize,
    /// The length of that prefix in bytes. The keys must have few different prefixes.
    pub lock_prefix: usize,
    /// The most keys that the leaders of a node lock by their hashes, in place of such spans.
    pub hashed_locks: usize,
    /// The number of versions that one scan or one step of the collection passes at most.
    pub scan_versions: usize,
    /// The size of the largest transaction in bytes of keys and values.
    pub max_transaction_bytes: u64,
    /// The size of a node's replicas in bytes above which only removals commit.
    pub max_bytes: u64,
    /// The memory in bytes for the data of a [`StoredNode`](crate::StoredNode).
    pub memory_bytes: u64,
    /// The size of a block of its files before compression, in bytes.
    pub block_bytes: usize,
    /// The bytes of versions that the scrub reads from its files in a tick.
    pub scrub_bytes: u64,
    /// The least time from the beginning of one scrub of all files to that of the next.
    pub scrub_period: Ticks,
    /// Whether a replica merges all its files once a quarter of them is garbage. A few keys are at
    /// that share so soon that a simulation would keep no old removal.
    pub merges_garbage: bool,
    /// The sizes of batches and windows.
    pub batches: Batches,
}

impl Default for Settings {
    fn default() -> Settings {
        Settings {
            clock: truetime::Settings::USUAL,
            groups: groups::Settings::default(),
            group_limits: groups::Limits::default(),
            replication: 3,
            locality: None,
            lease: Duration::from_secs(2),
            retention: Duration::from_secs(60),
            retry: 10,
            patience: 300,
            // 3 s. The platform fails a call after 7 s.
            long_poll: 60,
            wound_delay: 2,
            repair_delay: 1200,
            // Small ranges are quick to move, and a scan reads several at a time.
            split_bytes: 16 << 20,
            first_split_bytes: 0,
            split_load: 50_000,
            load_window: 100,
            merge_bytes: 512 << 10,
            merge_delay: 1200,
            is_balancing: true,
            // About a thousand short keys.
            lock_bytes: 64 << 10,
            lock_prefix: 0,
            // About 100 MB.
            hashed_locks: 8 << 20,
            scan_versions: 8192,
            max_transaction_bytes: 512 << 20,
            max_bytes: 4 << 30,
            memory_bytes: 2 << 30,
            // A read of one row decompresses a whole block.
            block_bytes: 8 << 10,
            // 4 MB a second, so 20 minutes for 4 GiB.
            scrub_bytes: 200_000,
            // An hour.
            scrub_period: 72_000,
            merges_garbage: true,
            batches: Batches::SERVED,
        }
    }
}

impl Settings {
    /// Returns settings with which a few short keys cause splits, merges, commits in pieces and
    /// collections within seconds, as simulations and tests need.
    pub fn tiny() -> Settings {
        let usual = Settings::default();
        Settings {
            groups: groups::Settings {
                part_bytes: 128,
                kept_bytes: 64,
                log_ticks: 10,
                ..usual.groups
            },
            lease: Duration::from_secs(1),
            retention: Duration::from_secs(2),
            retry: 4,
            patience: 100,
            repair_delay: 60,
            split_bytes: 600,
            split_load: 40,
            load_window: 10,
            merge_bytes: 200,
            merge_delay: 20,
            lock_bytes: 256,
            lock_prefix: 4,
            hashed_locks: 0,
            scan_versions: 6,
            memory_bytes: 4_000,
            block_bytes: 64,
            scrub_bytes: 100,
            scrub_period: 200,
            ..usual
        }
    }

    /// Returns the size of all memtables above which the largest are flushed. A checkpoint may
    /// hold as much again.
    pub(crate) fn memtable_bytes(&self) -> u64 {
        self.memory_bytes / 16 * 3
    }

    pub(crate) fn storage_limits(&self) -> Limits {
        let mut limits = Limits::default();
        limits.flush_bytes = self.memtable_bytes();
        limits.congestion_bytes = self.memory_bytes / 4;
        limits.urgent_bytes = limits.flush_bytes.midpoint(limits.congestion_bytes);
        limits.cache_bytes = self.memory_bytes / 8 * 3;
        limits.block_bytes = self.block_bytes;
        limits.write_bytes = Some(self.batches.written_blocks * self.block_bytes);
        limits.similar_files = self.batches.layers - 1;
        limits.scrub_bytes = self.scrub_bytes;
        limits.scrub_period = self.scrub_period;
        // With the usual settings, these are 2 s, 2 s and a minute.
        limits.flush_pause = 4 * self.retry;
        limits.min_repair_pause = 4 * self.retry;
        limits.max_repair_pause = 120 * self.retry;
        limits
    }

    /// Returns the bytes of applied entries after which the logs are trimmed early. They keep up to
    /// twice that, and an entry takes about twice its bytes.
    pub(crate) fn log_bytes(&self) -> u64 {
        self.memory_bytes / 16
    }

    /// Returns whether an escalated lock may reach from one key to another.
    pub(crate) fn may_share_lock(&self, one: &[u8], other: &[u8]) -> bool {
        one.iter().take(self.lock_prefix).eq(other.iter().take(self.lock_prefix))
    }
}
