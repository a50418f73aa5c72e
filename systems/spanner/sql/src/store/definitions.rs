//! The changes of the catalog that a transaction has made, and their locks.
//!
//! A transaction changes its own copy of a committed catalog, its *base*. It locks only the
//! [parts](crate::catalog::CatalogLocks) that it changes or uses, so other changes commit
//! meanwhile. It *rebases* its own onto those, when any other transaction would move to a new
//! catalog. Its commit locks the header and rebases a last time, so the versions form one line.
//!
//! Invariant: it rebases only over changes whose locks are compatible with its own, and it computes
//! those from the catalogs. So the locks only turn failures into waits.
//!
//! A transaction locks the header early if it also reads system tables at the serializable level.
//! Its base then stays.
//!
//! A commit holds the header while its fences wait for the users of its relations. So it first
//! locks its tables, and waits for the users that have changes too, whose commits need the header.
//!
//! It claims OIDs with locks too, because a counter would cost one more commit. An OID is its own
//! if the committed header has not passed that OID after it was locked.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use spanner_keys::{Lock, Read, Refusal, Timestamp, View};
use spanner_values::{Error, Result, error};

use super::errors::refusal_error;
use super::locks::{LockSpace, key_of};
use super::transaction::{Mode, Snapshot, Transaction};
use crate::catalog::{Catalog, CatalogLocks, Header, Relation};

/// The claims of others that a transaction passes before it waits for one. So many are rather one
/// escalated lock, which may cover all OIDs.
const MAX_PASSED_CLAIMS: usize = 1000;

/// The name of the lock that orders serializable transactions before the header.
const TURN: &[u8] = b"turn";

/// The longest wait for the turn, which is PostgreSQL's `deadlock_timeout`.
const TURN_TIMEOUT: Duration = Duration::from_secs(1);

/// The pause between two tries for the turn: about the time of one commit.
const TURN_POLL: Duration = Duration::from_millis(4);

/// The changes of a transaction at a savepoint.
pub struct DefinitionMark {
    base: Option<Arc<Catalog>>,
    own: Arc<Catalog>,
    locks: Arc<CatalogLocks>,
}

impl Transaction {
    /// Waits for some locks. The caller then moves to the latest catalog, and holds them.
    pub async fn await_catalog_locks(&mut self, locks: &CatalogLocks) -> Result<()> {
        let ordered = Vec::from_iter(locks.iter());
        for run in ordered.chunk_by(|(_, first), (_, second)| first == second) {
            for part in run.chunks(self.page_rows()) {
                let (_, lock) = part[0];
                let reads = part.iter().map(|(target, _)| Read::Get(key_of(target))).collect();
                self.lock_unfenced(View::Locked(self.id, lock), reads).await?;
            }
        }
        Ok(())
    }

    /// Makes the transaction fail after each further change that some locks exclude.
    pub fn hold_catalog_locks(&mut self, locks: CatalogLocks) {
        Arc::make_mut(&mut self.catalog_locks).extend(locks);
    }

    /// Locks the first run of OIDs after those of its catalog that no other transaction has. They
    /// count as `assigned_oids` does.
    pub async fn claim_oids(&mut self, count: u32) -> Result<Range<u32>> {
        let mut first = self.snapshot.catalog.header.assigned_oids + 1;
        for _ in 0..MAX_PASSED_CLAIMS {
            match self.last_taken_oid(first..first + count).await? {
                Some(taken) => first = taken + 1,
                None => return Ok(first..first + count),
            }
        }
        let reads = (first..first + count).map(read_of_oid).collect();
        self.lock_unfenced(View::Locked(self.id, Lock::Exclusive), reads).await?;
        Ok(first..first + count)
    }

    /// Tries to lock OIDs, and returns the last one that another transaction has.
    pub async fn last_taken_oid(&mut self, oids: Range<u32>) -> Result<Option<u32>> {
        let mut last = None;
        for part in Vec::from_iter(oids).chunks(self.page_rows()) {
            let reads = part.iter().copied().map(read_of_oid).collect();
            let skipped = self.lock_unfenced(View::Tried(self.id, Lock::Exclusive), reads).await?;
            last = skipped.map(|place| part[place]).or(last);
        }
        Ok(last)
    }

    /// Makes its catalog the base of its changes, unless it has one.
    pub async fn begin_changes(&mut self) -> Result<()> {
        if self.base.is_none() {
            if self.snapshot.catalog.header == Header::default() {
                self.check_no_restore().await?;
            }
            self.base = Some(self.snapshot.catalog.clone());
            self.note_first_change();
        }
        Ok(())
    }

