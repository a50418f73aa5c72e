//! Two-phase commit (Gray, "Notes on Data Base Operating Systems", 1978; in the form of Bernstein,
//! Hadzilacos and Goodman, "Concurrency Control and Recovery in Database Systems", 1987, section
//! 7.4; cited as `BHG`).
//!
//! First phase: the coordinator asks every participant for its vote. A participant that votes yes
//! promises to commit if asked to, and from then on is *uncertain*: the others may have voted yes
//! too, so the transaction may already be committed elsewhere, or one may have voted no. Second
//! phase: with yes from everyone the coordinator commits, otherwise it aborts, and tells all
//! participants.
//!
//! What a node does if it waits for too long depends on what it has promised:
//! - A participant that nobody has asked yet has promised nothing, so it aborts.
//! - A coordinator that misses votes has not decided, so it aborts.
//! - An uncertain participant can do neither. It asks *all* nodes for the decision, not just the
//!   coordinator (the cooperative termination protocol). One that has decided answers; one that has
//!   not voted aborts, and answers that. If the coordinator is down and all others are uncertain
//!   too, they are *blocked*: they hold their locks until the coordinator is up again. No protocol
//!   can avoid this if messages may be lost.
//!
//! Why it is safe: a yes is on disk before it is sent, and a decision is on disk before anyone else
//! learns it. So the coordinator commits only if no participant can abort anymore, and after a
//! crash it either finds its decision or has told nobody to commit.
//!
//! Cost: 3(n-1) messages, three delays, and 2n-1 forced writes: a promise and a decision at each
//! participant, and the decision at the coordinator. Participants are in doubt for two delays.
//!
//! Model: asynchronous; any number of nodes crash and recover; fair-loss links. Safety always
//! holds; termination needs all nodes to be up in the end. Quorum: all nodes, for a commit.
//!
//! The coordinator writes nothing before it decides. If it finds no decision on its disk, it has
//! not committed, so it may abort: the idea of *presumed abort* (Mohan, Lindsay and Obermarck
//! 1986). Their aborts need no forced write, because a restarted node does not know the old
//! transaction anymore. Here its client may vote again, so an abort is saved first too.
//!
//! Left out: acknowledgements, after which the coordinator could forget its decision.

mod checks;
#[cfg(feature = "lab")]
pub(crate) mod exhibit;

use alloc::vec::Vec;
use core::fmt::{self, Display};
use core::time::Duration;

use model::{NodeId, NodeSet, Out, Process, named};
use serde::{Deserialize, Serialize};

use super::{COORDINATOR, Decision, Outcome, Vote};

/// A message between two nodes, with the names of BHG.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Message {
    /// From the coordinator: asks for the participant's vote.
    VoteRequest,
    /// To the coordinator: the sender promises to commit if asked to.
    Yes,
    /// To the coordinator: the sender has aborted.
    No,
    /// The transaction is committed.
    Commit,
    /// The transaction is aborted.
    Abort,
    /// Asks for the decision.
    DecisionRequest,
}

impl From<Decision> for Message {
    fn from(decision: Decision) -> Message {
        match decision {
            Decision::Commit => Message::Commit,
            Decision::Abort => Message::Abort,
        }
    }
}

/// The timer of a node that waits for a message.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Timeout;

/// A record of a node's log.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Record {
    /// The node has promised to commit if asked to.
    Yes,
    /// The decision.
    Decided(Decision),
}

/// What a node knows about the transaction.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
enum State {
    /// Its client has not voted.
    Active,
    /// Its client has voted yes, but the node has promised nothing. The coordinator collects votes.
    Ready,
    /// It has promised to commit, and does not know the decision.
    Uncertain,
    /// It knows the decision.
    Decided(Decision),
}

/// One node of the protocol. `n0` is the coordinator, and the others are the participants.
///
/// Invariants: the coordinator is never uncertain. A state that a crash must not undo is on disk
/// before another node relies on it.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct TwoPhaseCommit {
    me: NodeId,
    nodes: NodeSet,
    /// How long the node waits for a message.
    timeout: Duration,
    state: State,
    /// Participant: whether the coordinator has asked for its vote.
    is_asked: bool,
    /// Coordinator: the nodes that have voted yes.
    votes: NodeSet,
    mutant: Option<Mutant>,
}

