//! Tries a new write out, and adds its intent to it.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use bayou::WriteId;

use super::database::Database;
use super::environment::Environment;
use super::history;
use super::intent::{Intent, Note, Premise};
use super::journal::Keys;
use super::mentions::Mentions;
use super::operation::{Alternative, Operation, changes_schema};
use super::origin_inference;
use super::pinning::{Earlier, Pinning};
use super::runner::Runner;
use super::table::ROWID;
use super::terms::Commits;
use crate::error::{Result, invalid};

/// The time after which no further alternative of a new write is tried. One trial gets as long by
/// default.
const MAX_TRIAL_TIME: Duration = Duration::from_secs(100);

/// The circumstances of a new write.
#[derive(Clone, Copy)]
pub struct Acceptance<'a> {
    /// Whether no write can come before it any more.
    pub is_final: bool,
    pub commits: Commits,
    pub earlier: Earlier<'a>,
    /// The failed write whose place it takes.
    pub original: Option<&'a WriteId>,
}

impl Database {
    /// Refuses an operation that would fail now, or that has an alternative which does not compile.
    /// Otherwise adds its intent to it. Returns the rows that it names by their primary keys.
    pub fn try_out(&mut self, operation: &mut Operation, how: Acceptance<'_>) -> Result<Keys> {
        let mut environment = Environment::now()?;
        let (mut intent, named) = loop {
            self.enter(Some(environment.clone()), true)?;
            let inferred = self.infer(operation, how, environment.has_recursion);
            environment = self.sandbox.leave().expect("The trial has an environment.");
            match inferred? {
                Some(inferred) => break inferred,
                None => environment.has_recursion = false,
            }
        };
        let notes = [
            Note::Format5,
            Note::Format6,
            Note::Format7(environment),
            Note::Format8,
            Note::Format9,
        ];
        intent.premises.extend(notes.map(Premise::Note));
        intent.premises.extend(how.original.cloned().map(Note::Retries).map(Premise::Note));
        if how.is_final || operation.statements().any(changes_schema) {
            intent.premises.insert(Premise::SameCommits(how.commits));
        }
        if !history::is_extended(&self.connection)? {
            intent.premises.insert(Premise::Note(Note::ExtendsHistory));
        }
        intent.attach(operation)?;
        Ok(named)
    }

    /// Returns whether a key in an operation names a row of this database.
    pub fn names_rows(&mut self, operation: &Operation, how: Acceptance<'_>) -> Result<bool> {
        let mut copy = operation.clone();
        let named = self.try_out(&mut copy, how)?;
        Ok(!named.is_empty() || Intent::of(&copy)?.is_some_and(|it| it.names_rows()))
    }

    /// Returns the premises of an operation and the rows that it names, unless it `has_recursion`
    /// and a trigger fires itself without end.
    fn infer(
        &mut self,
        operation: &Operation,
        how: Acceptance<'_>,
        has_recursion: bool,
    ) -> Result<Option<(Intent, Keys)>> {
        let Acceptance { is_final, commits, earlier, .. } = how;
        let began = Instant::now();
        let (outcome, mut first) = self.trial(operation, is_final)?;
        if first.is_endless && has_recursion {
            return Ok(None);
        }
        if let Some(why) = outcome.error {
            return Err(invalid(why));
        }
        let mut intent = std::mem::take(&mut first.intent);
        let mut named = Keys::new();
        let mut searched = BTreeSet::new();
        // The keys in the other alternatives also mean the rows that have them now.
        for (index, Alternative { statements, .. }) in operation.alternatives.iter().enumerate() {
            let trial = if intent.alternative == Some(index) {
                std::mem::take(&mut first)
            } else if is_final {
                continue;
            } else if began.elapsed() > MAX_TRIAL_TIME {
                return Err(invalid("the alternatives of the write take too long: split it"));
            } else {
                let alternatives =
                    vec![Alternative { check: None, statements: statements.clone() }];
                let alone = Operation { alternatives, parameters: operation.parameters.clone() };
                self.trial(&alone, is_final)?.1
            };
            if trial.is_endless && has_recursion {
                return Ok(None);
            }
            intent.premises.extend(trial.notes(index));
            if is_final {
                continue;
            }
            let pinning =
                Pinning { index: &self.index, earlier, operation, alternative: index, commits };
            let runner = Runner::new(&self.connection, &mut self.sandbox, &mut self.tracker);
            for (table, rows) in pinning.pin(runner, trial, &mut intent)? {
                searched.insert(table.clone());
                named.entry(table).or_default().extend(rows);
            }
        }
        if !is_final {
            self.refuse_numbered_documents(operation)?;
            let tables = &self.tracker.tables;
            let names = origin_inference::names(&self.connection, tables, operation, &searched)?;
            intent.premises.extend(names);
        }
        named.retain(|_, rows| !rows.is_empty());
        Ok(Some((intent, named)))
    }

    /// Refuses a statement that may give the rowid of a row of FTS5 as a number. No trigger can
    /// follow such rows, so no premise would notice that the number has passed to another one.
    fn refuse_numbered_documents(&self, operation: &Operation) -> Result<()> {
        let features = self.tracker.features();
        if features.full_text.is_empty() {
            return Ok(());
        }
        for sql in operation.statements().filter(|sql| !changes_schema(sql)) {
            let Mentions { names, constants, .. } = Mentions::find(sql, &operation.parameters);
            if let Some(table) = names.iter().find(|it| features.full_text.contains_key(*it))
                && ROWID.iter().any(|it| names.contains(*it))
                && constants.iter().any(|it| it.trim().parse::<i64>().is_ok())
            {
                return Err(invalid(format!(
                    "the rowids of {table:.60} may differ on other replicas: let triggers maintain \
                     it, find its rows by a column, or send the write to the primary"
                )));
            }
        }
        Ok(())
    }
}
