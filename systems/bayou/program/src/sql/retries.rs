//! The failed writes that are settled, in the table `bayou_retries`.
//!
//! A retry takes the place of a failed write, whatever its own outcome is. So the work is listed
//! once, and takes effect once, even if several replicas retry it while they are apart.

use std::collections::BTreeMap;

use bayou::WriteId;
use rusqlite::{Connection, OptionalExtension, Result};

use super::connection::own;
use super::history;
use super::undo::Tracker;
use super::value::Value;
use crate::error::Error;

/// The first retry creates the table.
pub const SCHEMA: &str =
    "CREATE TABLE bayou_retries (write TEXT PRIMARY KEY, retry TEXT) WITHOUT ROWID";

/// The reason for which a retry has no place to take.
pub struct Obstacle {
    pub why: String,
    /// The write that does the work instead.
    write: String,
}

/// Returns the failed writes that no other one has replaced, in order.
pub fn open_failures(connection: &Connection) -> crate::error::Result<Vec<WriteId>> {
    let mut open = Vec::new();
    for id in history::failed_writes(connection)? {
        if replacement(connection, &id)?.is_none() {
            open.push(id);
        }
    }
    Ok(open)
}

/// Returns the name of the write that has taken the place of a failed one.
pub fn replacement(connection: &Connection, id: &WriteId) -> Result<Option<String>> {
    if !exists(connection)? {
        return Ok(None);
    }
    let mut query = own(connection, "SELECT retry FROM bayou_retries WHERE write = ?")?;
    query.query_row([id.to_string()], |row| row.get(0)).optional()
}

/// Returns an earlier attempt of each retry: the write whose place it has taken, or would have.
pub fn originals(connection: &Connection) -> crate::error::Result<BTreeMap<WriteId, WriteId>> {
    let mut originals = BTreeMap::new();
    if !exists(connection)? {
        return Ok(originals);
    }
    let mut replacements = BTreeMap::<WriteId, WriteId>::new();
    let mut query = own(connection, "SELECT write, retry FROM bayou_retries")?;
    for row in query.query_map([], |row| row.try_into())? {
        let (write, retry): (String, String) = row?;
        let parse = |name: String| name.parse().map_err(Error::Damaged);
        replacements.insert(parse(write)?, parse(retry)?);
    }
    // Retries that have met an obstacle lead to the same write, but its original is the earliest.
    for (write, replacement) in &replacements {
        if write < replacement {
            originals.entry(replacement.clone()).or_insert_with(|| write.clone());
        }
    }
    for (write, replacement) in &replacements {
        let original = originals.get(replacement).unwrap_or(replacement).clone();
        if original < *write {
            originals.entry(write.clone()).or_insert(original);
        }
    }
    Ok(originals)
}

/// Returns why a retry of a write must not run, if it must not.
pub fn obstacle(connection: &Connection, original: &WriteId) -> Result<Option<Obstacle>> {
    if let Some(other) = replacement(connection, original)? {
        return Ok(Some(Obstacle {
            why: format!("{other} has replaced {original}"),
            write: other,
        }));
    }
    if history::deviation(connection, original)?.is_some_and(|it| it.is_failure()) {
        return Ok(None);
    }
    Ok(Some(Obstacle { why: format!("{original} has not failed"), write: original.to_string() }))
}

/// Lets a retry take the place of its original. After an obstacle, settles the retry itself.
pub fn settle(
    connection: &Connection,
    tracker: &Tracker,
    retry: &WriteId,
    original: &WriteId,
    obstacle: Option<Obstacle>,
) -> Result<()> {
    let (settled, replacement) = match obstacle {
        Some(obstacle) => (retry.to_string(), obstacle.write),
        None => (original.to_string(), retry.to_string()),
    };
    own(connection, "INSERT INTO bayou_retries VALUES (?, ?)")?
        .execute([&settled, &replacement])?;
    tracker.touch("bayou_retries", vec![Value::Text(settled.into())]);
    Ok(())
}

pub fn exists(connection: &Connection) -> Result<bool> {
    connection.table_exists(None, "bayou_retries")
}
