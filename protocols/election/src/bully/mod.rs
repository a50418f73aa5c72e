//! The bully algorithm: the highest node that is up takes the lead (Garcia-Molina, "Elections in a
//! Distributed Computing System", 1982, in the form of Coulouris and others, "Distributed Systems",
//! 2012, section 15.3; cited as `C12`).
//!
//! A node that begins an election asks all higher nodes. If none answers in time, they have all
//! crashed, and the node announces itself to all lower ones. If one answers, it takes over: it
//! begins an election of its own. Should it crash before there is a leader, the node begins again.
//!
//! Why it is safe: messages and answers have a known maximum delay, so silence proves a crash. A
//! node leads only after the silence of all higher nodes, and crashed nodes do not return. Without
//! that bound, a slow node is taken for a crashed one, and two nodes lead.
//!
//! Cost: n-1 messages if the highest node begins, and n²-1 if the lowest does, because every node
//! then asks all higher ones. Here n counts the nodes that are up.
//!
//! Model: crash-stop of all nodes but one, perfect links in any order, synchronous. Nodes do not
//! recover, so no node can forget what it sent, and plain `send` is enough for every message. No
//! quorum: the clock decides.
//!
//! Clients request an election when the leader has been silent for longer than a message takes.
//! Otherwise the announcement of a leader that has just crashed may still be in flight, and end the
//! new election.
//!
//! Left out: nodes that recover. The paper's invitation algorithm (§4) needs no bound on delays,
//! but then several groups may have a leader each.

mod checks;
#[cfg(feature = "lab")]
pub(crate) mod exhibit;

use core::fmt::{self, Display};
use core::time::Duration;

use model::{Never, NodeId, NodeSet, Out, Process, named};
use serde::{Deserialize, Serialize};

use super::{Elect, Elected};

/// A message between two nodes.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Message {
    /// Asks a higher node whether it is up.
    Election,
    /// Tells a lower node that the sender takes over.
    Answer,
    /// Tells a lower node that the sender leads.
    Coordinator,
}

/// The timer of a node that waits for a message.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Timer {
    /// The message would have arrived by now.
    Silence,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
enum Phase {
    /// It takes no part in an election.
    Idle,
    /// It waits for an answer of a higher node.
    Asking,
    /// A higher node has answered; it waits for the announcement of the leader.
    Yielding,
}

/// One node of the algorithm.
///
/// Invariants: the timer is set exactly while the node is not idle. A leader is never lower than
/// the node that elects it.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Bully {
    me: NodeId,
    others: NodeSet,
    /// The longest time from a message to the arrival of its answer: `T` in C12.
    round_trip: Duration,
    phase: Phase,
    leader: Option<NodeId>,
    mutant: Option<Mutant>,
}

impl Process for Bully {
    type Request = Elect;
    type Indication = Elected;
    type Message = Message;
    type Timer = Timer;
    type Record = Never;

    fn request(&mut self, Elect: Elect, out: &mut Out<Self>) {
        if self.phase == Phase::Idle {
            self.begin_election(out);
        }
    }

    fn message(&mut self, from: NodeId, message: Message, out: &mut Out<Self>) {
        match message {
            _ if !self.others.contains(from) => {}
            // The election is over already. The announcement also serves as the answer.
            Message::Election if self.leader == Some(self.me) => {
                out.send(from, Message::Coordinator);
            }
            // C12 §15.3: the receiver answers and begins another election, unless it has begun one.
            Message::Election => {
                if self.mutant != Some(Mutant::NoAnswer) {
                    out.send(from, Message::Answer);
                }
                if self.phase == Phase::Idle {
                    self.begin_election(out);
                }
            }
            // C12 §15.3: the process waits a further period T' for a coordinator message.
            Message::Answer if self.phase == Phase::Asking => {
                self.phase = Phase::Yielding;
                // The higher node needs up to a round trip to find that it leads, and its own
                // messages take up to another.
                out.set(Timer::Silence, self.round_trip * 2..self.round_trip * 2);
            }
            Message::Answer => {}
            // C12 §15.3: the receiver treats the sender as the coordinator.
            Message::Coordinator => {
                self.phase = Phase::Idle;
                out.cancel(Timer::Silence);
                self.elect(from, out);
            }
        }
    }

    fn timer(&mut self, Timer::Silence: Timer, out: &mut Out<Self>) {
        match self.phase {
            Phase::Idle => {}
            // C12 §15.3: if no answer arrives within T, the process is the coordinator.
            Phase::Asking => self.lead(out),
            // C12 §15.3: if no coordinator message arrives, the process begins another election.
            Phase::Yielding => {
                if self.mutant != Some(Mutant::WaitForever) {
                    self.begin_election(out);
                }
            }
        }
    }
}

impl Bully {
    /// Returns node `me` of `n0` to `n(nodes-1)`, which knows no leader. An answer arrives at most
    /// `round_trip` after its question was sent.
    pub fn new(me: NodeId, nodes: usize, round_trip: Duration, mutant: Option<Mutant>) -> Bully {
        let mut others = NodeSet::first(nodes);
        assert!(others.remove(me), "The node must be a member of its cluster.");
        Bully { me, others, round_trip, phase: Phase::Idle, leader: None, mutant }
    }

    fn begin_election(&mut self, out: &mut Out<Self>) {
        self.leader = None;
        let asked = if self.mutant == Some(Mutant::AskOne) { 1 } else { usize::MAX };
        let higher: NodeSet =
            self.others.iter().filter(|&node| node > self.me).take(asked).collect();
        if higher.is_empty() {
            return self.lead(out);
        }
        self.phase = Phase::Asking;
        higher.iter().for_each(|node| out.send(node, Message::Election));
        out.set(Timer::Silence, self.round_trip..self.round_trip);
    }

    fn lead(&mut self, out: &mut Out<Self>) {
        self.phase = Phase::Idle;
        let lower = self.others.iter().filter(|&node| node < self.me);
        lower.for_each(|node| out.send(node, Message::Coordinator));
        self.elect(self.me, out);
    }

    fn elect(&mut self, leader: NodeId, out: &mut Out<Self>) {
        self.leader = Some(leader);
        out.indicate(Elected(leader));
    }
}

named! {
    /// A deliberate bug. Each variant breaks one rule of the protocol.
    pub enum Mutant {
        /// A node does not answer lower nodes.
        NoAnswer,
        /// A node asks only one of the higher nodes.
        AskOne,
        /// A node that has received an answer waits for the leader forever.
        WaitForever,
    }
}

impl Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // Variants without fields print as their names.
        fmt::Debug::fmt(self, f)
    }
}

impl Display for Timer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("silence")
    }
}