impl Process for TwoPhaseCommit {
    type Request = Vote;
    type Indication = Outcome;
    type Message = Message;
    type Timer = Timeout;
    type Record = Record;

    fn recover(&mut self, record: Record) {
        self.state = match record {
            Record::Yes => State::Uncertain,
            Record::Decided(decision) => State::Decided(decision),
        };
    }

    fn records(&self) -> Vec<Record> {
        let record = match self.state {
            State::Active | State::Ready => None,
            State::Uncertain => Some(Record::Yes),
            State::Decided(decision) => Some(Record::Decided(decision)),
        };
        record.into_iter().collect()
    }

    fn start(&mut self, out: &mut Out<Self>) {
        match self.state {
            State::Active | State::Ready => {}
            // BHG §7.4: a participant that recovers while uncertain asks for the decision.
            State::Uncertain => {
                out.indicate(Outcome::Prepared);
                self.ask_for_decision(out);
            }
            State::Decided(decision) => out.indicate(decision.outcome()),
        }
    }

    fn request(&mut self, vote: Vote, out: &mut Out<Self>) {
        match vote {
            _ if self.state != State::Active => {}
            Vote::No => self.decide(Decision::Abort, out),
            Vote::Yes => {
                self.state = State::Ready;
                out.set(Timeout, self.timeout..self.timeout);
                if self.me == COORDINATOR {
                    // A coordinator that forgets this request asks again, or aborts.
                    self.send_to_others(Message::VoteRequest, out);
                    self.count_vote(self.me, out);
                } else if self.is_asked {
                    self.promise(out);
                }
            }
        }
    }

    fn message(&mut self, from: NodeId, message: Message, out: &mut Out<Self>) {
        let is_coordinator = self.me == COORDINATOR;
        match (message, self.state) {
            // BHG §7.4, participant: it votes once it has been asked.
            (Message::VoteRequest, State::Active) => self.is_asked = true,
            // The coordinator may ask again after a crash, so a promise is repeated.
            (Message::VoteRequest, State::Ready | State::Uncertain) => self.promise(out),
            (Message::VoteRequest, State::Decided(Decision::Abort)) => {
                out.send_durable(from, Message::No);
            }
            (Message::VoteRequest, State::Decided(Decision::Commit)) => {}
            // BHG §7.4, coordinator: all yes, or at least one no.
            (Message::Yes, State::Ready) if is_coordinator => self.count_vote(from, out),
            (Message::No, State::Ready) if is_coordinator => self.decide(Decision::Abort, out),
            (Message::Yes | Message::No, _) => {}
            (Message::Commit, _) => self.learn(from, Decision::Commit, out),
            (Message::Abort, _) => self.learn(from, Decision::Abort, out),
            // BHG §7.4, cooperative termination: a node that has decided answers.
            (Message::DecisionRequest, State::Decided(decision)) => {
                out.send_durable(from, decision.into());
            }
            (Message::DecisionRequest, State::Uncertain) => {}
            // A coordinator that collects votes decides soon, and then tells everyone.
            (Message::DecisionRequest, State::Ready) if is_coordinator => {}
            // BHG §7.4, cooperative termination: a node that has promised nothing aborts.
            (Message::DecisionRequest, State::Active | State::Ready) => {
                self.decide(Decision::Abort, out);
                // A coordinator has told everyone already.
                if !is_coordinator {
                    out.send_durable(from, Message::Abort);
                }
            }
        }
    }

    fn timer(&mut self, Timeout: Timeout, out: &mut Out<Self>) {
        match self.state {
            // BHG §7.4, timeout actions: a participant misses the request, or the coordinator
            // votes.
            State::Ready => self.decide(Decision::Abort, out),
            State::Uncertain if self.mutant == Some(Mutant::AbortInDoubt) => {
                self.decide(Decision::Abort, out);
            }
            // BHG §7.4, timeout actions: the participant misses the decision.
            State::Uncertain => self.ask_for_decision(out),
            State::Active | State::Decided(_) => {}
        }
    }

