//! Vector clocks that send only what has changed (Singhal and Kshemkalyani, "An Efficient
//! Implementation of Vector Clocks", 1992; cited as `SK`).
//!
//! A [`vector`](super::vector) clock sends all of its n counts with every message, although most of
//! them are the same as last time. Here a node sends only those that have changed since its last
//! message to the same receiver. It does not need to remember n vectors for that. Two more counts
//! for each node are enough: its own time when it last *sent* to that node (`LS`), and its own time
//! when it last *updated* that node's count (`LU`). A count has changed since the last message
//! exactly if its update is later than that message.
//!
//! For example, `n0` last sent to `n1` at its time 5. It updated its count of `n2` at time 3, and
//! that of `n3` at time 7. Its next message to `n1` carries only its own count and that of `n3`.
//!
//! Why it is right: links lose nothing and keep their order, so the receiver already has the counts
//! that are left out. After each receipt, it has the same vector as with full messages, and all
//! timestamps are those of a vector clock. If a message is lost or overtaken, they are not.
//!
//! Cost: no additional messages. Nodes that talk mostly to the same few others send few counts,
//! however large the system is; in the worst case it is all n.
//!
//! Model: perfect first-in-first-out links, asynchronous; nodes may stop and not restart, so plain
//! `send` is enough for every message. No quorum.

mod checks;
#[cfg(feature = "lab")]
pub(crate) mod exhibit;

use core::fmt::{self, Display};
use core::marker::PhantomData;

use model::{Never, NodeId, Out, Process, Value, named};
use serde::{Deserialize, Serialize};

use super::vector::Vector;
use super::{EventKind, EventRequest, Stamped};

/// A message with the counts that have changed since the last one to the same receiver.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Message<V> {
    /// The content.
    pub payload: V,
    /// The changed counts.
    pub changes: Vector,
}

/// The clock of one node.
///
/// Invariant: the vector is the one that a vector clock would have after the same events.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct DifferentialClock<V> {
    me: NodeId,
    mutant: Option<Mutant>,
    vector: Vector,
    /// This node's own count when it last sent to each other node: `LS`.
    last_sent: Vector,
    /// This node's own count when it last changed the count of each node: `LU`.
    last_update: Vector,
    payload: PhantomData<V>,
}

impl<V: Value> Process for DifferentialClock<V> {
    type Request = EventRequest<V>;
    type Indication = Stamped<V, Vector>;
    type Message = Message<V>;
    type Timer = Never;
    type Record = Never;

    fn request(&mut self, request: EventRequest<V>, out: &mut Out<Self>) {
        self.tick();
        match request {
            EventRequest::Local => self.indicate(EventKind::Local, out),
            EventRequest::Send(to, payload) => {
                self.indicate(EventKind::Sent(payload.clone()), out);
                out.send(to, Message { payload, changes: self.changes_for(to) });
                self.last_sent.set(to, self.vector.get(self.me));
            }
        }
    }

    // SK: the receiver updates the counts that are higher in the message.
    fn message(&mut self, from: NodeId, message: Message<V>, out: &mut Out<Self>) {
        let Message { payload, changes } = message;
        self.tick();
        for (node, count) in changes.iter().filter(|&(node, _)| node != self.me) {
            if count > self.vector.get(node) {
                self.vector.set(node, count);
                if self.mutant != Some(Mutant::ForgetUpdate) {
                    self.last_update.set(node, self.vector.get(self.me));
                }
            }
        }
        self.indicate(EventKind::Received(from, payload), out);
    }
}

impl<V: Value> DifferentialClock<V> {
    /// Returns the clock of a node without events.
    pub fn new(me: NodeId, mutant: Option<Mutant>) -> DifferentialClock<V> {
        let none = Vector::default;
        let (vector, last_sent, last_update) = (none(), none(), none());
        DifferentialClock { me, mutant, vector, last_sent, last_update, payload: PhantomData }
    }

    /// Counts an event of this node, which also updates its own count.
    fn tick(&mut self) {
        self.vector.tick(self.me);
        self.last_update.set(self.me, self.vector.get(self.me));
    }

    /// Returns the counts that have changed since the last message to this node (SK, the rule for
    /// sending).
    fn changes_for(&self, to: NodeId) -> Vector {
        let mut changes = Vector::default();
        let last_sent = match self.mutant {
            // The latest message to any node, not to this one.
            Some(Mutant::OneReceiver) => self.last_sent.iter().map(|(_, sent)| sent).max(),
            _ => Some(self.last_sent.get(to)),
        };
        let is_new = |node| self.last_update.get(node) > last_sent.unwrap_or(0);
        for (node, count) in self.vector.iter().filter(|&(node, _)| is_new(node)) {
            changes.set(node, count);
        }
        changes
    }

    fn indicate(&self, what: EventKind<V>, out: &mut Out<Self>) {
        out.indicate(Stamped { what, stamp: self.vector.clone() });
    }
}

named! {
    /// A deliberate bug. Each variant breaks one rule of the protocol.
    pub enum Mutant {
        /// A node does not note when it learns a count from another, so it never passes it on.
        ForgetUpdate,
        /// A node leaves out what it has sent to any other node, not only to this one.
        OneReceiver,
    }
}

impl<V: Display> Display for Message<V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Carry {} {}", self.payload, self.changes)
    }
}
