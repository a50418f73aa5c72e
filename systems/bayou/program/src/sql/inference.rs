//! Infers the premises of a new write from its text, and from what its trial has done.
//!
//! Only the replica that accepts a write does this, so these rules can change between releases.

use std::collections::{BTreeMap, BTreeSet};
use std::slice;

use rusqlite::{Connection, Result};

use super::connection::own;
use super::history;
use super::intent::Premise;
use super::journal::{ANY_KEY, Changes, Executed, Key, Keys, rowid_of};
use super::key_inference::{self, KeyDigests, Trial};
use super::links::{self, Link};
use super::mentions::Mentions;
use super::migration::{self, Migration};
use super::operation::{Operation, changes_schema};
use super::reach::Reach;
use super::table::{ForeignKey, Table};
use super::tentative::TentativeIndex;
use super::value::Value;

struct Inference<'a> {
    executed: Executed<'a>,
    tentative: &'a TentativeIndex,
    /// The statements and checks of all alternatives.
    statements: &'a [Mentions],
    views: BTreeSet<String>,
    premises: BTreeSet<Premise>,
    /// The tables to whose new rows the write refers without looking their keys up.
    guessed: BTreeSet<String>,
}

/// What must be read before the trial of a write.
pub struct BeforeTrial {
    statements: Vec<Mentions>,
    migrated_keys: KeyDigests,
}

impl BeforeTrial {
    pub fn read(
        connection: &Connection,
        tentative: &TentativeIndex,
        operation: &Operation,
    ) -> Result<BeforeTrial> {
        let statements = mentions(operation);
        Ok(BeforeTrial {
            migrated_keys: key_inference::keys_before_migration(connection, tentative, operation)?,
            statements,
        })
    }
}

/// Returns the definitions of the tables that an operation drops, also under a new name.
pub fn definitions(
    connection: &Connection,
    operation: &Operation,
) -> Result<BTreeMap<String, Vec<String>>> {
    let mut dropped = BTreeMap::new();
    for migration in operation.statements().rev().filter_map(Migration::parse) {
        let table = match migration {
            Migration::DropTable(table) => table,
            Migration::RenameTable { from, to } if dropped.contains_key(&to) => from,
            _ => continue,
        };
        let definition = migration::definition(connection, &table)?;
        dropped.insert(table, definition);
    }
    Ok(dropped)
}

/// Returns the premises of an operation that has just been tried out. Adds the rows that it names
/// by their keys to `named`.
pub fn premises(
    executed: Executed<'_>,
    tentative: &TentativeIndex,
    operation: &Operation,
    before: &BeforeTrial,
    rebuilt: &BTreeSet<String>,
    named: &mut Keys,
) -> Result<BTreeSet<Premise>> {
    let BeforeTrial { statements, migrated_keys } = before;
    let has_check = statements.iter().any(|it| it.is_check);
    let query = "SELECT lower(name) FROM sqlite_schema WHERE type = 'view'";
    let mut query = own(executed.connection, query)?;
    let views = query.query_map([], |row| row.get(0))?.collect::<Result<_>>()?;
    let mut it = Inference {
        executed,
        tentative,
        statements,
        views,
        premises: BTreeSet::new(),
        guessed: BTreeSet::new(),
    };
    let unchanged = Changes::default();
    for table in executed.tables.values() {
        let changes = executed.journal.tables.get(&table.name).unwrap_or(&unchanged);
        it.find_named_rows(table, changes)?;
        it.find_reached_rows(table)?;
        if executed.journal.tables.contains_key(&table.name) {
            it.find_changed_by_key(table, changes, named)?;
            it.find_referenced_by_key(table, changes, named)?;
        }
        // A write with a check says itself which rows it needs.
        if !has_check {
            it.find_inserters(table, changes)?;
        }
        if statements.iter().any(|it| it.filled_by_position.as_ref() == Some(&table.name)) {
            let columns = table.columns.clone();
            let drops = history::drops(executed.connection, &table.name)?;
            it.premises.insert(Premise::SameOrder { table: table.name.clone(), columns, drops });
        }
    }
    // Earlier writes of the same migration may have copied what this one destroys.
    let mut migrations = operation.statements().filter_map(Migration::parse);
    if migrations.any(|it| matches!(it, Migration::DropTable(_) | Migration::DropColumn { .. })) {
        for write in &tentative.since_migration {
            let seen = history::deviation(executed.connection, write)?;
            it.premises.insert(Premise::SameOutcome(write.clone(), seen));
        }
    }
    let trial = Trial {
        executed,
        tentative,
        operation,
        statements,
        named,
        guessed: &it.guessed,
        migrated_keys,
        rebuilt,
        views: &it.views,
    };
    it.premises.extend(trial.given_rows()?);
    trial.refuse_computed_keys()?;
    Ok(it.premises)
}

