//! Three-phase commit (Skeen, "Nonblocking Commit Protocols", 1981; in the form of Bernstein,
//! Hadzilacos and Goodman, "Concurrency Control and Recovery in Database Systems", 1987, section
//! 7.5; cited as `BHG`).
//!
//! A participant is *uncertain* if it has voted yes and has heard nothing since. [Two-phase
//! commit](super::two_phase) blocks because such a participant cannot rule out that a crashed node
//! has committed. The additional phase rules it out. With yes from everyone, the coordinator first
//! tells all participants that all have voted yes: they become *committable*. It commits only when
//! all that are up have acknowledged this. So while any node that is up is uncertain, no node has
//! committed.
//!
//! If the coordinator crashes, the next node takes over and asks the others for their states:
//! - if one knows the decision, all follow it;
//! - if all are uncertain, nobody can have committed, so they abort;
//! - if some are committable, nobody can have aborted, so the new coordinator makes the others
//!   committable too, and then commits.
//!
//! Why it is safe: messages and answers have a known maximum delay, so silence proves a crash, and
//! every node that is up counts. Without that bound, or if a partition separates the nodes, both
//! sides go on alone: one finds a committable node and commits, the other finds only uncertain ones
//! and aborts. Systems therefore use consensus instead, as in
//! [`paxos_commit`](super::paxos_commit).
//!
//! Cost: 5(n-1) messages and five delays. Participants are in doubt for four delays.
//!
//! Model: crash-stop of all nodes but one, perfect links in any order, synchronous. Nodes do not
//! recover, so no node can forget what it sent, and plain `send` is enough for every message.
//! Quorum: all nodes that are up.
//!
//! Left out: nodes that recover. They ask the others, and must wait for all if all had crashed.

mod checks;
#[cfg(feature = "lab")]
pub(crate) mod exhibit;

use core::fmt::{self, Display};
use core::time::Duration;

use model::{Never, NodeId, NodeMap, NodeSet, Out, Process, named};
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
    /// From the coordinator: all have voted yes, so the transaction will commit.
    PreCommit,
    /// To the coordinator: the sender is committable.
    Ack,
    /// The decision.
    Decided(Decision),
    /// Asks the next node to take over, because the coordinator has crashed.
    Elected,
    /// From a new coordinator: asks for the receiver's state.
    StateRequest,
    /// To a new coordinator: the sender's state.
    State(State),
}

/// The timer of a node that waits for a message.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Timeout;

/// What a node knows about the transaction.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum State {
    /// Its client has not voted.
    Active,
    /// Its client has voted yes, but the node has promised nothing.
    Ready,
    /// It has promised to commit. Others may have voted no.
    Uncertain,
    /// It knows that all have voted yes.
    Committable,
    /// It knows the decision.
    Decided(Decision),
}

/// What a node waits for as a coordinator.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
enum Role {
    /// It does not coordinate.
    Participant,
    /// It waits for the votes of all nodes, and has those of these.
    Votes(NodeSet),
    /// It has taken over, and waits for the states of the others.
    States(NodeMap<State>),
    /// It waits until all are committable, and knows it of these.
    Acks(NodeSet),
}

/// The maximum times that a node waits.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Timeouts {
    /// The longest time from sending a message to its arrival.
    pub delay: Duration,
    /// How long the clients may take to vote.
    pub votes: Duration,
}

/// One node of the protocol. `n0` is the first coordinator.
///
/// Invariants: all nodes below `coordinator` have crashed. The timer is set exactly while the node
/// waits for a message that must arrive in time.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct ThreePhaseCommit {
    me: NodeId,
    nodes: NodeSet,
    timeouts: Timeouts,
    state: State,
    /// Whether the coordinator has asked for this node's vote.
    is_asked: bool,
    /// The node that this one follows.
    coordinator: NodeId,
    role: Role,
    mutant: Option<Mutant>,
}

impl Process for ThreePhaseCommit {
    type Request = Vote;
    type Indication = Outcome;
    type Message = Message;
    type Timer = Timeout;
    type Record = Never;

    fn request(&mut self, vote: Vote, out: &mut Out<Self>) {
        match vote {
            _ if self.state != State::Active => {}
            Vote::No => self.decide(Decision::Abort, out),
            Vote::Yes => {
                self.state = State::Ready;
                self.wait(self.timeouts.votes, out);
                if self.me == COORDINATOR {
                    self.role = Role::Votes(NodeSet::EMPTY);
                    self.send_to_higher(Message::VoteRequest, out);
                    self.count_vote(self.me, out);
                } else if self.is_asked {
                    self.promise(out);
                }
            }
        }
    }

