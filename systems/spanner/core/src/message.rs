//! The messages between nodes.

use alloc::boxed::Box;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt::{self, Display};

use bytes::Bytes;
use lsm::tree::FileId;
use model::{NodeId, Process};
use serde::{Deserialize, Serialize};
use spanner_keys::{Lock, Page, Read, Refusal, Span, Timestamp};

use crate::locality::Locality;
use crate::names::{CommitId, Contender, RangeId, Token, TransactionId};
use crate::range::{RangeCommand, RangePart, Settled, Verdict, Vote, Writes};
use crate::registry::Member;
use crate::routes::Route;
use crate::spans::{Key, Shown};

/// States that a transaction has read keys within a span under a token.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Claim {
    pub span: Span,
    pub token: Token,
}

/// The name of a gateway's request: its start, the call, and a counter within the call.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct RequestId(pub u32, pub u64, pub u32);

/// A message between nodes, or between the roles of one node.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Message {
    /// A message of the cluster's log.
    Member(<Member as Process>::Message),
    /// A message of TrueTime.
    Clock(truetime::Message),
    /// A message of the ranges' logs.
    Ranges(groups::Message<RangeCommand, RangePart>),
    /// A request to the leader of a range. Any other node drops it.
    Request(RangeId, Option<RequestId>, RangeRequest),
    /// The answer to a gateway's request.
    Answer(RequestId, Answer),
    /// Asks a gateway which of these transactions with locks in a range have ended.
    Probe(RangeId, Vec<TransactionId>),
    /// Tells a gateway that an older transaction needs the locks of this one.
    Wounded(TransactionId),
    /// Announces ranges that the sender leads.
    Routes(Vec<Route>),
    /// Asks for all ranges that the receiver leads.
    Locate,
    /// Describes the sender.
    Status(Status),
    /// Tells its own sender that the number of its start is durable.
    Started,
    /// Tells a gateway that the last of these requests waits for one of its transactions.
    Chase(Vec<Waiter>, TransactionId),
    /// Tells a gateway to end the call of a request that waits for a lock, for this reason.
    Interrupt(RequestId, Refusal),
    /// Tells its own sender that the records are durable after which no replica has these files.
    Unlinked(Vec<FileId>),
    /// Says where the sender is.
    Locality(Box<Locality>),
    /// A read of a past time, for a follower in the sender's region.
    StaleRead(RangeId, RequestId, Arc<Reads>),
    /// A read with locks, whose transaction has locks in further ranges that the receiver leads.
    ConfirmingRead(RangeId, RequestId, Arc<Reads>, Box<EarlierLocks>),
    /// The answer to such a read, if it has needed confirmations of those locks.
    ConfirmedAnswer(RequestId, Answer, Vec<Confirmation>),
}

/// The ranges in which a transaction has read under locks before.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct EarlierLocks {
    pub ranges: Vec<RangeId>,
    /// The time up to which its gateway knows that none of those reads has changed.
    pub until: Timestamp,
}

/// States that no commit up to a time changes what was read under a claim's token in its span.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Confirmation {
    pub range: RangeId,
    pub claim: Claim,
    pub until: Timestamp,
}

/// A request on the path of a search for a deadlock.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Waiter {
    pub gateway: NodeId,
    pub request: RequestId,
    /// Its transaction, unless it reads without locks.
    pub owner: Option<Contender>,
    pub is_commit: bool,
}

impl Waiter {
    /// The age of the owner of a request that is the first victim of a deadlock.
    pub(crate) const YIELDING: Timestamp = Timestamp(u64::MAX);
}

/// The way in which a read takes its locks, unless that is the usual one.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Attempt {
    /// It takes those that are free, and skips the other reads.
    Take,
    /// It takes none, and skips the same reads.
    Peek,
    /// It waits for those of the reads that find a row.
    Present,
    /// It waits for all, and finds no row that has been replaced after this time. A node of
    /// release 5 cannot decode it.
    Lasting(Timestamp),
}

