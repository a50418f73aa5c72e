//! The calls that a node takes, and its replies, messages and timers.

use alloc::boxed::Box;
use core::fmt::{self, Display};
use core::time::Duration;

use model::NodeId;
use replica::workers::WorkerMessageOf;
use replica::{MembershipTimer, Operation, ReplicatedCommand, ReplicatedQuery, ReplicatedReply};
use serde::{Deserialize, Serialize};
use served::Peers;

use crate::disk::{Done, Fault, Job, JobId};
use crate::message::{self, Bulk, Cargo, Leg};
use crate::metadata::{Applied, Command, Metadata, Query};
use crate::task::{Failure, Outcome, Task, Ticket};

/// An operation of the replica below a node.
pub type ReplicaOperation = Operation<ReplicatedCommand<Command>, ReplicatedQuery<Query>>;

/// What the program asks of its node, or reports to it.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Call {
    /// Passes an operation to the master's log: one about names, streams or members.
    Master(ReplicaOperation),
    /// Begins a task. It can outlast a call, so its result is a notice.
    Start(Ticket, Task),
    /// A job on files has ended.
    Finished(JobId, Result<Done, Fault>),
    /// Bytes have arrived from this node.
    Received(NodeId, Bulk),
    /// The disk of the log has become much slower than those of most peers, or no longer is.
    SlowDisk(bool),
    /// The recent median of the syncs on the slowest disk with replicas, unless all are idle.
    SyncTime(Option<Duration>),
    /// Bytes have not got through to this node for seconds.
    LinkStalled(NodeId),
}

/// A reply to a call, or a notice.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Reply {
    /// The reply of the master's log.
    Master(ReplicatedReply<Applied>),
    /// The reply to any other call.
    Accepted,
    /// A notice: a task has ended.
    Done(Ticket, Result<Outcome, Failure>),
    /// A notice: this job must run.
    Run(JobId, Job),
    /// A notice: these bytes must go to this node, apart from other messages. They may be lost.
    Send(NodeId, Bulk),
    /// A notice: the other nodes are these now.
    Peers(Box<Peers>),
    /// A notice: a disk with replicas has become slow, or none is any more. A slow one gets no
    /// writes, so the program must keep its [`Call::SyncTime`] current with syncs of its own.
    SlowDisk(bool),
}

/// A message between nodes.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Message<M> {
    /// A message of the master's replicas.
    Member(M),
    /// A message about chunks.
    Chunks(message::Message),
    /// A message between a worker and a seated member.
    Workers(Box<WorkerMessageOf<Metadata>>),
    /// A probe of a link, or a message that goes around a cut one.
    Routed(Leg, Box<Cargo>),
}

/// A timer of a node or of its replica.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Timer<O> {
    /// A timer of the replica.
    Member(MembershipTimer<O>),
    /// The timer that all roles count time by.
    Tick,
    /// The timer of the leases of workers.
    Leases,
}

impl Call {
    /// Returns the call that passes a command through the master's log.
    pub fn command(command: Command) -> Call {
        Call::Master(Operation::Update(ReplicatedCommand::Machine(command)))
    }

    /// Returns the call of a query that sees every command which has been answered anywhere.
    pub fn query(query: Query) -> Call {
        Call::Master(Operation::Read(ReplicatedQuery::Machine(query)))
    }
}

impl From<ReplicaOperation> for Call {
    fn from(operation: ReplicaOperation) -> Call {
        Call::Master(operation)
    }
}

impl TryFrom<Reply> for ReplicatedReply<Applied> {
    type Error = ();

    fn try_from(reply: Reply) -> Result<Self, ()> {
        if let Reply::Master(reply) = reply { Ok(reply) } else { Err(()) }
    }
}

impl Display for Call {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Call::Master(operation) => operation.fmt(f),
            Call::Start(_, task) => task.fmt(f),
            Call::Finished(job, _) => write!(f, "job {job} has ended"),
            Call::Received(from, bulk) => write!(f, "{bulk} from {from}"),
            Call::SlowDisk(true) => f.write_str("the disk is slow"),
            Call::SlowDisk(false) => f.write_str("the disk is fast"),
            Call::SyncTime(Some(time)) => write!(f, "a sync takes {time:?}"),
            Call::LinkStalled(to) => write!(f, "the link to {to} has stalled"),
            Call::SyncTime(None) => f.write_str("the disks are idle"),
        }
    }
}

impl Display for Reply {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Reply::Master(reply) => reply.fmt(f),
            Reply::Accepted => f.write_str("accepted"),
            Reply::Done(ticket, Ok(_)) => write!(f, "task {ticket} is done"),
            Reply::Done(ticket, Err(failure)) => write!(f, "task {ticket}: {failure}"),
            Reply::Run(_, job) => job.fmt(f),
            Reply::Send(to, bulk) => write!(f, "{bulk} to {to}"),
            Reply::Peers(_) => f.write_str("peers"),
            Reply::SlowDisk(true) => f.write_str("a disk is slow"),
            Reply::SlowDisk(false) => f.write_str("no disk is slow"),
        }
    }
}

impl<M: Display> Display for Message<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Message::Member(message) => message.fmt(f),
            Message::Chunks(message) => message.fmt(f),
            Message::Workers(message) => message.fmt(f),
            Message::Routed(leg, cargo) => {
                match &**cargo {
                    Cargo::Probe => f.write_str("Probe")?,
                    Cargo::Echo => f.write_str("Echo")?,
                    Cargo::Chunks(message) => message.fmt(f)?,
                }
                match leg {
                    Leg::Direct => Ok(()),
                    Leg::To(node) => write!(f, " for {node}"),
                    Leg::From(node) => write!(f, " from {node}"),
                }
            }
        }
    }
}

impl<O: Display> Display for Timer<O> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Timer::Member(timer) => timer.fmt(f),
            Timer::Tick => f.write_str("tick"),
            Timer::Leases => f.write_str("leases"),
        }
    }
}
