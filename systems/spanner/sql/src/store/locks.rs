//! The locks that a transaction takes on purpose, and the keys that exist only to be locked.
//!
//! A foreign key locks the key that follows its parent row, so the row's other columns can still
//! change. That key never has a value. An update of the primary key deletes it, and so tells a
//! statement that has waited for the row that the row has moved. Likewise, a transaction that
//! removes a row and gives its key to another deletes the key after that one.

use std::collections::BTreeSet;
use std::time::Duration;

use bytes::Bytes;
use spanner_keys::{
    Lock, Page, Read, Refusal, Request, Response, Scan, Span, Timestamp, View, successor,
};
use spanner_values::Result;

use super::errors::refusal_error;
use super::isolation::Isolation;
use super::reads::Access;
use super::signal::within;
use super::transaction::{Mode, Transaction};
use crate::CATALOG_END;
use crate::catalog::Target;

/// The time after which a lock that no range confirms counts as lost.
const CONFIRMATION_PATIENCE: Duration = Duration::from_secs(3);

/// The result of an attempt to lock a key.
#[derive(Clone, PartialEq)]
pub enum Locked {
    /// The key has this latest value, or none.
    Found(Option<Bytes>),
    /// Another transaction has its lock.
    Busy,
}

/// A kind of keys that are never written. They follow the catalog, where no relation has its OID.
/// The number of a kind is in their names, so all nodes must agree on it.
#[derive(Clone, Copy)]
pub enum LockSpace {
    /// The modes of LOCK TABLE.
    Table = 1,
    Advisory = 2,
    /// The keys that keep an advisory lock from its next holder while a commit is in flight.
    Witness = 3,
    /// The parts of the catalog.
    Catalog = 4,
    /// The OIDs that transactions have claimed.
    Oid = 5,
}

impl LockSpace {
    pub fn key(self, name: &[u8]) -> Bytes {
        [CATALOG_END, &[self as u8], name].concat().into()
    }

    /// Returns the name in one of its keys.
    pub fn name_of(self, key: &[u8]) -> Option<&[u8]> {
        key.strip_prefix(CATALOG_END)?.strip_prefix(&[self as u8])
    }
}

/// Returns the key whose lock protects the existence and the unique values of a row.
///
/// A foreign key shares it, so the row's other columns can still change. It directly follows the
/// row, so one request takes both locks, and a lock on a span of rows covers it. It never has a
/// value. A transaction that gives the row another key deletes it, which leaves a version.
pub fn key_lock(row: &[u8]) -> Bytes {
    successor(row)
}

/// Returns the key whose lock says that a transaction is removing a unique key. The lock of that
/// key itself does not, because FOR UPDATE takes it too. It never has a value. A transaction that
/// replaces a row by another with the same key deletes it, which leaves a version.
pub fn removal_lock(key: &[u8]) -> Bytes {
    successor(&key_lock(key))
}

/// Returns the key of a lock of the catalog. All nodes must agree on it.
pub(super) fn key_of(target: &Target) -> Bytes {
    match target {
        Target::Cluster => LockSpace::Catalog.key(&[]),
        Target::Database(oid) => LockSpace::Catalog.key(&[b"d", &oid.to_be_bytes()[..]].concat()),
        Target::Use(oid) => LockSpace::Catalog.key(&[b"u", &oid.to_be_bytes()[..]].concat()),
        Target::Name { container, name } => {
            LockSpace::Catalog.key(&[b"n", &container.to_be_bytes()[..], name.as_bytes()].concat())
        }
    }
}

