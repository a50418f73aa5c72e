//! Turns the lookups of a new write into premises about the rows that they find.
//!
//! Those describe the database before the write, so its trial must be undone.

use std::collections::{BTreeMap, BTreeSet};

use bayou::{Action, Write, WriteId};
use rusqlite::Connection;

use super::connection::write_ids;
use super::given_rows::key_digest;
use super::history::{self, Replaced};
use super::intent::{Intent, Note, Premise};
use super::joined_keys::JoinedKey;
use super::journal::{Key, Keys, rowid_of};
use super::key_changes::Name;
use super::lookups::{Lookup, Lookups, Purpose};
use super::named_rows::{NamedRow, NamedRows, OwnRow, Search, Tenure};
use super::operation::{Operation, changes_schema};
use super::outcome::Outcome;
use super::runner::{Part, Runner};
use super::sandbox::Stop;
use super::table::{Table, Tables};
use super::tentative::{self, Source, TentativeIndex};
use super::terms::Commits;
use super::trial::{Observer, Trial};
use super::unique_key::KeyKind;
use super::value::Value;
use super::{implied_lookups, key_inference, lexer, origin_inference};
use crate::error::{Result, invalid};

/// Reads a tentative write from the log.
pub type Earlier<'a> = &'a dyn Fn(&WriteId) -> Result<Write<Operation>>;

/// One alternative of a new write.
pub struct Pinning<'a> {
    pub index: &'a TentativeIndex,
    pub earlier: Earlier<'a>,
    pub operation: &'a Operation,
    pub alternative: usize,
    pub commits: Commits,
}

/// The rows that lookups have found.
#[derive(Default)]
struct Found {
    all: Keys,
    by_primary_key: Keys,
    /// Whether each of their sources has spelled out its unique values.
    is_listed: BTreeMap<Source, bool>,
}

