//! The digests of the commits that a log has omitted. They tell whether a snapshot has a write, or
//! only another one with its name. Logs and images of older programs lack the table, or some rows.

use rusqlite::{Connection, OptionalExtension};

use crate::error::Result;
use crate::sql::connection::own;

/// The digests that are kept: ten times the writes of a served log. Each takes about 16 bytes.
/// Commits that a log before format 5 has truncated have none, and cannot be compared.
const KEPT: i64 = 1_000_000;

/// A commit number, and the digest of its write.
pub type Entry = (u64, u64);

pub fn get(connection: &Connection, number: u64) -> Result<Option<u64>> {
    if !has_table(connection)? {
        return Ok(None);
    }
    let mut query = own(connection, "SELECT digest FROM bayou_digests WHERE number = ?")?;
    let digest: Option<i64> = query.query_row([number as i64], |row| row.get(0)).optional()?;
    Ok(digest.map(|digest| digest as u64))
}

/// Returns the entries after a commit number, in order.
pub fn after(connection: &Connection, number: u64) -> Result<Vec<Entry>> {
    let mut entries = Vec::new();
    if has_table(connection)? {
        let query = "SELECT number, digest FROM bayou_digests WHERE number > ? ORDER BY number";
        for row in own(connection, query)?.query_map([number as i64], |row| row.try_into())? {
            let (number, digest): (i64, i64) = row?;
            entries.push((number as u64, digest as u64));
        }
    }
    Ok(entries)
}

/// Adds entries within the caller's transaction, and removes the oldest ones.
pub fn add(connection: &Connection, entries: &[Entry]) -> Result<()> {
    connection.execute_batch(
        "CREATE TABLE IF NOT EXISTS bayou_digests (number INTEGER PRIMARY KEY, digest INTEGER)",
    )?;
    let mut insert = own(connection, "REPLACE INTO bayou_digests VALUES (?, ?)")?;
    for &(number, digest) in entries {
        insert.execute([number as i64, digest as i64])?;
    }
    let delete =
        "DELETE FROM bayou_digests WHERE number <= (SELECT max(number) FROM bayou_digests) - ?";
    own(connection, delete)?.execute([KEPT])?;
    Ok(())
}

/// Removes the table.
pub fn remove_all(connection: &Connection) -> Result<()> {
    Ok(connection.execute_batch("DROP TABLE IF EXISTS bayou_digests")?)
}

fn has_table(connection: &Connection) -> Result<bool> {
    let query = "SELECT 1 FROM sqlite_schema WHERE type = 'table' AND name = 'bayou_digests'";
    Ok(own(connection, query)?.exists([])?)
}
