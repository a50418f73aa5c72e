//! Draws the writes of a client from the rows that its replica shows.

use model::Random;
use rusqlite::Connection;

use super::joins::{self, Join};
use super::reference::COPY;
use super::schema::{COLUMNS, INDEXES, Key, Row, Shape, pick};
use super::script::{Address, Insertion, LINK, Script, Statement};
use crate::error::Result;

pub struct Client<'a> {
    pub random: &'a mut Random,
    /// A copy of the replica's tentative database.
    pub database: &'a Connection,
    pub replica: usize,
    /// A name that no other write has.
    pub name: String,
    /// Whether the clients avoid conflicts: each keeps to its own rows and values, names no rowid,
    /// and leaves the schema to the primary.
    pub is_calm: bool,
}

impl Client<'_> {
    pub fn draw(&mut self) -> Result<Script> {
        let shapes = Shape::read_all(self.database)?;
        let table = pick(self.random, &shapes);
        let other = pick(self.random, &shapes);
        let may_migrate = !self.is_calm || self.replica == 0;
        Ok(match self.random.below(24) {
            0..=5 => vec![self.insert(table)?],
            6 => vec![self.change(table)?, self.insert(table)?],
            7 => vec![self.change(table)?, self.change(other)?],
            8 | 9 if may_migrate => self.migrate(table, other),
            10 if !self.is_calm => self.migrate_and_change(table, other)?,
            11 if !self.is_calm => vec![self.compute(table, other)],
            12 | 13 => vec![self.go_indirectly(table)?],
            _ => vec![self.change(table)?],
        })
    }

    /// Returns the first rows, and in some runs a child table, a view and a trigger for `t0`.
    pub fn found(&mut self) -> Result<Script> {
        let shapes = Shape::read_all(self.database)?;
        let mut script = Script::new();
        for (number, table) in shapes.iter().cycle().take(8).enumerate() {
            let values = Vec::from_iter(COLUMNS.map(|column| self.value(table, column))).join(", ");
            let name = &table.name;
            script.push(Statement::plain(format!(
                "INSERT OR IGNORE INTO {name} VALUES ({values}, 'r0.first{number}', 0)"
            )));
        }
        let key = pick(self.random, &shapes[0].keys);
        let columns = Vec::from_iter(key.parts.iter().map(|(_, column)| *column));
        if !key.is_plain() || columns == ["rowid"] {
            return Ok(script);
        }
        let list = |prefix| Vec::from_iter(columns.iter().map(|it| format!("{prefix}{it}")));
        let (theirs, own, new) = (list("").join(", "), list("k").join(", "), list("new.k"));
        let condition = Vec::from_iter(columns.iter().zip(new).map(|(a, b)| format!("{a} = {b}")));
        let aliases = Vec::from_iter(columns.iter().map(|it| format!("{it} AS k{it}"))).join(", ");
        script.push(Statement::plain(match self.random.below(4) {
            0 => format!("CREATE VIEW link AS SELECT {aliases}, tag FROM t0"),
            1 => format!(
                "CREATE TABLE link ({own}); CREATE TRIGGER obey AFTER INSERT ON link
                 BEGIN DELETE FROM t0 WHERE {}; END",
                condition.join(" AND ")
            ),
            _ => format!(
                "CREATE TABLE link ({own}, FOREIGN KEY ({own}) REFERENCES t0 ({theirs})
                 ON DELETE CASCADE ON UPDATE CASCADE)"
            ),
        }));
        Ok(script)
    }

    /// Returns a statement that finds a row through the child table, the view or the trigger.
    fn go_indirectly(&mut self, fallback: &Shape) -> Result<Statement> {
        let query = "SELECT group_concat(sql) FROM sqlite_schema WHERE tbl_name = 'link'";
        let sql: Option<String> = self.database.query_row(query, [], |row| row.get(0))?;
        let sql = sql.unwrap_or_default().replace('"', "");
        let shapes = Shape::read_all(self.database)?;
        let Some(table) = shapes.iter().find(|it| sql.contains(&format!(" {}", it.name))) else {
            return self.change(fallback);
        };
        let columns = Vec::from_iter(COLUMNS.iter().filter(|it| sql.contains(&format!("k{it}"))));
        let is_key = |key: &Key| key.parts.iter().map(|(_, it)| it).eq(columns.iter().copied());
        let names_rowid = table.is_numbered() && columns.contains(&&"id");
        if !table.keys.iter().any(is_key) || (self.is_calm && names_rowid) {
            return self.change(fallback);
        }
        let row = self.old_row(table)?;
        let condition = |prefix| {
            let parts = columns.iter().map(|it| format!("{prefix}{it} = {}", row[**it]));
            Vec::from_iter(parts).join(" AND ")
        };
        let values = Vec::from_iter(columns.iter().map(|it| row[**it].as_str())).join(", ");
        let sql = if sql.contains("VIEW") {
            format!("INSERT INTO journal SELECT tag FROM link WHERE {}", condition("k"))
        } else if sql.contains("REFERENCES") && self.random.chance(1, 3) {
            format!("DELETE FROM link WHERE {}", condition("k"))
        } else {
            format!("INSERT INTO link VALUES ({values})")
        };
        let address = Address { table: LINK.into(), condition: condition(""), needs_row: false };
        Ok(Statement { sql, addresses: vec![address], insertion: None })
    }

    fn insert(&mut self, table: &Shape) -> Result<Statement> {
        let mut row = Row::from(COLUMNS.map(|column| (column, self.value(table, column))));
        let kind = self.random.below(8);
        if kind >= 5 && self.random.chance(1, 2) {
            let old = self.old_row(table)?;
            for (_, column) in pick(self.random, &table.keys).parts {
                if *column != "rowid" && row[column] != "NULL" {
                    row.insert(column, old[column].clone());
                }
            }
        }
        let tag = format!("r{}.{}", self.replica, self.name);
        let values = Vec::from_iter(COLUMNS.map(|column| row[column].as_str())).join(", ");
        let mut rows = format!("VALUES ({values}, '{tag}')");
        if !self.is_calm && self.random.chance(1, 4) {
            rows = joins::select_from_json(&format!("{values}, '{tag}'"), COLUMNS.len() + 1);
        }
        let rest = format!("INTO {} (id, a, b, u, tag) {rows}", table.name);
        let sql = match kind {
            0..=3 => format!("INSERT {rest}"),
            4 => format!("INSERT OR IGNORE {rest}"),
            5 => format!("REPLACE {rest}"),
            _ => format!("INSERT {rest} ON CONFLICT DO UPDATE SET note = '{}'", self.name),
        };

        let applies =
            |key: &&Key| key.parts[0].1 != "rowid" && (key.filter.is_empty() || row["a"] != "0");
        let keys = table.keys.iter().filter(applies).map(|key| address(table, key, &row));
        let keys = Vec::from_iter(keys);
        let addresses = if kind >= 5 { keys.clone() } else { Vec::new() };
        let insertion = Insertion { tag, keys, may_skip: kind == 4 || kind > 5 };
        Ok(Statement { sql, addresses, insertion: Some(insertion) })
    }

    /// Returns a statement that updates, deletes or reads a row that it finds by a key.
    fn change(&mut self, table: &Shape) -> Result<Statement> {
        let mut keys = table.keys.clone();
        if self.is_calm && table.is_numbered() {
            keys.retain(|key| !key.parts[0].1.ends_with("id"));
        }
        if keys.is_empty() {
            return self.insert_plainly(table);
        }
        let key = pick(self.random, &keys);
        let row = self.old_row(table)?;
        let mut found = address(table, key, &row);
        let condition = self.spell(table, key, &row);
        let name = &table.name;
        let column = *pick(self.random, &COLUMNS);
        let value = self.value(table, column);
        let sql = match self.random.below(14) {
            10.. => {
                let statement =
                    Join::draw(self.random, table, key, &row).change(self.random, &self.name);
                found.needs_row = statement.needs_row;
                return Ok(Statement { addresses: vec![found], ..Statement::plain(statement.sql) });
            }
            0..=3 => format!("DELETE FROM {name} WHERE {condition}"),
            4 | 5 => format!("INSERT INTO journal SELECT tag FROM {name} WHERE {condition}"),
            6 | 7 if value != "NULL" => {
                format!("UPDATE {name} SET {column} = {value} WHERE {condition}")
            }
            _ => format!("UPDATE {name} SET note = '{}' WHERE {condition}", self.name),
        };
        found.needs_row = sql.starts_with("UPDATE");
        Ok(Statement { sql, addresses: vec![found], insertion: None })
    }

    fn insert_plainly(&mut self, table: &Shape) -> Result<Statement> {
        let tag = format!("r{}.{}.{}", self.replica, self.name, self.random.below(1_000));
        Ok(Statement::plain(format!("INSERT INTO {} (tag) VALUES ('{tag}')", table.name)))
    }

    /// Returns one of the ways to write the condition for a key.
    fn spell(&mut self, table: &Shape, key: &Key, row: &Row) -> String {
        let style = self.random.below(10);
        let prefix = if style == 0 { format!("{}.", table.name) } else { String::new() };
        let (mut left, mut right) = (Vec::new(), Vec::new());
        for (form, column) in key.parts {
            left.push(form.replace('#', &format!("{prefix}{column}")));
            right.push(form.replace('#', &row[column]));
        }
        let each = |write: fn(&String, &String) -> String| {
            Vec::from_iter(left.iter().zip(&right).map(|(a, b)| write(a, b))).join(" AND ")
        };
        let condition = match style {
            1 => format!("({}) = ({})", left.join(", "), right.join(", ")),
            2 => format!("({}) IN (VALUES ({}))", left.join(", "), right.join(", ")),
            3 => each(|column, value| format!("{value} == {column}")),
            4 => each(|column, value| format!("{column} IN ({value}, -1)")),
            5 => each(|column, value| format!("{column} = coalesce(NULL, {value})")),
            _ => each(|column, value| format!("{column} = {value}")),
        };
        condition + key.filter
    }

    /// Returns a statement whose keys depend on other rows.
    fn compute(&mut self, table: &Shape, other: &Shape) -> Statement {
        let (Client { name, replica, .. }, target, source) = (&self, &table.name, &other.name);
        let into = format!("INTO {target} (id, a, b, u, tag)");
        let statements = [
            format!(
                "INSERT {into} SELECT count(*) + 1, 1, count(*), char(120 + count(*) % 3), \
                 'r{replica}.{name}' FROM {target}"
            ),
            format!(
                "INSERT OR IGNORE {into} SELECT id, a, b, u, tag || '{COPY}{name}' FROM {source}"
            ),
            format!("UPDATE OR IGNORE {target} SET u = char(120 + (unicode(u) + 1) % 3)"),
            format!("UPDATE OR IGNORE {target} SET id = id + 1, b = 2 - b"),
            format!("DELETE FROM {target} WHERE b > 0"),
        ];
        Statement::plain(pick(self.random, &statements))
    }

    fn migrate(&mut self, table: &Shape, other: &Shape) -> Script {
        let (name, other, write) = (&table.name, &other.name, self.name.clone());
        let rename = |from: &str, to: &str| format!("ALTER TABLE {from} RENAME TO {to}");
        let create = |name: &str| format!("CREATE TABLE {name} {}", table.definition);
        let rebuild = |columns: &str, source: &str| {
            let copy = format!("INSERT INTO next SELECT {columns} FROM {source}");
            let mut steps = vec![create("next"), copy, format!("DROP TABLE {name}")];
            steps.push(rename("next", name));
            let indexes = table.indexes.iter().enumerate();
            steps.extend(
                indexes.map(|(at, it)| format!("CREATE UNIQUE INDEX {write}_{at} ON {name} {it}")),
            );
            steps
        };
        let statements = match self.random.below(if self.is_calm { 3 } else { 12 }) {
            0 => vec![format!("CREATE INDEX {write} ON {name} (note)")],
            1 => rebuild("*", name),
            2 => rebuild("id, a, b, u, tag, ifnull(note, 0)", name),
            3 => rebuild("id + 1, a, 2 - b, char(120 + (unicode(u) + 1) % 3), tag, note", name),
            4 if name != other => {
                rebuild(&format!("id, a, b, u, tag || '{COPY}{write}', 0"), other)
            }
            5 => vec![rename(name, &format!("t{}", self.random.below(4)))],
            6 => vec![format!("DROP TABLE {name}"), rename(other, name), create(other)],
            7 => {
                let index = pick(self.random, &INDEXES);
                vec![format!("CREATE UNIQUE INDEX {write} ON {name} {index}")]
            }
            8 => vec![format!("DROP INDEX first_{name}")],
            _ => vec![rename(name, "spare"), rename(other, name), rename("spare", other)],
        };
        statements.into_iter().map(Statement::plain).collect()
    }

    /// Returns a migration, and a statement for the schema before or after it.
    fn migrate_and_change(&mut self, table: &Shape, other: &Shape) -> Result<Script> {
        let mut script = self.migrate(table, other);
        if self.random.chance(1, 3) {
            let mut change = self.change(table)?;
            // An update is lost anyway if the next statement drops its table.
            if script[0].sql.starts_with("DROP TABLE") {
                change.addresses.iter_mut().for_each(|it| it.needs_row = false);
            }
            script.insert(0, change);
            return Ok(script);
        }
        self.database.execute_batch("PRAGMA foreign_keys = OFF; BEGIN")?;
        if script.iter().all(|it| self.database.execute_batch(&it.sql).is_ok()) {
            let shapes = Shape::read_all(self.database)?;
            let table = pick(self.random, &shapes);
            script.push(self.change(table)?);
        }
        self.database.execute_batch("ROLLBACK")?;
        Ok(script)
    }

    /// Returns a row that the client may use, or else random values.
    fn old_row(&mut self, table: &Shape) -> Result<Row> {
        let owner = if self.is_calm { format!("r{}.*", self.replica) } else { "*".into() };
        let rows = read_rows(self.database, table, &owner)?;
        if rows.is_empty() {
            let names = ["rowid"].into_iter().chain(COLUMNS);
            return Ok(names.map(|column| (column, self.value(table, column))).collect());
        }
        let (_, row) = pick(self.random, &rows);
        Ok(row.clone())
    }

    /// Returns a literal for a column. There are few, so that keys pass from row to row.
    fn value(&mut self, table: &Shape, column: &str) -> String {
        let offset = if self.is_calm { 10 * self.replica as u64 } else { 0 };
        match column {
            "id" if table.is_numbered() && (self.is_calm || self.random.chance(1, 2)) => {
                "NULL".into()
            }
            "id" | "rowid" => (offset + 1 + self.random.below(4)).to_string(),
            "a" => self.random.below(2).to_string(),
            "b" => (offset + self.random.below(3)).to_string(),
            _ if self.is_calm => format!("'{}{offset}'", pick(self.random, &["x", "y", "z", "X"])),
            _ => format!("'{}'", pick(self.random, &["x", "y", "z", "X"])),
        }
    }
}

/// Returns the rows whose tags match a pattern of `GLOB`, each after its tag.
pub fn read_rows(database: &Connection, table: &Shape, tags: &str) -> Result<Vec<(String, Row)>> {
    let rowid = if table.has_primary_key() { "0" } else { "rowid" };
    let query = format!(
        "SELECT quote({rowid}), quote(id), quote(a), quote(b), quote(u), tag FROM {}
         WHERE tag GLOB ? ORDER BY tag",
        table.name
    );
    let mut query = database.prepare(&query)?;
    let mut found = query.query([tags])?;
    let mut rows = Vec::new();
    while let Some(values) = found.next()? {
        let mut row = Row::new();
        for (at, column) in ["rowid"].into_iter().chain(COLUMNS).enumerate() {
            row.insert(column, values.get(at)?);
        }
        rows.push((values.get("tag")?, row));
    }
    Ok(rows)
}

pub fn address(table: &Shape, key: &Key, row: &Row) -> Address {
    let parts = key.parts.iter().map(|(form, column)| {
        format!("{} = {}", form.replace('#', column), form.replace('#', &row[column]))
    });
    let condition = Vec::from_iter(parts).join(" AND ") + key.filter;
    Address { table: table.name.clone(), condition, needs_row: false }
}
