//! A deterministic consensus, by rounds under a rotating coordinator (after Chandra and Toueg,
//! "Unreliable Failure Detectors for Reliable Distributed Systems", 1996, fig. 6, cited as `CT`;
//! with timeouts in place of their failure detector).
//!
//! In each round, every node sends its estimate to the coordinator of the round, with the round in
//! which it adopted that estimate. The coordinator collects estimates from a majority and proposes
//! the most recent one. Nodes that receive the proposal adopt and acknowledge it. With
//! acknowledgements from a majority, the coordinator decides and informs all nodes. A node that
//! waits too long moves on to the next round, and ignores messages of earlier ones.
//!
//! Why it is safe: a majority has adopted a decided value. Every later coordinator collects at
//! least one estimate from that majority. It is the most recent one, so the coordinator proposes
//! the same value again.
//!
//! Cost: 3(n-1) messages and three message delays until the coordinator decides, and n(n-1)
//! messages that spread the decision.
//!
//! Model: crash-stop of a minority, perfect links. Safety always holds; termination needs partial
//! synchrony, in which a round sooner or later lasts long enough, because each lasts longer than
//! the one before. In an asynchronous system some runs never end, as in every deterministic
//! protocol (Fischer, Lynch and Paterson 1985); the module `flp` of the lab constructs them.
//! Quorum: any majority. A plain `send` is enough for every message: a node that forgets one has
//! crashed for good, as the model allows.
//!
//! [Total-order broadcast](protocols_broadcast::consensus_based) runs one instance after another.

mod checks;
#[cfg(feature = "lab")]
pub(crate) mod exhibit;

use core::cmp::Reverse;
use core::fmt::{self, Display};
use core::time::Duration;

use model::{Never, NodeId, NodeMap, NodeSet, Out, Process, Value, named};
use serde::{Deserialize, Serialize};

use super::{Decide, Propose};

/// The usual timeout of round 0, by which each later round lasts longer than the one before.
pub const TIMEOUT: Duration = Duration::from_millis(20);

/// A message of one round, or the decision.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the comment of a variant explains its fields")]
pub enum Message<V = bool> {
    /// To the coordinator: the sender's estimate. `since` is 0 for its own proposal, and otherwise
    /// one more than the round in which it adopted the estimate.
    Estimate { round: u64, since: u64, value: V },
    /// From the coordinator: the value to adopt.
    Proposal { round: u64, value: V },
    /// To the coordinator: the sender has adopted the proposal.
    Ack { round: u64 },
    /// The value is decided.
    Decided { value: V },
}

/// The timer that fires when a round has lasted too long. The node then suspects that the
/// coordinator has crashed.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Suspect;

/// One node of the protocol.
///
/// Invariants: `round` never decreases. If a majority has adopted a value in some round, all later
/// rounds propose the same value.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Deterministic<V = bool> {
    me: NodeId,
    members: NodeSet,
    /// The timeout of round 0; see [`TIMEOUT`].
    timeout: Duration,
    round: u64,
    /// This node's estimate, with its `since` first, as in [`Message::Estimate`].
    estimate: Option<(u64, V)>,
    /// Coordinator of this round: the estimates received.
    estimates: NodeMap<(u64, V)>,
    /// Coordinator of this round: the value that it has proposed.
    proposed: Option<V>,
    /// Coordinator of this round: the nodes that have adopted its proposal.
    acks: NodeSet,
    decided: Option<V>,
    mutant: Option<Mutant>,
}

impl<V: Value> Process for Deterministic<V> {
    type Request = Propose<V>;
    type Indication = Decide<V>;
    type Message = Message<V>;
    type Timer = Suspect;
    type Record = Never;

    fn request(&mut self, Propose(value): Propose<V>, out: &mut Out<Self>) {
        if self.estimate.is_none() && self.decided.is_none() {
            self.estimate = Some((0, value));
            self.send_estimate(out);
        }
    }

    fn message(&mut self, from: NodeId, message: Message<V>, out: &mut Out<Self>) {
        if self.decided.is_some() {
            return;
        }
        match message {
            Message::Estimate { round, .. }
            | Message::Proposal { round, .. }
            | Message::Ack { round }
                if round < self.round => {}
            // CT fig. 6, phase 2.
            Message::Estimate { round, since, value } => {
                if round > self.round {
                    self.begin_round(round, out);
                }
                self.estimates.insert(from, (since, value));
                self.propose_latest(out);
            }
            // CT fig. 6, phase 3.
            Message::Proposal { round, value } => {
                if round > self.round {
                    self.begin_round(round, out);
                }
                if self.mutant != Some(Mutant::KeepEstimate) {
                    // There is no round after the last number, so nothing compares with it.
                    self.estimate = Some((round.saturating_add(1), value));
                }
                out.send(from, Message::Ack { round });
            }
            // CT fig. 6, phase 4.
            Message::Ack { .. } => {
                self.acks.insert(from);
                if let Some(value) = self.proposed.clone()
                    && self.acks.len() >= self.quorum(Mutant::FewerAcks)
                {
                    self.decide(value, out);
                }
            }
            // CT fig. 6, the last task: a node that receives the decision decides and forwards it.
            Message::Decided { value } => self.decide(value, out),
        }
    }

