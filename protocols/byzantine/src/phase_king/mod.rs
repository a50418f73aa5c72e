//! Phase King: Byzantine agreement between two values with short messages (Berman, Garay and Perry,
//! "Towards Optimal Distributed Consensus", 1989; the simple form for `n > 4f`).
//!
//! There are `f + 1` phases of two rounds, and each phase has a different king:
//! 1. Every node sends its value to all nodes and counts the values that it receives.
//! 2. The king sends the value that it counted most often. A node that counted more than `n/2 + f`
//!    equal values keeps that value; every other node adopts the king's.
//!
//! Why it is safe: at least one of the `f + 1` kings is correct. If a node keeps a value in that
//! king's phase, it counted that value from more than `n/2` correct nodes, so the king counted it
//! most often, too. Hence all correct nodes end the phase with the same value. In each later phase
//! a correct node counts it at least `n - f` times, which is more than `n/2 + f` because `n > 4f`.
//! So it keeps the value, whatever the king sends.
//!
//! Cost: (f+1)(n-1)(n+1) messages of one bit and a phase number, and 2(f+1) rounds.
//!
//! Model: synchronous, perfect links that show the true sender, at most `f < n/4` Byzantine nodes.
//! Correct nodes do not crash, so plain `send` is enough for every message. Quorums: more than
//! `n/2 + f` equal values, and the `n - f` correct nodes.
//!
//! A timer separates the rounds. A message belongs to the round in which it was sent; it may arrive
//! shortly before its receiver begins that round. A node that has no proposal when the timer first
//! fires does not take part.
//!
//! Left out: the form for `n > 3f`, with three rounds per phase.

mod checks;
#[cfg(feature = "lab")]
pub(crate) mod exhibit;

use alloc::collections::BTreeMap;
use alloc::sync::Arc;
use core::fmt::{self, Display};
use core::time::Duration;

use model::{Never, NodeId, NodeMap, NodeSet, Out, Process, named};
use protocols_consensus::{Decide, Propose};
use serde::{Deserialize, Serialize};

use super::RoundEnds;

/// A message of one round.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the comment of a variant explains its fields")]
pub enum Message {
    /// First round of a phase: the sender's value.
    Value { phase: u32, value: bool },
    /// Second round of a phase: the value that the king counted most often.
    King { phase: u32, value: bool },
}

/// The configuration of a node.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Setup {
    /// This node.
    pub me: NodeId,
    /// All nodes, this one among them.
    pub members: NodeSet,
    /// `f`: the number of nodes that may be Byzantine. The protocol is safe if `n > 4f`.
    pub max_faulty: usize,
    /// The duration of a round. It must exceed the delay of a message plus the differences between
    /// the nodes' starts.
    pub round: Duration,
    /// A deliberate bug, for testing the tools that must catch it.
    pub mutant: Option<Mutant>,
}

/// One node of the protocol.
///
/// Invariants: `received` holds values of the current and the next round only. `value` changes only
/// at the end of a phase.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct PhaseKing {
    setup: Arc<Setup>,
    /// The current round, counted from 1, with two rounds per phase; 0 before the first.
    round: u32,
    /// This node's value, once a client has requested a proposal.
    value: Option<bool>,
    /// The value that this node counted most often in this phase, and its count.
    counted: (bool, usize),
    /// The values received for the current and the next round, by sender.
    received: BTreeMap<u32, NodeMap<bool>>,
}

impl Process for PhaseKing {
    type Request = Propose<bool>;
    type Indication = Decide<bool>;
    type Message = Message;
    type Timer = RoundEnds;
    type Record = Never;

    fn start(&mut self, out: &mut Out<Self>) {
        out.set(RoundEnds, self.setup.round..self.setup.round);
    }

    fn request(&mut self, Propose(value): Propose<bool>, _: &mut Out<Self>) {
        if self.round == 0 {
            self.value.get_or_insert(value);
        }
    }

    fn message(&mut self, from: NodeId, message: Message, _: &mut Out<Self>) {
        let (round, value) = match message {
            // Phases are counted from 1, so only a Byzantine node sends this. It would be stored
            // under round 0 and never removed.
            Message::Value { phase: 0, .. } | Message::King { phase: 0, .. } => return,
            Message::Value { phase, value } => (first_round(phase), value),
            Message::King { phase, value } if self.accepts_king(from, phase) => {
                (first_round(phase).saturating_add(1), value)
            }
            // The sender is not the king of this phase.
            Message::King { .. } => return,
        };
        if round == self.round || round == self.round + 1 {
            // A correct node sends one value per round. Of a Byzantine node, the first one counts.
            self.received.entry(round).or_default().get_or_insert_with(from, || value);
        }
    }

    fn timer(&mut self, RoundEnds: RoundEnds, out: &mut Out<Self>) {
        let Some(value) = self.value else {
            // A node without a proposal does not take part: it skips all rounds.
            self.round = 2 * self.phases() + 1;
            return self.received.clear();
        };
        match self.round {
            0 => {}
            round if round % 2 == 1 => self.count_values(),
            _ => self.value = Some(self.end_phase(value)),
        }
        self.begin_next_round(out);
    }
}

impl PhaseKing {
    /// Returns a node that has not started.
    pub fn new(setup: Setup) -> PhaseKing {
        assert!(setup.members.contains(setup.me), "The node must be a member of its cluster.");
        assert!(setup.max_faulty < setup.members.len(), "Each of f + 1 phases has its own king.");
        PhaseKing {
            setup: Arc::new(setup),
            round: 0,
            value: None,
            counted: (false, 0),
            received: BTreeMap::new(),
        }
    }

    /// Returns the current round, counted from 1, with two rounds per phase; 0 before the first.
    pub fn round(&self) -> u32 {
        self.round
    }

