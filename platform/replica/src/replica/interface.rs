//! The requests, indications, messages, records and timers of a replica.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::fmt::{self, Display};

use bytes::Bytes;
use model::{NodeId, NodeSet};
use serde::{Deserialize, Serialize};

use super::identity::Introductions;

/// The last command that was applied of each node, as its incarnation and number.
pub(super) type Sessions = BTreeMap<NodeId, (u64, u64)>;

/// A request of a client of this node.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Request<C, Q> {
    /// Executes an operation. The reply carries the same `id`. Ids must increase from one request
    /// to the next while the node is up.
    Execute {
        /// The request's number.
        id: u64,
        /// The operation.
        operation: Operation<C, Q>,
    },
    /// Changes the members of the order; see [`model::order::Request::Change`].
    Change {
        /// The nodes that vote.
        voters: NodeSet,
        /// The nodes that only receive the log.
        learners: NodeSet,
    },
    /// Asks the leader to hand its role over to this node. Other nodes ignore it.
    Transfer(NodeId),
    /// Drops all requests below this id, because their clients no longer wait. An update that was
    /// already sent can still take effect.
    Forget {
        /// The lowest id that a client still waits for.
        before: u64,
    },
}

/// An operation of a client.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Operation<C, Q> {
    /// Changes the state, exactly once.
    Update(C),
    /// Reads a state that reflects every earlier reply of any node (a linearizable read).
    Read(Q),
    /// Reads this node's own state, which can be stale.
    LocalRead(Q),
}

/// An indication to the clients of this node.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Indication<R> {
    /// The reply to a request.
    Reply {
        /// The request's number.
        id: u64,
        /// The machine's reply.
        reply: R,
    },
    /// The result of an update is lost: it may have taken effect or not.
    Unknown {
        /// The request's number.
        id: u64,
    },
    /// Another founder of the cluster knows this node by an earlier identity: this node has lost
    /// its data, and does not take part.
    Refused {
        /// The node that refuses this one.
        by: NodeId,
    },
    /// The current leader as far as this node knows.
    Leader {
        /// The term, view or ballot of the order.
        term: u64,
        /// The leader, if one is known.
        leader: Option<NodeId>,
    },
}

/// A message of a replica or of its order.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Message<O, C, B, P> {
    /// A message of the order.
    Order(O),
    /// Asks the leader to propose these commands.
    Forward(Vec<Command<C>>),
    /// Offers the state after this slot to a node that cannot catch up otherwise.
    OfferState {
        /// The last slot that the state includes.
        slot: u64,
    },
    /// Asks for the part of an offered state that begins at this place.
    FetchState {
        /// The last slot that the state includes.
        slot: u64,
        /// The place of the part in the state.
        from: Bytes,
    },
    /// A part of an offered state.
    State(StatePart<B, P>),
    /// Introduces a founder of the cluster that does not take part yet.
    Introduce {
        /// The random identity of the sender.
        identity: u64,
    },
    /// Tells a founder by which identity the sender knows it.
    KnownAs {
        /// The first identity with which the recipient has introduced itself.
        identity: u64,
    },
    /// A node sends this message to itself. It arrives once the incarnation number of the node is
    /// durable.
    IncarnationDurable,
}

/// A record of a replica or of its order.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Record<O, B, P> {
    /// A record of the order.
    Order(O),
    /// The node has started for the n-th time.
    Incarnation(u64),
    /// The introductions of founders so far.
    Introductions(Introductions),
    /// A part of a state. The last one replaces the state of the machine.
    State(StatePart<B, P>),
}

/// A part of the state after all commands up to a slot.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct StatePart<B, P> {
    /// The last slot that the state includes.
    pub slot: u64,
    /// The place from which the order continues after that slot.
    pub base: B,
    /// The time of the last command; see [`Command::time`].
    pub time: u64,
    /// The last applied command of each node.
    pub sessions: Sessions,
    /// The place of the part in the state; empty for the first part.
    pub from: Bytes,
    /// The content.
    pub content: P,
    /// The place of the next part, or `None` if this is the last one.
    pub next: Option<Bytes>,
}

