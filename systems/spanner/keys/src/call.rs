//! The calls, their results and their failures.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::{
    KeyWrite, Packed, Page, Read, Span, Timestamp, Transaction, TransactionNumber, View, report,
};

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
    /// Returns [`Response::Mark`].
    Mark,
    /// Releases the locks that a transaction has taken after a mark, and returns
    /// [`Response::Done`]. A lock stays if it has passed to another leader, or if it has merged
    /// with an earlier one.
    Unlock(Transaction, u64),
    /// Returns [`Response::Locks`]. It lists each lock of the keys with this prefix.
    Locks(Bytes),
    /// Returns [`Response::RangeStarts`].
    RangeStarts(Span),
    /// Makes a transaction's exclusive locks shared, and returns [`Response::Done`]. It concerns
    /// only the leaders at which the transaction has asked for a lock after this mark.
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
    /// Writes many keys. It has the effect of their single writes. It stays packed if it follows
    /// all clears and all packed writes of smaller keys, and no other write lies among its keys.
    Packed(Packed),
}

impl Write {
    /// Returns it as the write of one key, if it is one.
    pub fn of_key(&self) -> Option<KeyWrite<'_>> {
        let (key, value) = match self {
            Write::Put(key, value) | Write::Insert(key, value) => (key, Some(&value[..])),
            Write::Delete(key) => (key, None),
            Write::Clear(_) | Write::Fence(_) | Write::Packed(_) => return None,
        };
        Some(KeyWrite { key, value, is_insert: matches!(self, Write::Insert(..)) })
    }

    /// Returns writes with the same effect, of which none is [`Write::Packed`].
    pub fn unpack_all(writes: impl IntoIterator<Item = Write>) -> Vec<Write> {
        let mut all = Vec::new();
        for write in writes {
            let Write::Packed(packed) = write else {
                all.push(write);
                continue;
            };
            for (key, value, is_insert) in packed.unpack().into_shared(|a, b, c| (a, b, c)) {
                if is_insert {
                    all.push(Write::Insert(key.clone(), value.clone().unwrap_or_default()));
                }
                match value {
                    Some(_) if is_insert => {}
                    Some(value) => all.push(Write::Put(key, value)),
                    None => all.push(Write::Delete(key)),
                }
            }
        }
        all
    }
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
    /// A number that tells the node's later calls from its earlier ones.
    Mark(u64),
    /// The locks that the node knows of.
    Locks(Box<report::Locks>),
    /// Some keys within the span at which a range begins, in order. They are a hint for reading its
    /// parts at the same time.
    RangeStarts(Vec<Bytes>),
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

impl Refusal {
    /// The beginning of a [`Refusal::TooLarge`] for which the stored data is to blame.
    pub const NODE_IS_FULL: &str = "A node would have more than its limit";
}
