//! Finds the tables that a statement may search for their highest keys.
//!
//! Applications find their own new row in that way. Only the key that SQLite chooses is sure to be
//! the highest one at a redo, so such a row gets no [fixed key](super::fixed_keys).

use std::collections::{BTreeMap, BTreeSet};

use rusqlite::{Connection, Result};

use super::connection::own;
use super::fragment::{Fragment, Source};
use super::table::Table;

const VERBS: [&str; 4] = ["INSERT", "REPLACE", "UPDATE", "DELETE"];

/// A kind of change that fires triggers.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Event {
    Insert,
    /// An update or a deletion. A foreign key can turn one into the other.
    Change,
}

/// The views and triggers of a database.
pub struct KeySearches<'a> {
    connection: &'a Connection,
    /// The definition of each view.
    views: BTreeMap<String, String>,
    /// The definitions of the triggers of each table or view.
    triggers: BTreeMap<String, Vec<String>>,
}

impl<'a> KeySearches<'a> {
    pub fn read(connection: &'a Connection) -> Result<KeySearches<'a>> {
        let mut all = KeySearches { connection, views: BTreeMap::new(), triggers: BTreeMap::new() };
        let query = "SELECT type = 'view', lower(tbl_name), sql FROM sqlite_schema
            WHERE type IN ('view', 'trigger')";
        for row in own(connection, query)?.query_map([], |row| row.try_into())? {
            let (is_view, name, sql): (bool, String, String) = row?;
            if is_view {
                all.views.insert(name, sql);
            } else {
                all.triggers.entry(name).or_default().push(sql);
            }
        }
        Ok(all)
    }

    /// Returns the tables that a statement searches by itself, or through views.
    pub fn of_statement(&self, statement: Fragment<'_>) -> Result<BTreeSet<String>> {
        let mut tables = self.of_text(statement)?;
        for sql in self.names(statement).iter().filter_map(|name| self.views.get(name)) {
            tables.extend(self.of_text(Source::new(sql).all())?);
        }
        Ok(tables)
    }

    /// Returns the tables that a statement searches in triggers.
    pub fn of_triggers(&self, statement: Fragment<'_>) -> Result<BTreeSet<String>> {
        let mut tables = BTreeSet::new();
        self.visit_triggers(statement, |part| {
            tables.extend(self.of_statement(part)?);
            Ok(())
        })?;
        Ok(tables)
    }

    /// Visits the statements of the triggers that a statement may fire, also through other triggers
    /// and the actions of foreign keys.
    pub fn visit_triggers(
        &self,
        statement: Fragment<'_>,
        mut visit: impl FnMut(Fragment<'_>) -> Result<()>,
    ) -> Result<()> {
        if self.triggers.is_empty() {
            return Ok(());
        }
        let mut pending = events(self.connection, statement)?;
        let mut seen = BTreeSet::new();
        while let Some((table, event)) = pending.pop() {
            if !seen.insert((table.clone(), event)) {
                continue;
            }
            if event == Event::Change {
                let children = children(self.connection, &table)?;
                pending.extend(children.into_iter().map(|child| (child, event)));
            }
            for sql in self.triggers.get(&table).into_iter().flatten() {
                let source = Source::new(sql);
                let all = source.all();
                let on = all.find(&["ON"]);
                if all.has_at(on.saturating_sub(1), &["INSERT"]) != (event == Event::Insert) {
                    continue;
                }
                let body = all.after(all.after(on).find(&["WHEN", "BEGIN"]));
                for part in body.split_at_any(&["BEGIN", ";"]) {
                    visit(part)?;
                    pending.extend(events(self.connection, part)?);
                }
            }
        }
        Ok(())
    }

    /// Returns the tables to whose keys a `max` or `DESC` in this text may apply. Any operand may
    /// stand for the key, unless it is another column of that table.
    fn of_text(&self, text: Fragment<'_>) -> Result<BTreeSet<String>> {
        let operands = maximised_operands(text);
        let mut tables = BTreeSet::new();
        if operands.is_empty() {
            return Ok(tables);
        }
        for name in self.names(text) {
            let Some(table) = Table::find(self.connection, &name)? else { continue };
            let is_other_column = |name: &String| {
                table.columns.contains(name) && table.rowid_alias.as_ref() != Some(name)
            };
            if !operands.iter().all(|it| it.column().is_some_and(|it| is_other_column(&it.text))) {
                tables.insert(name);
            }
        }
        Ok(tables)
    }

    /// Returns the names in a text, and in the views that it uses.
    fn names(&self, text: Fragment<'_>) -> BTreeSet<String> {
        let mut names = BTreeSet::new();
        let mut pending = names_in(text);
        while let Some(name) = pending.pop() {
            let view = self.views.get(&name);
            if names.insert(name)
                && let Some(sql) = view
            {
                pending.extend(names_in(Source::new(sql).all()));
            }
        }
        names
    }
}

/// Returns the table or view that a statement writes.
pub fn target(statement: Fragment<'_>) -> Option<String> {
    let mut rest = statement.after(statement.find(&VERBS));
    if rest.begins_with(&["OR"]) {
        rest = rest.after(rest.start + 1);
    }
    if rest.begins_with(&["INTO", "FROM"]) {
        rest = rest.after(rest.start);
    }
    if rest.has_at(rest.start + 1, &["."]) {
        rest = rest.after(rest.start + 1);
    }
    rest.tokens().first().map(|it| it.name())
}

/// Returns the changes that a statement may make to its own table or view.
fn events(connection: &Connection, statement: Fragment<'_>) -> Result<Vec<(String, Event)>> {
    let Some(table) = target(statement) else { return Ok(Vec::new()) };
    let verb = statement.find(&VERBS);
    let mut events = Vec::new();
    if statement.has_at(verb, &["INSERT", "REPLACE"]) {
        events.push((table.clone(), Event::Insert));
    }
    let query = "SELECT 1 FROM sqlite_schema
        WHERE type = 'table' AND lower(name) = ? AND sql LIKE '%conflict%replace%'";
    if statement.find(&["REPLACE", "UPDATE", "DELETE"]) < statement.end
        || own(connection, query)?.exists([&table])?
    {
        events.push((table, Event::Change));
    }
    Ok(events)
}

/// Returns the tables with a foreign key to this one.
fn children(connection: &Connection, parent: &str) -> Result<Vec<String>> {
    let query = r#"SELECT lower(name) FROM sqlite_schema WHERE type = 'table'
        AND EXISTS (SELECT 1 FROM pragma_foreign_key_list(name) WHERE lower("table") = ?)"#;
    own(connection, query)?.query_map([parent], |row| row.get(0))?.collect()
}

/// Returns the operands of `max` and `DESC`.
fn maximised_operands(text: Fragment<'_>) -> Vec<Fragment<'_>> {
    let mut operands = Vec::new();
    for at in text.start..text.end {
        if text.has_at(at, &["DESC"]) {
            operands.push(text.before(at).since(&["BY", ","]));
        } else if text.has_at(at, &["max"])
            && text.has_at(at + 1, &["("])
            && let [operand] = text.after(at).first_group().split(",")[..]
        {
            operands.push(operand);
        }
    }
    operands
}

fn names_in(text: Fragment<'_>) -> Vec<String> {
    text.tokens().iter().filter(|it| it.is_name()).map(|it| it.name()).collect()
}
