//! A stable sort, which becomes an external merge sort when its statement lacks memory.

use std::cmp::Ordering;
use std::ops::Range;

use spanner_values::{Result, Row, Value};

use super::{Spool, Stream};
use crate::logical::SortKey;
use crate::run::Context;
use crate::store::{PAGE_ROWS, RowFile, row_bytes};

/// The rows that are sorted without a pause.
const BURST_ROWS: usize = 8 * PAGE_ROWS;

/// The fewest runs that one merge takes, however large their rows are.
const MIN_MERGED_RUNS: usize = 2;

pub struct Sorter {
    keys: Vec<SortKey>,
    /// The rows since the last run, and their memory.
    rows: Vec<Row>,
    bytes: usize,
    file: Option<Box<RowFile>>,
    /// The blocks of each sorted run.
    runs: Vec<Range<usize>>,
}

impl Sorter {
    pub fn new(keys: Vec<SortKey>) -> Sorter {
        Sorter { keys, rows: Vec::new(), bytes: 0, file: None, runs: Vec::new() }
    }

    /// Returns one that sorts by some columns, in the order of their values.
    pub fn by_columns(columns: impl IntoIterator<Item = usize>) -> Sorter {
        Sorter::new(columns.into_iter().map(SortKey::ascending).collect())
    }

    pub fn has_spilled(&self) -> bool {
        self.file.is_some()
    }

    pub fn rows_in_memory(&self) -> usize {
        self.rows.len()
    }

    /// Makes it spill its rows, even while its statement has room for them.
    pub async fn begin_file(&mut self, context: &Context) -> Result<()> {
        self.file = Some(RowFile::create(&context.transaction).await?.into());
        Ok(())
    }

    pub async fn push(&mut self, row: Row, context: &mut Context) -> Result<()> {
        self.extend([row], context).await
    }

    pub async fn extend(
        &mut self,
        rows: impl IntoIterator<Item = Row>,
        context: &mut Context,
    ) -> Result<()> {
        let first = self.rows.len();
        self.rows.extend(rows);
        let added = self.rows[first..].iter().map(|row| row_bytes(row)).sum();
        self.bytes += added;
        // Rows that go to the file at once need no room in the statement's memory.
        let taken = context.frame.budget.take(added);
        // Larger runs would save no merge, and take the memory of the steps that follow.
        let is_due = match self.file {
            Some(_) => self.bytes > context.step_bytes() || taken.is_err(),
            None => context.must_spill(self.bytes),
        };
        if is_due { Box::pin(self.write_run(context)).await } else { taken }
    }

    /// Adds rows, and drops all but the best of those in memory. Returns the last one that stays.
    pub fn keep_best(
        &mut self,
        rows: Vec<Row>,
        count: usize,
        context: &mut Context,
    ) -> Result<Option<&Row>> {
        self.rows.extend(rows);
        self.rows.sort_by(|a, b| compare(&self.keys, a, b));
        check_sorted(&self.keys, self.rows.iter())?;
        self.rows.truncate(count);
        context.frame.budget.release(self.bytes);
        self.bytes = self.rows.iter().map(|row| row_bytes(row)).sum();
        context.frame.budget.take(self.bytes)?;
        Ok(self.rows.last())
    }

    /// Returns the rows of one that has not spilled, as they have arrived. They still count.
    pub fn into_unsorted(self) -> Vec<Row> {
        assert!(!self.has_spilled(), "All rows are in memory.");
        self.rows
    }

    /// Returns the sorted rows, so that they can be read in any order.
    pub async fn into_spool(mut self, context: &mut Context) -> Result<Spool> {
        if !self.has_spilled() {
            self.sort(context).await?;
            return Ok(Spool::of_rows(self.rows, self.bytes));
        }
        let mut stream = Box::pin(self.finish(context)).await?;
        let mut spool = Spool::default();
        spool.spill(context).await?;
        while let Some(row) = stream.next(context).await? {
            spool.extend([row], context).await?;
        }
        Ok(spool)
    }

