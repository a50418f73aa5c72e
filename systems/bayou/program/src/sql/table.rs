//! The columns and keys of a table.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};

use rusqlite::{Connection, OptionalExtension, Result, params_from_iter};

use super::connection::own;
use super::unique_key::{KeyKind, UniqueKey};
use super::value::Value;

/// The application's tables, by their names in lower case.
pub type Tables = BTreeMap<String, Table>;

/// The names that SQL has for every rowid. No column can have the first one.
pub const ROWID: [&str; 3] = ["_rowid_", "rowid", "oid"];

/// A table. All names are in lower case, and without quotes.
#[derive(Default)]
pub struct Table {
    pub name: String,
    pub has_rowid: bool,
    /// The column that is declared as `INTEGER PRIMARY KEY`, and so is the rowid.
    pub rowid_alias: Option<String>,
    /// The declared primary key, in its order.
    pub primary_key: Vec<String>,
    /// What locates a row: the rowid, or else the primary key in the order of the columns.
    pub key: Vec<String>,
    /// The columns that are not generated.
    pub columns: Vec<String>,
    /// All columns that a row stores.
    pub stored: Vec<String>,
    /// SQLite compiles a pragma at each use, so these are read once.
    references: OnceCell<Vec<Reference>>,
    keys: OnceCell<Vec<UniqueKey>>,
}

/// One column of a foreign key: the key's number, the parent, the column, and the parent's column.
type Reference = (u32, String, String, Option<String>);

/// Columns whose values are those of a row in another table.
pub struct ForeignKey<'a> {
    pub from: Vec<String>,
    pub parent: &'a Table,
    pub to: Vec<String>,
}

impl Table {
    pub fn describe(connection: &Connection, name: &str) -> Result<Table> {
        let query = "SELECT NOT wr FROM pragma_table_list(?) WHERE schema = 'main'";
        let has_rowid = own(connection, query)?.query_row([name], |row| row.get(0))?;
        let mut table = Table { name: name.to_ascii_lowercase(), has_rowid, ..Table::default() };
        let mut primary_key = BTreeMap::new();
        let mut has_integer_key = false;
        // `hidden` is 2 for a generated column that is virtual, and 3 for one that is stored.
        let query = "SELECT lower(name), pk, hidden = 0, lower(type) = 'integer'
            FROM pragma_table_xinfo(?) WHERE hidden != 2";
        for column in own(connection, query)?.query_map([name], |row| row.try_into())? {
            let (column, place_in_key, is_plain, is_integer): (String, u32, bool, bool) = column?;
            if place_in_key > 0 {
                primary_key.insert(place_in_key, column.clone());
                table.key.push(column.clone());
                has_integer_key = is_integer;
            }
            if is_plain {
                table.columns.push(column.clone());
            }
            table.stored.push(column);
        }
        table.primary_key.extend(primary_key.into_values());
        if has_rowid {
            if has_integer_key && table.key.len() == 1 {
                table.rowid_alias = table.key.pop();
            }
            table.key = vec![ROWID[0].into()];
        }
        Ok(table)
    }

    /// Describes a table, if there is one of that name.
    pub fn find(connection: &Connection, name: &str) -> Result<Option<Table>> {
        connection.table_exists(None, name)?.then(|| Table::describe(connection, name)).transpose()
    }

    /// Returns whether applications name a row by its rowid.
    pub fn is_keyed_by_rowid(&self) -> bool {
        self.rowid_alias.is_some() || self.primary_key.is_empty()
    }

    /// Returns the columns by which applications name a row.
    pub fn key_columns(&self) -> &[String] {
        if self.is_keyed_by_rowid() { &self.key } else { &self.primary_key }
    }

    /// Returns all names under which SQL reads the rowid or a part of the primary key.
    pub fn key_names(&self) -> impl Iterator<Item = &str> {
        self.rowid_names().chain(self.primary_key.iter().map(String::as_str))
    }

    /// Returns the values of the key columns in a row, unless a change has removed that row.
    pub fn primary_key_of(
        &self,
        connection: &Connection,
        row: &[Value],
    ) -> Result<Option<Vec<Value>>> {
        if row.len() != self.key.len() {
            return Ok(None);
        }
        self.look_up(connection, self.key_columns(), &self.key, row)
    }

