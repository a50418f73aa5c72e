//! Rows that move to temporary files when their statement lacks memory.
//!
//! | type | holds | serves |
//! |---|---|---|
//! | [`Spool`] | rows in the order of their arrival | WITH, cursors, windows, large changes |
//! | [`Sorter`] | sorted runs, which a [`Stream`] merges | sorts, groups, DISTINCT, sets |
//! | [`SortedTable`] | sorted rows, and the first key of each block | joins, subqueries |
//! | [`KeySet`] | keys | changes that must not affect a row twice |
//!
//! A step that would hash its rows sorts them by their keys instead, which no skew can defeat. It
//! numbers them first, and sorts its results by those numbers. So a step returns the same rows in
//! the same order, whatever its memory is.

mod key_set;
mod sorted_table;
mod sorter;
mod spool;
mod stream;

pub use key_set::KeySet;
pub use sorted_table::{Matches, SortedTable};
pub use sorter::{Sorter, check_sorted, compare};
pub use spool::Spool;
pub use stream::Stream;

use spanner_values::{Result, Row, Value};

use super::Context;
use crate::run::SessionState;
use crate::store::{Disk, Transaction};

/// A step never spills less than these parts of the memory of a statement and of a node: 16 MiB by
/// default. The other half of a statement's memory has room for 16 steps of that size.
const STATEMENT_DIVISOR: usize = 32;
const NODE_DIVISOR: usize = 256;

/// The most memory of the rows of one block, unless one row has more. That is about 500 short rows,
/// whose decoding takes longer than the call that reads them.
const MAX_BLOCK_BYTES: usize = 64 << 10;

/// The fewest blocks that fit into the memory of a step.
const MIN_BLOCKS: usize = 16;

impl Context {
    /// Returns whether a step that holds this much memory must move its rows to a file.
    #[inline]
    pub fn must_spill(&self, held: usize) -> bool {
        held > self.step_bytes() && self.lacks_memory(held)
    }

    fn lacks_memory(&self, held: usize) -> bool {
        let half = self.transaction.database.limits.statement_bytes / 2;
        (held > half.min(self.work_bytes()) || self.frame.budget.is_tight())
            && self.has_temporary_files()
    }
}

impl SessionState {
    /// Returns the memory that a step may always use.
    #[inline]
    pub fn step_bytes(&self) -> usize {
        let limits = &self.transaction.database.limits;
        let share = limits.statement_bytes / STATEMENT_DIVISOR;
        share.min(limits.node_bytes / NODE_DIVISOR).min(self.work_bytes())
    }

    pub fn has_temporary_files(&self) -> bool {
        self.transaction.database.map.temporary_files().is_some()
    }

    /// Moves the transaction's writes to a file, if they take too much memory.
    #[inline]
    pub async fn relieve_buffer(&mut self) -> Result<()> {
        let Transaction { buffer, database, .. } = &self.transaction;
        let held = buffer.budget().used;
        let is_full = held > self.spill_limit()
            || held > database.limits.node_bytes / NODE_DIVISOR && buffer.budget().is_tight();
        if is_full && self.has_temporary_files() {
            let Disk { block_bytes, limit, .. } = self.disk();
            Box::pin(self.transaction.spill_writes(block_bytes, limit)).await?;
        }
        Ok(())
    }

    /// Returns the memory above which the transaction's writes move to a file in any case.
    #[inline]
    pub(super) fn spill_limit(&self) -> usize {
        let database = &self.transaction.database;
        let usual = database.limits.statement_bytes.min(database.limits.transaction_bytes) / 2;
        database.sizes.buffer_bytes.unwrap_or(usual)
    }

    pub(super) fn disk(&self) -> Disk<'_> {
        let limit = self.settings.temporary_bytes();
        Disk { transaction: &self.transaction, block_bytes: self.block_bytes(), limit }
    }

    /// Returns the memory above which a step spills although its statement has room.
    #[inline]
    fn work_bytes(&self) -> usize {
        let forced = self.transaction.database.sizes.work_bytes;
        forced.or(self.settings.work_bytes()).unwrap_or(usize::MAX)
    }

    fn block_bytes(&self) -> usize {
        MAX_BLOCK_BYTES.min(self.step_bytes() / MIN_BLOCKS)
    }
}

/// Returns a row after some further values.
pub fn prefixed(prefix: impl IntoIterator<Item = Value>, mut row: Row) -> Row {
    row.splice(..0, prefix);
    row
}
