//! Calls with OVER.

use std::ops::Range;

use spanner_syntax::ast::{FrameBound, FrameExclusion};
use spanner_values::{Accumulator, AggregateKind, Body, Error, Result, Type, Value};

use super::frames::{Partition, check_offsets};
use super::spill::{Sorter, prefixed};
use super::{Context, Operator};
use crate::logical::Window;

const INVALID_NTILE: &str = "22014";
const INVALID_NTH_VALUE: &str = "22016";

impl Operator {
    pub(super) async fn window(&mut self, window: &Window, context: &mut Context) -> Result<()> {
        let mut offsets = [Value::Null, Value::Null];
        for (value, bound) in offsets.iter_mut().zip(&window.frame.bounds) {
            if let Some(offset) = bound.offset() {
                *value = context.evaluate(std::slice::from_ref(offset), &[]).await?.remove(0);
            }
        }
        check_offsets(window, &offsets)?;
        let mut sorter = Sorter::new(window.keys.clone());
        while let Some(mut rows) = self.inputs[0].next_page(context).await? {
            for row in &mut rows {
                let mut wide = Vec::with_capacity(window.inputs.len() + row.len() + 1);
                wide.append(&mut context.evaluate(&window.inputs, row).await?);
                wide.append(row);
                *row = wide;
            }
            sorter.extend(rows, context).await?;
        }
        let mut rows = sorter.into_spool(context).await?;
        let environment = context.environment.clone();
        let mut results = Results(Sorter::by_columns([0]));
        let mut first = 0;
        while first < rows.len() {
            let found =
                Partition::find(window, (&mut rows, first), &offsets, &environment, context);
            let mut partition = found.await?;
            if let Body::Aggregate(kind) = window.function.body {
                add_aggregates(&mut partition, kind, &mut results, context).await?;
            } else if window.function.name == "ntile" {
                add_tiles(&mut partition, &mut results, context).await?;
            } else {
                for at in 0..partition.len() {
                    let value = result(&mut partition, at, context).await?;
                    results.add(&mut partition, at, value, context).await?;
                }
            }
            first += partition.len();
        }
        let Some(all) = rows.in_memory() else {
            context.frame.budget.release(rows.bytes());
            return Box::pin(self.return_in_order(results.0, context)).await;
        };
        all.iter_mut().for_each(|row| drop(row.drain(..window.inputs.len())));
        self.return_spool(rows);
        Ok(())
    }
}

/// The rows of a file with their results, each after its number. Rows in memory need none.
struct Results(Sorter);

impl Results {
    #[inline]
    async fn add(
        &mut self,
        partition: &mut Partition<'_>,
        at: usize,
        value: Value,
        context: &mut Context,
    ) -> Result<()> {
        let number = partition.first + at;
        if let Some(rows) = partition.all.in_memory() {
            if let Body::Aggregate(_) = partition.window.function.body {
                context.frame.budget.take(value.size())?;
            }
            rows[number].push(value);
        } else {
            let inputs = partition.window.inputs.len();
            let mut row = partition.row(at, context).await?[inputs..].to_vec();
            row.push(value);
            self.0.push(prefixed([number.into()], row), context).await?;
        }
        context.tick(1).await
    }
}

/// Computes an aggregate over the frame of each row. It adds only the new rows to a frame that has
/// grown, and begins again for one that has lost a row.
async fn add_aggregates(
    partition: &mut Partition<'_>,
    kind: AggregateKind,
    results: &mut Results,
    context: &mut Context,
) -> Result<()> {
    let Window { frame, result, count, .. } = partition.window;
    let length = partition.len();
    // Frames that all reach the end grow from the last row to the first.
    let is_backward = frame.bounds[1] == FrameBound::Last && ignores_order(kind, *result);
    let mut value = Value::Null;
    let mut state = Accumulator::default();
    let mut covered: Option<Range<usize>> = None;
    for step in 0..length {
        let at = if is_backward { length - 1 - step } else { step };
        let mut parts = partition.frame(at, context).await?;
        let whole = parts[0].clone();
        match &covered {
            Some(old) if *old == whole => {
                results.add(partition, at, value.clone(), context).await?;
                continue;
            }
            Some(old) if old.start == whole.start && old.end < whole.end => {
                parts[0].start = old.end;
            }
            Some(old) if is_backward && old.end == whole.end && whole.start < old.start => {
                parts[0].end = old.start;
            }
            _ => state = Accumulator::default(),
        }
        for mut part in parts {
            while !part.is_empty() {
                let rows = partition.slice(part.clone(), context).await?;
                for row in rows.iter().filter(|row| row[*count].is_true()) {
                    state.add(kind, *result, &row[..*count])?;
                }
                part.start += rows.len();
                context.tick(rows.len()).await?;
            }
        }
        value = state.result(kind, *result)?;
        results.add(partition, at, value.clone(), context).await?;
        covered = (frame.exclusion == FrameExclusion::Nothing).then_some(whole);
    }
    Ok(())
}

