//! The messages, records and timers of Raft.

use alloc::vec::Vec;
use core::fmt::{self, Display};
use core::iter;

use model::NodeId;
use serde::{Deserialize, Serialize};

use super::compaction::Snapshot;
use super::log::{Base, Entry, Position};

/// A message of Raft. Every message carries the term of its sender.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the comment of a variant explains its fields")]
pub enum Message<V> {
    /// Asks whether the receiver would vote for the sender in the next term (Ongaro's thesis,
    /// §9.6).
    PreVote { term: u64, last: Position },
    /// Replies to PreVote. A node also sends it to itself.
    PreVoteReply { term: u64, granted: bool },
    /// Requests a vote; `last` is the end of the candidate's log (Raft fig. 2, RequestVote). With
    /// `is_transfer`, the leader itself has asked for this election.
    RequestVote { term: u64, last: Position, is_transfer: bool },
    /// Replies to RequestVote. A candidate also sends it to itself.
    Vote { term: u64, granted: bool },
    /// Replicates the entries that follow `base` in the leader's log (Raft fig. 2, AppendEntries).
    Append { term: u64, base: Position, entries: Vec<Entry<V>>, commit: u64 },
    /// Gives a follower a state, because the leader has discarded entries that it lacks (Raft fig.
    /// 13).
    InstallSnapshot { term: u64, snapshot: Snapshot<V> },
    /// Replies to Append. A leader also sends it to itself.
    AppendReply { term: u64, result: AppendResult },
    /// Tells a follower the leader's commit index, limited to the entries that both logs are known
    /// to share. There is no reply.
    Commit { term: u64, commit: u64 },
    /// Shows that the leader is alive, and asks whether it still leads.
    Heartbeat { term: u64, round: u64 },
    /// Confirms that the sender followed this leader when it received the heartbeat of the round.
    HeartbeatReply { term: u64, round: u64 },
    /// Asks the receiver to start an election at once (Ongaro's thesis, §3.10).
    TimeoutNow { term: u64 },
    /// Asks the leader which slot a state must have reached to serve these reads (Raft §8).
    ReadIndex { term: u64, reads: Vec<u64> },
    /// Replies to ReadIndex.
    ReadIndexReply { term: u64, reads: Vec<u64>, slot: u64 },
}

/// The result of an Append at a follower.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the comment of a variant explains its fields")]
pub enum AppendResult {
    /// The follower's log matches the leader's up to this index.
    Matched(u64),
    /// The follower does not have the entry at `base`. The hint is the last position that can still
    /// match: the last one up to `base` whose term is at most that of `base` (Raft §5.3, the
    /// optimisation at the end).
    Conflict { base: u64, hint: Position },
}

/// A record that Raft saves to survive a crash.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the comment of a variant explains its fields")]
pub enum Record<V> {
    /// The current term, and the candidate that this node has voted for in it.
    Term { term: u64, vote: Option<NodeId> },
    /// Replaces all entries after the index `after` with these.
    Entries { after: u64, entries: Vec<Entry<V>> },
    /// Continues the log from this place, and keeps the entries after it if they fit.
    Base(Base),
    /// Replaces the state of a node that has one.
    Snapshot(Snapshot<V>),
    /// The entries up to this index are committed.
    Commit(u64),
    /// The log had reached this position before it was damaged.
    Lost(Position),
}

/// The timers of Raft.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Timer {
    /// Fires when a node has not heard from a leader for an election timeout.
    Election,
    /// Fires when a leader's next heartbeat is due.
    Heartbeat,
}

impl<V> Message<V> {
    /// Returns whether a correct node can have sent this message. A snapshot has a command for each
    /// slot. The indices of an Append do not
    /// overflow, and its terms never decrease, from the base through the entries to the leader's.
    pub(super) fn is_well_formed(&self) -> bool {
        if let Message::InstallSnapshot { term, snapshot: Snapshot { base, commands } } = self {
            let is_complete = base.position.index == commands.len() as u64;
            return is_complete && base.position.term <= *term;
        }
        let Message::Append { term, base, entries, .. } = self else {
            return true;
        };
        let terms = entries.iter().map(|entry| entry.term);
        let has_valid_indices = base.index.checked_add(entries.len() as u64).is_some();
        has_valid_indices && iter::once(base.term).chain(terms).chain([*term]).is_sorted()
    }