/// What other nodes need to place replicas and to collect versions.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Status {
    pub replicas: u64,
    pub leaders: u64,
    /// The size of its replicas in MiB, and from bit 44 on its reach and its flags.
    pub mebibytes: u64,
    /// The oldest time that its clients have recently read.
    pub hold: Option<Timestamp>,
    pub is_stopping: bool,
}

impl Status {
    /// The bits that tell a node of release 5 that the sender knows all its features. Without
    /// them, that node stops using some, or removes the sender.
    pub(crate) const FEATURES: u64 = 0b1110_1111 << 56;

    /// The place and the limit of the reach.
    const REACH_SHIFT: u32 = 44;
    const MAX_REACH: u64 = (1 << 10) - 1;

    /// The bit of a sender that does not hear the receiver.
    const DEAF: u64 = 1 << 54;

    /// The bit of a node whose disk is much slower than the others.
    const SLOW: u64 = 1 << 55;

    pub(crate) fn with_slow_disk(self, is_slow: bool) -> Status {
        Status { mebibytes: self.mebibytes | if is_slow { Status::SLOW } else { 0 }, ..self }
    }

    pub(crate) fn has_slow_disk(&self) -> bool {
        self.mebibytes & Status::SLOW != 0
    }

    pub(crate) fn with_reach(self, reach: u64) -> Status {
        let bits = reach.min(Status::MAX_REACH) << Status::REACH_SHIFT;
        Status { mebibytes: self.mebibytes | bits, ..self }
    }

    pub(crate) fn deaf(self) -> Status {
        Status { mebibytes: self.mebibytes | Status::DEAF, ..self }
    }

    /// Returns the number of members that the node talks with.
    pub(crate) fn reach(&self) -> u64 {
        (self.mebibytes >> Status::REACH_SHIFT) & Status::MAX_REACH
    }

    pub(crate) fn is_deaf(&self) -> bool {
        self.mebibytes & Status::DEAF != 0
    }

    pub fn bytes(&self) -> u64 {
        self.mebibytes << 20
    }
}

/// A request to the leader of a range. Each may be lost, repeated or late.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum RangeRequest {
    Read(Arc<Reads>),
    Piece(Arc<Piece>),
    /// Asks the coordinator, which has this key, for the outcome of a commit. It aborts the commit
    /// if there is none, unless all votes may be logged. A participant names itself.
    Inquire(CommitId, Bytes, Option<RangeId>),
    /// Tells a participant the outcome. A coordinator that awaits the result names itself.
    Resolve(CommitId, Option<Timestamp>, Option<RangeId>),
    /// Tells the coordinator that the outcome is applied within a span.
    Resolved(CommitId, Span),
    /// The transaction has certainly aborted.
    Release(TransactionId),
    /// Their gateway no longer runs these transactions. They may have committed.
    Ended(Vec<TransactionId>),
    Split(Bytes),
    Advise(Advice),
    /// Offers the state of a frozen range to the range before it.
    Absorb(RangeId, Arc<Vec<RangePart>>),
    /// Reads, and takes only some locks.
    Try(Arc<Reads>, Attempt),
    /// Interrupts a request of the sender if it waits for a lock.
    Withdraw(RequestId),
    /// Says that the last of these requests waits for the session of a request of the sender.
    Chase(Vec<Waiter>, RequestId),
    /// Releases the locks that a transaction has taken after the call with this number. Like a
    /// read of nothing, it gets the transaction's token in the range.
    Unlock(TransactionId, u64),
    /// Makes the locks of a transaction shared, if it has asked for one after this call.
    Downgrade(TransactionId, u64),
    /// Asks for the vote with this key, for the named coordinator. The participant aborts the
    /// commit if it has none.
    Poll(CommitId, Bytes, RangeId),
    /// Tells the coordinator the timestamp of the vote with this key, or that there will be none.
    Polled(CommitId, Bytes, Option<Timestamp>),
}

/// A change of a range that would otherwise follow from its size, its load or the balance.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Advice {
    /// Merge into the range before it.
    Merge,
    /// Move a replica to this member.
    MoveTo(NodeId),
    /// Hand the leadership to this replica.
    LeadAt(NodeId),
}

