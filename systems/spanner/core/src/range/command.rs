//! The entries of a range's log.

use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt::{self, Display};

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use spanner_keys::{Lock, Span, Timestamp};

use super::{Changes, Holding, RangePart, Settled, Target, Vote, weight_of_locks};
use crate::names::{CommitId, Contender, RangeId, TransactionId};
use crate::spans::{ITEM_BYTES, Key, Keys, widen};

/// Writes in the order of their keys, each key once. They take effect after the clears.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Writes {
    pub changes: Changes,
    pub clears: Vec<Span>,
    pub fences: Vec<Span>,
}

/// An entry of a range's log. The leader has checked its keys and locks, and proposes no command
/// with keys while one that changes the span is in flight.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum RangeCommand {
    /// Extends the lease, and advances the safe time.
    Lease { until: Timestamp, closed: Timestamp },
    /// Ends the lease at this time, and hands the locks to the next leader.
    Abdicate(Timestamp, Vec<Holding>),
    /// Adds a piece to a prepared transaction.
    Prepare(Preparation),
    /// Decides to commit, and applies the coordinator's own writes. It has no effect after an
    /// outcome or a `BeginPoll`.
    Commit {
        commit: CommitId,
        settled: Settled,
        owner: TransactionId,
        at: Timestamp,
        participants: Vec<Span>,
        writes: Arc<Writes>,
    },
    /// Decides to abort. It has no effect after an outcome or a `BeginPoll`.
    Abort(CommitId),
    /// Applies one piece of a prepared transaction, which has this weight, or drops all.
    Resolve { commit: CommitId, at: Option<Timestamp>, weight: usize },
    /// Drops decisions that all participants have applied.
    Forget(Vec<CommitId>),
    /// Raises the horizon. The number is a part of the stored format, and has no effect.
    Collect(Timestamp, usize),
    /// Moves the keys from `key` on to a new range. No read after `closed` was served.
    Split { key: Bytes, range: RangeId, is_pinned: bool, closed: Timestamp, locks: Vec<Holding> },
    /// Keeps the range from merging by itself.
    Pin,
    /// Ends the range. No read after this time was served.
    Freeze(Timestamp),
    /// Takes over the frozen range after this one.
    Absorb(Arc<Vec<RangePart>>),
    /// Adds a piece of a large commit to a prepared transaction. Its changes may move to files.
    Stage(Preparation),
    /// Applies the staged writes of a commit that are before the key `rest`, or all that are left.
    Unstage { commit: CommitId, at: Timestamp, writes: Arc<Writes>, rest: Option<Bytes> },
    /// Prepares the only piece of a commit in one round, unless the range knows that commit.
    Vote(Preparation, Vote),
    /// Leaves the outcome of a commit to its votes, if the coordinator's own vote is still open.
    BeginPoll(CommitId),
}

/// A piece of a commit that a participant logs.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Preparation {
    pub commit: CommitId,
    pub settled: Settled,
    pub owner: Contender,
    pub anchor: Bytes,
    pub at: Timestamp,
    pub locks: Vec<(Target, Lock)>,
    pub writes: Arc<Writes>,
}

impl Writes {
    pub fn weight(&self) -> usize {
        let spans = self.clears.iter().chain(&self.fences).map(Keys::weight);
        self.changes.weight() + spans.sum::<usize>()
    }

    /// Returns a span that covers all writes, if there are any.
    pub fn hull(&self) -> Option<Span> {
        let mut hull = self.changes.hull();
        self.clears.iter().chain(&self.fences).for_each(|span| widen(&mut hull, span));
        hull
    }

    /// Returns whether they set or remove this very key.
    pub fn has_key(&self, key: &[u8]) -> bool {
        self.changes.has_key(key)
    }

    /// Returns whether they write, clear or fence a key of a span.
    pub fn touches(&self, span: &Span) -> bool {
        self.changes.touches(span)
            || self.clears.iter().chain(&self.fences).any(|own| own.overlaps(span))
    }

    pub fn is_empty(&self) -> bool {
        self.changes.is_empty() && self.clears.is_empty() && self.fences.is_empty()
    }
}

impl RangeCommand {
    /// Returns the bytes of the command, or those that it applies.
    pub fn weight(&self) -> usize {
        match self {
            RangeCommand::Prepare(it) | RangeCommand::Stage(it) => {
                weight_of_locks(&it.locks) + it.writes.weight()
            }
            RangeCommand::Vote(it, vote) => {
                weight_of_locks(&it.locks) + it.writes.weight() + vote.weight()
            }
            RangeCommand::Unstage { writes, .. } => writes.weight(),
            RangeCommand::Commit { participants, writes, .. } => {
                participants.iter().map(Keys::weight).sum::<usize>() + writes.weight()
            }
            RangeCommand::Abdicate(_, locks) | RangeCommand::Split { locks, .. } => {
                locks.iter().map(|it| ITEM_BYTES + weight_of_locks(&it.locks)).sum()
            }
            RangeCommand::Resolve { weight, .. } => *weight,
            RangeCommand::Forget(commits) => commits.len() * size_of::<CommitId>(),
            RangeCommand::Absorb(parts) => parts.iter().map(RangePart::weight).sum(),
            _ => 0,
        }
    }
}

impl Display for RangeCommand {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            RangeCommand::Lease { until, .. } => write!(f, "lease until {}", until.0),
            RangeCommand::Abdicate(at, _) => write!(f, "abdicate at {}", at.0),
            RangeCommand::Prepare(it) => write!(f, "prepare {} at {}", it.commit, it.at.0),
            RangeCommand::Stage(it) => write!(f, "stage {} at {}", it.commit, it.at.0),
            RangeCommand::Vote(it, _) => write!(f, "vote {} at {}", it.commit, it.at.0),
            RangeCommand::BeginPoll(commit) => write!(f, "begin poll {commit}"),
            RangeCommand::Unstage { commit, at, .. } => write!(f, "unstage {commit} at {}", at.0),
            RangeCommand::Commit { commit, at, .. } => write!(f, "commit {commit} at {}", at.0),
            RangeCommand::Abort(commit) => write!(f, "abort {commit}"),
            RangeCommand::Resolve { commit, at, .. } => write!(f, "{commit} {}", Verdict(*at)),
            RangeCommand::Forget(commits) => write!(f, "forget {} decisions", commits.len()),
            RangeCommand::Collect(horizon, _) => write!(f, "collect before {}", horizon.0),
            RangeCommand::Split { key, range, .. } => write!(f, "split {range} at {}", Key(key)),
            RangeCommand::Pin => f.write_str("pin"),
            RangeCommand::Freeze(_) => f.write_str("freeze"),
            RangeCommand::Absorb(_) => f.write_str("absorb"),
        }
    }
}

/// Prints the outcome of a commit.
pub struct Verdict(pub Option<Timestamp>);

impl Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            Some(at) => write!(f, "committed at {}", at.0),
            None => f.write_str("aborted"),
        }
    }
}
