//! Matrix clocks (Wuu and Bernstein, "Efficient Solutions to the Replicated Log and Dictionary
//! Problems", 1984; Sarin and Lynch 1987).
//!
//! A [`vector`](super::vector) clock shows what a node knows. A matrix clock also shows what the
//! node knows that *others* know: its row for another node is a lower bound of the vector there.
//! If all rows count at least m events of a node, everyone knows the first m of them, and nobody
//! will ever ask for them again. So they can be discarded. Replicated logs and databases with
//! tombstones need this to stay small.
//!
//! Every message carries the whole matrix. The receiver takes the maximum of both matrices, entry
//! by entry. It also merges the sender's row into its own, because it now knows all that the sender
//! knew.
//!
//! Here each node keeps the payloads that it has sent in a log. For example, if the three rows at
//! `n0` count 5, 3 and 2 events of `n0`, it discards what it sent in its first two events.
//!
//! Why it is safe: only a node itself raises the counts in its row, and the others copy them. So a
//! row may be out of date, but it never claims more than its node knows.
//!
//! Cost: no additional messages, and n² numbers in each message.
//!
//! Model: asynchronous; messages may be lost, duplicated and reordered, and any node may stop,
//! because the matrix covers only what was received. A node that has stopped keeps everyone from
//! discarding. Plain `send` is enough for every message: a crashed node does not restart. No
//! quorum.
//!
//! Left out: sending the log itself to nodes that lack a part of it.

#[cfg(feature = "lab")]
pub(crate) mod exhibit;

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use core::fmt::{self, Display};

use model::{
    Event, Invariant, Mark, Never, NodeId, NodeMap, NodeSet, Out, Process, Protocol, Rule, Value,
    named,
};
use serde::{Deserialize, Serialize};

use super::vector::Vector;
use super::{EventKind, EventRequest, Stamped};

/// For each node, the events that it is known to know. Prints as `{n0 [n0:2 n1:1], n1 [n1:1]}`.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Rows(NodeMap<Vector>);

impl Rows {
    /// Returns how many events of `other` are known to be known at `node`.
    fn get(&self, node: NodeId, other: NodeId) -> u64 {
        self.0.get(&node).map_or(0, |row| row.get(other))
    }
}

/// A message with the matrix of the event that sent it.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Message<V> {
    /// The content.
    pub payload: V,
    /// The matrix.
    pub rows: Rows,
}

/// The clock of one node, with its log.
///
/// Invariants: the node's own row is its vector clock. Every other row is at most that node's own
/// one. The log has every payload that some node may not know of.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct MatrixClock<V> {
    me: NodeId,
    nodes: NodeSet,
    mutant: Option<Mutant>,
    rows: Rows,
    /// The payloads that this node has sent, by the number of the event.
    log: BTreeMap<u64, V>,
    /// The number of this node's events that everyone is known to know. The log begins after them.
    discarded: u64,
}

impl<V: Value> Process for MatrixClock<V> {
    type Request = EventRequest<V>;
    type Indication = Stamped<V, Vector>;
    type Message = Message<V>;
    type Timer = Never;
    type Record = Never;

    fn request(&mut self, request: EventRequest<V>, out: &mut Out<Self>) {
        self.rows.0.get_or_default(self.me).tick(self.me);
        match request {
            EventRequest::Local => self.indicate(EventKind::Local, out),
            EventRequest::Send(to, payload) => {
                self.log.insert(self.rows.get(self.me, self.me), payload.clone());
                self.indicate(EventKind::Sent(payload.clone()), out);
                out.send(to, Message { payload, rows: self.rows.clone() });
                if self.mutant == Some(Mutant::AssumeReceipt) {
                    let own = self.vector();
                    self.rows.0.get_or_default(to).merge(&own);
                }
            }
        }
        self.discard();
    }

    fn message(&mut self, from: NodeId, message: Message<V>, out: &mut Out<Self>) {
        let Message { payload, rows } = message;
        for (&node, row) in rows.0.iter() {
            self.rows.0.get_or_default(node).merge(row);
        }
        // This node now knows all that the sender knew.
        let own = self.rows.0.get_or_default(self.me);
        if let Some(sender) = rows.0.get(&from)
            && self.mutant != Some(Mutant::KeepRow)
        {
            own.merge(sender);
        }
        own.tick(self.me);
        self.indicate(EventKind::Received(from, payload), out);
        self.discard();
    }
}

