//! Finds records of different types among the keys of a hash table.
//!
//! Only a value knows the types of its fields, and hashing would take such records as unequal. So
//! keys with records are also kept in order, where each meets its neighbours as it would in a sort.

use std::collections::BTreeSet;
use std::ops::Bound::{Excluded, Unbounded};

use spanner_values::{Result, Row, Value};

/// The keys that have records. The records themselves are shared with the hash table.
#[derive(Default)]
pub struct RecordKeys(BTreeSet<Row>);

impl RecordKeys {
    /// Keeps a key, if it has records.
    pub fn insert(&mut self, key: &[Value]) {
        if key.iter().any(Value::has_records) {
            self.0.insert(key.to_vec());
        }
    }

    /// Fails if a key cannot be compared with the others.
    #[inline]
    pub fn check(&self, key: &[Value]) -> Result<()> {
        if self.0.is_empty() {
            return Ok(());
        }
        let before = self.0.range::<[Value], _>((Unbounded, Excluded(key))).next_back();
        let after = self.0.range::<[Value], _>((Excluded(key), Unbounded)).next();
        before.into_iter().chain(after).try_for_each(|it| Value::check_alike(it.iter().zip(key)))
    }

    /// Checks a key, and keeps it.
    pub fn add(&mut self, key: &[Value]) -> Result<()> {
        self.check(key).map(|()| self.insert(key))
    }
}
