//! Uniform reliable broadcast by majorities (Cachin, Guerraoui and Rodrigues 2011, algorithm 3.5;
//! cited as `CGR`).
//!
//! Every node relays a broadcast as in [`eager`](super::eager), but delivers it only once it knows
//! that a majority of all nodes has it. At least one node of that majority is correct, and from its
//! relay every correct node receives the broadcast. So a broadcast delivered anywhere, even by a
//! node that crashes right afterwards, is delivered everywhere.
//!
//! Cost: n(n-1) messages, as for eager broadcast, and one more delay.
//!
//! Model: perfect links, asynchronous; a minority of the nodes may crash and not restart. Plain
//! `send` is enough for every message: a node may count a crashed node as a holder, but the
//! majority also has a correct one. Quorum: a majority. It contains a correct node, and the correct
//! nodes are enough to form one. Receiving a copy from a node counts as its acknowledgement.
//!
//! Left out: waiting for all nodes that a perfect failure detector has not reported, which
//! tolerates any number of crashes (algorithm 3.4).

mod checks;
#[cfg(feature = "lab")]
pub(crate) mod exhibit;

use alloc::collections::BTreeMap;
use core::fmt::{self, Display};

use model::{Never, NodeId, NodeSet, Out, Process, Value, named};
use serde::{Deserialize, Serialize};

use super::{Broadcast, BroadcastId, BroadcastSet, Deliver};

/// A broadcast. It also acknowledges that its sender has a copy.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Message<V> {
    /// Identifies the broadcast.
    pub name: BroadcastId,
    /// The content.
    pub payload: V,
}

/// One node of the algorithm.
///
/// Invariants: each broadcast in `pending` or `delivered` was sent once to every other node; none
/// is in both, and none in `pending` is known to have reached a majority.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Majority<V> {
    me: NodeId,
    members: NodeSet,
    mutant: Option<Mutant>,
    /// Whether the node has started. It is false while the node is down.
    has_started: bool,
    /// The number of broadcasts that this node has sent.
    sent: u64,
    pending: BTreeMap<BroadcastId, Pending<V>>,
    delivered: BroadcastSet,
}

/// A broadcast that is not yet known to have reached a majority.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Pending<V> {
    payload: V,
    /// The nodes that are known to have a copy, including this one.
    holders: NodeSet,
}

impl<V: Value> Process for Majority<V> {
    type Request = Broadcast<V>;
    type Indication = Deliver<V>;
    type Message = Message<V>;
    type Timer = Never;
    type Record = Never;

    fn start(&mut self, _: &mut Out<Self>) {
        self.has_started = true;
    }

    // CGR algorithm 3.5, broadcast.
    fn request(&mut self, Broadcast(payload): Broadcast<V>, out: &mut Out<Self>) {
        self.sent += 1;
        let name = BroadcastId { origin: self.me, number: self.sent };
        self.receive(self.me, Message { name, payload }, out);
    }

    // CGR algorithm 3.5, beb-deliver: a copy is an acknowledgement.
    fn message(&mut self, from: NodeId, message: Message<V>, out: &mut Out<Self>) {
        self.receive(from, message, out);
    }
}

impl<V: Value> Majority<V> {
    /// Returns node `me` of `n0` to `n(nodes-1)`.
    pub fn new(me: NodeId, nodes: usize, mutant: Option<Mutant>) -> Majority<V> {
        Majority {
            me,
            members: NodeSet::first(nodes),
            mutant,
            has_started: false,
            sent: 0,
            pending: BTreeMap::new(),
            delivered: BroadcastSet::default(),
        }
    }

    fn has_copy(&self, name: BroadcastId) -> bool {
        self.pending.contains_key(&name) || self.delivered.contains(name)
    }

    /// Receives a copy of a broadcast from `holder`, and relays it if it is new.
    fn receive(
        &mut self,
        holder: NodeId,
        Message { name, payload }: Message<V>,
        out: &mut Out<Self>,
    ) {
        if self.delivered.contains(name) {
            return;
        }
        if !self.pending.contains_key(&name) {
            if name.origin == self.me || self.mutant != Some(Mutant::NoRelay) {
                self.send_all(name, &payload, out);
            }
            let holders = NodeSet::from_iter([self.me]);
            self.pending.insert(name, Pending { payload, holders });
        }
        self.count_copy(name, holder, out);
    }

    fn send_all(&self, name: BroadcastId, payload: &V, out: &mut Out<Self>) {
        for node in self.members.iter().filter(|&node| node != self.me) {
            out.send(node, Message { name, payload: payload.clone() });
        }
    }

    /// Counts a copy, and delivers the broadcast once a majority has one (CGR algorithm 3.5,
    /// candeliver).
    fn count_copy(&mut self, name: BroadcastId, holder: NodeId, out: &mut Out<Self>) {
        let Some(pending) = self.pending.get_mut(&name) else {
            return;
        };
        pending.holders.insert(holder);
        let quorum = match self.mutant {
            Some(Mutant::FewerCopies) => self.members.majority() - 1,
            Some(Mutant::DeliverAtOnce) => 1,
            _ => self.members.majority(),
        };
        if pending.holders.len() < quorum {
            return;
        }
        if let Some(Pending { payload, .. }) = self.pending.remove(&name) {
            if self.mutant != Some(Mutant::ForgetDelivered) {
                self.delivered.insert(name);
            }
            out.indicate(Deliver { from: name.origin, payload });
        }
    }
}

named! {
    /// A deliberate bug. Each variant breaks one rule of the protocol.
    pub enum Mutant {
        /// A broadcast is delivered with one copy fewer than a majority.
        FewerCopies,
        /// No node relays.
        NoRelay,
        /// A broadcast is delivered as soon as it arrives.
        DeliverAtOnce,
        /// A delivered broadcast is forgotten, so another copy counts as a new broadcast.
        ForgetDelivered,
    }
}

impl<V: Display> Display for Message<V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Data {} {}", self.name, self.payload)
    }
}
