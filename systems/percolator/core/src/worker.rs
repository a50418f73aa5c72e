//! How a worker finds notifications, and runs an observer for each (Peng and Dabek 2010, §2.4).
//!
//! **At most one run commits for each change.** Its transaction writes an acknowledgement, which
//! names the version that it has seen. A concurrent run conflicts with it, and a later one finds
//! nothing to do.
//!
//! **No change is missed.** A worker clears only notifications whose commit timestamps are at or
//! below its snapshot. Their transactions held their locks before that snapshot began, so the
//! worker has seen their outcome.
//!
//! Leases only keep workers from doing the same work. Neither guarantee depends on them.

use alloc::vec;
use alloc::vec::Vec;

use bigtable_rows::{ByteRange, Filter, Mutation, Read, TimeRange};
use bytes::Bytes;

use crate::commit::Commit;
use crate::observer::{COLUMN, LEASE, NOTIFY, Observer, TABLE, prefix};
use crate::read::{Entry, Reading};
use crate::task::finish;
use crate::transaction::Transaction;
use crate::{
    Call, Context, Error, Mutant, Operation, Purpose, Replies, Step, Task, Timestamp, layout,
};

/// The notifications that one search returns at most.
const SEARCH_ROWS: u64 = 128;

/// Returns some rows with notifications that no worker has leased. It returns none only if there
/// are none. Workers start at random places, so that they rarely meet.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Search {
    prefix: Bytes,
    /// The hash at which this worker starts.
    place: u16,
    /// The first notifications of all, once they have shown that there are many.
    first: Option<Vec<Bytes>>,
    has_begun: bool,
}

/// Handles one notification up to the call of the observer.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Observation {
    observer: Observer,
    row: Bytes,
    phase: Phase,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
enum Phase {
    Idle,
    Claiming,
    Reading(Timestamp, Reading),
    Dismissing(Completion),
}

/// The result of an [`Observation`].
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Finding {
    /// Another worker has the notification, or has cleared it.
    Taken,
    /// The observer has already handled the cell's version, and the notification is cleared.
    Unchanged,
    /// The observer must run in this transaction. Pass both to [`Completion::new`] afterwards.
    Changed(Change, Transaction),
}

/// A change to an observed cell. It stands for all changes since the observer's last run.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Change {
    /// The row key.
    pub row: Bytes,
    /// The new value, or none if the cell was deleted.
    pub value: Option<Bytes>,
    /// The time of that value's commit.
    pub commit: Option<Timestamp>,
}

/// Commits the transaction of an observer, and clears its notification.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Completion {
    key: Bytes,
    snapshot: Timestamp,
    commit: Commit,
    /// Whether the notification was cleared together with the commit of the secondaries.
    has_cleared: bool,
    result: Option<Result<Timestamp, Error>>,
}

impl Search {
    /// Returns the task for an observer. `place` is a random number.
    pub fn new(observer: &Observer, place: u16) -> Search {
        Search { prefix: prefix(&observer.name), place, first: None, has_begun: false }
    }

    fn read(&self, start: Bytes, context: Context) -> Step<Vec<Bytes>> {
        let rows = ByteRange { start, ..ByteRange::prefix(&self.prefix) };
        let read = Read { filter: unleased(context), limit: SEARCH_ROWS, ..Read::new(TABLE, rows) };
        Step::call(Purpose::Search.read(read))
    }

    /// Returns the observed rows of some notifications, from this worker's place on.
    fn rows(&self, mut keys: Vec<Bytes>, own: &Bytes) -> Step<Vec<Bytes>> {
        let earlier = keys.partition_point(|key| key < own);
        keys.rotate_left(earlier);
        keys.retain(|key| key.len() > own.len());
        Step::Done(keys.iter().map(|key| key.slice(own.len()..)).collect())
    }
}

impl Task for Search {
    type Output = Vec<Bytes>;

    fn step(&mut self, mut replies: Replies, context: Context) -> Result<Step<Vec<Bytes>>, Error> {
        if !core::mem::replace(&mut self.has_begun, true) {
            return Ok(self.read(self.prefix.clone(), context));
        }
        let own = Bytes::from([&self.prefix[..], &self.place.to_be_bytes()].concat());
        let page = replies.page(SEARCH_ROWS)?;
        let keys = Vec::from_iter(page.rows.into_iter().map(|row| row.key));
        let resume = page.resume.filter(|key| key.starts_with(&self.prefix));
        Ok(match (self.first.take(), resume) {
            (Some(first), _) => self.rows(if keys.is_empty() { first } else { keys }, &own),
            (None, None) => self.rows(keys, &own),
            (None, Some(resume)) if keys.is_empty() => self.read(resume, context),
            (None, Some(_)) => {
                self.first = Some(keys);
                self.read(own, context)
            }
        })
    }
}

impl Observation {
    /// Returns the task for a row that a [`Search`] has returned.
    pub fn new(observer: Observer, row: Bytes) -> Observation {
        Observation { observer, row, phase: Phase::Idle }
    }

    fn claim(&self, context: Context) -> Operation {
        let end = Timestamp(context.now.saturating_add(context.lease));
        let lease = vec![release(), Mutation::set(LEASE, COLUMN, end.micros(), Bytes::new())];
        let key = self.observer.notification_key(&self.row);
        Purpose::Claim.mutate_if((&TABLE.into(), &key), unleased(context), lease)
    }

