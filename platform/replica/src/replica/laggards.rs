//! The further commands that a replica keeps for followers that lag behind.
//!
//! Every node keeps its latest commands (`KEPT_WEIGHT`). Under large writes, a follower that pauses
//! for a fraction of a second lacks more than that. It would then fetch the whole state, which can
//! take longer than its clients wait, and their pending updates would have no known result. So for
//! a few seconds a node keeps more, in two cases:
//! - A leader keeps what a connected follower lacks. A node that is down has no clients.
//! - A member of Raft or Zab keeps a share of the state's size. It may be the next leader, but does
//!   not know what the others lack. A larger state takes longer to fetch, and so is worth more.
//!
//! A higher limit for all nodes would do the same, but would cost that memory all the time.

use alloc::collections::VecDeque;
use core::ops::Range;

use model::Moment;
use model::order::Order;

use super::Replica;
use super::interface::Command;
use super::limits::{LAG_PERIODS, SPARE_COMMANDS, SPARE_DIVISOR};
use crate::Machine;

/// The commands that the order would have discarded, if no follower could lack them.
///
/// Invariant: the slots of `batches` ascend.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Backlog {
    batches: VecDeque<Batch>,
    /// The total weight of `batches`.
    weight: u64,
}

/// Commands that the order discards together.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
struct Batch {
    last_slot: u64,
    weight: u64,
    /// The time at which the batch is discarded, unless a transfer needs it.
    deadline: Moment,
}

impl Backlog {
    pub fn is_empty(&self) -> bool {
        self.batches.is_empty()
    }

    fn push(&mut self, batch: Batch) {
        let previous = self.batches.back().map_or(0, |last| last.last_slot);
        assert!(batch.last_slot >= previous, "Batches follow each other.");
        self.weight += batch.weight;
        self.batches.push_back(batch);
    }

    fn pop(&mut self) {
        let batch = self.batches.pop_front().expect("The caller has seen the first batch.");
        self.weight -= batch.weight;
    }
}

impl<M: Machine, O: Order<Command = Command<M::Command>>> Replica<O, M> {
    /// Returns the same replica with another limit for its backlog. With 0, it has none.
    #[cfg(feature = "lab")]
    pub(crate) fn with_lag_weight(self, lag_weight: usize) -> Self {
        Replica { lag_weight, ..self }
    }

    /// Lets the order discard the commands up to a slot, as far as no follower may need them.
    /// `weight` is that of the commands which were not released before.
    pub(super) fn release(&mut self, last_slot: u64, weight: usize, now: Moment) {
        if self.lag_weight == 0 {
            return self.order.discard_up_to(last_slot);
        }
        let deadline = now + self.limits.retry_interval.saturating_mul(LAG_PERIODS);
        self.backlog.push(Batch { last_slot, weight: weight as u64, deadline });
        self.trim_backlog(now);
    }

    /// Lets the order discard the batches that are too old, or that no follower may need.
    pub(super) fn trim_backlog(&mut self, now: Moment) {
        // The order discards once, because each call moves the rest of its log.
        let mut discarded = 0;
        while let Some(&Batch { last_slot, deadline, .. }) = self.backlog.batches.front() {
            let is_wanted = now < deadline && self.may_keep(discarded..last_slot);
            if is_wanted || self.is_held_for_transfer(last_slot) {
                break;
            }
            self.backlog.pop();
            discarded = last_slot;
        }
        if discarded > 0 {
            self.order.discard_up_to(discarded);
        }
    }

    /// Returns whether the backlog may keep the commands after some slots, because they are few or
    /// a follower's log ends there. While the state outweighs them, a transfer costs more.
    pub(super) fn may_keep(&self, slots: Range<u64>) -> bool {
        let limit = self.state.machine.size().max(self.lag_weight as u64);
        self.is_spare(slots.end) || (self.backlog.weight <= limit && self.has_follower_at(slots))
    }

    /// Returns whether a node fetches a state that lacks the command of this slot.
    pub(super) fn is_held_for_transfer(&self, slot: u64) -> bool {
        self.transfers.held_after().is_some_and(|fetched| fetched < slot)
    }

    /// Returns whether this node keeps a slot and the later ones in case it leads others. That
    /// excludes Multi-Paxos, in which a node that lags can then win, and proposes them all at once.
    fn is_spare(&self, slot: u64) -> bool {
        self.has_state
            && self.state.slot.saturating_sub(slot) <= SPARE_COMMANDS
            && self.backlog.weight <= self.state.machine.size() / SPARE_DIVISOR
            && self.order.configurations().is_some_and(|it| it.named.len() > 1)
    }

    /// Returns whether the log of a connected follower is known to end at one of these slots, and
    /// can continue from that of this node.
    fn has_follower_at(&self, slots: Range<u64>) -> bool {
        let others = self.connected.iter().filter(|node| *node != self.me);
        others
            .map(|node| self.order.last_slot_of(node))
            .any(|last| last > 0 && slots.contains(&last) && self.order.base_at(last).is_some())
    }
}
