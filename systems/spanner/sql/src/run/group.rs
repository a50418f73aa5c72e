//! Groups rows, for all grouping sets in one pass.

use std::borrow::Borrow;
use std::cmp::Ordering;
use std::collections::HashSet;

use spanner_values::{Accumulator, Expr, Result, Row, Value, error};

use super::record_keys::RecordKeys;
use super::sort::{check_sorted, compare};
use super::summary::Summaries;
use super::{Context, Operator, bare_values};
use crate::plan::{Aggregate, Grouping};
use crate::store::{KeyMap, KeyValues};

/// The memory of a group besides its values, and of each of its aggregates.
const GROUP_BYTES: usize = 150;
const AGGREGATE_BYTES: usize = 130;

struct Group {
    /// It has room for the rest of the grouped row.
    first_row: Row,
    /// The keys that its set lacks are NULL.
    key: KeyValues,
}

#[derive(Clone, Default)]
struct AggregateState {
    accumulator: Accumulator,
    /// An aggregate with DISTINCT or ORDER BY keeps its inputs until the end.
    inputs: Vec<Row>,
}

/// The groups of one grouping set, in the order of their first rows.
#[derive(Default)]
struct Groups {
    all: Vec<Group>,
    /// The states of all aggregates, one group after the other.
    states: Vec<AggregateState>,
    by_key: KeyMap<usize>,
    record_keys: RecordKeys,
    /// Whether its set has no key, and so exactly one group.
    is_total: bool,
    /// The group of the current row.
    current: usize,
}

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
        }
        self.is_done = true;
        for (set, groups) in grouping.sets.iter().zip(sets) {
            let mut states = groups.states.into_iter();
            for Group { first_row: mut row, key } in groups.all {
                for (aggregate, state) in grouping.aggregates.iter().zip(&mut states) {
                    row.push(state.finish(aggregate)?);
                }
                row.extend_from_slice(key.borrow());
                row.extend(set.masks.iter().map(|mask| Value::Int(*mask)));
                self.output.push_back(row);
                context.tick(1).await?;
            }
        }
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
                let own =
                    |(value, has): (&Value, &bool)| if *has { value.clone() } else { Value::Null };
                let key = Vec::from_iter(values.iter().zip(&set.has_key).map(own));
                groups.select(&key, row, grouping, self)?;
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
                groups.states[first + index].add(aggregate, inputs, self)?;
            }
        }
        if sets.len() > 1 {
            self.tick(sets.len()).await?;
        }
        Ok(())
    }
}

impl Groups {
    /// Adds rows for a grouping that [`is_bare`]. It finds all groups before it touches any, so the
    /// processor can wait for several cache misses at once.
    fn add_page(&mut self, rows: &[Row], grouping: &Grouping, context: &mut Context) -> Result<()> {
        let mut places = Vec::with_capacity(rows.len());
        for row in rows {
            if !self.is_total {
                let key = bare_values(&grouping.keys, row).unwrap_or(&[Value::Null]);
                self.select(key, row, grouping, context)?;
            }
            places.push(self.current);
        }
        for (row, place) in rows.iter().zip(places) {
            let states = &mut self.states[place * grouping.aggregates.len()..];
            for (state, aggregate) in states.iter_mut().zip(&grouping.aggregates) {
                let inputs = bare_values(&aggregate.inputs, row).unwrap_or(&[Value::Null]);
                state.add(aggregate, inputs, context)?;
            }
        }
        Ok(())
    }

    /// Adds the rows that a replica has summarized for one group.
    fn merge(&mut self, summary: &[Value], grouping: &Grouping) -> Result<()> {
        let (key, states) = summary.split_at(grouping.keys.len());
        let place =
            self.by_key.get(key).ok_or_else(|| error!(INTERNAL, "a summary has no group"))?;
        let first = place * grouping.aggregates.len();
        let own = self.states[first..].iter_mut().zip(&grouping.aggregates);
        for ((own, aggregate), state) in own.zip(states.chunks(Accumulator::STATE_VALUES)) {
            own.accumulator.merge(aggregate.kind, aggregate.result, state)?;
        }
        Ok(())
    }

    /// Makes the group with a key the current one, and begins it with this row if it is new.
    #[inline]
    fn select(
        &mut self,
        key: &[Value],
        row: &Row,
        grouping: &Grouping,
        context: &mut Context,
    ) -> Result<()> {
        if let Some(index) = self.by_key.get(key) {
            self.current = *index;
            return Ok(());
        }
        let count = grouping.aggregates.len();
        let bytes = row.iter().chain(key).chain(key).map(Value::size).sum::<usize>();
        context.frame.budget.take(GROUP_BYTES + bytes + AGGREGATE_BYTES * count)?;
        self.current = self.all.len();
        self.record_keys.add(key)?;
        self.by_key.insert(key.into(), self.current);
        self.states.resize_with(self.states.len() + count, AggregateState::default);
        let mut first_row = Vec::with_capacity(row.len() + count + key.len());
        first_row.extend_from_slice(row);
        self.all.push(Group { first_row, key: key.into() });
        Ok(())
    }
}

impl AggregateState {
    #[inline]
    fn add(
        &mut self,
        aggregate: &Aggregate,
        inputs: &[Value],
        context: &mut Context,
    ) -> Result<()> {
        if aggregate.is_distinct || !aggregate.order.is_empty() {
            self.inputs.push(inputs.to_vec());
            return context.frame.budget.take_row(inputs);
        }
        match self.accumulator.add(aggregate.kind, aggregate.result, inputs)? {
            0 => Ok(()),
            bytes => context.frame.budget.take(bytes),
        }
    }

    fn finish(mut self, aggregate: &Aggregate) -> Result<Value> {
        self.inputs.sort_by(|a, b| {
            let by_value = || if aggregate.is_distinct { a.cmp(b) } else { Ordering::Equal };
            compare(&aggregate.order, a, b).then_with(by_value)
        });
        check_sorted(&aggregate.order, self.inputs.iter())?;
        let mut record_keys = RecordKeys::default();
        let mut seen = HashSet::new();
        for arguments in self.inputs.iter().map(|row| &row[..aggregate.count]) {
            if aggregate.is_distinct {
                record_keys.add(arguments)?;
            }
            if !aggregate.is_distinct || seen.insert(arguments) {
                self.accumulator.add(aggregate.kind, aggregate.result, arguments)?;
            }
        }
        self.accumulator.result(aggregate.kind, aggregate.result)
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
