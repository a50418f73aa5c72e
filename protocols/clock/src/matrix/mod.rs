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

mod checks;
#[cfg(feature = "lab")]
pub(crate) mod exhibit;

use alloc::collections::BTreeMap;
use core::fmt::{self, Display};

use model::{Never, NodeId, NodeMap, NodeSet, Out, Process, Value, named};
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
