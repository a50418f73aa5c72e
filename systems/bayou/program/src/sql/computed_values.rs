//! The unique values that tentative writes compute or update.
//!
//! A redo can give such a value to another row, even if its write keeps its outcome. So the replica
//! notes the row of each before an undo, and compares afterwards. A write that spells out the
//! values of its new rows needs none of this.

use std::collections::BTreeSet;

use bayou::WriteId;
use rusqlite::Connection;
use serde::{Deserialize, Serialize};

use super::connection::own;
use super::database::position;
use super::given_rows::key_digest;
use super::history::{self, Replaced};
use super::intent::{Note, Premise};
use super::journal::{Key, rowid_of};
use super::table::Table;
use super::tentative;
use super::value::Value;
use crate::encoding::{digest, encode};
use crate::error::Result;

/// The values of a unique key, in a row that a write has touched.
#[derive(Serialize, Deserialize)]
pub struct ComputedValue {
    pub write: WriteId,
    pub columns: Vec<String>,
    pub values: Vec<Value>,
    /// The result of [`identity`].
    row: u32,
}

/// Returns the values that the executed tentative writes may have computed in a table.
pub fn find(log: &Connection, database: &Connection, table: &Table) -> Result<Vec<ComputedValue>> {
    let mut found = Vec::new();
    let unique = table.unique_columns(database)?;
    if unique.is_empty() {
        return Ok(found);
    }
    let listing = listing_writes(log, position(database)?, &table.name)?;
    for (write, rows) in tentative::touched_in(database, &table.name, &listing)? {
        for row in &rows {
            for columns in &unique {
                found.extend(ComputedValue::read(database, table, columns, row, &write)?);
            }
        }
    }
    Ok(found)
}

impl ComputedValue {
    /// Returns whether the values have left their row.
    pub fn is_lost(&self, database: &Connection, table: &Table) -> Result<bool> {
        if !table.unique_columns(database)?.contains(&self.columns[..]) {
            return Ok(true);
        }
        Ok(match table.look_up(database, table.key_columns(), &self.columns, &self.values)? {
            Some(key) => identity(database, table, &key, &self.write)? != self.row,
            None => true,
        })
    }

    fn read(
        database: &Connection,
        table: &Table,
        columns: &[String],
        row: &Key,
        write: &WriteId,
    ) -> Result<Option<ComputedValue>> {
        let Some(key) = table.primary_key_of(database, row)? else { return Ok(None) };
        let values = table.look_up(database, columns, &table.key, row)?;
        let Some(values) = values.filter(|it| !it.contains(&Value::Null)) else { return Ok(None) };
        let row = identity(database, table, &key, write)?;
        Ok(Some(ComputedValue { write: write.clone(), columns: columns.into(), values, row }))
    }
}

/// Returns a digest that is the same for a row after a redo, even if SQLite gives it another rowid.
fn identity(database: &Connection, table: &Table, key: &Key, write: &WriteId) -> Result<u32> {
    let state = history::replacement(database, write, &table.name, Replaced::Key(key_digest(key)))?;
    if table.is_keyed_by_rowid()
        && let Some(rowid) = rowid_of(key)
        && let Some(origin) = history::origin(database, &table.name, rowid)?
    {
        return Ok(digest(&(state, origin.write, rowid - origin.first)));
    }
    Ok(digest(&(state, key)))
}

/// Returns the writes after a commit that have [`Note::ListsValues`] for a table. SQLite searches
/// for the bytes of that note, because decoding all writes would slow every redo down.
fn listing_writes(log: &Connection, commit: u64, table: &str) -> Result<BTreeSet<(i64, String)>> {
    let note = encode(&Premise::Note(Note::ListsValues(table.into())));
    let query = "SELECT stamp, replica FROM log
        WHERE (number IS NULL OR number > ?) AND instr(write, ?)";
    let mut query = own(log, query)?;
    let writes = query.query_map((commit as i64, note), |row| row.try_into())?;
    Ok(writes.collect::<rusqlite::Result<_>>()?)
}
