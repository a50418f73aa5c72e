//! ABD: an atomic register on a majority of nodes (Attiya, Bar-Noy and Dolev, "Sharing Memory
//! Robustly in Message-Passing Systems", 1995; for many writers Lynch and Shvartsman, "Robust
//! Emulation of Shared Memory Using Dynamic Quorum-Acknowledged Broadcasts", 1997; cited as `ABD`
//! and `LS`).
//!
//! Every node stores a version of the register: a value with a timestamp, which consists of a
//! number and the writer that chose it. A node replaces its version only by a later one. An
//! operation has up to two phases. The query phase asks all nodes for their versions, waits for a
//! majority, and takes the latest. The propagation phase sends a version to all nodes and waits
//! until a majority has stored it. A write queries, chooses a later timestamp, and propagates its
//! value. A read queries, propagates what it found, and returns it. A single writer skips the
//! query, because it knows its own last timestamp.
//!
//! Why it is atomic: a completed operation has stored its version at a majority, and every later
//! query asks a majority. The two share a node, so the later operation finds that version or a
//! later one. This is also why a read *writes back* what it found. Suppose that it found the value
//! of an unfinished write, which only a minority stores. Without the write-back, the next read
//! could ask other nodes and return the older value, an inversion of new and old.
//!
//! Cost: 2(n-1) messages and two message delays per phase.
//!
//! Model: asynchronous; any number of nodes crash and recover; fair-loss links that may drop,
//! duplicate and reorder messages. Safety always holds. Termination needs a majority that is up.
//! Quorum: any majority.
//!
//! In the papers, crashed nodes do not recover. Here they do, with these consequences:
//! - All messages are durable. An Ack promises that this node keeps the version, which a later
//!   quorum relies on. Propagate and Value reveal a timestamp; if a crash could erase it, a second
//!   value could get the same one.
//! - A query is named by the node's incarnation (its number of starts), which is durable before the
//!   query is sent, and a count. Otherwise a late Value could answer the query of a later
//!   incarnation. An Ack needs no such name: it stays true.
//! - *A node is its own peer*: it reaches its own version by messages to itself, like any other.
//!
//! Left out: skipping the write-back when a majority already has the same version (in
//! `finish_query`, before `propagate`), and quorums other than majorities (only `is_quorum`
//! counts).

#[cfg(feature = "lab")]
pub(crate) mod exhibit;
mod invariants;
mod message;
mod mutant;

use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

pub use message::{Message, QueryId, Record, Repeat, Timestamp, Version};
use model::{NodeId, NodeSet, Out, Process, Value};
pub use mutant::Mutant;
use serde::{Deserialize, Serialize};

use super::{Indication, Request};

/// The configuration of a node, which never changes while the node runs.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Setup {
    /// This node.
    pub me: NodeId,
    /// All nodes that store the register, including this node.
    pub members: NodeSet,
    /// The only node that may write, or `None` if all may.
    pub writer: Option<NodeId>,
    /// The interval at which messages without a reply are sent again.
    pub repeat_interval: Duration,
    /// A deliberate bug, for testing the tools that must catch it.
    pub mutant: Option<Mutant>,
}

impl Setup {
    /// Returns the usual configuration of node `me` in a cluster of `n0` to `n(nodes-1)`, where all
    /// may write. The interval of 50 ms covers several round trips and syncs in a data centre.
    pub fn new(me: NodeId, nodes: usize) -> Setup {
        Setup {
            me,
            members: NodeSet::first(nodes),
            writer: None,
            repeat_interval: Duration::from_millis(50),
            mutant: None,
        }
    }
}

/// One node of the register.
///
/// Invariants: the timestamp of `version` never decreases; a step that changes `version` or
/// `incarnation` saves it; no two values have the same timestamp; the timer is set exactly while an
/// operation is pending.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Abd<V> {
    setup: Setup,
    /// The latest version that this node has seen.
    version: Version<V>,
    /// The number of incarnations of this node that have sent a query, including the current one
    /// if it has.
    incarnation: u64,
    /// The number of queries in the current incarnation.
    queries: u64,
    phase: Phase<V>,
}

