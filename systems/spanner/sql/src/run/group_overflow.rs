//! Groups for which memory has no room.
//!
//! The groups that are in memory stay there, and still take their rows. The rows of other groups
//! are sorted by their set and key, and so are all inputs of aggregates with DISTINCT or ORDER BY.
//! One pass in that order then finishes each group. The sorts are stable, so every aggregate gets
//! its inputs in the same order as in memory.

use std::borrow::Borrow;
use std::collections::HashSet;

use spanner_values::{Result, Row, Value};

use super::Context;
use super::groups::{AggregateState, Group, Groups, key_in_set, merge_summary};
use super::spill::{Sorter, Stream, prefixed};
use crate::logical::{Aggregate, Grouping, SortKey};
use crate::store::row_bytes;

/// An entry begins with the number of a set and a key, which make its *head*, and then its kind.
mod kind {
    /// The place of a group in memory follows.
    pub const RESIDENT: i64 = 0;
    /// The number of a row follows, then for each aggregate whether it takes the row, and its
    /// inputs if so, and then the row.
    pub const ROW: i64 = 1;
    /// The states that a replica has computed follow.
    pub const SUMMARY: i64 = 2;
}

/// A result begins with the number of its set, and with its place in that.
const RANK_COLUMNS: usize = 2;

pub struct Overflow<'a> {
    grouping: &'a Grouping,
    sets: Vec<Groups>,
    entries: Sorter,
    /// For each aggregate that sorts its inputs, those after their heads.
    inputs: Vec<Option<Sorter>>,
    /// The number of the last row. It begins above the places of the groups in memory.
    count: usize,
}

/// A group whose entries are being read.
struct OpenGroup {
    place: Value,
    group: Group,
    states: Vec<AggregateState>,
}

impl<'a> Overflow<'a> {
    pub async fn begin(
        grouping: &'a Grouping,
        mut sets: Vec<Groups>,
        context: &mut Context,
    ) -> Result<Overflow<'a>> {
        let head_columns = 1 + grouping.keys.len();
        let mut entries = Sorter::by_columns(0..head_columns);
        let sorters = grouping.aggregates.iter().map(|it| input_sorter(it, head_columns));
        let mut inputs = Vec::from_iter(sorters);
        for (set, groups) in sets.iter_mut().enumerate() {
            for (place, group) in groups.all.iter().enumerate() {
                let key: &[Value] = group.key.borrow();
                let head = prefixed([set.into()], key.to_vec());
                let states = &mut groups.states[place * inputs.len()..];
                for (state, sorter) in states.iter_mut().zip(&mut inputs) {
                    let Some(sorter) = sorter else { continue };
                    for row in std::mem::take(&mut state.inputs) {
                        let bytes = row_bytes(&row);
                        groups.bytes -= bytes;
                        context.frame.budget.release(bytes);
                        sorter.push(prefixed(head.iter().cloned(), row), context).await?;
                    }
                }
                let entry = prefixed(head, vec![kind::RESIDENT.into(), place.into()]);
                entries.push(entry, context).await?;
                context.tick(1).await?;
            }
        }
        let count = sets.iter().map(|groups| groups.all.len()).sum();
        Ok(Overflow { grouping, sets, entries, inputs, count })
    }

    pub async fn add_row(&mut self, row: &Row, context: &mut Context) -> Result<()> {
        let Grouping { keys, aggregates, sets, .. } = self.grouping;
        let keys = context.evaluate(keys, row).await?;
        let mut inputs = Vec::with_capacity(aggregates.len());
        for aggregate in aggregates {
            inputs.push(if context.passes(aggregate.filter.as_slice(), row).await? {
                Some(context.evaluate(&aggregate.inputs, row).await?)
            } else {
                None
            });
        }
        self.count += 1;
        for (number, (set, groups)) in sets.iter().zip(&mut self.sets).enumerate() {
            let mut entry = prefixed([number.into()], key_in_set(set, &keys));
            for (sorter, inputs) in self.inputs.iter_mut().zip(&inputs) {
                if let (Some(sorter), Some(inputs)) = (sorter, inputs) {
                    sorter.push([&entry[..], inputs].concat(), context).await?;
                }
            }
            let plain = aggregates.iter().zip(&inputs).enumerate();
            let plain = plain.filter(|(_, (aggregate, _))| !aggregate.sorts_inputs());
            if let Some(place) = groups.by_key.get(&entry[1..]) {
                for (index, (aggregate, inputs)) in plain {
                    if let Some(inputs) = inputs {
                        let state = &mut groups.states[place * aggregates.len() + index];
                        groups.bytes += state.add(aggregate, inputs, context)?;
                    }
                }
                continue;
            }
            entry.extend([kind::ROW.into(), self.count.into()]);
            for (_, (_, inputs)) in plain {
                entry.push(inputs.is_some().into());
                entry.extend(inputs.iter().flatten().cloned());
            }
            entry.extend_from_slice(row);
            self.entries.push(entry, context).await?;
        }
        context.tick(sets.len()).await
    }

    /// Adds the rows that a replica has summarized for a group of the only set.
    pub async fn add_summary(&mut self, mut summary: Row, context: &mut Context) -> Result<()> {
        let key_columns = self.grouping.keys.len();
        if self.sets[0].by_key.contains_key(&summary[..key_columns]) {
            return self.sets[0].merge(&summary, self.grouping);
        }
        summary.insert(key_columns, kind::SUMMARY.into());
        self.entries.push(prefixed([Value::Int(0)], summary), context).await
    }

    /// Returns the grouped rows of each set, in the order of their first rows.
    pub async fn finish(self, context: &mut Context) -> Result<Stream> {
        let Overflow { grouping, mut sets, entries, inputs, .. } = self;
        let mut entries = entries.finish(context).await?;
        let mut sorted_inputs = Vec::new();
        for sorter in inputs {
            sorted_inputs.push(match sorter {
                Some(sorter) => sorter.finish(context).await?,
                None => Stream::default(),
            });
        }
        let mut results = Sorter::by_columns(0..RANK_COLUMNS);
        while let Some(first) = entries.peek(context).await? {
            let head = first[..=grouping.keys.len()].to_vec();
            let set = head[0].int() as usize;
            let mut open = None;
            let mut bytes = 0;
            while let Some(entry) = entries.next_with(&head, context).await? {
                let (key, rest) = entry[1..].split_at(grouping.keys.len());
                let open = open.get_or_insert_with(|| OpenGroup::new(key, grouping));
                bytes += open.add(rest, &mut sets[set], grouping, context)?;
            }
            let OpenGroup { place, group, mut states } = open.expect("It has a first entry.");
            let own = grouping.aggregates.iter().zip(&mut states);
            for ((aggregate, state), inputs) in own.zip(&mut sorted_inputs) {
                bytes += add_sorted(aggregate, state, (inputs, &head), context).await?;
            }
            let values = grouping.aggregates.iter().zip(states).map(|it| it.1.finish(it.0));
            let row = group.into_row(&grouping.sets[set], values)?;
            context.frame.budget.release(bytes);
            results.push(prefixed([set.into(), place], row), context).await?;
        }
        context.frame.budget.release(sets.into_iter().map(|groups| groups.bytes).sum());
        Ok(results.finish(context).await?.without_columns(RANK_COLUMNS))
    }
}

