//! A transaction's calls to the map, and the catalog that it sees.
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

use std::collections::{BTreeMap, BTreeSet};
use std::future::poll_fn;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::sync::{Arc, Mutex};
use std::task::{Poll, Waker};
use std::time::Duration;

use bytes::Bytes;
use spanner_keys::{Lock, Page, Read, Refusal, Request, Response, Scan, Timestamp, View, Write};
use spanner_values::{Error, Result, error, fail};

use super::buffer::Buffer;
use super::listing::{Listing, PageComparison};
use super::{PAGE_ROWS, prefix_span};
use crate::catalog::{self, Catalog, HEADER_KEY, Header, Relation};
use crate::database::{CATALOG_WAIT, lock};
use crate::{Database, Task};

/// The time for which a cancelled commit waits for its outcome. That covers a commit wait of a
/// whole lease of 2 s, as after an election.
const OUTCOME_PATIENCE: Duration = Duration::from_secs(3);

/// The time after which a wait for the catalog may be a deadlock: PostgreSQL's `deadlock_timeout`.
const DEADLOCK_PATIENCE: Duration = Duration::from_secs(1);

/// A catalog, and a time up to which it has every change.
#[derive(Clone, Default)]
pub struct Snapshot {
    pub catalog: Arc<Catalog>,
    pub known: Timestamp,
}

/// How a transaction reads.
#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Mode {
    Locking,
    /// Without locks, at the time that its first read returns.
    Strong,
    At(Timestamp),
}

/// Cancels the statement that a session is running. It stays raised until the next message.
#[derive(Default)]
pub struct Signal {
    pub is_raised: AtomicBool,
    pub waker: Mutex<Option<Waker>>,
}

/// The creation, restart or drop of a sequence.
pub struct Restart {
    pub oid: u32,
    /// The state that the transaction had buffered for the sequence until then.
    pub previous: Option<Bytes>,
}

pub struct Transaction {
    pub database: Database,
    pub signal: Arc<Signal>,
    /// The time at which the statement times out.
    pub deadline: Option<Timestamp>,
    pub id: spanner_keys::Transaction,
    pub mode: Mode,
    pub snapshot: Snapshot,
    /// The committed catalog, once the transaction has locked it in order to change it.
    pub base: Option<Arc<Catalog>>,
    pub used: Vec<Relation>,
    /// What its system tables show, once it has read one without a timestamp.
    pub listing: Option<Listing>,
    pub restarts: Vec<Restart>,
    /// The sequences that it has locked against a restart.
    pub guarded: Vec<u32>,
    /// The sequences that it has not locked, each with the table whose fence is to stand for that.
    pub unguarded: BTreeMap<u32, u32>,
    pub buffer: Buffer,
    pub has_locks: bool,
    /// Whether it has lost its locks, so that it cannot go on.
    pub is_lost: bool,
    /// The number of reads that have checked the fences.
    pub reads: u64,
}

impl Transaction {
    pub fn new(database: &Database, signal: &Arc<Signal>) -> Transaction {
        Transaction {
            database: database.clone(),
            signal: signal.clone(),
            deadline: None,
            id: database.begin(),
            mode: Mode::Locking,
            snapshot: database.snapshot(),
            base: None,
            used: Vec::new(),
            listing: None,
            restarts: Vec::new(),
            guarded: Vec::new(),
            unguarded: BTreeMap::new(),
            buffer: Buffer::new(database.budget(database.limits.transaction_bytes)),
            has_locks: false,
            is_lost: false,
            reads: 0,
        }
    }

    /// Releases the locks, and goes on under a new number with the same age.
    pub fn restart(&mut self) {
        if std::mem::take(&mut self.has_locks) {
            self.database.map.abort(self.id.number);
        }
        if self.base.take().is_some() {
            self.snapshot = self.database.snapshot();
        }
        self.restarts.clear();
        self.guarded.clear();
        (self.id.number, self.is_lost) = (self.database.begin().number, false);
    }

    pub fn note_use(&mut self, relation: &Relation) {
        if self.base.is_none() && !self.used.iter().any(|it| it.oid() == relation.oid()) {
            self.used.push(relation.clone());
        }
    }

