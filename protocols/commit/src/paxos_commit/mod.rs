//! Paxos Commit (Gray and Lamport, "Consensus on Transaction Commit", 2006; cited as `GL`).
//!
//! In [two-phase commit](super::two_phase), the decision depends on one coordinator, and everyone
//! waits while it is down. Here a group of acceptors replaces its memory. Each participant, which
//! the paper calls a resource manager, has an instance of Paxos of its own, whose value is its
//! vote. The transaction commits if all instances choose yes. All instances share their acceptors,
//! their ballots and their leader, so one message serves all of them.
//!
//! In ballot 0, a participant sends its yes directly to the acceptors: nobody else may propose a
//! value in that ballot, so phase 1 is not needed. An acceptor that has accepted yes in every
//! instance tells the leader, which commits with a majority of acceptors.
//!
//! If a prepared participant waits for too long, it becomes the leader of a higher ballot. It asks
//! a majority for what they have accepted, and proposes that again. In an instance without an
//! accepted vote it proposes to abort, so a participant that has crashed before it voted blocks
//! nobody.
//!
//! Why it is safe: each instance chooses one value, as in [`paxos`](protocols_consensus::paxos),
//! and the decision depends on nothing else. A node that votes no never proposes yes. Its instance
//! can only choose to abort, so it aborts at once and tells everyone.
//!
//! Cost: (n+2)(n-1) messages, and at most three delays from the last vote, if all nodes are
//! acceptors: the votes, one message of each acceptor, and the decision. With `a` acceptors these
//! are a(n-1) + a-1 + n-1 messages. With a single one, the protocol *is* two-phase commit without
//! requests for votes: 2(n-1) messages, two delays, and everyone blocks if the acceptor is down.
//!
//! Model: any number of nodes crash and recover; fair-loss links. Safety always holds; termination
//! needs a majority of the acceptors and partial synchrony. Quorum: any majority of the acceptors,
//! in each instance.
//!
//! Left out: acceptors that send their votes to all participants (GL's faster version).

mod checks;
#[cfg(feature = "lab")]
pub(crate) mod exhibit;

use alloc::string::String;
use alloc::vec::Vec;
use core::fmt::{self, Display};
use core::time::Duration;

use model::{NodeId, NodeSet, Out, Process, named};
use protocols_consensus::paxos::Ballot;
use serde::{Deserialize, Serialize};

use super::{COORDINATOR, Decision, Outcome, Vote};

/// What an acceptor has accepted: in each instance, the value of the highest ballot in which it has
/// accepted one. Above ballot 0, an acceptor accepts values for all instances together.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default, Serialize, Deserialize,
)]
pub struct Accepted {
    /// The ballot.
    pub ballot: Ballot,
    /// The instances with the value yes, named by their participants. The others have no value in
    /// ballot 0, and the value no in a higher one.
    pub yes: NodeSet,
}

/// A message between participants, acceptors and leaders.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Message {
    /// Phase 2a of ballot 0: the sender proposes yes in its own instance.
    Prepared,
    /// Phase 1a: a leader asks for a promise to accept nothing in lower ballots.
    Prepare(Ballot),
    /// Phase 1b: an acceptor promises, and reports what it has accepted.
    Promise(Ballot, Accepted),
    /// Phase 2a: a leader proposes a value for each instance.
    Accept(Accepted),
    /// Phase 2b: an acceptor has accepted a value in each instance in this ballot.
    Accepted(Ballot),
    /// The decision.
    Decided(Decision),
}

/// The timer of a prepared participant.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Timeout;

/// A record of a node's log.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Record {
    /// Participant: it has voted yes.
    Yes,
    /// Acceptor: it accepts nothing in lower ballots.
    Promised(Ballot),
    /// Acceptor: what it has accepted.
    Accepted(Accepted),
    /// The decision. It replaces all other records.
    Decided(Decision),
}

/// What a leader waits for.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
enum Phase {
    /// Phase 1: promises, and the union of what they report in the highest reported ballot.
    Promises(NodeSet, Accepted),
    /// Phase 2: acceptors that have accepted these values.
    Acceptors(NodeSet, NodeSet),
}

