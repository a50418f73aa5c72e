//! The isolation levels, as the ways in which a transaction reads.
//!
//! | level | its queries read | its writes |
//! |---|---|---|
//! | read committed | a new snapshot for each statement | lock a row, and test it again |
//! | repeatable read | one snapshot | lock a row, and fail if it has changed |
//! | serializable | one snapshot, and from its first write on with locks | lock what they read |
//!
//! A serializable transaction logs the reads of its snapshot. Before it writes, it repeats them
//! with locks, and fails if a result differs. From then on it is as if it had always locked them.
//! A repeatable one does the same before it changes the schema, which needs the latest rows.
//!
//! A reader could lose that race forever. So the transaction after a conflict locks its reads at
//! once, with the age of the loser. It returns to a snapshot unless it soon writes.
//!
//! A transaction that may still write also locks its reads if it uses an object that is newer than
//! its snapshot. In both cases a reader releases the locks after a second, or when the statement
//! that is then running ends.

use std::time::Duration;

use spanner_keys::{Lock, PATIENT, Page, Read, Refusal, Request, Response, Scan, Timestamp, View};
use spanner_values::{Result, fail};

use super::cursor::{PAGE_ROWS, prefix_span};
use super::errors::refusal_error;
use super::listing::PageComparison;
use super::read_log::ReadLog;
use super::reads::Access;
use super::transaction::{Mode, Snapshot, Transaction};
use crate::Task;

/// The time for which a transaction that has only read may keep locks.
const READ_LOCK_TIME: Duration = Duration::from_secs(1);

/// An isolation level.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Isolation {
    /// It is served as `ReadCommitted`, as in PostgreSQL.
    ReadUncommitted,
    ReadCommitted,
    RepeatableRead,
    #[default]
    Serializable,
}

impl Isolation {
    /// The names of the levels, in their order.
    pub const NAMES: [&str; 4] =
        ["read uncommitted", "read committed", "repeatable read", "serializable"];

    pub fn parse(text: &str) -> Option<Isolation> {
        use Isolation::{ReadCommitted, ReadUncommitted, RepeatableRead, Serializable};
        let mut levels = [ReadUncommitted, ReadCommitted, RepeatableRead, Serializable].into_iter();
        levels.find(|level| level.name().eq_ignore_ascii_case(text))
    }

    pub fn name(self) -> &'static str {
        Isolation::NAMES[self as usize]
    }
}

impl Transaction {
    /// Sets the level of a transaction that has not begun to read.
    pub fn set_isolation(&mut self, isolation: Isolation) {
        assert!(!self.has_locks, "The number of a transaction with locks stays.");
        self.isolation = isolation;
        self.id.number &= !PATIENT;
        if isolation != Isolation::Serializable {
            self.become_patient();
            self.locks_until = None;
        }
        if !matches!(self.mode, Mode::At(_)) {
            self.log = None;
            self.mode = match isolation {
                Isolation::ReadUncommitted | Isolation::ReadCommitted => Mode::Committed,
                Isolation::RepeatableRead => Mode::Strong,
                Isolation::Serializable => Mode::Locking,
            };
        }
    }

    /// Makes the transaction read a time that its client has named, or else the present.
    pub fn read_at(&mut self, time: Option<Timestamp>) {
        self.reads_past = time.is_some();
        self.needs_latest_catalog = time.is_some();
        if let Some(time) = time {
            self.mode = Mode::At(time);
            // The catalog of that time is read when the first name is not found.
            self.snapshot = Snapshot::default();
            self.listing = None;
            self.log = None;
        } else if matches!(self.mode, Mode::At(_)) && self.log.is_none() {
            self.mode = Mode::Strong;
            self.snapshot = self.database.snapshot();
        }
    }

    /// Takes the transaction out of wound-wait, unless it has locks already.
    pub fn become_patient(&mut self) {
        if !self.has_locks {
            self.id.number |= PATIENT;
        }
    }

    /// Lets its reads take locks for a while, even if it does not write.
    pub fn lock_reads_briefly(&mut self) {
        let now = self.database.map.now();
        self.locks_until = Some(Timestamp(now.0 + READ_LOCK_TIME.as_micros() as u64));
    }

    /// Takes the snapshot of a repeatable transaction, unless it has one.
    pub async fn begin_snapshot(&mut self, may_write: bool) -> Result<()> {
        if self.isolation == Isolation::RepeatableRead && self.mode == Mode::Strong {
            self.log = may_write.then(ReadLog::default);
            self.read(Vec::new(), Access::Query).await?;
        }
        Ok(())
    }

    /// Takes the snapshot of a statement that has not read yet, and goes on later.
    pub async fn fix_statement_time(&mut self) -> Result<()> {
        if self.mode == Mode::Committed && self.statement_time.is_none() {
            self.read_past_fences(&[], Access::Statement).await?;
        }
        Ok(())
    }