/// Reads the statements and checks of all alternatives, without those that change the schema.
fn mentions(operation: &Operation) -> Vec<Mentions> {
    let mut all = Vec::new();
    for sql in operation.statements() {
        if !changes_schema(sql) {
            all.push(Mentions::find(sql, &operation.parameters));
        } else if let Some(Migration::RenameTable { from, to }) = Migration::parse(sql) {
            for earlier in all.iter_mut().filter(|it| it.target.as_ref() == Some(&from)) {
                earlier.target = Some(to.clone());
            }
        }
    }
    for check in operation.alternatives.iter().flat_map(|it| &it.check) {
        let mut query = Mentions::find(&check.query, &operation.parameters);
        query.is_check = true;
        all.push(query);
    }
    all
}

impl<'a> Inference<'a> {
    /// Adds the rows whose rowids the write gives as constants, for a column of this table.
    fn find_named_rows(&mut self, table: &'a Table, changes: &Changes) -> Result<()> {
        let uses_view = |it: &Mentions| !it.names.is_disjoint(&self.views);
        let concerns = |it: &&Mentions| it.names.contains(&table.name) || uses_view(it);
        let statements = Vec::from_iter(self.statements.iter().filter(concerns));
        if statements.is_empty() {
            return Ok(());
        }
        let mut named = Vec::new();
        let changed = || changes.changed.iter().filter_map(|key| rowid_of(key));
        for column in table.rowid_names() {
            let mut rowids = compared(&statements, column);
            let mut comparisons = statements.iter().filter_map(|it| it.comparisons.get(column));
            let is_computed = comparisons.any(|it| it.is_computed && !it.is_range);
            let indirect = integers(&statements, |it| {
                uses_view(it) || (it.is_indirect && it.names.contains(column))
            });
            rowids.extend(changed().filter(|rowid| is_computed || indirect.contains(rowid)));
            named.push((table, rowids));
        }
        named.push((table, &changes.overwritten & &integers(&statements, |_| true)));
        for Link { column, parent } in self.links(table)? {
            let mut rowids = compared(&statements, &column);
            // A statement that selects the parent's key gets the right one on every replica.
            let mut given = integers(&statements, |it| {
                let has_key = parent.rowid_names().any(|name| it.names.contains(name));
                !(has_key && it.names.contains("select") && it.names.contains(&parent.name))
            });
            let inserted = statements.iter().filter_map(|it| it.inserted(&column, &table.columns));
            given.extend(inserted.flatten().filter_map(|it| it.trim().parse::<i64>().ok()));
            // An upsert or a row value sets the column of an old row without a comparison.
            let is_assigned = statements.iter().any(|it| {
                it.names.contains(&column) && (it.is_indirect || it.names.contains("excluded"))
            });
            let mut rows = Vec::from_iter(&changes.inserted);
            if is_assigned {
                rows.extend(&changes.changed);
            }
            for key in rows {
                let values = self.read(table, slice::from_ref(&column), key)?;
                let rowid = values.and_then(|it| it[0].to_rowid());
                rowids.extend(rowid.filter(|rowid| given.contains(rowid)));
            }
            named.push((parent, rowids));
        }
        for (table, rowids) in named {
            rowids.into_iter().try_for_each(|rowid| self.add_row(table, rowid))?;
        }
        Ok(())
    }

    /// Adds the tentative rows that the write has reached by its changes of this table. Committed
    /// rows keep their rowids.
    fn find_reached_rows(&mut self, table: &'a Table) -> Result<()> {
        let Executed { connection, journal, .. } = self.executed;
        if !journal.tables.contains_key(&table.name) {
            return Ok(());
        }
        let mut ways = vec![(table, Reach::Change)];
        for Link { column, parent } in self.links(table)? {
            ways.push((parent, Reach::Reference { child: table.name.clone(), column }));
        }
        for (target, reach) in ways {
            let Some(listed) = self.tentative.rows.get(&target.name) else { continue };
            let bulk = listed.get(&ANY_KEY).into_iter().flatten();
            let bulk = Vec::from_iter(bulk.map(|it| it.write.to_string()));
            let mut rows = BTreeMap::new();
            for rowid in reach.rowids(self.executed, &target.name)?.unwrap_or_default() {
                let is_new = journal.chosen_with(&target.name, rowid).is_some();
                let is_listed = listed.contains_key(&[Value::Integer(rowid)][..]);
                if (reach == Reach::Change || !is_new)
                    && (is_listed || !bulk.is_empty())
                    && let Some(origin) = history::origin(connection, &target.name, rowid)?
                    && (is_listed || bulk.contains(&origin.write))
                {
                    rows.insert(rowid, origin);
                }
            }
            if !rows.is_empty() {
                let table = target.name.clone();
                self.premises.insert(Premise::FollowsRows { table, reach, rows });
            }
        }
        Ok(())
    }

