//! Decides which outage markers a write leaves.
//!
//! An increment undoes an abandoned reset of its counter, but adds to an acknowledged one. An
//! acknowledged reset is missed only while the key has two coordinators, so it then says so.
//!
//! So after `SET k 10`, an abandoned `SET k 50`, a failover and `INCR k`, the counter ends at 51
//! or 11. If 4 s pass before the increment, it is 11. A write of several fields of a hash is never
//! dropped. If it gives the field a value that is no number, or the field's earlier reset was
//! dropped, the `HINCRBY` then acts like an `HSET` of its reply.
//!
//! While a member is down, a counter takes a few hundred bytes more, and about 150 for each fault
//! that its coordinator notices.
//!
//! Tombstones then take about 400 bytes for each key, and 75 for each member of a collection. So
//! one write can remove at most about 400,000 members, unless it deletes the key.

use bytes::Bytes;
use dynamo_types::{Edit, Field, Kind, Object, Version, commands};
use model::{NodeId, Out};

use super::coordinator::OPERATION_TICKS;
use super::operation::Operation;
use super::{Mutant, Node};
use crate::key::Key;
use crate::request::{Consistency, Quorum, Request};

/// The ticks of silence after which a member may soon suspect this node, which takes about ten.
const OVERDUE_TICKS: u32 = 3;

/// The ticks after which a write without acknowledgements may be stranded. One is a whole tick.
const LATE_TICKS: u64 = 2;

/// What a write assumes about other coordinators of its key.
#[derive(Clone, Copy, Default)]
pub(super) struct Outage {
    /// Whether one may have a write that this node lacks.
    pub is_possible: bool,
    leaves_markers: bool,
    is_witness: bool,
    follows_fences: bool,
    /// The microseconds for which one may miss this write although it is acknowledged.
    reset_micros: Option<u64>,
    /// The time up to which the increments of this node may be abandoned.
    fault_time: Option<u64>,
    /// The time up to which this node has the resets that two nodes have acknowledged.
    seen_time: u64,
}

/// Finds the increments that an abandoned reset could erase.
#[derive(Clone, Copy)]
pub(super) struct IncrementCheck {
    /// The time after which a fence counts.
    since: u64,
    is_majority: bool,
}

impl IncrementCheck {
    pub fn refuses(self, words: &[Bytes], object: &Object) -> bool {
        commands::may_split_write(words, object, self.since)
            || (!self.is_majority && commands::may_lose_increment(words, object))
    }
}

impl Outage {
    pub fn expects_rival(self) -> bool {
        self.reset_micros.is_some()
    }

    pub fn enable_markers(self, edit: &mut Edit<'_>, knows_key: bool) {
        if self.leaves_markers {
            edit.enable_outage_markers(self.is_witness);
        }
        if self.follows_fences {
            edit.follow_fences(knows_key);
        }
        if let Some(micros) = self.reset_micros {
            edit.enable_reset_marker(micros);
        }
        if let Some(time) = self.fault_time {
            edit.enable_subtotals(time);
            edit.expect_resets_after(self.seen_time);
        }
    }
}

impl Node {
    /// Returns what an operation assumes once it has read.
    pub(super) fn outage(&self, operation: &Operation, out: &Out<Self>) -> Outage {
        let primaries = self.ring.primaries(self.partition(operation.request.place()));
        let is_contested = primaries.first() != Some(&self.me)
            || !primaries.iter().all(|primary| self.can_reach(*primary))
            || self.has_overdue_primary(&operation.request.key, out)
            || self.has_rival(&operation.request.key)
            || operation.asked.iter().any(|(_, vote)| vote.is_none());
        let mut outage =
            Outage { is_possible: is_contested || !self.is_drained(), ..Outage::default() };
        if matches!(self.mutant, Some(Mutant::NoFences | Mutant::NoTombstones)) {
            return outage;
        }
        if operation.origin.is_none() {
            // The deletion of an expired counter ends the increments that it has missed.
            outage.reset_micros = outage.is_possible.then_some(u64::MAX);
            return outage;
        }
        let may_be_stranded = outage.is_possible
            || self.late_keys.contains(&operation.request.key)
            || self.adds_to_stranded_write(&operation.request);
        if may_be_stranded && !self.is(Mutant::NoSubtotals) {
            outage.fault_time = Some(self.fault_time);
            outage.seen_time =
                self.fetched_time().saturating_sub(OPERATION_TICKS * self.tick_micros());
        }
        outage.follows_fences = outage.is_possible
            && (operation.is_majority || self.asks_for_majorities(operation.request.consistency));
        if operation.is_majority {
            outage.leaves_markers = outage.is_possible;
            outage.is_witness = !primaries.first().is_some_and(|it| operation.has_answer(*it));
            outage.reset_micros = is_contested.then(|| OPERATION_TICKS * self.tick_micros());
        } else {
            outage.reset_micros = Some(u64::MAX);
        }
        outage
    }

