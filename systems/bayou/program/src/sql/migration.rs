//! Statements that drop and rename tables.
//!
//! With foreign keys on, SQLite deletes all rows of a table before it drops it, and that cascades.
//! A write that rebuilds a table would thus delete its children. So a write drops a table with
//! foreign keys off, and they are checked at its end.

use rusqlite::Connection;

use super::connection::own;
use super::lexer::{self, Token};
use super::operation::changes_schema;
use super::sandbox::{Stop, classify};

/// A change of the schema that moves or destroys data. Names are in lower case.
pub enum Migration {
    DropTable(String),
    DropColumn { table: String },
    RenameTable { from: String, to: String },
    RenameColumn { table: String, from: String, to: String },
}

impl Migration {
    pub fn parse(sql: &str) -> Option<Migration> {
        if !changes_schema(sql) {
            return None;
        }
        let tokens = lexer::tokens(sql);
        let [verb, object, rest @ ..] = &tokens[..] else { return None };
        match rest {
            _ if !object.is("TABLE") || verb.is("CREATE") => None,
            _ if verb.is("DROP") => rest.last().map(Token::name).map(Migration::DropTable),
            [.., from, rename, keyword, to] if rename.is("RENAME") && keyword.is("TO") => {
                Some(Migration::RenameTable { from: from.name(), to: to.name() })
            }
            [.., from, keyword, to] if keyword.is("TO") => {
                let table = rest.windows(2).find(|pair| pair[1].is("RENAME"))?[0].name();
                Some(Migration::RenameColumn { table, from: from.name(), to: to.name() })
            }
            _ => {
                let pair = rest.windows(2).find(|pair| pair[1].is("DROP"))?;
                Some(Migration::DropColumn { table: pair[0].name() })
            }
        }
    }
}

/// Fails a write that has dropped a table, and left a row without its parent.
pub fn check_children(connection: &Connection, dropped: &str) -> Result<(), Stop> {
    let children = r#"SELECT DISTINCT name FROM sqlite_schema, pragma_foreign_key_list(name)
        WHERE type = 'table' AND lower("table") = ? ORDER BY name"#;
    let orphans = "SELECT 1 FROM pragma_foreign_key_check(?) WHERE lower(parent) = ?";
    for child in own(connection, children)?.query_map([dropped], |row| row.get::<_, String>(0))? {
        let child = child?;
        if own(connection, orphans)?.exists((&child, dropped)).map_err(classify)? {
            return Err(Stop::Fails(format!(
                "rows of {child:.40} refer to rows of the dropped table {dropped:.40}: delete them \
                 first, or rename a full copy to that name in the same write"
            )));
        }
    }
    Ok(())
}

/// Returns the SQL that has created a table, its indexes and its triggers.
pub fn definition(connection: &Connection, table: &str) -> rusqlite::Result<Vec<String>> {
    let query = "SELECT sql FROM sqlite_schema WHERE lower(tbl_name) = ? AND sql IS NOT NULL
        ORDER BY sql";
    own(connection, query)?.query_map([table], |row| row.get(0))?.collect()
}
