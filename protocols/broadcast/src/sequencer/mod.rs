//! Total-order broadcast by a fixed sequencer (Kaashoek, Tanenbaum, Flynn Hummel and Bal, "An
//! Efficient Reliable Broadcast Protocol", 1989).
//!
//! One node, the sequencer, decides the order. Every other node sends its broadcasts to the
//! sequencer, which numbers them 1, 2, 3 and sends them to everyone. All nodes deliver by number,
//! and hold back a broadcast that arrives too early. So all deliver the same broadcasts in the same
//! order, and replicas that apply them stay equal.
//!
//! Why it is safe: only one node gives numbers, and it gives each number once.
//!
//! Cost: n messages and two delays; n-1 messages and one delay for broadcasts of the sequencer
//! itself. All traffic passes through one node, which limits the throughput.
//!
//! Model: no faults, perfect links in any order, asynchronous. Nodes do not crash, so plain `send`
//! is enough for every message. If the sequencer stopped, so would everything. To replace it, nodes
//! must agree on its successor and on what it had ordered, which is consensus:
//! [`raft`](protocols_order::raft) is a sequencer that tolerates crashes. No quorum.
//!
//! Left out: numbers in batches, and the paper's repair of lost messages.

#[cfg(feature = "lab")]
pub(crate) mod exhibit;

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use core::fmt::{self, Display};

use model::{Event, Invariant, Mark, Never, NodeId, NodeSet, Out, Process, Protocol, Value, named};
use serde::{Deserialize, Serialize};

use super::{Broadcast, Deliver};

/// The node that decides the order.
pub const SEQUENCER: NodeId = NodeId(0);

/// A message to or from the sequencer.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the comment of a variant explains its fields")]
pub enum Message<V> {
    /// To the sequencer: a broadcast without a number.
    Submit { payload: V },
    /// From the sequencer: broadcast `number` in the order of all, and the node that submitted it.
    Ordered { number: u64, from: NodeId, payload: V },
}

/// One node of the algorithm. `n0` is the sequencer.
///
/// Invariants: this node has delivered the broadcasts 1 to `delivered`. Every broadcast in `held`
/// waits for an earlier one.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Sequenced<V> {
    me: NodeId,
    nodes: NodeSet,
    mutant: Option<Mutant>,
    /// Sequencer: the last number that it has given.
    ordered: u64,
    delivered: u64,
    /// The broadcasts that arrived too early.
    held: BTreeMap<u64, Deliver<V>>,
}

impl<V: Value> Process for Sequenced<V> {
    type Request = Broadcast<V>;
    type Indication = Deliver<V>;
    type Message = Message<V>;
    type Timer = Never;
    type Record = Never;

    fn request(&mut self, Broadcast(payload): Broadcast<V>, out: &mut Out<Self>) {
        match self.me == SEQUENCER {
            true => self.order(Deliver { from: self.me, payload }, out),
            false => out.send(SEQUENCER, Message::Submit { payload }),
        }
    }

    fn message(&mut self, from: NodeId, message: Message<V>, out: &mut Out<Self>) {
        match message {
            Message::Submit { payload } => self.order(Deliver { from, payload }, out),
            Message::Ordered { number, from, payload } => {
                self.hold(number, Deliver { from, payload }, out);
            }
        }
    }
}

impl<V: Value> Sequenced<V> {
    /// Returns node `me` of `n0` to `n(nodes-1)`.
    pub fn new(me: NodeId, nodes: usize, mutant: Option<Mutant>) -> Sequenced<V> {
        let (nodes, held) = (NodeSet::first(nodes), BTreeMap::new());
        Sequenced { me, nodes, mutant, ordered: 0, delivered: 0, held }
    }

    /// Gives a broadcast the next number, and sends it to everyone.
    fn order(&mut self, broadcast: Deliver<V>, out: &mut Out<Self>) {
        if self.mutant != Some(Mutant::ReuseNumber) || self.ordered == 0 {
            self.ordered += 1;
        }
        let number = self.ordered;
        for node in self.nodes.iter().filter(|&node| node != self.me) {
            let Deliver { from, payload } = broadcast.clone();
            out.send(node, Message::Ordered { number, from, payload });
        }
        self.hold(number, broadcast, out);
    }

    /// Delivers a broadcast and those that waited for it, or holds it back.
    fn hold(&mut self, number: u64, broadcast: Deliver<V>, out: &mut Out<Self>) {
        if self.mutant == Some(Mutant::HoldNothing) {
            return out.indicate(broadcast);
        }
        self.held.insert(number, broadcast);
        while let Some(next) = self.held.remove(&(self.delivered + 1)) {
            self.delivered += 1;
            out.indicate(next);
        }
    }
}

impl<V: Value> Protocol for Sequenced<V> {
    type Mutant = Mutant;

    const INVARIANTS: &'static [Invariant<Self>] =
        &[Invariant { name: "delivered numbers were given", holds: delivered_were_ordered }];

    const MARKS: &'static [Mark<Self>] = &[
        Mark { name: "a broadcast is held back", seen: |_, node| !node.held.is_empty() },
        Mark {
            name: "the sequencer orders a broadcast of another node",
            seen: |event, _| matches!(event, Event::Message(_, Message::Submit { .. })),
        },
    ];
}

/// No node has delivered or holds a number that the sequencer has not given.
fn delivered_were_ordered<V: Value>(nodes: &[&Sequenced<V>]) -> Result<(), String> {
    let Some(sequencer) = nodes.iter().find(|node| node.me == SEQUENCER) else {
        return Ok(());
    };
    let last = |node: &Sequenced<V>| {
        node.held.last_key_value().map_or(node.delivered, |(&number, _)| number)
    };
    match nodes.iter().find(|node| last(node) > sequencer.ordered) {
        Some(node) => Err(format!(
            "{} has broadcast {}, but the sequencer has ordered {}.",
            node.me,
            last(node),
            sequencer.ordered
        )),
        None => Ok(()),
    }
}

named! {
    /// A deliberate bug. Each variant breaks one rule of the protocol.
    pub enum Mutant {
        /// Nothing is held back.
        HoldNothing,
        /// The sequencer gives the same number to all broadcasts.
        ReuseNumber,
    }
}

impl<V: Display> Display for Message<V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Message::Submit { payload } => write!(f, "Submit {payload}"),
            Message::Ordered { number, from, payload } => {
                write!(f, "Ordered #{number} from {from}: {payload}")
            }
        }
    }
}