/// The phase of this node's own operation.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
enum Phase<V> {
    /// No operation is pending.
    Idle,
    /// Asks a majority for its versions (LS, query phase).
    Query {
        id: QueryId,
        operation: Request<V>,
        /// The nodes that have replied.
        replies: NodeSet,
        /// The latest version in the replies.
        latest: Version<V>,
    },
    /// Stores a version at a majority (LS, propagation phase).
    Propagate {
        version: Version<V>,
        /// The nodes that have stored this version or a later one.
        acks: NodeSet,
        /// The indication that completes the operation.
        result: Indication<V>,
    },
}

impl<V: Value> Process for Abd<V> {
    type Request = Request<V>;
    type Indication = Indication<V>;
    type Message = Message<V>;
    type Timer = Repeat;
    type Record = Record<V>;

    fn recover(&mut self, record: Record<V>) {
        match record {
            Record::Incarnation(incarnation) => self.incarnation = incarnation,
            Record::Version(version) => self.version = version,
        }
    }

    fn records(&self) -> Vec<Record<V>> {
        let incarnation = (self.incarnation > 0).then_some(Record::Incarnation(self.incarnation));
        let is_written = self.version.timestamp > Timestamp::default();
        let version = is_written.then(|| Record::Version(self.version.clone()));
        incarnation.into_iter().chain(version).collect()
    }

    fn check_disk(&self, disk: &Self) -> Result<(), String> {
        match (disk.incarnation, &disk.version) == (self.incarnation, &self.version) {
            true => Ok(()),
            false => Err("another incarnation or version than the node has".into()),
        }
    }

    fn request(&mut self, request: Request<V>, out: &mut Out<Self>) {
        if self.phase != Phase::Idle {
            return;
        }
        let Setup { me, writer, .. } = self.setup;
        match request {
            // ABD, write: the single writer has the latest timestamp.
            Request::Write(value) if writer == Some(me) => {
                self.write(self.version.timestamp, value, out);
            }
            Request::Write(_) if writer.is_some() => {}
            Request::Write(_) | Request::Read => self.query(request, out),
        }
    }

    fn message(&mut self, from: NodeId, message: Message<V>, out: &mut Out<Self>) {
        match message {
            // LS, query phase, at a member.
            Message::Query { id } => {
                out.send_durable(from, Message::Value { id, version: self.version.clone() });
            }
            // LS, query phase, at the node with the operation.
            Message::Value { id, version } => self.count_value(from, id, version, out),
            // LS, propagation phase, at a member. It replies even if it has a later version,
            // because an earlier Ack may have been lost.
            Message::Propagate { version } => {
                let timestamp = version.timestamp;
                self.store(version, out);
                out.send_durable(from, Message::Ack { timestamp });
            }
            // LS, propagation phase, at the node with the operation.
            Message::Ack { timestamp } => self.count_ack(from, timestamp, out),
        }
    }

    fn timer(&mut self, Repeat: Repeat, out: &mut Out<Self>) {
        if !self.is_mutant(Mutant::NeverRepeat) {
            self.send_to_missing(out);
        }
    }

    fn sends_early(&self, _: NodeId, message: &Message<V>) -> bool {
        self.setup.mutant.is_some_and(|mutant| mutant.sends_early(message))
    }
}

impl<V: Value> Abd<V> {
    /// Creates a node of a register without a value.
    pub fn new(setup: Setup) -> Abd<V> {
        let (incarnation, queries) = (0, 0);
        Abd { setup, version: Version::default(), incarnation, queries, phase: Phase::Idle }
    }

    fn is_mutant(&self, mutant: Mutant) -> bool {
        self.setup.mutant == Some(mutant)
    }

    /// Returns whether these nodes include a majority of the members. The mutant `one_less` accepts
    /// one node fewer.
    fn is_quorum(&self, nodes: NodeSet, one_less: Mutant) -> bool {
        let members = self.setup.members;
        let missing = usize::from(self.is_mutant(one_less));
        nodes.intersection(members).len() + missing >= members.majority()
    }

    /// Stores a version if it is later than the current one.
    fn store(&mut self, version: Version<V>, out: &mut Out<Self>) {
        if version.timestamp > self.version.timestamp || self.is_mutant(Mutant::TakeOlder) {
            self.version = version.clone();
            out.save(Record::Version(version));
        }
    }

