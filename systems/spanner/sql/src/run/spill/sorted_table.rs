//! Rows in a file, which are found by their first columns.
//!
//! A search reads one block. So searches in the order of their keys read each block once.

use std::sync::Arc;

use spanner_values::{Result, Row, Value};

use super::Stream;
use super::sorter::next_block;
use crate::run::Context;
use crate::store::{RowFile, row_bytes};

pub struct SortedTable {
    file: RowFile,
    /// The key of the last row of each block.
    last_keys: Vec<Row>,
    /// The memory of those, which counts towards its statement.
    pub bytes: usize,
}

/// The rows with one key that are not yet returned.
pub struct Matches {
    table: Arc<SortedTable>,
    key: Row,
    rows: Arc<[Row]>,
    /// The next row within those, and the block after them.
    place: usize,
    next_block: usize,
}

impl SortedTable {
    /// Writes rows that are sorted by this many first columns.
    pub async fn write(
        mut rows: Stream,
        key_columns: usize,
        context: &mut Context,
    ) -> Result<SortedTable> {
        let file = RowFile::create(&context.transaction).await?;
        let mut table = SortedTable { file, last_keys: Vec::new(), bytes: 0 };
        while let block @ [.., last] = &next_block(&mut rows, context).await?[..] {
            let blocks = table.file.append(block, &context.disk()).await?;
            assert_eq!(blocks.len(), 1, "A stream and a file cut their blocks alike.");
            let key = &last[..key_columns];
            table.bytes += row_bytes(key);
            context.frame.budget.take_row(key)?;
            table.last_keys.push(key.to_vec());
        }
        Ok(table)
    }

    pub fn row_count(&self) -> usize {
        self.file.row_count()
    }

    pub fn block_count(&self) -> usize {
        self.file.block_count()
    }

    pub async fn block(&self, number: usize, context: &Context) -> Result<Arc<[Row]>> {
        self.file.share(number, &context.transaction).await
    }

    /// Returns the rows with a key. A key with NULL equals none.
    pub async fn find(self: &Arc<Self>, key: &[Value], context: &Context) -> Result<Matches> {
        let end = self.block_count();
        let table = self.clone();
        let mut matches =
            Matches { table, key: key.to_vec(), rows: Arc::default(), place: 0, next_block: end };
        if end == 0 || key.iter().any(Value::is_null) {
            return Ok(matches);
        }
        let block = self.last_keys.partition_point(|last| last[..] < *key).min(end - 1);
        matches.rows = self.block(block, context).await?;
        matches.place = matches.rows.partition_point(|row| row[..key.len()] < *key);
        matches.next_block = block + 1;
        if key.iter().any(Value::has_records) {
            for row in matches.rows.iter().skip(matches.place.saturating_sub(1)).take(2) {
                Value::check_alike(row.iter().zip(key))?;
            }
        }
        Ok(matches)
    }
}

impl Matches {
    /// Returns the columns after the key of the next row.
    pub async fn next(&mut self, context: &mut Context) -> Result<Option<&[Value]>> {
        context.tick(1).await?;
        if self.place == self.rows.len() && self.next_block < self.table.block_count() {
            self.rows = self.table.block(self.next_block, context).await?;
            self.place = 0;
            self.next_block += 1;
        }
        let found = self.rows.get(self.place).and_then(|row| row.strip_prefix(&self.key[..]));
        self.place += usize::from(found.is_some());
        Ok(found)
    }
}
