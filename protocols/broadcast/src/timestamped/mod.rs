//! Total-order broadcast by timestamps and acknowledgements (after Lamport, "Time, Clocks, and the
//! Ordering of Events in a Distributed System", 1978; cited as `L78`).
//!
//! No node decides the order alone. Each broadcast carries the sender's logical time. Every node
//! keeps the broadcasts in a queue, ordered by time, with node numbers to break ties. It delivers
//! the first one when it has a later message from *every* other node: links keep their order, so
//! nothing earlier can still arrive. To make sure that later messages come, a receiver acknowledges
//! each broadcast to all.
//!
//! This is the replicated state machine of the paper, and Lamport's
//! [mutual exclusion](protocols_mutex::lamport) is the same queue with a different use.
//!
//! Cost: n(n-1) messages and two delays: n-1 messages carry the broadcast, and each of the n-1
//! receivers sends n-1 acknowledgements.
//!
//! Model: no faults, perfect first-in-first-out links, asynchronous. Nodes do not crash, so plain
//! `send` is enough for every message. One node that stops blocks everyone. Quorum: all nodes.
//!
//! Left out: omitting acknowledgements when a node broadcasts something itself in time.

#[cfg(feature = "lab")]
pub(crate) mod exhibit;

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use core::fmt::{self, Display};

use model::{
    Event, Invariant, Mark, Never, NodeId, NodeMap, NodeSet, Out, Process, Protocol, Value, named,
};
use serde::{Deserialize, Serialize};

use super::{Broadcast, Deliver};

/// A message with the sender's logical time.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the comment of a variant explains its fields")]
pub enum Message<V> {
    /// A broadcast.
    Data { time: u64, payload: V },
    /// The sender has received a broadcast, and sends nothing earlier than this anymore.
    Ack { time: u64 },
}

/// One node of the algorithm.
///
/// Invariants: `time` is at least every time that this node has sent or received. Every broadcast
/// in `queue` is later than all that were delivered.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Timestamped<V> {
    me: NodeId,
    nodes: NodeSet,
    mutant: Option<Mutant>,
    /// The logical time.
    time: u64,
    /// The last time received from each other node.
    latest: NodeMap<u64>,
    /// The broadcasts that are not yet delivered, by time and sender.
    queue: BTreeMap<(u64, NodeId), V>,
}

impl<V: Value> Process for Timestamped<V> {
    type Request = Broadcast<V>;
    type Indication = Deliver<V>;
    type Message = Message<V>;
    type Timer = Never;
    type Record = Never;

    fn request(&mut self, Broadcast(payload): Broadcast<V>, out: &mut Out<Self>) {
        // L78, IR1: each event has a later time than the one before.
        self.tick();
        let time = self.time;
        self.queue.insert((time, self.me), payload.clone());
        self.send_to_others(&Message::Data { time, payload }, out);
        self.deliver_ready(out);
    }

    fn message(&mut self, from: NodeId, message: Message<V>, out: &mut Out<Self>) {
        let (Message::Data { time, .. } | Message::Ack { time }) = message;
        self.latest.insert(from, time);
        // L78, IR2: receiving is later than sending.
        if self.mutant != Some(Mutant::IgnoreTime) {
            self.time = self.time.max(time);
        }
        if let Message::Data { time, payload } = message {
            self.tick();
            self.queue.insert((time, from), payload);
            self.send_to_others(&Message::Ack { time: self.time }, out);
        }
        self.deliver_ready(out);
    }
}

impl<V: Value> Timestamped<V> {
    /// Returns node `me` of `n0` to `n(nodes-1)`.
    pub fn new(me: NodeId, nodes: usize, mutant: Option<Mutant>) -> Timestamped<V> {
        let (nodes, latest, queue) = (NodeSet::first(nodes), NodeMap::new(), BTreeMap::new());
        Timestamped { me, nodes, mutant, time: 0, latest, queue }
    }

    /// Counts an event. A faulty peer may claim the highest time there is.
    fn tick(&mut self) {
        self.time = self.time.saturating_add(1);
    }

    fn others(&self) -> impl Iterator<Item = NodeId> {
        self.nodes.iter().filter(|&node| node != self.me)
    }

    fn send_to_others(&self, message: &Message<V>, out: &mut Out<Self>) {
        self.others().for_each(|node| out.send(node, message.clone()));
    }

    /// Delivers the first broadcasts of the queue, until one may still be preceded by another.
    fn deliver_ready(&mut self, out: &mut Out<Self>) {
        while let Some((&first, _)) = self.queue.first_key_value() {
            let is_later = |node: NodeId| {
                self.latest.get(&node).is_some_and(|&time| (time, node) > first) || node == first.1
            };
            let can_deliver = match self.mutant {
                Some(Mutant::WaitForOne) => {
                    self.others().count() == 0 || self.others().any(is_later)
                }
                _ => self.others().all(is_later),
            };
            if !can_deliver {
                return;
            }
            let payload = self.queue.remove(&first).expect("The queue has this key.");
            out.indicate(Deliver { from: first.1, payload });
        }
    }
}

impl<V: Value> Protocol for Timestamped<V> {
    type Mutant = Mutant;

    const INVARIANTS: &'static [Invariant<Self>] =
        &[Invariant { name: "received times were sent", holds: received_were_sent }];

    const MARKS: &'static [Mark<Self>] = &[
        Mark { name: "two broadcasts wait", seen: |_, node| node.queue.len() > 1 },
        Mark {
            name: "a broadcast arrives that precedes a waiting one",
            seen: |event, node| {
                let Event::Message(from, Message::Data { time, .. }) = event else { return false };
                node.queue.range((*time, *from)..).nth(1).is_some()
            },
        },
    ];
}

/// No node has received a later time from another than that one has reached.
fn received_were_sent<V: Value>(nodes: &[&Timestamped<V>]) -> Result<(), String> {
    for sender in nodes {
        let has_more = |node: &&&Timestamped<V>| {
            node.latest.get(&sender.me).is_some_and(|&time| time > sender.time)
        };
        if let Some(node) = nodes.iter().find(has_more) {
            return Err(format!(
                "{} has received a later time from {} than {}, the time there.",
                node.me, sender.me, sender.time
            ));
        }
    }
    Ok(())
}

named! {
    /// A deliberate bug. Each variant breaks one rule of the protocol.
    pub enum Mutant {
        /// A node delivers once it has a later message from one other node.
        WaitForOne,
        /// A node does not advance its time to those that it receives.
        IgnoreTime,
    }
}

impl<V: Display> Display for Message<V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Message::Data { time, payload } => write!(f, "Data {payload} at {time}"),
            Message::Ack { time } => write!(f, "Ack at {time}"),
        }
    }
}
