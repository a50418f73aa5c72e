//! The interface of total-order broadcast: protocols that agree on one sequence of commands, such
//! as Raft, Multi-Paxos, Zab, Viewstamped Replication and PBFT.
//!
//! The interface lives in this crate because three crates share it and do not depend on each other:
//! `protocols` implements it, `monitors` checks it and `replica` builds on it.
//!
//! Properties, checked by the `TotalOrder` monitor:
//! - agreement: no two nodes deliver different commands at the same slot, even if nodes crash;
//! - integrity: every delivered command was proposed, and it is delivered at no more slots than the
//!   number of times it was proposed;
//! - order: after each start, a node delivers the slots 1, 2, 3 and so on, without a gap;
//! - reads: the slot returned for a read is at least as high as every slot delivered anywhere
//!   before the read was requested;
//! - progress: while a majority is up and connected, every command proposed at the leader is
//!   eventually delivered everywhere.

use alloc::vec::Vec;
use core::fmt::{self, Display};

use serde::{Deserialize, Serialize};

use crate::{NodeId, NodeSet, Out, Process, Value};

/// A request of the layer above. Requests are best effort: a caller that gets no response retries.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Request<V> {
    /// Appends this command to the order. A node that is not the leader ignores it, and so does a
    /// leader whose log is full; [`Order::last_slot`] then stays the same.
    Propose(V),
    /// Asks for a slot such that a state which has applied it reflects everything delivered before
    /// this request. The number identifies the read in the response. A node must never reuse a
    /// number, not even after a restart: a late response to an earlier read would be taken for the
    /// response to this one.
    Read(u64),
    /// Changes the members. A node that is not the leader ignores it. A new voter only receives the
    /// log at first, and votes once it is up to date.
    Change {
        /// The nodes that vote.
        voters: NodeSet,
        /// The nodes that only receive the log.
        learners: NodeSet,
    },
    /// Asks the leader to hand its role over to this node. Other nodes ignore it.
    Transfer(NodeId),
}

/// An indication to the layer above.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Indication<V> {
    /// Delivers the command at the next slot; `None` is a no-op that the protocol itself proposed.
    Deliver {
        /// The position in the order, counted from 1.
        slot: u64,
        /// The command at that position.
        command: Option<V>,
    },
    /// Reports the current leader as far as this node knows.
    Leader {
        /// The term, view or ballot. It never decreases while the node stays up.
        term: u64,
        /// The leader, if one is known.
        leader: Option<NodeId>,
    },
    /// Allows a state that has applied the commands up to `slot` to serve the read. The indication
    /// can be repeated.
    Readable {
        /// The read's number.
        read: u64,
        /// The slot.
        slot: u64,
    },
    /// Reports the members that this node knows, whether or not they are committed.
    Members {
        /// The nodes that vote. While they change, these are the old and the new ones.
        voters: NodeSet,
        /// The nodes that only receive the log.
        learners: NodeSet,
    },
    /// Reports that a node needs commands that this node has discarded. The layer above must send
    /// it a state that includes them.
    NeedsState(NodeId),
}

/// The configurations in the log of a node whose members can change.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Configurations {
    /// The nodes that vote in the last configuration, committed or not. The one at
    /// `previous_slot` has all of them, as voters or as learners.
    pub voters: NodeSet,
    /// All nodes of the last committed configuration and of the later ones.
    pub named: NodeSet,
    /// The slot of the last configuration.
    pub last_slot: u64,
    /// The slot of the latest earlier configuration that is not joint, or 0. It is committed,
    /// because a change begins only after the one before it is.
    pub previous_slot: u64,
}

