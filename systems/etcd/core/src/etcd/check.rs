//! Checks of requests that do not depend on the state of the store.

use alloc::collections::{BTreeMap, BTreeSet};

use super::command::{Command, Operation, Put, Query, Txn};
use super::keys::Keys;
use super::reply::Error;

/// The maximum number of comparisons in a transaction, and of operations in each of its branches.
/// The operations of a transaction count against the limit of the transactions nested in it. All
/// nodes execute the same commands, so the limit is the same for all; a server can have a lower one
/// for its clients.
pub const MAX_TXN_OPERATIONS: usize = 8192;

/// The maximum number of transactions that are nested in each other. It limits every recursion.
const MAX_NESTING: usize = 128;

impl Command {
    /// Refuses invalid commands. Call it before a command is proposed, so that the log contains
    /// only valid ones.
    ///
    /// # Errors
    /// Returns the same error as etcd if there are several.
    pub fn check(&self) -> Result<(), Error> {
        self.check_shape()?;
        match self {
            Self::Txn(txn) => check_overlaps(txn),
            _ => Ok(()),
        }
    }

    /// Performs the part of `check` that the store relies on: keys are not empty, and nesting is
    /// limited.
    pub(super) fn check_shape(&self) -> Result<(), Error> {
        match self {
            Self::Put(put) => put.check(),
            Self::DeleteRange(delete) => delete.keys.check(),
            Self::Txn(txn) => txn.check_shape(MAX_TXN_OPERATIONS, MAX_NESTING),
            Self::Authorized { command, .. }
            | Self::OfUser { command, .. }
            | Self::Once { command, .. } => command.check_shape(),
            Self::Compact(_) | Self::Lease(_) | Self::Expire | Self::Member(_) | Self::Auth(_) => {
                Ok(())
            }
        }
    }
}

impl Query {
    /// Refuses invalid queries.
    ///
    /// # Errors
    /// Returns the same error as etcd if there are several.
    pub fn check(&self) -> Result<(), Error> {
        match self {
            Self::Range(range) => range.keys.check(),
            Self::Txn(txn) => {
                txn.check_shape(MAX_TXN_OPERATIONS, MAX_NESTING)?;
                if txn.is_read_only() { Ok(()) } else { Err(Error::WriteInQuery) }
            }
            Self::Leases => Ok(()),
        }
    }
}

impl Keys {
    /// Refuses an empty key.
    ///
    /// # Errors
    /// Returns `EmptyKey`.
    pub fn check(&self) -> Result<(), Error> {
        if self.first().is_empty() { Err(Error::EmptyKey) } else { Ok(()) }
    }
}

impl Put {
    /// Refuses an empty key, and a new value or lease together with the flag that keeps the old
    /// one.
    ///
    /// # Errors
    /// Returns `EmptyKey`, `ValueProvided` or `LeaseProvided`.
    pub fn check(&self) -> Result<(), Error> {
        if self.key.is_empty() {
            return Err(Error::EmptyKey);
        }
        if self.ignore_value && !self.value.is_empty() {
            return Err(Error::ValueProvided);
        }
        if self.ignore_lease && self.lease != 0 {
            return Err(Error::LeaseProvided);
        }
        Ok(())
    }
}

impl Txn {
    fn check_shape(&self, limit: usize, nesting: usize) -> Result<(), Error> {
        let nesting = nesting.checked_sub(1).ok_or(Error::TooManyOperations)?;
        let nested =
            nested_limit(limit, self.compare.len(), self.success.len(), self.failure.len())?;
        self.compare.iter().try_for_each(|compare| compare.keys.check())?;
        self.operations().try_for_each(|operation| match operation {
            Operation::Range(range) => range.keys.check(),
            Operation::Put(put) => put.check(),
            Operation::DeleteRange(delete) => delete.keys.check(),
            Operation::Txn(txn) => txn.check_shape(nested, nesting),
        })
    }
}

/// Returns the limit for transactions that are nested in another one. The outer transaction has the
/// limit `limit`, and this many comparisons and operations in its branches.
///
/// # Errors
/// Returns `TooManyOperations` if the transaction exceeds its own limit.
pub fn nested_limit(
    limit: usize,
    compare: usize,
    success: usize,
    failure: usize,
) -> Result<usize, Error> {
    limit.checked_sub(compare.max(success).max(failure)).ok_or(Error::TooManyOperations)
}

fn check_overlaps(txn: &Txn) -> Result<(), Error> {
    Writes::of(&txn.success)?;
    Writes::of(&txn.failure)?;
    Ok(())
}

/// The keys that a branch can write. No key may be put twice, or both put and deleted.
#[derive(Default)]
struct Writes<'a> {
    puts: BTreeSet<&'a [u8]>,
    deleted: BTreeSet<&'a [u8]>,
    /// Disjoint ranges of deleted keys: the first key of each, and its exclusive end.
    ranges: BTreeMap<&'a [u8], &'a [u8]>,
}

impl<'a> Writes<'a> {
    /// Collects the writes of a branch in the same order as etcd: the deletes of this level, then
    /// the nested transactions one after the other, then the puts of this level. The order matters:
    /// a key may be put by one nested transaction and deleted by a later one, but not the other way
    /// round.
    fn of(branch: &'a [Operation]) -> Result<Self, Error> {
        let mut writes = Self::default();
        for operation in branch {
            if let Operation::DeleteRange(delete) = operation {
                writes.delete(&delete.keys);
            }
        }
        for operation in branch {
            if let Operation::Txn(txn) = operation {
                writes.include(Self::of(&txn.success)?, Self::of(&txn.failure)?)?;
            }
        }
        for operation in branch {
            if let Operation::Put(put) = operation {
                writes.put(&put.key)?;
            }
        }
        Ok(writes)
    }

    /// Adds the writes of a nested transaction. Only one of its branches is executed, so both may
    /// put the same key.
    fn include(&mut self, then: Self, otherwise: Self) -> Result<(), Error> {
        for key in then.puts.iter().chain(otherwise.puts.difference(&then.puts)) {
            self.put(key)?;
        }
        for branch in [then, otherwise] {
            self.deleted.extend(branch.deleted);
            branch.ranges.into_iter().for_each(|(first, end)| self.delete_range(first, end));
        }
        Ok(())
    }

    fn put(&mut self, key: &'a [u8]) -> Result<(), Error> {
        let before = self.ranges.range(..=key).next_back();
        let is_in_range = before.is_some_and(|(_, end)| *end > key);
        if is_in_range || self.deleted.contains(key) || !self.puts.insert(key) {
            return Err(Error::DuplicateKey);
        }
        Ok(())
    }

    fn delete(&mut self, keys: &'a Keys) {
        match keys {
            Keys::One(key) => {
                self.deleted.insert(key);
            }
            // etcd misses these deletes, because it treats the end `\0` as a regular key and the
            // range as empty. Such transactions are therefore valid here, too; their operations are
            // executed in order.
            Keys::From(_) => {}
            Keys::Between(first, end) => self.delete_range(first, end),
        }
    }

    fn delete_range(&mut self, first: &'a [u8], end: &'a [u8]) {
        let (mut first, mut end) = (first, end);
        if end <= first {
            return;
        }
        // Ranges are disjoint, so the last one that starts before this end is the next to overlap.
        while let Some((&other_first, &other_end)) = self.ranges.range(..=end).next_back() {
            if other_end < first {
                break;
            }
            self.ranges.remove(other_first);
            first = first.min(other_first);
            end = end.max(other_end);
        }
        self.ranges.insert(first, end);
    }
}
