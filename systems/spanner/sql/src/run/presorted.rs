//! Sorts or groups presorted rows, one *chunk* at a time.
//!
//! A chunk has at least as many rows as the reader wants, and ends where the presorted keys change.
//! The sort or the grouping takes the end of a chunk for the end of its input, so it spills a large
//! chunk as it would a large table.

use std::collections::VecDeque;

use spanner_values::{Expr, Result, Row};

use super::{Context, Operator};
use crate::plan::Plan;

/// The further rows that each read asks for, so that it usually finds the end of its chunk.
const LOOKAHEAD_ROWS: usize = 4;

#[derive(Default)]
pub struct Chunks {
    /// The rows that it has read, and that belong to no chunk yet.
    ahead: VecDeque<Row>,
    /// The rows of the current chunk so far, and the fewest that it must have.
    rows: usize,
    min_rows: usize,
    /// Once the chunk has those, the keys of its last row.
    last_keys: Row,
    is_input_done: bool,
}

impl Operator {
    /// Returns whether it begins again after the rows that it has computed.
    pub(super) fn reads_chunks(&self) -> bool {
        self.plan.has_presorted_input()
    }

    /// Sorts or groups the next chunk.
    pub(super) async fn next_chunk(
        &mut self,
        plan: &Plan,
        context: &mut Context,
        want: usize,
    ) -> Result<()> {
        context.frame.budget.release(std::mem::take(&mut self.output_bytes));
        let input = &mut self.inputs[0];
        let chunks = input.chunks.get_or_insert_default();
        if chunks.is_input_done {
            self.is_done = true;
            return Ok(());
        }
        chunks.rows = 0;
        chunks.min_rows = want;
        input.is_done = false;
        match plan {
            Plan::Sort(_, keys, kept) => self.sort(keys, kept, context).await?,
            Plan::Group(_, grouping, width) => self.group(grouping, *width, context).await?,
            _ => unreachable!("Only a sort or a grouping has a presorted input."),
        }
        self.is_done = false;
        Ok(())
    }

    /// Passes on rows of the current chunk, and is done at its end.
    pub(super) async fn presorted(&mut self, keys: &[Expr], context: &mut Context) -> Result<()> {
        let chunks = self.chunks.as_mut().expect("Its reader has begun a chunk.");
        if chunks.ahead.is_empty() {
            let want = chunks.min_rows.abs_diff(chunks.rows) + LOOKAHEAD_ROWS;
            chunks.ahead = self.inputs[0].next(context, want).await?.into();
            chunks.is_input_done = chunks.ahead.is_empty();
            self.is_done = chunks.is_input_done;
        }
        while let Some(row) = chunks.ahead.front() {
            if chunks.rows + 1 == chunks.min_rows {
                chunks.last_keys = context.evaluate(keys, row).await?;
            } else if chunks.rows >= chunks.min_rows
                && context.evaluate(keys, row).await? != chunks.last_keys
            {
                self.is_done = true;
                break;
            }
            chunks.rows += 1;
            self.output.extend(chunks.ahead.pop_front());
        }
        Ok(())
    }
}
