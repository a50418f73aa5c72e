//! The groups that a statement holds in memory, with the states of their aggregates.

use std::borrow::Borrow;
use std::cmp::Ordering;
use std::collections::HashSet;

use spanner_values::{Accumulator, Result, Row, Value, error};

use super::record_keys::RecordKeys;
use super::spill::{check_sorted, compare};
use super::{Context, bare_values};
use crate::logical::{Aggregate, Grouping, GroupingSet};
use crate::store::{KeyMap, KeyValues, row_bytes};

/// The memory of a group besides its values, and of each of its aggregates.
const GROUP_BYTES: usize = 150;
const AGGREGATE_BYTES: usize = 130;

pub struct Group {
    /// It has room for the rest of the grouped row.
    pub first_row: Row,
    /// The keys that its set lacks are NULL.
    pub key: KeyValues,
}

#[derive(Clone, Default)]
pub struct AggregateState {
    pub accumulator: Accumulator,
    /// An aggregate with DISTINCT or ORDER BY keeps its inputs until the end.
    pub inputs: Vec<Row>,
}

/// The groups of one grouping set, in the order of their first rows.
#[derive(Default)]
pub struct Groups {
    pub all: Vec<Group>,
    /// The states of all aggregates, one group after the other.
    pub states: Vec<AggregateState>,
    pub by_key: KeyMap<usize>,
    pub record_keys: RecordKeys,
    /// Whether its set has no key, and so exactly one group.
    pub is_total: bool,
    /// The group of the current row.
    pub current: usize,
    /// The memory of all this.
    pub bytes: usize,
}

impl Groups {
    /// Adds rows for a grouping of bare columns. It finds all groups before it touches any, so the
    /// processor can wait for several cache misses at once.
    pub fn add_page(
        &mut self,
        rows: &[Row],
        grouping: &Grouping,
        context: &mut Context,
    ) -> Result<()> {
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
                self.bytes += state.add(aggregate, inputs, context)?;
            }
        }
        Ok(())
    }

    /// Adds the rows that a replica has summarized for one group.
    pub fn merge(&mut self, summary: &[Value], grouping: &Grouping) -> Result<()> {
        let (key, states) = summary.split_at(grouping.keys.len());
        let place =
            self.by_key.get(key).ok_or_else(|| error!(INTERNAL, "a summary has no group"))?;
        let first = place * grouping.aggregates.len();
        merge_summary(&mut self.states[first..], states, grouping)
    }

    /// Makes the group with a key the current one, and begins it with this row if it is new.
    #[inline]
    pub fn select(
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
        let bytes = GROUP_BYTES + bytes + AGGREGATE_BYTES * count;
        self.bytes += bytes;
        context.frame.budget.take(bytes)?;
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

impl Group {
    /// Returns the grouped row, given the results of its aggregates.
    pub fn into_row(
        self,
        set: &GroupingSet,
        results: impl Iterator<Item = Result<Value>>,
    ) -> Result<Row> {
        let Group { first_row: mut row, key } = self;
        for result in results {
            row.push(result?);
        }
        row.extend_from_slice(key.borrow());
        row.extend(set.masks.iter().map(|mask| Value::Int(*mask)));
        Ok(row)
    }
}

impl AggregateState {
    /// Adds the inputs of a row, and returns the memory that this has taken.
    #[inline]
    pub fn add(
        &mut self,
        aggregate: &Aggregate,
        inputs: &[Value],
        context: &mut Context,
    ) -> Result<usize> {
        let bytes = if aggregate.sorts_inputs() {
            self.inputs.push(inputs.to_vec());
            row_bytes(inputs)
        } else {
            self.accumulator.add(aggregate.kind, aggregate.result, inputs)?
        };
        if bytes > 0 {
            context.frame.budget.take(bytes)?;
        }
        Ok(bytes)
    }

    pub fn finish(mut self, aggregate: &Aggregate) -> Result<Value> {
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

/// Adds the states that a replica has computed to those of one group.
pub fn merge_summary(
    states: &mut [AggregateState],
    summary: &[Value],
    grouping: &Grouping,
) -> Result<()> {
    let own = states.iter_mut().zip(&grouping.aggregates);
    for ((own, aggregate), state) in own.zip(summary.chunks(Accumulator::STATE_VALUES)) {
        own.accumulator.merge(aggregate.kind, aggregate.result, state)?;
    }
    Ok(())
}

/// Returns the key of a row in a grouping set, given all its keys.
pub fn key_in_set(set: &GroupingSet, keys: &[Value]) -> Row {
    let own = |(value, has): (&Value, &bool)| if *has { value.clone() } else { Value::Null };
    keys.iter().zip(&set.has_key).map(own).collect()
}
