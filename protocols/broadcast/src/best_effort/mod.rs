//! Best-effort broadcast (Cachin, Guerraoui and Rodrigues, "Introduction to Reliable and Secure
//! Distributed Programming", 2011, algorithm 3.1; cited as `CGR`).
//!
//! The broadcaster sends its payload to every node. That is all, and it is enough as long as the
//! broadcaster does not crash: its links are perfect, so every correct node delivers.
//!
//! If the broadcaster crashes after it has sent only some of the messages, some nodes deliver and
//! others never do. [`eager`](super::eager) reliable broadcast repairs this by relaying.
//!
//! Cost: n-1 messages and one delay.
//!
//! Model: perfect links, asynchronous; any number of nodes may crash and not restart, so plain
//! `send` is enough for every message. No quorum.

#[cfg(feature = "lab")]
pub(crate) mod exhibit;

use alloc::format;
use alloc::string::String;
use core::fmt::{self, Display};
use core::marker::PhantomData;

use model::{
    Event, Invariant, Mark, Never, NodeId, NodeMap, NodeSet, Out, Process, Protocol, Value, named,
};
use serde::{Deserialize, Serialize};

use super::{Broadcast, Deliver};

/// A broadcast.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Message<V>(pub V);

/// One node of the algorithm.
///
/// Invariant: the node has sent each of its broadcasts once to every other node.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct BestEffort<V> {
    me: NodeId,
    nodes: NodeSet,
    mutant: Option<Mutant>,
    /// The number of broadcasts that this node has sent.
    sent: u64,
    /// The number of broadcasts that it has delivered from each other node.
    delivered: NodeMap<u64>,
    payload: PhantomData<V>,
}

impl<V: Value> Process for BestEffort<V> {
    type Request = Broadcast<V>;
    type Indication = Deliver<V>;
    type Message = Message<V>;
    type Timer = Never;
    type Record = Never;

    // CGR algorithm 3.1, broadcast.
    fn request(&mut self, Broadcast(payload): Broadcast<V>, out: &mut Out<Self>) {
        self.sent += 1;
        let skipped = usize::from(self.mutant == Some(Mutant::SkipOne));
        for node in self.nodes.iter().filter(|&node| node != self.me).skip(skipped) {
            out.send(node, Message(payload.clone()));
        }
        out.indicate(Deliver { from: self.me, payload });
    }

    // CGR algorithm 3.1, deliver.
    fn message(&mut self, from: NodeId, Message(payload): Message<V>, out: &mut Out<Self>) {
        *self.delivered.get_or_default(from) += 1;
        let from = if self.mutant == Some(Mutant::DeliverAsOwn) { self.me } else { from };
        out.indicate(Deliver { from, payload });
    }
}

impl<V: Value> BestEffort<V> {
    /// Returns node `me` of `n0` to `n(nodes-1)`.
    pub fn new(me: NodeId, nodes: usize, mutant: Option<Mutant>) -> BestEffort<V> {
        let (nodes, delivered) = (NodeSet::first(nodes), NodeMap::new());
        BestEffort { me, nodes, mutant, sent: 0, delivered, payload: PhantomData }
    }
}

impl<V: Value> Protocol for BestEffort<V> {
    type Mutant = Mutant;

    const INVARIANTS: &'static [Invariant<Self>] =
        &[Invariant { name: "delivered broadcasts were sent", holds: delivered_were_sent }];

    const MARKS: &'static [Mark<Self>] = &[Mark {
        name: "a broadcast of another node arrives",
        seen: |event, _| matches!(event, Event::Message(..)),
    }];
}

/// No node delivers more broadcasts than were sent. A node that is down has lost its count, and
/// seems to have sent nothing; it is not compared.
fn delivered_were_sent<V: Value>(nodes: &[&BestEffort<V>]) -> Result<(), String> {
    for origin in nodes.iter().filter(|origin| origin.sent > 0) {
        for node in nodes {
            let delivered = node.delivered.get(&origin.me).copied().unwrap_or(0);
            if delivered > origin.sent {
                let (me, origin, sent) = (node.me, origin.me, origin.sent);
                return Err(format!(
                    "{me} has delivered {delivered} broadcasts of {origin}, which has sent {sent}."
                ));
            }
        }
    }
    Ok(())
}

named! {
    /// A deliberate bug. Each variant breaks one rule of the protocol.
    pub enum Mutant {
        /// A broadcast is not sent to the lowest other node.
        SkipOne,
        /// A node delivers the broadcasts of others as its own.
        DeliverAsOwn,
    }
}

impl<V: Display> Display for Message<V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Data {}", self.0)
    }
}
