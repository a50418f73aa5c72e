//! The state of a transaction, and the catalog that it sees.
//!
//! Invariant: `known` advances only to a catalog in which every relation in `used` is unchanged.
//! So the map's fences refuse every read and write that was planned with an outdated definition.
//!
//! The catalog's range coordinates a commit with fences, so reads of the catalog wait only for a
//! large change that has prepared a piece there. A transaction with locks wounds such a change
//! after a second if it is older, because the change may wait for it.
//!
//! A transaction that has read system tables checks the catalog's version after each read. After a
//! change, it runs its queries of them under both catalogs, and moves to the new one if the results
//! are equal. Otherwise it keeps the old one, and compares each further read with the same keys at
//! the last time at which it knew that catalog to be current.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use spanner_keys::{PATIENT, Read, Refusal, Scan, Timestamp, View};
use spanner_values::{Result, code};

use super::buffer::Buffer;
use super::errors::refusal_error;
use super::isolation::Isolation;
use super::listing::Listing;
use super::pending::Pending;
use super::read_log::ReadLog;
use super::savepoints::{LockMarks, ReleasedGuard};
use super::signal::{Signal, within};
use super::skipping::SkippingReads;
use super::{PAGE_ROWS, Store, prefix_span};
use crate::Task;
use crate::catalog::{self, Catalog, CatalogLocks, HEADER_KEY, Header, Relation};

/// The time for which a read of the past waits for the latest catalog.
const RENEWAL_PATIENCE: Duration = Duration::from_secs(1);

/// The time for which follower reads may miss a change of their rights.
const FOLLOWER_CATALOG_AGE: Duration = Duration::from_secs(1);

/// A catalog, and a time up to which it has every change.
#[derive(Clone, Default)]
pub struct Snapshot {
    pub catalog: Arc<Catalog>,
    pub known: Timestamp,
}

/// How the queries of a transaction read. `isolation.rs` chooses it.
#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Mode {
    Locking,
    /// Without locks, at the time that its first read returns.
    Strong,
    At(Timestamp),
    /// Without locks, at a new time for each statement.
    Committed,
}

/// The creation, restart or drop of a sequence.
pub struct Restart {
    pub oid: u32,
    /// The state that the transaction had buffered for the sequence until then.
    pub previous: Option<Bytes>,
}

pub struct Transaction {
    pub database: Store,
    pub signal: Arc<Signal>,
    /// The time at which the statement times out.
    pub deadline: Option<Timestamp>,
    /// The time after which a call gives up its wait for a lock.
    pub lock_timeout: Option<Duration>,
    pub id: spanner_keys::Transaction,
    /// The result of `txid_current`, once that was called.
    pub assigned_id: Option<i64>,
    pub isolation: Isolation,
    pub mode: Mode,
    /// Whether its client has named the time that it reads.
    pub reads_past: bool,
    /// Whether it has yet to ask for the latest rights, which a read of the past does once.
    pub needs_latest_catalog: bool,
    /// The time of the statement's reads with [`Access::Statement`](super::Access::Statement).
    pub statement_time: Option<Timestamp>,
    /// Whether the statement's queries have met a write of this transaction.
    pub(super) has_met_own_write: bool,
    /// The latest time of a statement at which it is known to have had all its locks.
    pub(super) locks_confirmed_at: Option<Timestamp>,
    /// Whether it has run a statement that writes or locks.
    pub is_writer: bool,
    /// Its reads, while it may still change between a snapshot and locks.
    pub(super) log: Option<ReadLog>,
    pub(super) skipping: SkippingReads,
    /// The node's time up to which it locks its reads although it is no writer.
    pub(super) locks_until: Option<Timestamp>,
    /// Whether a portal was suspended, which needs its time and its tables in later statements.
    pub has_cursor: bool,
    pub snapshot: Snapshot,
    /// The committed catalog on which its changes stand, once it has run a definition.
    pub base: Option<Arc<Catalog>>,
    /// The parts of the catalog in which no other transaction may change its base.
    pub catalog_locks: Arc<CatalogLocks>,
    /// The names that the running definition has found taken. Its result does not show them.
    pub taken_names: CatalogLocks,
    /// Whether it has locked the header, so that its base stays the latest catalog.
    pub has_catalog_lock: bool,
    /// The helper that keeps older transactions from the catalog's header for a while.
    pub(super) turn: Option<Box<Transaction>>,
    /// Whether it has moved to another catalog since [`Self::confirm_base`].
    pub(super) has_moved_on: bool,
    /// Whether a definition is running. That sees one catalog, and fails at a later fence.
    pub is_defining: bool,
    /// The partitions that the running definition locks as soon as it locks one of them.
    pub locked_together: Vec<u32>,
    pub used: Vec<Relation>,
    /// What its system tables show, once it has read one, if it locks its reads or may do so.
    pub listing: Option<Listing>,
    pub restarts: Vec<Restart>,
    /// The sequences that it has locked against a restart.
    pub guarded: Vec<u32>,
    /// The guards that it must take again before it commits.
    pub(super) released_guards: Vec<ReleasedGuard>,
    /// The sequences that it has not locked, each with the table whose fence is to stand for that.
    pub unguarded: BTreeMap<u32, u32>,
    /// The sequences whose gates it has locked. That lock can outlast a rollback.
    pub gated: Vec<u32>,
    /// The table and the number of each index whose marker it has locked. That lock can outlast a
    /// rollback, and the batches of another index with the number would wait for it forever.
    pub staged_indexes: Vec<(u32, u8)>,
    pub buffer: Buffer,
    /// The new temporary relations whose keys its commit leaves in the session.
    pub(super) new_in_session: Vec<u32>,
    /// Whether it has decoded a row with pointers. Until then, it changes no row that has chunks.
    pub has_met_pointers: bool,
    /// Whether it has removed the key of a row. Until then, no new row replaces another.
    pub has_removed_rows: bool,
    pub pending: Pending,
    /// Whether it only repeats a query of system tables. It then sees and interrupts no session.
    pub is_replay: bool,
    pub(super) lock_marks: LockMarks,
    pub has_locks: bool,
    /// The number of rollbacks that have released some of its locks.
    pub releases: u64,
    /// Whether it has lost its locks, so that it cannot go on.
    pub is_lost: bool,
    /// The number of reads that have checked the fences, or have found a key that it has written.
    pub reads: u64,
}

