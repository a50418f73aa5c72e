//! A hash join whose right side has moved to a file.
//!
//! It sorts the left rows by their keys, so it passes through that file once. A join without keys
//! reads the file for each left row, and returns its pairs as it finds them.

use std::sync::Arc;

use spanner_syntax::ast::JoinKind;
use spanner_values::{Result, Row, Value};

use super::hash_table::copy_spilled_row;
use super::spill::{Matches, SortedTable, Sorter, Stream, prefixed};
use super::{Context, Operator, null_row};
use crate::plan::{HashSide, Join};

pub struct MergeJoin {
    table: Arc<SortedTable>,
    current: Option<LeftRow>,
    /// In a full join, whether each row of the table has found a partner.
    is_matched: Vec<bool>,
}

/// A left row, and the right ones that it has yet to meet.
struct LeftRow {
    row: Row,
    matches: Matches,
    is_matched: bool,
}

impl MergeJoin {
    pub fn new(join: &Join, table: Arc<SortedTable>, context: &mut Context) -> Result<MergeJoin> {
        let marks = if join.kind == JoinKind::Full { table.row_count() } else { 0 };
        context.frame.budget.take(marks)?;
        Ok(MergeJoin { table, current: None, is_matched: vec![false; marks] })
    }

    async fn begin_row(&mut self, key: &[Value], row: Row, context: &Context) -> Result<()> {
        let matches = self.table.find(key, context).await?;
        self.current = Some(LeftRow { row, matches, is_matched: false });
        Ok(())
    }

    /// Returns the next result for the current left row.
    async fn next_pair(
        &mut self,
        (join, side): (&Join, &HashSide),
        context: &mut Context,
    ) -> Result<Option<Row>> {
        let Some(left) = &mut self.current else { return Ok(None) };
        while let Some(right) = left.matches.next(context).await? {
            let index = copy_spilled_row(side, right, &mut left.row);
            if context.passes(&side.predicates, &left.row).await?
                && context.passes(join.condition.as_slice(), &left.row).await?
            {
                if let Some(is_matched) = self.is_matched.get_mut(index) {
                    *is_matched = true;
                }
                left.is_matched = true;
                return Ok(Some(left.row.clone()));
            }
        }
        match self.current.take() {
            Some(LeftRow { mut row, is_matched: false, .. }) if join.kind != JoinKind::Inner => {
                join.columns.iter().for_each(|column| row[*column] = Value::Null);
                Ok(Some(row))
            }
            _ => Ok(None),
        }
    }
}

impl Operator {
    pub(super) async fn merge_join(
        &mut self,
        (join, side): (&Join, &HashSide),
        state: &mut MergeJoin,
        context: &mut Context,
        want: usize,
    ) -> Result<()> {
        let mut results = Sorter::by_columns([0]);
        if side.keys.is_empty() {
            loop {
                while let Some(row) = state.next_pair((join, side), context).await? {
                    self.output.push_back(row);
                    if self.output.len() >= want {
                        return Ok(());
                    }
                }
                let Some(row) = self.inputs[0].next(context, 1).await?.pop() else { break };
                state.begin_row(&[], row, context).await?;
            }
        } else {
            let mut left = self.sorted_by_key(side, context).await?;
            while let Some(mut head) = left.next(context).await? {
                let row = head.split_off(1 + side.keys.len());
                state.begin_row(&head[1..], row, context).await?;
                while let Some(row) = state.next_pair((join, side), context).await? {
                    results.push(prefixed([head[0].clone()], row), context).await?;
                }
            }
        }
        let blocks = if join.kind == JoinKind::Full { state.table.block_count() } else { 0 };
        for block in 0..blocks {
            for right in state.table.block(block, context).await?.iter() {
                let mut row = null_row(side.width);
                let index = copy_spilled_row(side, &right[side.keys.len()..], &mut row);
                if !state.is_matched[index] {
                    results.push(prefixed([(self.count + 1 + index).into()], row), context).await?;
                }
                context.tick(1).await?;
            }
        }
        self.return_in_order(results, context).await
    }

    /// Returns the left rows in the order of their keys, each after its number and its key.
    async fn sorted_by_key(&mut self, side: &HashSide, context: &mut Context) -> Result<Stream> {
        let mut sorter = Sorter::by_columns(1..=side.values.len());
        while let Some(rows) = self.inputs[0].next_page(context).await? {
            for row in rows {
                let key = context.evaluate(&side.values, &row).await?;
                sorter.push(self.numbered(prefixed(key, row)), context).await?;
            }
        }
        sorter.finish(context).await
    }
}
