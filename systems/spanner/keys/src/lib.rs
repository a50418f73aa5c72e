//! The calls of Spanner's transactional map of keys to values. The core serves them, and SQL makes
//! them.
//!
//! A transaction reads any number of times, and then commits or aborts. As in the paper, the caller
//! keeps the writes until the commit, so a read does not see them. A transaction has one call in
//! flight, except that [`Request::Abort`] and [`Request::Withdraw`] concern any other, and that a
//! new call ends a read whose caller has left. All its calls go to one node.
#![no_std]
extern crate alloc;

pub mod feed;
pub mod report;

use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;
use core::convert::Infallible;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

/// Microseconds since 1970, on the clock of TrueTime.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default, Serialize, Deserialize,
)]
pub struct Timestamp(pub u64);

/// The number of a transaction at its node. The caller uses none twice while the node is up.
pub type TransactionNumber = u64;

/// The bit in the number of a *patient* transaction, which differs from others in three ways:
/// - It wounds nobody, and nobody wounds it. A deadlock ends one call with [`Refusal::Deadlock`].
/// - Its reads need not be of one state. Only its commit, or a call without reads, notices a lost
///   lock for certain.
/// - Once it has a lock, every read without locks sees the commits of the earlier holders, and none
///   of those can confirm that lock any more.
///
/// If one call reads a key and that key followed by a zero, it gets both locks at the same moment.
pub const PATIENT: TransactionNumber = 1 << 63;

/// The number of a client at its node, or 0 for none. While a call of a session waits, none of its
/// transactions ends, so the search for deadlocks treats them as one.
pub type SessionNumber = u64;

/// The keys from `start` up to, but without, `end`.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Span {
    /// The first key.
    pub start: Bytes,
    /// The first key after the span, or `None` if it has no end.
    pub end: Option<Bytes>,
}

/// A call to the map.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Request {
    /// Reads, and returns [`Response::Read`].
    Read {
        /// The state that it reads.
        view: View,
        /// The caller knows every fence up to this time. See [`Write::Fence`].
        known: Timestamp,
        /// The reads, which may run at the same time.
        reads: Vec<Read>,
    },
    /// Locks the written keys, commits, and returns [`Response::Committed`] after commit wait. It
    /// ends the transaction, whatever the outcome. Without writes, it checks that the locks of the
    /// reads were still held.
    Commit {
        /// The transaction. It need not have read.
        transaction: Transaction,
        /// The caller knows every fence up to this time.
        known: Timestamp,
        /// The writes, which apply in this order.
        writes: Vec<Write>,
    },
    /// Releases the locks of a transaction, and returns [`Response::Done`]. A commit in flight may
    /// still succeed.
    Abort(TransactionNumber),
    /// Returns [`Response::Now`].
    Now,
    /// Begins a range at this key, and returns [`Response::Done`].
    Split(Bytes),
    /// Lets a transaction's call in flight fail with [`Refusal::Busy`] as soon as it waits for a
    /// lock, and returns [`Response::Done`]. After a read, the transaction keeps its locks.
    Withdraw(TransactionNumber),
    /// Returns [`Response::IsUpgraded`].
    IsUpgraded,
    /// Returns [`Response::IsUpgraded`], for [`Request::Unlock`] and for the [`feed`].
    HasFeed,
    /// Returns [`Response::Mark`].
    Mark,
    /// Releases the locks that a transaction has taken after a mark, and returns
    /// [`Response::Done`]. A lock stays if it has passed to another leader, if it has merged with
    /// an earlier one, or if a node is not upgraded.
    Unlock(Transaction, u64),
    /// Returns [`Response::Locks`]. It lists each lock of the keys with this prefix.
    Locks(Bytes),
    /// Returns [`Response::RangeStarts`].
    RangeStarts(Span),
    /// Returns [`Response::IsUpgraded`], for [`Request::Downgrade`] and for the parts of SQL's
    /// catalog that came with it.
    HasDowngrade,
    /// Makes a transaction's exclusive locks shared, and returns [`Response::Done`]. It concerns
    /// only the leaders at which the transaction has asked for a lock after this mark, and has no
    /// effect if a node is not upgraded.
    Downgrade(Transaction, u64),
    /// Passes some writes of a commit that is too large for one call. The last part is like
    /// [`Request::Commit`], for the writes of all parts. Any other one locks and prepares its
    /// writes, and returns [`Response::Done`]; after any failure the transaction has ended.
    ///
    /// No two parts write the same key. The first has at least one write, and all clears and
    /// fences. From then on the transaction reads nothing.
    CommitPart {
        /// The transaction. It need not have read.
        transaction: Transaction,
        /// The caller knows every fence up to this time. It is the same in all parts.
        known: Timestamp,
        /// The writes, which apply in this order.
        writes: Vec<Write>,
        /// Its place among the parts.
        part: Part,
    },
}

