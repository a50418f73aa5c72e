//! Calls with OVER.

use std::ops::Range;

use spanner_syntax::ast::{FrameBound, FrameExclusion};
use spanner_values::{Accumulator, AggregateKind, Body, Error, Result, Row, Type, Value};

use super::frames::{Partition, check_offsets};
use super::sort::{check_sorted, compare};
use super::{Context, Operator};
use crate::plan::Window;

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
        let mut pairs = Vec::new();
        for row in self.inputs[0].collect(context, usize::MAX).await? {
            let inputs = context.evaluate(&window.inputs, &row).await?;
            context.frame.budget.take_row(&inputs)?;
            context.tick(1).await?;
            pairs.push((inputs, row));
        }
        pairs.sort_by(|a, b| compare(&window.keys, &a.0, &b.0));
        let (inputs, mut rows): (Vec<Row>, Vec<Row>) = pairs.into_iter().unzip();
        check_sorted(&window.keys, inputs.iter())?;
        let keys = &window.keys[..window.partition_keys];
        let environment = context.environment.clone();
        let mut values = Vec::new();
        for own in inputs.chunk_by(|a, b| compare(keys, a, b).is_eq()) {
            let partition = Partition::new(window, own, &offsets, &environment);
            if let Body::Aggregate(kind) = window.function.body {
                values.extend(aggregates(&partition, kind, context).await?);
            } else if window.function.name == "ntile" {
                values.extend(tiles(own)?);
            } else {
                for at in 0..own.len() {
                    values.push(result(&partition, at)?);
                    context.tick(1).await?;
                }
            }
        }
        rows.iter_mut().zip(values).for_each(|(row, value)| row.push(value));
        self.output = rows.into();
        self.is_done = true;
        Ok(())
    }
}

/// Returns an aggregate over the frame of each row. It adds only the new rows to a frame that has
/// grown, and begins again for one that has lost a row.
async fn aggregates(
    partition: &Partition<'_>,
    kind: AggregateKind,
    context: &mut Context,
) -> Result<Vec<Value>> {
    let Window { frame, result, count, .. } = partition.window;
    let length = partition.rows.len();
    // Frames that all reach the end grow from the last row to the first.
    let is_backward = frame.bounds[1] == FrameBound::Last && ignores_order(kind, *result);
    let mut values = vec![Value::Null; length];
    let mut state = Accumulator::default();
    let mut covered: Option<(Range<usize>, usize)> = None;
    for step in 0..length {
        let at = if is_backward { length - 1 - step } else { step };
        let mut parts = partition.frame(at)?;
        let whole = parts[0].clone();
        match covered {
            Some((old, earlier)) if old == whole => {
                values[at] = values[earlier].clone();
                covered = Some((old, at));
                continue;
            }
            Some((old, _)) if old.start == whole.start && old.end < whole.end => {
                parts[0].start = old.end;
            }
            Some((old, _)) if is_backward && old.end == whole.end && whole.start < old.start => {
                parts[0].end = old.start;
            }
            _ => state = Accumulator::default(),
        }
        for part in parts {
            for row in partition.rows[part.clone()].iter().filter(|row| row[*count].is_true()) {
                state.add(kind, *result, &row[..*count])?;
            }
            context.tick(part.len()).await?;
        }
        values[at] = state.result(kind, *result)?;
        context.frame.budget.take(values[at].size())?;
        covered = (frame.exclusion == FrameExclusion::Nothing).then_some((whole, at));
    }
    Ok(values)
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
fn result(partition: &Partition, at: usize) -> Result<Value> {
    let Partition { window, rows, .. } = *partition;
    let framed = || partition.frame(at).map(|parts| parts.into_iter().flatten());
    let argument_of = |index: Option<usize>| index.map_or(Value::Null, |it| rows[it][0].clone());
    Ok(match window.function.name {
        "row_number" => (at + 1).into(),
        "rank" => (partition.peers(at).start + 1).into(),
        "dense_rank" => (partition.group(at) + 1).into(),
        "percent_rank" => {
            (partition.peers(at).start as f64 / (rows.len() - 1).max(1) as f64).into()
        }
        "cume_dist" => (partition.peers(at).end as f64 / rows.len() as f64).into(),
        "first_value" => argument_of(framed()?.next()),
        "last_value" => argument_of(framed()?.next_back()),
        "nth_value" => match rows[at][1] {
            Value::Int(number @ 1..) => argument_of(framed()?.nth(number as usize - 1)),
            Value::Null => Value::Null,
            _ => {
                let message = "argument of nth_value must be greater than zero";
                return Err(Error::new(INVALID_NTH_VALUE, message));
            }
        },
        "lag" => shifted(rows, at, window.count, -1),
        "lead" => shifted(rows, at, window.count, 1),
        name => return Err(Error::unsupported(format!("the window function {name}"))),
    })
}

/// Returns the results of `ntile`. As in PostgreSQL, its first argument that is not NULL counts.
fn tiles(rows: &[Row]) -> Result<Vec<Value>> {
    let mut values = vec![Value::Null; rows.len()];
    let Some(first) = rows.iter().position(|row| !row[0].is_null()) else { return Ok(values) };
    let Ok(count @ 1..) = usize::try_from(rows[first][0].int()) else {
        return Err(Error::new(INVALID_NTILE, "argument of ntile must be greater than zero"));
    };
    let size = rows.len() / count;
    // The first tiles have one row more.
    let large_tiles = rows.len() % count;
    for (place, value) in values[first..].iter_mut().enumerate() {
        let is_in_large = place < large_tiles * (size + 1);
        let tile = if is_in_large { place / (size + 1) } else { (place - large_tiles) / size };
        *value = (tile + 1).into();
    }
    Ok(values)
}

/// Returns the result of `lag` or `lead`, whose further arguments are a distance and a default.
fn shifted(partition: &[Row], at: usize, count: usize, direction: i64) -> Value {
    let arguments = &partition[at][..count];
    let Value::Int(distance) = arguments.get(1).unwrap_or(&Value::Int(1)) else {
        return Value::Null;
    };
    let other =
        usize::try_from(at as i64 + direction * distance).ok().and_then(|it| partition.get(it));
    other.map(|it| &it[0]).or(arguments.get(2)).cloned().unwrap_or_default()
}