/// Returns whether an aggregate has the very same result for its rows in any order. Floats round,
/// and equal values of some types can be told apart.
fn ignores_order(kind: AggregateKind, result: Type) -> bool {
    match kind {
        AggregateKind::Count => true,
        AggregateKind::Sum | AggregateKind::Average => matches!(result, Type::Int8 | Type::Numeric),
        AggregateKind::Least | AggregateKind::Greatest => {
            use Type::{Bool, Date, Text, Timestamp, TimestampTz};
            result.is_integer() || matches!(result, Bool | Date | Text | Timestamp | TimestampTz)
        }
        _ => false,
    }
}

/// Returns the result of a window function for one row.
async fn result(partition: &mut Partition<'_>, at: usize, context: &Context) -> Result<Value> {
    let length = partition.len();
    let source = match partition.window.function.name {
        "row_number" => return Ok((at + 1).into()),
        "rank" => return Ok((partition.peers(at).start + 1).into()),
        "dense_rank" => return Ok((partition.group(at) + 1).into()),
        "percent_rank" => {
            return Ok((partition.peers(at).start as f64 / (length - 1).max(1) as f64).into());
        }
        "cume_dist" => return Ok((partition.peers(at).end as f64 / length as f64).into()),
        "lag" => return shifted(partition, at, -1, context).await,
        "lead" => return shifted(partition, at, 1, context).await,
        "first_value" => partition.frame(at, context).await?.into_iter().flatten().next(),
        "last_value" => partition.frame(at, context).await?.into_iter().flatten().next_back(),
        "nth_value" => match partition.row(at, context).await?[1] {
            Value::Int(number @ 1..) => {
                partition.frame(at, context).await?.into_iter().flatten().nth(number as usize - 1)
            }
            Value::Null => None,
            _ => {
                let message = "argument of nth_value must be greater than zero";
                return Err(Error::new(INVALID_NTH_VALUE, message));
            }
        },
        name => return Err(Error::unsupported(format!("the window function {name}"))),
    };
    match source {
        Some(source) => Ok(partition.row(source, context).await?[0].clone()),
        None => Ok(Value::Null),
    }
}

/// Computes `ntile`. As in PostgreSQL, its first argument that is not NULL counts.
async fn add_tiles(
    partition: &mut Partition<'_>,
    results: &mut Results,
    context: &mut Context,
) -> Result<()> {
    let length = partition.len();
    let mut first = 0;
    while first < length && partition.row(first, context).await?[0].is_null() {
        results.add(partition, first, Value::Null, context).await?;
        first += 1;
    }
    if first == length {
        return Ok(());
    }
    let Ok(count @ 1..) = usize::try_from(partition.row(first, context).await?[0].int()) else {
        return Err(Error::new(INVALID_NTILE, "argument of ntile must be greater than zero"));
    };
    let size = length / count;
    // The first tiles have one row more.
    let large_tiles = length % count;
    for place in 0..length - first {
        let is_in_large = place < large_tiles * (size + 1);
        let tile = if is_in_large { place / (size + 1) } else { (place - large_tiles) / size };
        results.add(partition, first + place, (tile + 1).into(), context).await?;
    }
    Ok(())
}

/// Returns the result of `lag` or `lead`, whose further arguments are a distance and a default.
async fn shifted(
    partition: &mut Partition<'_>,
    at: usize,
    direction: i64,
    context: &Context,
) -> Result<Value> {
    let count = partition.window.count;
    let arguments = &partition.row(at, context).await?[..count];
    let Value::Int(distance) = *arguments.get(1).unwrap_or(&Value::Int(1)) else {
        return Ok(Value::Null);
    };
    let default = arguments.get(2).cloned().unwrap_or_default();
    match usize::try_from(at as i64 + direction * distance) {
        Ok(other) if other < partition.len() => Ok(partition.row(other, context).await?[0].clone()),
        _ => Ok(default),
    }
}