impl Transaction {
    pub fn new(database: &Store, signal: &Arc<Signal>) -> Transaction {
        Transaction {
            database: database.clone(),
            signal: signal.clone(),
            deadline: None,
            lock_timeout: None,
            id: spanner_keys::Transaction { session: signal.session, ..database.begin() },
            assigned_id: None,
            isolation: Isolation::Serializable,
            mode: Mode::Locking,
            reads_past: false,
            needs_latest_catalog: false,
            statement_time: None,
            has_met_own_write: false,
            locks_confirmed_at: None,
            is_writer: false,
            log: None,
            skipping: SkippingReads::default(),
            locks_until: None,
            has_cursor: false,
            snapshot: database.snapshot(),
            base: None,
            catalog_locks: Arc::default(),
            taken_names: CatalogLocks::default(),
            has_catalog_lock: false,
            turn: None,
            has_moved_on: false,
            is_defining: false,
            locked_together: Vec::new(),
            used: Vec::new(),
            listing: None,
            restarts: Vec::new(),
            guarded: Vec::new(),
            released_guards: Vec::new(),
            unguarded: BTreeMap::new(),
            gated: Vec::new(),
            staged_indexes: Vec::new(),
            buffer: Buffer::new(database.budget(database.limits.transaction_bytes)),
            new_in_session: Vec::new(),
            has_met_pointers: false,
            has_removed_rows: false,
            pending: Pending::new(database),
            is_replay: false,
            lock_marks: LockMarks::default(),
            has_locks: false,
            releases: 0,
            is_lost: false,
            reads: 0,
        }
    }

    /// Returns another transaction that the running statement uses, with the same limits and age.
    pub fn helper(&self) -> Transaction {
        let mut helper = Transaction::new(&self.database, &self.signal);
        helper.deadline = self.deadline;
        helper.lock_timeout = self.lock_timeout;
        helper.id.age = self.id.age;
        helper
    }

    /// Releases the locks, and goes on under a new number with the same age.
    pub fn restart(&mut self) {
        if std::mem::take(&mut self.has_locks) {
            self.database.map.abort(self.id.number);
        }
        if self.base.take().is_some() {
            self.snapshot = self.database.snapshot();
        }
        self.catalog_locks = Arc::default();
        self.has_catalog_lock = false;
        self.turn = None;
        self.restarts.clear();
        self.guarded.clear();
        self.released_guards.clear();
        self.gated.clear();
        self.staged_indexes.clear();
        self.lock_marks.forget_reads();
        self.id.number = self.database.begin().number | self.id.number & PATIENT;
        self.is_lost = false;
    }