    /// Moves to the node's catalog, if the transaction may.
    pub fn catch_up(&mut self) -> Result<()> {
        let is_fixed = self.base.is_some() || matches!(self.mode, Mode::At(_));
        if is_fixed { Ok(()) } else { self.adopt(self.database.snapshot()) }
    }

    /// Moves to a catalog with every acknowledged change, for a statement that may meet no fence.
    pub async fn revalidate(&mut self) -> Result<()> {
        let is_current = match self.mode {
            Mode::At(time) => time <= self.snapshot.known,
            Mode::Locking | Mode::Strong => self.database.has_catalog_lease(),
        };
        if is_current { self.catch_up() } else { self.refresh(Timestamp::default()).await }
    }

    /// Fails if it has lost a lock, because its earlier reads may then be older than its catalog.
    pub async fn confirm_locks(&mut self) -> Result<()> {
        if self.has_locks && self.mode == Mode::Locking {
            // A call without reads does nothing else.
            let view = View::Locked(self.id, Lock::Shared);
            self.call_read(view, self.snapshot.known, Vec::new()).await?.map_err(refusal_error)?;
        }
        Ok(())
    }

    /// Returns the latest catalog that the transaction knows, without its own changes.
    pub fn committed_catalog(&self) -> &Arc<Catalog> {
        self.base.as_ref().unwrap_or(&self.snapshot.catalog)
    }