    /// Fails if it has a new base and has lost a lock, so that its earlier reads may be older. No
    /// read finds that out in a statement that uses only the transaction's own tables.
    pub async fn confirm_base(&mut self) -> Result<()> {
        if self.base.is_some() && std::mem::take(&mut self.has_moved_on) {
            Box::pin(self.confirm_locks()).await?;
        }
        Ok(())
    }

    /// Returns whether its commit writes the catalog.
    pub fn has_changes(&self) -> bool {
        self.base.as_ref().is_some_and(|base| base.header != self.snapshot.catalog.header)
    }

    /// Keeps the commits that change the relations which it has used from the header.
    pub async fn share_used_relations(&mut self) -> Result<()> {
        if self.base.is_none() || self.has_catalog_lock {
            return Ok(());
        }
        let mut locks = CatalogLocks::default();
        for oid in self.used.iter().map(Relation::oid).chain(self.guarded.iter().copied()) {
            locks.add_use(oid, Lock::Shared);
        }
        let missing = locks.without(&self.catalog_locks);
        if !missing.is_empty() {
            Box::pin(self.await_catalog_locks(&missing)).await?;
            self.hold_catalog_locks(missing);
        }
        Ok(())
    }

    /// Locks the header, after the tables that the commit fences or clears, and after the end of
    /// the transactions that both need the header and use one of its relations.
    pub async fn lock_catalog_for_commit(&mut self) -> Result<()> {
        let mut locks = CatalogLocks::default();
        let mut changed = Vec::new();
        for (oid, old) in &self.committed_catalog().relations {
            if self.snapshot.catalog.relations.get(oid) != Some(old)
                || self.buffer.is_cleared(&oid.to_be_bytes())
                || self.restarts.iter().any(|it| it.oid == *oid)
            {
                locks.add_use(*oid, Lock::Exclusive);
                changed.push(*oid);
            }
        }
        self.lock_for_change(&changed).await?;
        if self.has_catalog_lock {
            return Ok(());
        }
        self.await_catalog_locks(&locks).await?;
        self.lock_catalog().await
    }

    /// Waits for other commits of changes, and moves to their result. That stays current, so
    /// [`Self::lock_catalog`] finds the same.
    pub async fn reserve_catalog(&mut self) -> Result<()> {
        if !self.has_catalog_lock {
            self.lock_header().await?;
        }
        self.refresh(Timestamp::default()).await
    }

    /// Locks the header. No fence can follow, so the transaction knows them all.
    pub async fn lock_catalog(&mut self) -> Result<()> {
        if self.has_catalog_lock {
            return Ok(());
        }
        let catalog = self.lock_header().await?;
        let known = self.snapshot.known;
        if let Err(conflict) = self.adopt(Snapshot { catalog, known: Timestamp(u64::MAX) }) {
            // The node learns of the change, so that the statement is not retried in vain.
            self.refresh(Timestamp::default()).await?;
            return Err(conflict);
        }
        if self.base.is_some() {
            // Only a rollback of all changes gives up the knowledge of all fences.
            self.keep_all_locks();
        }
        let begun = self.begin_changes().await;
        self.has_catalog_lock = begun.is_ok();
        if begun.is_err() {
            self.snapshot.known = known;
        }
        begun
    }

    /// Locks the header if its system tables must show one state, and also its own changes.
    pub async fn lock_catalog_for_listing(&mut self) -> Result<()> {
        if self.base.is_some() && self.mode == Mode::Locking && !self.is_defining {
            Box::pin(self.lock_catalog()).await?;
        }
        Ok(())
    }

    /// Fails if a helper has found a committed catalog in which a relation is not that of the
    /// running definition, or which shows that the lock of the header is lost.
    pub fn check_base(&mut self, committed: &Catalog, oid: u32) -> Result<()> {
        let Some(base) = &self.base else { return Ok(()) };
        if base.header.version >= committed.header.version {
            return Ok(());
        } else if self.has_catalog_lock {
            self.give_up();
        } else if self.is_defining && base.relations.get(&oid) != committed.relations.get(&oid) {
            return Err(related_change());
        }
        self.check_alive()
    }

    pub fn mark_definitions(&self) -> DefinitionMark {
        DefinitionMark {
            base: self.base.clone(),
            own: self.snapshot.catalog.clone(),
            locks: self.catalog_locks.clone(),
        }
    }

