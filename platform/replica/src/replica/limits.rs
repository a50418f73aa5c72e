//! The limits of a replica, each with the reason for its usual value.

use core::time::Duration;

/// The interval at which unanswered requests are sent again. It is longer than an election, because
/// a new leader triggers a retry anyway: this timer covers messages lost under a stable leader.
pub const RETRY_INTERVAL: Duration = Duration::from_secs(2);

/// The maximum number of read batches without a response from the order. Further reads wait for a
/// later batch, so that an unreachable leader costs a bounded number of messages.
pub const MAX_OPEN_BATCHES: usize = 64;

/// The weight at which a message of forwarded commands is full, as for an Append of Raft. The
/// command that reaches the limit is still included.
pub const FORWARD_WEIGHT: usize = 1 << 20;

/// The number of full messages that a follower forwards before the first is applied. They add up
/// to less than the 8 MiB that a server queues for a peer, so none is dropped there.
const FORWARD_WINDOW: usize = 6;

/// The total weight of the applied commands that a replica keeps for nodes that lag behind; it may
/// keep up to twice as much. 4 MiB are 14,000 puts of 256 bytes, and freeing them at once takes
/// about a millisecond. With this limit or a higher one, it keeps more for a few seconds while
/// writes are large. A node that lacks more receives the state instead.
pub const KEPT_WEIGHT: usize = 4 << 20;

/// The weight of the further commands that a leader keeps for followers, or the size of the state
/// if that is more; see `laggards.rs`. It covers a pause of 2.5 s under writes of 100 MB/s.
pub(super) const LAG_WEIGHT: usize = 256 << 20;

/// A member of Raft or Zab keeps further commands up to this share of the state's size. With a
/// state of 800 MB, an eighth covers a lag of one second under writes of 100 MB/s.
pub(super) const SPARE_DIVISOR: u64 = 8;

/// The number of such commands. Only large writes need them: [`KEPT_WEIGHT`] covers more small
/// ones, and a longer log would cost time whenever it is shortened.
pub(super) const SPARE_COMMANDS: u64 = 8 << 10;

/// The retry intervals for which a node keeps commands for a follower. These 6 s are just
/// below the usual timeout of a request: a follower that lags by more can serve no client, so it
/// skips ahead with the state.
pub(super) const LAG_PERIODS: u32 = 3;

/// The size of the commands that a replica keeps while a continuous backup runs. These are six
/// seconds of 100,000 writes a second with 200 bytes each, which outlasts a node that hangs.
pub const JOURNAL_BYTES: usize = 128 << 20;

/// The number of commands that a replica executes before it handles messages again. A put takes
/// about 3 µs, so these take 3 ms: a fraction of the interval between two heartbeats.
pub const COMMANDS_AT_ONCE: usize = 1024;

/// The number of checkpoints that weigh as much as all kept commands, if nodes may lie. The order
/// also keeps reads and proofs, and a liar can make a command much larger than its weight.
pub(super) const KEPT_CHECKPOINTS: usize = 16;

/// The number of items that one batch of quick reads may visit before the others count as long.
/// Each takes about 100 ns and 100 bytes, so these take 3 ms and 3 MB.
pub const ITEMS_AT_ONCE: usize = 32 << 10;

/// The limits of a replica. All nodes have the same.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Limits {
    /// The interval at which unanswered requests are sent again; see [`RETRY_INTERVAL`].
    pub retry_interval: Duration,
    /// The maximum number of read batches without a response; see [`MAX_OPEN_BATCHES`].
    pub max_open_batches: usize,
    /// The weight at which a message of forwarded commands is full; see [`FORWARD_WEIGHT`].
    pub forward_weight: usize,
    /// The weight of the applied commands that are kept; see [`KEPT_WEIGHT`].
    pub kept_weight: usize,
    /// The number of commands that are executed at once; see [`COMMANDS_AT_ONCE`].
    pub commands_at_once: usize,
    /// The number of items that a batch of reads visits at once; see [`ITEMS_AT_ONCE`].
    pub items_at_once: usize,
    /// Whether a leader writes the time to the log while a deadline is pending. Without that, each
    /// change of the leader extends all deadlines by the time since the last command.
    pub records_time: bool,
}

impl Limits {
    /// Returns the weight of the forwarded updates at which further ones wait.
    pub(super) fn forward_window(&self) -> usize {
        self.forward_weight.saturating_mul(FORWARD_WINDOW)
    }

    /// Returns the weight that a leader may keep for followers. It keeps none if `kept_weight` is
    /// lowered, because the purpose of that is to save memory or to cause transfers.
    pub(super) fn lag_weight(&self) -> usize {
        if self.kept_weight < KEPT_WEIGHT { 0 } else { LAG_WEIGHT }
    }

    /// Returns the number of commands that another thread gets at once. Copying the usual number
    /// takes a millisecond.
    pub(super) fn commands_per_work(&self) -> usize {
        self.commands_at_once.saturating_mul(16)
    }
}

impl Default for Limits {
    fn default() -> Limits {
        Limits {
            retry_interval: RETRY_INTERVAL,
            max_open_batches: MAX_OPEN_BATCHES,
            forward_weight: FORWARD_WEIGHT,
            kept_weight: KEPT_WEIGHT,
            commands_at_once: COMMANDS_AT_ONCE,
            items_at_once: ITEMS_AT_ONCE,
            records_time: false,
        }
    }
}