    /// Prepares for a statement that takes no locks. `may_write` is about the later statements.
    pub fn begin_reading(&mut self, is_single: bool, may_write: bool) {
        if self.is_writer || self.has_locks {
            return;
        }
        if self.mode == Mode::Locking {
            self.log = may_write.then(ReadLog::default);
            if !may_write || self.locks_until.is_none() {
                self.mode = Mode::Strong;
            }
        } else if self.mode == Mode::Committed && is_single {
            self.mode = Mode::Strong;
        }
    }

    /// Returns whether the transaction reads a snapshot, and has given up the right to write.
    pub fn is_final_reader(&self) -> bool {
        matches!(self.mode, Mode::Strong | Mode::At(_)) && self.log.is_none() && !self.is_writer
    }

    /// Prepares for a statement that writes or locks. Earlier reads get their locks with its first
    /// read, or with [`Self::lock_reads`].
    pub fn begin_writing(&mut self) -> Result<()> {
        if self.isolation == Isolation::Serializable {
            return self.begin_locking();
        }
        self.is_writer = true;
        Ok(())
    }

    /// Prepares for a change of the schema.
    pub async fn begin_defining(&mut self) -> Result<()> {
        if self.mode == Mode::Committed {
            return self.begin_writing();
        }
        self.begin_locking()?;
        self.lock_reads().await
    }

    /// Leaves a snapshot whose catalog is outdated, if the transaction may. Returns whether it has.
    pub async fn leave_outdated_snapshot(&mut self) -> Result<bool> {
        if !self.may_leave_snapshot() {
            return Ok(false);
        }
        if self.load(View::Strong).await?.catalog.header == self.snapshot.catalog.header {
            return Ok(false);
        }
        self.lock_reads_briefly();
        self.leave_snapshot();
        self.lock_reads().await?;
        self.refresh(Timestamp::default()).await.map(|()| true)
    }

