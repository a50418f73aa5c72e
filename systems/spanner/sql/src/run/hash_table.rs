//! The rows of one side of a join, by their keys.

use std::borrow::Borrow;
use std::collections::HashMap;

use foldhash::fast::RandomState;
use spanner_values::{Result, Row, Value};

use super::record_keys::RecordKeys;
use crate::plan::HashSide;
use crate::store::{KeyMap, KeyValues};

/// The memory of a key besides its values, with the free places of the map.
const KEY_BYTES: usize = 96;

/// The first and the last row of a key.
type Ends = (usize, usize);

/// It holds only the columns that the statement reads. The rows of a key keep their order.
#[derive(Default)]
pub struct HashTable {
    /// The columns of all rows, one row after the other.
    values: Vec<Value>,
    /// For each row, the next one with the same key.
    next: Vec<Option<usize>>,
    /// The rows of each key. A key with NULL equals none, so it is missing.
    chains: KeyMap<Ends>,
    /// Those of the keys that are one integer. They take less of the processor's cache here.
    integer_chains: HashMap<i64, Ends, RandomState>,
    record_keys: RecordKeys,
    /// Whether its readers need only the first row of each key.
    pub is_set: bool,
    pub bytes: usize,
}

impl HashTable {
    /// Adds a wide row.
    pub fn insert(&mut self, side: &HashSide, key: &[Value], row: &[Value]) {
        let index = self.next.len();
        if !key.iter().any(Value::is_null) {
            let ends = match key {
                [Value::Int(number)] => self.integer_chains.get_mut(number),
                _ => self.chains.get_mut(key),
            };
            match ends {
                Some(_) if self.is_set => return,
                Some((_, last)) => self.next[std::mem::replace(last, index)] = Some(index),
                None => self.begin_chain(key, index),
            }
        }
        self.bytes += size_of::<Option<usize>>();
        self.next.push(None);
        for column in &side.columns {
            self.bytes += row[*column].size();
            self.values.push(row[*column].clone());
        }
    }

    pub fn row_count(&self) -> usize {
        self.next.len()
    }

    /// Returns the first row with a key.
    pub fn first(&self, key: &[Value]) -> Result<Option<usize>> {
        let ends = match key {
            [Value::Int(number)] => self.integer_chains.get(number),
            _ => self.chains.get(key),
        };
        match ends {
            Some((first, _)) => Ok(Some(*first)),
            None => self.record_keys.check(key).map(|()| None),
        }
    }

    /// Returns the next row with the same key.
    pub fn after(&self, index: usize) -> Option<usize> {
        self.next[index]
    }

    /// Copies a row to its columns of a wide row.
    pub fn copy(&self, side: &HashSide, index: usize, row: &mut [Value]) {
        let values = &self.values[index * side.columns.len()..];
        for (column, value) in side.columns.iter().zip(values) {
            row[*column] = value.clone();
        }
    }

    /// Returns its rows in the form of [`spilled_row`], in their order.
    pub fn into_spilled_rows(self, side: &HashSide) -> impl Iterator<Item = Row> {
        let integers = self.integer_chains.into_iter().map(|(key, ends)| (Value::Int(key), ends));
        let chains = integers.map(|(key, ends)| (KeyValues::One(key), ends)).chain(self.chains);
        let mut keys = Vec::new();
        // For each row, the place of its key among those.
        let mut places = vec![None; self.next.len()];
        for (key, (first, _)) in chains {
            for index in std::iter::successors(Some(first), |index| self.next[*index]) {
                places[index] = Some(keys.len());
            }
            keys.push(key);
        }
        let nulls = vec![Value::Null; side.keys.len()];
        let mut values = self.values.into_iter();
        places.into_iter().enumerate().map(move |(index, place)| {
            let key = place.map_or(&nulls[..], |place: usize| keys[place].borrow());
            spilled_row(key, index, values.by_ref().take(side.columns.len()))
        })
    }

    fn begin_chain(&mut self, key: &[Value], index: usize) {
        self.bytes += KEY_BYTES + key.iter().map(Value::size).sum::<usize>();
        match key {
            [Value::Int(number)] => self.integer_chains.insert(*number, (index, index)),
            _ => self.chains.insert(key.into(), (index, index)),
        };
        self.record_keys.insert(key);
    }
}

/// Returns the row that a file has in place of a hash table's: its key, its index, and its columns.
pub fn spilled_row(key: &[Value], index: usize, columns: impl Iterator<Item = Value>) -> Row {
    key.iter().cloned().chain([index.into()]).chain(columns).collect()
}

/// Copies such a row, without its key, to its columns of a wide row. Returns its index.
pub fn copy_spilled_row(side: &HashSide, values: &[Value], row: &mut [Value]) -> usize {
    for (column, value) in side.columns.iter().zip(&values[1..]) {
        row[*column] = value.clone();
    }
    values[0].int() as usize
}
