//! Aggregates at the replica that holds the rows.
//!
//! A page still has the first row of each group, and every row that the replica cannot judge. The
//! caller treats those like any others, so it creates the groups and raises the errors. All further
//! rows go into one summary at the end of the page.

use std::slice;

use bytes::Bytes;
use spanner_values::stored::{decode_row, encode_row};
use spanner_values::{Accumulator, AggregateKind, Expr, Result, Row, Type, Value, error};

use super::cursor::Entry;
use super::key_map::KeyMap;
use crate::catalog;

/// The aggregates whose result does not depend on the order of the rows. A filter names one by its
/// place here, so new ones go at the end.
const KINDS: [AggregateKind; 5] = [
    AggregateKind::Count,
    AggregateKind::Sum,
    AggregateKind::Average,
    AggregateKind::Least,
    AggregateKind::Greatest,
];

/// The largest input that goes into a summary. No sum of such numbers overflows. With 1,024 groups
/// and the 64 aggregates that fit in a filter, a summary has at most 8 MiB.
const MAX_INPUT_BYTES: usize = 128;

/// An aggregate that a replica computes in part. There, its operands are columns of a row.
pub struct Measure<Operand = Expr> {
    pub kind: AggregateKind,
    pub result: Type,
    pub filter: Operand,
    pub input: Operand,
}

/// The groups of one page.
pub struct Summary {
    /// The columns of the key.
    keys: Vec<usize>,
    measures: Vec<Measure<usize>>,
    places: KeyMap<usize>,
    groups: Vec<Group>,
    /// A buffer for a key of several columns.
    key: Row,
}

struct Group {
    key: Row,
    /// One for each measure, once a second row has come.
    accumulators: Vec<Accumulator>,
}

/// Returns the number of an aggregate that a replica can compute in part.
pub fn number_of_kind(kind: AggregateKind, result: Type) -> Option<u8> {
    let is_sum = matches!(kind, AggregateKind::Sum | AggregateKind::Average);
    // A sum of floats depends on the order, and one of intervals can overflow.
    if is_sum && !matches!(result, Type::Int8 | Type::Numeric) {
        return None;
    }
    KINDS.iter().position(|it| *it == kind).map(|place| place as u8)
}

pub fn kind_of_number(number: u8) -> Option<AggregateKind> {
    KINDS.get(usize::from(number)).copied()
}

/// Returns whether an entry of a page is its summary. No row has an empty key.
pub fn is_summary(entry: &Entry) -> bool {
    entry.0.is_empty()
}

/// Returns the groups of a summary. Each has its key, and then the state of each aggregate.
pub fn decode_summary(summary: &[u8], keys: usize, aggregates: usize) -> Result<Vec<Row>> {
    let damaged = || error!(INTERNAL, "a replica has sent a damaged summary");
    let mut groups = Vec::new();
    for bytes in catalog::decode::<Vec<&[u8]>>(summary).map_err(|_| damaged())? {
        let mut group = vec![Value::Null; keys + aggregates * Accumulator::STATE_VALUES];
        decode_row(bytes, |_| true, &mut group)?;
        groups.push(group);
    }
    Ok(groups)
}

impl Summary {
    pub fn new(keys: Vec<usize>, measures: Vec<Measure<usize>>) -> Summary {
        Summary { keys, measures, places: KeyMap::default(), groups: Vec::new(), key: Vec::new() }
    }

    /// Adds a row, unless the page needs it. Returns whether it has.
    #[inline]
    pub fn absorb(&mut self, row: &[Value]) -> bool {
        let Some(place) = self.find_group(row) else { return false };
        let is_large = |measure: &Measure<usize>| match &row[measure.input] {
            Value::Null | Value::Bool(_) | Value::Int(_) => false,
            value => measure.kind != AggregateKind::Count && value.size() > MAX_INPUT_BYTES,
        };
        if self.measures.iter().any(is_large) {
            return false;
        }
        let accumulators = &mut self.groups[place].accumulators;
        if accumulators.is_empty() {
            accumulators.resize_with(self.measures.len(), Accumulator::default);
        }
        for (accumulator, measure) in accumulators.iter_mut().zip(&self.measures) {
            let input = slice::from_ref(&row[measure.input]);
            // Only a program that no caller sends can fail here.
            if row[measure.filter].is_true()
                && accumulator.add(measure.kind, measure.result, input).is_err()
            {
                return false;
            }
        }
        true
    }

    /// Encodes the groups that have absorbed a row, if there are any.
    pub fn finish(&mut self) -> Option<Bytes> {
        let mut encoded = Vec::new();
        for Group { key: mut row, accumulators } in self.groups.drain(..) {
            if !accumulators.is_empty() {
                row.extend(accumulators.iter().flat_map(Accumulator::state));
                encoded.push(Bytes::from(encode_row(&row)));
            }
        }
        if encoded.is_empty() { None } else { Some(catalog::encode(&encoded)) }
    }

    /// Returns the group of a row. For the first row it begins one, and returns `None`.
    #[inline]
    fn find_group(&mut self, row: &[Value]) -> Option<usize> {
        let key = match self.keys[..] {
            [] if !self.groups.is_empty() => return Some(0),
            [column] => slice::from_ref(&row[column]),
            _ => {
                self.key.clear();
                self.key.extend(self.keys.iter().map(|column| row[*column].clone()));
                &self.key
            }
        };
        if let Some(place) = self.places.get(key) {
            return Some(*place);
        }
        self.places.insert(key.into(), self.groups.len());
        self.groups.push(Group { key: key.to_vec(), accumulators: Vec::new() });
        None
    }
}