impl Transaction {
    /// Waits for the transactions that are adding or removing some unique keys, and returns the
    /// latest values of those. It keeps no lock.
    pub async fn get_settled(&mut self, keys: &[Bytes]) -> Result<Vec<Option<Bytes>>> {
        let pairs = Vec::from_iter(keys.iter().flat_map(|key| [removal_lock(key), key.clone()]));
        let outcomes = self.lock_all(&pairs, Access::Peeked(Lock::Shared)).await?;
        let free_value = |outcome: &[Locked]| match outcome {
            [Locked::Found(_), Locked::Found(value)] => Some(value.clone()),
            _ => None,
        };
        if let Some(values) = outcomes.chunks(2).map(free_value).collect() {
            return Ok(values);
        }
        let values = self.get_all(keys, Access::Latest).await?;
        let mut awaited = Vec::new();
        for ((pair, outcome), value) in pairs.chunks(2).zip(outcomes.chunks(2)).zip(&values) {
            match outcome {
                [Locked::Busy, _] => awaited.push(pair[0].clone()),
                [_, Locked::Busy] if value.is_none() => awaited.push(pair[1].clone()),
                _ => {}
            }
        }
        if awaited.is_empty() {
            return Ok(values);
        }
        let mark = self.mark_locks();
        self.get_all(&awaited, Lock::Shared).await?;
        Box::pin(self.release_locks(mark)).await;
        self.get_all(keys, Access::Latest).await
    }

    /// Locks keys, or tries to. The transaction has those that it has written already.
    pub async fn lock_all(&mut self, keys: &[Bytes], access: Access) -> Result<Vec<Locked>> {
        let mut results = Vec::with_capacity(keys.len());
        // An even number keeps each row together with its key lock.
        for keys in keys.chunks(self.page_rows().next_multiple_of(2)) {
            let found = self.find_spilled(keys).await?;
            let stored = keys.iter().filter(|key| self.buffer.is_stored(key, &found));
            let reads = Vec::from_iter(stored.cloned().map(Read::Get));
            let pages =
                if reads.is_empty() { Vec::new() } else { self.read(reads, access).await? };
            let mut pages = pages.into_iter();
            for key in keys {
                if !self.buffer.is_stored(key, &found) {
                    let written = self.buffer.get(key, &found);
                    results.push(Locked::Found(written.and_then(|it| it.value.clone())));
                    continue;
                }
                let mut page = pages.next().expect("Each read has a page.");
                // The page of one key has a rest only if it was skipped.
                results.push(match page.rest {
                    Some(_) => Locked::Busy,
                    None => Locked::Found(page.rows.pop().map(|(_, value)| value)),
                });
            }
        }
        Ok(results)
    }

    /// Returns whether key locks are enough for a serializable transaction to rely on the existence
    /// of rows. It then reads them without locks, so it must never need to check that read again:
    /// against its snapshot or its system tables, or after a rollback to a savepoint.
    pub fn may_rely_on_key_locks(&self) -> bool {
        self.log.is_none() && self.listing.is_none() && !self.may_release_next_locks()
    }

    /// Returns whether its queries read one snapshot, although it may write.
    pub fn is_repeatable(&self) -> bool {
        self.isolation == Isolation::RepeatableRead && matches!(self.mode, Mode::At(_))
    }

    /// Fails at REPEATABLE READ if another transaction has written a key since the snapshot.
    pub async fn check_unchanged(&mut self, keys: &[Bytes]) -> Result<()> {
        if let (true, Mode::At(time)) = (self.is_repeatable(), self.mode) {
            self.get_all(keys, Access::Unchanged(time)).await?;
        }
        Ok(())
    }

    /// Returns whether one of these locked rows has got another key since the statement's snapshot.
    pub async fn has_moved(&mut self, rows: &[Bytes]) -> Result<bool> {
        let Some(time) = self.statement_time else { return Ok(false) };
        for rows in rows.chunks(self.page_rows()) {
            let view = View::Unchanged(self.id.session, time);
            let reads = rows.iter().map(|row| Read::Get(key_lock(row))).collect();
            match self.call_read(view, self.snapshot.known, reads).await? {
                Ok(_) => {}
                Err(Refusal::Changed) => return Ok(true),
                Err(refusal) => return Err(refusal_error(refusal)),
            }
        }
        Ok(false)
    }

