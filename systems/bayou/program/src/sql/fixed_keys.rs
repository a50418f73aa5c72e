//! Gives the new rows of a tentative write keys that no other replica chooses.
//!
//! The replica writes those keys into the statements before it accepts them, so a redo cannot move
//! the rows. A key is a time in milliseconds, followed by 11 bits of the replica's name. It grows
//! as SQLite's own keys do, and stays below 2^53, which JavaScript reads exactly.
//!
//! One in 2,048 pairs of replicas share those bits. They choose the same key if both insert in the
//! same millisecond or after the same row, and the later write then fails.

use std::collections::BTreeMap;
use std::ops::Range;

use bayou::{ReplicaId, WriteId};
use rusqlite::{Connection, OptionalExtension, Result};

use super::connection::own;
use super::fragment::{Fragment, Source};
use super::key_searches::KeySearches;
use super::lexer::{Kind, Token};
use super::operation::{Operation, changes_schema};
use super::table::{Table, quote};
use super::value::{Parameters, Value};
use crate::encoding::digest;

/// The table whose presence says that a database has fixed keys. Only its founder creates it.
pub const SETTING: &str = "CREATE TABLE bayou_fixed_keys (unused)";

const REPLICA_BITS: u32 = 11;

/// The first of January 2025, in milliseconds since 1970. The remaining 42 bits last 139 years.
const EPOCH: u64 = 1_735_689_600_000;

const MAX_KEY: i64 = (1 << 53) - 1;

/// The range that one write can use up: it has fewer rows than its 2^20 bytes.
const RESERVE: i64 = 1 << (20 + REPLICA_BITS);

/// The new keys of each table, in order.
pub type NewKeys = BTreeMap<String, Vec<i64>>;

/// The text that takes the place of some bytes of a statement.
type Edit = (Range<usize>, String);

struct Chooser<'a> {
    connection: &'a Connection,
    parameters: &'a Parameters,
    /// The lowest key that the present time allows.
    first: i64,
    keys: NewKeys,
    /// For each table, how many statements of this alternative precede the last possible search for
    /// its highest key.
    searches: BTreeMap<String, usize>,
}

/// Adds keys to the insertions of a new write, and returns them. `time` is in milliseconds since
/// 1970. SQLite still chooses the keys of the rows that no plain `VALUES` lists.
pub fn add(
    connection: &Connection,
    operation: &mut Operation,
    replica: &ReplicaId,
    time: u64,
) -> Result<NewKeys> {
    if !is_enabled(connection)? || operation.statements().any(changes_schema) {
        return Ok(NewKeys::new());
    }
    let suffix = i64::from(digest(replica) % (1 << REPLICA_BITS));
    let milliseconds = time.saturating_sub(EPOCH).min(MAX_KEY as u64) as i64;
    let first = (milliseconds.min(MAX_KEY >> REPLICA_BITS) << REPLICA_BITS) | suffix;
    let Operation { alternatives, parameters } = operation;
    let mut chooser =
        Chooser { connection, parameters, first, keys: NewKeys::new(), searches: BTreeMap::new() };
    let searches = KeySearches::read(connection)?;
    for alternative in alternatives {
        chooser.searches.clear();
        for (index, sql) in alternative.statements.iter().enumerate() {
            let source = Source::new(sql);
            for table in searches.of_statement(source.all())? {
                chooser.searches.insert(table, index);
            }
            // A trigger sees the rows of its own statement.
            for table in searches.of_triggers(source.all())? {
                chooser.searches.insert(table, index + 1);
            }
        }
        for (index, sql) in alternative.statements.iter_mut().enumerate() {
            let Some(edits) = chooser.edits(index, sql)? else { continue };
            let mut edited = String::new();
            let mut copied = 0;
            for (range, text) in edits {
                edited.extend([&sql[copied..range.start], &text]);
                copied = range.end;
            }
            *sql = edited + &sql[copied..];
        }
    }
    Ok(chooser.keys)
}

/// Returns the tables in which SQLite has chosen an `INTEGER PRIMARY KEY` for an executed write,
/// although the database has fixed keys.
pub fn exceptions(
    connection: &Connection,
    write: &WriteId,
    fixed: &NewKeys,
) -> Result<Vec<String>> {
    let mut tables = Vec::new();
    if !is_enabled(connection)? {
        return Ok(tables);
    }
    let query = "SELECT name, last FROM bayou_origins WHERE write = ?";
    for row in own(connection, query)?.query_map([write.to_string()], |row| row.try_into())? {
        let (name, last): (String, i64) = row?;
        // A fixed key has an origin too, if its statement looks as if it computed rowids.
        let is_fixed = fixed.get(&name).is_some_and(|keys| keys.binary_search(&last).is_ok());
        if !is_fixed
            && !tables.contains(&name)
            && Table::find(connection, &name)?.is_some_and(|it| it.rowid_alias.is_some())
        {
            tables.push(name);
        }
    }
    Ok(tables)
}

fn is_enabled(connection: &Connection) -> Result<bool> {
    connection.table_exists(None, "bayou_fixed_keys")
}

