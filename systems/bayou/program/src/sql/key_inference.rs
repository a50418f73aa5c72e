//! Infers the premises about the primary keys that a new write gives, and those that it names.

use std::collections::{BTreeMap, BTreeSet};

use rusqlite::{Connection, Result};

use super::connection::own;
use super::functions::failure;
use super::given_rows::{Expected, Identity, key_digest};
use super::history::{self, Replaced};
use super::intent::{Note, Premise};
use super::journal::{ANY_KEY, Changes, Executed, Keys, TOO_MANY_ROWS};
use super::key_changes::Name;
use super::mentions::{Mentions, Selected};
use super::migration::Migration;
use super::operation::Operation;
use super::table::Table;
use super::tentative::TentativeIndex;
use super::value::Value;

/// The digests of primary keys, by table.
pub type KeyDigests = BTreeMap<String, BTreeSet<u32>>;

/// A write that has just been tried out.
pub struct Trial<'a> {
    pub executed: Executed<'a>,
    pub tentative: &'a TentativeIndex,
    pub operation: &'a Operation,
    pub statements: &'a [Mentions],
    /// The older rows that it names by their keys.
    pub named: &'a Keys,
    /// The tables to whose new rows it refers without looking their keys up.
    pub guessed: &'a BTreeSet<String>,
    /// The result of [`keys_before_migration`].
    pub migrated_keys: &'a KeyDigests,
    /// The tables that it has replaced by copies with the same keys.
    pub rebuilt: &'a BTreeSet<String>,
    pub views: &'a BTreeSet<String>,
}