    fn message(&mut self, from: NodeId, message: Message, out: &mut Out<Self>) {
        match message {
            // BHG §7.5, coordinator.
            Message::Yes => self.count_vote(from, out),
            Message::No if matches!(self.role, Role::Votes(_)) => {
                self.decide(Decision::Abort, out);
            }
            Message::No => {}
            Message::Ack => self.count_ack(from, out),
            Message::State(state) => self.count_state(from, state, out),
            // BHG §7.5, election: the other node has found that all lower nodes have crashed.
            Message::Elected => match self.state {
                State::Decided(decision) => out.send(from, Message::Decided(decision)),
                _ if self.coordinator != self.me => self.take_over(out),
                _ => {}
            },
            // The other messages come from a coordinator. Lower ones have crashed.
            _ if from < self.coordinator => {}
            _ => {
                self.coordinator = from;
                self.follow(from, message, out);
            }
        }
    }

    fn timer(&mut self, Timeout: Timeout, out: &mut Out<Self>) {
        match &self.role {
            // BHG §7.5, timeout actions of a coordinator: it misses votes, or the answers of nodes
            // that have crashed.
            Role::Votes(_) => self.decide(Decision::Abort, out),
            Role::States(_) => self.terminate(out),
            Role::Acks(_) => self.decide(Decision::Commit, out),
            Role::Participant => match self.state {
                // A participant that has promised nothing can abort.
                State::Ready => self.decide(Decision::Abort, out),
                State::Uncertain | State::Committable => self.replace_coordinator(out),
                State::Active | State::Decided(_) => {}
            },
        }
    }
}

impl ThreePhaseCommit {
    /// Returns node `me` of `n0` to `n(nodes-1)`, whose client has not voted.
    pub fn new(
        me: NodeId,
        nodes: usize,
        timeouts: Timeouts,
        mutant: Option<Mutant>,
    ) -> ThreePhaseCommit {
        ThreePhaseCommit {
            me,
            nodes: NodeSet::first(nodes),
            timeouts,
            state: State::Active,
            is_asked: false,
            coordinator: COORDINATOR,
            role: Role::Participant,
            mutant,
        }
    }

    fn wait(&self, time: Duration, out: &mut Out<Self>) {
        out.set(Timeout, time..time);
    }

    /// Waits until the answers to the messages of this step must have arrived.
    fn wait_for_answers(&self, out: &mut Out<Self>) {
        self.wait(self.timeouts.delay * 2, out);
    }

    /// Waits for the coordinator, which may itself wait for answers before it sends the next
    /// message. One delay more than these three, so that the message arrives first.
    fn wait_for_coordinator(&self, out: &mut Out<Self>) {
        self.wait(self.timeouts.delay * 4, out);
    }

    /// Returns the nodes that a coordinator must reach: all lower ones have crashed.
    fn higher(&self) -> NodeSet {
        self.nodes.iter().filter(|&node| node > self.me).collect()
    }

    fn send_to_higher(&self, message: Message, out: &mut Out<Self>) {
        self.higher().iter().for_each(|node| out.send(node, message));
    }

    // Participant.

    /// Handles a message from the coordinator that this node follows.
    fn follow(&mut self, from: NodeId, message: Message, out: &mut Out<Self>) {
        match (message, self.state) {
            // BHG §7.5, participant: it votes once it has been asked.
            (Message::VoteRequest, State::Active) => self.is_asked = true,
            (Message::VoteRequest, State::Ready) => self.promise(out),
            (Message::VoteRequest, State::Decided(Decision::Abort)) => out.send(from, Message::No),
            // BHG §7.5, participant: it acknowledges that the transaction will commit.
            (Message::PreCommit, State::Uncertain | State::Committable) => {
                self.state = State::Committable;
                out.send(from, Message::Ack);
                self.wait_for_coordinator(out);
            }
            (Message::Decided(_), State::Decided(_)) => {}
            (Message::Decided(decision), _) => self.learn(decision, out),
            // BHG §7.5, termination protocol: a node that has promised nothing aborts first.
            (Message::StateRequest, _) => {
                match self.state {
                    State::Active | State::Ready => self.learn(Decision::Abort, out),
                    State::Uncertain | State::Committable => self.wait_for_coordinator(out),
                    State::Decided(_) => {}
                }
                out.send(from, Message::State(self.state));
            }
            _ => {}
        }
    }

    fn promise(&mut self, out: &mut Out<Self>) {
        self.state = State::Uncertain;
        out.indicate(Outcome::Prepared);
        out.send(COORDINATOR, Message::Yes);
        // The coordinator began to wait for votes before this node did.
        self.wait(self.timeouts.votes + self.timeouts.delay * 2, out);
    }

