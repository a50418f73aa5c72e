//! The further commands that a leader keeps for followers that lag behind.
//!
//! Every node keeps only its latest commands (`KEPT_WEIGHT`). Under large writes, a follower that
//! pauses for a fraction of a second lacks more than that. It would then fetch the whole state,
//! which can take longer than its clients wait, and their pending updates would have no known
//! result. So a leader keeps what a connected follower lacks, for a few seconds.
//!
//! A higher limit for all nodes would do the same, but would cost that memory all the time. Nothing
//! is kept for a node that is down: it has no clients, and the state may be smaller than the log.

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::time::Duration;

use model::order::Order;

use super::Replica;
use super::interface::Command;
use super::limits::LAG_PERIODS;
use crate::Machine;

/// The commands that the order would have discarded, had no follower lacked them.
///
/// Invariant: the slots of `batches` ascend, and follow `discarded`.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Backlog {
    /// The slot up to which the order has discarded commands.
    discarded: u64,
    batches: VecDeque<Batch>,
}

/// Commands that the order discards together.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
struct Batch {
    last_slot: u64,
    weight: u64,
    /// The time of the log at which the batch was released.
    time: u64,
}

/// The limits of a backlog.
#[derive(Clone, Copy)]
struct Allowance {
    weight: u64,
    age: Duration,
}

impl Backlog {
    pub fn is_empty(&self) -> bool {
        self.batches.is_empty()
    }

    fn weight(&self) -> u64 {
        self.batches.iter().map(|batch| batch.weight).sum()
    }

    fn push(&mut self, batch: Batch) {
        let previous = self.batches.back().map_or(self.discarded, |last| last.last_slot);
        assert!(batch.last_slot >= previous, "Batches follow each other.");
        self.batches.push_back(batch);
    }

    /// Drops batches until a follower needs the first one next, within the allowance. A follower
    /// that lacks an earlier batch needs the state anyway, so nothing more is kept for it.
    fn trim(&mut self, followers: &[u64], allowance: Allowance, now: u64) {
        while let Some(&Batch { last_slot, time, .. }) = self.batches.front() {
            let is_needed = followers.iter().any(|slot| (self.discarded..last_slot).contains(slot));
            let age = Duration::from_millis(now.saturating_sub(time));
            if is_needed && age < allowance.age && self.weight() <= allowance.weight {
                return;
            }
            self.batches.pop_front();
            self.discarded = last_slot;
        }
    }
}

impl<M: Machine, O: Order<Command = Command<M::Command>>> Replica<O, M> {
    /// Returns the same replica with another limit for its backlog. With 0, it has none.
    #[cfg(feature = "lab")]
    pub(crate) fn with_lag_weight(self, lag_weight: usize) -> Self {
        Replica { lag_weight, ..self }
    }

    /// Lets the order discard the commands up to a slot, as far as no follower needs them. `weight`
    /// is that of the commands which were not released before.
    pub(super) fn release(&mut self, last_slot: u64, weight: usize) {
        if self.lag_weight == 0 {
            return self.order.discard_up_to(last_slot);
        }
        let time = self.state.time;
        self.backlog.push(Batch { last_slot, weight: weight as u64, time });
        self.trim_backlog(time);
    }

    /// Lets the order discard what no follower needs any longer, at this time of the log.
    pub(super) fn trim_backlog(&mut self, now: u64) {
        let earlier = self.backlog.discarded;
        let followers = self.follower_slots();
        self.backlog.trim(&followers, self.allowance(), now);
        if self.backlog.discarded > earlier {
            self.order.discard_up_to(self.backlog.discarded);
        }
    }

    /// Returns whether this node may keep the command of a slot, because a follower lacks it.
    pub(super) fn may_keep(&self, slot: u64) -> bool {
        self.lag_weight > 0 && self.follower_slots().iter().any(|last| *last < slot)
    }

    /// Returns the last slots of the connected followers that can continue from the log, as far as
    /// the order knows them.
    fn follower_slots(&self) -> Vec<u64> {
        let others = self.connected.iter().filter(|node| *node != self.me);
        let slots = others.map(|node| self.order.last_slot_of(node));
        slots.filter(|slot| *slot > 0 && self.order.base_at(*slot).is_some()).collect()
    }

    /// Returns the limits of the backlog. While the state outweighs it, a transfer costs more.
    fn allowance(&self) -> Allowance {
        Allowance {
            weight: self.state.machine.size().max(self.lag_weight as u64),
            age: self.limits.retry_interval.saturating_mul(LAG_PERIODS),
        }
    }
}
