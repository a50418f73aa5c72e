//! The settings, events, messages and records of groups.

use alloc::boxed::Box;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt::{self, Display};
use core::time::Duration;

use model::NodeId;
use protocols_order::raft::{self, Base, Position};
use serde::{Deserialize, Serialize};

/// A number of ticks. Groups read no clock.
pub type Ticks = u64;

/// The number of a group. Prints as `r7`.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default, Serialize, Deserialize,
)]
pub struct GroupId(pub u64);

/// The timers and sizes of all groups of a node.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Settings {
    /// The time between two calls of [`tick`](crate::Groups::tick), and so between two beats.
    pub tick: Duration,
    /// The silence after which a peer no longer counts as live, and its followers campaign.
    pub election: Ticks,
    /// The bytes in one part of a state, and in one batch of entries.
    pub part_bytes: usize,
    /// The bytes of applied entries that a group keeps for any time.
    pub kept_bytes: usize,
    /// The time for which it keeps more than that, at least.
    pub log_ticks: Ticks,
    /// The bytes of large messages that may be in flight to one peer.
    pub window_bytes: u64,
}

impl Default for Settings {
    fn default() -> Settings {
        Settings {
            tick: Duration::from_millis(50),
            election: 10,
            part_bytes: 256 << 10,
            // 64 MiB for a thousand groups.
            kept_bytes: 64 << 10,
            log_ticks: 100,
            // A node queues 8 MiB for a peer, and drops the beats too if there is more.
            window_bytes: 5 << 20,
        }
    }
}

/// What has happened in a group.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Event<C, O> {
    /// This node leads the group, and has applied the commands of all earlier leaders.
    Elected(GroupId),
    /// This node has applied a command that it has proposed since then.
    Applied(GroupId, Arc<C>, O),
    /// This node no longer leads. Its other commands may still be applied or not.
    Deposed(GroupId),
}

/// An entry of a group's log.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Entry<C> {
    /// A command of the machine.
    Machine(Arc<C>),
    /// Gives this member its seat, which no configuration names.
    Admit(NodeId),
}

/// What a state has besides its machine.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Origin {
    /// The holders of seats. Any other seat belongs to the member with the seat's own number.
    pub(crate) holders: Vec<NodeId>,
    /// The group from which this one was split.
    pub(crate) parent: Option<GroupId>,
}

/// The promises of a node in a group that it has left.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Farewell {
    pub(crate) term: u64,
    pub(crate) vote: Option<NodeId>,
    pub(crate) last: Position,
}

/// The heartbeat of all groups that one node leads and another follows.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Beat {
    /// The version of the sender's roster.
    pub(crate) version: (u32, u64),
    /// The version of the receiver's roster that the sender has.
    pub(crate) known: (u32, u64),
    /// Those groups with their terms, unless the receiver has this version.
    pub(crate) roster: Option<Vec<(GroupId, u64)>>,
}

/// A part of a state in a transfer.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct StatePart<P> {
    pub(crate) group: GroupId,
    pub(crate) base: Base,
    pub(crate) origin: Origin,
    /// The sender's term, if it leads.
    pub(crate) term: Option<u64>,
    /// Whether the state is also meant for a node that has a replica.
    pub(crate) is_replacement: bool,
    /// The number of parts before this one.
    pub(crate) index: usize,
    pub(crate) is_last: bool,
    pub(crate) part: P,
}

/// A message between the groups of two nodes.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Message<C, P> {
    /// A message of one group.
    Raft(GroupId, raft::Message<Entry<C>>),
    /// The sender is alive.
    Beat(Beat),
    /// The sender has no replica of this group.
    Missing(GroupId),
    /// A part of a state.
    Part(Box<StatePart<P>>),
    /// Answers a part.
    Stored {
        /// The group.
        group: GroupId,
        /// The slot of the state.
        slot: u64,
        /// The number of parts that the sender has, or `None` if it needs no more.
        parts: Option<usize>,
    },
    /// The sender has sent this many bytes of large messages so far.
    Probe(u64),
    /// Answers a probe: those bytes are no longer in flight.
    Echo(u64),
}

/// A record of the shared log.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Record<C, P> {
    /// A record of one group.
    Raft(GroupId, raft::Record<Entry<C>>),
    /// The group has applied its log up to this slot. Recovery replays splits here.
    Applied(GroupId, u64),
    /// The part of a state with this index.
    Part(GroupId, usize, P),
    /// The parts before this record are the group's state at this base.
    Install(GroupId, Base, Origin),
    /// The node has left the group.
    Left(GroupId, Farewell),
}

impl<P> StatePart<P> {
    /// Returns the group of the state.
    pub fn group(&self) -> GroupId {
        self.group
    }

    /// Returns the last slot that the state has applied.
    pub fn slot(&self) -> u64 {
        self.base.position.index
    }

    /// Returns the number of parts before this one.
    pub fn index(&self) -> usize {
        self.index
    }

    /// Returns whether it completes the state.
    pub fn is_last(&self) -> bool {
        self.is_last
    }

    /// Returns the same content with another slot and index, so that a test can misplace it.
    #[doc(hidden)]
    #[must_use]
    pub fn moved(mut self, slot: u64, index: usize) -> Self {
        self.base.position.index = slot;
        self.index = index;
        self
    }
}

impl<C, P> Message<C, P> {
    /// Returns whether an idle node sends this message too.
    pub fn is_periodic(&self) -> bool {
        matches!(self, Message::Beat(_))
    }
}

impl Display for GroupId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "r{}", self.0)
    }
}

impl<C: Display> Display for Entry<C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Entry::Machine(command) => command.fmt(f),
            Entry::Admit(member) => write!(f, "admit {member}"),
        }
    }
}

impl<C: Display, P> Display for Message<C, P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Message::Raft(group, message) => write!(f, "{group} {message}"),
            Message::Beat(Beat { roster: None, .. }) => f.write_str("Beat"),
            Message::Beat(Beat { roster: Some(led), .. }) => write!(f, "Beat leads {}", led.len()),
            Message::Missing(group) => write!(f, "{group} Missing"),
            Message::Part(it) => write!(f, "{} Part {} of {}", it.group, it.index, it.base),
            Message::Stored { group, parts: Some(parts), .. } => {
                write!(f, "{group} Stored {parts}")
            }
            Message::Stored { group, parts: None, .. } => write!(f, "{group} Stored enough"),
            Message::Probe(bytes) => write!(f, "Probe {bytes}"),
            Message::Echo(bytes) => write!(f, "Echo {bytes}"),
        }
    }
}

impl<C: Display, P> Display for Record<C, P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Record::Raft(group, record) => write!(f, "{group} {record}"),
            Record::Applied(group, slot) => write!(f, "{group} Applied {slot}"),
            Record::Part(group, index, _) => write!(f, "{group} Part {index}"),
            Record::Install(group, base, _) => write!(f, "{group} Install {base}"),
            Record::Left(group, it) => write!(f, "{group} Left in term {} at {}", it.term, it.last),
        }
    }
}