impl Pinning<'_> {
    /// Adds the premises about the rows of a trial. Returns those that it names by their primary
    /// keys, with an entry for each table in which it finds one by any key.
    pub fn pin(&self, mut runner: Runner<'_>, trial: Trial, intent: &mut Intent) -> Result<Keys> {
        runner.tracker.watch(runner.connection)?;
        // One transaction for all rows takes the file's lock once.
        let _reading = runner.connection.unchecked_transaction()?;
        self.add_premises(&mut runner, trial, intent).map_err(|stop| match stop {
            Stop::Fails(why) => invalid(why),
            Stop::Fault(error) => error,
        })
    }

    fn add_premises(
        &self,
        runner: &mut Runner<'_>,
        mut trial: Trial,
        intent: &mut Intent,
    ) -> Part<Keys> {
        let Pinning { operation, alternative, .. } = *self;
        let connection = runner.connection;
        let parameters = &operation.parameters;
        let statements = &operation.alternatives[alternative].statements;
        self.observe_rest(runner, &mut trial)?;
        runner.sandbox.begin_write(true);
        let tables = &runner.tracker.tables;
        let mut search = Search { connection, sandbox: runner.sandbox, parameters };
        let mut named = std::mem::take(&mut trial.named);
        let mut found = Found::default();
        intent.premises.extend(self.named_rows(
            &mut search,
            tables,
            &trial,
            &trial.lookups,
            &mut found,
        )?);
        let implied = implied_lookups::find(
            connection,
            tables,
            statements,
            parameters,
            &trial.changed,
            &found.all,
        )?;
        intent.premises.extend(self.named_rows(
            &mut search,
            tables,
            &trial,
            &implied,
            &mut found,
        )?);
        let joined =
            self.pin_joined_rows(&mut search, tables, &trial, &found.all, &mut named, intent)?;
        let own_rows = trial.own_rows.into_iter().map(|row| OwnRow { alternative, ..row });
        intent.premises.extend(own_rows.map(Premise::SameOwnRow));
        let by_key = without_renumbered(tables, &named, &found.all);
        let mut computed =
            origin_inference::computed_rows(tables, intent, &by_key, &found.by_primary_key);
        for (table, rows) in joined {
            computed.entry(table).or_default().extend(rows);
        }
        intent.premises.extend(self.givers(connection, tables, &named, &computed, &found.all)?);
        if !trial.joined.is_empty()
            || self.has_committed_row(&[&named, &computed, &found.all], intent)
        {
            intent.premises.insert(Premise::SameCommits(self.commits));
        }
        if operation.alternatives.len() == 1 && !statements.iter().any(|it| changes_schema(it)) {
            remove_covered_rowids(connection, intent, &found.by_primary_key)?;
        }
        for table in found.all.into_keys() {
            let rows = found.by_primary_key.remove(&table).unwrap_or_default();
            named.entry(table).or_default().extend(rows);
        }
        Ok(named)
    }

    /// Returns whether no tentative write has inserted one of these rows, or one that an intent
    /// gives by its rowid.
    fn has_committed_row(&self, rows: &[&Keys], intent: &Intent) -> bool {
        let is_committed = |table: &str, row: &Key| self.index.inserter(table, row).is_none();
        let mut tables = rows.iter().copied().flatten();
        tables.any(|(table, rows)| rows.iter().any(|row| is_committed(table, row)))
            || intent.premises.iter().any(|premise| {
                matches!(premise, Premise::SameRow { table, rowid, .. }
                    if is_committed(table, &vec![Value::Integer(*rowid)]))
            })
    }

    /// Returns the premises about the writes that have given keys to the rows of a trial: to those
    /// that it has `named`, those whose keys it has `computed`, and those that it has `found`.
    fn givers(
        &self,
        connection: &Connection,
        tables: &Tables,
        named: &Keys,
        computed: &Keys,
        found: &Keys,
    ) -> Result<Vec<Premise>> {
        let Pinning { index, alternative, .. } = *self;
        let mut premises =
            origin_inference::keys(connection, tables, index, alternative, computed)?;
        for rows in [computed, found] {
            premises.extend(self.former_givers(connection, tables, rows)?);
            premises.extend(self.givers_before_renames(connection, tables, rows)?);
        }
        for rows in [named, found] {
            premises.extend(key_inference::named_rows(connection, index, alternative, rows)?);
        }
        Ok(premises)
    }

    /// Adds the premises about the rows that a trial has changed through joins, unless lookups have
    /// `found` them. A plain number names its row as a literal does, so such rows go to `named`.
    /// Returns the others that it has joined by their primary keys. Their keys must not be reused.
    fn pin_joined_rows(
        &self,
        search: &mut Search<'_>,
        tables: &Tables,
        trial: &Trial,
        found: &Keys,
        named: &mut Keys,
        intent: &mut Intent,
    ) -> Part<Keys> {
        let Trial { joined, changed, untracked, .. } = trial;
        let mut by_primary_key = Keys::new();
        for JoinedKey { table, key, is_plain_number, .. } in joined {
            if untracked.contains(table) {
                return Err(Stop::Fails(format!(
                    "the write finds rows of {table:.60} by a join, and rebuilds that table or \
                     changes too many rows: split it, or send it to the primary"
                )));
            }
            if key.kind == KeyKind::Primary {
                let mut rows = changed.get(table).cloned().unwrap_or_default();
                rows.retain(|row| !found.get(table).is_some_and(|it| it.contains(row)));
                if *is_plain_number {
                    for rowid in rows.iter().filter_map(|row| rowid_of(row)) {
                        let origin = history::origin(search.connection, table, rowid)?;
                        intent.premises.insert(Premise::SameRow {
                            table: table.clone(),
                            rowid,
                            origin,
                        });
                    }
                    named.entry(table.clone()).or_default().extend(rows);
                } else {
                    by_primary_key.insert(table.clone(), rows);
                }
            }
        }
        let lookups =
            implied_lookups::by_joined_keys(search.connection, tables, joined, changed, found)?;
        let premises = self.named_rows(search, tables, trial, &lookups, &mut Found::default())?;
        intent.premises.extend(premises);
        Ok(by_primary_key)
    }

    /// Returns the premises that no write takes back the key of one of these rows. Such a write
    /// once gave the key to its own row, and has since failed, merged or computed another key. If a
    /// redo restores its effect, it looks like an upsert that brings the named row back.
    fn former_givers(
        &self,
        connection: &Connection,
        tables: &Tables,
        rows: &Keys,
    ) -> Result<Vec<Premise>> {
        let mut premises = Vec::new();
        if self.index.deviating.is_empty() || rows.values().all(BTreeSet::is_empty) {
            return Ok(premises);
        }
        let keys = key_digests(connection, tables, rows)?;
        for write in &self.index.deviating {
            let Some(intent) = self.intent_of(write)? else { continue };
            let outcome = history::deviation(connection, write)?;
            for (table, given) in intent.given_rows().into_iter().flatten() {
                // After a migration, any name may be a former one of these tables.
                let is_other = !rows.contains_key(table)
                    && self.index.since_migration.is_empty()
                    && tables.contains_key(table);
                let mut states = BTreeMap::new();
                for key in given.rows.iter().map(|it| it.key).filter(|it| keys.contains(it)) {
                    let state = history::replacement(connection, write, table, Replaced::Key(key))?;
                    states.insert(key, state);
                }
                if is_other || states.is_empty() {
                    continue;
                }
                let (alternative, write, table) = (self.alternative, write.clone(), table.clone());
                premises.push(if outcome.as_ref().is_some_and(Outcome::is_failure) {
                    Premise::SameOutcome(write, outcome.clone())
                } else {
                    Premise::SameGivenRows { alternative, write, table, states }
                });
            }
        }
        Ok(premises)
    }

    /// Returns the premises that no query gives the key of one of these rows to another row, under
    /// a former name of its table. A redo looks for that only under the present name, and would
    /// take the new row for one that an upsert has brought back.
    fn givers_before_renames(
        &self,
        connection: &Connection,
        tables: &Tables,
        rows: &Keys,
    ) -> Result<Vec<Premise>> {
        let mut premises = Vec::new();
        if self.index.renames.is_empty() || rows.values().all(BTreeSet::is_empty) {
            return Ok(premises);
        }
        let keys = key_digests(connection, tables, rows)?;
        for Source { write, table } in self.queries_before_renames(connection)?.iter().cloned() {
            let outcome = history::deviation(connection, &write)?;
            if outcome.as_ref().is_some_and(Outcome::is_failure) {
                premises.push(Premise::SameOutcome(write, outcome));
                continue;
            }
            let mut states = BTreeMap::new();
            for key in &keys {
                let state = history::replacement(connection, &write, &table, Replaced::Key(*key))?;
                states.insert(*key, state);
            }
            let alternative = self.alternative;
            premises.push(Premise::SameGivenRows { alternative, write, table, states });
        }
        Ok(premises)
    }

    /// Returns the tentative writes that insert the rows of a query, and name a table that a later
    /// one renames.
    fn queries_before_renames(&self, connection: &Connection) -> Result<&[Source]> {
        if let Some(known) = self.index.queries_before_renames.get() {
            return Ok(known);
        }
        let mut queries = Vec::new();
        for write in write_ids(connection, "SELECT stamp, replica FROM bayou_tentative")? {
            let renames = Vec::from_iter(self.index.renames.iter().filter(|it| write < it.write));
            if renames.is_empty() {
                break;
            }
            let Action::Update(operation) = (self.earlier)(&write)?.action else { continue };
            if !operation.has_word("INTO") || !operation.has_word("SELECT") {
                continue;
            }
            let tokens = Vec::from_iter(operation.statements().flat_map(lexer::tokens));
            for Source { table, .. } in renames {
                if tokens.iter().any(|token| token.name() == *table) {
                    queries.push(Source { write: write.clone(), table: table.clone() });
                }
            }
        }
        Ok(self.index.queries_before_renames.get_or_init(|| queries))
    }

    /// Adds the lookups of the statements after a failure. A redo may reach them.
    fn observe_rest(&self, runner: &mut Runner<'_>, trial: &mut Trial) -> Part<()> {
        let statements = &self.operation.alternatives[self.alternative].statements;
        if trial.seen_statements < statements.len() {
            runner.sandbox.begin_write(true);
            let mut observer = Observer::new(runner)?;
            for sql in &statements[trial.seen_statements..] {
                observer.observe(runner, sql, &self.operation.parameters, Some(trial))?;
            }
        }
        Ok(())
    }

    /// Returns a premise for each lookup that finds rows.
    fn named_rows(
        &self,
        search: &mut Search<'_>,
        tables: &Tables,
        trial: &Trial,
        lookups: &Lookups,
        found: &mut Found,
    ) -> Part<Vec<Premise>> {
        let mut premises = Vec::new();
        for (lookup, values) in lookups {
            let Some(table) = tables.get(&lookup.table) else { continue };
            let rows = self.find_rows(search, trial, table, lookup, values, found)?;
            if !rows.is_empty() {
                let is_primary = lookup.key.kind == KeyKind::Primary;
                premises.push(Premise::SameNamedRows(NamedRows {
                    alternative: self.alternative,
                    table: table.name.clone(),
                    condition: lookup.condition.clone(),
                    columns: if is_primary { None } else { Some(lookup.key.columns.clone()) },
                    rows,
                }));
            }
        }
        Ok(premises)
    }

    fn find_rows(
        &self,
        search: &mut Search<'_>,
        trial: &Trial,
        table: &Table,
        lookup: &Lookup,
        all_values: &BTreeSet<Vec<Value>>,
        found: &mut Found,
    ) -> Part<Vec<NamedRow>> {
        let connection = search.connection;
        let name = &table.name;
        let columns = [&table.key[..], table.key_columns(), &lookup.key.columns].concat();
        // A write with a check says itself which rows it needs.
        let needs_rows = lookup.purpose == Purpose::Update
            && self.operation.alternatives.iter().all(|it| it.check.is_none());
        let is_tracked =
            table.keys(connection)?.contains(&lookup.key) && lookup.key.kind == KeyKind::Unique;
        let mut rows = Vec::new();
        for values in all_values {
            let result = search.rows(name, &columns, &lookup.condition, values)?;
            let Some([row]) = result.as_deref() else { continue };
            let (location, rest) = row.split_at(table.key.len());
            let (key, value) = rest.split_at(table.key_columns().len());
            let location = location.to_vec();
            let sources = self.index.sources(connection, name, &location)?;
            let mut row = describe(connection, table, key.into(), &sources)?;
            row.values = values.clone();
            let is_changed = trial.changed.get(name).is_some_and(|it| it.contains(&location));
            row.must_exist = needs_rows && (is_changed || trial.untracked.contains(name));
            if is_tracked {
                let digest = Name::Value(&lookup.key.columns, value).digest();
                let admits_successor =
                    lookup.purpose == Purpose::Upsert || table.primary_key.is_empty();
                let tenure =
                    self.tenure(connection, name, digest, sources.last().copied(), found)?;
                row.tenure = tenure.map(|it| Tenure { admits_successor, ..it });
            }
            rows.push(row);
            if lookup.key.kind == KeyKind::Primary {
                found.by_primary_key.entry(name.clone()).or_default().insert(location.clone());
            }
            found.all.entry(name.clone()).or_default().insert(location);
        }
        Ok(rows)
    }

    /// Returns the history of a unique value, unless a redo can give the value to another row and
    /// leave that history the same. Only a tentative write that computes values can do that.
    fn tenure(
        &self,
        connection: &Connection,
        table: &str,
        digest: i64,
        source: Option<&Source>,
        found: &mut Found,
    ) -> Part<Option<Tenure>> {
        if !history::has_key_origins(connection)? {
            return Ok(None);
        }
        let (origins, _) = history::value_origins(connection, table, digest)?;
        let [.., Some(_)] = origins else { return Ok(None) };
        for origin in &origins {
            if tentative::find(connection, origin.as_deref())?.as_ref() > source.map(|it| &it.write)
            {
                return Ok(None);
            }
        }
        let tenure = Tenure { digest, origins, giver: None, admits_successor: false };
        let Some(source) = source else { return Ok(Some(tenure)) };
        if !found.is_listed.contains_key(source) {
            found.is_listed.insert(source.clone(), self.lists_values(source)?);
        }
        if !found.is_listed[source] || history::deviation(connection, &source.write)?.is_some() {
            return Ok(None);
        }
        Ok(Some(Tenure { giver: Some(source.write.clone()), ..tenure }))
    }

    fn lists_values(&self, source: &Source) -> Result<bool> {
        let note = Note::ListsValues(source.table.clone());
        Ok(self.intent_of(&source.write)?.is_some_and(|it| it.has_note(note)))
    }

    fn intent_of(&self, write: &WriteId) -> Result<Option<Intent>> {
        match (self.earlier)(write)?.action {
            Action::Update(operation) => Intent::of(&operation),
            Action::Create | Action::Retire | Action::TakeOver => Ok(None),
        }
    }
}

