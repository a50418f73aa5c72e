//! Refuses a `REPLACE` that would destroy the references to its row.
//!
//! `REPLACE` deletes the old row. SQLite ignores foreign keys by default, so applications use it as
//! an update. Here foreign keys are always on: `REPLACE INTO users VALUES (1, 'ann')` would delete
//! all posts of that user. Only new writes are checked, so a log runs as it always has.

use rusqlite::{Connection, OptionalExtension};

use super::connection::own;
use super::database::Database;
use super::features::replaces;
use super::fragment::{Fragment, Source};
use super::key_searches::{KeySearches, replaces_on_conflict, target};
use super::operation::{Operation, changes_schema};
use crate::error::{Result, invalid};

/// The end of the refusal.
pub const REMEDY: &str = "write INSERT ... ON CONFLICT DO UPDATE, or a DELETE and an INSERT";

impl Database {
    /// Checks a write that has just been tried out, and the triggers that it may fire.
    pub fn check_cascades(&self, operation: &Operation) -> Result<()> {
        if !self.tracker.features().may_replace && !operation.has_word("REPLACE") {
            return Ok(());
        }
        let schema = KeySearches::read(&self.connection)?;
        let mut losses = Vec::new();
        let mut examine = |statement: Fragment<'_>| {
            losses.extend(find_loss(&self.connection, statement)?);
            Ok(())
        };
        for sql in operation.statements().filter(|sql| !changes_schema(sql)) {
            let source = Source::new(sql);
            examine(source.all())?;
            schema.visit_triggers(source.all(), &mut examine)?;
        }
        match losses.first() {
            Some(loss) => Err(invalid(format!("{loss}: {REMEDY}"))),
            None => Ok(()),
        }
    }
}

/// Describes the references that a statement may destroy by replacing a row.
fn find_loss(connection: &Connection, statement: Fragment<'_>) -> rusqlite::Result<Option<String>> {
    let Some(table) = target(statement) else { return Ok(None) };
    let stores_rows = statement.find(&["INSERT", "UPDATE"]) < statement.end;
    // A statement's own OR overrides the table's ON CONFLICT, and so does an upsert.
    let has_own_rule = statement.has_at(statement.find(&["INSERT", "UPDATE"]) + 1, &["OR"])
        || statement.find(&["CONFLICT"]) < statement.end;
    let may_replace = replaces(statement.tokens())
        || (stores_rows && !has_own_rule && replaces_on_conflict(connection, &table)?);
    if !may_replace {
        return Ok(None);
    }
    let query = r#"SELECT name, on_delete FROM sqlite_schema, pragma_foreign_key_list(name) AS key
        WHERE type = 'table' AND lower(key."table") = ?
        AND on_delete NOT IN ('NO ACTION', 'RESTRICT')"#;
    let describe = |row: &rusqlite::Row<'_>| {
        let (child, action): (String, String) = row.try_into()?;
        Ok(format!("a REPLACE in {table} would run the ON DELETE {action} of {child}"))
    };
    own(connection, query)?.query_row([&table], describe).optional()
}
