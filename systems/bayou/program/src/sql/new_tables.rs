//! Checks the foreign keys of the tables that a write of format 7 creates at its end.
//!
//! A dump may fill a table before it creates the parent. So plain insertions into a new table run
//! with foreign keys off, which skips no action, as long as no trigger can fire.

use std::collections::BTreeSet;

use rusqlite::Connection;

use super::connection::own;
use super::features;
use super::lexer::{self, Token};
use super::migration::Migration;
use super::sandbox::{Stop, classify};

#[derive(Default)]
pub struct NewTables {
    /// Those without a trigger or a constraint with `REPLACE`.
    plain: BTreeSet<String>,
    /// Those that have got rows with foreign keys off.
    unchecked: BTreeSet<String>,
    /// Whether a statement may have left orphans that SQLite has not counted.
    has_uncounted_orphans: bool,
    /// Whether SQLite has counted a violation of a deferred key after some statement.
    pub has_counted_orphans: bool,
}

impl NewTables {
    /// Notes a change of the schema that is about to run.
    pub fn note(&mut self, connection: &Connection, sql: &str) -> rusqlite::Result<()> {
        let tokens = lexer::tokens(sql);
        if lexer::creates(&tokens, "TRIGGER") {
            self.plain.clear();
        } else if lexer::creates(&tokens, "TABLE")
            && !features::replaces(&tokens)
            && let Some(name) = tokens.iter().take_while(|it| !it.is("(")).last().map(Token::name)
        {
            let query = "SELECT 1 FROM sqlite_schema WHERE name = ? COLLATE NOCASE";
            if !own(connection, query)?.exists([&name])? {
                self.plain.insert(name);
            }
        }
        match Migration::parse(sql) {
            Some(Migration::DropTable(table)) => {
                self.plain.remove(&table);
                self.unchecked.remove(&table);
                self.has_uncounted_orphans = true;
            }
            Some(Migration::RenameTable { from, to }) => {
                self.plain.remove(&from);
                if self.unchecked.remove(&from) {
                    self.unchecked.insert(to);
                }
            }
            _ => {}
        }
        Ok(())
    }

    /// Returns whether a statement may run with foreign keys off, and notes its table if so.
    pub fn defer(&mut self, sql: &str) -> bool {
        if self.plain.is_empty() {
            return false;
        }
        let tokens = lexer::tokens(sql);
        let [insert, into, table, rest @ ..] = &tokens[..] else { return false };
        let is_plain = insert.is("INSERT")
            && into.is("INTO")
            && self.plain.contains(&table.name())
            && !rest.first().is_some_and(|it| it.is("."))
            && !rest.iter().any(|it| it.is("CONFLICT"));
        if is_plain {
            self.unchecked.insert(table.name());
            self.has_uncounted_orphans = true;
        }
        is_plain
    }

    /// Fails a write that has left a row of a new table without its parent.
    pub fn check(&mut self, connection: &Connection) -> Result<(), Stop> {
        // The parent of an uncounted orphan lowers the count, and so can hide another violation.
        if self.has_counted_orphans && self.has_uncounted_orphans {
            let query = "SELECT lower(name) FROM sqlite_schema
                WHERE type = 'table' AND sql LIKE '%initially%deferred%'";
            let names: rusqlite::Result<Vec<String>> =
                own(connection, query)?.query_map([], |row| row.get(0))?.collect();
            self.unchecked.extend(names?);
        }
        let orphans = "SELECT 1 FROM pragma_foreign_key_check(?)";
        for table in &self.unchecked {
            if own(connection, orphans)?.exists([table]).map_err(classify)? {
                return Err(Stop::Fails(format!("FOREIGN KEY constraint failed in {table:.60}")));
            }
        }
        Ok(())
    }
}
