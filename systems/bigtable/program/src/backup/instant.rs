//! Shows that a backup has the tables of Percolator as of one instant.
//!
//! A scan is no snapshot, so a backup reads these tables twice. If each row is the same in both
//! passes, then all had that content between them, because a commit adds a version that no later
//! write takes back. Percolator recovers from any such instant, as from a crash of all its clients.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};

use bigtable_rows::{Name, Row, Schema};

use crate::operator::table_id;

/// The families of a table with transactions: figure 5 of Peng and Dabek (2010).
const FAMILIES: [&str; 3] = ["data", "lock", "write"];

/// The tables that Percolator has for itself.
const ORACLE: &str = "percolator-oracle";
const NOTIFICATIONS: &str = "percolator-notifications";

/// The row with the counter of timestamps. Readers change it too, and a restored one catches up.
const COUNTER: &[u8] = b"oracle";

/// A digest of each table of Percolator that one pass has read.
#[derive(Default)]
pub struct Digests(BTreeMap<Name, (Schema, DefaultHasher)>);

impl Digests {
    /// Adds the next rows of a table, if it is one of Percolator's.
    pub fn add(&mut self, table: &Name, schema: &Schema, rows: &[Row]) {
        let id = table_id(table);
        let has_transactions = FAMILIES.iter().all(|it| schema.families().contains_key(*it));
        if !has_transactions && ![ORACLE, NOTIFICATIONS].contains(&id) {
            return;
        }
        let new = || (schema.clone(), DefaultHasher::new());
        let (_, digest) = self.0.entry(table.clone()).or_insert_with(new);
        rows.iter().filter(|row| id != ORACLE || row.key != COUNTER).for_each(|it| it.hash(digest));
    }

    pub fn tables(&self) -> impl Iterator<Item = (&Name, &Schema)> {
        self.0.iter().map(|(name, (schema, _))| (name, schema))
    }

    /// Returns whether two passes have read the same rows of a table.
    pub fn agrees_with(&self, other: &Digests, table: &Name) -> bool {
        let digest = |pass: &Digests| pass.0.get(table).map(|(_, digest)| digest.finish());
        digest(self) == digest(other)
    }
}
