//! The trial of a new write: it runs once without effect, and shows what it means.

use std::collections::{BTreeMap, BTreeSet};

use super::fragment::Source;
use super::given_rows::values_digest;
use super::inference::{self, BeforeTrial};
use super::inline_rows::InlineRows;
use super::intent::{Intent, Note, Premise};
use super::joined_keys::JoinedKey;
use super::journal::Keys;
use super::lineage::{Descent, Lineage};
use super::lookups::{Catalog, Finder, Lookup, Lookups, Purpose};
use super::migration::Migration;
use super::named_rows::OwnRow;
use super::operation::{Operation, changes_schema};
use super::runner::{Part, Runner};
use super::sandbox::{Stop, classify};
use super::table::Table;
use super::tentative::TentativeIndex;
use super::value::{Parameters, Value};

/// SQLite's error for triggers that nest too deeply.
const TOO_DEEP: &str = "triggers nested too deep";

/// The repeated changes from which a recursion counts as endless: a quarter of its 100 levels.
const MIN_REPEATED_CHANGES: usize = 25;

/// What the trial of one alternative has shown.
#[derive(Default)]
pub struct Trial {
    pub intent: Intent,
    /// The older rows that it changes or refers to by their primary keys, however it gets those.
    pub named: Keys,
    /// Its lookups, for the tables before the write.
    pub lookups: Lookups,
    /// Its joined keys, for the same tables.
    pub joined: BTreeSet<JoinedKey>,
    /// The rows that it has updated or deleted, by the former names of their tables.
    pub changed: Keys,
    /// The former tables for which `changed` is not known.
    pub untracked: BTreeSet<String>,
    pub own_rows: Vec<OwnRow>,
    /// The number of statements whose lookups are known. A failure leaves the others out.
    pub seen_statements: usize,
    /// Whether it has failed because a trigger changes the same rows again and again.
    pub is_endless: bool,
    /// Whether each rebuilt table keeps its unique values.
    rebuilt: BTreeMap<String, bool>,
    /// The tables in which it has spelled out all unique values that it gives.
    listed: BTreeSet<String>,
}

/// Follows the statements of an alternative.
pub struct Observer {
    lineage: Lineage,
    catalog: Option<Catalog>,
}

impl Trial {
    /// Runs an operation. One that is committed at once needs no premises, but only notes.
    pub fn run(
        &mut self,
        mut runner: Runner<'_>,
        index: &mut TentativeIndex,
        operation: &Operation,
        is_final: bool,
    ) -> Part<Option<usize>> {
        runner.compile(operation)?;
        let connection = runner.connection;
        let definitions = inference::definitions(connection, operation)?;
        index.refresh(connection)?;
        let before =
            if is_final { None } else { Some(BeforeTrial::read(connection, index, operation)?) };
        self.intent.alternative = runner.choose(operation)?;
        if let Some(alternative) = self.intent.alternative {
            let statements = &operation.alternatives[alternative].statements;
            let has_schema = statements.iter().any(|it| changes_schema(it));
            let mut observer = Observer::new(&runner)?;
            let result = runner.run_alternative(operation, alternative, |runner, number| {
                if is_final && !has_schema {
                    return Ok(());
                }
                let trial = if is_final { None } else { Some(&mut *self) };
                observer.observe(runner, &statements[number], &operation.parameters, trial)
            });
            // A recursion that is merely deep changes each row once.
            self.is_endless = matches!(&result, Err(Stop::Fails(why)) if why.contains(TOO_DEEP))
                && runner.tracker.journal().repeated_changes >= MIN_REPEATED_CHANGES;
            result?;
            self.conclude(&runner, &observer.lineage, has_schema)?;
        }
        if let Some(before) = &before {
            runner.watch()?;
            let rebuilt = self.rebuilt.keys().cloned().collect();
            let named = &mut self.named;
            let premises = runner
                .inspect(|it| inference::premises(it, index, operation, before, &rebuilt, named));
            self.intent.premises = premises.map_err(classify)?;
            self.intent.definitions = definitions;
            self.intent
                .premises
                .extend(self.listed.iter().cloned().map(Note::ListsValues).map(Premise::Note));
        }
        Ok(self.intent.alternative)
    }

    /// Returns the notes that decide what the history records for this alternative.
    pub fn notes(&self, alternative: usize) -> impl Iterator<Item = Premise> {
        self.rebuilt.iter().map(move |(table, keeps)| {
            let table = table.clone();
            Premise::Note(Note::Rebuilds { alternative, table, keeps_unique_values: *keeps })
        })
    }

