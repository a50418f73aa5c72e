//! Causal broadcast (Birman, Schiper and Stephenson, "Lightweight Causal and Atomic Group
//! Multicast", 1991, §5.1, CBCAST; cited as `BSS`).
//!
//! Each broadcast carries a vector: the number of broadcasts of each node that its sender had
//! delivered before, and its own number. A receiver holds the broadcast back until it has delivered
//! as many. So no node delivers an answer before the question, and concurrent broadcasts do not
//! wait for each other.
//!
//! Cost: no messages beyond those of the layer below, n numbers in each, and no delay unless a
//! broadcast arrives too early. That is n-1 messages over best-effort broadcast, as in the paper,
//! and n(n-1) over eager broadcast, which adds agreement.
//!
//! Model: that of [`eager`] reliable broadcast, the layer below: perfect links, asynchronous, any
//! number of nodes may crash and not restart. No quorum.
//!
//! Left out: overlapping groups and views (§5.2, §5.3).

mod checks;
#[cfg(feature = "lab")]
pub(crate) mod exhibit;

use alloc::collections::BTreeMap;
use core::fmt::{self, Display};

use model::{Never, NodeId, Out, Process, Value, named};
use protocols_clock::vector::Vector;
use serde::{Deserialize, Serialize};

use super::eager::{self, Eager};
use super::{Broadcast, BroadcastId, Deliver};

/// A payload with a vector, which shows the broadcasts that happened before it.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Timestamped<V> {
    /// The content.
    pub payload: V,
    /// The number of broadcasts of each node that the sender had delivered; for the sender itself,
    /// the number of this broadcast.
    pub stamp: Vector,
}

/// One node of the algorithm.
///
/// Invariants: `delivered` counts the delivered broadcasts of each node; every broadcast in `held`
/// waits for one that has not been delivered here.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Causal<V> {
    me: NodeId,
    mutant: Option<Mutant>,
    /// The number of broadcasts that this node has sent.
    sent: u64,
    /// The number of delivered broadcasts of each node: VT in the paper.
    delivered: Vector,
    /// The broadcasts that arrived too early.
    held: BTreeMap<BroadcastId, Timestamped<V>>,
    eager: Eager<Timestamped<V>>,
}

impl<V: Value> Process for Causal<V> {
    type Request = Broadcast<V>;
    type Indication = Deliver<V>;
    type Message = eager::Message<Timestamped<V>>;
    type Timer = Never;
    type Record = Never;

    fn start(&mut self, out: &mut Out<Self>) {
        self.with_eager(out, |eager, out| eager.start(out));
    }

    // BSS §5.1, rule 1. The layer below delivers a node's own broadcast like any other.
    fn request(&mut self, Broadcast(payload): Broadcast<V>, out: &mut Out<Self>) {
        self.sent += 1;
        let mut stamp = match self.mutant {
            Some(Mutant::StampOwn) => Vector::default(),
            _ => self.delivered.clone(),
        };
        stamp.set(self.me, self.sent);
        let broadcast = Broadcast(Timestamped { payload, stamp });
        self.with_eager(out, |eager, out| eager.request(broadcast, out));
    }

    fn message(&mut self, from: NodeId, message: Self::Message, out: &mut Out<Self>) {
        self.with_eager(out, |eager, out| eager.message(from, message, out));
    }
}

impl<V: Value> Causal<V> {
    /// Returns node `me` on top of this reliable broadcast.
    pub fn new(me: NodeId, eager: Eager<Timestamped<V>>, mutant: Option<Mutant>) -> Causal<V> {
        let (delivered, held) = (Vector::default(), BTreeMap::new());
        Causal { me, mutant, sent: 0, delivered, held, eager }
    }

    /// Runs a handler of the layer below, and handles the broadcasts that it delivers.
    fn with_eager(
        &mut self,
        out: &mut Out<Self>,
        run: impl FnOnce(&mut Eager<Timestamped<V>>, &mut Out<Eager<Timestamped<V>>>),
    ) {
        let lift = (|message| message, |timer| timer, |record| record);
        for Deliver { from, payload } in out.run_child(lift, |child| run(&mut self.eager, child)) {
            let name = BroadcastId { origin: from, number: payload.stamp.get(from) };
            self.held.insert(name, payload);
            self.deliver_ready(out);
        }
    }

    /// Delivers held broadcasts until each one that is left waits for another (BSS §5.1, rule 2).
    fn deliver_ready(&mut self, out: &mut Out<Self>) {
        loop {
            let is_ready =
                |(name, held): &(&BroadcastId, &Timestamped<V>)| self.may_deliver(**name, held);
            let Some(name) = self.held.iter().find(is_ready).map(|(&name, _)| name) else {
                return;
            };
            if let Some(Timestamped { payload, .. }) = self.held.remove(&name) {
                // BSS §5.1, rule 3.
                self.delivered.set(name.origin, name.number);
                out.indicate(Deliver { from: name.origin, payload });
            }
            if self.mutant == Some(Mutant::ReleaseOne) {
                return;
            }
        }
    }

    /// Returns whether this is the sender's next broadcast, and this node has delivered all that
    /// the sender had delivered before it (BSS §5.1, rule 2).
    fn may_deliver(
        &self,
        BroadcastId { origin, number }: BroadcastId,
        held: &Timestamped<V>,
    ) -> bool {
        let is_next = number == self.delivered.get(origin) + 1;
        let mut others = held.stamp.iter().filter(|&(node, _)| node != origin);
        let has_predecessors = others.all(|(node, count)| count <= self.delivered.get(node));
        match self.mutant {
            Some(Mutant::HoldNothing) => true,
            Some(Mutant::SkipOwn) => has_predecessors,
            Some(Mutant::SkipOthers) => is_next,
            _ => is_next && has_predecessors,
        }
    }
}

named! {
    /// A deliberate bug. Each variant breaks one rule of the protocol.
    pub enum Mutant {
        /// A broadcast does not wait for earlier ones from the same node.
        SkipOwn,
        /// A broadcast does not wait for broadcasts of other nodes that happened before it.
        SkipOthers,
        /// Nothing is held back.
        HoldNothing,
        /// A vector leaves out the broadcasts of other nodes.
        StampOwn,
        /// At most one held broadcast is delivered per arrival.
        ReleaseOne,
    }
}

impl<V: Display> Display for Timestamped<V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.payload, self.stamp)
    }
}