/// The place of a [`Request::CommitPart`].
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Part {
    /// It begins the commit.
    First,
    /// It comes after the first and before the last.
    Middle,
    /// It ends the commit.
    Last,
}

/// A read-write transaction.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Transaction {
    /// Its number.
    pub number: TransactionNumber,
    /// The time at which its first attempt began. An older transaction wounds a younger one, so a
    /// repeated one that keeps its age wins in the end.
    pub age: Timestamp,
    /// Its session.
    pub session: SessionNumber,
}

impl Transaction {
    /// Returns whether it is [`PATIENT`].
    pub fn is_patient(self) -> bool {
        self.number & PATIENT != 0
    }
}

/// The state that a read sees.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum View {
    /// The latest one. The transaction locks the keys and spans that it reads, until it ends.
    /// All its reads are of one state, or a read fails with [`Refusal::Aborted`]. A call without
    /// reads checks that this state is still the latest one.
    Locked(Transaction, Lock),
    /// One with every transaction that was acknowledged before the call. It takes no lock, and
    /// the response has the time at which further reads see the same state.
    Strong,
    /// The one at this time. It takes no lock.
    At(Timestamp),
    /// Like `Locked`, but it [skips](Page::is_skipped) each read that would wait for a lock.
    Tried(Transaction, Lock),
    /// Like `Tried`, but it takes no lock. So it only shows which reads would be skipped.
    Peeked(Transaction, Lock),
    /// Like `At`, or without a time like `Strong`, for a session that may have locks. The read may
    /// wait for a prepared commit that waits for those.
    Unlocked(SessionNumber, Option<Timestamp>),
    /// Like `Unlocked` without a time, but it fails with [`Refusal::Changed`] if a commit after
    /// this time has written one of its keys.
    Unchanged(SessionNumber, Timestamp),
}

impl View {
    /// Returns the transaction of a read that concerns locks, and their mode.
    pub fn locker(self) -> Option<(Transaction, Lock)> {
        match self {
            View::Locked(transaction, lock)
            | View::Tried(transaction, lock)
            | View::Peeked(transaction, lock) => Some((transaction, lock)),
            View::Strong | View::At(_) | View::Unlocked(..) | View::Unchanged(..) => None,
        }
    }

    /// Returns the time that the caller has named.
    pub fn time(self) -> Option<Timestamp> {
        match self {
            View::At(time) | View::Unlocked(_, Some(time)) => Some(time),
            _ => None,
        }
    }

    /// Returns the session of the caller.
    pub fn session(self) -> SessionNumber {
        match self {
            View::Unlocked(session, _) | View::Unchanged(session, _) => session,
            _ => self.locker().map_or(0, |(transaction, _)| transaction.session),
        }
    }
}

/// The mode of a lock.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Lock {
    /// Others may read too.
    Shared,
    /// The transaction is going to write.
    Exclusive,
}

/// A read.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Read {
    /// Reads one key.
    Get(Bytes),
    /// Reads the first keys of a span. It locks only the part that it has passed.
    Scan(Scan),
}

impl Read {
    /// Returns the keys that it may read.
    pub fn span(&self) -> Span {
        match self {
            Read::Get(key) => Span { start: key.clone(), end: Some(successor(key)) },
            Read::Scan(scan) => scan.span.clone(),
        }
    }
}

/// Returns the first key after another one.
pub fn successor(key: &[u8]) -> Bytes {
    [key, &[0]].concat().into()
}

/// A read of a span.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Scan {
    /// The keys.
    pub span: Span,
    /// Whether it begins with the last key.
    pub is_reversed: bool,
    /// The greatest number of rows that it returns, at least 1.
    pub limit: u32,
    /// A program for [`Filters`], which runs at the replica.
    pub filter: Option<Bytes>,
}

