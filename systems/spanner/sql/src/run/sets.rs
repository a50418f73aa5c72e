//! DISTINCT, UNION, INTERSECT and EXCEPT.

use std::collections::HashMap;

use spanner_syntax::ast::SetOperator;
use spanner_values::{Result, Row, Value};

use super::record_keys::RecordKeys;
use super::spill::{Sorter, Stream, prefixed};
use super::{Context, Operator, pick};
use crate::store::{PAGE_ROWS, row_bytes};

/// Rows with their numbers of occurrences.
#[derive(Default)]
pub struct Seen {
    counts: HashMap<Row, usize>,
    record_keys: RecordKeys,
    bytes: usize,
}

impl Seen {
    /// Keeps a row, and returns whether it is the first of its value.
    pub fn is_new(&mut self, row: Row, context: &mut Context) -> Result<bool> {
        if self.counts.contains_key(&row) {
            return Ok(false);
        }
        let bytes = row_bytes(&row);
        self.bytes += bytes;
        context.frame.budget.take(bytes)?;
        self.record_keys.add(&row)?;
        Ok(self.counts.insert(row, 1).is_none())
    }
}

impl Operator {
    /// Keeps the first row for each value of some columns, or of all.
    pub(super) async fn distinct(
        &mut self,
        columns: Option<&[usize]>,
        context: &mut Context,
        want: usize,
    ) -> Result<()> {
        if context.must_spill(self.seen.bytes) {
            return Box::pin(self.distinct_by_sorting(columns, context)).await;
        }
        // Few rows may pass, so each batch is larger than the last.
        let rows = self.pull(context, want.max(self.count)).await?;
        self.count += rows.len();
        for row in rows {
            if self.seen.is_new(key_of(&row, columns), context)? {
                self.output.push_back(row);
            }
        }
        Ok(())
    }

    pub(super) async fn set(
        &mut self,
        operator: SetOperator,
        is_all: bool,
        context: &mut Context,
        want: usize,
    ) -> Result<()> {
        if operator == SetOperator::Union {
            self.output = self.pull(context, want).await?.into();
            if self.is_done {
                self.inputs.remove(0);
                self.is_done = self.inputs.is_empty();
            }
            return Ok(());
        }
        let keeps_matches = operator == SetOperator::Intersect;
        if !self.has_started {
            let mut rows = self.inputs[1].next(context, PAGE_ROWS).await?;
            let width = rows.first().map_or(0, Vec::len);
            let mut right = Sorter::by_columns(0..width);
            while !rows.is_empty() {
                right.extend(rows, context).await?;
                rows = self.inputs[1].next(context, PAGE_ROWS).await?;
            }
            if right.has_spilled() {
                let right = Box::pin(right.finish(context)).await?;
                let merge = self.merge_sets(right, width, keeps_matches, is_all, context);
                return Box::pin(merge).await;
            }
            for row in right.into_unsorted() {
                self.seen.record_keys.add(&row)?;
                *self.seen.counts.entry(row).or_default() += 1;
            }
        }
        for row in self.pull(context, PAGE_ROWS).await? {
            self.seen.record_keys.check(&row)?;
            let mut is_matched = false;
            if let Some(count @ 1..) = self.seen.counts.get_mut(&row) {
                *count -= usize::from(is_all);
                is_matched = true;
            }
            if is_matched == keeps_matches {
                self.output.push_back(row);
            }
        }
        Ok(())
    }

    /// Finds the distinct rows among the rest of the input.
    async fn distinct_by_sorting(
        &mut self,
        columns: Option<&[usize]>,
        context: &mut Context,
    ) -> Result<()> {
        let seen = std::mem::take(&mut self.seen);
        let width = seen.counts.keys().next().map_or(0, Vec::len);
        let all = Vec::from_iter(0..width);
        let shifted = Vec::from_iter(columns.unwrap_or(&all).iter().map(|column| column + 1));
        let mut sorter = Sorter::by_columns(shifted.iter().copied());
        while let Some(rows) = self.inputs[0].next_page(context).await? {
            for row in rows {
                let key = key_of(&row, columns);
                if !seen.counts.contains_key(&key) {
                    seen.record_keys.check(&key)?;
                    sorter.push(self.numbered(row), context).await?;
                }
            }
        }
        context.frame.budget.release(seen.bytes);
        drop(seen);
        let mut rows = sorter.finish(context).await?;
        let mut results = Sorter::by_columns([0]);
        let mut last = None;
        while let Some(row) = rows.next(context).await? {
            let key = Some(pick(&row, &shifted));
            if key != last {
                last = key;
                results.push(row, context).await?;
            }
        }
        self.return_in_order(results, context).await
    }

    /// Runs INTERSECT or EXCEPT, given the sorted rows of the right side.
    async fn merge_sets(
        &mut self,
        mut right: Stream,
        width: usize,
        keeps_matches: bool,
        is_all: bool,
        context: &mut Context,
    ) -> Result<()> {
        let mut sorter = Sorter::by_columns(1..=width);
        while let Some(rows) = self.inputs[0].next_page(context).await? {
            for row in rows {
                sorter.push(self.numbered(row), context).await?;
            }
        }
        let mut left = sorter.finish(context).await?;
        let mut results = Sorter::by_columns([0]);
        while let Some(row) = left.next(context).await? {
            let values = &row[1..];
            let mut is_matched = false;
            while let Some(other) = right.peek(context).await? {
                Value::check_alike(other.iter().zip(values))?;
                if other[..] >= *values {
                    is_matched = other == values;
                    break;
                }
                right.next(context).await?;
            }
            if is_matched && is_all {
                right.next(context).await?;
            }
            if is_matched == keeps_matches {
                results.push(row, context).await?;
            }
        }
        right.close(context);
        self.return_in_order(results, context).await
    }

    /// Returns a row after its number, by which [`Self::return_in_order`] sorts.
    pub(super) fn numbered(&mut self, row: Row) -> Row {
        self.count += 1;
        prefixed([self.count.into()], row)
    }

    /// Makes the rows of a sorter the rest of its output. Each begins with its number.
    pub(super) async fn return_in_order(
        &mut self,
        results: Sorter,
        context: &mut Context,
    ) -> Result<()> {
        self.return_stream(results.finish(context).await?.without_columns(1));
        Ok(())
    }
}

fn key_of(row: &Row, columns: Option<&[usize]>) -> Row {
    columns.map_or_else(|| row.clone(), |columns| pick(row, columns))
}