impl Trial<'_> {
    /// Returns the premises about the keys that the write gives. Fails if none can describe it.
    pub fn given_rows(&self) -> Result<Vec<Premise>> {
        let journal = self.executed.journal;
        let migrated = self.migrated_tables();
        let mut tables = BTreeMap::new();
        let mut premises = Vec::new();
        let unchanged = Changes::default();
        let targets = self.statements.iter().flat_map(|it| &it.target);
        for name in BTreeSet::from_iter(journal.tables.keys().chain(targets)) {
            let changes = journal.tables.get(name).unwrap_or(&unchanged);
            let Some(table) = self.executed.tables.get(name) else { continue };
            let expected = self.expect(table, changes, &migrated)?;
            if matches!(expected.identity, Identity::StableKey { .. }) {
                premises.extend(self.copied_keys(name)?);
            }
            if !expected.rows.is_empty()
                || expected.chosen.is_some()
                || matches!(expected.identity, Identity::Copy | Identity::Key)
            {
                tables.insert(name.clone(), expected);
            }
        }
        let needs_rows = self.statements.len() > 1
            || !self.named.is_empty()
            || tables.values().any(|it| !it.rows.is_empty())
            || journal.tables.keys().any(|table| self.tentative.has_rows(table));
        premises.push(Premise::GivesRows(tables));
        if !needs_rows {
            return Ok(premises);
        }
        if journal.has_omitted_rows {
            return Err(failure(TOO_MANY_ROWS.into()));
        }
        premises.push(Premise::AllRowsTracked);
        Ok(premises)
    }

    /// Returns a note for each table whose keys the write may have copied into this one.
    fn copied_keys(&self, table: &String) -> Result<Vec<Premise>> {
        let insertions = self.statements.iter().filter(|it| it.target.as_ref() == Some(table));
        let mut notes = Vec::new();
        for source in insertions.filter_map(|it| self.sources(it)).flatten() {
            let origin = history::key_origin(self.executed.connection, &source.name, Name::AnyKey)?;
            notes.push(Premise::Note(Note::CopiesKeys {
                table: table.clone(),
                source: source.name.clone(),
                origin: origin.map(|it| it.write),
            }));
        }
        Ok(notes)
    }

    fn expect(
        &self,
        table: &Table,
        changes: &Changes,
        migrated: &BTreeSet<String>,
    ) -> Result<Expected> {
        let about = || self.statements.iter().filter(|it| it.names.contains(&table.name));
        let inserts = |it: &&Mentions| it.target.as_ref() == Some(&table.name);
        let insertions = Vec::from_iter(self.statements.iter().filter(inserts));
        let sets_key = |it: &&Mentions| table.key_names().any(|name| it.assigned.contains(name));
        let updates = Vec::from_iter(about().filter(sets_key));
        let is_copy = !insertions.is_empty()
            && changes.rekeyed.is_empty()
            && self.rebuilt.contains(&table.name)
            && !table.primary_key.is_empty()
            && insertions.iter().all(|it| !it.has_values);
        // The index of tentative rows goes by rowids, which a copy keeps only if they are the key.
        if is_copy && (table.is_keyed_by_rowid() || !self.tentative.has_rows(&table.name)) {
            return Ok(Expected { identity: Identity::Copy, ..Expected::default() });
        }
        let is_constant = |it: &Mentions| {
            migrated.is_empty() && self.sources(it).is_some_and(|tables| tables.is_empty())
        };
        // Without a statement, a trigger or a cascade has done the work.
        let lists_insertions = changes.inserted.is_empty()
            || if insertions.is_empty() {
                self.triggers_list_rows(table)?
            } else {
                insertions.iter().all(|it| lists_rows(it, table) || is_constant(it))
            };
        let lists_updates = changes.rekeyed.is_empty()
            || (!updates.is_empty()
                && updates.iter().all(|it| compares_key(it, table) && !it.has_lookup()));
        let spells_out_keys =
            |it: &Mentions| lists_rows(it, table) && !(it.has_values && it.has_lookup());
        let has_chosen_for_query =
            table.is_keyed_by_rowid() && !changes.chosen.is_empty() && !lists_insertions;
        let identity = if !insertions.is_empty()
            && changes.rekeyed.is_empty()
            && insertions.iter().all(|it| is_upsert(it) && spells_out_keys(it))
        {
            Identity::Key
        } else if lists_insertions && lists_updates {
            Identity::Order
        } else if let [insertion] = insertions[..]
            && migrated.is_empty()
            && changes.rekeyed.is_empty()
            && self.copies_stable_keys(insertion, table, changes)?
        {
            Identity::StableKey { exceptions: BTreeSet::new() }
        } else if is_copy
            && let Some(keys) = self.migrated_keys.get(&table.name)
            && keys.is_subset(&changes.given_rows.iter().map(|it| it.key).collect())
        {
            Identity::StableKey { exceptions: keys.clone() }
        } else {
            Identity::Values
        };
        Ok(Expected {
            rows: changes.given_rows.clone(),
            chosen: has_chosen_for_query.then_some(changes.chosen_values),
            identity,
            may_skip: changes.rekeyed.is_empty()
                && insertions.iter().all(|it| is_upsert(it) || lists_rows(it, table)),
            is_named: self.guessed.contains(&table.name)
                || (changes.has_changed_own_row && about().any(|it| compares_key(it, table))),
        })
    }

    /// Returns the tables that a statement's queries may read, unless a view hides them.
    fn sources(&self, statement: &Mentions) -> Option<Vec<&Table>> {
        let tables = statement.inputs.iter().filter_map(|name| self.executed.tables.get(name));
        statement.inputs.is_disjoint(self.views).then(|| tables.collect())
    }

    /// Returns whether triggers spell out their rows of a table, and fire for fixed rows.
    fn triggers_list_rows(&self, table: &Table) -> Result<bool> {
        let Executed { connection, tables, journal } = self.executed;
        let has_fixed_rows = |it: &Mentions| {
            let mut named = it.names.iter().filter_map(|name| tables.get(name));
            it.has_values || (!it.has_lookup() && named.any(|table| compares_key(it, table)))
        };
        let query = "SELECT lower(tbl_name), sql FROM sqlite_schema WHERE type = 'trigger'";
        let mut has_insertion = false;
        for trigger in own(connection, query)?.query_map([], |row| row.try_into())? {
            let (subject, sql): (String, String) = trigger?;
            if !journal.tables.contains_key(&subject) && !self.views.contains(&subject) {
                continue;
            }
            let mut body = Mentions::of_trigger(&sql);
            body.retain(|it| it.target.as_ref() == Some(&table.name));
            if body.is_empty() {
                continue;
            }
            let may_fire = |it: &&Mentions| match &it.target {
                Some(target) => *target == subject,
                None => !it.is_check && it.names.contains(&subject),
            };
            let mut causes = self.statements.iter().filter(may_fire).peekable();
            if causes.peek().is_none()
                || !causes.all(has_fixed_rows)
                || !body.iter().all(|it| lists_rows(it, table))
            {
                return Ok(false);
            }
            has_insertion = true;
        }
        Ok(has_insertion)
    }

    /// Returns whether each part of an insertion's keys is a constant, the key of a committed row,
    /// or stored text. Any other number may be a position, which passes from row to row.
    fn copies_stable_keys(
        &self,
        insertion: &Mentions,
        table: &Table,
        changes: &Changes,
    ) -> Result<bool> {
        let Executed { connection, tables, journal } = self.executed;
        let Some(sources) = self.sources(insertion) else { return Ok(false) };
        let Some(row) = changes.inserted.first() else { return Ok(false) };
        let Some(sample) = table.primary_key_of(connection, row)? else { return Ok(false) };
        if insertion.queries != 1 || table.primary_key.is_empty() {
            return Ok(false);
        }
        let is_committed = |it: &&Table| {
            let own = journal.tables.get(&it.name);
            !self.tentative.has_rows(&it.name)
                && own.is_none_or(|it| it.inserted.is_empty() && it.rekeyed.is_empty())
        };
        for (part, value) in table.primary_key.iter().zip(sample) {
            let column = match insertion.selected(part, &table.columns) {
                Selected::Constant => continue,
                Selected::Column(column) => column,
                Selected::AllColumns | Selected::Computed => return Ok(false),
            };
            let mut owners = Vec::new();
            for source in &sources {
                // `*` copies by position, not by name.
                if insertion.selects_all() && source.columns != table.columns {
                    return Ok(false);
                }
                if source.key_names().any(|name| name == column) {
                    owners.push(*source);
                }
                let references = source.foreign_keys(connection, tables)?.into_iter();
                owners
                    .extend(references.filter(|it| it.from.contains(&column)).map(|it| it.parent));
            }
            let is_text = matches!(value, Value::Text(_));
            if !owners.iter().all(is_committed) || (owners.is_empty() && !is_text) {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Fails if the write finds rows by computed keys in a table that it also renames or rebuilds.
    /// The journal cannot tell which rows those were before the write.
    pub fn refuse_computed_keys(&self) -> Result<()> {
        let migrated = &self.migrated_tables();
        let is_about = |it: &&Mentions| !it.is_check && !it.names.is_disjoint(migrated);
        let about = Vec::from_iter(self.statements.iter().filter(is_about));
        // No lookup shows the keys that a `WITH` clause gives to an update or a deletion.
        let hides_keys = about.iter().any(|it| it.target.is_none() && it.names.contains("with"));
        for table in migrated.iter().filter_map(|name| self.executed.tables.get(name)) {
            let is_named = self.named.contains_key(&table.name);
            let is_compared = about.iter().any(|it| compares_key(it, table));
            if hides_keys
                || self.guessed.contains(&table.name)
                || (is_named && !is_compared)
                || (is_compared && about.iter().any(|it| computes_key(it, table)))
            {
                return Err(failure(format!(
                    "the write renames or rebuilds {:.60}, and also names rows whose keys may \
                     differ on other replicas: split it, or send it to the primary",
                    table.name
                )));
            }
        }
        Ok(())
    }

    /// Returns both names of each renamed table, and the tables that the write reads and drops.
    fn migrated_tables(&self) -> BTreeSet<String> {
        let is_read = |table: &String| {
            self.statements.iter().any(|it| it.has_lookup() && it.names.contains(table))
        };
        let mut tables = BTreeSet::new();
        for migration in self.operation.statements().filter_map(Migration::parse) {
            match migration {
                Migration::RenameTable { from, to } => tables.extend([from, to]),
                Migration::DropTable(table) if is_read(&table) => _ = tables.insert(table),
                _ => {}
            }
        }
        tables
    }
}

/// Returns the tentative keys of each table that an operation will drop or rename, unless the
/// index omits some.
pub fn keys_before_migration(
    connection: &Connection,
    tentative: &TentativeIndex,
    operation: &Operation,
) -> Result<KeyDigests> {
    let mut tables = KeyDigests::new();
    for migration in operation.statements().filter_map(Migration::parse) {
        if let Migration::DropTable(name) | Migration::RenameTable { from: name, .. } = migration
            && let Some(rows) = tentative.rows.get(&name)
            && !rows.contains_key(&ANY_KEY)
            && let Some(table) = Table::find(connection, &name)?
        {
            let keys = tables.entry(name).or_default();
            for row in rows.keys() {
                keys.extend(table.primary_key_of(connection, row)?.as_deref().map(key_digest));
            }
        }
    }
    Ok(tables)
}

/// Returns the premises about the rows that an alternative names. Its trial must be undone.
pub fn named_rows(
    connection: &Connection,
    tentative: &TentativeIndex,
    alternative: usize,
    named: &Keys,
) -> Result<Vec<Premise>> {
    let mut sources = BTreeMap::<_, BTreeMap<_, _>>::new();
    for (name, rows) in named {
        let Some(table) = Table::find(connection, name)? else { continue };
        for row in rows {
            for source in tentative.sources(connection, name, row)? {
                let Some(key) = table.primary_key_of(connection, row)? else { continue };
                let key = key_digest(&key);
                let state = history::replacement(
                    connection,
                    &source.write,
                    &source.table,
                    Replaced::Key(key),
                )?;
                sources.entry(source).or_default().insert(key, state);
            }
        }
    }
    let premises = sources.into_iter().map(|(source, states)| Premise::SameGivenRows {
        alternative,
        write: source.write.clone(),
        table: source.table.clone(),
        states,
    });
    Ok(premises.collect())
}

fn is_upsert(statement: &Mentions) -> bool {
    ["ignore", "conflict", "exists"].iter().any(|word| statement.names.contains(*word))
}

fn compares_key(statement: &Mentions, table: &Table) -> bool {
    table.key_names().any(|name| {
        statement.in_condition.contains(name)
            && statement.comparisons.get(name).is_some_and(|it| !it.is_range)
    })
}

/// Returns whether a condition finds rows by anything but constants for their primary key.
fn computes_key(statement: &Mentions, table: &Table) -> bool {
    let mut used = table.key_names().filter(|name| statement.in_condition.contains(*name));
    used.any(|name| {
        let is_key = table.is_keyed_by_rowid() || table.primary_key.iter().any(|it| it == name);
        let is_constant = statement.comparisons.get(name).is_some_and(|it| !it.is_computed);
        statement.is_indirect || !is_key || !is_constant
    })
}

/// Returns whether an insertion spells out each row, or at least its key.
fn lists_rows(statement: &Mentions, table: &Table) -> bool {
    let is_constant =
        |column: &String| statement.selected(column, &table.columns) == Selected::Constant;
    statement.has_values
        || (!table.primary_key.is_empty() && table.primary_key.iter().all(is_constant))
}