/// The configuration of a node, which never changes while the node runs.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Setup {
    /// This node.
    pub me: NodeId,
    /// All participants.
    pub nodes: NodeSet,
    /// The nodes that are acceptors too.
    pub acceptors: NodeSet,
    /// How long a prepared participant waits before it leads a ballot: a random time from this one
    /// to five times as long. It must be much longer than two round trips with their syncs, or
    /// leaders interrupt each other.
    pub timeout: Duration,
    /// A deliberate bug, for testing the tools that must catch it.
    pub mutant: Option<Mutant>,
}

/// One node: a participant, a leader if necessary, and perhaps an acceptor.
///
/// Invariants: an acceptor has accepted nothing in a higher ballot than it has promised. Both only
/// rise, and are saved in the step that changes them.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct PaxosCommit {
    setup: Setup,
    /// Participant: whether it has voted yes.
    is_prepared: bool,
    /// Acceptor: it accepts nothing in lower ballots.
    promised: Ballot,
    accepted: Accepted,
    /// Leader: its ballot, and what it waits for.
    ballot: Ballot,
    phase: Phase,
    decided: Option<Decision>,
}

impl Process for PaxosCommit {
    type Request = Vote;
    type Indication = Outcome;
    type Message = Message;
    type Timer = Timeout;
    type Record = Record;

    fn recover(&mut self, record: Record) {
        match record {
            Record::Yes => self.is_prepared = true,
            Record::Promised(ballot) => self.promised = ballot,
            Record::Accepted(accepted) => {
                self.promised = self.promised.max(accepted.ballot);
                self.accepted = accepted;
            }
            Record::Decided(decision) => self.decided = Some(decision),
        }
    }

    fn records(&self) -> Vec<Record> {
        if let Some(decision) = self.decided {
            return Vec::from([Record::Decided(decision)]);
        }
        let prepared = self.is_prepared.then_some(Record::Yes);
        let accepted = (self.accepted != Accepted::default()).then_some(self.accepted);
        let promised = (self.promised > self.accepted.ballot).then_some(self.promised);
        let acceptor = accepted.map(Record::Accepted).into_iter();
        prepared.into_iter().chain(acceptor).chain(promised.map(Record::Promised)).collect()
    }

    fn check_disk(&self, disk: &Self) -> Result<(), String> {
        let state =
            |node: &Self| node.decided.ok_or((node.is_prepared, node.promised, node.accepted));
        if state(self) == state(disk) { Ok(()) } else { Err("other promises".into()) }
    }

    fn start(&mut self, out: &mut Out<Self>) {
        if let Some(decision) = self.decided {
            out.indicate(decision.outcome());
        } else if self.is_prepared {
            out.indicate(Outcome::Prepared);
            self.set_timer(out);
        }
    }

    fn request(&mut self, vote: Vote, out: &mut Out<Self>) {
        if self.is_prepared || self.decided.is_some() {
            return;
        }
        match vote {
            // GL §4.2: the participant proposes its vote in ballot 0 of its instance.
            Vote::Yes => {
                self.is_prepared = true;
                out.save(Record::Yes);
                out.indicate(Outcome::Prepared);
                // Durable: if the node forgot its yes, it could vote no after the others committed.
                self.send_to_acceptors(Message::Prepared, out);
                self.set_timer(out);
            }
            Vote::No => {
                self.decided = Some(Decision::Abort);
                out.save(Record::Decided(Decision::Abort));
                // Durable, even for its own client: if the node forgot its no, it could vote yes.
                let abort = Message::Decided(Decision::Abort);
                self.setup.nodes.iter().for_each(|node| out.send_durable(node, abort));
            }
        }
    }

