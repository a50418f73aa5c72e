//! Phase 1: a scout collects the promises of a majority, and its node becomes the leader.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::mem;

use model::{NodeId, NodeSet, Out, Value};

use super::commander::Leader;
use super::{MAX_UNDECIDED, Message, MultiPaxos, Mutant, Pvalue, Role, Timer};

/// The state of a scout.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct Scout<V> {
    /// The acceptors that have promised.
    pub(super) promises: NodeSet,
    /// For each slot, the pvalue with the highest ballot among those that they report: the paper's
    /// `pmax`.
    pub(super) accepted: BTreeMap<u64, Pvalue<V>>,
}

impl<V: Value> MultiPaxos<V> {
    /// Begins the next ballot of this node (PMMC, Leader: `spawn(Scout(…))`).
    pub(super) fn send_scout(&mut self, out: &mut Out<Self>) {
        self.set_scout_timer(out);
        let Some(ballot) = self.ballot.next(self.me(), self.ballot_owners()) else {
            return; // A faulty peer has used up the numbers, and no ballot may be led twice.
        };
        self.enter_ballot(ballot, out);
        let accepted = self.accepted_after(self.decided).into_iter().collect();
        self.role = Role::Candidate(Scout { promises: NodeSet::EMPTY, accepted });
        let decided = self.decided;
        for node in self.others() {
            // Durable: a node that forgot the ballot could lead it again, with other commands.
            out.send_durable(node, Message::P1a { ballot, decided });
        }
        out.send_durable(self.me(), Message::P1b { ballot, accepted: Vec::new() });
    }

    /// Asks another node to take over, if this node leads. Its scout preempts this node.
    pub(super) fn transfer_to(&self, successor: NodeId, out: &mut Out<Self>) {
        if matches!(self.role, Role::Leader(_)) && successor != self.me() {
            // Harmless to forget: a scout is always safe.
            out.send(successor, Message::TakeOver { ballot: self.ballot });
        }
    }

    /// Returns whether a scout gets no report because its node lacks too much: commands that this
    /// one has discarded, or more than one message can carry. That node must catch up first. The
    /// most advanced node of a majority lacks only undecided commands, so some node can always
    /// lead.
    pub(super) fn lacks_too_much(&self, decided: u64) -> bool {
        let later = self.accepted.range(decided.saturating_add(1)..);
        let weight: usize = later.map(|(_, pvalue)| self.setup.weight(&pvalue.command)).sum();
        decided < self.base || weight > self.setup.report_weight
    }

    /// Promises to accept nothing below the ballot (PMMC, Acceptor: `p1a`).
    pub(super) fn promise(&mut self, from: NodeId, decided: u64, out: &mut Out<Self>) {
        self.set_scout_timer(out);
        let accepted = self.accepted_after(decided);
        out.send_durable(from, Message::P1b { ballot: self.ballot, accepted });
    }

    /// Returns what this node has accepted after a slot.
    fn accepted_after(&self, slot: u64) -> Vec<(u64, Pvalue<V>)> {
        let later = self.accepted.range(slot.saturating_add(1)..);
        later.map(|(slot, pvalue)| (*slot, pvalue.clone())).collect()
    }

    /// Counts a promise (PMMC, Scout: `p1b`). Any two majorities share an acceptor, so a
    /// majority of promises reports every command that may have been decided in a lower ballot.
    pub(super) fn count_promise(
        &mut self,
        from: NodeId,
        accepted: Vec<(u64, Pvalue<V>)>,
        out: &mut Out<Self>,
    ) {
        let quorum = self.quorum(Mutant::FewerPromises);
        let takes_lowest = self.is_mutant(Mutant::LowestBallot);
        let Role::Candidate(scout) = &mut self.role else {
            return;
        };
        scout.promises.insert(from);
        for (slot, pvalue) in accepted {
            let is_better = |other: &Pvalue<V>| match takes_lowest {
                true => pvalue.ballot < other.ballot,
                false => pvalue.ballot > other.ballot,
            };
            if scout.accepted.get(&slot).is_none_or(is_better) {
                scout.accepted.insert(slot, pvalue);
            }
        }
        if scout.promises.len() >= quorum {
            let accepted = mem::take(&mut scout.accepted);
            self.lead(accepted, out);
        }
    }

    /// Becomes the leader of the ballot (PMMC, Leader: `adopted`). Proposes again what the scout
    /// has found, and a no-op in every gap: a later command waits for the slots before it, and no
    /// other node would fill them.
    fn lead(&mut self, mut accepted: BTreeMap<u64, Pvalue<V>>, out: &mut Out<Self>) {
        let first = self.decided + 1;
        let mut accepted = accepted.split_off(&first);
        let adopted = accepted.last_key_value().map_or(self.decided, |(slot, _)| *slot);
        // A majority reports every decided slot, and a leader leaves few others undecided. So only
        // a faulty peer reports a slot after more gaps.
        let gaps = adopted - self.decided - accepted.len() as u64;
        if gaps > MAX_UNDECIDED as u64 {
            self.role = Role::Follower { leader: None };
            return;
        }
        self.backoff.note_leader();
        self.role = Role::Leader(Leader::new(self.decided, adopted));
        self.report_leader(Some(self.me()), out);
        if self.is_mutant(Mutant::LeaveGaps) {
            for (slot, pvalue) in accepted {
                self.command(slot, Vec::from([pvalue.command]), out);
            }
        } else {
            let slots = first..=adopted;
            let commands = slots.map(|slot| accepted.remove(&slot).and_then(|found| found.command));
            self.command(first, commands.collect(), out);
        }
        out.cancel(Timer::Scout);
        self.send_heartbeats(out);
    }
}