/// A protocol that puts commands of type `Command` into a total order.
pub trait Order:
    Process<Request = Request<Self::Command>, Indication = Indication<Self::Command>>
{
    /// The ordered values.
    type Command: Value;

    /// Returns the current term, view or ballot, for status reports.
    fn term(&self) -> u64;

    /// Returns the last slot in this node's log, committed or not.
    fn last_slot(&self) -> u64;

    /// Returns whether a node has delivered after its restart what it knew to be committed before.
    /// Otherwise it delivers nothing until it hears from others.
    fn remembers_commits(&self) -> bool {
        false
    }

    /// Delivers a slot during recovery, if it is the next one and the records so far show that it
    /// is committed. The inner `None` is a no-op. The slot is not delivered again after the start.
    fn replay(&mut self, slot: u64) -> Option<Option<Self::Command>> {
        let _ = slot;
        None
    }

    /// Returns whether this node may have lost commands after a delivered slot, because its log was
    /// damaged (see [`Process::summary`]).
    fn has_lost_after(&self, slot: u64) -> bool {
        let _ = slot;
        false
    }

    /// Returns the voters, unless they are changing now or can never change.
    fn settled_voters(&self) -> Option<NodeSet> {
        None
    }

    /// Returns the configurations in the log, unless the members can never change.
    fn configurations(&self) -> Option<Configurations> {
        None
    }

    /// Delivers the slots up to [`Configurations::previous_slot`], if this node has not yet.
    fn deliver_previous_configuration(&mut self, out: &mut Out<Self>) {
        let _ = out;
    }

    /// Ends this node's campaign or leadership, and with it the votes and acknowledgements that it
    /// has counted. An order whose members can change must implement it.
    fn resign(&mut self, out: &mut Out<Self>) {
        let _ = out;
    }

    /// Returns whether the receiver may count the sender of a message towards a quorum. An order
    /// whose members can change must name all such messages.
    fn counts_for_quorum(message: &Self::Message) -> bool {
        let _ = message;
        false
    }

    /// Returns the last slot that another node is known to have in its log. Only a leader knows.
    fn last_slot_of(&self, node: NodeId) -> u64 {
        let _ = node;
        0
    }

    /// Returns whether a message only announces a commit. No other node waits for its receiver, so
    /// a driver may send it together with the next message.
    fn is_commit_notice(message: &Self::Message) -> bool {
        let _ = message;
        false
    }

    /// Everything that a node needs to continue after a slot without the commands before it.
    type Base: Value;

    /// Returns the place from which a node continues that has a state with all commands up to
    /// `slot`. Returns `None` if this node has discarded that slot or does not know that it is
    /// committed.
    fn base_at(&self, slot: u64) -> Option<Self::Base>;

    /// Returns the records from which a node recovers that has a state with all commands up to
    /// `slot`. [`base_at`](Order::base_at) must know the slot.
    fn records_after(&self, slot: u64) -> Vec<Self::Record>;

    /// Discards the commands up to `slot`, which the layer above has applied. The disk is not
    /// affected: drivers shorten the log on disk (see [`Process::records`]).
    fn discard_up_to(&mut self, slot: u64);

    /// Continues from `base`, because the layer above has received a state that includes all
    /// commands up to it. If this node has delivered these commands already, it only tells the
    /// leader so.
    fn restore(&mut self, base: Self::Base, out: &mut Out<Self>);
}

impl<V: Display> Display for Request<V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Request::Propose(command) => write!(f, "propose {command}"),
            Request::Read(read) => write!(f, "read #{read}"),
            Request::Change { voters, learners } if learners.is_empty() => {
                write!(f, "change members to {voters}")
            }
            Request::Change { voters, learners } => {
                write!(f, "change members to {voters} learners {learners}")
            }
            Request::Transfer(node) => write!(f, "transfer leadership to {node}"),
        }
    }
}

impl<V: Display> Display for Indication<V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Indication::Deliver { slot, command: Some(command) } => {
                write!(f, "deliver {slot}: {command}")
            }
            Indication::Deliver { slot, command: None } => write!(f, "deliver {slot}: no-op"),
            Indication::Leader { term, leader: Some(leader) } => {
                write!(f, "{leader} leads term {term}")
            }
            Indication::Leader { term, leader: None } => {
                write!(f, "term {term} has no known leader")
            }
            Indication::Readable { read, slot } => write!(f, "read #{read} from slot {slot}"),
            Indication::Members { voters, learners } if learners.is_empty() => {
                write!(f, "members {voters}")
            }
            Indication::Members { voters, learners } => {
                write!(f, "members {voters} learners {learners}")
            }
            Indication::NeedsState(node) => write!(f, "{node} needs a state"),
        }
    }
}