impl Chooser<'_> {
    /// Returns the edits that give keys to the rows of an insertion, in order.
    fn edits(&mut self, index: usize, sql: &str) -> Result<Option<Vec<Edit>>> {
        let source = Source::new(sql);
        let all = source.all();
        let [insert, into, name, next, ..] = all.tokens() else { return Ok(None) };
        if !insert.is("INSERT") || !into.is("INTO") || !next.is_any(&["(", "VALUES", "DEFAULT"]) {
            return Ok(None);
        }
        let Some(table) = self.find_table(&name.name())? else { return Ok(None) };
        let Some(column) = &table.rowid_alias else { return Ok(None) };
        // A write that finds its own row by the highest key needs the one that SQLite chooses.
        if self.searches.get(&table.name).is_some_and(|search| *search > index) {
            return Ok(None);
        }
        let column_sql = quote(column);
        if next.is("DEFAULT") {
            let Some(key) = self.next_key(&table)? else { return Ok(None) };
            let text = format!("({column_sql}) VALUES ({key})");
            return Ok((all.end == 5).then(|| vec![(next.span(sql).start..sql.len(), text)]));
        }
        let values = all.find(&["VALUES"]);
        let rows = all.after(values).split(",");
        let is_row =
            |row: &Fragment<'_>| row.begins_with(&["("]) && row.first_group().end + 1 == row.end;
        let listed = all.before(values).first_group();
        let has_other_clause = values != if next.is("(") { listed.end + 1 } else { listed.end };
        if has_other_clause || rows.is_empty() || !rows.iter().all(is_row) {
            return Ok(None);
        }
        let names =
            Vec::from_iter(listed.tokens().iter().filter(|it| !it.is(",")).map(Token::name));
        let names = if next.is("(") { &names } else { &table.columns };
        let place = names.iter().position(|name| table.column_for(name) == *column);
        let at_end = |row: Fragment<'_>, text: &str| {
            let end = all.tokens()[row.end].span(sql).start;
            (end..end, format!(", {text}"))
        };
        let mut edits = Vec::from_iter(place.is_none().then(|| at_end(listed, &column_sql)));
        for row in rows.iter().map(|row| row.first_group()) {
            let given = place.and_then(|place| row.split(",").get(place).copied());
            let null = given.and_then(|it| self.null(it));
            if place.is_some() && null.is_none() {
                continue;
            }
            let Some(key) = self.next_key(&table)? else { return Ok(None) };
            edits.push(match null {
                // The parameter stays in use.
                Some(it) if it.kind == Kind::Parameter => {
                    (it.span(sql), format!("coalesce({}, {key})", it.text))
                }
                Some(it) => (it.span(sql), key.to_string()),
                None => at_end(row, &key.to_string()),
            });
        }
        Ok(Some(edits))
    }

    /// Returns a table, unless a clause of it could hide that two rows have got one key.
    fn find_table(&self, name: &str) -> Result<Option<Table>> {
        let query = "SELECT 1 FROM sqlite_schema WHERE type = 'table' AND rootpage > 0
            AND name = ? COLLATE NOCASE AND sql NOT LIKE '%on conflict%'";
        if !own(self.connection, query)?.exists([name])? {
            return Ok(None);
        }
        Table::describe(self.connection, name).map(Some)
    }

    /// Returns the token of an expression that is `NULL`, or a parameter with that value.
    fn null<'a>(&self, expression: Fragment<'a>) -> Option<&'a Token<'a>> {
        let [token] = expression.tokens() else { return None };
        let is_null = token.kind == Kind::Parameter
            && self.parameters.get(&token.text[1..]) == Some(&Value::Null);
        (is_null || token.is("NULL")).then_some(token)
    }

    /// Returns the next key of a table, unless the table has outgrown the range of fixed keys.
    fn next_key(&mut self, table: &Table) -> Result<Option<i64>> {
        let last = match self.keys.get(&table.name).and_then(|keys| keys.last()) {
            Some(last) => *last,
            None => match self.highest_key(table)? {
                highest if highest.max(self.first) > MAX_KEY - RESERVE => return Ok(None),
                highest => highest,
            },
        };
        let suffix = self.first % (1 << REPLICA_BITS);
        let key = self.first.max((((last >> REPLICA_BITS) + 1) << REPLICA_BITS) | suffix);
        self.keys.entry(table.name.clone()).or_default().push(key);
        Ok(Some(key))
    }

    /// Returns the highest key that a table has, or with `AUTOINCREMENT` has ever had.
    fn highest_key(&self, table: &Table) -> Result<i64> {
        let query = format!("SELECT ifnull(max(_rowid_), 0) FROM {}", quote(&table.name));
        let highest: i64 = own(self.connection, &query)?.query_row([], |row| row.get(0))?;
        if !self.connection.table_exists(None, "sqlite_sequence")? {
            return Ok(highest);
        }
        let query = "SELECT CAST(seq AS INTEGER) FROM sqlite_sequence WHERE lower(name) = ?";
        let counter = own(self.connection, query)?.query_row([&table.name], |row| row.get(0));
        Ok(highest.max(counter.optional()?.unwrap_or(0)))
    }
}