    fn compare(
        &mut self,
        snapshot: Timestamp,
        cells: &[Entry],
        context: Context,
    ) -> Option<Finding> {
        let acknowledgement = self.observer.acknowledgement(&self.row);
        let find = |column: &Bytes| cells.iter().find(|cell| cell.column == column);
        let (cell, handled) = (find(&self.observer.column), find(&acknowledgement.column));
        let commit = cell.and_then(|cell| cell.commit);
        let version = commit.map(|commit| layout::encode(&commit));
        let is_changed = version.as_ref() != handled.map(|handled| &handled.value);
        // A cell that is absent now may have had a value for which a slower run has not committed
        // yet. That run must fail, because no notification would be left to undo its work.
        let must_fence = version.is_none();
        let mut transaction = Transaction::new(snapshot);
        if (is_changed || must_fence) && !context.has(Mutant::SkipsAcknowledgement) {
            transaction.writes.insert(acknowledgement, version);
        }
        let value = cell.map(|cell| cell.value.clone());
        let change = Change { row: self.row.clone(), value, commit };
        if is_changed {
            return Some(Finding::Changed(change, transaction));
        }
        self.phase = Phase::Dismissing(Completion::new(&self.observer, &change, transaction));
        None
    }
}

impl Task for Observation {
    type Output = Finding;

    fn step(&mut self, mut replies: Replies, context: Context) -> Result<Step<Finding>, Error> {
        match &mut self.phase {
            // Both requests are durable, so a run waits for one sync instead of two.
            Phase::Idle => {
                self.phase = Phase::Claiming;
                let claim = (context.lease > 0).then(|| self.claim(context).into());
                Ok(Step::Calls(claim.into_iter().chain([Call::Timestamp]).collect()))
            }
            Phase::Claiming => {
                if context.lease > 0 && !replies.has_matched()? {
                    return Ok(Step::Done(Finding::Taken));
                }
                let snapshot = replies.grant()?.timestamp;
                let query = self.observer.query(ByteRange::single(&self.row));
                self.phase = Phase::Reading(snapshot, Reading::new(query, snapshot));
                self.step(Replies::default(), context)
            }
            Phase::Reading(snapshot, reading) => {
                let (snapshot, page) = (*snapshot, finish!(reading, replies, context)?);
                match self.compare(snapshot, &page.cells, context) {
                    Some(finding) => Ok(Step::Done(finding)),
                    None => self.step(Replies::default(), context),
                }
            }
            Phase::Dismissing(completion) => {
                finish!(completion, replies, context).map(|_| Step::Done(Finding::Unchanged))
            }
        }
    }
}

impl Completion {
    /// Returns the task for a transaction in which the observer has handled a change.
    pub fn new(observer: &Observer, change: &Change, transaction: Transaction) -> Completion {
        let (key, snapshot) = (observer.notification_key(&change.row), transaction.start());
        Completion {
            key,
            snapshot,
            // A copy of the observed table could bring a primary lock back after its commit.
            commit: Commit::with_primary_outside(&observer.table, transaction),
            has_cleared: false,
            result: None,
        }
    }

    /// Returns the request that ends the lease, and deletes the notifications that were handled.
    fn clear(&self, has_committed: bool, context: Context) -> Call {
        let handled = match context.has(Mutant::ClearsNewNotifications) {
            true => TimeRange::default(),
            false => self.snapshot.next().earlier(),
        };
        let cleared = has_committed.then(|| Mutation::delete(NOTIFY, COLUMN, handled));
        let mutations = cleared.into_iter().chain([release()]).collect();
        Purpose::Clear.mutate(TABLE, &self.key, mutations).at(self.snapshot).into()
    }
}

impl Task for Completion {
    type Output = Timestamp;

    fn step(&mut self, replies: Replies, context: Context) -> Result<Step<Timestamp>, Error> {
        // If the clearing has failed, the next worker finds the acknowledgement, and clears again.
        if let Some(result) = self.result.take() {
            return result.map(Step::Done);
        }
        let result = match self.commit.step(replies, context) {
            Ok(Step::Calls(mut calls)) if self.commit.is_finishing() && !self.has_cleared => {
                self.has_cleared = true;
                calls.push(self.clear(true, context));
                return Ok(Step::Calls(calls));
            }
            Ok(Step::Done(commit)) if !self.has_cleared => Ok(commit),
            Err(error) if error.is_retryable() => Err(error),
            // After any other error the lease stays, so that the next attempt waits for its end.
            step => return step,
        };
        let clear = self.clear(result.is_ok(), context);
        self.result = Some(result);
        Ok(Step::call(clear))
    }
}

fn release() -> Mutation {
    Mutation::delete(LEASE, COLUMN, TimeRange::default())
}

/// Returns the filter that passes a notification without a lease. It ignores a lease that ends
/// after more than twice the usual time, which comes from a clock that is far ahead.
fn unleased(context: Context) -> Filter {
    let notification = Filter::column(NOTIFY, COLUMN);
    if context.lease == 0 {
        return notification;
    }
    let latest = context.now.saturating_add(context.lease.saturating_mul(2));
    let running = TimeRange::new(Timestamp(context.now).micros(), Timestamp(latest).micros());
    Filter::condition(layout::versions(LEASE, COLUMN, running), Filter::BlockAll, notification)
}