impl OpenGroup {
    fn new(key: &[Value], grouping: &Grouping) -> OpenGroup {
        OpenGroup {
            place: Value::Null,
            group: Group { first_row: Vec::new(), key: key.into() },
            states: vec![AggregateState::default(); grouping.aggregates.len()],
        }
    }

    /// Adds an entry without its head, and returns the memory that this has taken.
    fn add(
        &mut self,
        entry: &[Value],
        groups: &mut Groups,
        grouping: &Grouping,
        context: &mut Context,
    ) -> Result<usize> {
        let mut bytes = 0;
        match entry {
            [Value::Int(kind::RESIDENT), place] => {
                self.place = place.clone();
                let place = place.int() as usize;
                self.group.first_row = std::mem::take(&mut groups.all[place].first_row);
                let count = self.states.len();
                self.states.swap_with_slice(&mut groups.states[place * count..][..count]);
            }
            [Value::Int(kind::ROW), number, rest @ ..] => {
                let mut rest = rest;
                for (aggregate, state) in grouping.aggregates.iter().zip(&mut self.states) {
                    if !aggregate.sorts_inputs()
                        && rest.split_off_first().is_some_and(Value::is_true)
                    {
                        let inputs = rest.split_off(..aggregate.inputs.len()).unwrap_or_default();
                        bytes += state.add(aggregate, inputs, context)?;
                    }
                }
                if self.place.is_null() {
                    self.place = number.clone();
                    self.group.first_row = rest.to_vec();
                }
            }
            _ => merge_summary(&mut self.states, &entry[1..], grouping)?,
        }
        Ok(bytes)
    }
}

/// Returns the sorter for the inputs of an aggregate after their heads, if it needs one.
fn input_sorter(aggregate: &Aggregate, head_columns: usize) -> Option<Sorter> {
    if !aggregate.sorts_inputs() {
        return None;
    }
    let mut keys = Vec::from_iter((0..head_columns).map(SortKey::ascending));
    let shifted = |key: &SortKey| SortKey { column: head_columns + key.column, ..*key };
    keys.extend(aggregate.order.iter().map(shifted));
    if aggregate.is_distinct {
        keys.extend((head_columns..head_columns + aggregate.inputs.len()).map(SortKey::ascending));
    }
    Some(Sorter::new(keys))
}

/// Adds the sorted inputs with a head, and returns the memory that this has taken.
async fn add_sorted(
    aggregate: &Aggregate,
    state: &mut AggregateState,
    (inputs, head): (&mut Stream, &[Value]),
    context: &mut Context,
) -> Result<usize> {
    let mut last = None;
    let mut seen = HashSet::new();
    let mut bytes = 0;
    while let Some(row) = inputs.next_with(head, context).await? {
        let arguments = &row[head.len()..][..aggregate.count];
        let mut added = 0;
        if aggregate.is_distinct && aggregate.order.is_empty() {
            // Equal arguments are neighbours.
            if last.replace(arguments.to_vec()).is_some_and(|last: Row| last == arguments) {
                continue;
            }
        } else if aggregate.is_distinct {
            if !seen.insert(arguments.to_vec()) {
                continue;
            }
            added = row_bytes(arguments);
        }
        added += state.accumulator.add(aggregate.kind, aggregate.result, arguments)?;
        context.frame.budget.take(added)?;
        bytes += added;
    }
    Ok(bytes)
}