    fn sends_early(&self, to: NodeId, message: &Message) -> bool {
        match self.mutant {
            Some(Mutant::EarlyYes) => *message == Message::Yes,
            Some(Mutant::EarlyCommit) => *message == Message::Commit && to != self.me,
            _ => false,
        }
    }
}

impl TwoPhaseCommit {
    /// Returns node `me` of `n0` to `n(nodes-1)`, whose client has not voted. `timeout` is how long
    /// it waits for a message.
    pub fn new(
        me: NodeId,
        nodes: usize,
        timeout: Duration,
        mutant: Option<Mutant>,
    ) -> TwoPhaseCommit {
        TwoPhaseCommit {
            me,
            nodes: NodeSet::first(nodes),
            timeout,
            state: State::Active,
            is_asked: false,
            votes: NodeSet::EMPTY,
            mutant,
        }
    }

    fn send_to_others(&self, message: Message, out: &mut Out<Self>) {
        let others = self.nodes.iter().filter(|&node| node != self.me);
        others.for_each(|node| out.send(node, message));
    }

    /// Promises to commit if asked to. If the node could forget the promise, it could vote no after
    /// the others have committed, so the promise is on disk before it is sent.
    fn promise(&mut self, out: &mut Out<Self>) {
        if self.state != State::Uncertain {
            self.state = State::Uncertain;
            out.save(Record::Yes);
            out.indicate(Outcome::Prepared);
        }
        out.send_durable(COORDINATOR, Message::Yes);
        out.set(Timeout, self.timeout..self.timeout);
    }

    /// Counts a vote at the coordinator, which commits with the votes of all nodes. A vote stays
    /// valid after a crash of the coordinator, because the participant keeps its promise.
    fn count_vote(&mut self, from: NodeId, out: &mut Out<Self>) {
        self.votes.insert(from);
        let missing = usize::from(self.mutant == Some(Mutant::FewerVotes));
        if self.votes.len() + missing >= self.nodes.len() {
            self.decide(Decision::Commit, out);
        }
    }

    /// Makes a decision that no other node knows yet. It is on disk before anyone learns it, this
    /// node's client included: a node that forgot it could decide differently the next time.
    fn decide(&mut self, decision: Decision, out: &mut Out<Self>) {
        self.state = State::Decided(decision);
        out.cancel(Timeout);
        out.save(Record::Decided(decision));
        out.send_durable(self.me, decision.into());
        if self.me == COORDINATOR {
            let others = self.nodes.iter().filter(|&node| node != self.me);
            others.for_each(|node| out.send_durable(node, decision.into()));
        } else if self.is_asked {
            out.send_durable(COORDINATOR, Message::No);
        }
    }

    /// Learns a decision, from another node or from its own disk. A node that forgets what it has
    /// learned from another is as uncertain as before, and asks again.
    fn learn(&mut self, from: NodeId, decision: Decision, out: &mut Out<Self>) {
        if from == self.me {
            return out.indicate(decision.outcome());
        }
        if matches!(self.state, State::Decided(_)) {
            return;
        }
        self.state = State::Decided(decision);
        out.cancel(Timeout);
        out.save(Record::Decided(decision));
        out.indicate(decision.outcome());
    }

    /// Asks all nodes for the decision, because the coordinator may be down.
    fn ask_for_decision(&mut self, out: &mut Out<Self>) {
        if self.mutant != Some(Mutant::NeverAsk) {
            self.send_to_others(Message::DecisionRequest, out);
        }
        out.set(Timeout, self.timeout..self.timeout);
    }
}

named! {
    /// A deliberate bug. Each variant breaks one rule of the protocol.
    pub enum Mutant {
        /// An uncertain participant that waits for too long aborts.
        AbortInDoubt,
        /// The coordinator commits although one vote is missing.
        FewerVotes,
        /// A participant sends its promise before it is on disk.
        EarlyYes,
        /// The coordinator sends its decision to commit before it is on disk.
        EarlyCommit,
        /// An uncertain participant waits for the decision, but never asks for it.
        NeverAsk,
    }
}

impl Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // Variants without fields print as their names.
        fmt::Debug::fmt(self, f)
    }
}

impl Display for Timeout {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("timeout")
    }
}

impl Display for Record {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Record::Yes => f.write_str("Yes"),
            Record::Decided(decision) => write!(f, "{decision}"),
        }
    }
}
