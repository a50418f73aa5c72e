//! The deletion of versions that no snapshot from some time on can read.
//!
//! A write record of a primary decides the locks of its transaction, in any table. So a collection
//! first resolves all older locks. A transaction that commits at or below the time of the
//! collection had all its locks before that time was handed out, so this pass misses none of them.
//!
//! A row that loses a cell gets a mark in the same mutation. Reads and prewrites of older
//! transactions find it, and fail. That includes late copies of requests, whose write records and
//! rollback records are gone.

use alloc::vec;
use alloc::vec::Vec;

use bigtable_rows::{ByteRange, Cell, Filter, Mutation, Name, Read, Request, Row, RowMutation};
use bytes::Bytes;

use crate::adoption::Adoption;
use crate::cleanup::{Cleanup, Patience};
use crate::layout::{self, COLLECTED, DATA, LOCK, LockedCell, MARK, ROLLBACK, WRITE, Write};
use crate::limits::PAGE_ROWS;
use crate::tables::TableListing;
use crate::task::finish;
use crate::unfinished::UnfinishedRuns;
use crate::{Context, Error, Mutant, Operation, Purpose, Replies, Step, Task, Timestamp};

/// The columns of one request. Each takes two mutations with a name of 2 KiB, so 4 MiB at most.
const COLUMNS_PER_REQUEST: usize = 1_000;

/// Deletes, in all tables, the versions that no snapshot from some time on reads.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Collection {
    before: Timestamp,
    tables: Vec<Name>,
    /// The number of finished passes over tables. Each table has one for locks, and after all of
    /// those one for versions.
    passes: usize,
    /// The row at which this pass goes on, unless it has read the last one.
    resume: Option<Bytes>,
    phase: Phase,
    collected: Collected,
}

/// What a collection has done.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub struct Collected {
    /// The locks that it has resolved, or waited for.
    pub locks: u64,
    /// The rows in which it has deleted cells.
    pub rows: u64,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
enum Phase {
    Listing(TableListing),
    Adopting(Adoption),
    FindingLocks(LockListing),
    Cleaning(Cleanup),
    /// All older locks are resolved, and no version is deleted yet.
    Advancing(UnfinishedRuns),
    FindingVersions,
    /// These requests are not sent yet.
    Deleting(Vec<Operation>),
}

/// Reads one page of the locks of a table. Returns them, and the row at which the next begins.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct LockListing {
    table: Name,
    /// The read, until it is sent.
    read: Option<Operation>,
}

impl LockListing {
    /// Returns the task for the rows from `first` on, and transactions that began before a time.
    pub fn new(table: Name, first: Bytes, before: Timestamp) -> LockListing {
        let filter = Filter::Chain(vec![Filter::family(LOCK), Filter::TimeRange(before.earlier())]);
        LockListing { read: Some(Purpose::ListLocks.read(page_of(&table, first, filter))), table }
    }
}

impl Task for LockListing {
    type Output = (Vec<LockedCell>, Option<Bytes>);

    fn step(&mut self, mut replies: Replies, _: Context) -> Result<Step<Self::Output>, Error> {
        if let Some(read) = self.read.take() {
            return Ok(Step::call(read));
        }
        let page = replies.page(PAGE_ROWS)?;
        Ok(Step::Done((LockedCell::all(&self.table, &page.rows)?, page.resume)))
    }
}

impl Collection {
    /// Returns the task for a timestamp that the oracle has handed out.
    pub fn new(before: Timestamp) -> Collection {
        let (tables, resume, collected) = (Vec::new(), Some(Bytes::new()), Collected::default());
        let phase = Phase::Listing(TableListing::default());
        Collection { before, tables, passes: 0, resume, phase, collected }
    }

    /// Returns what the task has done so far.
    pub fn progress(&self) -> Collected {
        self.collected
    }

    fn table(&self) -> &Name {
        &self.tables[self.passes % self.tables.len()]
    }

    fn read_next_page(&mut self, context: Context) -> Result<Step<Collected>, Error> {
        let begins_pass = self.resume.as_ref().is_none_or(Bytes::is_empty);
        self.passes += usize::from(self.resume.is_none());
        let first = self.resume.take().unwrap_or_default();
        if self.passes >= 2 * self.tables.len() {
            return Ok(Step::Done(self.collected));
        }
        self.phase = if begins_pass && self.passes < self.tables.len() {
            Phase::Adopting(Adoption::new(self.table().clone()))
        } else if begins_pass && self.passes == self.tables.len() {
            Phase::Advancing(UnfinishedRuns::new())
        } else {
            return self.read_page(first, context);
        };
        self.step(Replies::default(), context)
    }