    /// Asks the next node to take over, which may be this one.
    fn replace_coordinator(&mut self, out: &mut Out<Self>) {
        match self.mutant {
            Some(Mutant::NeverReplace) => return,
            Some(Mutant::CommitAlone) if self.state == State::Committable => {
                return self.learn(Decision::Commit, out);
            }
            _ => {}
        }
        let next = self.nodes.iter().find(|&node| node > self.coordinator);
        self.coordinator = next.unwrap_or(self.me);
        if self.coordinator == self.me {
            return self.take_over(out);
        }
        out.send(self.coordinator, Message::Elected);
        self.wait_for_coordinator(out);
    }

    /// Follows a decision without telling anyone.
    fn learn(&mut self, decision: Decision, out: &mut Out<Self>) {
        self.state = State::Decided(decision);
        self.role = Role::Participant;
        out.cancel(Timeout);
        out.indicate(decision.outcome());
    }

    // Coordinator.

    /// Decides, and tells all nodes that depend on this one.
    fn decide(&mut self, decision: Decision, out: &mut Out<Self>) {
        self.learn(decision, out);
        if self.me == self.coordinator {
            self.send_to_higher(Message::Decided(decision), out);
        } else if self.is_asked {
            out.send(COORDINATOR, Message::No);
        }
    }

    /// Counts a vote. With those of all nodes, the transaction will commit.
    fn count_vote(&mut self, from: NodeId, out: &mut Out<Self>) {
        let Role::Votes(votes) = &mut self.role else { return };
        votes.insert(from);
        if *votes == self.nodes {
            match self.mutant {
                Some(Mutant::NoPreCommit) => self.decide(Decision::Commit, out),
                _ => self.make_committable(out),
            }
        }
    }

    /// Makes all nodes committable before the first one commits.
    fn make_committable(&mut self, out: &mut Out<Self>) {
        self.state = State::Committable;
        self.role = Role::Acks(NodeSet::EMPTY);
        self.send_to_higher(Message::PreCommit, out);
        self.wait_for_answers(out);
        self.count_ack(self.me, out);
    }

    /// Counts a committable node. If one does not answer in time, it has crashed.
    fn count_ack(&mut self, from: NodeId, out: &mut Out<Self>) {
        let higher = self.higher();
        let Role::Acks(acks) = &mut self.role else { return };
        acks.insert(from);
        if acks.intersection(higher) == higher {
            self.decide(Decision::Commit, out);
        }
    }

    /// Begins the termination protocol as the new coordinator (BHG §7.5).
    fn take_over(&mut self, out: &mut Out<Self>) {
        self.coordinator = self.me;
        if matches!(self.state, State::Active | State::Ready) {
            return self.decide(Decision::Abort, out);
        }
        self.role = Role::States(NodeMap::new());
        self.send_to_higher(Message::StateRequest, out);
        self.wait_for_answers(out);
        self.count_state(self.me, self.state, out);
    }

    fn count_state(&mut self, from: NodeId, state: State, out: &mut Out<Self>) {
        let expected = self.higher().len() + 1;
        let Role::States(states) = &mut self.role else { return };
        states.insert(from, state);
        if states.len() == expected {
            self.terminate(out);
        }
    }

    /// Decides by the states of all nodes that are up (BHG §7.5, termination rules).
    fn terminate(&mut self, out: &mut Out<Self>) {
        let Role::States(states) = &self.role else { return };
        let decided = states.iter().find_map(|(_, state)| match state {
            State::Decided(decision) => Some(*decision),
            _ => None,
        });
        let is_committable = states.iter().any(|(_, state)| *state == State::Committable);
        match decided {
            Some(decision) => self.decide(decision, out),
            None if is_committable => self.make_committable(out),
            None => self.decide(Decision::Abort, out),
        }
    }
}

named! {
    /// A deliberate bug. Each variant breaks one rule of the protocol.
    pub enum Mutant {
        /// The coordinator commits right after the votes, as in two-phase commit.
        NoPreCommit,
        /// A committable participant commits when the coordinator is silent, without the others.
        CommitAlone,
        /// No node takes over when the coordinator is silent.
        NeverReplace,
    }
}

impl Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Message::Decided(decision) => write!(f, "{decision}"),
            Message::State(state) => write!(f, "State {state}"),
            // Variants without fields print as their names.
            _ => fmt::Debug::fmt(self, f),
        }
    }
}

impl Display for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            State::Active => "active",
            State::Ready => "ready",
            State::Uncertain => "uncertain",
            State::Committable => "committable",
            State::Decided(Decision::Commit) => "committed",
            State::Decided(Decision::Abort) => "aborted",
        })
    }
}

impl Display for Timeout {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("timeout")
    }
}