/// Reads of one range. With a locker and no reads, it asks for the locker's token in the range.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Reads {
    pub locker: Option<(Contender, Lock)>,
    /// The time that they read. With locks, no commit up to this time may change what they return.
    pub at: Timestamp,
    /// The gateway's `latest` at the start of the call.
    pub now: Timestamp,
    pub known: Timestamp,
    pub reads: Vec<Read>,
}

/// A part of a commit that lies within one range, and fits into one message.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Piece {
    pub commit: CommitId,
    pub settled: Settled,
    pub owner: Contender,
    /// The gateway's `latest` at the start of the call.
    pub now: Timestamp,
    pub known: Timestamp,
    pub step: Step,
    /// A span that covers the claims and the writes.
    pub span: Span,
    pub claims: Vec<Claim>,
    pub writes: Arc<Writes>,
}

/// What a leader does with a piece after it has checked the claims.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Step {
    /// It releases the locks, because the transaction has no writes.
    Validate,
    /// It logs the piece. The range with this key is the coordinator.
    Prepare(Bytes),
    /// It commits at this time or later, and then tells the participants in these spans.
    Commit(Timestamp, Vec<Span>),
    /// Like `Prepare`, for a large commit. The replicas may move its changes to files.
    Stage(Bytes),
    /// Like `Prepare`, for a commit in one round. The transaction commits once all pieces have
    /// taken this step.
    Vote(Bytes, Vote),
}

/// The answer of a leader.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Answer {
    /// The pages of the first reads, the latest commit that they reflect, and their locks.
    Read(Vec<Page>, Timestamp, Option<Claim>),
    /// The piece is validated or prepared. The commit must not be before this time.
    Prepared(Timestamp),
    /// The commit has this timestamp, or it has aborted.
    Outcome(Option<Timestamp>),
    /// The request has failed, because of a commit at this time or earlier. If it was the last step
    /// of a commit, the abort is in the log.
    Refused(Refusal, Timestamp),
    /// The leader has the request, and cannot answer yet.
    Waiting,
    Done,
}

impl Message {
    /// Returns whether an idle node sends this message too.
    pub fn is_periodic(&self) -> bool {
        match self {
            Message::Member(message) => <Member as model::Protocol>::is_periodic(message),
            Message::Ranges(message) => message.is_periodic(),
            Message::Clock(_) | Message::Routes(_) | Message::Status(_) | Message::Locality(_) => {
                true
            }
            _ => false,
        }
    }
}

impl From<groups::Message<RangeCommand, RangePart>> for Message {
    fn from(message: groups::Message<RangeCommand, RangePart>) -> Message {
        Message::Ranges(message)
    }
}

impl Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Message::Member(message) => message.fmt(f),
            Message::Clock(message) => message.fmt(f),
            Message::Ranges(message) => message.fmt(f),
            Message::Request(range, _, request) => write!(f, "{range} {request}"),
            Message::Answer(RequestId(_, call, _), answer) => write!(f, "#{call} {answer}"),
            Message::Probe(range, owners) => write!(f, "{range} Probe {} owners", owners.len()),
            Message::Wounded(transaction) => write!(f, "Wounded {transaction}"),
            Message::Routes(routes) => {
                f.write_str("Routes")?;
                routes
                    .iter()
                    .take(4)
                    .try_for_each(|it| write!(f, " {}{}", it.range, Shown(&it.span)))
            }
            Message::Locate => f.write_str("Locate"),
            Message::Status(it) => write!(f, "Status leads {} of {}", it.leaders, it.replicas),
            Message::Locality(locality) => write!(f, "Locality {locality}"),
            Message::StaleRead(range, _, reads) => {
                write!(f, "{range} Stale {}", RangeRequest::Read(reads.clone()))
            }
            Message::ConfirmingRead(range, _, reads, earlier) => {
                let read = RangeRequest::Read(reads.clone());
                write!(f, "{range} {read}, confirm {} ranges", earlier.ranges.len())
            }
            Message::ConfirmedAnswer(RequestId(_, call, _), answer, confirmations) => {
                write!(f, "#{call} {answer}, {} ranges confirmed", confirmations.len())
            }
            Message::Started => f.write_str("Started"),
            Message::Unlinked(files) => write!(f, "Unlinked {} files", files.len()),
            Message::Chase(path, holder) => write!(f, "Chase {holder} after {}", path.len()),
            Message::Interrupt(RequestId(_, call, _), why) => write!(f, "#{call} {why:?}"),
        }
    }
}

