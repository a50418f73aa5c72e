//! Makes sure that the first home of a key knows of a second coordinator.
//!
//! An increment undoes the resets that it has missed, unless they say that a second coordinator
//! may exist. So a second coordinator increments only after the first home has answered it, or has
//! been out of its reach for longer than that home takes to notice a silence.

use alloc::vec::Vec;

use dynamo_types::commands;
use model::{NodeId, Out};

use super::Node;
use super::operation::{Operation, Step};
use crate::key::Key;

/// The ticks of silence after which a member may soon suspect this node, which takes about ten.
const OVERDUE_TICKS: u32 = 3;

/// The ticks after which a lost member has noticed that. It may have heard one more heartbeat, and
/// a reset that has begun before takes up to a tick.
const NOTICED_TICKS: u32 = OVERDUE_TICKS + 2;

/// The ticks for which a rival may still write after its last sign. Its answers then are too old.
const RIVAL_TICKS: u64 = 6;

impl Node {
    /// Returns whether another node may coordinate the key of an operation.
    pub(super) fn is_contested(&self, operation: &Operation, out: &Out<Self>) -> bool {
        self.may_have_rival(&operation.request.key, out)
            || operation.asked.iter().any(|(_, vote)| vote.is_none())
    }

    /// Returns whether another node may coordinate a key, as far as the members show.
    pub(super) fn may_have_rival(&self, key: &Key, out: &Out<Self>) -> bool {
        let homes = self.ring.homes(self.partition(key.place()));
        homes.first() != Some(&self.me)
            || !homes.iter().all(|home| self.can_reach(*home))
            || self.has_doubtful_home(key, out)
    }

    /// Returns whether another home may suspect this node although that reaches it.
    pub(super) fn has_doubtful_home(&self, key: &Key, out: &Out<Self>) -> bool {
        let is_recent = |tick: Option<u64>| tick.is_some_and(|it| self.ticks <= it + RIVAL_TICKS);
        let has_just_returned = |node: NodeId| {
            self.can_reach(node) && is_recent(self.peers.get(&node).and_then(|it| it.missed_at))
        };
        let homes = self.ring.homes(self.partition(key.place()));
        is_recent(self.rival_tick)
            || homes.iter().any(|home| self.is_overdue(*home, out) || has_just_returned(*home))
    }

    /// Returns whether a member is silent, but not yet suspected.
    pub(super) fn is_overdue(&self, node: NodeId, out: &Out<Self>) -> bool {
        let clock = self.peers.get(&node).and_then(|peer| peer.clock);
        let is_silent =
            clock.is_some_and(|it| it.age(out.now()) > OVERDUE_TICKS * self.settings.tick);
        self.can_reach(node) && (is_silent || self.unanswered_ticks(node) > OVERDUE_TICKS.into())
    }

    /// Notes the members that may not hear this node.
    pub(super) fn tick_rivals(&mut self, out: &Out<Self>) {
        let is_missed = |node: &NodeId| !self.can_reach(*node) || self.is_overdue(*node, out);
        for node in Vec::from_iter(self.peers.keys().copied().filter(is_missed)) {
            self.peers.entry(node).and_modify(|peer| peer.missed_at = Some(self.ticks));
        }
    }

    /// Notes that another node reads a key as its coordinator.
    pub(super) fn note_coordinator(&mut self, key: &Key) {
        if self.ring.homes(self.partition(key.place())).first() == Some(&self.me) {
            self.rival_tick = Some(self.ticks);
        }
    }

    /// Returns the step that an increment must take before the first home can know of it.
    pub(super) fn step_to_be_known(&self, operation: &Operation, out: &Out<Self>) -> Option<Step> {
        let request = &operation.request;
        let first = *self.ring.homes(self.partition(request.place())).first()?;
        let reached_at = self.peers.get(&first)?.reached_at?;
        if operation.has_answer(first)
            || !request.action.commands().iter().any(|words| commands::is_increment(words))
            || !self.is_majority_write(operation, false)
        {
            return None;
        }
        let noticed_at = reached_at + NOTICED_TICKS * self.settings.tick;
        if noticed_at < operation.asked_at {
            None
        } else if noticed_at < out.now() {
            Some(Step::Reread)
        } else if self.can_reach(first) && !operation.has_asked(first) {
            Some(Step::Ask([first].into()))
        } else {
            Some(Step::Ask([].into()))
        }
    }

    /// Returns whether a rival may have appeared while a reset that knew of none was on its way.
    pub(super) fn may_be_missed(&self, operation: &Operation, out: &Out<Self>) -> bool {
        operation.reset_at.is_some_and(|time| time + self.settings.tick < out.now())
            && !operation.expects_rival
            && self.may_have_rival(&operation.request.key, out)
    }
}