    /// Returns this node's value, once a client has requested a proposal.
    pub fn value(&self) -> Option<bool> {
        self.value
    }

    fn is_mutant(&self, mutant: Mutant) -> bool {
        self.setup.mutant == Some(mutant)
    }

    /// Returns whether this node is the king of the current phase.
    fn is_king(&self) -> bool {
        self.round > 0 && king(self.round.div_ceil(2)) == self.setup.me
    }

    /// Returns whether this node keeps the value that it counted in this phase: it received that
    /// value from more than `n/2 + f` nodes, so more than half of all nodes are correct and sent
    /// it.
    fn keeps_value(&self) -> bool {
        let Setup { members, max_faulty, .. } = &*self.setup;
        let forged = if self.is_mutant(Mutant::KeepOnFewer) { 0 } else { *max_faulty };
        2 * self.counted.1 > members.len() + 2 * forged
    }

    fn phases(&self) -> u32 {
        (self.setup.max_faulty + 1 - usize::from(self.is_mutant(Mutant::FewerPhases))) as u32
    }

    fn accepts_king(&self, node: NodeId, phase: u32) -> bool {
        node == king(phase) || self.is_mutant(Mutant::AnyKing)
    }

    /// Counts the received values at the end of the first round of a phase.
    fn count_values(&mut self) {
        let received = self.received.remove(&self.round).unwrap_or_default();
        let trues = received.values().filter(|&&value| value).count();
        let falses = received.len() - trues;
        self.counted = if trues > falses { (true, trues) } else { (false, falses) };
    }

    /// Returns the node's value after the second round of a phase: the one that it counted, or that
    /// of the king. A king that sends nothing is Byzantine, and then any value is safe.
    fn end_phase(&mut self, value: bool) -> bool {
        let received = self.received.remove(&self.round).unwrap_or_default();
        let kings_value = received.values().next().copied().unwrap_or(value);
        let invariant_holds = (self.keeps_value() || self.is_mutant(Mutant::NeverObey))
            && !self.is_mutant(Mutant::ObeyAlways);
        // The count is reset, so that states with the same future are equal.
        let (counted, _) = core::mem::take(&mut self.counted);
        if invariant_holds { counted } else { kings_value }
    }

    /// Begins the next round, or decides after the last one.
    fn begin_next_round(&mut self, out: &mut Out<Self>) {
        let Some(value) = self.value else {
            return;
        };
        self.round += 1;
        let phase = self.round.div_ceil(2);
        if phase > self.phases() {
            self.received.clear();
            return out.indicate(Decide(value));
        }
        match self.round % 2 {
            1 => self.send_all(Message::Value { phase, value }, out),
            _ if self.is_king() => {
                self.send_all(Message::King { phase, value: self.counted.0 }, out);
            }
            _ => {}
        }
        out.set(RoundEnds, self.setup.round..self.setup.round);
    }

    fn send_all(&self, message: Message, out: &mut Out<Self>) {
        self.setup.members.iter().for_each(|node| out.send(node, message));
    }
}

/// Returns the king of a phase; phases are counted from 1.
fn king(phase: u32) -> NodeId {
    NodeId((phase.max(1) - 1) as u16)
}

/// Returns the first of the two rounds of a phase. A Byzantine node may send any phase number.
fn first_round(phase: u32) -> u32 {
    phase.saturating_mul(2).saturating_sub(1)
}

named! {
    /// A deliberate bug. Each variant breaks one rule of the protocol.
    pub enum Mutant {
        /// A node keeps its value with more than `n/2` equal values.
        KeepOnFewer,
        /// A node always adopts the king's value.
        ObeyAlways,
        /// A node never adopts the king's value.
        NeverObey,
        /// There is one phase fewer.
        FewerPhases,
        /// A node accepts a king's message from any node.
        AnyKing,
    }
}

impl Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Message::Value { phase, value } => write!(f, "Value phase={phase} {value}"),
            Message::King { phase, value } => write!(f, "King phase={phase} {value}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use model::{Choices, Random};

    use super::*;

    /// Checks that a node stores only values of the current or the next round, and those of a king
    /// under a second round, whatever a Byzantine node sends at any time.
    #[test]
    fn stores_values_of_the_current_and_the_next_round_only() {
        let (members, round) = (NodeSet::first(5), Duration::from_millis(1));
        let setup = Setup { me: NodeId(4), members, max_faulty: 1, round, mutant: None };
        let phases = [0, 1, 2, 3, u32::MAX / 2, u32::MAX / 2 + 1, u32::MAX - 1, u32::MAX];
        let all = phases.into_iter().flat_map(|phase| {
            [Message::Value { phase, value: true }, Message::King { phase, value: true }]
        });
        let all: Vec<(NodeId, Message)> =
            all.flat_map(|message| members.iter().map(move |from| (from, message))).collect();
        for arrives_in in 0..=4 {
            for &(from, message) in &all {
                let mut out = Out::new(Choices::Seeded(Random::new(1)));
                let mut node = PhaseKing::new(setup.clone());
                node.request(Propose(false), &mut out);
                for round in 0..=4 {
                    assert_eq!(node.round, round);
                    if round == arrives_in {
                        node.message(from, message, &mut out);
                    }
                    for &stored in node.received.keys() {
                        assert!((round..=round + 1).contains(&stored), "{message} in {round}");
                        let is_king = matches!(message, Message::King { .. });
                        let is_second = stored % 2 == 0;
                        assert!(stored > 0 && is_second == is_king, "{message} under {stored}");
                    }
                    node.timer(RoundEnds, &mut out);
                }
                assert!(node.received.is_empty(), "{message} in {arrives_in}");
            }
        }
    }
}