    /// Adds the rows that the write finds by their keys, and updates, replaces or deletes.
    fn find_changed_by_key(
        &mut self,
        table: &'a Table,
        changes: &Changes,
        named: &mut Keys,
    ) -> Result<()> {
        let statements = self.statements_about(table);
        let mut uses_key = false;
        let mut computes_key = false;
        for statement in &statements {
            uses_key |= !table.is_keyed_by_rowid() && statement.names.contains("into");
            for column in table.key_names().filter(|it| statement.in_condition.contains(*it)) {
                let comparison = statement.comparisons.get(column);
                if comparison.is_some_and(|it| it.is_range)
                    || self.looks_up_parent(statement, table, column)?
                {
                    continue;
                }
                let is_computed = comparison.is_some_and(|it| it.is_computed)
                    || compared(&[statement], column).is_empty();
                uses_key = true;
                computes_key |= is_computed && !statement.has_lookup();
            }
        }
        // A trigger can take the key from any constant.
        let is_indirect = statements.is_empty() && !table.primary_key.is_empty();
        let constants = integers(&Vec::from_iter(self.statements), |_| true);
        for row in &changes.changed {
            let is_named = match rowid_of(row) {
                Some(rowid) if table.is_keyed_by_rowid() => {
                    if computes_key {
                        self.add_row(table, rowid)?;
                    }
                    let may_be_given =
                        uses_key || is_indirect || changes.overwritten.contains(&rowid);
                    computes_key || (may_be_given && constants.contains(&rowid))
                }
                _ => uses_key || is_indirect,
            };
            if is_named {
                self.add_named(table, row.clone(), true, named)?;
            }
        }
        Ok(())
    }

