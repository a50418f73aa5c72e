//! Reads of a snapshot (Peng and Dabek 2010, figure 6, `Get`).
//!
//! A transaction takes its commit timestamp after it has locked all its cells. So a commit at or
//! below a snapshot has left a lock or a write record in each of them before the snapshot began.

use alloc::boxed::Box;
use alloc::vec;
use alloc::vec::Vec;

use bigtable_rows::{ByteRange, Cell, Filter, Name, Page, Read, Row};
use bytes::Bytes;

use crate::cleanup::{Cleanup, Patience};
use crate::layout::{self, COLLECTED, DATA, LOCK, LockedCell, WRITE, Write};
use crate::restored::OracleCheck;
use crate::task::finish;
use crate::{Address, Context, Error, Mutant, Purpose, Replies, Step, Task, Timestamp, limits};

/// Some cells of a table.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Query {
    /// The table.
    pub table: Name,
    /// The row keys.
    pub rows: ByteRange,
    /// The most rows that one page looks at, from 1 to [`limits::PAGE_ROWS`].
    pub page_rows: u64,
    columns: Vec<ByteRange>,
}

/// A cell with its value in a snapshot.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Entry {
    /// The row key.
    pub row: Bytes,
    /// The column.
    pub column: Bytes,
    /// The value.
    pub value: Bytes,
    /// The time of the value's commit, or none if the reading transaction has written it.
    pub commit: Option<Timestamp>,
}

/// The first cells of a query. There can be none although more follow.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Entries {
    /// The cells of whole rows, sorted by row and column.
    pub cells: Vec<Entry>,
    /// The query for the remaining rows, if there can be any.
    pub rest: Option<Query>,
}

/// Reads one page of a query. It waits for the locks that are older than its snapshot.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Reading {
    query: Query,
    snapshot: Timestamp,
    /// The versions of each column to fetch. The newest value below the snapshot is usually the
    /// right one. Otherwise its writer has committed after the snapshot. The writers of a cell do
    /// not overlap, so only one can do that, and two versions are always enough.
    versions: u32,
    phase: Phase,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
enum Phase {
    Idle,
    Fetching,
    /// This page has cells after the snapshot.
    Comparing(Box<Page>, OracleCheck),
    Cleaning(Cleanup),
}

impl Query {
    /// Returns the query for all columns of some rows.
    pub fn rows(table: &str, rows: ByteRange) -> Query {
        // Names that begin with a zero byte are not the application's.
        let columns = vec![ByteRange { start: Bytes::from_static(&[1]), end: None }];
        Query { table: table.into(), rows, page_rows: limits::PAGE_ROWS, columns }
    }

    /// Returns the query for one cell.
    pub fn cell(address: &Address) -> Result<Query, Error> {
        address.check()?;
        Query::rows(&address.table, ByteRange::single(&address.row)).column(&address.column)
    }

    /// Restricts the query to one column.
    pub fn column(self, column: &[u8]) -> Result<Query, Error> {
        layout::check_column(column)?;
        Ok(self.columns(&[column]))
    }

    pub(crate) fn columns(self, columns: &[&[u8]]) -> Query {
        Query { columns: columns.iter().map(|column| ByteRange::single(column)).collect(), ..self }
    }

    pub(crate) fn has_column(&self, column: &[u8]) -> bool {
        self.columns.iter().any(|columns| columns.contains(column))
    }
}

impl Reading {
    /// Returns the task that reads at a timestamp from the oracle.
    pub fn new(mut query: Query, snapshot: Timestamp) -> Reading {
        query.page_rows = query.page_rows.clamp(1, limits::PAGE_ROWS);
        Reading { query, snapshot, versions: 1, phase: Phase::Idle }
    }

