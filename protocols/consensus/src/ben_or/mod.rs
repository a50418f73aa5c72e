//! Ben-Or's randomised consensus between two values (Ben-Or, "Another Advantage of Free Choice:
//! Completely Asynchronous Agreement Protocols", 1983, protocol A).
//!
//! In an asynchronous system in which one node may crash, no deterministic protocol always decides
//! (Fischer, Lynch and Paterson 1985). This one tosses coins, and decides with probability 1.
//!
//! A round has two steps:
//! 1. Every node reports its value to all nodes and waits for `n - f` reports. If more than half of
//!    all nodes reported the same value, it proposes that value; otherwise it proposes none.
//! 2. Every node waits for `n - f` proposals. With `f + 1` proposals for a value it decides that
//!    value; with at least one it adopts the value; with none it tosses a coin. Then it begins the
//!    next round.
//!
//! Why it is safe: no two values are both reported by more than half of all nodes, so all proposals
//! of a round are for the same value. If a node sees `f + 1` of them, every other node sees at
//! least one, because it misses at most `f` proposals. So all nodes begin the next round with that
//! value, and decide it there.
//!
//! The number of rounds depends on the order in which messages arrive. If the order does not depend
//! on values and coins, a round makes all nodes agree with a probability of at least `2^(1-n)`:
//! nodes that see a proposal adopt the same value, and the others may toss it. A scheduler that
//! sees the coins can delay a node until the others have tossed, and then deliver the messages that
//! lead it to the other value. Termination with probability 1 still holds, but for `f < n/2` it was
//! first proven by Aguilera and Toueg ("The Correctness Proof of Ben-Or's Randomized Consensus
//! Algorithm", Distributed Computing, 2012).
//!
//! Cost: 2n(n-1) messages and two message delays per round, and one more round of messages after
//! the decision.
//!
//! Model: crash-stop of at most `f < n/2` nodes, perfect links, asynchronous. A plain `send` is
//! enough for every message: a node that forgets one has crashed for good, and is one of the `f`.
//! Quorums: `n - f` messages per step, because `f` nodes may never send theirs; a majority of all
//! nodes for a proposal; `f + 1` for a decision.
//!
//! Differences from the paper:
//! - *Halting.* After its decision, a node would report and propose the decided value in the next
//!   round, whatever it receives. So it sends both messages at once and halts.
//! - *Joining.* A node without a proposal adopts the first value that it receives. That value was
//!   proposed by a node, because coins are tossed only if both values were.
//!
//! Left out: the protocol for Byzantine faults (`f < n/5`, protocol B of the paper).

mod checks;
#[cfg(feature = "lab")]
pub(crate) mod exhibit;

use alloc::collections::BTreeMap;
use alloc::sync::Arc;
use core::fmt::{self, Display};

use model::{Never, NodeId, NodeMap, NodeSet, Out, Process, named};
use serde::{Deserialize, Serialize};

use super::{Decide, Propose};

/// A message of one round.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the comment of a variant explains its fields")]
pub enum Message {
    /// Step 1: the sender's value.
    Report { round: u32, value: bool },
    /// Step 2: the value that more than half of all nodes reported, if the sender knows of one.
    Proposal { round: u32, value: Option<bool> },
}

/// The configuration of a node.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Setup {
    /// This node.
    pub me: NodeId,
    /// All nodes, this one among them.
    pub members: NodeSet,
    /// `f`: the number of nodes that may crash, fewer than half of all.
    pub max_faulty: usize,
    /// A deliberate bug, for testing the tools that must catch it.
    pub mutant: Option<Mutant>,
}

/// One node of the protocol.
///
/// Invariants: `reports` and `proposals` hold no messages of rounds before `round`, and none at all
/// once the node has halted.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct BenOr {
    setup: Arc<Setup>,
    /// The current round, counted from 1; 0 before this node has a value.
    round: u32,
    value: bool,
    step: Step,
    /// The reports of the current and of later rounds, by sender.
    reports: BTreeMap<u32, NodeMap<bool>>,
    /// The proposals of the current and of later rounds, by sender.
    proposals: BTreeMap<u32, NodeMap<Option<bool>>>,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
enum Step {
    /// It has no value yet.
    Idle,
    /// It waits for `n - f` reports.
    Reports,
    /// It waits for `n - f` proposals.
    Proposals,
    /// It has decided.
    Halted,
}

impl Process for BenOr {
    type Request = Propose<bool>;
    type Indication = Decide<bool>;
    type Message = Message;
    type Timer = Never;
    type Record = Never;

    fn request(&mut self, Propose(value): Propose<bool>, out: &mut Out<Self>) {
        if self.step == Step::Idle {
            self.report(1, value, out);
        }
    }

    fn message(&mut self, from: NodeId, message: Message, out: &mut Out<Self>) {
        let is_stale = message.round() < self.round && !self.is_mutant(Mutant::TakeStale);
        if self.step == Step::Halted || is_stale {
            return;
        }
        if let (Step::Idle, Some(value)) = (self.step, message.value()) {
            self.report(1, value, out);
        }
        match message {
            Message::Report { round, value } => {
                let round = round.max(self.round);
                self.reports.entry(round).or_default().insert(from, value);
            }
            Message::Proposal { round, value } => {
                let round = round.max(self.round);
                self.proposals.entry(round).or_default().insert(from, value);
            }
        }
        self.advance(out);
    }
}