/// The language of the filters of scans. The core knows only this trait.
pub trait Filters {
    /// Returns the test of keys and values that a program describes. It must be deterministic, must
    /// not panic, and passes every row that it cannot judge: the caller tests the rows again.
    fn compile(program: &[u8]) -> impl FnMut(&Bytes, &Bytes) -> bool;

    /// Returns what a forward scan uses in place of that test, under the same rules.
    fn reducer(_program: &[u8]) -> Option<impl Reducer + use<Self>> {
        None::<Infallible>
    }
}

/// A filter that can also replace rows by a summary, for one page.
pub trait Reducer {
    /// Returns whether the page needs the row with this value. Otherwise the row fails the test, or
    /// is now part of the summary.
    fn keeps(&mut self, value: &[u8]) -> bool;

    /// Returns the summary, if it has one. That becomes the page's last row, with an empty key.
    fn finish(&mut self) -> Option<Bytes>;
}

/// The reducer of a language that has none.
impl Reducer for Infallible {
    fn keeps(&mut self, _: &[u8]) -> bool {
        match *self {}
    }

    fn finish(&mut self) -> Option<Bytes> {
        match *self {}
    }
}

/// A write.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Write {
    /// Sets the value of a key.
    Put(Bytes, Bytes),
    /// Sets the value of a key that has none. Otherwise the commit fails with [`Refusal::Exists`].
    Insert(Bytes, Bytes),
    /// Removes a key.
    Delete(Bytes),
    /// Removes all keys of a span.
    Clear(Span),
    /// Declares that the meaning of a span changes, as it does with the schema of a table. It locks
    /// the span as a write does. Afterwards, its ranges refuse a caller whose `known` is before the
    /// commit with [`Refusal::Fenced`], unless it reads a time before the commit. So a node can
    /// keep the schema in a cache, and no statement has to read it.
    Fence(Span),
}

/// The answer to a call that has succeeded.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Response {
    /// The results of reads.
    Read {
        /// The time of the state, unless the reads have locked it.
        at: Option<Timestamp>,
        /// One page for each read, in their order.
        pages: Vec<Page>,
    },
    /// The transaction has committed at this time.
    Committed(Timestamp),
    /// The true time is between these two.
    Now(Timestamp, Timestamp),
    /// Any other call has succeeded.
    Done,
    /// Whether all nodes run a version that knows [`PATIENT`] transactions. Until then, those have
    /// none of their guarantees.
    IsUpgraded(bool),
    /// A number that tells the node's later calls from its earlier ones.
    Mark(u64),
    /// The locks that the node knows of.
    Locks(Box<report::Locks>),
    /// Some keys within the span at which a range begins, in order. They are a hint for reading its
    /// parts at the same time.
    RangeStarts(Vec<Bytes>),
}

/// The result of one read.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Page {
    /// The keys and values, in the order of the read.
    pub rows: Vec<(Bytes, Bytes)>,
    /// The part of a scan's span that it has not read. A page also ends with a range, or after much
    /// work, so it can be empty although rows follow.
    pub rest: Option<Span>,
}

impl Page {
    /// Returns the result of a read that has not begun, because it would wait for a lock.
    pub fn skipped(read: &Read) -> Page {
        Page { rows: Vec::new(), rest: Some(read.span()) }
    }

    /// Returns whether it is that result. Any other page has passed some keys.
    pub fn is_skipped(&self, read: &Read) -> bool {
        self.rest.as_ref().is_some_and(|rest| *rest == read.span())
    }
}

/// The reason why a call has failed.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Refusal {
    /// The transaction has aborted, and a new attempt may succeed. The text says why.
    Aborted(String),
    /// A range has a fence of this time. A read may be repeated in the same transaction, with a
    /// later `known`. A commit has aborted.
    Fenced(Timestamp),
    /// The commit has aborted, because this key of a [`Write::Insert`] has a value.
    Exists(Bytes),
    /// The versions before this time were collected.
    TooOld(Timestamp),
    /// The call or the data would exceed a limit. The text names it.
    TooLarge(String),
    /// The call had no effect, because this node cannot serve it now.
    Unavailable(String),
    /// The commit may have taken effect or not.
    Unknown(String),
    /// The call has waited for a lock after [`Request::Withdraw`]. A commit has aborted.
    Busy,
    /// The call was chosen to end a deadlock. A commit has aborted. After a read, the caller aborts
    /// the transactions for which others may wait.
    Deadlock,
    /// A key of a read with [`View::Unchanged`] has a later version.
    Changed,
}
