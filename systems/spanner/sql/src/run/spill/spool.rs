//! Rows in the order of their arrival, which can be read by their numbers.

use std::ops::Range;
use std::sync::Arc;

use spanner_values::{Result, Row};

use super::Stream;
use crate::run::Context;
use crate::store::{RowFile, row_bytes};

/// Its first rows may be in a file. The others are in memory, and count towards their statement.
#[derive(Default)]
pub struct Spool {
    file: Option<Box<RowFile>>,
    /// The number of rows in the file.
    spilled: usize,
    tail: Vec<Row>,
    bytes: usize,
    /// The block that was read last, after the number of its first row.
    current: Option<(usize, Arc<[Row]>)>,
}

impl Spool {
    /// Takes rows over, with the memory that is counted for them and that it is to release.
    pub fn of_rows(rows: Vec<Row>, bytes: usize) -> Spool {
        Spool { tail: rows, bytes, ..Spool::default() }
    }

    pub fn len(&self) -> usize {
        self.spilled + self.tail.len()
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns the memory that it counts.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Returns all its rows, if they are in memory.
    pub fn in_memory(&mut self) -> Option<&mut Vec<Row>> {
        if self.spilled == 0 { Some(&mut self.tail) } else { None }
    }

    pub async fn extend(
        &mut self,
        rows: impl IntoIterator<Item = Row>,
        context: &mut Context,
    ) -> Result<()> {
        let first = self.tail.len();
        self.tail.extend(rows);
        let added = self.tail[first..].iter().map(|row| row_bytes(row)).sum();
        self.bytes += added;
        // Rows that go to the file at once need no room in the statement's memory.
        let taken = context.frame.budget.take(added);
        let is_due = match self.file {
            Some(_) => self.bytes > context.block_bytes() || taken.is_err(),
            None => context.must_spill(self.bytes),
        };
        if is_due { Box::pin(self.spill(context)).await } else { taken }
    }

    /// Moves the rows that are in memory to the file.
    pub async fn spill(&mut self, context: &mut Context) -> Result<()> {
        let file = match &mut self.file {
            Some(file) => file,
            none => none.insert(RowFile::create(&context.transaction).await?.into()),
        };
        file.append(&self.tail, &context.disk()).await?;
        self.spilled = file.row_count();
        self.tail = Vec::new();
        context.frame.budget.release(std::mem::take(&mut self.bytes));
        Ok(())
    }

    /// Returns the first rows of a range of its rows: at least one, unless the range is empty.
    #[inline]
    pub async fn slice(&mut self, range: Range<usize>, context: &Context) -> Result<&[Row]> {
        if range.start >= self.spilled {
            return Ok(&self.tail[range.start - self.spilled..range.end - self.spilled]);
        }
        let has_start = |(first, rows): &(usize, Arc<[Row]>)| {
            (*first..first + rows.len()).contains(&range.start)
        };
        if !self.current.as_ref().is_some_and(has_start) {
            let file = self.file.as_ref().expect("The first rows are in the file.");
            let block = file.block_of(range.start);
            let rows = Box::pin(file.share(block, &context.transaction)).await?;
            self.current = Some((file.rows_of(block).start, rows));
        }
        let (first, rows) = self.current.as_ref().expect("The block was read.");
        Ok(&rows[range.start - first..rows.len().min(range.end - first)])
    }

    #[inline]
    pub async fn get(&mut self, number: usize, context: &Context) -> Result<&Row> {
        Ok(&self.slice(number..number + 1, context).await?[0])
    }

    pub fn into_stream(self) -> Stream {
        Stream::of_sequence(self.file, self.tail, self.bytes)
    }
}