    pub fn note_use(&mut self, relation: &Relation) {
        let oid = relation.oid();
        let own = &self.snapshot.catalog.relations;
        let is_locked = self.has_catalog_lock
            || self.base.as_ref().is_some_and(|base| base.relations.get(&oid) != own.get(&oid));
        if !is_locked && !self.used.iter().any(|it| it.oid() == oid) {
            self.used.push(relation.clone());
        }
    }

    /// Moves to the node's catalog, if the transaction may.
    pub fn catch_up(&mut self) -> Result<()> {
        let is_fixed =
            self.has_catalog_lock || self.is_defining || matches!(self.mode, Mode::At(_));
        if is_fixed { Ok(()) } else { self.adopt(self.database.snapshot()) }
    }

    /// Moves to a catalog with every acknowledged change, for a statement that may meet no fence.
    pub async fn revalidate(&mut self) -> Result<()> {
        let is_current = match self.mode {
            Mode::At(time) => time <= self.snapshot.known,
            Mode::Locking | Mode::Strong | Mode::Committed => self.database.has_catalog_lease(),
        };
        if is_current { self.catch_up() } else { self.refresh(Timestamp::default()).await }
    }

    /// Fails if it has lost a lock, because its earlier reads may then be older than its catalog.
    pub async fn confirm_locks(&mut self) -> Result<()> {
        self.lock_reads().await?;
        if self.mode == Mode::Locking { self.confirm_kept_locks().await } else { Ok(()) }
    }

    /// Returns the latest catalog that the transaction knows, without its own changes.
    pub fn committed_catalog(&self) -> &Arc<Catalog> {
        self.base.as_ref().unwrap_or(&self.snapshot.catalog)
    }

    /// Makes that catalog a part of the one state that the transaction sees.
    pub async fn list_catalog(&mut self) -> Result<()> {
        let catalog = self.committed_catalog().clone();
        let time = if let Mode::At(time) = self.mode { time } else { self.snapshot.known };
        let listing = Listing { catalog, time, is_fixed: false };
        self.listing = None;
        match self.mode {
            Mode::Committed => {}
            Mode::Strong | Mode::At(_) => {
                self.mode = Mode::At(time);
                self.signal.hold(time);
                if self.log.is_some() {
                    self.listing = Some(listing);
                }
            }
            Mode::Locking => {
                self.listing = Some(listing);
                self.confirm_locks().await?;
            }
        }
        Ok(())
    }

    /// Returns the listing if another transaction has changed the catalog since.
    pub fn outdated_listing(&self) -> Option<&Listing> {
        self.listing.as_ref().filter(|it| it.catalog.header != self.committed_catalog().header)
    }

    /// Reads the current catalog, with every change up to a time.
    pub async fn refresh(&mut self, at_least: Timestamp) -> Result<()> {
        if self.is_defining && self.snapshot.known < at_least {
            return Err(refusal_error(Refusal::Fenced(at_least)));
        } else if self.has_catalog_lock || self.is_defining {
            return Ok(());
        }
        let view = if let Mode::At(time) = self.mode { View::At(time) } else { View::Strong };
        let began = self.database.map.now();
        let mut fresh = self.load(view).await?;
        if view == View::Strong && fresh.known < at_least {
            fresh = self.load(View::At(at_least)).await?;
        }
        self.database.publish(&fresh);
        if view == View::Strong {
            self.database.renew_catalog_lease(began);
        }
        self.adopt(fresh)
    }

    /// Lets the node learn of every acknowledged change of the catalog. A node that is cut off
    /// keeps the catalog that it has, since it may still serve reads of the past.
    pub async fn renew_node_catalog(&mut self) -> Result<()> {
        if !self.database.has_catalog_lease() {
            let mut helper = self.helper();
            let renewal = Box::pin(helper.refresh(Timestamp::default()));
            if let Some(Err(error)) = within(&*self.database.map, RENEWAL_PATIENCE, renewal).await
                && error.code != code::CANNOT_CONNECT
            {
                return Err(error);
            }
        }
        self.needs_latest_catalog = false;
        Ok(())
    }

    /// Spares a follower read the trip to a leader, if its node has made one recently.
    pub fn accept_recent_catalog(&mut self) {
        if self.database.has_catalog_younger_than(FOLLOWER_CATALOG_AGE) {
            self.needs_latest_catalog = false;
        }
    }

    /// Waits, or with a zero time lets other sessions run. It fails if the statement is cancelled.
    pub async fn pause(&self, time: Duration) -> Result<()> {
        self.race(self.database.map.sleep(time)).await
    }

    /// Waits for a task, unless the statement is cancelled or times out first.
    pub async fn race<T>(&self, task: Task<'_, T>) -> Result<T> {
        self.signal.race(&*self.database.map, self.deadline, task).await
    }