    fn read_page(&mut self, first: Bytes, context: Context) -> Result<Step<Collected>, Error> {
        if self.passes < self.tables.len() {
            let listing = LockListing::new(self.table().clone(), first, self.before);
            self.phase = Phase::FindingLocks(listing);
            return self.step(Replies::default(), context);
        }
        let filter = Filter::Chain(vec![
            Filter::Interleave([WRITE, ROLLBACK].map(Filter::family).into()),
            Filter::TimeRange(self.before.next().earlier()),
            Filter::CellsPerColumnLimit(2),
        ]);
        self.phase = Phase::FindingVersions;
        let read = page_of(self.table(), first, filter);
        Ok(Step::call(Purpose::ListVersions.read(read).at(self.before)))
    }

    /// Returns the requests that collect some rows. They need no condition, because a version that
    /// is garbage stays so.
    fn delete(&mut self, rows: &[Row], context: Context) -> Result<Vec<Operation>, Error> {
        let mark = [
            Mutation::delete(COLLECTED, MARK, self.before.earlier()),
            Mutation::set(COLLECTED, MARK, self.before.micros(), Bytes::new()),
        ];
        let mark = if context.has(Mutant::CollectsSilently) { &[][..] } else { &mark };
        let max_columns = context.batch(COLUMNS_PER_REQUEST);
        let (mut batches, mut columns) = (Vec::<Vec<RowMutation>>::new(), max_columns);
        for row in rows {
            let garbage = garbage(row, self.before)?;
            self.collected.rows += u64::from(!garbage.is_empty());
            for part in garbage.chunks(max_columns) {
                columns += part.len();
                if columns > max_columns {
                    batches.push(Vec::new());
                    columns = part.len();
                }
                let mutations = part.iter().flatten().chain(mark).cloned().collect();
                let last = batches.len() - 1;
                batches[last].push(RowMutation { key: row.key.clone(), mutations });
            }
        }
        let request = |entries| Request::MutateRows { table: self.table().clone(), entries };
        let operation = |entries| Purpose::Collect.send(request(entries)).at(self.before);
        Ok(batches.into_iter().map(operation).collect())
    }
}

impl Task for Collection {
    type Output = Collected;

    fn step(&mut self, mut replies: Replies, context: Context) -> Result<Step<Collected>, Error> {
        match &mut self.phase {
            Phase::Listing(listing) => {
                self.tables = finish!(listing, replies, context)?.transactional;
                if context.has(Mutant::CollectsPastLocks) {
                    self.passes = self.tables.len();
                }
            }
            Phase::Adopting(adoption) => {
                finish!(adoption, replies, context)?;
                return self.read_page(Bytes::new(), context);
            }
            Phase::Advancing(runs) => {
                finish!(runs, replies, context)?;
                return self.read_page(Bytes::new(), context);
            }
            Phase::FindingLocks(listing) => {
                let (locks, resume) = finish!(listing, replies, context)?;
                self.resume = resume;
                self.collected.locks += locks.len() as u64;
                self.phase = Phase::Cleaning(Cleanup::new(locks, Patience::Wait));
                return self.step(Replies::default(), context);
            }
            Phase::Cleaning(cleanup) => {
                let are_gone = finish!(cleanup, replies, context)?;
                assert!(are_gone, "No version is deleted before all older locks are resolved.");
            }
            Phase::FindingVersions => {
                let page = replies.page(PAGE_ROWS)?;
                self.resume = page.resume;
                self.phase = Phase::Deleting(self.delete(&page.rows, context)?);
                return self.step(Replies::default(), context);
            }
            Phase::Deleting(unsent) => {
                replies.check()?;
                if let Some(operation) = unsent.pop() {
                    return Ok(Step::call(operation));
                }
            }
        }
        self.read_next_page(context)
    }
}

fn page_of(table: &Name, start: Bytes, filter: Filter) -> Read {
    Read { filter, limit: PAGE_ROWS, ..Read::new(table.clone(), ByteRange { start, end: None }) }
}

/// Returns the deletions for each column of a row, given its newest records up to a time.
fn garbage(row: &Row, before: Timestamp) -> Result<Vec<Vec<Mutation>>, Error> {
    let mut columns = Vec::new();
    for versions in row.cells.chunk_by(Cell::has_column_of) {
        let newest = &versions[0];
        let delete = |family, end: Timestamp| {
            Mutation::delete(family, newest.qualifier.clone(), end.earlier())
        };
        if *newest.family == *ROLLBACK {
            columns.push(vec![delete(ROLLBACK, before)]);
            continue;
        }
        let (write, commit) = (Write::decode(&newest.value)?, Timestamp::of(newest));
        if commit <= write.start {
            return Err(layout::foreign_cell());
        }
        if write.is_deletion || versions.len() > 1 {
            let first_kept = if write.is_deletion { commit.next() } else { commit };
            // A transaction that still runs has no value below this start: it would conflict.
            columns.push(vec![delete(WRITE, first_kept), delete(DATA, write.start)]);
        }
    }
    Ok(columns)
}
