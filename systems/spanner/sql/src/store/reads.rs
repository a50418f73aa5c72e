//! The calls with which a transaction reads, with locks or without.

use std::future::poll_fn;
use std::task::Poll;
use std::time::Duration;

use bytes::Bytes;
use spanner_keys::{Lock, Page, Read, Refusal, Request, Response, Timestamp, View};
use spanner_values::{Result, fail};

use super::errors::{listing_conflict, refusal_error};
use super::listing::PageComparison;
use super::signal::first_of;
use super::transaction::{Mode, Transaction};
use crate::Task;
use crate::catalog::HEADER_KEY;

/// The time after which a wait for the catalog may be a deadlock: PostgreSQL's `deadlock_timeout`.
const DEADLOCK_PATIENCE: Duration = Duration::from_secs(1);

/// The state that a read sees, and the lock that it takes.
#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Access {
    /// The state that the queries of the transaction see, as its [`Mode`] says.
    Query,
    /// The state at the statement's first read of this kind.
    Statement,
    /// The latest state.
    Latest,
    /// The latest state. It fails if a commit after this time has written its keys.
    Unchanged(Timestamp),
    /// The latest state, which then stays locked.
    Locked(Lock),
    /// Like `Locked`, but a missing row is not locked.
    Present(Lock),
    /// Like `Locked`, for rows that the statement has found. At READ COMMITTED, one that has been
    /// removed since its snapshot is missing, even if a new row has its key.
    Lasting(Lock),
    /// Like `Locked`, but a read that would wait is skipped.
    Tried(Lock),
    /// Like `Tried`, but it takes no lock.
    Peeked(Lock),
}

impl Access {
    fn takes_locks(self) -> bool {
        use Access::{Lasting, Locked, Present, Tried};
        matches!(self, Locked(_) | Present(_) | Lasting(_) | Tried(_))
    }
}

impl From<Lock> for Access {
    fn from(lock: Lock) -> Access {
        Access::Locked(lock)
    }
}

impl Transaction {
    /// Reads in one call, and keeps the result in one state with all that the transaction has seen.
    pub(super) async fn read_from_map(
        &mut self,
        reads: Vec<Read>,
        access: Access,
    ) -> Result<Vec<Page>> {
        if access.takes_locks() {
            self.mark_before_explicit_lock().await?;
        }
        let access = self.resolve(access);
        // A transaction often writes just what it has read. One call then serves both purposes.
        let locks_log = self.has_unlocked_reads()
            && matches!(access, Access::Locked(_))
            && self.log.as_ref().is_some_and(|log| log.is_among(&reads));
        if self.has_unlocked_reads() && !locks_log {
            Box::pin(self.lock_reads()).await?;
        }
        let pages = self.read_past_fences(&reads, access).await?;
        self.reads += 1;
        let is_locking =
            self.mode == Mode::Locking && matches!(access, Access::Locked(_) | Access::Tried(_));
        if is_locking && self.id.is_patient() {
            // The map does not keep the reads of a patient transaction in one state.
            Box::pin(self.confirm_kept_locks()).await?;
        }
        if locks_log {
            let is_same = self.log.as_ref().is_some_and(|log| log.agrees_with(&reads, &pages));
            self.end_unlocked_reads(is_same)?;
        } else if let Some(log) = &mut self.log
            && (is_locking || access == Access::Query)
        {
            log.add(&reads, &pages, self.database.sizes.logged_bytes);
        }
        if let (Mode::Locking, Access::Statement, Some(time)) =
            (self.mode, access, self.statement_time)
        {
            self.skipping.add(&reads, &pages, time, self.database.sizes.logged_bytes);
        }
        if is_locking {
            self.skipping.note_locked_reads(&reads);
        }
        if is_locking && self.listing.is_some() {
            Box::pin(self.check_pages(PageComparison::new(reads, &pages))).await?;
        }
        Ok(pages)
    }

    /// Reads, and moves to a newer catalog if a fence asks for that.
    pub(super) async fn read_past_fences(
        &mut self,
        reads: &[Read],
        access: Access,
    ) -> Result<Vec<Page>> {
        loop {
            let latest = if let Mode::At(time) = self.mode { time } else { Timestamp(u64::MAX) };
            match self.call_read(self.view(access), self.snapshot.known, reads.to_vec()).await? {
                Ok((at, pages)) => {
                    if let Some(time) = at {
                        self.keep_time(access, time);
                    }
                    if access.takes_locks() {
                        self.log_marked_reads(reads, &pages);
                    }
                    return Ok(pages);
                }
                Err(Refusal::Fenced(time)) if self.snapshot.known < time && time <= latest => {
                    self.refresh(time).await?
                }
                Err(refusal) => return Err(refusal_error(refusal)),
            }
        }
    }