    #[inline(never)]
    pub fn leave_outdated_snapshot_boxed(&mut self) -> Task<'_, Result<bool>> {
        Box::pin(self.leave_outdated_snapshot())
    }

    /// Returns whether it reads a snapshot, and can still change to locks.
    pub fn may_leave_snapshot(&self) -> bool {
        self.log.is_some() && matches!(self.mode, Mode::At(_))
    }

    /// Returns whether it has left its snapshot, and its reads from there have no locks yet.
    pub(super) fn has_unlocked_reads(&self) -> bool {
        self.log.as_ref().is_some_and(|log| log.unlocked_at.is_some())
    }

    /// Returns whether it has read rows that it may have to read again.
    pub fn has_logged_reads(&self) -> bool {
        self.skipping.is_exhausted || self.log.as_ref().is_some_and(|log| !log.is_empty())
    }

    /// Forgets the reads of a first statement, which begins again.
    pub fn forget_reads(&mut self) {
        self.skipping = Default::default();
        let is_needed = self.mode != Mode::Locking || !self.is_writer;
        self.log = (self.log.is_some() && is_needed).then(ReadLog::default);
    }

    /// Locks what it has read in a snapshot that it has left. Fails if any of that has changed.
    pub async fn lock_reads(&mut self) -> Result<()> {
        let Some(log @ ReadLog { unlocked_at: Some(time), .. }) = &self.log else { return Ok(()) };
        let (log, time) = (log.clone(), *time);
        let is_same = Box::pin(self.repeat_with_locks(log, time)).await?;
        self.end_unlocked_reads(is_same)
    }

    /// Notes that the reads of the snapshot were repeated with locks.
    pub(super) fn end_unlocked_reads(&mut self, is_same: bool) -> Result<()> {
        if !is_same {
            self.give_up();
            let reason = "another transaction has changed what this one has read";
            return Err(refusal_error(Refusal::Aborted(reason.into())));
        }
        match &mut self.log {
            Some(log) if !self.is_writer => log.unlocked_at = None,
            _ => self.log = None,
        }
        Ok(())
    }

    /// Returns the time after which a transaction that has only read must release its locks.
    pub fn time_to_unlock(&self) -> Option<Duration> {
        let until = self.locks_until?;
        let is_reader = self.mode == Mode::Locking && !self.is_writer && !self.is_lost;
        let left = || Duration::from_micros(until.0.saturating_sub(self.database.map.now().0));
        (is_reader && self.log.is_some() && !self.has_unlocked_reads()).then(left)
    }

    /// Returns a time at which all that it has read with locks was current, unless it has lost one.
    /// It changes nothing, so its caller may drop it.
    pub async fn find_snapshot(&self) -> Result<Timestamp, Refusal> {
        if let Some(listing) = &self.listing {
            return Ok(listing.time);
        }
        // A confirmation vouches for the locks up to the true time of its call.
        let time = self.pass_present().await?;
        if self.has_locks {
            let view = View::Locked(self.id, Lock::Shared);
            let confirmation =
                Request::Read { view, known: self.snapshot.known, reads: Vec::new() };
            self.database.map.call(confirmation).await?;
        }
        Ok(time)
    }

    /// Returns a time after all commits that were acknowledged, once that time has passed.
    pub async fn pass_present(&self) -> Result<Timestamp, Refusal> {
        let map = &self.database.map;
        let unexpected = || Refusal::Unavailable("The node has not told the time.".into());
        let Response::Now(mut earliest, time) = map.call(Request::Now).await? else {
            return Err(unexpected());
        };
        while earliest < time {
            map.sleep(Duration::from_micros(time.0 - earliest.0)).await;
            let Response::Now(later, _) = map.call(Request::Now).await? else {
                return Err(unexpected());
            };
            earliest = later;
        }
        Ok(time)
    }

    /// Returns a time that has passed, after every commit that the transaction has seen.
    pub async fn passed_time(&self) -> Result<Timestamp> {
        match self.race(self.database.map.call(Request::Now)).await?.map_err(refusal_error)? {
            Response::Now(earliest, _) => Ok(earliest),
            _ => fail!(INTERNAL, "the node has not told the time"),
        }
    }

    /// Releases the locks of a reader, which goes on at the time from [`Self::find_snapshot`].
    pub fn unlock_reads(&mut self, found: Result<Timestamp, Refusal>) {
        self.locks_until = None;
        let Ok(time) = found else { return self.give_up() };
        self.restart();
        self.mode = Mode::At(time);
        self.signal.hold(time);
        if let Some(listing) = &self.listing {
            self.snapshot = Snapshot { catalog: listing.catalog.clone(), known: time };
        }
    }

    /// Lets a transaction at READ COMMITTED forget what only its last statement has needed.
    pub fn end_statement(&mut self) {
        if self.mode != Mode::Committed || self.has_cursor {
            return;
        }
        self.has_met_own_write = false;
        self.signal.release_time();
        let Transaction { used, buffer, unguarded, .. } = self;
        used.retain(|relation| {
            let oid = relation.oid();
            buffer.may_have_writes_in(&prefix_span(&oid.to_be_bytes()))
                || unguarded.values().any(|table| *table == oid)
        });
    }

    /// Makes the transaction a writer whose reads take locks.
    fn begin_locking(&mut self) -> Result<()> {
        if matches!(self.mode, Mode::At(_)) && self.log.is_none() {
            fail!(READ_ONLY, "cannot execute this statement in a read-only transaction");
        }
        self.is_writer = true;
        self.leave_snapshot();
        if !self.has_unlocked_reads() {
            self.log = None;
        }
        Ok(())
    }

    fn leave_snapshot(&mut self) {
        let left = std::mem::replace(&mut self.mode, Mode::Locking);
        let Mode::At(time) = left else { return };
        if let Some(log) = self.log.as_mut().filter(|log| !log.is_empty()) {
            log.unlocked_at = Some(time);
        }
        // A transaction whose tables have changed keeps its catalog, and meets their fences.
        _ = self.catch_up();
    }

    /// Returns whether the reads of a log, which were at this time, have the same results now.
    pub(super) async fn repeat_with_locks(
        &mut self,
        log: ReadLog,
        time: Timestamp,
    ) -> Result<bool> {
        let size = self.page_rows();
        for (reads, pages) in log.reads.chunks(size).zip(log.pages.chunks(size)) {
            if !self.finds_again(reads.to_vec(), pages).await? {
                return Ok(false);
            }
        }
        for span in log.spans.into_values() {
            let mut rest = Some(span);
            while let Some(span) = rest {
                let scan = Scan { span, is_reversed: false, limit: PAGE_ROWS as u32, filter: None };
                let reads = vec![Read::Scan(scan)];
                let old = self.call_read(View::At(time), time, reads.clone()).await?;
                let (_, pages) = old.map_err(refusal_error)?;
                if !self.finds_again(reads, &pages).await? {
                    return Ok(false);
                }
                rest = pages[0].rest.clone();
            }
        }
        Ok(true)
    }

    async fn finds_again(&mut self, reads: Vec<Read>, pages: &[Page]) -> Result<bool> {
        let mut comparison = PageComparison::new(reads, pages);
        while !comparison.is_done() {
            let found =
                self.read_past_fences(&comparison.next_reads(), Lock::Shared.into()).await?;
            if !comparison.accept(found) {
                return Ok(false);
            }
        }
        Ok(true)
    }
}