    /// Returns the committed tables that it has changed since a mark.
    pub fn tables_changed_since(&self, mark: &DefinitionMark) -> Vec<u32> {
        let own = &self.snapshot.catalog.relations;
        let committed = &self.committed_catalog().relations;
        let is_changed = |oid: &u32| {
            own.get(oid) != committed.get(oid) && own.get(oid) != mark.own.relations.get(oid)
        };
        self.committed_catalog().tables().map(|it| it.oid).filter(is_changed).collect()
    }

    /// Takes back the changes since a mark, but not those of others. Returns the header at the
    /// mark, unless the transaction has never changed the catalog.
    pub fn roll_back_definitions(&mut self, mark: &DefinitionMark) -> Option<Header> {
        let latest = self.base.as_ref()?;
        self.snapshot.catalog = match &mark.base {
            Some(base) => rebased(base, &mark.own, latest),
            None => latest.clone(),
        };
        self.catalog_locks = mark.locks.clone();
        Some(mark.own.header)
    }

    /// Returns its own catalog with the changes that others have committed since its base.
    pub(super) fn rebase(&self, base: &Catalog, fresh: &Arc<Catalog>) -> Result<Arc<Catalog>> {
        let own = &self.snapshot.catalog;
        let of_others = base.changed_oids(fresh);
        if self.catalog_locks.excludes(&CatalogLocks::of_changes(base, fresh, base))
            || !base.changed_oids(own).is_disjoint(&of_others)
            // A table that it has created and dropped is in no catalog, but its commit clears it.
            || of_others.iter().any(|oid| self.buffer.is_cleared(&oid.to_be_bytes()))
        {
            return Err(related_change());
        }
        Ok(rebased(base, own, fresh))
    }

    /// Returns the latest catalog.
    async fn lock_header(&mut self) -> Result<Arc<Catalog>> {
        if self.turn.is_none() && !self.id.is_patient() {
            Box::pin(self.await_turn()).await?;
        }
        self.mark_before_explicit_lock().await?;
        Ok(self.load(View::Locked(self.id, Lock::Exclusive)).await?.catalog)
    }

    /// Waits a while for the serializable holder of the header. A transaction with shared locks
    /// would wound a younger one at once. It polls, so that wound-wait still ends every deadlock.
    async fn await_turn(&mut self) -> Result<()> {
        let timeout = self.lock_timeout.map_or(TURN_TIMEOUT, |it| it.min(TURN_TIMEOUT));
        let mut helper = Box::new(self.helper());
        for _ in 0..=timeout.as_millis() / TURN_POLL.as_millis() {
            if helper.lock_name(LockSpace::Catalog.key(TURN), Lock::Exclusive, false).await? {
                self.turn = Some(helper);
                break;
            }
            self.pause(TURN_POLL).await?;
        }
        Ok(())
    }

    /// Locks keys that have no schema. Returns the place of the last read that was skipped.
    async fn lock_unfenced(&mut self, view: View, reads: Vec<Read>) -> Result<Option<usize>> {
        self.mark_before_explicit_lock().await?;
        let call = self.call_read(view, Timestamp(u64::MAX), reads);
        let (_, pages) = call.await?.map_err(refusal_error)?;
        Ok(pages.iter().rposition(|page| page.rest.is_some()))
    }

    /// Fails if a restore has not ended. A new table would inherit the rows that it has loaded.
    async fn check_no_restore(&mut self) -> Result<()> {
        let read = vec![Read::Get(Bytes::from_static(crate::RESTORE_KEY))];
        let read = self.call_read(View::Locked(self.id, Lock::Shared), Timestamp(u64::MAX), read);
        if read.await?.map_err(refusal_error)?.1.iter().any(|page| !page.rows.is_empty()) {
            let error = error!(PREREQUISITE, "a restore into this cluster has not ended");
            return Err(error.with_hint("Wait for it, or run it again if it was interrupted."));
        }
        Ok(())
    }
}

pub fn related_change() -> Error {
    refusal_error(Refusal::Aborted("another transaction has changed a related definition".into()))
}

/// Returns a committed catalog with the changes from `base` to `own`, as its next version.
fn rebased(base: &Catalog, own: &Arc<Catalog>, fresh: &Arc<Catalog>) -> Arc<Catalog> {
    if own.header == base.header {
        return fresh.clone();
    } else if fresh.header == base.header {
        return own.clone();
    }
    let mut merged = fresh.with_changes(base, own);
    merged.header.version += 1;
    merged.header.assigned_oids = own.header.assigned_oids.max(fresh.header.assigned_oids);
    merged.into()
}

fn read_of_oid(number: u32) -> Read {
    Read::Get(LockSpace::Oid.key(&number.to_be_bytes()))
}
