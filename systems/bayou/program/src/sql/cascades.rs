//! Refuses a `REPLACE` that would destroy the references to its row.
//!
//! `REPLACE` deletes the old row. SQLite ignores foreign keys by default, so applications use it as
//! an update. Here foreign keys are always on: `REPLACE INTO users VALUES (1, 'ann')` would delete
//! all posts of that user. Only new writes are checked, so a log runs as it always has.

use std::collections::BTreeSet;

use rusqlite::{Connection, OptionalExtension};

use super::connection::own;
use super::database::Database;
use super::features::replaces;
use super::fragment::{Fragment, Source};
use super::key_searches::{KeySearches, target};
use super::lexer;
use super::operation::{Operation, changes_schema};
use crate::error::{Result, invalid};

/// The end of the refusal.
pub const REMEDY: &str = "write INSERT OR ABORT ... ON CONFLICT DO UPDATE, or UPDATE OR ABORT";

impl Database {
    /// Checks a write that has just been tried out, and the triggers that it may fire.
    pub fn check_cascades(&self, operation: &Operation) -> Result<()> {
        if !self.tracker.features().may_replace && !operation.has_word("REPLACE") {
            return Ok(());
        }
        let schema = KeySearches::read(&self.connection)?;
        let mut tables = BTreeSet::new();
        let mut examine = |statement: Fragment<'_>| {
            if may_replace(&self.connection, statement)? {
                tables.extend(target(statement));
            }
            if !replaces(statement.tokens()) {
                return Ok(());
            }
            // OR REPLACE overrides the rules of the statements in its triggers.
            schema.visit_triggers(statement, |inner| {
                if inner.begins_with(&["INSERT"]) && !is_full_upsert(inner) {
                    tables.extend(target(inner));
                }
                Ok(())
            })
        };
        for sql in operation.statements().filter(|sql| !changes_schema(sql)) {
            let source = Source::new(sql);
            examine(source.all())?;
            schema.visit_triggers(source.all(), &mut examine)?;
        }
        for table in tables {
            if let Some(loss) = find_loss(&self.connection, &table)? {
                return Err(invalid(format!("{loss}: {REMEDY}")));
            }
        }
        Ok(())
    }
}

/// Returns whether a statement may replace a row, by its own rule or by that of its table.
fn may_replace(connection: &Connection, statement: Fragment<'_>) -> rusqlite::Result<bool> {
    if replaces(statement.tokens()) {
        return Ok(true);
    }
    let verb = statement.find(&["INSERT", "UPDATE"]);
    let has_own_rule = statement.has_at(verb + 1, &["OR"]) || is_full_upsert(statement);
    if verb == statement.end || has_own_rule {
        return Ok(false);
    }
    let query = "SELECT sql FROM sqlite_schema WHERE type = 'table' AND lower(name) = ?";
    let definition: Option<String> =
        own(connection, query)?.query_row([target(statement)], |row| row.get(0)).optional()?;
    // After NOT NULL, the rule only stores the column's default.
    let deletes_rows = |words: &[lexer::Token<'_>]| {
        !words[0].is("NULL") && words[2].is("CONFLICT") && words[3].is("REPLACE")
    };
    Ok(definition.is_some_and(|sql| lexer::tokens(&sql).windows(4).any(deletes_rows)))
}

/// Returns whether a statement is an upsert that names no constraint, and so resolves all.
fn is_full_upsert(statement: Fragment<'_>) -> bool {
    statement.has_at(statement.find(&["CONFLICT"]) + 1, &["DO"])
}

/// Describes the references that the replacement of a row of a table would destroy.
fn find_loss(connection: &Connection, table: &str) -> rusqlite::Result<Option<String>> {
    let query = r#"SELECT name, on_delete FROM sqlite_schema, pragma_foreign_key_list(name) AS key
        WHERE type = 'table' AND lower(key."table") = ?
        AND on_delete NOT IN ('NO ACTION', 'RESTRICT')"#;
    let describe = |row: &rusqlite::Row<'_>| {
        let (child, action): (String, String) = row.try_into()?;
        Ok(format!("a REPLACE in {table} would run the ON DELETE {action} of {child}"))
    };
    own(connection, query)?.query_row([table], describe).optional()
}
