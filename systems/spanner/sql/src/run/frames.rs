//! Finds the rows in the frame of a window.

use std::cmp::Ordering;
use std::ops::Range;

use spanner_syntax::ast::{FrameBound, FrameExclusion, FrameUnits};
use spanner_values::{Environment, Error, Evaluator, Numeric, Result, Row, Stop, Value, fail};

use super::Context;
use super::spill::{Spool, compare};
use crate::logical::Window;

const INVALID_FRAME_SIZE: &str = "22013";

/// The rows of one partition, in their order. Each begins with the inputs of the window's call.
pub struct Partition<'a> {
    pub window: &'a Window,
    /// The rows of all partitions, and the number of those before this one.
    pub all: &'a mut Spool,
    pub first: usize,
    /// The values of the frame's offsets.
    offsets: &'a [Value; 2],
    environment: &'a Environment,
    /// The first row of each group of peers, and then the number of rows.
    starts: Vec<usize>,
    /// The last edges of a RANGE with offsets. The next ones are near them.
    edges: [usize; 2],
}

/// A value at the distance of an offset from the key of a row.
enum Limit {
    /// An integer, or microseconds. It has room for any sum.
    Wide(i128),
    Value(Value),
    /// The difference of two infinities. Every number is within it.
    Unbounded,
}

/// Fails unless the values of a frame's offsets are valid. Those of RANGE are checked at their use.
pub fn check_offsets(window: &Window, offsets: &[Value; 2]) -> Result<()> {
    for ((bound, offset), name) in
        window.frame.bounds.iter().zip(offsets).zip(["starting", "ending"])
    {
        if bound.offset().is_some() && offset.is_null() {
            fail!(NULL_NOT_ALLOWED, "frame {name} offset must not be null");
        } else if window.frame.units != FrameUnits::Range && offset.int() < 0 {
            let message = format!("frame {name} offset must not be negative");
            return Err(Error::new(INVALID_FRAME_SIZE, message));
        }
    }
    Ok(())
}

impl<'a> Partition<'a> {
    /// Returns the partition that begins with a row.
    pub async fn find(
        window: &'a Window,
        (all, first): (&'a mut Spool, usize),
        offsets: &'a [Value; 2],
        environment: &'a Environment,
        context: &mut Context,
    ) -> Result<Self> {
        let (partition_keys, order_keys) = window.keys.split_at(window.partition_keys);
        let mut starts = vec![0];
        let mut next = first;
        // The last row of the slice before.
        let mut carried = None;
        'slices: while next < all.len() {
            let rows = all.slice(next..all.len(), context).await?;
            let mut before = carried.as_ref().unwrap_or(&rows[0]);
            for row in rows {
                if compare(partition_keys, before, row).is_ne() {
                    break 'slices;
                } else if compare(order_keys, before, row).is_ne() {
                    starts.push(next - first);
                }
                before = row;
                next += 1;
            }
            carried = rows.last().cloned();
        }
        starts.push(next - first);
        context.frame.budget.check(size_of_val(&starts[..]))?;
        Ok(Partition { window, all, first, offsets, environment, starts, edges: [0; 2] })
    }

    pub fn len(&self) -> usize {
        self.starts[self.starts.len() - 1]
    }

    /// Returns the first rows of a range: at least one, unless the range is empty.
    #[inline]
    pub async fn slice(&mut self, range: Range<usize>, context: &Context) -> Result<&[Row]> {
        self.all.slice(self.first + range.start..self.first + range.end, context).await
    }

    #[inline]
    pub async fn row(&mut self, at: usize, context: &Context) -> Result<&Row> {
        self.all.get(self.first + at, context).await
    }

    /// Returns the number of groups of peers before a row.
    pub fn group(&self, at: usize) -> usize {
        self.starts.partition_point(|start| *start <= at) - 1
    }

    pub fn peers(&self, at: usize) -> Range<usize> {
        let group = self.group(at);
        self.starts[group]..self.starts[group + 1]
    }

    /// Returns the parts of a row's frame in their order. Only EXCLUDE makes several.
    pub async fn frame(&mut self, at: usize, context: &Context) -> Result<[Range<usize>; 3]> {
        let start = self.edge(at, false, context).await?;
        let end = self.edge(at, true, context).await?.max(start);
        let (excluded, spared) = match self.window.frame.exclusion {
            FrameExclusion::Nothing => return Ok([start..end, 0..0, 0..0]),
            FrameExclusion::Row => (at..at + 1, 0..0),
            FrameExclusion::Group => (self.peers(at), 0..0),
            FrameExclusion::Ties => (self.peers(at), at..at + 1),
        };
        let clip = |part: Range<usize>| part.start.clamp(start, end)..part.end.clamp(start, end);
        Ok([0..excluded.start, spared, excluded.end..end].map(clip))
    }