impl Display for RangeRequest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            RangeRequest::Try(reads, attempt) => {
                write!(f, "{attempt:?} {}", RangeRequest::Read(reads.clone()))
            }
            RangeRequest::Withdraw(RequestId(_, call, _)) => write!(f, "Withdraw #{call}"),
            RangeRequest::Chase(path, RequestId(_, call, _)) => {
                write!(f, "Chase #{call} after {}", path.len())
            }
            RangeRequest::Read(reads) => {
                match reads.locker {
                    Some((owner, lock)) => write!(f, "Read for {} {lock:?}", owner.id)?,
                    None => write!(f, "Read at {}", reads.at.0)?,
                }
                reads.reads.iter().take(4).try_for_each(|read| match read {
                    Read::Get(key) => write!(f, " {}", Key(key)),
                    Read::Scan(scan) => write!(f, " {}", Shown(&scan.span)),
                })
            }
            RangeRequest::Piece(piece) => {
                let step = match piece.step {
                    Step::Validate => "Validate",
                    Step::Prepare(_) => "Prepare",
                    Step::Stage(_) => "Stage",
                    Step::Commit(..) => "Commit",
                    Step::Vote(..) => "Vote",
                };
                write!(f, "{step} {} of {} {}", piece.commit, piece.owner.id, Shown(&piece.span))
            }
            RangeRequest::Inquire(commit, ..) => write!(f, "Inquire {commit}"),
            RangeRequest::Resolve(commit, at, _) => write!(f, "Resolve {commit} {}", Verdict(*at)),
            RangeRequest::Resolved(commit, span) => write!(f, "Resolved {commit} {}", Shown(span)),
            RangeRequest::Poll(commit, key, _) => write!(f, "Poll {commit} {}", Key(key)),
            RangeRequest::Polled(commit, _, Some(at)) => write!(f, "Polled {commit} at {}", at.0),
            RangeRequest::Polled(commit, _, None) => write!(f, "Polled {commit} in vain"),
            RangeRequest::Release(transaction) => write!(f, "Release {transaction}"),
            RangeRequest::Unlock(owner, call) => write!(f, "Unlock {owner} since #{call}"),
            RangeRequest::Ended(owners) => write!(f, "Ended {} owners", owners.len()),
            RangeRequest::Downgrade(owner, call) => write!(f, "Downgrade {owner} since #{call}"),
            RangeRequest::Split(key) => write!(f, "Split at {}", Key(key)),
            RangeRequest::Advise(advice) => write!(f, "Advise to {advice}"),
            RangeRequest::Absorb(range, _) => write!(f, "Absorb {range}"),
        }
    }
}

impl Display for Advice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Advice::Merge => f.write_str("merge"),
            Advice::MoveTo(node) => write!(f, "move to {node}"),
            Advice::LeadAt(node) => write!(f, "lead at {node}"),
        }
    }
}

impl Display for Answer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Answer::Read(pages, ..) => {
                write!(f, "{} rows", pages.iter().map(|page| page.rows.len()).sum::<usize>())
            }
            Answer::Prepared(at) => write!(f, "Prepared at {}", at.0),
            Answer::Outcome(at) => Verdict(*at).fmt(f),
            Answer::Refused(refusal, _) => write!(f, "{refusal:?}"),
            Answer::Waiting => f.write_str("Waiting"),
            Answer::Done => f.write_str("Done"),
        }
    }
}