impl<V: Value> MatrixClock<V> {
    /// Returns the clock of node `me` of `n0` to `n(nodes-1)`, without events.
    pub fn new(me: NodeId, nodes: usize, mutant: Option<Mutant>) -> MatrixClock<V> {
        let (nodes, rows, log) = (NodeSet::first(nodes), Rows::default(), BTreeMap::new());
        MatrixClock { me, nodes, mutant, rows, log, discarded: 0 }
    }

    /// Returns this node's vector clock.
    fn vector(&self) -> Vector {
        self.rows.0.get(&self.me).cloned().unwrap_or_default()
    }

    /// Discards the payloads of which everyone knows: up to the minimum of this node's column.
    fn discard(&mut self) {
        let counts = self.nodes.iter().map(|node| self.rows.get(node, self.me));
        self.discarded = counts.min().unwrap_or(0);
        self.log = self.log.split_off(&self.discarded.saturating_add(1));
    }

    fn indicate(&self, what: EventKind<V>, out: &mut Out<Self>) {
        out.indicate(Stamped { what, stamp: self.vector() });
    }
}

impl<V: Value> Protocol for MatrixClock<V> {
    type Mutant = Mutant;

    const INVARIANTS: &'static [Invariant<Self>] = &[
        Invariant { name: "no event counted before it is known", holds: rows_are_bounded },
        Invariant { name: "discarded events are known everywhere", holds: discarded_are_known },
    ];

    const RULES: &'static [Rule<Self>] = &[
        Rule {
            name: "every event is stamped, and every message sent",
            holds: super::stamps_and_sends,
        },
        Rule {
            name: "a node learns all that the sender knows",
            holds: |step| {
                let after = &step.after;
                let mut rows =
                    step.received().into_iter().flat_map(|(_, message)| message.rows.0.iter());
                rows.all(|(node, row)| after.rows.0.get(node).is_some_and(|own| row <= own))
            },
        },
        Rule {
            name: "the log has the sent events that some node may lack",
            holds: |step| {
                let (before, after) = (step.before, &step.after);
                let known_at = |node| after.rows.get(node, after.me);
                let sent = step.sent().map(|_| known_at(after.me));
                let all = before.log.keys().copied().chain(sent);
                let needed =
                    all.filter(|event| after.nodes.iter().any(|node| known_at(node) < *event));
                needed.eq(after.log.keys().copied())
            },
        },
    ];

    const MARKS: &'static [Mark<Self>] = &[
        Mark { name: "an event is known everywhere", seen: |_, node| node.discarded > 0 },
        Mark {
            name: "the sender knows more of a third node's knowledge",
            seen: |event, node| {
                let Event::Message(from, Message { rows, .. }) = event else { return false };
                let third = |other: &NodeId| *other != *from && *other != node.me;
                rows.0
                    .iter()
                    .any(|(other, row)| third(other) && node.rows.0.get(other) == Some(row))
            },
        },
    ];
}

// A node that is down has lost its matrix, and seems to know nothing. It is not compared.

/// No node believes that another knows more than it does.
fn rows_are_bounded<V: Value>(nodes: &[&MatrixClock<V>]) -> Result<(), String> {
    for other in nodes.iter().filter(|node| node.rows.get(node.me, node.me) > 0) {
        let vector = other.vector();
        for node in nodes {
            let row = node.rows.0.get(&other.me).cloned().unwrap_or_default();
            if !row.within(&vector) {
                let (me, other) = (node.me, other.me);
                return Err(format!("{me} believes that {other} knows {row}; it knows {vector}."));
            }
        }
    }
    Ok(())
}

/// Every node knows of the events whose payloads another has discarded.
fn discarded_are_known<V: Value>(nodes: &[&MatrixClock<V>]) -> Result<(), String> {
    for node in nodes {
        let lacks = |other: &&&MatrixClock<V>| {
            let vector = other.vector();
            vector.get(other.me) > 0 && vector.get(node.me) < node.discarded
        };
        if let Some(other) = nodes.iter().find(lacks) {
            let (me, discarded) = (node.me, node.discarded);
            return Err(format!(
                "{me} has discarded its first {discarded} events, but {} does not know them all.",
                other.me
            ));
        }
    }
    Ok(())
}

named! {
    /// A deliberate bug. Each variant breaks one rule of the protocol.
    pub enum Mutant {
        /// A sender believes at once that the receiver knows what it has sent.
        AssumeReceipt,
        /// A receiver does not add what the sender knew to its own row.
        KeepRow,
    }
}

impl Display for Rows {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("{")?;
        for (index, (node, row)) in self.0.iter().enumerate() {
            write!(f, "{}{node} {row}", if index == 0 { "" } else { ", " })?;
        }
        f.write_str("}")
    }
}

impl<V: Display> Display for Message<V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Carry {} {}", self.payload, self.rows)
    }
}
