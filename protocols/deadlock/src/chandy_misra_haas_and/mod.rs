//! Deadlock detection by edge chasing, in the AND model (Chandy, Misra and Haas, "Distributed
//! Deadlock Detection", 1983, cited as `CMH`; with the numbers and the proof of Chandy and Misra,
//! "A Distributed Algorithm for Detecting Resource Deadlocks in Distributed Systems", 1982).
//!
//! A blocked node that suspects a deadlock sends a probe to every node that it waits for. A node
//! forwards a probe to every node that it waits for itself, if it is blocked and has not granted
//! the sender's request; it does so once per detection. A probe that returns to its initiator has
//! followed a cycle of waits.
//!
//! Why it reports no phantom deadlock: a node forwards a probe only if the sender waits for it, and
//! it stays blocked until all nodes that it sent the probe to have granted. The next node accepts
//! the probe only if it has not granted. So when a probe arrives, all waits on its path still hold.
//! Why it misses no deadlock: links keep their order, so a probe arrives after the request of the
//! same sender. A permanent wait is therefore known to the receiver when the probe arrives.
//!
//! Cost: at most one probe per wait and detection, and one message delay for each wait on the
//! cycle.
//!
//! Model: no faults, perfect FIFO links, asynchronous. No node stops waiting before all have
//! granted, and only active nodes grant. Nodes do not crash, so plain `send` is enough for every
//! message. No quorum.
//!
//! Each node has one process. The paper's controllers, which follow waits between processes of one
//! site without messages, therefore have nothing to do.
//!
//! Left out: when to begin a detection (CMH §4: some time after blocking), which the client
//! decides; and informing the other nodes on the cycle.

mod checks;
#[cfg(feature = "lab")]
pub(crate) mod exhibit;

use core::fmt::{self, Display};

use model::{Never, NodeId, NodeMap, NodeSet, Out, Process, named};
use serde::{Deserialize, Serialize};

use super::{Indication, Request};

/// A message between two nodes.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the comment of a variant explains its fields")]
pub enum Message {
    /// The sender waits for the receiver.
    Request,
    /// The receiver no longer has to wait for the sender.
    Grant,
    /// CMH, probe(initiator, sender, receiver): the initiator waits for the sender, directly or
    /// through other nodes, and the sender waits for the receiver. Each initiator numbers its
    /// detections from 1.
    Probe { initiator: NodeId, number: u64 },
}

/// One node of the algorithm.
///
/// Invariants: the node is blocked exactly while `waiting` is not empty. Each node in `requesters`
/// has this node in its `waiting`. No number in `forwarded` is higher than the initiator's
/// `detections`.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct ChandyMisraHaasAnd {
    me: NodeId,
    others: NodeSet,
    /// The nodes that it waits for: they have not granted yet, as far as this node knows.
    waiting: NodeSet,
    /// The nodes whose request it has not granted; the paper calls these waits black edges.
    requesters: NodeSet,
    /// The number of detections that this node has begun.
    detections: u64,
    /// The newest of its own detections that found a deadlock.
    found: u64,
    /// For each initiator, the newest detection whose probe this node has forwarded. CMH keeps a
    /// flag, dependent(initiator), and resets it. A number needs no reset, and lets an initiator
    /// detect again.
    forwarded: NodeMap<u64>,
    mutant: Option<Mutant>,
}

impl Process for ChandyMisraHaasAnd {
    type Request = Request;
    type Indication = Indication;
    type Message = Message;
    type Timer = Never;
    type Record = Never;

    fn request(&mut self, request: Request, out: &mut Out<Self>) {
        match request {
            Request::Block(nodes) => self.block(nodes, out),
            Request::Grant(node) => self.grant(node, out),
            // CMH §4.2, initiation.
            Request::Detect => self.detect(out),
        }
    }