    /// Returns the names under which SQL reads the rowid.
    pub fn rowid_names(&self) -> impl Iterator<Item = &str> {
        let is_free = |name: &&str| self.has_rowid && !self.stored.iter().any(|it| it == name);
        ROWID.into_iter().filter(is_free).chain(self.rowid_alias.as_deref())
    }

    /// Returns the declared foreign keys whose parents exist.
    pub fn foreign_keys<'a>(
        &self,
        connection: &Connection,
        tables: &'a Tables,
    ) -> Result<Vec<ForeignKey<'a>>> {
        let query = r#"SELECT id, lower("table"), lower("from"), lower("to")
            FROM pragma_foreign_key_list(?) ORDER BY id, seq"#;
        let mut keys = BTreeMap::new();
        let read =
            || own(connection, query)?.query_map([&self.name], |it| it.try_into())?.collect();
        for (id, parent, from, to) in cached(&self.references, read)?.iter().cloned() {
            let Some(parent) = tables.get(&parent) else { continue };
            let key = keys.entry(id).or_insert(ForeignKey { from: vec![], parent, to: vec![] });
            key.to.extend(to.or_else(|| parent.primary_key.get(key.from.len()).cloned()));
            key.from.push(from);
        }
        Ok(keys.into_values().filter(|key| key.from.len() == key.to.len()).collect())
    }

    /// Returns all ways to find at most one row.
    pub fn keys(&self, connection: &Connection) -> Result<&[UniqueKey]> {
        cached(&self.keys, || {
            let mut keys = UniqueKey::read_indexes(connection, &self.name)?;
            if self.has_rowid {
                let kind = if self.is_keyed_by_rowid() { KeyKind::Primary } else { KeyKind::Rowid };
                keys.push(UniqueKey::rowid(kind, &self.column_for(ROWID[0])));
            }
            Ok(keys)
        })
    }

    /// Returns the lists of columns whose values the history follows beside the primary key.
    pub fn unique_columns(&self, connection: &Connection) -> Result<BTreeSet<&[String]>> {
        let keys = self.keys(connection)?.iter().filter(|it| it.kind == KeyKind::Unique);
        Ok(keys.map(|it| &it.columns[..]).filter(|it| !it.is_empty()).collect())
    }

    /// Returns the column that a name stands for. All names of the rowid give the same one.
    pub fn column_for(&self, name: &str) -> String {
        if self.rowid_names().any(|it| it == name) {
            return self.rowid_alias.clone().unwrap_or_else(|| ROWID[0].into());
        }
        name.into()
    }

    /// Returns whether applications name a row by this column, or by it and others.
    pub fn is_key_column(&self, column: &str) -> bool {
        self.key_columns().iter().any(|it| self.column_for(it) == column)
    }

    /// Returns the columns `wanted` of a row in which the columns `given` have these values.
    pub fn look_up(
        &self,
        connection: &Connection,
        wanted: &[String],
        given: &[String],
        values: &[Value],
    ) -> Result<Option<Vec<Value>>> {
        let query = format!(
            "SELECT {} FROM {} WHERE {}",
            list("", wanted),
            quote(&self.name),
            condition(given)
        );
        let read = |row: &rusqlite::Row<'_>| {
            (0..wanted.len()).map(|index| row.get_ref(index).map(Value::from)).collect()
        };
        own(connection, &query)?.query_row(params_from_iter(values), read).optional()
    }
}

/// Returns the names of the application's tables.
pub fn names(connection: &Connection) -> Result<Vec<String>> {
    let query = "SELECT lower(name) FROM sqlite_schema
        WHERE type = 'table' AND name NOT GLOB 'sqlite_*' AND name NOT GLOB 'bayou_*'";
    own(connection, query)?.query_map([], |row| row.get(0))?.collect()
}

pub fn quote(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "\"\""))
}

/// Returns columns as SQL, each after a prefix such as `new.`.
pub fn list(prefix: &str, columns: &[String]) -> String {
    Vec::from_iter(columns.iter().map(|column| format!("{prefix}{}", quote(column)))).join(", ")
}

/// Returns the SQL that compares each column with a parameter.
pub fn condition(columns: &[String]) -> String {
    Vec::from_iter(columns.iter().map(|column| format!("{} = ?", quote(column)))).join(" AND ")
}

fn cached<T>(cell: &OnceCell<Vec<T>>, read: impl FnOnce() -> Result<Vec<T>>) -> Result<&[T]> {
    if let Some(known) = cell.get() {
        return Ok(known);
    }
    let found = read()?;
    Ok(cell.get_or_init(|| found))
}
