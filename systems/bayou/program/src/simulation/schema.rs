//! Random tables. All have the same columns, and differ in their keys.
//!
//! The column `tag` holds the identity of a row. It belongs to no key, and no update changes it.

use std::collections::BTreeMap;

use model::Random;
use rusqlite::Connection;

use crate::error::Result;

/// The columns that keys consist of.
pub const COLUMNS: [&str; 4] = ["id", "a", "b", "u"];

/// The tables that every run begins with. Clients add no others but by renaming.
pub const TABLES: [&str; 2] = ["t0", "t1"];

/// The type of `id`, the constraint of the table, and its options.
const PRIMARY_KEYS: [(&str, &str, &str); 10] = [
    ("", "", ""),
    ("", "", ""),
    ("INTEGER PRIMARY KEY", "", ""),
    ("INTEGER PRIMARY KEY", "", ""),
    ("INTEGER PRIMARY KEY AUTOINCREMENT", "", ""),
    ("TEXT PRIMARY KEY", "", ""),
    ("BLOB PRIMARY KEY", "", ""),
    ("REAL PRIMARY KEY", "", "WITHOUT ROWID"),
    ("", ", PRIMARY KEY (a, b)", ""),
    ("", ", PRIMARY KEY (a, b)", "WITHOUT ROWID"),
];

const CONSTRAINTS: [&str; 3] = [", UNIQUE (u)", ", UNIQUE (u COLLATE NOCASE)", ", UNIQUE (b, u)"];

/// What follows the table in `CREATE UNIQUE INDEX`.
pub const INDEXES: [&str; 3] = ["(lower(u))", "(u) WHERE a > 0", "(id, b)"];

/// The literal of each column.
pub type Row = BTreeMap<&'static str, String>;

/// A way to find at most one row.
#[derive(Clone, Copy, PartialEq)]
pub struct Key {
    /// The part of the schema that shows that a table has this key.
    sign: &'static str,
    /// The expressions that a statement compares, with `#` for the column.
    pub parts: &'static [(&'static str, &'static str)],
    /// The condition of a partial index.
    pub filter: &'static str,
}

const ROWID: Key = Key { sign: "", parts: &[("#", "rowid")], filter: "" };

const KEYS: [Key; 8] = [
    Key { sign: " PRIMARY KEY,|AUTOINCREMENT", parts: &[("#", "id")], filter: "" },
    Key { sign: "PRIMARY KEY (a, b)", parts: &[("#", "a"), ("#", "b")], filter: "" },
    Key { sign: "UNIQUE (u)", parts: &[("#", "u")], filter: "" },
    Key { sign: "NOCASE", parts: &[("# COLLATE NOCASE", "u")], filter: "" },
    Key { sign: "UNIQUE (b, u)", parts: &[("#", "b"), ("#", "u")], filter: "" },
    Key { sign: "(lower(u))", parts: &[("lower(#)", "u")], filter: "" },
    Key { sign: "WHERE a > 0", parts: &[("#", "u")], filter: " AND a > 0" },
    Key { sign: "(id, b)", parts: &[("#", "id"), ("#", "b")], filter: "" },
];

/// A table as a client finds it.
pub struct Shape {
    pub name: String,
    /// Its statement `CREATE TABLE` from the first parenthesis on.
    pub definition: String,
    /// What follows the table in each of its statements `CREATE UNIQUE INDEX`.
    pub indexes: Vec<&'static str>,
    /// The first one is the primary key or the rowid.
    pub keys: Vec<Key>,
}

impl Key {
    /// Returns whether the key has neither an expression nor a filter.
    pub fn is_plain(&self) -> bool {
        self.filter.is_empty() && self.parts.iter().all(|(form, _)| *form == "#")
    }
}

impl Shape {
    /// Returns the tables that have keys, in the order of their names.
    pub fn read_all(database: &Connection) -> Result<Vec<Shape>> {
        let query =
            "SELECT name, substr(sql, instr(sql, '(')), (SELECT ifnull(group_concat(sql), '')
            FROM sqlite_schema WHERE type = 'index' AND tbl_name = t.name)
            FROM sqlite_schema t WHERE type = 'table' AND name GLOB 't[0-9]*' ORDER BY name";
        let mut shapes = Vec::new();
        for row in database.prepare(query)?.query_map([], |row| row.try_into())? {
            let (name, definition, sql): (String, String, String) = row?;
            let has = |sign: &str| definition.contains(sign) || sql.contains(sign);
            let mut keys =
                Vec::from_iter(KEYS.into_iter().filter(|it| it.sign.split('|').any(has)));
            if !has("PRIMARY KEY") {
                keys.insert(0, ROWID);
            }
            let indexes = INDEXES.into_iter().filter(|it| sql.contains(it)).collect();
            shapes.push(Shape { name, definition, indexes, keys });
        }
        Ok(shapes)
    }

    /// Returns a query that shows all keys.
    pub fn query(&self) -> String {
        let rowid = if self.has_primary_key() { "" } else { "rowid," };
        format!("SELECT {rowid} * FROM {}", self.name)
    }

    pub fn has_primary_key(&self) -> bool {
        self.definition.contains("PRIMARY KEY")
    }

    /// Returns whether SQLite can choose the first key.
    pub fn is_numbered(&self) -> bool {
        self.definition.contains("INTEGER PRIMARY KEY") || !self.has_primary_key()
    }
}

pub fn pick<'a, T>(random: &mut Random, choices: &'a [T]) -> &'a T {
    &choices[random.below(choices.len() as u64) as usize]
}

/// Returns the statements that create the tables of a run.
pub fn draw(random: &mut Random) -> Vec<String> {
    let mut statements = vec!["CREATE TABLE journal (entry); CREATE TABLE staged (k0, k1)".into()];
    let mut primary_key = pick(random, &PRIMARY_KEYS);
    for table in TABLES {
        if random.chance(1, 2) {
            primary_key = pick(random, &PRIMARY_KEYS);
        }
        let (id, key, options) = primary_key;
        let unique = if random.chance(1, 2) { pick(random, &CONSTRAINTS) } else { "" };
        statements.push(format!(
            "CREATE TABLE {table} (id {id}, a, b INTEGER, u TEXT, tag, note{key}{unique}) {options}"
        ));
        if random.chance(1, 3) {
            let index = pick(random, &INDEXES);
            statements.push(format!("CREATE UNIQUE INDEX first_{table} ON {table} {index}"));
        }
        if random.chance(1, 4) {
            statements.push(format!(
                "CREATE TRIGGER audit_{table} AFTER DELETE ON {table}
                 BEGIN INSERT INTO journal VALUES (old.tag); END"
            ));
        }
    }
    statements
}