    /// Returns the first row of a frame, or the first row after it.
    async fn edge(&mut self, at: usize, is_end: bool, context: &Context) -> Result<usize> {
        let side = usize::from(is_end);
        let offset = &self.offsets[side];
        let sign = match self.window.frame.bounds[side] {
            FrameBound::First => return Ok(0),
            FrameBound::Last => return Ok(self.len()),
            FrameBound::Preceding(_) => -1,
            FrameBound::Current => 0,
            FrameBound::Following(_) => 1,
        };
        let moved = |from: usize, most: usize| {
            let place = (from + side) as i128 + sign * i128::from(offset.int());
            place.clamp(0, most as i128) as usize
        };
        match self.window.frame.units {
            FrameUnits::Rows => Ok(moved(at, self.len())),
            FrameUnits::Range if sign != 0 => self.range_edge(at, is_end, sign < 0, context).await,
            _ => Ok(self.starts[moved(self.group(at), self.starts.len() - 1)]),
        }
    }

    async fn range_edge(
        &mut self,
        at: usize,
        is_end: bool,
        is_preceding: bool,
        context: &Context,
    ) -> Result<usize> {
        let key = self.window.keys[self.window.partition_keys];
        let base = self.row(at, context).await?[key.column].clone();
        if base.is_null() {
            return Ok(self.starts[self.group(at) + usize::from(is_end)]);
        }
        let offset = &self.offsets[usize::from(is_end)];
        let limit = self.limit(&base, offset, is_preceding != key.is_descending)?;
        let is_before_edge = |row: &Row| {
            let value = &row[key.column];
            if value.is_null() {
                return key.has_nulls_first;
            }
            let order = limit.compare(value);
            let order = if key.is_descending { order.reverse() } else { order };
            if is_end { order.is_le() } else { order.is_lt() }
        };
        let mut edge = self.edges[usize::from(is_end)];
        while edge < self.len() && is_before_edge(self.row(edge, context).await?) {
            edge += 1;
        }
        while edge > 0 && !is_before_edge(self.row(edge - 1, context).await?) {
            edge -= 1;
        }
        self.edges[usize::from(is_end)] = edge;
        Ok(edge)
    }

    fn limit(&self, base: &Value, offset: &Value, subtracts: bool) -> Result<Limit> {
        let is_time_of_day = matches!(base, Value::Int(_)) && self.window.shifts.is_none();
        let distance = match offset {
            Value::Interval(interval) if is_time_of_day => interval.micros.into(),
            Value::Float(number) => i128::from(*number >= 0.0) - 1,
            Value::Numeric(_) if is_nan(offset) => -1,
            Value::Numeric(number) => number.sign().into(),
            _ => wide(offset),
        };
        if distance < 0 {
            let message = "invalid preceding or following size in window function";
            return Err(Error::new(INVALID_FRAME_SIZE, message));
        }
        let value = match (base, &self.window.shifts) {
            (_, Some(shifts)) => {
                let row = [base.clone(), offset.clone()];
                match Evaluator::new(self.environment, &row)
                    .evaluate(&shifts[usize::from(subtracts)])
                {
                    Ok(value) => value,
                    Err(Stop::Failed(error)) => return Err(error),
                    Err(Stop::Needs(_)) => fail!(INTERNAL, "the limit of a frame needs an effect"),
                }
            }
            (Value::Float(number), _) if subtracts => (number - offset.float()).into(),
            (Value::Float(number), _) => (number + offset.float()).into(),
            (Value::Numeric(number), _) if subtracts => {
                number.add(&offset.numeric().negate())?.into()
            }
            (Value::Numeric(number), _) => number.add(offset.numeric())?.into(),
            _ if subtracts => return Ok(Limit::Wide(wide(base) - distance)),
            _ => return Ok(Limit::Wide(wide(base) + distance)),
        };
        Ok(if is_nan(&value) && !is_nan(base) { Limit::Unbounded } else { Limit::Value(value) })
    }
}

impl Limit {
    /// Returns the order of a value relative to the limit.
    fn compare(&self, value: &Value) -> Ordering {
        match self {
            Limit::Wide(limit) => wide(value).cmp(limit),
            Limit::Value(limit) => value.cmp(limit),
            Limit::Unbounded if is_nan(value) => Ordering::Greater,
            Limit::Unbounded => Ordering::Equal,
        }
    }
}

fn wide(value: &Value) -> i128 {
    if let Value::Interval(interval) = value { interval.span() } else { value.int().into() }
}

fn is_nan(value: &Value) -> bool {
    match value {
        Value::Float(number) => number.is_nan(),
        Value::Numeric(number) => matches!(**number, Numeric::NaN),
        _ => false,
    }
}