    /// Returns whether a statement takes the value of a column from the table that it refers to.
    /// The rows then follow their parents, which [`Premise::FollowsRows`] checks.
    fn looks_up_parent(
        &self,
        statement: &Mentions,
        table: &'a Table,
        column: &str,
    ) -> Result<bool> {
        let Some((parent, key)) = statement.lookups.get(column) else { return Ok(false) };
        let is_link = |it: &Link<'_>| {
            it.column == column
                && it.parent.name == *parent
                && it.parent.rowid_names().any(|name| name == key)
        };
        Ok(!statement.comparisons.contains_key(column) && self.links(table)?.iter().any(is_link))
    }

    /// Adds the rows whose keys the write stores in this table, unless it looks those keys up.
    fn find_referenced_by_key(
        &mut self,
        table: &'a Table,
        changes: &Changes,
        named: &mut Keys,
    ) -> Result<()> {
        let Executed { connection, tables, journal } = self.executed;
        let statements = self.statements_about(table);
        let is_direct = !statements.is_empty() && !statements.iter().any(|it| it.has_lookup());
        let constants = BTreeSet::from_iter(self.statements.iter().flat_map(|it| &it.constants));
        let mut references = table.foreign_keys(connection, tables)?;
        for Link { column, parent } in self.links(table)? {
            references.push(ForeignKey { from: vec![column], parent, to: parent.key.clone() });
        }
        for ForeignKey { from, parent, to } in references {
            let mut rows = Vec::from_iter(&changes.inserted);
            if statements.iter().any(|it| from.iter().any(|column| it.assigned.contains(column))) {
                rows.extend(&changes.changed);
            }
            for row in rows {
                if let Some(values) = self.read(table, &from, row)?
                    && (is_direct || values.iter().all(|it| constants.contains(&it.to_string())))
                    && let Some(target) = parent.look_up(connection, &parent.key, &to, &values)?
                {
                    let changes = journal.tables.get(&parent.name);
                    let is_own = |it: &Changes| {
                        it.inserted.contains(&target) || it.rekeyed.contains(&target)
                    };
                    if is_direct && changes.is_some_and(is_own) {
                        self.guessed.insert(parent.name.clone());
                    }
                    // A rebuild may renumber such a parent. The lookup of its value identifies it.
                    let is_by_value = parent.primary_key.is_empty()
                        && to != parent.key
                        && values.iter().all(|it| constants.contains(&it.to_string()));
                    self.add_named(parent, target, !is_by_value, named)?;
                }
            }
        }
        Ok(())
    }

    /// Makes the write depend on whatever has given a row its key.
    fn add_named(
        &mut self,
        table: &Table,
        row: Key,
        needs_rowid: bool,
        named: &mut Keys,
    ) -> Result<()> {
        let Executed { connection, journal, .. } = self.executed;
        let changes = journal.tables.get(&table.name);
        if changes.is_some_and(|it| it.inserted.contains(&row) && !it.changed.contains(&row)) {
            return Ok(());
        }
        let sources = self.tentative.sources(connection, &table.name, &row)?;
        if needs_rowid
            && sources.is_empty()
            && table.is_keyed_by_rowid()
            && let Some(rowid) = rowid_of(&row)
        {
            self.add_row(table, rowid)?;
        }
        self.premises.extend(sources.into_iter().map(|it| Premise::HasRun(it.write.clone())));
        named.entry(table.name.clone()).or_default().insert(row);
        Ok(())
    }

    fn statements_about(&self, table: &Table) -> Vec<&'a Mentions> {
        self.statements.iter().filter(|it| it.names.contains(&table.name)).collect()
    }

    fn add_row(&mut self, table: &Table, rowid: i64) -> Result<()> {
        let Executed { connection, journal, .. } = self.executed;
        let key = vec![Value::Integer(rowid)];
        let changes = journal.tables.get(&table.name);
        let is_changed = changes.is_some_and(|it| it.changed.contains(&key));
        if !is_changed && changes.is_some_and(|it| it.inserted.contains(&key)) {
            if let Some(rowids) = journal.chosen_with(&table.name, rowid) {
                let first = *rowids.start();
                self.premises.insert(Premise::NewRow { table: table.name.clone(), rowid, first });
            }
            return Ok(());
        }
        let origin = history::origin(connection, &table.name, rowid)?;
        if origin.is_some() || is_changed || self.read(table, &table.key, &key)?.is_some() {
            self.premises.insert(Premise::SameRow { table: table.name.clone(), rowid, origin });
        }
        Ok(())
    }

    fn links(&self, table: &'a Table) -> Result<Vec<Link<'a>>> {
        links::find(self.executed.connection, self.executed.tables, table)
    }

    /// Adds the tentative writes that have inserted the rows which this one changes or refers to.
    fn find_inserters(&mut self, table: &Table, changes: &Changes) -> Result<()> {
        let Executed { connection, tables, .. } = self.executed;
        if changes.changed.is_empty() && changes.inserted.is_empty() {
            return Ok(());
        }
        let mut rows = Vec::from_iter(changes.changed.iter().map(|key| (table, key.clone())));
        for foreign in table.foreign_keys(connection, tables)? {
            let parent = foreign.parent;
            if !self.tentative.has_rows(&parent.name) {
                continue;
            }
            for row in changes.changed.union(&changes.inserted) {
                let Some(values) = self.read(table, &foreign.from, row)? else { continue };
                let key = parent.look_up(connection, &parent.key, &foreign.to, &values)?;
                rows.extend(key.map(|key| (parent, key)));
            }
        }
        let constants = integers(&Vec::from_iter(self.statements), |_| true);
        for (table, key) in rows {
            let Some(write) = self.tentative.inserter(&table.name, &key).cloned() else { continue };
            // A merge procedure may give the row another key. That does no harm if the application
            // chooses integer keys, and this write has found the row without one.
            let follows_row = match rowid_of(&key) {
                Some(rowid) if !constants.contains(&rowid) => {
                    history::origin(connection, &table.name, rowid)?.is_none()
                }
                _ => false,
            };
            let seen = history::deviation(connection, &write)?;
            self.premises.insert(match follows_row {
                true => Premise::HasRun(write),
                false => Premise::SameOutcome(write, seen),
            });
        }
        Ok(())
    }

    fn read(&self, table: &Table, columns: &[String], key: &Key) -> Result<Option<Vec<Value>>> {
        table.look_up(self.executed.connection, columns, &table.key, key)
    }
}

/// Returns the integers with which statements compare a column.
fn compared(statements: &[&Mentions], column: &str) -> BTreeSet<i64> {
    let comparisons = statements.iter().filter_map(|it| it.comparisons.get(column));
    comparisons.flat_map(|it| &it.constants).filter_map(|it| it.trim().parse().ok()).collect()
}

/// Returns the integers in those statements that meet a condition.
fn integers(statements: &[&Mentions], counts: impl Fn(&Mentions) -> bool) -> BTreeSet<i64> {
    let constants = statements.iter().filter(|it| counts(it)).flat_map(|it| &it.constants);
    constants.filter_map(|it| it.trim().parse().ok()).collect()
}
