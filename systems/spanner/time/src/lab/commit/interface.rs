//! The requests, responses and messages of `spanner-commit`.

use std::fmt::{self, Display};

use model::{NodeId, NodeSet, named};
use serde::{Deserialize, Serialize};

/// The node that runs all transactions. The two ranges come before it.
pub const CLIENT: NodeId = NodeId(2);

/// The number of a transaction. A lower number is older. The number 0 has written the first values.
pub type Id = u64;

/// A time in milliseconds.
pub type Timestamp = u64;

/// A transaction. It writes its own number, and is read-only if it has no writes.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Transaction {
    /// Its number.
    pub id: Id,
    /// The ranges whose keys it reads.
    pub reads: NodeSet,
    /// The ranges whose keys it writes.
    pub writes: NodeSet,
}

impl Transaction {
    /// Returns the ranges that take part.
    pub fn ranges(self) -> NodeSet {
        self.reads.union(self.writes)
    }

    /// Returns the first range that it writes.
    pub fn coordinator(self) -> NodeId {
        self.writes.iter().next().unwrap_or(NodeId(0))
    }
}

/// The end of a transaction.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Response {
    /// The transaction.
    pub id: Id,
    /// Its timestamp, or `None` if it has aborted.
    pub at: Option<Timestamp>,
    /// The values of x and y, if it has read them.
    pub values: [Option<Id>; 2],
}

/// A message between the client and the ranges.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Message {
    /// Reads the latest version under a shared lock.
    Lock(Transaction),
    /// Reads the version at a time, without a lock.
    Read(Id, Timestamp),
    /// The value that a transaction has read.
    Value(Id, Id),
    /// Begins the commit.
    Prepare(Transaction),
    /// A participant has its locks, and accepts this timestamp or a later one.
    Prepared(Transaction, Timestamp),
    /// Asks the coordinator to abort, unless it has decided.
    Wound(Transaction),
    /// The coordinator's decision: a timestamp, or `None` for an abort.
    Outcome(Id, Option<Timestamp>),
    /// Begins a commit in one round, at this time or later. The range sends its vote to the client.
    Propose(Transaction, Timestamp),
    /// Asks a participant to send its vote to the coordinator, or never to vote.
    Poll(Transaction),
}

/// The timer of a range or of the client.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Timer {
    /// The node that has found the timestamp reads its clock again.
    CommitWait(Id),
}

named! {
    /// A deliberate bug. Each variant breaks one rule of the protocol.
    pub enum Mutant {
        /// The coordinator shows a commit as soon as it has chosen the timestamp.
        NoCommitWait,
        /// A read-only transaction reads at `earliest`.
        ReadsAtEarliest,
        /// A read does not wait for a prepared transaction.
        IgnoresPrepared,
        /// A range may give a commit a timestamp at which it has served a read.
        ForgetsReads,
        /// A writer does not wait for shared locks.
        NoReadLocks,
        /// An older transaction waits for a younger one.
        NoWounds,
        /// In one round, a coordinator that has voted aborts without asking for the other vote.
        PresumesAbort,
        /// In one round, a participant says that it has not voted, and then votes.
        AllowsLateVote,
        /// In one round, a participant that has applied a commit says that it has not voted.
        ForgetsCommit,
    }
}

impl Mutant {
    /// Returns whether it breaks a rule of the commit in one round.
    pub(super) fn needs_one_round(self) -> bool {
        matches!(self, Mutant::PresumesAbort | Mutant::AllowsLateVote | Mutant::ForgetsCommit)
    }
}

/// Returns the name of the key of a range.
pub fn key(range: NodeId) -> char {
    if range.0 == 0 { 'x' } else { 'y' }
}

impl Display for Transaction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "#{}", self.id)?;
        for (verb, ranges) in [("read", self.reads), ("write", self.writes)] {
            if !ranges.is_empty() {
                write!(f, " {verb} {}", String::from_iter(ranges.iter().map(key)))?;
            }
        }
        Ok(())
    }
}

impl Display for Response {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Some(at) = self.at else { return write!(f, "#{} aborted", self.id) };
        write!(f, "#{} done at {at}", self.id)?;
        let mut values = NodeId::first(2).zip(self.values);
        values.try_for_each(|(range, it)| it.map_or(Ok(()), |it| write!(f, " {}={it}", key(range))))
    }
}

impl Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Message::Lock(it) => write!(f, "Lock #{}", it.id),
            Message::Read(id, at) => write!(f, "Read #{id} at {at}"),
            Message::Value(id, value) => write!(f, "Value #{id} is {value}"),
            Message::Prepare(it) => write!(f, "Prepare #{}", it.id),
            Message::Prepared(it, at) => write!(f, "Vote #{} from {at}", it.id),
            Message::Wound(it) => write!(f, "Wound #{}", it.id),
            Message::Propose(it, at) => write!(f, "Propose #{} from {at}", it.id),
            Message::Poll(it) => write!(f, "Poll #{}", it.id),
            Message::Outcome(id, Some(at)) => write!(f, "Commit #{id} at {at}"),
            Message::Outcome(id, None) => write!(f, "Abort #{id}"),
        }
    }
}

impl Display for Timer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Timer::CommitWait(id) = self;
        write!(f, "commit wait #{id}")
    }
}