    /// Renews the lease of a temporary schema.
    pub fn renew_lease(&mut self, schema: u32) -> Result<()> {
        let now = catalog::encode(&self.database.map.now().0);
        self.buffer.write(catalog::lease_key(schema), Some(now), false)
    }

    /// Releases the locks for good. Every further call fails.
    pub fn give_up(&mut self) {
        self.database.map.abort(self.id.number);
        self.is_lost = true;
    }

    pub fn check_alive(&self) -> Result<()> {
        if self.is_lost {
            Err(refusal_error(Refusal::Aborted("it has lost its locks".into())))
        } else {
            Ok(())
        }
    }

    /// Reads the header, and the rest of the catalog only if no copy has that header.
    #[inline(never)]
    pub(super) fn load(&mut self, view: View) -> Task<'_, Result<Snapshot>> {
        Box::pin(self.read_catalog(view))
    }

    async fn read_catalog(&mut self, mut view: View) -> Result<Snapshot> {
        let all = Timestamp(u64::MAX);
        let read = self.call_read(view, all, vec![Read::Get(Bytes::from_static(HEADER_KEY))]);
        let (at, pages) = read.await?.map_err(refusal_error)?;
        let entry = pages.first().and_then(|page| page.rows.first());
        let header: Header = entry.map_or(Ok(Header::default()), |it| catalog::decode(&it.1))?;
        let known = if let View::At(time) = view { time } else { at.unwrap_or_default() };
        let copies = [self.committed_catalog().clone(), self.database.snapshot().catalog];
        if let Some(catalog) = copies.into_iter().find(|copy| copy.header == header) {
            return Ok(Snapshot { catalog, known });
        }
        view = if view == View::Strong { View::At(known) } else { view };
        let (mut entries, mut rest) = (Vec::new(), Some(prefix_span(HEADER_KEY)));
        while let Some(span) = rest {
            let scan = Scan { span, is_reversed: false, limit: PAGE_ROWS as u32, filter: None };
            let (_, mut pages) =
                self.call_read(view, all, vec![Read::Scan(scan)]).await?.map_err(refusal_error)?;
            let page = pages.pop().unwrap_or_default();
            entries.extend(page.rows);
            rest = page.rest;
        }
        Ok(Snapshot { catalog: Arc::new(Catalog::decode(&entries)?), known })
    }

    /// Moves to a committed catalog, and takes its own changes along.
    pub(super) fn adopt(&mut self, mut fresh: Snapshot) -> Result<()> {
        assert!(!self.has_catalog_lock && !self.is_defining, "Its catalog may move.");
        if let Some(base) = &self.base {
            if fresh.catalog.header.version < base.header.version {
                return Ok(());
            } else if fresh.catalog.header == base.header {
                fresh.catalog = base.clone();
            }
        }
        if Arc::ptr_eq(&fresh.catalog, self.committed_catalog()) {
            self.snapshot.known = self.snapshot.known.max(fresh.known);
            self.extend_listing();
            return Ok(());
        }
        let is_changed = |it: &&Relation| fresh.catalog.relations.get(&it.oid()) != Some(it);
        if let Some(changed) = self.used.iter().find(is_changed) {
            let reason = format!("the definition of \"{}\" has changed", changed.identity().0);
            return Err(refusal_error(Refusal::Aborted(reason)));
        }
        let own = self.base.as_ref().map(|base| self.rebase(base, &fresh.catalog)).transpose()?;
        if let Some(listing) = &mut self.listing
            && listing.catalog.relations == fresh.catalog.relations
            && listing.catalog.objects == fresh.catalog.objects
        {
            listing.catalog = fresh.catalog.clone();
        }
        if let Some(own) = own {
            self.base = Some(std::mem::replace(&mut fresh.catalog, own));
        }
        self.snapshot = fresh;
        self.has_moved_on = true;
        self.extend_listing();
        Ok(())
    }

    /// Moves a listing that is still current to the latest time at which that is known.
    fn extend_listing(&mut self) {
        let is_locked = self.snapshot.known == Timestamp(u64::MAX);
        if self.mode != Mode::Locking || self.has_unlocked_reads() {
            return;
        }
        let header = self.committed_catalog().header;
        if let Some(listing) = &mut self.listing
            && listing.catalog.header == header
            && !is_locked
        {
            listing.time = self.snapshot.known;
        }
    }
}

impl Drop for Transaction {
    fn drop(&mut self) {
        if self.has_locks {
            self.database.map.abort(self.id.number);
        }
    }
}
