//! The calls that a node takes, and its replies, timers and records.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::fmt::{self, Display};
use core::time::Duration;

use bytes::Bytes;
use lsm::tree::{Bounds, FileId, Flushed};
use model::{Moment, NodeId, Process};
use replica::{ReplicatedCommand, ReplicatedQuery, ReplicatedReply};
use serde::{Deserialize, Serialize};
use served::Output;
use spanner_keys::{Refusal, Request, Response};
use truetime::MachineTime;

use crate::locality::Locality;
use crate::message::{Advice, Message};
use crate::names::{CommitId, RangeId, TransactionId};
use crate::operation::Operation;
use crate::range::{RangeCommand, RangePart, Trace, TreeId};
use crate::registry::{Member, RegistryCommand};
use crate::routes::Route;
use crate::spans::Key;

/// The version of the format of [`Record`]. Format 1 lacks `Aligned` and `Trace`, format 2
/// names no files, format 3 stages no writes, format 4 flushes no incoming state, and format 5 has
/// neither votes nor packed changes.
pub const FORMAT: u32 = 6;

/// An operation of the cluster's own log, which has the members.
pub type MemberOperation =
    replica::Operation<ReplicatedCommand<RegistryCommand>, ReplicatedQuery<u64>>;

/// The process whose effects a leader or a gateway emits. They know no more of their node.
pub trait Parent: Process<Message = Message, Timer = Timer, Indication = Output<Reply>> {}

/// What the program asks of its node.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Call {
    /// A call to the map. `Call::from(request)` makes it, and sorts the writes of a commit on the
    /// caller's thread.
    Keys(Operation),
    /// Continues to wait for the call that got this [`Reply::Later`].
    Await(u64),
    /// An operation on the members. A live member hands its replicas over before it is removed.
    /// If that takes long, the reply comes earlier, with a directory that still has the member.
    Member(MemberOperation),
    /// Passes a reading of the machine's time service, and returns [`Reply::Moment`].
    Machine(MachineTime),
    /// Returns [`Reply::Overview`].
    Overview,
    /// Advises the leader of the range with this key, and returns [`Reply::Accepted`] at once. The
    /// advice may be lost or ignored.
    Advise(Bytes, Advice),
    /// Says whether a full disk refuses new rows, and returns [`Reply::Accepted`]. The node then
    /// merges its files for any garbage.
    LacksRoom(bool),
    /// Says whether the disk is much slower than those of the other nodes, and returns
    /// [`Reply::Accepted`]. The node then hands its leaderships over.
    SlowDisk(bool),
}

/// The reply to a call.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Reply {
    /// The result of a call to the map.
    Keys(Result<Response, Refusal>),
    /// The call goes on. The caller passes this number to [`Call::Await`], or else the node gives
    /// the call up.
    Later(u64),
    /// The reply of the cluster's log.
    Member(ReplicatedReply<u64>),
    /// The time on the node's monotonic clock.
    Moment(Moment),
    /// The ranges and locks as this node sees them.
    Overview(Box<Overview>),
    /// The advice was passed on, or the fact is noted.
    Accepted,
}

/// What the console shows.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Overview {
    /// All ranges that this node knows, in the order of their keys.
    pub ranges: Vec<Route>,
    /// The requests that wait for locks in the ranges that this node leads, at most 1,000.
    pub waits: Vec<Wait>,
    /// Half of the width of TrueTime's interval, unless the node has no time.
    pub epsilon: Option<Duration>,
    /// The members whose places it knows.
    pub localities: Vec<(NodeId, Locality)>,
}

/// A request that waits for a lock.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Wait {
    /// The range.
    pub range: RangeId,
    /// The key, or the first key of the span.
    pub key: Bytes,
    /// The transaction that waits, or `None` for a read without locks.
    pub waiter: Option<TransactionId>,
    /// The transaction that has the lock.
    pub holder: TransactionId,
    /// How long the request has waited.
    pub time: Duration,
}

/// A timer of a node or of one of its parts.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Timer {
    /// A timer of the cluster's log.
    Member(<Member as Process>::Timer),
    /// The timer of TrueTime.
    Clock(truetime::Timer),
    /// The timer that all ranges and calls count time by.
    Tick,
    /// A commit wait may have ended.
    CommitWait,
}

