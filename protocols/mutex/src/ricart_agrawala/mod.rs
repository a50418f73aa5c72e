//! Mutual exclusion by permission of every other node (Ricart and Agrawala, "An Optimal Algorithm
//! for Mutual Exclusion in Computer Networks", 1981; cited as `RA`).
//!
//! A node that wants to enter sends a timestamped request to every other node, and enters when all
//! of them have replied. A node that receives a request replies at once, unless it is inside, or
//! has an older request of its own; then it defers the reply until it leaves. Node numbers break
//! ties between equal timestamps, so that of any two requests exactly one is the older.
//!
//! Why it is safe: suppose two nodes are inside at the same time. Each has replied to the other.
//! The node with the older request received the younger one either before it sent its own request,
//! and then its own timestamp would be higher, or after, and then it would have deferred the reply.
//!
//! Cost: 2(n-1) messages per entry, and one message delay between a leave and the next entry. In
//! exchange, a single node that stops blocks all others.
//!
//! Model: no faults, perfect links in any order, asynchronous. Nodes do not crash, so plain `send`
//! is enough for every message. Quorum: all nodes.
//!
//! Left out: the paper's variants (§6: shared readers, bounded numbers, nodes that come and go).
//! The paper counts outstanding replies; here they are a set, so that a state shows which replies
//! are missing.

mod checks;
#[cfg(feature = "lab")]
pub(crate) mod exhibit;

use core::fmt::{self, Display};

use model::{Event, Never, NodeId, NodeSet, Out, Process, named};
use serde::{Deserialize, Serialize};

use super::{Indication, Request};

/// A message between two nodes.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Message {
    /// Asks for permission to enter, with a timestamp.
    Request(u64),
    /// Gives permission.
    Reply,
}

/// The state of a node's own request.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
enum Phase {
    Outside,
    /// It has sent a request with this timestamp; `missing` have not replied.
    Waiting {
        timestamp: u64,
        missing: NodeSet,
    },
    /// It has entered with this timestamp.
    Inside {
        timestamp: u64,
    },
}

/// One node of the algorithm.
///
/// Invariants: `highest` is at least every timestamp sent or received. Nodes in `deferred` wait for
/// this node's reply; there are none while it is outside. `missing` is never empty while it waits.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct RicartAgrawala {
    me: NodeId,
    others: NodeSet,
    /// Whether the node has started. It is false while the node is down.
    has_started: bool,
    highest: u64,
    phase: Phase,
    deferred: NodeSet,
    mutant: Option<Mutant>,
}

impl Process for RicartAgrawala {
    type Request = Request;
    type Indication = Indication;
    type Message = Message;
    type Timer = Never;
    type Record = Never;

    fn start(&mut self, _: &mut Out<Self>) {
        self.has_started = true;
    }

    fn request(&mut self, request: Request, out: &mut Out<Self>) {
        match (request, self.phase) {
            // RA, the process invoking mutual exclusion, up to the critical section.
            (Request::Enter, Phase::Outside) => self.request_permission(out),
            // RA, the same process, after the critical section.
            (Request::Leave, Phase::Inside { .. }) => self.leave(out),
            (Request::Enter, Phase::Waiting { .. } | Phase::Inside { .. }) => {}
            (Request::Leave, Phase::Outside | Phase::Waiting { .. }) => {}
        }
    }

    fn message(&mut self, from: NodeId, message: Message, out: &mut Out<Self>) {
        match message {
            _ if !self.others.contains(from) => {}
            // RA, the process receiving REQUEST messages.
            Message::Request(timestamp) => self.reply_or_defer(from, timestamp, out),
            // RA, the process receiving REPLY messages.
            Message::Reply => {
                if let Phase::Waiting { missing, .. } = &mut self.phase {
                    missing.remove(from);
                    self.enter_if_permitted(out);
                }
            }
        }
    }
}