/// Returns the digests of the primary keys of some rows.
fn key_digests(connection: &Connection, tables: &Tables, rows: &Keys) -> Result<BTreeSet<u32>> {
    let mut keys = BTreeSet::new();
    for (name, rows) in rows {
        let Some(table) = tables.get(name) else { continue };
        for row in rows {
            keys.extend(table.primary_key_of(connection, row)?.as_deref().map(key_digest));
        }
    }
    Ok(keys)
}

/// Returns the named rows without those that lookups have `found` in tables without a primary key.
/// A rebuild may give those other rowids, and a reference by a unique value still means them.
fn without_renumbered(tables: &Tables, named: &Keys, found: &Keys) -> Keys {
    let mut named = named.clone();
    for (name, rows) in &mut named {
        if tables.get(name).is_some_and(|table| table.primary_key.is_empty())
            && let Some(found) = found.get(name)
        {
            rows.retain(|row| !found.contains(row));
        }
    }
    named
}

/// Removes the premises about committed rowids that lookups have `found`. Theirs say the same.
fn remove_covered_rowids(
    connection: &Connection,
    intent: &mut Intent,
    found: &Keys,
) -> rusqlite::Result<()> {
    for premise in std::mem::take(&mut intent.premises) {
        if let Premise::SameRow { table, rowid, origin } = &premise
            && found.get(table).is_some_and(|rows| rows.contains(&[Value::Integer(*rowid)][..]))
            && tentative::find(connection, origin.as_ref().map(|it| it.write.as_str()))?.is_none()
        {
            continue;
        }
        intent.premises.insert(premise);
    }
    Ok(())
}

/// Returns the identity of the row with a primary key, which these tentative writes may have given.
fn describe(
    connection: &Connection,
    table: &Table,
    key: Key,
    sources: &BTreeSet<&Source>,
) -> rusqlite::Result<NamedRow> {
    let origin_of = |name| history::key_origin(connection, &table.name, name);
    let mut origins = BTreeSet::from([origin_of(Name::Key(&key))?.map(|it| it.write)]);
    // A tentative insertion becomes the origin if another row has had the key meanwhile.
    origins.extend(sources.iter().map(|it| Some(it.write.to_string())));
    let mut chosen = None;
    if table.is_keyed_by_rowid()
        && let Some(rowid) = rowid_of(&key)
    {
        chosen = history::origin(connection, &table.name, rowid)?;
    }
    // The row may get a rowid that no other row has had.
    if tentative::find(connection, chosen.as_ref().map(|it| it.write.as_str()))?.is_some() {
        origins.insert(origin_of(Name::Table)?.map(|it| it.write));
    }
    Ok(NamedRow { values: Vec::new(), must_exist: false, key, origins, chosen, tenure: None })
}