/// A timer of a replica or of its order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Timer<O> {
    /// A timer of the order.
    Order(O),
    /// Sends unanswered requests again.
    Retry,
    /// Introduces this node again.
    Introduce,
    /// Continues with the execution of commands and reads.
    Execute,
    /// Proposes a command that the machine itself needs.
    Due,
}

/// The origin of a command. It identifies the command uniquely.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Origin {
    /// The node that received the command from its client.
    pub node: NodeId,
    /// The number of starts of that node, counted from 1.
    pub incarnation: u64,
    /// The command's number within that incarnation, counted from 1; 0 for a command that the
    /// machine itself needs, which is harmless to repeat.
    pub number: u64,
}

/// A command of the state machine with its origin.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Command<C> {
    /// The origin, by which duplicates are recognised.
    pub origin: Origin,
    /// The time at which a leader has put the command into the order, in milliseconds. It is the
    /// same on all nodes, starts at 0 when the cluster begins, and stands still while there is no
    /// leader. The node of origin does not know it yet.
    pub time: u64,
    /// The command of the state machine.
    pub body: C,
}

impl<C: Display, Q: Display> Display for Request<C, Q> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Request::Execute { id, operation } => write!(f, "#{id} {operation}"),
            Request::Change { voters, learners } => {
                write!(f, "change members to {voters} learners {learners}")
            }
            Request::Transfer(node) => write!(f, "transfer leadership to {node}"),
            Request::Forget { before } => write!(f, "forget below #{before}"),
        }
    }
}

impl<C: Display, Q: Display> Display for Operation<C, Q> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Operation::Update(command) => write!(f, "{command}"),
            Operation::Read(query) => write!(f, "{query}"),
            Operation::LocalRead(query) => write!(f, "local {query}"),
        }
    }
}

impl<R: Display> Display for Indication<R> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Indication::Reply { id, reply } => write!(f, "#{id} {reply}"),
            Indication::Unknown { id } => write!(f, "#{id} has an unknown result"),
            Indication::Refused { by } => write!(f, "{by} refuses this node: it has lost its data"),
            Indication::Leader { term, leader: Some(node) } => {
                write!(f, "{node} leads term {term}")
            }
            Indication::Leader { term, leader: None } => {
                write!(f, "term {term} has no known leader")
            }
        }
    }
}

impl<O: Display, C: Display, B: Display, P: Display> Display for Message<O, C, B, P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Message::Order(message) => write!(f, "{message}"),
            Message::Forward(commands) => {
                f.write_str("Forward [")?;
                for (index, command) in commands.iter().enumerate() {
                    write!(f, "{}{command}", if index == 0 { "" } else { " " })?;
                }
                f.write_str("]")
            }
            Message::OfferState { slot } => write!(f, "OfferState up to slot {slot}"),
            Message::FetchState { slot, from } => {
                write!(f, "FetchState up to slot {slot} from {from:?}")
            }
            Message::State(part) => write!(f, "{part}"),
            Message::Introduce { identity } => write!(f, "Introduce {identity:x}"),
            Message::KnownAs { identity } => write!(f, "KnownAs {identity:x}"),
            Message::IncarnationDurable => f.write_str("IncarnationDurable"),
        }
    }
}

impl<O: Display, B: Display, P: Display> Display for Record<O, B, P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Record::Order(record) => write!(f, "{record}"),
            Record::Incarnation(incarnation) => write!(f, "Incarnation {incarnation}"),
            Record::Introductions(introductions) => write!(f, "{introductions}"),
            Record::State(part) => write!(f, "{part}"),
        }
    }
}

impl<O: Display> Display for Timer<O> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Timer::Order(timer) => write!(f, "{timer}"),
            Timer::Retry => f.write_str("retry"),
            Timer::Introduce => f.write_str("introduce"),
            Timer::Execute => f.write_str("execute"),
            Timer::Due => f.write_str("due"),
        }
    }
}

impl Display for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}.{}", self.node, self.incarnation, self.number)
    }
}

impl<C: Display> Display for Command<C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.origin, self.body)
    }
}

impl<B: Display, P: Display> Display for StatePart<B, P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let end = if self.next.is_none() { ", the last" } else { "" };
        write!(f, "State up to slot {}: {}{end}", self.slot, self.content)
    }
}
