//! Leader election on a ring in O(n log n) messages, by probes over growing distances (Hirschberg
//! and Sinclair, "Decentralized Extrema-Finding in Circular Configurations of Processors", 1980;
//! cited as `HS`).
//!
//! A candidate proceeds in phases. In phase k it sends its number 2^k nodes far in both directions.
//! A node discards lower numbers than its own. A number that comes through is answered, and a
//! candidate with both answers begins the next phase. The node that receives its own number is the
//! leader, and announces itself around the ring.
//!
//! Why it is safe: a number that returns to its node has passed every other node, and a higher one
//! would have discarded it.
//!
//! Why it is cheap: a candidate of phase k has beaten all nodes up to 2^(k-1) away on both sides.
//! Two such candidates are therefore more than 2^(k-1) nodes apart, so there are at most
//! n/(2^(k-1)+1) of them. Each causes at most 4·2^k messages, so that every phase costs at most 8n
//! messages, and there are 1 + ⌈log₂ n⌉ phases. [Chang and Roberts](super::chang_roberts) need n²/2
//! messages in the worst case, but fewer on average.
//!
//! Model: no faults, perfect links in any order, asynchronous. Nodes do not crash, so plain `send`
//! is enough for every message. No quorum: a message that has passed all nodes decides.
//!
//! Left out: a second election. There are no faults, so the first leader stays.

mod checks;
#[cfg(feature = "lab")]
pub(crate) mod exhibit;

use core::fmt::{self, Display};

use model::{Never, NodeId, Out, Process, named};
use serde::{Deserialize, Serialize};

use super::{Elect, Elected};

/// A direction around the ring.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Direction {
    /// Towards the next node.
    Forward,
    /// Towards the previous node.
    Back,
}

/// A message to a neighbour on the ring, with the direction in which it travels. The sender alone
/// does not show the direction, because both neighbours are the same node in a ring of two.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Message {
    /// The number of a candidate, which has this many nodes left to pass.
    Probe {
        /// The direction of travel.
        direction: Direction,
        /// The candidate.
        number: NodeId,
        /// The candidate's phase.
        phase: u32,
        /// The number of nodes that the probe may still reach, the receiver included.
        left: u64,
    },
    /// Tells a candidate that its number came through.
    Reply {
        /// The direction of travel: against that of the probe.
        direction: Direction,
        /// The candidate.
        number: NodeId,
    },
    /// The number of the leader, which travels forward.
    Elected(NodeId),
}

/// The state of a node in the election.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
enum Role {
    /// It has not heard of an election.
    Idle,
    /// It has sent its number.
    Candidate {
        phase: u32,
        /// The direction from which the first of the two replies has come.
        first_reply: Option<Direction>,
    },
    /// It knows the leader.
    Done(NodeId),
}

/// One node of the ring.
///
/// Invariant: a candidate in phase k is higher than all nodes up to 2^(k-1) away.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct HirschbergSinclair {
    me: NodeId,
    previous: NodeId,
    next: NodeId,
    role: Role,
    mutant: Option<Mutant>,
}

impl Process for HirschbergSinclair {
    type Request = Elect;
    type Indication = Elected;
    type Message = Message;
    type Timer = Never;
    type Record = Never;

    fn request(&mut self, Elect: Elect, out: &mut Out<Self>) {
        self.begin_if_idle(out);
    }

    fn message(&mut self, _: NodeId, message: Message, out: &mut Out<Self>) {
        match message {
            // The leader has been found, so this number cannot win.
            Message::Probe { .. } | Message::Reply { .. } if self.leader().is_some() => {}
            // HS, the processor whose own number returns wins.
            Message::Probe { number, .. } if number == self.me => self.learn_leader(number, out),
            // HS, a message goes through if its number is higher.
            Message::Probe { direction, number, phase, left } => {
                if number > self.me || self.mutant == Some(Mutant::PassAll) {
                    self.pass_on(direction, number, phase, left, out);
                } else {
                    self.begin_if_idle(out);
                }
            }
            Message::Reply { direction, number } if number == self.me => {
                self.count_reply(direction, out);
            }
            Message::Reply { direction, .. } => out.send(self.neighbour(direction), message),
            Message::Elected(leader) if leader != self.me => self.learn_leader(leader, out),
            Message::Elected(_) => {}
        }
    }
}

