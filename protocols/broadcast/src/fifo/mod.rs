//! FIFO broadcast (Cachin, Guerraoui and Rodrigues, "Introduction to Reliable and Secure
//! Distributed Programming", 2011, algorithm 3.12; cited as `CGR`).
//!
//! Each broadcast carries its number among those of its sender. A receiver holds it back until it
//! has delivered all earlier ones of the same sender. So the broadcasts of one node arrive
//! everywhere in the order in which it sent them. Broadcasts of different nodes do not wait for
//! each other: an answer may still overtake its question, which
//! [`causal`](super::causal) broadcast prevents.
//!
//! Cost: no messages beyond those of the layer below, one number in each, and no delay unless a
//! broadcast arrives too early.
//!
//! Model: that of the broadcast below. Above [`eager`](super::eager) reliable broadcast: perfect
//! links in any order, asynchronous, any number of nodes may crash and not restart. No quorum.
//!
//! Above a [total-order broadcast](super::consensus_based), the result is *FIFO-total order*: every
//! node holds back the same broadcasts and releases them at the same places of the order, so the
//! order that comes out is still the same everywhere.

#[cfg(feature = "lab")]
pub(crate) mod exhibit;

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt::{self, Display};

use model::{Invariant, Mark, NodeId, NodeMap, Out, Process, Protocol, Value, named};
use serde::{Deserialize, Serialize};

use super::eager::Eager;
use super::{Broadcast, BroadcastId, Deliver};

/// A payload with its number among the broadcasts of its sender, from 1.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Numbered<V> {
    /// The number.
    pub number: u64,
    /// The content.
    pub payload: V,
}

/// One node of the algorithm, above the broadcast `B`.
///
/// Invariants: this node has delivered the first `delivered` broadcasts of each node. Every
/// broadcast in `held` waits for an earlier one.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Fifo<V, B = Eager<Numbered<V>>> {
    me: NodeId,
    mutant: Option<Mutant>,
    /// The number of broadcasts that this node has sent: `lsn` in CGR.
    sent: u64,
    /// The number of delivered broadcasts of each node: `next` in CGR, less one.
    delivered: NodeMap<u64>,
    /// The broadcasts that arrived too early: `pending` in CGR.
    held: BTreeMap<BroadcastId, V>,
    below: B,
}

impl<V, B> Process for Fifo<V, B>
where
    V: Value,
    B: Process<Request = Broadcast<Numbered<V>>, Indication = Deliver<Numbered<V>>>,
{
    type Request = Broadcast<V>;
    type Indication = Deliver<V>;
    type Message = B::Message;
    type Timer = B::Timer;
    type Record = B::Record;

    fn recover(&mut self, record: B::Record) {
        self.below.recover(record);
    }

    fn records(&self) -> Vec<B::Record> {
        self.below.records()
    }

    fn start(&mut self, out: &mut Out<Self>) {
        self.with_below(out, |below, out| below.start(out));
    }

    // CGR algorithm 3.12, broadcast.
    fn request(&mut self, Broadcast(payload): Broadcast<V>, out: &mut Out<Self>) {
        self.sent += 1;
        let broadcast = Broadcast(Numbered { number: self.sent, payload });
        self.with_below(out, |below, out| below.request(broadcast, out));
    }

    fn message(&mut self, from: NodeId, message: Self::Message, out: &mut Out<Self>) {
        self.with_below(out, |below, out| below.message(from, message, out));
    }

    fn timer(&mut self, timer: B::Timer, out: &mut Out<Self>) {
        self.with_below(out, |below, out| below.timer(timer, out));
    }
}

impl<V, B> Fifo<V, B>
where
    V: Value,
    B: Process<Request = Broadcast<Numbered<V>>, Indication = Deliver<Numbered<V>>>,
{
    /// Returns node `me` on top of this broadcast.
    pub fn new(me: NodeId, below: B, mutant: Option<Mutant>) -> Fifo<V, B> {
        Fifo { me, mutant, sent: 0, delivered: NodeMap::new(), held: BTreeMap::new(), below }
    }

    /// Runs a handler of the layer below, and handles the broadcasts that it delivers.
    fn with_below(&mut self, out: &mut Out<Self>, run: impl FnOnce(&mut B, &mut Out<B>)) {
        let lift = (|message| message, |timer| timer, |record| record);
        for Deliver { from, payload } in out.run_child(lift, |child| run(&mut self.below, child)) {
            self.held.insert(BroadcastId { origin: from, number: payload.number }, payload.payload);
            self.deliver_ready(from, out);
        }
    }

    /// Delivers the next broadcasts of a node, as far as they have arrived (CGR algorithm 3.12,
    /// deliver).
    fn deliver_ready(&mut self, origin: NodeId, out: &mut Out<Self>) {
        loop {
            let number = self.delivered.get(&origin).copied().unwrap_or(0) + 1;
            let next = match self.mutant {
                Some(Mutant::HoldNothing) => self.held.pop_first(),
                _ => self.held.remove_entry(&BroadcastId { origin, number }),
            };
            let Some((name, payload)) = next else { return };
            *self.delivered.get_or_default(origin) = name.number;
            out.indicate(Deliver { from: origin, payload });
            if self.mutant == Some(Mutant::ReleaseOne) {
                return;
            }
        }
    }
}

impl<V, B> Protocol for Fifo<V, B>
where
    V: Value,
    B: Protocol<Request = Broadcast<Numbered<V>>, Indication = Deliver<Numbered<V>>>,
{
    type Mutant = Mutant;

    const INVARIANTS: &'static [Invariant<Self>] = &[
        Invariant { name: "the invariants of the layer below", holds: Self::below_holds },
        Invariant { name: "no broadcast waits without reason", holds: Self::held_with_reason },
    ];

    const MARKS: &'static [Mark<Self>] =
        &[Mark { name: "a broadcast is held back", seen: |_, node| !node.held.is_empty() }];
}

impl<V, B> Fifo<V, B>
where
    V: Value,
    B: Protocol<Request = Broadcast<Numbered<V>>, Indication = Deliver<Numbered<V>>>,
{
    fn below_holds(nodes: &[&Self]) -> Result<(), String> {
        let below: Vec<&B> = nodes.iter().map(|node| &node.below).collect();
        B::INVARIANTS.iter().try_for_each(|invariant| (invariant.holds)(&below))
    }

    fn held_with_reason(nodes: &[&Self]) -> Result<(), String> {
        for node in nodes {
            let is_next = |name: &&BroadcastId| {
                name.number == node.delivered.get(&name.origin).copied().unwrap_or(0) + 1
            };
            if let Some(name) = node.held.keys().find(is_next) {
                return Err(format!("{} holds back {name}, which is next.", node.me));
            }
        }
        Ok(())
    }
}

named! {
    /// A deliberate bug. Each variant breaks one rule of the protocol.
    pub enum Mutant {
        /// Nothing is held back.
        HoldNothing,
        /// At most one broadcast is delivered per arrival.
        ReleaseOne,
    }
}

impl<V: Display> Display for Numbered<V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // The layer below prints its own number, which is the same.
        write!(f, "{}", self.payload)
    }
}
