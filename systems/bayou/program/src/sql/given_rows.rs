//! The rows to which a write gives primary keys, by an insertion or an update.
//!
//! A query, a trigger or a merge procedure can give a key to another row when the write is redone.
//! So the write carries digests of each key and its row, as its author saw them. The history
//! records each key that differs, and a later write that names such a key fails.

use std::collections::{BTreeMap, BTreeSet};

use rusqlite::types::ValueRef;
use serde::{Deserialize, Serialize};

use super::value::Value;
use crate::encoding::digest;

/// The columns in one call of a function, which can have 1,000 arguments.
pub const COLUMNS_PER_CALL: usize = 500;

/// The digests of a primary key, and of the values in its row.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct GivenRow {
    pub key: u32,
    pub values: u32,
}

/// The rows that a write has given keys in one table, as its author saw them.
#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Expected {
    /// The rows in the order of execution, without those whose rowids SQLite has chosen.
    pub rows: Vec<GivenRow>,
    /// One digest of the latter, if a query can bring other rows, or another order.
    pub chosen: Option<u32>,
    pub identity: Identity,
    /// Whether an upsert may find the row of a key, and so insert none.
    pub may_skip: bool,
    /// Whether the write itself goes on to name one of the keys.
    pub is_named: bool,
}

/// The evidence that a key goes to the same row as before.
#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Identity {
    /// The row has the same values.
    #[default]
    Values,
    /// The statements list their rows, so it is enough that the keys come in the same order.
    Order,
    /// The write rebuilds the table and copies its keys. The earlier givers of those still count.
    Copy,
    /// Upserts spell out their keys, and mean whichever rows have them.
    Key,
    /// A query copies keys that mean the same on every replica, whatever the other values are.
    /// The exceptions are the digests of tentative keys, whose rows need the same values.
    StableKey { exceptions: BTreeSet<u32> },
}

impl Expected {
    /// Returns the keys that differ in this execution, each with a digest of its present state.
    pub fn differences(&self, present: &[GivenRow], has_merged: bool) -> BTreeMap<u32, u32> {
        let mut differences = BTreeMap::new();
        let is_upsert = self.identity == Identity::Key && !has_merged;
        if is_upsert || self.identity == Identity::Copy || self.rows == present {
            return differences;
        }
        let mut rest = self.rows.iter();
        let is_subsequence = present.iter().all(|row| rest.any(|it| it.key == row.key));
        let mut seen = by_key(&self.rows);
        let mut present = by_key(present);
        if let Identity::StableKey { exceptions } = &self.identity {
            for (key, values) in seen.iter_mut().chain(&mut present) {
                if !exceptions.contains(key) {
                    *values = 0;
                }
            }
        }
        let is_listed = matches!(self.identity, Identity::Order | Identity::Key);
        for key in seen.keys().chain(present.keys()) {
            let is_same = match present.get(key) {
                None => is_subsequence && self.may_skip && !has_merged,
                Some(_) if is_subsequence && is_listed => true,
                values => values == seen.get(key),
            };
            if !is_same {
                differences.insert(*key, digest(&present.get(key)));
            }
        }
        differences
    }

    /// Returns whether the write names its own keys, and one of them differs in this execution.
    pub fn misses_own_row(&self, present: &[GivenRow]) -> bool {
        if !self.is_named {
            return false;
        }
        let differences = self.differences(present, false);
        self.rows.iter().any(|row| differences.contains_key(&row.key))
    }
}

/// Returns the digest that the triggers compute for a primary key.
pub fn key_digest(key: &[Value]) -> u32 {
    values_digest(key.iter().take(COLUMNS_PER_CALL).map(Value::borrow))
}

/// Returns a digest of values. It skips `NULL`, so a new, empty column changes nothing.
pub fn values_digest<'a>(values: impl Iterator<Item = ValueRef<'a>>) -> u32 {
    let mut checksum = 0;
    for (position, value) in values.enumerate() {
        let (kind, number, bytes): (u8, u64, &[u8]) = match value {
            ValueRef::Null => continue,
            ValueRef::Integer(number) => (b'i', number as u64, &[]),
            ValueRef::Real(number) => (b'r', number.to_bits(), &[]),
            ValueRef::Text(bytes) => (b't', bytes.len() as u64, bytes),
            ValueRef::Blob(bytes) => (b'b', bytes.len() as u64, bytes),
        };
        for part in [&(position as u16).to_le_bytes()[..], &[kind], &number.to_le_bytes(), bytes] {
            checksum = crc32c::crc32c_append(checksum, part);
        }
    }
    checksum
}

/// Returns one digest for each key, of all rows that have had it.
fn by_key(rows: &[GivenRow]) -> BTreeMap<u32, u32> {
    let mut digests = BTreeMap::new();
    for row in rows {
        let digest = digests.entry(row.key).or_default();
        *digest = crc32c::crc32c_append(*digest, &row.values.to_le_bytes());
    }
    digests
}