    /// Returns those keys that another transaction has written since the statement's snapshot. That
    /// takes one call for each page if there are none, and halves the others.
    pub async fn written_since_snapshot(&mut self, keys: &[Bytes]) -> Result<BTreeSet<Bytes>> {
        let mut written = BTreeSet::new();
        let Some(time) = self.statement_time else { return Ok(written) };
        let mut parts = Vec::from_iter(keys.chunks(self.page_rows()));
        while let Some(part) = parts.pop() {
            let view = View::Unchanged(self.id.session, time);
            let reads = part.iter().cloned().map(Read::Get).collect();
            match (self.call_read(view, self.snapshot.known, reads).await?, part) {
                (Ok(_), _) => {}
                (Err(Refusal::Changed), [only]) => _ = written.insert(only.clone()),
                (Err(Refusal::Changed), _) => parts.extend(part.chunks(part.len().div_ceil(2))),
                (Err(refusal), _) => return Err(refusal_error(refusal)),
            }
        }
        Ok(written)
    }

    /// Fails if the transaction has lost a lock. At the weaker levels no other read finds that out.
    pub async fn confirm_kept_locks(&mut self) -> Result<()> {
        if self.has_locks {
            // A call without reads does nothing else.
            let view = View::Locked(self.id, Lock::Shared);
            self.call_read(view, self.snapshot.known, Vec::new()).await?.map_err(refusal_error)?;
        }
        Ok(())
    }

    /// Locks a key of a [`LockSpace`]. Returns false if it does not wait, and the key is taken.
    pub async fn lock_name(&mut self, key: Bytes, lock: Lock, waits: bool) -> Result<bool> {
        let page = self.read_names(Read::Get(key), lock, waits).await?;
        Ok(page.rest.is_none())
    }

    /// Locks a span of a [`LockSpace`], as [`Self::lock_name`] locks a key.
    pub async fn lock_names(&mut self, span: Span, lock: Lock, waits: bool) -> Result<bool> {
        let mut rest = Some(span);
        while let Some(span) = rest {
            let read = Read::Scan(Scan { span, is_reversed: false, limit: 1, filter: None });
            let page = self.read_names(read.clone(), lock, waits).await?;
            if page.is_skipped(&read) {
                return Ok(false);
            }
            rest = page.rest;
        }
        Ok(true)
    }

    /// Makes the transaction's one lock shared. Returns false if that must be tried again. Its
    /// caller may drop it.
    pub async fn downgrade_name(&self, key: Bytes) -> bool {
        let map = &self.database.map;
        let downgrade = async {
            let Ok(Response::Mark(mark)) = map.call(Request::Mark).await else { return false };
            // A leader that has inherited the lock obeys only after a call of its owner.
            let view = View::Tried(self.id, Lock::Shared);
            let reads = vec![Read::Get(key)];
            map.call(Request::Read { view, known: Timestamp(u64::MAX), reads }).await.is_ok()
                && map.call(Request::Downgrade(self.id, mark)).await.is_ok()
        };
        within(&**map, CONFIRMATION_PATIENCE, Box::pin(downgrade)).await == Some(true)
    }

    /// Returns whether the transaction surely has all its locks. Its caller may drop it.
    pub async fn has_kept_locks(&self) -> bool {
        let map = &self.database.map;
        let view = View::Locked(self.id, Lock::Shared);
        let call = map.call(Request::Read { view, known: Timestamp(u64::MAX), reads: Vec::new() });
        !self.is_lost && matches!(within(&**map, CONFIRMATION_PATIENCE, call).await, Some(Ok(_)))
    }

    async fn read_names(&mut self, read: Read, lock: Lock, waits: bool) -> Result<Page> {
        let view = if waits { View::Locked(self.id, lock) } else { View::Tried(self.id, lock) };
        // These keys have no schema, so no fence concerns them.
        let call = self.call_read(view, Timestamp(u64::MAX), vec![read]);
        let (_, mut pages) = call.await?.map_err(refusal_error)?;
        Ok(pages.remove(0))
    }
}