/// A record of a node's log.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Record {
    /// The node has started. A log and a checkpoint begin with this record.
    Start {
        /// The [`FORMAT`] of the records after it.
        format: u32,
        /// The number of starts so far.
        boot: u32,
    },
    /// A record of the cluster's log.
    Member(<Member as Process>::Record),
    /// The record of TrueTime.
    Clock(truetime::Record),
    /// A record of the ranges.
    Ranges(groups::Record<RangeCommand, RangePart>),
    /// From now on, the times of idle replicas follow the commits of the others.
    Aligned,
    /// What a checkpoint keeps of a recent entry of a range.
    Trace(RangeId, Trace),
    /// The memtable of a replica is sealed for the flush to this file.
    Sealed(RangeId, FileId),
    /// A flush has ended in all replicas with its seal. No version of these clears is left.
    Flushed(Flushed, Vec<(Bounds, i64)>),
    /// A replica's memtable with a commit's staged writes is sealed for the flush to this file.
    StagedSealed(RangeId, CommitId, FileId),
    /// A mark in the logs of release 5 and earlier ones, which has no effect.
    Upgraded,
    /// A memtable of the state that is being received is sealed for the flush to this file.
    IncomingSealed(RangeId, TreeId, FileId),
    /// A second mark in the logs of release 5, which has no effect.
    Finalized,
}

impl From<Request> for Call {
    fn from(request: Request) -> Call {
        Call::Keys(request.into())
    }
}

impl From<MemberOperation> for Call {
    fn from(operation: MemberOperation) -> Call {
        Call::Member(operation)
    }
}

impl TryFrom<Reply> for ReplicatedReply<u64> {
    type Error = ();

    fn try_from(reply: Reply) -> Result<Self, ()> {
        if let Reply::Member(reply) = reply { Ok(reply) } else { Err(()) }
    }
}

impl From<groups::Record<RangeCommand, RangePart>> for Record {
    fn from(record: groups::Record<RangeCommand, RangePart>) -> Record {
        Record::Ranges(record)
    }
}

impl Display for Call {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Call::Keys(operation) => operation.fmt(f),
            Call::Await(call) => write!(f, "await #{call}"),
            Call::Member(operation) => operation.fmt(f),
            Call::Machine(time) => time.fmt(f),
            Call::Overview => f.write_str("overview"),
            Call::LacksRoom(lacks_room) => write!(f, "lacks room: {lacks_room}"),
            Call::SlowDisk(is_slow) => write!(f, "slow disk: {is_slow}"),
            Call::Advise(key, advice) => write!(f, "advise {} to {advice}", Key(key)),
        }
    }
}

impl Display for Reply {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Reply::Keys(Ok(Response::Read { pages, .. })) => {
                write!(f, "{} rows", pages.iter().map(|page| page.rows.len()).sum::<usize>())
            }
            Reply::Keys(Ok(Response::Committed(at))) => write!(f, "committed at {}", at.0),
            Reply::Keys(Ok(Response::Now(from, to))) => write!(f, "now {}..{}", from.0, to.0),
            Reply::Keys(Ok(Response::Done)) => f.write_str("done"),
            Reply::Keys(Ok(Response::Mark(mark))) => write!(f, "mark {mark}"),
            Reply::Keys(Ok(Response::Locks(locks))) => write!(f, "{} locks", locks.held.len()),
            Reply::Keys(Ok(Response::RangeStarts(keys))) => write!(f, "{} starts", keys.len()),
            Reply::Keys(Err(refusal)) => write!(f, "{refusal:?}"),
            Reply::Later(_) => f.write_str("later"),
            Reply::Member(reply) => reply.fmt(f),
            Reply::Moment(moment) => moment.fmt(f),
            Reply::Overview(overview) => write!(f, "{} ranges", overview.ranges.len()),
            Reply::Accepted => f.write_str("accepted"),
        }
    }
}

impl Display for Timer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Timer::Member(timer) => timer.fmt(f),
            Timer::Clock(timer) => timer.fmt(f),
            Timer::Tick => f.write_str("tick"),
            Timer::CommitWait => f.write_str("commit wait"),
        }
    }
}

impl Display for Record {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Record::Start { boot, .. } => write!(f, "Start {boot}"),
            Record::Member(record) => record.fmt(f),
            Record::Clock(record) => record.fmt(f),
            Record::Ranges(record) => record.fmt(f),
            Record::Aligned => f.write_str("Aligned"),
            Record::Trace(range, _) => write!(f, "{range} Trace"),
            Record::Sealed(range, file) => write!(f, "{range} Sealed for {file}"),
            Record::Flushed(flushed, _) => write!(f, "Flushed {}", flushed.id()),
            Record::StagedSealed(range, commit, file) => {
                write!(f, "{range} Sealed {commit} for {file}")
            }
            Record::Upgraded => f.write_str("Upgraded"),
            Record::Finalized => f.write_str("Finalized"),
            Record::IncomingSealed(range, _, file) => write!(f, "{range} Sealed parts for {file}"),
        }
    }
}
