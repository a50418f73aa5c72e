//! Requests that change the members and the leader of the simulated store.

use ::model::{NodeId, NodeSet, Random};
use exhibit::parameters;
use protocols_order::lab::draw_change;
use replica::Request;
use simulator::{DrawRequest, Plan, Probes};

use super::StoreRequest;

parameters! {
    /// Whether members change.
    pub struct MemberChanges {
        /// Whether clients of random runs also change the members and hand leadership over.
        changes: bool = false => [true],
    }
}

/// One request in this many changes the members or the leader, if any does.
const RARITY: u64 = 8;

/// The number of rounds of requests after healing that make all nodes members again, for each span
/// in which nodes must make progress. A leader that was not elected yet misses the first ones.
const ROUNDS: u64 = 30;

/// The part of that span in which quiet runs have these requests, in rounds. Later there must be
/// nothing left to do.
const QUIET_ROUNDS: u64 = 12;

impl MemberChanges {
    /// Returns the change with this number, if it is one.
    pub(super) fn draw(
        &self,
        nodes: usize,
        count: u64,
        random: &mut Random,
    ) -> Option<StoreRequest> {
        use ::model::order::Request::{Change, Transfer};
        if !self.changes || !count.is_multiple_of(RARITY) {
            return None;
        }
        match draw_change::<()>(nodes, count, random) {
            Change { voters, learners } => Some(Request::Change { voters, learners }),
            Transfer(node) => Some(Request::Transfer(node)),
            _ => None,
        }
    }
}

/// The administrator of one run, who changes the members. After faults have healed, it makes all
/// nodes members again, because all of them must make progress.
pub(super) struct Administrator<'a> {
    draw: DrawRequest<'a, StoreRequest>,
    is_quiet: bool,
    /// The time between two rounds of requests after healing.
    pause: u64,
    /// The time of the next request after healing, if there is one, and the nodes of its round that
    /// have not received it.
    next: Option<u64>,
    remaining: NodeSet,
    core: NodeSet,
    round: u64,
}

impl<'a> Administrator<'a> {
    pub fn new(plan: &Plan, draw: DrawRequest<'a, StoreRequest>) -> Administrator<'a> {
        let mut administrator = Administrator {
            draw,
            is_quiet: plan.quiet,
            pause: (plan.settle / ROUNDS).max(1),
            next: None,
            remaining: NodeSet::EMPTY,
            core: NodeSet::EMPTY,
            round: 0,
        };
        // A lasting fault begins only some time after the healing, and must find all members.
        administrator.healed(plan.heal, plan.core);
        administrator
    }

    /// Returns the change with this number, if it is one.
    pub fn change(&self, node: NodeId, count: u64) -> Option<StoreRequest> {
        let request = count.is_multiple_of(RARITY).then(|| (self.draw)(node, count)).flatten();
        request.filter(|request| matches!(request, Request::Change { .. } | Request::Transfer(_)))
    }

    pub fn healed(&mut self, now: u64, core: NodeSet) {
        let has_changes = self.change(NodeId(0), Probes::FIRST).is_some();
        (self.core, self.remaining) = (core, core);
        self.next = has_changes.then_some(now + self.pause);
    }

    /// Returns the time of the next request after healing.
    pub fn next(&self) -> Option<u64> {
        self.next
    }

    /// Returns the next request after healing that is due. Only the leader follows it.
    pub fn due(&mut self, now: u64) -> Option<(NodeId, StoreRequest)> {
        let at = self.next.filter(|at| *at <= now)?;
        if let Some(node) = self.remaining.iter().next() {
            self.remaining.remove(node);
            return Some((node, self.change(node, Probes::FIRST)?));
        }
        self.remaining = self.core;
        self.round += 1;
        let is_late = self.is_quiet && self.round % ROUNDS >= QUIET_ROUNDS;
        let skipped = if is_late { ROUNDS - self.round % ROUNDS } else { 0 };
        self.round += skipped;
        self.next = Some(at + (1 + skipped) * self.pause);
        None
    }
}
