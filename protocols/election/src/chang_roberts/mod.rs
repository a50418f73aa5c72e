//! Leader election on a ring, by numbers that travel in one direction (Chang and Roberts, "An
//! Improved Algorithm for Decentralized Extrema-Finding in Circular Configurations of Processes",
//! 1979, in the form of Coulouris and others, "Distributed Systems", 2012, section 15.3; cited as
//! `C12`).
//!
//! A node that begins an election sends its number to the next node of the ring. A node forwards
//! higher numbers and discards lower ones, instead of which it sends its own. So only the highest
//! number travels around the whole ring. The node that receives its own number is the leader, and
//! announces itself in a second round.
//!
//! Why it is safe: a number that returns to its node has passed every other node, and a higher one
//! would have discarded it. Why an election ends: no node discards the highest number.
//!
//! Cost: n messages for the announcement, and before it, if all nodes begin at once, between 2n-1
//! messages (each lower number is discarded at once) and n(n+1)/2 (the numbers are sorted against
//! the direction of travel). The mean over all orders is n(1 + 1/2 + ... + 1/n), about n ln n.
//! [Hirschberg and Sinclair](super::hirschberg_sinclair) avoid the quadratic case.
//!
//! Model: no faults, perfect links in any order, asynchronous. Nodes do not crash, so plain `send`
//! is enough for every message. No quorum: a message that has passed all nodes decides.
//!
//! Left out: a second election. There are no faults, so the first leader stays.

#[cfg(feature = "lab")]
pub(crate) mod exhibit;

use alloc::format;
use alloc::string::String;
use core::fmt::{self, Display};

use model::{Event, Invariant, Mark, Never, NodeId, Out, Process, Protocol, Rule, named};
use serde::{Deserialize, Serialize};

use super::{Elect, Elected};

/// A message to the next node of the ring.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Message {
    /// The number of a node that may become the leader.
    Election(NodeId),
    /// The number of the leader.
    Elected(NodeId),
}

/// One node of the ring.
///
/// Invariant: `is_participant` is true from the first number that the node sends until it knows the
/// leader.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct ChangRoberts {
    me: NodeId,
    next: NodeId,
    is_participant: bool,
    leader: Option<NodeId>,
    mutant: Option<Mutant>,
}

impl Process for ChangRoberts {
    type Request = Elect;
    type Indication = Elected;
    type Message = Message;
    type Timer = Never;
    type Record = Never;

    fn request(&mut self, Elect: Elect, out: &mut Out<Self>) {
        if self.leader.is_none() && !self.is_participant {
            self.send_number(self.me, out);
        }
    }

    fn message(&mut self, _: NodeId, message: Message, out: &mut Out<Self>) {
        match message {
            // The leader has been found, so this number cannot win.
            Message::Election(_) if self.leader.is_some() => {}
            // C12 §15.3: the process whose identifier returns becomes the coordinator.
            Message::Election(number) if number == self.me => self.learn_leader(number, out),
            Message::Election(number) => self.forward_higher(number, out),
            // C12 §15.3: every process but the new coordinator forwards the elected message.
            Message::Elected(leader) if leader != self.me => self.learn_leader(leader, out),
            Message::Elected(_) => {}
        }
    }
}

impl ChangRoberts {
    /// Returns a node that takes no part in an election yet. `next` is its neighbour on the ring.
    pub fn new(me: NodeId, next: NodeId, mutant: Option<Mutant>) -> ChangRoberts {
        ChangRoberts { me, next, is_participant: false, leader: None, mutant }
    }

    /// C12 §15.3: forwards a greater identifier. Replaces a smaller one by this node's own, unless
    /// that is on its way already.
    fn forward_higher(&mut self, number: NodeId, out: &mut Out<Self>) {
        let is_higher = match self.mutant {
            Some(Mutant::ForwardAll) => true,
            Some(Mutant::DiscardHigher) => number > self.me && !self.is_participant,
            _ => number > self.me,
        };
        if is_higher {
            self.send_number(number, out);
        } else if !self.is_participant {
            self.send_number(self.me, out);
        }
    }

    fn send_number(&mut self, number: NodeId, out: &mut Out<Self>) {
        self.is_participant = true;
        out.send(self.next, Message::Election(number));
    }

    fn learn_leader(&mut self, leader: NodeId, out: &mut Out<Self>) {
        self.is_participant = false;
        self.leader = Some(leader);
        out.indicate(Elected(leader));
        if self.mutant != Some(Mutant::NoAnnouncement) {
            out.send(self.next, Message::Elected(leader));
        }
    }
}

impl Protocol for ChangRoberts {
    type Mutant = Mutant;

    const INVARIANTS: &'static [Invariant<Self>] =
        &[Invariant { name: "all nodes took part in the election", holds: all_took_part }];

    const RULES: &'static [Rule<Self>] = &[Rule {
        name: "a node sends its number once, and stops after the election",
        holds: |step| {
            let (before, after) = (step.before, &step.after);
            let runs = step.sends(|sent| *sent == Message::Election(before.me));
            let is_late =
                before.leader.is_some() && step.sends(|sent| matches!(sent, Message::Election(_)));
            !(is_late || (runs && before.is_participant))
                && step.indications().all(|Elected(leader)| after.leader == Some(*leader))
        },
    }];

    const MARKS: &'static [Mark<Self>] = &[
        Mark { name: "a node leads", seen: |_, node| node.leader == Some(node.me) },
        Mark {
            name: "a node discards a lower number",
            seen: |event, node| {
                let Event::Message(_, Message::Election(number)) = event else { return false };
                *number < node.me && node.leader.is_none()
            },
        },
        Mark {
            name: "a node forwards a higher number",
            seen: |event, node| {
                let Event::Message(_, Message::Election(number)) = event else { return false };
                *number > node.me && node.leader.is_none()
            },
        },
    ];
}

/// The leader's number has really passed every node: none is still waiting to be asked.
fn all_took_part(nodes: &[&ChangRoberts]) -> Result<(), String> {
    let Some(leader) = nodes.iter().find_map(|node| node.leader) else { return Ok(()) };
    match nodes.iter().find(|node| !node.is_participant && node.leader.is_none()) {
        Some(node) => Err(format!("{leader} leads, but its number has not passed {}.", node.me)),
        None => Ok(()),
    }
}

named! {
    /// A deliberate bug. Each variant breaks one rule of the protocol.
    pub enum Mutant {
        /// A node forwards lower numbers too.
        ForwardAll,
        /// A node that has sent its own number discards all others.
        DiscardHigher,
        /// The leader does not announce itself.
        NoAnnouncement,
    }
}

impl Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Message::Election(number) => write!(f, "Election {number}"),
            Message::Elected(leader) => write!(f, "Elected {leader}"),
        }
    }
}
