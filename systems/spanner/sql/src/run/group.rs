//! Groups rows, for all grouping sets in one pass.

use spanner_values::{Expr, Result, Row, Value};

use super::group_overflow::Overflow;
use super::groups::{Groups, key_in_set};
use super::summary::Summaries;
use super::{Context, Operator, bare_values};
use crate::logical::Grouping;

impl Operator {
    pub(super) async fn group(
        &mut self,
        grouping: &Grouping,
        width: usize,
        context: &mut Context,
    ) -> Result<()> {
        let mut sets = Vec::new();
        for set in &grouping.sets {
            let mut groups = Groups::default();
            if !set.has_key.contains(&true) {
                let nulls = |count| vec![Value::Null; count];
                groups.select(&nulls(grouping.keys.len()), &nulls(width), grouping, context)?;
                groups.is_total = true;
            }
            sets.push(groups);
        }
        let mut values = Vec::new();
        let is_bare = is_bare(grouping);
        let mut summaries = Summaries::default();
        while let Some(rows) = self.inputs[0].next_page(context).await? {
            match &mut sets[..] {
                [groups] if is_bare => groups.add_page(&rows, grouping, context)?,
                sets => {
                    for row in &rows {
                        context.add_to_groups(grouping, sets, row, &mut values).await?;
                    }
                }
            }
            self.inputs[0].give_back(rows);
            let groups = &mut sets[0];
            for summary in
                summaries.take(&mut self.inputs[0], grouping, groups.all.len(), context)?
            {
                groups.merge(&summary, grouping)?;
            }
            if context.must_spill(sets.iter().map(|groups| groups.bytes).sum()) {
                return Box::pin(self.group_by_sorting(grouping, sets, summaries, context)).await;
            }
        }
        self.is_done = true;
        self.output_bytes = sets.iter().map(|groups| groups.bytes).sum();
        for (set, groups) in grouping.sets.iter().zip(sets) {
            let mut states = groups.states.into_iter();
            for group in groups.all {
                let own = grouping.aggregates.iter().zip(&mut states);
                let results = own.map(|(aggregate, state)| state.finish(aggregate));
                self.output.push_back(group.into_row(set, results)?);
                context.tick(1).await?;
            }
        }
        Ok(())
    }

    /// Groups the rest of the input, although memory has no room for further groups.
    async fn group_by_sorting(
        &mut self,
        grouping: &Grouping,
        sets: Vec<Groups>,
        mut summaries: Summaries,
        context: &mut Context,
    ) -> Result<()> {
        let mut overflow = Overflow::begin(grouping, sets, context).await?;
        while let Some(rows) = self.inputs[0].next_page(context).await? {
            for row in &rows {
                overflow.add_row(row, context).await?;
            }
            self.inputs[0].give_back(rows);
            for summary in summaries.take(&mut self.inputs[0], grouping, usize::MAX, context)? {
                overflow.add_summary(summary, context).await?;
            }
        }
        self.return_stream(overflow.finish(context).await?);
        Ok(())
    }
}

impl Context {
    /// Adds a row to its group in each set. `values` is a buffer.
    async fn add_to_groups(
        &mut self,
        grouping: &Grouping,
        sets: &mut [Groups],
        row: &Row,
        values: &mut Row,
    ) -> Result<()> {
        if !copy_columns(&grouping.keys, row, values) {
            *values = self.evaluate(&grouping.keys, row).await?;
        }
        for (set, groups) in grouping.sets.iter().zip(&mut *sets).filter(|it| !it.1.is_total) {
            if set.has_key.contains(&false) {
                groups.select(&key_in_set(set, values), row, grouping, self)?;
            } else {
                groups.select(values, row, grouping, self)?;
            }
        }
        for (index, aggregate) in grouping.aggregates.iter().enumerate() {
            if aggregate.filter.is_some() && !self.passes(aggregate.filter.as_slice(), row).await? {
                continue;
            }
            let inputs = match bare_values(&aggregate.inputs, row) {
                Some(inputs) => inputs,
                None => {
                    *values = self.evaluate(&aggregate.inputs, row).await?;
                    &values[..]
                }
            };
            for groups in &mut *sets {
                let first = groups.current * grouping.aggregates.len();
                groups.bytes += groups.states[first + index].add(aggregate, inputs, self)?;
            }
        }
        if sets.len() > 1 {
            self.tick(sets.len()).await?;
        }
        Ok(())
    }
}

/// Returns whether the key and each input are at most one bare column, and nothing has a filter.
fn is_bare(grouping: &Grouping) -> bool {
    let is_bare = |exprs: &[Expr]| matches!(exprs, [] | [Expr::Column(_)]);
    is_bare(&grouping.keys)
        && grouping.aggregates.iter().all(|it| it.filter.is_none() && is_bare(&it.inputs))
}

/// Evaluates expressions into a buffer if all are bare columns, and returns whether they are.
fn copy_columns(exprs: &[Expr], row: &Row, values: &mut Row) -> bool {
    values.clear();
    for expr in exprs {
        let Expr::Column(column) = expr else { return false };
        values.push(row.get(*column).cloned().unwrap_or_default());
    }
    true
}
