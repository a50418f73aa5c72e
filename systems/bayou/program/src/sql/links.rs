//! The columns that refer to rows by their rowids.

use rusqlite::{Connection, Result};

use super::connection::own;
use super::table::{Table, Tables, quote};

/// The foreign keys that are followed from a column to a rowid. They can form a circle.
const MAX_HOPS: usize = 4;

/// A column that holds the rowids of a table.
pub struct Link<'a> {
    pub column: String,
    pub parent: &'a Table,
}

/// Returns the columns of a table that hold rowids: those with a foreign key, and those with a
/// name such as `note` or `note_id` for the table `notes`.
pub fn find<'a>(
    connection: &Connection,
    tables: &'a Tables,
    table: &'a Table,
) -> Result<Vec<Link<'a>>> {
    let mut links = Vec::new();
    let declared = table.foreign_keys(connection, tables)?;
    for key in &declared {
        for (column, target) in key.from.iter().zip(&key.to) {
            for parent in follow(connection, tables, key.parent, target, MAX_HOPS)? {
                links.push(Link { column: column.clone(), parent });
            }
        }
    }
    let parents = || tables.values().filter(|parent| parent.has_rowid);
    for column in &table.columns {
        let is_declared = declared.iter().any(|key| key.from.contains(column));
        if is_declared || table.rowid_alias.as_ref() == Some(column) {
            continue;
        }
        let has_suffix = column.ends_with("_id");
        let stem = column.strip_suffix("id").unwrap_or(column).trim_end_matches('_');
        let mut found = Vec::from_iter(parents().filter(|parent| {
            let is_named = matches!(parent.name.strip_prefix(stem), Some("" | "s" | "es"))
                || stem.strip_suffix('y').is_some_and(|it| parent.name == format!("{it}ies"))
                || (column == "parent" && parent.name == table.name);
            is_named && (parent.rowid_alias.is_some() || has_suffix)
        }));
        if found.is_empty() && has_suffix {
            found.extend(parents().filter(|parent| parent.rowid_alias.is_some()));
            if table.has_rowid
                && column != "parent_id"
                && !begins_with_root(connection, table, column)?
            {
                found.retain(|parent| parent.name != table.name);
            }
        }
        links.extend(found.into_iter().map(|parent| Link { column: column.clone(), parent }));
    }
    Ok(links)
}

/// Returns whether the first row has no key in a column, as the root of a tree has none. That
/// tells `manager_id`, which refers to its own table, from `sensor_id`, which does not.
fn begins_with_root(connection: &Connection, table: &Table, column: &str) -> Result<bool> {
    let query = format!(
        "SELECT ifnull((SELECT {} < 1 FROM {} ORDER BY _rowid_ LIMIT 1), TRUE)",
        quote(column),
        quote(&table.name)
    );
    own(connection, &query)?.query_row([], |row| row.get(0))
}

/// Returns the tables whose rowids a column holds, by itself or through its foreign keys.
fn follow<'a>(
    connection: &Connection,
    tables: &'a Tables,
    table: &'a Table,
    column: &String,
    hops: usize,
) -> Result<Vec<&'a Table>> {
    let mut found = Vec::new();
    if table.rowid_alias.as_ref() == Some(column) {
        found.push(table);
    }
    if hops > 0 {
        for key in table.foreign_keys(connection, tables)? {
            if let Some(index) = key.from.iter().position(|from| from == column) {
                found.extend(follow(connection, tables, key.parent, &key.to[index], hops - 1)?);
            }
        }
    }
    Ok(found)
}
