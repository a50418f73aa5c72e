//! The calls of Spanner's transactional map of keys to values. The core serves them, and SQL makes
//! them.
//!
//! A transaction reads any number of times, and then commits or aborts. As in the paper, the caller
//! keeps the writes until the commit, so a read does not see them. A transaction has one call in
//! flight, except that [`Request::Abort`] and [`Request::Withdraw`] concern any other, and that a
//! new call ends a read whose caller has left. All its calls go to one node.
#![no_std]
extern crate alloc;

mod call;
pub mod changes;
pub mod feed;
mod packed;
pub mod report;

use alloc::vec::Vec;
use core::convert::Infallible;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

pub use call::{Part, Refusal, Request, Response, Write};
pub use packed::{KeyWrite, Packed, Packer, Summary, Unpacked};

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
/// The third rule also holds for any transaction that shares the second key and finds no value.
pub const PATIENT: TransactionNumber = 1 << 63;

/// The bit in the number of a *gate*, a patient transaction that never commits. It gets each lock
/// at once, and its locks delay only the younger transactions.
pub const GATE: TransactionNumber = 1 << 62;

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
    /// Like `Locked`, but a read that finds nothing takes no lock, and waits only as `Strong` does.
    /// A row that is [replaced](View::Lasting) during the call counts as missing.
    Present(Transaction, Lock),
    /// Like `Locked`, for a [`PATIENT`] transaction that has seen some rows at this time. A
    /// [`Read::Get`] finds nothing if its row has been *replaced* since: a commit has removed that
    /// key, or the same key followed by one or two zeros. Until the cluster has version 6, it is
    /// `Locked`.
    Lasting(Transaction, Lock, Timestamp),
}

impl View {
    /// Returns the transaction of a read that concerns locks, and their mode.
    pub fn locker(self) -> Option<(Transaction, Lock)> {
        match self {
            View::Locked(transaction, lock)
            | View::Present(transaction, lock)
            | View::Lasting(transaction, lock, _)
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

/// Returns whether the removal of a key shows that a row is [replaced](View::Lasting).
pub fn marks_replacement(key: &[u8], row: &[u8]) -> bool {
    matches!(key.strip_prefix(row), Some([] | [0] | [0, 0]))
}

/// A read of a span.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Scan {
    /// The keys.
    pub span: Span,
    /// Whether it begins with the last key.
    pub is_reversed: bool,
    /// The greatest number of rows that it returns.
    ///
    /// With 0, a forward scan passes all its keys in its first range, and reads none. With
    /// [`View::Present`] it then waits for the holders that are older than its transaction. That
    /// wait blocks no other request, and is the first victim of a deadlock.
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