    /// Makes one call. The outer error is a cancellation, or the earlier loss of the locks.
    pub(super) async fn call_read(
        &mut self,
        view: View,
        known: Timestamp,
        reads: Vec<Read>,
    ) -> Result<Result<(Option<Timestamp>, Vec<Page>), Refusal>> {
        self.check_alive()?;
        let view = match view {
            View::Strong | View::At(_) => View::Unlocked(self.id.session, view.time()),
            _ => view,
        };
        let is_locking = view.locker().is_some();
        if is_locking {
            self.mark_before_lock().await?;
            self.has_locks = true;
        }
        let count = reads.len();
        let mut call = self.database.map.call(Request::Read { view, known, reads });
        if is_locking {
            call = self.with_lock_timeout(call);
        } else if self.has_locks && !self.id.is_patient() && known == Timestamp(u64::MAX) {
            call = Box::pin(first_of(call, Box::pin(self.wound_catalog_writer())));
        }
        let outcome = self.race(call).await;
        match outcome {
            Err(_) if is_locking && self.mode != Mode::Locking => self.withdraw().await,
            Err(_) | Ok(Err(Refusal::Aborted(_))) if is_locking => self.give_up(),
            _ => {}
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

    /// Withdraws a call after `lock_timeout`. It then fails only if it waits for a lock.
    pub(super) fn with_lock_timeout<'a, T: Send + 'a>(&'a self, call: Task<'a, T>) -> Task<'a, T> {
        let Some(limit) = self.lock_timeout else { return call };
        let timer = async move {
            let map = &self.database.map;
            map.sleep(limit).await;
            while map.call(Request::Withdraw(self.id.number)).await.is_err() {
                map.sleep(limit).await;
            }
            std::future::pending().await
        };
        Box::pin(first_of(call, Box::pin(timer)))
    }

    /// Returns the access that a query has in the transaction's mode.
    pub(super) fn resolve(&self, access: Access) -> Access {
        match (access, self.mode) {
            (Access::Query, Mode::Locking) => Access::Locked(Lock::Shared),
            (Access::Query, Mode::Committed) => Access::Statement,
            (Access::Lasting(lock), mode) if mode != Mode::Committed => Access::Locked(lock),
            _ => access,
        }
    }

    pub(super) fn view(&self, access: Access) -> View {
        match (access, self.mode) {
            (Access::Query, Mode::At(time)) => View::At(time),
            (Access::Statement, _) => self.statement_time.map_or(View::Strong, View::At),
            (Access::Query | Access::Latest, _) => View::Strong,
            (Access::Unchanged(time), _) => View::Unchanged(self.id.session, time),
            (Access::Locked(lock), _) => View::Locked(self.id, lock),
            (Access::Present(lock), _) => View::Present(self.id, lock),
            (Access::Lasting(lock), _) => match self.statement_time {
                Some(time) => View::Lasting(self.id, lock, time),
                None => View::Locked(self.id, lock),
            },
            (Access::Tried(lock), _) => View::Tried(self.id, lock),
            (Access::Peeked(lock), _) => View::Peeked(self.id, lock),
        }
    }

    /// Notes the time of a read without locks, at which the further ones of its kind follow.
    fn keep_time(&mut self, access: Access, time: Timestamp) {
        match access {
            Access::Query => self.mode = Mode::At(time),
            Access::Statement => self.statement_time = Some(time),
            _ => return,
        }
        self.signal.hold(time);
    }

    /// Tells the map that nobody waits for the read in flight. It does not wait for the response.
    async fn withdraw(&self) {
        let mut call = self.database.map.call(Request::Withdraw(self.id.number));
        _ = poll_fn(|context| Poll::Ready(call.as_mut().poll(context))).await;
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

    /// Ends a deadlock, and never returns. A read of the catalog takes no lock, so it waits even
    /// for a younger prepared change, which may wait for this transaction. A lock wounds that.
    async fn wound_catalog_writer<T>(&self) -> T {
        let map = &self.database.map;
        map.sleep(DEADLOCK_PATIENCE).await;
        let mut contender = self.helper();
        contender.has_locks = true;
        let view = View::Locked(contender.id, Lock::Shared);
        let reads = vec![Read::Get(Bytes::from_static(HEADER_KEY))];
        // The read of the catalog reports any failure.
        _ = map.call(Request::Read { view, known: Timestamp(u64::MAX), reads }).await;
        drop(contender);
        std::future::pending().await
    }
}