    /// Starts the query phase (LS).
    fn query(&mut self, operation: Request<V>, out: &mut Out<Self>) {
        if self.queries == 0 {
            self.incarnation += 1;
            out.save(Record::Incarnation(self.incarnation));
        }
        self.queries += 1;
        let id = QueryId { incarnation: self.incarnation, number: self.queries };
        let latest = Version::default();
        self.phase = Phase::Query { id, operation, replies: NodeSet::EMPTY, latest };
        self.send_to_missing(out);
    }

    /// Counts a reply of the query phase (LS).
    fn count_value(
        &mut self,
        from: NodeId,
        query: QueryId,
        version: Version<V>,
        out: &mut Out<Self>,
    ) {
        let Phase::Query { id, operation, replies, latest } = &mut self.phase else {
            return;
        };
        if *id != query {
            return;
        }
        replies.insert(from);
        if version.timestamp > latest.timestamp {
            *latest = version;
        }
        let (replies, latest, operation) = (*replies, latest.clone(), operation.clone());
        if self.is_quorum(replies, Mutant::FewerValues) {
            self.finish_query(operation, latest, out);
        }
    }

    /// Continues with the latest version of a majority. It is at least as late as the version of
    /// every operation that completed before the query.
    fn finish_query(&mut self, operation: Request<V>, latest: Version<V>, out: &mut Out<Self>) {
        match operation {
            Request::Write(value) => self.write(latest.timestamp, value, out),
            Request::Read if self.is_mutant(Mutant::NoWriteBack) => {
                self.finish(Indication::ReadReturns(latest.value), out);
            }
            // ABD, read: the write-back.
            Request::Read => {
                let result = Indication::ReadReturns(latest.value.clone());
                self.propagate(latest, result, out);
            }
        }
    }

    /// Gives the value a timestamp that is later than `latest` and than the node's own version. A
    /// node stores every timestamp that it chooses, so it never chooses one twice, not even after a
    /// crash.
    fn write(&mut self, latest: Timestamp, value: V, out: &mut Out<Self>) {
        let highest = latest.number.max(self.version.timestamp.number);
        let Some(number) = highest.checked_add(1) else {
            // A faulty peer has used up all numbers. The write never returns, because no node could
            // distinguish it from the one before.
            self.phase = Phase::Idle;
            return out.cancel(Repeat);
        };
        let timestamp = Timestamp { number, writer: self.setup.me };
        let version = Version { timestamp, value: Some(value) };
        self.store(version.clone(), out);
        self.propagate(version, Indication::WriteReturns, out);
    }

    /// Starts the propagation phase (LS).
    fn propagate(&mut self, version: Version<V>, result: Indication<V>, out: &mut Out<Self>) {
        self.phase = Phase::Propagate { version, acks: NodeSet::EMPTY, result };
        self.send_to_missing(out);
    }

    /// Counts a reply of the propagation phase (LS). A majority completes the operation.
    fn count_ack(&mut self, from: NodeId, timestamp: Timestamp, out: &mut Out<Self>) {
        let Phase::Propagate { version, acks, result } = &mut self.phase else {
            return;
        };
        if version.timestamp != timestamp {
            return;
        }
        acks.insert(from);
        let (acks, result) = (*acks, result.clone());
        if self.is_quorum(acks, Mutant::FewerAcks) {
            self.finish(result, out);
        }
    }

    fn finish(&mut self, result: Indication<V>, out: &mut Out<Self>) {
        self.phase = Phase::Idle;
        out.cancel(Repeat);
        out.indicate(result);
    }

    /// Sends the message of the current phase to all members that have not replied to it.
    fn send_to_missing(&self, out: &mut Out<Self>) {
        let (message, replies) = match &self.phase {
            Phase::Idle => return,
            Phase::Query { id, replies, .. } => (Message::Query { id: *id }, *replies),
            Phase::Propagate { version, acks, .. } => {
                (Message::Propagate { version: version.clone() }, *acks)
            }
        };
        for node in self.setup.members.iter().filter(|&node| !replies.contains(node)) {
            out.send_durable(node, message.clone());
        }
        out.set(Repeat, self.setup.repeat_interval..self.setup.repeat_interval);
    }
}