    /// Returns whether a request adds to a write from before the last fault that a primary may
    /// lack. This node can have caught up with the others before they have caught up with it.
    fn adds_to_stranded_write(&self, Request { key, action, .. }: &Request) -> bool {
        let Some(replica) = self.store.replica(key.place()) else { return false };
        let Some(slot) = replica.slot(key) else { return false };
        let is_stranded = |version: &Version| {
            version.stamp.time <= self.fault_time
                && replica.header().seen.contains(version.dot)
                && !self.stable_writes(key).contains(version.dot)
        };
        action.commands().iter().any(|it| commands::adds_to_write(it, &slot.object, is_stranded))
    }

    /// Notes a fault as soon as a message is overdue. An origin may give up on this node before
    /// this node suspects anyone.
    pub(super) fn tick_faults(&mut self, out: &Out<Self>) {
        let overdue = self.peers.keys().filter(|node| self.is_overdue(**node, out)).count();
        let mut is_new_fault = overdue > self.overdue_members;
        self.overdue_members = overdue;
        self.late_keys.clear();
        for operation in self.operations.values() {
            let age = operation.written_at.map_or(0, |tick| self.ticks - tick);
            is_new_fault |= age == LATE_TICKS;
            if age >= LATE_TICKS {
                self.late_keys.insert(operation.request.key.clone());
            }
        }
        if is_new_fault {
            self.fault_time = self.store.clock();
        }
        if self.is_drained() {
            self.drained_time = self.store.clock();
        }
    }

    /// Returns whether an abandoned reset could erase an increment. Without a majority no witness
    /// may restore the counter, because an acknowledged reset would look the same. Nor may a
    /// witness undo a write for one field of a hash, if that has changed others.
    pub(super) fn may_lose_increment(&self, operation: &Operation, outage: Outage) -> bool {
        let Some(check) = self.increment_check(operation, outage) else { return false };
        let request = &operation.request;
        let Some(object) = self.store.get(&request.key).0 else { return false };
        request.action.commands().iter().any(|words| check.refuses(words, object))
    }

    /// Returns the check of [`Node::may_lose_increment`], unless no increment is at risk.
    pub(super) fn increment_check(
        &self,
        operation: &Operation,
        outage: Outage,
    ) -> Option<IncrementCheck> {
        // This node has fetched the writes with earlier fences. It may notice an outage late.
        let since = self.drained_time.saturating_sub(OPERATION_TICKS * self.tick_micros());
        outage
            .follows_fences
            .then_some(IncrementCheck { since, is_majority: operation.is_majority })
    }

    /// Returns whether R and W are majorities. Lower ones choose availability over order.
    pub(super) fn asks_for_majorities(&self, consistency: Consistency) -> bool {
        let (read, write) = self.quorums(consistency);
        read.min(write) >= self.majority() && consistency.quorum != Quorum::Linearizable
    }

    /// Returns whether a `SET` must read first, to find out if another primary increments its key.
    pub(super) fn may_share_counter(&self, key: &Key, out: &Out<Self>) -> bool {
        (self.has_overdue_primary(key, out) || self.has_rival(key))
            && self.store.get(key).0.is_some_and(|it| it.is_counter(&Field::first(Kind::String)))
    }

    /// Returns whether another primary may suspect this node already, and so coordinate the key.
    fn has_overdue_primary(&self, key: &Key, out: &Out<Self>) -> bool {
        let primaries = self.ring.primaries(self.partition(key.place()));
        primaries.iter().any(|it| self.is_overdue(*it, out))
    }

    /// Returns whether a member is silent, but not yet suspected.
    fn is_overdue(&self, node: NodeId, out: &Out<Self>) -> bool {
        let clock = self.peers.get(&node).and_then(|peer| peer.clock);
        let is_silent =
            clock.is_some_and(|it| it.age(out.now()) > OVERDUE_TICKS * self.settings.tick);
        self.can_reach(node) && (is_silent || self.unanswered_ticks(node) > OVERDUE_TICKS.into())
    }
}