    fn message(&mut self, from: NodeId, message: Message, out: &mut Out<Self>) {
        if let Some(decision) = self.decided {
            match message {
                Message::Decided(_) if from == self.setup.me => out.indicate(decision.outcome()),
                // A leader needs no promise anymore. Durable: the decision may be this node's own
                // no.
                Message::Prepare(_) if from != self.setup.me => {
                    out.send_durable(from, Message::Decided(decision));
                }
                _ => {}
            }
            return;
        }
        match message {
            // Phase 2b of ballot 0.
            Message::Prepared => self.accept_vote(from, out),
            // Phase 1b.
            Message::Prepare(ballot) if ballot >= self.promised => {
                if ballot > self.promised {
                    self.promised = ballot;
                    out.save(Record::Promised(ballot));
                }
                // Durable: an acceptor that forgot its promise could accept a value of a lower
                // ballot, of which the leader that counts on the promise would never learn.
                out.send_durable(from, Message::Promise(ballot, self.accepted));
            }
            // Phase 2a.
            Message::Promise(ballot, accepted) if ballot == self.ballot => {
                self.count_promise(from, accepted, out);
            }
            // Phase 2b.
            Message::Accept(accepted) if accepted.ballot >= self.promised => {
                self.promised = accepted.ballot;
                self.accepted = accepted;
                out.save(Record::Accepted(accepted));
                // Durable: the leader may decide because of it.
                out.send_durable(from, Message::Accepted(accepted.ballot));
            }
            Message::Accepted(ballot) if ballot == self.ballot => self.count_acceptor(from, out),
            Message::Decided(decision) => self.learn(decision, out),
            // These belong to an old ballot. Its leader begins another one.
            Message::Prepare(_)
            | Message::Promise(..)
            | Message::Accept(_)
            | Message::Accepted(_) => {}
        }
    }

    fn timer(&mut self, Timeout: Timeout, out: &mut Out<Self>) {
        match self.setup.mutant {
            Some(Mutant::AbortInDoubt) => self.learn(Decision::Abort, out),
            Some(Mutant::NeverLead) => {}
            _ => self.begin_ballot(out),
        }
    }

    fn sends_early(&self, _: NodeId, message: &Message) -> bool {
        match self.setup.mutant {
            Some(Mutant::EarlyPrepared) => *message == Message::Prepared,
            Some(Mutant::EarlyAccepted) => matches!(message, Message::Accepted(_)),
            _ => false,
        }
    }
}

impl PaxosCommit {
    /// Returns a node whose client has not voted.
    pub fn new(setup: Setup) -> PaxosCommit {
        PaxosCommit {
            setup,
            is_prepared: false,
            promised: Ballot::NONE,
            accepted: Accepted::default(),
            ballot: Ballot::NONE,
            // In ballot 0, acceptors report to the first leader only that all instances have yes.
            phase: Phase::Acceptors(NodeSet::EMPTY, setup.nodes),
            decided: None,
        }
    }

    /// Returns the highest ballot that this node has begun as a leader.
    pub fn begun(&self) -> Ballot {
        self.ballot
    }

    fn set_timer(&self, out: &mut Out<Self>) {
        out.set(Timeout, self.setup.timeout..self.setup.timeout * 5);
    }

    fn send_to_acceptors(&self, message: Message, out: &mut Out<Self>) {
        self.setup.acceptors.iter().for_each(|node| out.send_durable(node, message));
    }

    /// Returns whether these nodes are a majority of the acceptors. Any two majorities share an
    /// acceptor. The mutant `one_less` accepts one node fewer.
    fn is_quorum(&self, nodes: NodeSet, one_less: Mutant) -> bool {
        let missing = usize::from(self.setup.mutant == Some(one_less));
        nodes.len() + missing >= self.setup.acceptors.majority()
    }

    // Acceptor.

    /// Accepts the yes of a participant in ballot 0, unless this node has promised a higher one.
    fn accept_vote(&mut self, from: NodeId, out: &mut Out<Self>) {
        if self.promised > Ballot::NONE || !self.accepted.yes.insert(from) {
            return;
        }
        out.save(Record::Accepted(self.accepted));
        // GL §4.2: one message serves all instances.
        if self.accepted.yes == self.setup.nodes {
            out.send_durable(COORDINATOR, Message::Accepted(Ballot::NONE));
        }
    }

    // Leader.