impl HirschbergSinclair {
    /// Returns a node between these neighbours, which has not heard of an election.
    pub fn new(
        me: NodeId,
        (previous, next): (NodeId, NodeId),
        mutant: Option<Mutant>,
    ) -> HirschbergSinclair {
        HirschbergSinclair { me, previous, next, role: Role::Idle, mutant }
    }

    fn leader(&self) -> Option<NodeId> {
        match self.role {
            Role::Done(leader) => Some(leader),
            Role::Idle | Role::Candidate { .. } => None,
        }
    }

    fn neighbour(&self, direction: Direction) -> NodeId {
        match direction {
            Direction::Forward => self.next,
            Direction::Back => self.previous,
        }
    }

    fn begin_if_idle(&mut self, out: &mut Out<Self>) {
        if self.role == Role::Idle {
            self.begin_phase(0, out);
        }
    }

    /// HS, `initiate`: sends the number 2^phase nodes far in both directions.
    fn begin_phase(&mut self, phase: u32, out: &mut Out<Self>) {
        self.role = Role::Candidate { phase, first_reply: None };
        // A ring has fewer than 2^64 nodes, so a probe has returned long before this saturates.
        let left = 1u64.checked_shl(phase).unwrap_or(u64::MAX);
        for direction in [Direction::Forward, Direction::Back] {
            let probe = Message::Probe { direction, number: self.me, phase, left };
            out.send(self.neighbour(direction), probe);
        }
    }

    /// Forwards the probe of a higher candidate, or answers it if this node is the last.
    fn pass_on(
        &mut self,
        direction: Direction,
        number: NodeId,
        phase: u32,
        left: u64,
        out: &mut Out<Self>,
    ) {
        if left > 1 {
            let probe = Message::Probe { direction, number, phase, left: left - 1 };
            return out.send(self.neighbour(direction), probe);
        }
        if self.mutant != Some(Mutant::NoReply) {
            let back = direction.opposite();
            out.send(self.neighbour(back), Message::Reply { direction: back, number });
        }
    }

    /// HS: a candidate with both replies begins the next phase.
    fn count_reply(&mut self, direction: Direction, out: &mut Out<Self>) {
        let Role::Candidate { phase, first_reply } = &mut self.role else { return };
        match *first_reply {
            None => *first_reply = Some(direction),
            Some(first) if first == direction => {}
            Some(_) => {
                let next = phase.saturating_add(1);
                self.begin_phase(next, out);
            }
        }
    }

    fn learn_leader(&mut self, leader: NodeId, out: &mut Out<Self>) {
        self.role = Role::Done(leader);
        out.indicate(Elected(leader));
        if self.mutant != Some(Mutant::NoAnnouncement) {
            out.send(self.next, Message::Elected(leader));
        }
    }
}

impl Direction {
    fn opposite(self) -> Direction {
        match self {
            Direction::Forward => Direction::Back,
            Direction::Back => Direction::Forward,
        }
    }
}

named! {
    /// A deliberate bug. Each variant breaks one rule of the protocol.
    pub enum Mutant {
        /// A node lets lower numbers pass too.
        PassAll,
        /// The last node that a probe reaches does not answer it.
        NoReply,
        /// The leader does not announce itself.
        NoAnnouncement,
    }
}

impl Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Message::Probe { direction, number, phase, left } => {
                write!(f, "Probe {number} phase={phase} left={left} {direction}")
            }
            Message::Reply { direction, number } => write!(f, "Reply {number} {direction}"),
            Message::Elected(leader) => write!(f, "Elected {leader}"),
        }
    }
}

impl Display for Direction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Direction::Forward => "forward",
            Direction::Back => "back",
        })
    }
}