    fn fetch(&mut self) -> Step<Entries> {
        let Query { table, rows, page_rows, columns } = &self.query;
        let in_families = |columns: &ByteRange| {
            [DATA, LOCK, WRITE].map(|family| Filter::ColumnRange(family.into(), columns.clone()))
        };
        let visible = Filter::Chain(vec![
            Filter::TimeRange(self.snapshot.next().earlier()),
            Filter::CellsPerColumnLimit(self.versions),
        ]);
        let later = Filter::Chain(vec![
            Filter::TimeRange(self.snapshot.later()),
            Filter::CellsPerColumnLimit(1),
            Filter::Interleave([LOCK, WRITE].map(Filter::family).into()),
        ]);
        let cells = Filter::Chain(vec![
            Filter::Interleave(columns.iter().flat_map(in_families).collect()),
            Filter::Interleave(vec![visible, later]),
        ]);
        let filter = Filter::Interleave(vec![cells, layout::collected_since(self.snapshot)]);
        self.phase = Phase::Fetching;
        let read = Read { filter, limit: *page_rows, ..Read::new(table.clone(), rows.clone()) };
        Step::call(Purpose::Read.read(read).at(self.snapshot))
    }

    fn receive(&mut self, mut replies: Replies, context: Context) -> Result<Step<Entries>, Error> {
        let page = replies.page(self.query.page_rows)?;
        let Some(check) = OracleCheck::of(&page.rows, self.snapshot) else {
            return self.interpret(page, context);
        };
        self.phase = Phase::Comparing(Box::new(page), check.with_stamp_of(&self.query.table));
        self.step(Replies::default(), context)
    }

    fn interpret(&mut self, mut page: Page, context: Context) -> Result<Step<Entries>, Error> {
        if page.rows.iter().any(|row| !layout::family(row, COLLECTED).is_empty()) {
            return Err(Error::TooOld);
        }
        for row in &mut page.rows {
            row.cells.retain(|cell| Timestamp::of(cell) <= self.snapshot);
        }
        let locks = LockedCell::all(&self.query.table, &page.rows)?;
        if !locks.is_empty() && !context.has(Mutant::IgnoresLocks) {
            self.phase = Phase::Cleaning(Cleanup::new(locks, Patience::Wait));
            return self.step(Replies::default(), context);
        }
        let mut cells = Vec::new();
        for row in &page.rows {
            if !append_values(row, &mut cells)? {
                if self.versions > 1 {
                    return Err(layout::foreign_cell());
                }
                self.versions = 2;
                return Ok(self.fetch());
            }
        }
        let rows = page.resume.map(|start| ByteRange { start, end: self.query.rows.end.clone() });
        let rest =
            rows.filter(|it| !it.is_empty()).map(|rows| Query { rows, ..self.query.clone() });
        Ok(Step::Done(Entries { cells, rest }))
    }
}

impl Task for Reading {
    type Output = Entries;

    fn step(&mut self, replies: Replies, context: Context) -> Result<Step<Entries>, Error> {
        match &mut self.phase {
            Phase::Idle if self.query.rows.is_empty() => return Ok(Step::Done(Entries::default())),
            Phase::Idle => limits::check_table(&self.query.table)?,
            Phase::Fetching => return self.receive(replies, context),
            Phase::Comparing(page, check) => {
                finish!(check, replies, context)?;
                let page = core::mem::take(&mut **page);
                return self.interpret(page, context);
            }
            Phase::Cleaning(cleanup) => _ = finish!(cleanup, replies, context)?,
        }
        Ok(self.fetch())
    }
}

/// Appends the values to which the newest write records of a row point. Returns whether the row
/// has all of them.
fn append_values(row: &Row, cells: &mut Vec<Entry>) -> Result<bool, Error> {
    for versions in layout::family(row, WRITE).chunk_by(Cell::has_column_of) {
        let (record, write) = (&versions[0], Write::decode(&versions[0].value)?);
        if write.is_deletion {
            continue;
        }
        let values = row.column(DATA, &record.qualifier);
        let Some(cell) = values.iter().find(|cell| Timestamp::of(cell) == write.start) else {
            return Ok(false);
        };
        let (column, value) = (cell.qualifier.clone(), cell.value.clone());
        let commit = Some(Timestamp::of(record));
        cells.push(Entry { row: row.key.clone(), column, value, commit });
    }
    Ok(true)
}