    /// Begins a ballot above all ballots that this node knows. It promises that ballot itself, and
    /// a promise is durable, so it never begins the same ballot twice.
    fn begin_ballot(&mut self, out: &mut Out<Self>) {
        let (me, nodes) = (self.setup.me, self.setup.nodes.len());
        let Some(ballot) = self.promised.max(self.ballot).next(me, nodes) else {
            // A faulty peer has used up the numbers.
            return;
        };
        self.ballot = ballot;
        self.promised = ballot;
        out.save(Record::Promised(ballot));
        self.phase = Phase::Promises(NodeSet::EMPTY, Accepted::default());
        self.send_to_acceptors(Message::Prepare(ballot), out);
        self.set_timer(out);
    }

    /// Counts a promise. With a majority, proposes in each instance the value that was accepted in
    /// the highest ballot, or no if there is none (GL §4.2).
    fn count_promise(&mut self, from: NodeId, accepted: Accepted, out: &mut Out<Self>) {
        let Phase::Promises(mut promises, mut highest) = self.phase else { return };
        promises.insert(from);
        // Within one ballot, acceptors report the same value or none for an instance.
        highest = match accepted.ballot == highest.ballot {
            true => Accepted { yes: highest.yes.union(accepted.yes), ..highest },
            false => highest.max(accepted),
        };
        self.phase = Phase::Promises(promises, highest);
        if !self.is_quorum(promises, Mutant::FewerPromises) {
            return;
        }
        let yes = match self.setup.mutant {
            Some(Mutant::IgnoreReports) => NodeSet::EMPTY,
            _ => highest.yes,
        };
        self.phase = Phase::Acceptors(NodeSet::EMPTY, yes);
        self.send_to_acceptors(Message::Accept(Accepted { ballot: self.ballot, yes }), out);
    }

    /// Counts an acceptor. With a majority, all instances have chosen their values.
    fn count_acceptor(&mut self, from: NodeId, out: &mut Out<Self>) {
        let Phase::Acceptors(mut acceptors, yes) = self.phase else { return };
        acceptors.insert(from);
        self.phase = Phase::Acceptors(acceptors, yes);
        if self.is_quorum(acceptors, Mutant::FewerAcceptors) {
            let commits = yes == self.setup.nodes;
            let decision = if commits { Decision::Commit } else { Decision::Abort };
            self.learn(decision, out);
            // Plain `send`: the decision is final, whether or not this node remembers it.
            let others = self.setup.nodes.iter().filter(|&node| node != self.setup.me);
            others.for_each(|node| out.send(node, Message::Decided(decision)));
        }
    }

    /// Learns the decision. It is final, so the client may see it before it is durable here.
    fn learn(&mut self, decision: Decision, out: &mut Out<Self>) {
        self.decided = Some(decision);
        out.cancel(Timeout);
        out.save(Record::Decided(decision));
        out.indicate(decision.outcome());
    }
}

named! {
    /// A deliberate bug. Each variant breaks one rule of the protocol.
    pub enum Mutant {
        /// A leader proposes values with one promise fewer than a majority.
        FewerPromises,
        /// A leader decides with one acceptor fewer than a majority.
        FewerAcceptors,
        /// A leader proposes to abort, whatever was accepted in lower ballots.
        IgnoreReports,
        /// A participant sends its yes before it is on disk.
        EarlyPrepared,
        /// An acceptor reports what it has accepted before it is on disk.
        EarlyAccepted,
        /// A prepared participant that waits for too long aborts.
        AbortInDoubt,
        /// A prepared participant waits for the decision of the first leader forever.
        NeverLead,
    }
}

impl Display for Accepted {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "yes={}@{}", self.yes, self.ballot)
    }
}

impl Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Message::Prepared => f.write_str("Prepared"),
            Message::Prepare(ballot) => write!(f, "Prepare ballot={ballot}"),
            Message::Promise(ballot, accepted) => write!(f, "Promise ballot={ballot} {accepted}"),
            Message::Accept(accepted) => write!(f, "Accept {accepted}"),
            Message::Accepted(ballot) => write!(f, "Accepted ballot={ballot}"),
            Message::Decided(decision) => write!(f, "{decision}"),
        }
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
            Record::Promised(ballot) => write!(f, "Promised {ballot}"),
            Record::Accepted(accepted) => write!(f, "Accepted {accepted}"),
            Record::Decided(decision) => write!(f, "{decision}"),
        }
    }
}
