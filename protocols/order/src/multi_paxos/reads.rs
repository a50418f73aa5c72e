//! Linearizable reads without a slot of their own (PMMC, read-only commands).
//!
//! A leader that has heard from a majority after the read began was not preempted before, so no
//! node had decided anything that it does not know. A state serves the read once it includes
//! everything that the leader has decided, and everything that its scout had found.

use alloc::vec::Vec;

use model::order::Indication;
use model::{NodeId, NodeMap, Out, Value};

use super::{Message, MultiPaxos, Mutant, Role};

/// A read that waits at a leader.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct PendingRead {
    node: NodeId,
    read: u64,
    /// The first round of heartbeats that begins after the read.
    pub(super) round: u64,
}

impl<V: Value> MultiPaxos<V> {
    /// Handles a read of the layer above. If this node knows no leader, the read gets no response,
    /// and the layer above retries it.
    pub(super) fn read(&mut self, read: u64, out: &mut Out<Self>) {
        match self.role {
            Role::Leader(_) => self.queue_reads(self.me(), Vec::from([read])),
            Role::Follower { leader: Some(leader) } => {
                // Harmless to forget: the layer above never reuses the number of a read.
                out.send(leader, Message::Read { ballot: self.ballot, reads: Vec::from([read]) });
            }
            Role::Follower { leader: None } | Role::Candidate(_) => {}
        }
    }

    /// Queues reads for the next round.
    pub(super) fn queue_reads(&mut self, node: NodeId, reads: Vec<u64>) {
        let is_confirmed = self.is_mutant(Mutant::UnconfirmedRead);
        if let Role::Leader(leader) = &mut self.role {
            let round = if is_confirmed { 0 } else { leader.round + 1 };
            leader.reads.extend(reads.into_iter().map(|read| PendingRead { node, read, round }));
        }
    }

    /// Starts a round if a read waits for the next one, and for no earlier one: many reads thus
    /// share a round.
    pub(super) fn confirm_reads(&mut self, out: &mut Out<Self>) {
        let Role::Leader(leader) = &self.role else {
            return;
        };
        let round = leader.round;
        if !leader.reads.is_empty() && leader.reads.iter().all(|read| read.round > round) {
            self.start_round(out);
        }
        self.permit_reads(out);
    }

    /// Asks all acceptors whether this node still leads.
    pub(super) fn start_round(&mut self, out: &mut Out<Self>) {
        let me = self.me();
        let Role::Leader(leader) = &mut self.role else {
            return;
        };
        leader.round += 1;
        leader.replies.insert(me, leader.round);
        let (ballot, round) = (self.ballot, leader.round);
        let decided = if self.is_mutant(Mutant::DecideOnce) { 0 } else { self.decided };
        for node in self.others() {
            // Harmless to forget: a reply only says that its sender had promised no higher ballot.
            out.send(node, Message::Heartbeat { ballot, round, decided });
        }
    }

    /// Follows the leader, and confirms that this node has promised no higher ballot.
    pub(super) fn handle_heartbeat(
        &mut self,
        from: NodeId,
        round: u64,
        decided: u64,
        out: &mut Out<Self>,
    ) {
        self.follow(from, out);
        // Harmless to forget, even together with the ballot: no promise of a higher one had left
        // this node.
        out.send(from, Message::HeartbeatReply { ballot: self.ballot, round });
        self.learn(self.ballot, decided, out);
        self.fetch_missing(from, decided, out);
    }

    /// Counts a reply to a round.
    pub(super) fn count_heartbeat_reply(&mut self, from: NodeId, round: u64, out: &mut Out<Self>) {
        if let Role::Leader(leader) = &mut self.role {
            let last = leader.replies.get_or_default(from);
            *last = round.max(*last);
        }
        self.permit_reads(out);
    }

    /// Permits the reads whose round a majority has confirmed. A reply to a later round counts too.
    fn permit_reads(&mut self, out: &mut Out<Self>) {
        let (me, ballot, quorum) = (self.me(), self.ballot, self.setup.members.majority());
        let ignores_adopted = self.is_mutant(Mutant::ReadBeforeAdopted);
        let Role::Leader(leader) = &mut self.role else {
            return;
        };
        if leader.reads.is_empty() {
            return;
        }
        let adopted = if ignores_adopted { 0 } else { leader.adopted };
        let slot = self.decided.max(adopted);
        let mut rounds: Vec<u64> = leader.replies.values().copied().collect();
        rounds.sort_unstable_by(|a, b| b.cmp(a));
        let confirmed = rounds.get(quorum - 1).copied().unwrap_or(0);
        let mut remote: NodeMap<Vec<u64>> = NodeMap::new();
        for PendingRead { node, read, .. } in
            leader.reads.extract_if(.., |read| read.round <= confirmed)
        {
            match node == me {
                true => out.indicate(Indication::Readable { read, slot }),
                false => remote.get_or_default(node).push(read),
            }
        }
        for (node, reads) in remote {
            // Harmless to forget: a state that has reached the slot will always include it.
            out.send(node, Message::ReadReply { ballot, reads, slot });
        }
    }
}