    /// Notes what the statements have done to each table.
    fn conclude(&mut self, runner: &Runner<'_>, lineage: &Lineage, has_schema: bool) -> Part<()> {
        let tables = &runner.tracker.tables;
        let unique = |table: &Table| -> rusqlite::Result<BTreeSet<String>> {
            let columns = table.unique_columns(runner.connection)?.into_iter().flatten().cloned();
            Ok(columns.collect())
        };
        for (name, descent) in lineage.rebuilt() {
            let Some(table) = tables.get(name) else { continue };
            self.rebuilt.insert(name.clone(), unique(table)?.is_disjoint(&descent.foreign));
        }
        let journal = runner.tracker.journal();
        for (name, changes) in &journal.tables {
            let (Some(table), Some(descent)) = (tables.get(name), lineage.descent(name)) else {
                continue;
            };
            let Some(former) = &descent.former else { continue };
            let unique = unique(table)?;
            if descent.is_new || journal.has_omitted_rows {
                self.untracked.insert(former.clone());
            } else if !self.lookups.is_empty() || !self.joined.is_empty() || !unique.is_empty() {
                self.changed.insert(former.clone(), changes.changed.clone());
            }

            let is_generated = unique.iter().any(|column| !table.columns.contains(column));
            let is_listed = unique.is_disjoint(&descent.computed)
                && changes.rekeyed.is_empty()
                && !is_generated;
            if !has_schema && !unique.is_empty() && is_listed {
                self.listed.insert(name.clone());
            }
        }
        Ok(())
    }

    /// Adds a lookup of the next statement, for the table that had its rows before the write.
    fn add(
        &mut self,
        runner: &mut Runner<'_>,
        parameters: &Parameters,
        descent: &Descent,
        mut lookup: Lookup,
        rows: BTreeSet<Vec<Value>>,
    ) -> Part<()> {
        let has_any =
            |columns: &BTreeSet<String>| lookup.key.columns.iter().any(|it| columns.contains(it));
        let is_foreign = has_any(&descent.foreign);
        if (is_foreign || has_any(&descent.computed)) && !lookup.has_subquery {
            for values in &rows {
                self.add_own_row(runner, parameters, &lookup, values, is_foreign)?;
            }
        }
        if let Some(former) = &descent.former
            && !is_foreign
        {
            // An earlier upsert of this write brings a deleted row back.
            if lookup.purpose == Purpose::Update && descent.has_insertion {
                lookup.purpose = Purpose::Other;
            }
            lookup.table = former.clone();
            self.lookups.entry(lookup).or_default().extend(rows);
        }
        Ok(())
    }

    /// Notes the values of a row, if the write itself may have given it the key of a lookup.
    fn add_own_row(
        &mut self,
        runner: &mut Runner<'_>,
        parameters: &Parameters,
        Lookup { table: name, condition, .. }: &Lookup,
        values: &[Value],
        is_foreign: bool,
    ) -> Part<()> {
        let table = &runner.tracker.tables[name];
        let mut columns = table.columns.clone();
        if columns.len() > 1 {
            columns.retain(|column| table.rowid_alias.as_ref() != Some(column));
        }
        let location = table.key.clone();
        let mut search = runner.search(parameters);
        let found = search.rows(name, &location, condition, values)?;
        let Some([row]) = found.as_deref() else { return Ok(()) };
        let found = search.rows(name, &columns, condition, values)?;
        let Some([content]) = found.as_deref() else { return Ok(()) };
        let is_touched = runner.tracker.journal().may_have_touched(name, row);
        if is_foreign || is_touched {
            self.own_rows.push(OwnRow {
                alternative: 0,
                statement: self.seen_statements,
                table: name.clone(),
                condition: condition.clone(),
                values: values.into(),
                location: is_touched.then_some(location),
                columns,
                digest: values_digest(content.iter().map(Value::borrow)),
            });
        }
        Ok(())
    }
}

impl Observer {
    pub fn new(runner: &Runner<'_>) -> Part<Observer> {
        Ok(Observer { lineage: Lineage::read(runner.connection)?, catalog: None })
    }

    /// Reads a statement that is about to run, and adds its lookups to a trial.
    pub fn observe(
        &mut self,
        runner: &mut Runner<'_>,
        sql: &str,
        parameters: &Parameters,
        trial: Option<&mut Trial>,
    ) -> Part<()> {
        if changes_schema(sql) {
            self.catalog = None;
            Migration::parse(sql).into_iter().for_each(|it| self.lineage.note_migration(it));
            trial.into_iter().for_each(|it| it.seen_statements += 1);
            return Ok(());
        }
        runner.watch()?;
        let source = Source::new(sql);
        let mut triggered = BTreeMap::new();
        if let Some(trial) = trial {
            let catalog = match &mut self.catalog {
                Some(catalog) => catalog,
                none => none.insert(Catalog::read(runner.connection)?),
            };
            let mut finder = Finder {
                connection: runner.connection,
                sandbox: runner.sandbox,
                tables: &runner.tracker.tables,
                catalog,
                parameters,
                inline: &InlineRows::find(source.all()),
                lookups: Lookups::new(),
                joined: BTreeSet::new(),
                triggered,
            };
            finder.find(source.all())?;
            triggered = finder.triggered;
            for key in finder.joined {
                let former = self.lineage.descent(&key.table).and_then(|it| it.former.clone());
                trial.joined.extend(former.map(|table| JoinedKey { table, ..key }));
            }
            for (lookup, rows) in finder.lookups {
                if let Some(descent) = self.lineage.descent(&lookup.table) {
                    trial.add(runner, parameters, descent, lookup, rows)?;
                }
            }
            trial.seen_statements += 1;
        }
        self.lineage.note_statement(source.all(), &runner.tracker.tables);
        for sql in triggered.into_keys() {
            self.lineage.note_statement(Source::new(&sql).all(), &runner.tracker.tables);
        }
        Ok(())
    }
}