impl RicartAgrawala {
    /// Returns node `me` of `n0` to `n(nodes-1)`. It is outside, and has seen timestamps up to
    /// `highest`.
    pub fn new(me: NodeId, nodes: usize, highest: u64, mutant: Option<Mutant>) -> RicartAgrawala {
        let mut others = NodeSet::first(nodes);
        assert!(others.remove(me), "The node must be a member of its cluster.");
        let (phase, deferred) = (Phase::Outside, NodeSet::EMPTY);
        RicartAgrawala { me, others, has_started: false, highest, phase, deferred, mutant }
    }

    fn request_permission(&mut self, out: &mut Out<Self>) {
        let step = u64::from(self.mutant != Some(Mutant::SameNumber));
        // No node enters 2^64 times. Saturation keeps a forged timestamp from causing a panic.
        let timestamp = self.highest.saturating_add(step);
        self.highest = timestamp;
        self.others.iter().for_each(|node| out.send(node, Message::Request(timestamp)));
        self.phase = Phase::Waiting { timestamp, missing: self.others };
        self.enter_if_permitted(out);
    }

    fn reply_or_defer(&mut self, from: NodeId, timestamp: u64, out: &mut Out<Self>) {
        if self.mutant != Some(Mutant::UnseenNumber) {
            self.highest = self.highest.max(timestamp);
        }
        if self.has_older_request(from, timestamp) {
            self.deferred.insert(from);
        } else {
            out.send(from, Message::Reply);
        }
    }

    /// Returns this node's request, granted or not. The smaller of two requests is the older one.
    fn own_request(&self) -> Option<(u64, NodeId)> {
        match self.phase {
            Phase::Outside => None,
            Phase::Waiting { timestamp, .. } | Phase::Inside { timestamp } => {
                Some((timestamp, self.me))
            }
        }
    }

    fn has_older_request(&self, from: NodeId, timestamp: u64) -> bool {
        let Some(own) = self.own_request() else { return false };
        match self.mutant {
            Some(Mutant::NumberAlone) => own.0 < timestamp,
            Some(Mutant::ReplyInside) if self.is_inside() => false,
            Some(Mutant::DeferAlways) => true,
            _ => own < (timestamp, from),
        }
    }

    /// Enters once all other nodes have replied: the quorum is all nodes.
    fn enter_if_permitted(&mut self, out: &mut Out<Self>) {
        let allowed_missing = usize::from(self.mutant == Some(Mutant::FewerReplies));
        if let Phase::Waiting { timestamp, missing } = self.phase
            && missing.len() <= allowed_missing
        {
            self.phase = Phase::Inside { timestamp };
            out.indicate(Indication::Entered);
        }
    }

    fn leave(&mut self, out: &mut Out<Self>) {
        self.phase = Phase::Outside;
        out.indicate(Indication::Left);
        let deferred = core::mem::take(&mut self.deferred);
        if self.mutant != Some(Mutant::ForgetDeferred) {
            deferred.iter().for_each(|node| out.send(node, Message::Reply));
        }
    }
}

impl RicartAgrawala {
    fn is_inside(&self) -> bool {
        matches!(self.phase, Phase::Inside { .. })
    }

    fn is_waiting(&self) -> bool {
        matches!(self.phase, Phase::Waiting { .. })
    }

    /// Returns whether the reply to this event, if it is a request, was deferred.
    fn has_deferred(&self, event: &Event<Self>) -> Option<bool> {
        let Event::Message(from, Message::Request(_)) = event else { return None };
        Some(self.deferred.contains(*from))
    }
}

named! {
    /// A deliberate bug. Each variant breaks one rule of the protocol.
    pub enum Mutant {
        /// Ties between equal timestamps are not broken: both nodes reply.
        NumberAlone,
        /// A node inside replies at once.
        ReplyInside,
        /// A node with a request never replies.
        DeferAlways,
        /// A node enters with one reply missing.
        FewerReplies,
        /// A node that leaves forgets the replies that it deferred.
        ForgetDeferred,
        /// A request has the highest timestamp seen, not a higher one.
        SameNumber,
        /// A node ignores the timestamps of others when it chooses its own.
        UnseenNumber,
    }
}

impl Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Message::Request(timestamp) => write!(f, "Request #{timestamp}"),
            Message::Reply => f.write_str("Reply"),
        }
    }
}