impl BenOr {
    /// Returns a node that has no value yet.
    pub fn new(setup: Setup) -> BenOr {
        assert!(setup.members.contains(setup.me), "The node must be a member of its cluster.");
        assert!(2 * setup.max_faulty < setup.members.len(), "Fewer than half may crash.");
        BenOr {
            setup: Arc::new(setup),
            round: 0,
            value: false,
            step: Step::Idle,
            reports: BTreeMap::new(),
            proposals: BTreeMap::new(),
        }
    }

    /// Returns the current round, counted from 1; 0 before this node has a value.
    pub fn round(&self) -> u32 {
        self.round
    }

    fn is_mutant(&self, mutant: Mutant) -> bool {
        self.setup.mutant == Some(mutant)
    }

    /// Returns the number of messages that a node waits for in each step: `n - f`, because `f`
    /// nodes may have crashed.
    fn quorum(&self) -> usize {
        self.setup.members.len() - self.setup.max_faulty
    }

    /// Returns the number of equal reports that a proposal needs: more than half of all nodes, so
    /// that no two values have enough.
    fn majority(&self) -> usize {
        self.setup.members.majority() - usize::from(self.is_mutant(Mutant::FewerReports))
    }

    /// Returns the number of equal proposals that a decision needs: `f + 1`, of which every node
    /// receives at least one among its `n - f`.
    fn decision_quorum(&self) -> usize {
        self.setup.max_faulty + 1 - usize::from(self.is_mutant(Mutant::DecideOnFewer))
    }

    /// Begins a round, and reports the value to all nodes, including this one (Ben-Or, step 1).
    fn report(&mut self, round: u32, value: bool, out: &mut Out<Self>) {
        (self.round, self.value, self.step) = (round, value, Step::Reports);
        self.reports.retain(|&other, _| other >= round);
        self.proposals.retain(|&other, _| other >= round);
        self.send_all(Message::Report { round, value }, out);
    }

    /// Continues with the next step if enough messages have arrived.
    fn advance(&mut self, out: &mut Out<Self>) {
        let reports = self.reports.get(&self.round).map_or(0, NodeMap::len);
        let proposals = self.proposals.get(&self.round).map_or(0, NodeMap::len);
        match self.step {
            Step::Reports if reports >= self.quorum() => self.propose(out),
            Step::Proposals if proposals >= self.quorum() => self.finish_round(out),
            // Each step also sends a message to this node, and its arrival calls this function
            // again.
            Step::Idle | Step::Reports | Step::Proposals | Step::Halted => {}
        }
    }

    /// Proposes the value that more than half of all nodes reported, if there is one (Ben-Or, step
    /// 2).
    fn propose(&mut self, out: &mut Out<Self>) {
        self.step = Step::Proposals;
        let round = self.round;
        let reports = &self.reports[&round];
        let count = |value| reports.values().filter(|&&report| report == value).count();
        let value = [false, true].into_iter().find(|&value| count(value) >= self.majority());
        self.send_all(Message::Proposal { round, value }, out);
    }

    /// Decides a value that has `f + 1` proposals, adopts a value that has at least one, and
    /// otherwise tosses a coin (Ben-Or, step 3).
    fn finish_round(&mut self, out: &mut Out<Self>) {
        let proposals = &self.proposals[&self.round];
        let count = |value| proposals.values().filter(|&&proposal| proposal == Some(value)).count();
        let (value, seen) = match (count(false), count(true)) {
            (falses, trues) if falses > trues => (false, falses),
            (_, trues) => (true, trues),
        };
        if seen >= self.decision_quorum() {
            return self.decide(value, out);
        }
        let value = match seen > 0 && !self.is_mutant(Mutant::TossAnyway) {
            true => value,
            false => out.choose(2) == 1,
        };
        self.report(self.round + 1, value, out);
    }

    /// Decides, and sends its messages of the next round, in which all other nodes decide at the
    /// latest.
    fn decide(&mut self, value: bool, out: &mut Out<Self>) {
        out.indicate(Decide(value));
        let round = self.round + 1;
        (self.value, self.step) = (value, Step::Halted);
        self.reports.clear();
        self.proposals.clear();
        if !self.is_mutant(Mutant::FallSilent) {
            self.send_all(Message::Report { round, value }, out);
            self.send_all(Message::Proposal { round, value: Some(value) }, out);
        }
    }

    fn send_all(&self, message: Message, out: &mut Out<Self>) {
        self.setup.members.iter().for_each(|node| out.send(node, message));
    }
}

impl Message {
    fn round(&self) -> u32 {
        match *self {
            Message::Report { round, .. } | Message::Proposal { round, .. } => round,
        }
    }

    fn value(&self) -> Option<bool> {
        match *self {
            Message::Report { value, .. } => Some(value),
            Message::Proposal { value, .. } => value,
        }
    }
}

named! {
    /// A deliberate bug. Each variant breaks one rule of the protocol.
    pub enum Mutant {
        /// A value is proposed with one report fewer than a majority.
        FewerReports,
        /// A message of an earlier round counts for the current one.
        TakeStale,
        /// A value is decided with `f` proposals.
        DecideOnFewer,
        /// A node tosses a coin although it has received a proposal.
        TossAnyway,
        /// A node that decides sends no more messages.
        FallSilent,
    }
}

impl Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Message::Report { round, value } => write!(f, "Report round={round} {value}"),
            Message::Proposal { round, value: Some(value) } => {
                write!(f, "Proposal round={round} {value}")
            }
            Message::Proposal { round, value: None } => write!(f, "Proposal round={round} none"),
        }
    }
}