    /// Returns the sender's term.
    pub fn term(&self) -> u64 {
        match self {
            Message::PreVote { term, .. }
            | Message::PreVoteReply { term, .. }
            | Message::RequestVote { term, .. }
            | Message::Vote { term, .. }
            | Message::Append { term, .. }
            | Message::InstallSnapshot { term, .. }
            | Message::AppendReply { term, .. }
            | Message::Commit { term, .. }
            | Message::Heartbeat { term, .. }
            | Message::HeartbeatReply { term, .. }
            | Message::TimeoutNow { term }
            | Message::ReadIndex { term, .. }
            | Message::ReadIndexReply { term, .. } => *term,
        }
    }
}

impl<V: Display> Display for Message<V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Message::PreVote { term, last } => write!(f, "PreVote term={term} last={last}"),
            Message::PreVoteReply { term, granted: true } => {
                write!(f, "PreVoteReply term={term} granted")
            }
            Message::PreVoteReply { term, granted: false } => {
                write!(f, "PreVoteReply term={term} denied")
            }
            Message::RequestVote { term, last, is_transfer } => {
                write!(f, "RequestVote term={term} last={last}")?;
                f.write_str(if *is_transfer { " transfer" } else { "" })
            }
            Message::Vote { term, granted: true } => write!(f, "Vote term={term} granted"),
            Message::Vote { term, granted: false } => write!(f, "Vote term={term} denied"),
            Message::Append { term, base, entries, commit } => {
                write!(f, "Append term={term} base={base} ")?;
                write_entries(f, base.index, entries)?;
                write!(f, " commit={commit}")
            }
            Message::InstallSnapshot { term, snapshot } => {
                write!(f, "InstallSnapshot term={term} {snapshot}")
            }
            Message::AppendReply { term, result: AppendResult::Matched(index) } => {
                write!(f, "AppendReply term={term} matched={index}")
            }
            Message::AppendReply { term, result: AppendResult::Conflict { base, hint } } => {
                write!(f, "AppendReply term={term} conflict at {base} hint={hint}")
            }
            Message::Commit { term, commit } => write!(f, "Commit term={term} commit={commit}"),
            Message::Heartbeat { term, round } => write!(f, "Heartbeat term={term} round={round}"),
            Message::HeartbeatReply { term, round } => {
                write!(f, "HeartbeatReply term={term} round={round}")
            }
            Message::TimeoutNow { term } => write!(f, "TimeoutNow term={term}"),
            Message::ReadIndex { term, reads } => write!(f, "ReadIndex term={term} {reads:?}"),
            Message::ReadIndexReply { term, reads, slot } => {
                write!(f, "ReadIndexReply term={term} {reads:?} slot={slot}")
            }
        }
    }
}

impl<V: Display> Display for Record<V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Record::Term { term, vote: Some(vote) } => write!(f, "Term {term} vote={vote}"),
            Record::Term { term, vote: None } => write!(f, "Term {term} no vote"),
            Record::Entries { after, entries } => {
                write!(f, "Entries ")?;
                write_entries(f, *after, entries)
            }
            Record::Base(base) => write!(f, "Base {base}"),
            Record::Snapshot(snapshot) => write!(f, "Snapshot {snapshot}"),
            Record::Commit(index) => write!(f, "Commit {index}"),
            Record::Lost(end) => write!(f, "Lost up to {end}"),
        }
    }
}

impl Display for Timer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Timer::Election => "election",
            Timer::Heartbeat => "heartbeat",
        })
    }
}

/// Writes the entries after `base` with index, term and command, as in `[4@2=x 5@2=y]`. Of a long
/// list, it writes only the first entries and the number of the others.
fn write_entries<V: Display>(
    f: &mut fmt::Formatter<'_>,
    base: u64,
    entries: &[Entry<V>],
) -> fmt::Result {
    const MAX_SHOWN: usize = 4;
    f.write_str("[")?;
    for (i, entry) in entries.iter().enumerate() {
        if i == MAX_SHOWN && entries.len() > MAX_SHOWN + 1 {
            write!(f, " and {} more", entries.len() - MAX_SHOWN)?;
            break;
        }
        let separator = if i == 0 { "" } else { " " };
        let index = base.saturating_add(1 + i as u64);
        write!(f, "{separator}{index}@{}={}", entry.term, entry.content)?;
    }
    f.write_str("]")
}
