//! The calls of Spanner's transactional map of keys to values. The core serves them, and SQL makes
//! them.
//!
//! A transaction reads any number of times, and then commits or aborts. As in the paper, the caller
//! keeps the writes until the commit, so a read does not see them. A transaction has one call in
//! flight, except that [`Request::Abort`] ends any other. All its calls go to one node.
#![no_std]
extern crate alloc;

use alloc::string::String;
use alloc::vec::Vec;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

/// Microseconds since 1970, on the clock of TrueTime.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default, Serialize, Deserialize,
)]
pub struct Timestamp(pub u64);

/// The number of a transaction at its node. The caller uses none twice while the node is up.
pub type TransactionNumber = u64;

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
}

/// A read-write transaction.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Transaction {
    /// Its number.
    pub number: TransactionNumber,
    /// The time at which its first attempt began. An older transaction wounds a younger one, so a
    /// repeated one that keeps its age wins in the end.
    pub age: Timestamp,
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
}