    /// Makes that catalog a part of the one state that the transaction sees.
    pub async fn list_catalog(&mut self) -> Result<()> {
        let catalog = self.committed_catalog().clone();
        let time = self.snapshot.known;
        self.listing = None;
        match self.mode {
            Mode::Strong => self.mode = Mode::At(time),
            Mode::At(_) => {}
            Mode::Locking => {
                self.listing = Some(Listing { catalog, time, is_fixed: false });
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
        if self.base.is_some() {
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

    /// Waits for other changes of the catalog, and moves to their result. That stays current, so
    /// [`Self::lock_catalog`] finds the same.
    pub async fn reserve_catalog(&mut self) -> Result<()> {
        if self.base.is_none() {
            self.load(View::Locked(self.id, Lock::Exclusive)).await?;
        }
        self.refresh(Timestamp::default()).await
    }

    /// Fails if a committed catalog is later than the one that it has locked, so the lock is lost.
    pub fn check_catalog_lock(&mut self, committed: &Catalog) -> Result<()> {
        if self.base.as_ref().is_none_or(|base| base.header.version >= committed.header.version) {
            return Ok(());
        }
        self.give_up();
        self.check_alive()
    }

    /// Locks the catalog until the transaction ends. No fence can follow, so it knows them all.
    pub async fn lock_catalog(&mut self) -> Result<()> {
        if self.base.is_none() {
            let catalog = self.load(View::Locked(self.id, Lock::Exclusive)).await?.catalog;
            if catalog.header == Header::default() {
                self.check_no_restore().await?;
            }
            let locked = Snapshot { catalog: catalog.clone(), known: Timestamp(u64::MAX) };
            if let Err(conflict) = self.adopt(locked) {
                // The node learns of the change, so that the statement is not retried in vain.
                self.refresh(Timestamp::default()).await?;
                return Err(conflict);
            }
            self.base = Some(catalog);
        }
        Ok(())
    }

    pub(super) async fn read(&mut self, reads: Vec<Read>, lock: Lock) -> Result<Vec<Page>> {
        loop {
            let view = match self.mode {
                Mode::Locking => View::Locked(self.id, lock),
                Mode::Strong => View::Strong,
                Mode::At(time) => View::At(time),
            };
            match self.call_read(view, self.snapshot.known, reads.clone()).await? {
                Ok((at, pages)) => {
                    if let (Mode::Strong, Some(time)) = (self.mode, at) {
                        self.mode = Mode::At(time);
                    }
                    self.reads += 1;
                    if self.listing.is_some() {
                        Box::pin(self.check_pages(PageComparison::new(reads, &pages))).await?;
                    }
                    return Ok(pages);
                }
                Err(Refusal::Fenced(time)) if time > self.snapshot.known => {
                    self.refresh(time).await?
                }
                Err(refusal) => return Err(refusal_error(refusal)),
            }
        }
    }

    /// Commits. It returns the time of the commit, if there were writes.
    pub async fn commit(&mut self) -> Result<Result<Option<Timestamp>, Refusal>> {
        self.check_alive()?;
        assert!(self.base.is_none() || self.has_locks, "A change of the catalog has its lock.");
        assert!(self.mode == Mode::Locking || self.buffer.is_empty(), "A writer locks its reads.");
        let _ = self.catch_up();
        loop {
            let mut writes = self.catalog_writes();
            let changes_catalog = !writes.is_empty();
            self.buffer.append_to(&mut writes);
            let has_writes = !writes.is_empty();
            let had_locks = self.has_locks;
            if !has_writes && !had_locks {
                return Ok(Ok(None));
            }
            let request =
                Request::Commit { transaction: self.id, known: self.snapshot.known, writes };
            match self.call_commit(request).await? {
                Ok(Response::Committed(known)) => {
                    if changes_catalog {
                        assert!(had_locks, "A change of the catalog commits under its lock.");
                        self.database
                            .publish(&Snapshot { catalog: self.snapshot.catalog.clone(), known });
                        self.database.map.sleep(CATALOG_WAIT).await;
                    }
                    return Ok(Ok(has_writes.then_some(known)));
                }
                Ok(_) => fail!(COMPLETION_UNKNOWN, "the response to a commit is not a commit"),
                Err(Refusal::Fenced(time)) if time > self.snapshot.known => {
                    self.refresh(time).await?;
                    if had_locks {
                        return Ok(Err(Refusal::Fenced(time)));
                    }
                }
                // A transaction that has read nothing can simply try again.
                Err(Refusal::Aborted(_)) if !had_locks => {
                    self.pause(Duration::from_millis(1)).await?
                }
                Err(refusal) => return Ok(Err(refusal)),
            }
            self.restart();
        }
    }

    /// Waits, or with a zero time lets other sessions run. It fails if the statement is cancelled.
    pub async fn pause(&self, time: Duration) -> Result<()> {
        self.race(self.database.map.sleep(time)).await
    }

    /// Waits for a task, unless the statement is cancelled or times out first.
    pub async fn race<T>(&self, mut task: Task<'_, T>) -> Result<T> {
        let map = &self.database.map;
        let left = self.deadline.map(|deadline| deadline.0.saturating_sub(map.now().0));
        let mut timer = left.map(|micros| map.sleep(Duration::from_micros(micros)));
        poll_fn(|context| {
            *lock(&self.signal.waker) = Some(context.waker().clone());
            let reason = if self.signal.is_raised.load(SeqCst) {
                "user request"
            } else if left == Some(0) {
                "statement timeout"
            } else if let Poll::Ready(result) = task.as_mut().poll(context) {
                return Poll::Ready(Ok(result));
            } else if timer.as_mut().is_some_and(|it| it.as_mut().poll(context).is_ready()) {
                "statement timeout"
            } else {
                return Poll::Pending;
            };
            Poll::Ready(Err(error!(CANCELED, "canceling statement due to {reason}")))
        })
        .await
    }

    /// Fails unless some pages are of the same state as the system tables.
    async fn check_pages(&mut self, mut comparison: PageComparison<'_>) -> Result<()> {
        self.refresh(Timestamp::default()).await?;
        let Some(time) = self.outdated_listing().map(|it| it.time) else { return Ok(()) };
        while !comparison.is_done() {
            let read = self.call_read(View::At(time), time, comparison.next_reads());
            let is_same = match read.await? {
                Ok((_, pages)) => comparison.accept(pages),
                Err(Refusal::TooOld(_)) => false,
                Err(refusal) => return Err(refusal_error(refusal)),
            };
            if !is_same {
                return Err(listing_conflict());
            }
        }
        Ok(())
    }

    /// Makes the call that commits. It may wait for locks, so a cancelled statement aborts it. The
    /// commit can win that race, and only its outcome says what the client may be told.
    async fn call_commit(&mut self, request: Request) -> Result<Result<Response, Refusal>> {
        self.race(Box::pin(async {})).await?;
        self.has_locks = false;
        let map = &self.database.map;
        let mut call = map.call(request);
        // This sends the call. One that came after its abort would commit without its locks.
        if let Poll::Ready(outcome) = poll_fn(|it| Poll::Ready(call.as_mut().poll(it))).await {
            return Ok(outcome);
        }
        let cancellation = match self.race(Box::pin(&mut call)).await {
            Ok(outcome) => return Ok(outcome),
            Err(cancellation) => cancellation,
        };
        map.abort(self.id.number);
        let patience = async {
            map.sleep(OUTCOME_PATIENCE).await;
            Err(Refusal::Unknown("it was cancelled, and no range answers".into()))
        };
        match first_of(call, Box::pin(patience)).await {
            outcome @ (Ok(_) | Err(Refusal::Unknown(_))) => Ok(outcome),
            Err(_) => Err(cancellation),
        }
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

    fn give_up(&mut self) {
        self.database.map.abort(self.id.number);
        self.is_lost = true;
    }

    fn check_alive(&self) -> Result<()> {
        if self.is_lost {
            Err(refusal_error(Refusal::Aborted("it has lost its locks".into())))
        } else {
            Ok(())
        }
    }

    async fn call_read(
        &mut self,
        view: View,
        known: Timestamp,
        reads: Vec<Read>,
    ) -> Result<Result<(Option<Timestamp>, Vec<Page>), Refusal>> {
        self.check_alive()?;
        let is_locking = matches!(view, View::Locked(..));
        self.has_locks |= is_locking;
        let count = reads.len();
        let mut call = self.database.map.call(Request::Read { view, known, reads });
        if self.has_locks && !is_locking {
            call = Box::pin(first_of(call, Box::pin(self.wound_catalog_writer())));
        }
        let outcome = self.race(call).await;
        if is_locking && matches!(outcome, Err(_) | Ok(Err(Refusal::Aborted(_)))) {
            self.give_up();
        }
        match outcome? {
            Ok(Response::Read { at, pages }) => {
                assert_eq!(pages.len(), count, "Each read has a page.");
                Ok(Ok((at, pages)))
            }
            Ok(_) => fail!(INTERNAL, "the response to a read is not a read"),
            Err(refusal) => Ok(Err(refusal)),
        }
    }

    /// Ends a deadlock, and never returns. A read of the catalog takes no lock, so it waits even
    /// for a younger prepared change, which may wait for this transaction. A lock wounds that.
    async fn wound_catalog_writer<T>(&self) -> T {
        let map = &self.database.map;
        map.sleep(DEADLOCK_PATIENCE).await;
        let mut contender = Transaction::new(&self.database, &self.signal);
        contender.id.age = self.id.age;
        contender.has_locks = true;
        let view = View::Locked(contender.id, Lock::Shared);
        let reads = vec![Read::Get(Bytes::from_static(HEADER_KEY))];
        // The read of the catalog reports any failure.
        _ = map.call(Request::Read { view, known: Timestamp(u64::MAX), reads }).await;
        drop(contender);
        std::future::pending().await
    }

    /// Reads the header, and the rest of the catalog only if no copy has that header.
    async fn load(&mut self, mut view: View) -> Result<Snapshot> {
        let all = Timestamp(u64::MAX);
        let read = self.call_read(view, all, vec![Read::Get(Bytes::from_static(HEADER_KEY))]);
        let (at, pages) = read.await?.map_err(refusal_error)?;
        let entry = pages.first().and_then(|page| page.rows.first());
        let header: Header = entry.map_or(Ok(Header::default()), |it| catalog::decode(&it.1))?;
        let known = if let View::At(time) = view { time } else { at.unwrap_or_default() };
        let copies = [self.snapshot.catalog.clone(), self.database.snapshot().catalog];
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

    fn adopt(&mut self, fresh: Snapshot) -> Result<()> {
        assert!(self.base.is_none(), "No catalog replaces the changes of a transaction.");
        if Arc::ptr_eq(&fresh.catalog, &self.snapshot.catalog) {
            self.snapshot.known = self.snapshot.known.max(fresh.known);
            self.extend_listing();
            return Ok(());
        }
        let is_changed = |it: &&Relation| fresh.catalog.relations.get(&it.oid()) != Some(it);
        if let Some(changed) = self.used.iter().find(is_changed) {
            let reason = format!("the definition of \"{}\" has changed", changed.identity().0);
            return Err(refusal_error(Refusal::Aborted(reason)));
        }
        if let Some(listing) = &mut self.listing
            && listing.catalog.relations == fresh.catalog.relations
        {
            listing.catalog = fresh.catalog.clone();
        }
        self.snapshot = fresh;
        self.extend_listing();
        Ok(())
    }

    /// Moves a listing that is still current to the latest time at which that is known.
    fn extend_listing(&mut self) {
        let is_locked = self.snapshot.known == Timestamp(u64::MAX);
        if let Some(listing) = &mut self.listing
            && listing.catalog.header == self.snapshot.catalog.header
            && !is_locked
        {
            listing.time = self.snapshot.known;
        }
    }

    /// Returns the changed definitions, and a fence over each changed table or sequence.
    fn catalog_writes(&self) -> Vec<Write> {
        let (own, mut writes) = (&self.snapshot.catalog, Vec::new());
        let Some(base) = self.base.as_ref().filter(|base| base.header != own.header) else {
            return writes;
        };
        assert_eq!(own.header.version, base.header.version + 1, "A version names one catalog.");
        let restarted = BTreeSet::from_iter(self.restarts.iter().map(|it| it.oid));
        for (oid, old) in &base.relations {
            let new = own.relations.get(oid);
            let is_changed = new != Some(old) || restarted.contains(oid);
            if is_changed && !matches!(old, Relation::View(_)) {
                writes.push(Write::Fence(prefix_span(&oid.to_be_bytes())));
            }
            writes.extend(new.is_none().then(|| Write::Delete(catalog::relation_key(*oid))));
        }
        let changed =
            own.relations.iter().filter(|(oid, new)| base.relations.get(oid) != Some(new));
        writes.extend(
            changed.map(|(oid, new)| Write::Put(catalog::relation_key(*oid), catalog::encode(new))),
        );
        writes.push(Write::Put(Bytes::from_static(HEADER_KEY), catalog::encode(&own.header)));
        writes
    }
}

impl Drop for Transaction {
    fn drop(&mut self) {
        if self.has_locks {
            self.database.map.abort(self.id.number);
        }
    }
}

pub fn refusal_error(refusal: Refusal) -> Error {
    let conflict = |reason: &str| {
        let error = error!(SERIALIZATION, "could not serialize access: {reason}");
        error.with_hint("The transaction might succeed if retried.")
    };
    match refusal {
        Refusal::Aborted(reason) => conflict(&reason),
        Refusal::Fenced(_) => conflict("the definition of a table has changed"),
        Refusal::Exists(_) => error!(UNIQUE, "duplicate key value violates a unique constraint"),
        Refusal::TooOld(_) => {
            error!(SNAPSHOT_TOO_OLD, "snapshot too old: its versions were collected")
        }
        Refusal::TooLarge(limit) => error!(LIMIT_EXCEEDED, "{limit}"),
        Refusal::Unavailable(reason) => {
            error!(CANNOT_CONNECT, "{reason}").with_hint("Try again, or try another node.")
        }
        Refusal::Unknown(reason) => {
            error!(COMPLETION_UNKNOWN, "the outcome of the commit is unknown: {reason}")
                .with_hint("Check whether the transaction has committed before you retry it.")
        }
    }
}

pub fn listing_conflict() -> Error {
    let reason = "this table has changed, and so have the system tables that it has read";
    refusal_error(Refusal::Aborted(reason.into()))
}

/// Returns the result of the task that ends first, and drops the other.
async fn first_of<T>(mut one: Task<'_, T>, mut other: Task<'_, T>) -> T {
    poll_fn(|context| match one.as_mut().poll(context) {
        Poll::Pending => other.as_mut().poll(context),
        ready => ready,
    })
    .await
}