    /// Returns the sorted rows.
    pub async fn finish(mut self, context: &mut Context) -> Result<Stream> {
        if !self.has_spilled() {
            self.sort(context).await?;
            return Ok(Stream::of_sequence(None, self.rows, self.bytes));
        }
        self.write_run(context).await?;
        let mut file = self.file.take().expect("It has spilled.");
        loop {
            let width = MIN_MERGED_RUNS.max(context.step_bytes() / file.largest_block.max(1));
            if self.runs.len() <= width {
                return Stream::of_runs(file, &self.runs, &self.keys, context);
            }
            file = self.merge_runs(file, width, context).await?;
        }
    }

    async fn sort(&mut self, context: &mut Context) -> Result<()> {
        // The last sort only merges the bursts.
        for burst in self.rows.chunks_mut(BURST_ROWS) {
            burst.sort_by(|a, b| compare(&self.keys, a, b));
            context.tick(burst.len()).await?;
        }
        self.rows.sort_by(|a, b| compare(&self.keys, a, b));
        check_sorted(&self.keys, self.rows.iter())
    }

    async fn write_run(&mut self, context: &mut Context) -> Result<()> {
        self.sort(context).await?;
        let file = match &mut self.file {
            Some(file) => file,
            none => none.insert(RowFile::create(&context.transaction).await?.into()),
        };
        self.runs.push(file.append(&self.rows, &context.disk()).await?);
        self.rows = Vec::new();
        context.frame.budget.release(std::mem::take(&mut self.bytes));
        Ok(())
    }

    /// Merges every `width` runs into one run of a new file, and returns that.
    async fn merge_runs(
        &mut self,
        mut source: Box<RowFile>,
        width: usize,
        context: &mut Context,
    ) -> Result<Box<RowFile>> {
        let mut target = RowFile::create(&context.transaction).await?;
        for runs in std::mem::take(&mut self.runs).chunks(width) {
            let first = target.block_count();
            let mut stream = Stream::of_runs(source, runs, &self.keys, context)?;
            while let rows @ [_, ..] = &next_block(&mut stream, context).await?[..] {
                target.append(rows, &context.disk()).await?;
            }
            self.runs.push(first..target.block_count());
            source = stream.into_file().expect("It has read a file.");
        }
        Ok(target.into())
    }
}

/// Returns the next rows of a stream that make one block.
pub(super) async fn next_block(stream: &mut Stream, context: &mut Context) -> Result<Vec<Row>> {
    let block_bytes = context.block_bytes();
    let mut rows = Vec::new();
    let mut bytes = 0;
    while bytes <= block_bytes
        && let Some(row) = stream.next(context).await?
    {
        bytes += row_bytes(&row);
        rows.push(row);
    }
    Ok(rows)
}

/// Fails if the keys of sorted rows have records that cannot be compared.
pub fn check_sorted<'a>(
    keys: &[SortKey],
    rows: impl Iterator<Item = &'a Row> + Clone,
) -> Result<()> {
    if !rows.clone().any(|row| keys.iter().any(|key| row[key.column].has_records())) {
        return Ok(());
    }
    rows.clone().zip(rows.skip(1)).try_for_each(|(a, b)| {
        Value::check_alike(keys.iter().map(|key| (&a[key.column], &b[key.column])))
    })
}

pub fn compare(keys: &[SortKey], a: &Row, b: &Row) -> Ordering {
    let by_key = |key: &SortKey| {
        let (a, b) = (&a[key.column], &b[key.column]);
        let is_reversed =
            if a.is_null() || b.is_null() { key.has_nulls_first } else { key.is_descending };
        if is_reversed { b.cmp(a) } else { a.cmp(b) }
    };
    keys.iter().map(by_key).find(|it| it.is_ne()).unwrap_or(Ordering::Equal)
}