    fn timer(&mut self, Suspect: Suspect, out: &mut Out<Self>) {
        // A faulty peer can send the highest round number there is. A node stays in that round: if
        // it began the round again, its coordinator could propose twice.
        let next = self.round.checked_add(1).filter(|_| self.mutant != Some(Mutant::NeverSuspect));
        if let Some(round) = next {
            self.begin_round(round, out);
        }
    }
}

impl<V: Value> Deterministic<V> {
    /// Returns node `me` of `n0` to `n(nodes-1)`, which has proposed nothing.
    pub fn new(me: NodeId, nodes: usize, mutant: Option<Mutant>) -> Deterministic<V> {
        Deterministic {
            me,
            members: NodeSet::first(nodes),
            timeout: TIMEOUT,
            round: 0,
            estimate: None,
            estimates: NodeMap::new(),
            proposed: None,
            acks: NodeSet::EMPTY,
            decided: None,
            mutant,
        }
    }

    /// Replaces the timeout of round 0.
    pub fn with_timeout(self, timeout: Duration) -> Deterministic<V> {
        Deterministic { timeout, ..self }
    }

    /// Returns the value that this node has decided.
    pub fn decided(&self) -> Option<&V> {
        self.decided.as_ref()
    }

    /// Returns the round that this node is in.
    pub fn round(&self) -> u64 {
        self.round
    }

    /// Returns the coordinator of a round. The nodes take turns.
    pub fn coordinator(&self, round: u64) -> NodeId {
        NodeId((round % self.members.len() as u64) as u16)
    }

    /// Returns the size of a majority, or one less for the mutant `one_less`. The majority that
    /// sends estimates and the one that acknowledged an earlier proposal share a node.
    fn quorum(&self, one_less: Mutant) -> usize {
        self.members.majority() - usize::from(self.mutant == Some(one_less))
    }

    fn begin_round(&mut self, round: u64, out: &mut Out<Self>) {
        self.round = round;
        self.estimates.clear();
        self.proposed = None;
        self.acks = NodeSet::EMPTY;
        self.send_estimate(out);
    }

    /// Sends this node's estimate to the coordinator, and sets the timer (CT fig. 6, phase 1).
    fn send_estimate(&mut self, out: &mut Out<Self>) {
        let Some((since, value)) = self.estimate.clone() else {
            return;
        };
        let round = self.round;
        out.send(self.coordinator(round), Message::Estimate { round, since, value });
        let timeout = self.timeout * (round.min(1 << 20) as u32 + 1);
        out.set(Suspect, timeout..timeout);
    }

    /// Proposes the most recent estimate of a majority (CT fig. 6, phase 2). Of equally recent
    /// estimates, it proposes that of the lowest node.
    fn propose_latest(&mut self, out: &mut Out<Self>) {
        let quorum = self.quorum(Mutant::FewerEstimates);
        if self.proposed.is_some() || self.estimates.len() < quorum {
            return;
        }
        let ignores_recency = self.mutant == Some(Mutant::AnyEstimate);
        let recency = |since: u64| if ignores_recency { 0 } else { since };
        let rank = |(node, (since, _)): &(&NodeId, &(u64, V))| (recency(*since), Reverse(**node));
        let latest = self.estimates.iter().max_by_key(rank);
        let Some((_, (_, value))) = latest else {
            return;
        };
        let proposal = Message::Proposal { round: self.round, value: value.clone() };
        self.proposed = Some(value.clone());
        self.members.iter().for_each(|node| out.send(node, proposal.clone()));
    }

    fn decide(&mut self, value: V, out: &mut Out<Self>) {
        self.decided = Some(value.clone());
        out.cancel(Suspect);
        out.indicate(Decide(value.clone()));
        if self.mutant != Some(Mutant::NoAnnouncement) {
            let others = self.members.iter().filter(|&node| node != self.me);
            others.for_each(|node| out.send(node, Message::Decided { value: value.clone() }));
        }
    }
}

named! {
    /// A deliberate bug. Each variant breaks one rule of the protocol.
    pub enum Mutant {
        /// A coordinator proposes with one estimate fewer than a majority.
        FewerEstimates,
        /// A coordinator decides with one acknowledgement fewer than a majority.
        FewerAcks,
        /// A coordinator proposes the estimate of the lowest node, however old it is.
        AnyEstimate,
        /// A node acknowledges a proposal, but keeps its own estimate.
        KeepEstimate,
        /// A round never times out.
        NeverSuspect,
        /// A node that decides informs no other node.
        NoAnnouncement,
    }
}

impl<V: Display> Display for Message<V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Message::Estimate { round, since, value } => {
                write!(f, "Estimate round={round} since={since} {value}")
            }
            Message::Proposal { round, value } => {
                write!(f, "Proposal round={round} {value}")
            }
            Message::Ack { round } => write!(f, "Ack round={round}"),
            Message::Decided { value } => write!(f, "Decided {value}"),
        }
    }
}

impl Display for Suspect {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("suspect")
    }
}