    fn message(&mut self, from: NodeId, message: Message, out: &mut Out<Self>) {
        if !self.others.contains(from) {
            return;
        }
        match message {
            Message::Request => {
                if self.requesters.insert(from) {
                    out.indicate(Indication::Asked(from));
                }
            }
            Message::Grant => {
                if self.waiting.remove(from) && self.waiting.is_empty() {
                    out.indicate(Indication::Active);
                }
            }
            // CMH §4.2, on receiving a probe.
            Message::Probe { initiator, number } => {
                self.receive_probe(from, initiator, number, out);
            }
        }
    }
}

impl ChandyMisraHaasAnd {
    /// Returns node `me` of `n0` to `n(nodes-1)`, which waits for no node.
    pub fn new(me: NodeId, nodes: usize, mutant: Option<Mutant>) -> ChandyMisraHaasAnd {
        let mut others = NodeSet::first(nodes);
        assert!(others.remove(me), "The node must be a member of its cluster.");
        ChandyMisraHaasAnd {
            me,
            others,
            waiting: NodeSet::EMPTY,
            requesters: NodeSet::EMPTY,
            detections: 0,
            found: 0,
            forwarded: NodeMap::new(),
            mutant,
        }
    }

    fn is_blocked(&self) -> bool {
        !self.waiting.is_empty()
    }

    fn block(&mut self, nodes: NodeSet, out: &mut Out<Self>) {
        let nodes = nodes.intersection(self.others);
        if self.is_blocked() || nodes.is_empty() {
            return;
        }
        self.waiting = nodes;
        out.indicate(Indication::Blocked(nodes));
        nodes.iter().for_each(|node| out.send(node, Message::Request));
    }

    /// Grants the request of a node. In the AND model, only active nodes grant.
    fn grant(&mut self, node: NodeId, out: &mut Out<Self>) {
        let can_grant = !self.is_blocked() || self.mutant == Some(Mutant::GrantBlocked);
        if can_grant && self.requesters.remove(node) {
            out.indicate(Indication::Granted(node));
            out.send(node, Message::Grant);
        }
    }

    fn detect(&mut self, out: &mut Out<Self>) {
        if self.is_blocked() {
            let is_new = self.mutant != Some(Mutant::OneNumber) || self.detections == 0;
            self.detections += u64::from(is_new);
            self.send_probes(self.me, self.detections, out);
        }
    }

    /// Sends a probe to every node that this node waits for.
    fn send_probes(&self, initiator: NodeId, number: u64, out: &mut Out<Self>) {
        let limit = if self.mutant == Some(Mutant::ForwardOne) { 1 } else { NodeSet::CAPACITY };
        for node in self.waiting.iter().take(limit) {
            out.send(node, Message::Probe { initiator, number });
        }
    }

    /// Handles a probe. It counts only if its sender waits for this node, and this node is blocked
    /// itself.
    fn receive_probe(&mut self, from: NodeId, initiator: NodeId, number: u64, out: &mut Out<Self>) {
        let sender_waits = self.requesters.contains(from) || self.mutant == Some(Mutant::TakeWhite);
        if !sender_waits || !self.is_blocked() {
            return;
        }
        if initiator == self.me || self.mutant == Some(Mutant::AnyInitiator) {
            if number > self.found {
                self.found = number;
                out.indicate(Indication::Deadlock);
            }
            return;
        }
        let newest = self.forwarded.get_or_default(initiator);
        if number > *newest {
            *newest = number;
            self.send_probes(initiator, number, out);
        }
    }
}

named! {
    /// A deliberate bug. Each variant breaks one rule of the protocol.
    pub enum Mutant {
        /// A node accepts a probe although it has granted the sender's request.
        TakeWhite,
        /// A probe reports a deadlock at any blocked node, not only at its initiator.
        AnyInitiator,
        /// A blocked node grants requests.
        GrantBlocked,
        /// All detections of an initiator have the same number, so only the first one's probes are
        /// forwarded.
        OneNumber,
        /// A node sends a probe to only one of the nodes that it waits for.
        ForwardOne,
    }
}

impl Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Message::Request => f.write_str("Request"),
            Message::Grant => f.write_str("Grant"),
            Message::Probe { initiator, number } => write!(f, "Probe({initiator}) #{number}"),
        }
    }
}
