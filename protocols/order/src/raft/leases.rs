//! Leases: linearizable reads without a round of messages (Ongaro's thesis, §6.4.1).
//!
//! With pre-votes, a node that has heard from its leader refuses to vote for the shortest election
//! timeout. So once a quorum has replied to a heartbeat, no other node can lead until that time has
//! passed since the heartbeat was sent. Until then, the leader permits reads at once.
//!
//! Assumption: no clock runs more than a tenth faster or slower than real time. The lease takes
//! three quarters of the timeout, which is less than 0.9 / 1.1. Pauses do no harm if a driver reads
//! the clock after it has received the request. But a clock that jumps back, or that a hypervisor
//! stops, makes a lease too long, and a read stale. So leases are an option.
//!
//! Three events could cut a promise short:
//! - A voter restarts and has forgotten its promise. So it promises again when it starts.
//! - The leader asks another node to take over, and voters make an exception. So this leader uses
//!   no lease for the rest of its term.
//! - The members change, and the quorum that has replied is none of the new ones. So the lease ends
//!   when the leader appends the change.

use alloc::collections::VecDeque;
use core::time::Duration;

use model::{Moment, Value};
use serde::{Deserialize, Serialize};

use super::{Mutant, Raft, Role};

/// How a node treats leases.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Leases {
    /// It promises nothing.
    Ignored,
    /// It keeps its promises, so that other nodes may use leases.
    Respected,
    /// It also uses a lease when it leads. All others must at least respect it.
    Used,
}

/// The lease of a leader.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub(super) struct Lease {
    /// The heartbeats to which no quorum has replied yet, with the time at which each was sent.
    pub(super) rounds: VecDeque<(u64, Moment)>,
    pub(super) until: Moment,
    pub(super) is_waived: bool,
}

impl Lease {
    /// Notes that a round of heartbeats begins.
    pub fn begin(&mut self, round: u64, now: Moment) {
        self.rounds.push_back((round, now));
    }

    /// Extends the lease, because a quorum has replied to a round or to a later one.
    pub fn extend(&mut self, round: u64, length: Duration) {
        while let Some(&(confirmed, sent)) = self.rounds.front()
            && confirmed <= round
        {
            self.rounds.pop_front();
            self.until = sent + length;
        }
    }

    /// Ends the lease. Later rounds begin another one.
    pub fn end(&mut self) {
        self.until = Moment::ZERO;
    }

    /// Ends the lease for the rest of the term.
    pub fn waive(&mut self) {
        self.is_waived = true;
    }
}

impl<V: Value> Raft<V> {
    /// Promises to vote for nobody until the shortest election timeout is over.
    pub(super) fn promise_silence(&mut self, now: Moment) {
        if self.setup.leases != Leases::Ignored {
            self.silent_until = now + self.setup.election_timeout.start;
        }
    }

    /// Returns whether such a promise still holds.
    pub(super) fn has_promised_silence(&self, now: Moment) -> bool {
        now < self.silent_until
    }

    pub(super) fn uses_leases(&self) -> bool {
        self.setup.leases == Leases::Used
    }

    /// Returns the length of a lease.
    pub(super) fn lease_length(&self) -> Duration {
        self.setup.election_timeout.start * 3 / 4
    }

    /// Returns whether this node is certainly the only leader.
    pub(super) fn has_lease(&self, now: Moment) -> bool {
        let Role::Leader(leader) = &self.role else {
            return false;
        };
        let Lease { until, is_waived, .. } = leader.lease;
        let is_valid =
            now < until || (self.is_mutant(Mutant::EndlessLease) && until > Moment::ZERO);
        self.uses_leases() && is_valid && !is_waived
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use model::{Choices, Effect, NodeId, Out, Process, Random};

    use super::super::{Message, Position, Record, Setup};
    use super::*;

    fn millis(millis: u64) -> Moment {
        Moment::ZERO + Duration::from_millis(millis)
    }

    /// Runs a handler at a time, and returns the messages that the node sends.
    fn at(
        now: Moment,
        node: &mut Raft<u64>,
        run: impl FnOnce(&mut Raft<u64>, &mut Out<Raft<u64>>),
    ) -> Vec<Message<u64>> {
        let mut out = Out::new(Choices::Seeded(Random::child(1, "choices")));
        out.set_now(now);
        run(node, &mut out);
        let messages = out.drain().filter_map(|effect| match effect {
            Effect::Send(_, message) | Effect::SendDurable(_, message) => Some(message),
            _ => None,
        });
        messages.collect()
    }

    #[test]
    fn a_restarted_node_keeps_a_promise_that_it_has_forgotten() {
        let setup = Setup { has_pre_vote: true, ..Setup::new(NodeId(0), 3) };
        let (timeout, last) = (setup.election_timeout.start, Position { index: 0, term: 0 });
        let mut node = Raft::new(Setup { leases: Leases::Respected, ..setup });
        node.recover(Record::Term { term: 1, vote: None });
        let start = millis(7);
        at(start, &mut node, |node, out| node.start(out));
        let ask = |term, is_transfer| Message::RequestVote { term, last, is_transfer };
        let mut votes = |now, request: Message<u64>| {
            !at(now, &mut node, |node, out| node.message(NodeId(1), request, out)).is_empty()
        };
        assert!(!votes(start, ask(2, false)), "The last leader may still rely on its silence.");
        assert!(votes(start, ask(3, true)), "The leader itself has asked for this election.");
        assert!(!votes(start + (timeout - Duration::from_millis(1)), ask(4, false)));
        assert!(votes(start + timeout, ask(4, false)));
    }

    #[test]
    fn a_lease_begins_when_the_heartbeat_was_sent() {
        let (length, mut lease) = (Duration::from_millis(100), Lease::default());
        lease.begin(1, millis(10));
        lease.begin(2, millis(50));
        lease.extend(0, length);
        assert_eq!(lease.until, Moment::ZERO);
        lease.extend(1, length);
        assert_eq!(lease.until, millis(110));
        lease.extend(3, length);
        assert_eq!(lease.until, millis(150));
    }
}
