//! One of the two databases of a replica.
//!
//! Beside the application's tables it has two that list the writes which it has executed. They
//! change in the same transaction as the data, so after a crash the file says where it stands.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::{Duration, Instant};

use bayou::{Action, Execution, Write, WriteId};
use rusqlite::config::DbConfig::SQLITE_DBCONFIG_ENABLE_FKEY;
use rusqlite::{Connection, OptionalExtension, Row, Rows, params};

use super::connection::{self, key, own, write_ids};
use super::history::{self, Replaced};
use super::intent::{Intent, Note, Premise};
use super::journal::{Executed, Journal, Keys};
use super::key_changes::{Event, KeyChanges};
use super::migration::{self, Migration};
use super::operation::{Alternative, Operation, changes_schema, has_prefix};
use super::outcome::Outcome;
use super::sandbox::{Sandbox, Stop, classify};
use super::tentative::{self, TentativeIndex};
use super::undo::{self, Tracker, Triggers};
use super::value::Parameters;
use super::{given_keys, inference, key_inference, mentions, origin_inference};
use crate::error::{Result, invalid};

/// The number of commits whose outcomes are kept. They take about 5 MB.
pub const KEPT_OUTCOMES: u64 = 100_000;

/// The time after which no further alternative of a new write is tried. One trial gets as long by
/// default.
const MAX_TRIAL_TIME: Duration = Duration::from_secs(100);

const SCHEMA: &str = "\
CREATE TABLE bayou_committed (
  number INTEGER PRIMARY KEY, stamp INTEGER, replica TEXT,
  outcome TEXT, alternative INTEGER, error TEXT);
CREATE INDEX bayou_committed_stamp ON bayou_committed (stamp);
CREATE TABLE bayou_tentative (
  stamp INTEGER, replica TEXT, outcome TEXT, alternative INTEGER, error TEXT, touched BLOB,
  PRIMARY KEY (stamp, replica)) WITHOUT ROWID";

pub struct Database {
    pub connection: Connection,
    sandbox: Sandbox,
    tracker: Tracker,
    /// The outcomes of the writes whose failure has rolled back the open transaction.
    aborted: BTreeMap<WriteId, Outcome>,
    index: TentativeIndex,
}

/// The way in which an operation is executed.
enum Mode<'a> {
    /// By the rules of format 1: it has no premises, and `DROP TABLE` cascades.
    Format1,
    /// With a check of its premises.
    Checked(&'a WriteId, &'a Intent),
    /// Without effect, to find its intent. A write that is committed at once needs no premises.
    Trial { intent: &'a mut Intent, named: &'a mut Keys, is_final: bool },
}

/// The result of a part of a write.
type Part<T> = std::result::Result<T, Stop>;

impl Database {
    pub fn open(file: &Path, max_steps: u32) -> Result<Database> {
        // The log is synced at every write, and restores what a power cut takes from here.
        let mut connection = connection::open(file, SCHEMA, connection::FORMAT, "NORMAL")?;
        let sandbox = Sandbox::new(&mut connection, max_steps)?;
        let tracker = Tracker::new(&connection)?;
        Ok(Database {
            connection,
            sandbox,
            tracker,
            aborted: BTreeMap::new(),
            index: TentativeIndex::default(),
        })
    }

    /// Returns the tentative writes that are executed, in order.
    pub fn executed(&self) -> Result<Vec<WriteId>> {
        write_ids(&self.connection, "SELECT stamp, replica FROM bayou_tentative")
    }

    /// Returns the commit number and the outcome of a write, if the database lists it.
    pub fn outcome(&self, id: &WriteId) -> Result<Option<(Option<u64>, Outcome)>> {
        let query = "SELECT number, outcome, alternative, error FROM bayou_committed
            WHERE stamp = ?1 AND replica = ?2 UNION ALL
            SELECT NULL, outcome, alternative, error FROM bayou_tentative
            WHERE stamp = ?1 AND replica = ?2";
        let read = |row: &Row<'_>| {
            let (number, outcome, alternative, error): (Option<i64>, _, _, _) = row.try_into()?;
            Ok((number.map(|it| it as u64), Outcome { outcome, alternative, error }))
        };
        Ok(own(&self.connection, query)?.query_row(key(id), read).optional()?)
    }

    pub fn execute(&mut self, write: &Write<Operation>, number: Option<u64>) -> Result<Execution> {
        self.begin()?;
        self.tracker.forget_write();
        let (result, journal) = match &write.action {
            Action::Update(operation) => self.apply(&write.id, operation)?,
            Action::Create | Action::Retire => (Outcome::of(Some(0)), None),
        };
        // SQLite too rolls everything back: after an interruption, and for ON CONFLICT ROLLBACK.
        if self.connection.is_autocommit() {
            self.aborted.insert(write.id.clone(), result);
            return Ok(Execution::Aborted);
        }
        let ((stamp, replica), Outcome { outcome, alternative, error }) = (key(&write.id), result);
        match number {
            Some(number) => {
                own(&self.connection, "INSERT INTO bayou_committed VALUES (?,?,?,?,?,?)")?
                    .execute(params![number as i64, stamp, replica, outcome, alternative, error])?
            }
            None => {
                let touched = tentative::record(self.tracker.take(), journal);
                own(&self.connection, "INSERT INTO bayou_tentative VALUES (?,?,?,?,?,?)")?
                    .execute(params![stamp, replica, outcome, alternative, error, touched])?
            }
        };
        Ok(Execution::Done)
    }

    /// Refuses an operation that would fail now, or that has an alternative which does not compile.
    /// Otherwise adds its intent to it. `is_final` says that no write can come before it any more.
    /// Returns the rows that it names by their keys.
    pub fn try_out(&mut self, operation: &mut Operation, is_final: bool) -> Result<Keys> {
        let began = Instant::now();
        let (outcome, mut intent, mut named) = self.trial(operation, is_final)?;
        if let Some(why) = outcome.error {
            return Err(invalid(why));
        }
        if !is_final {
            self.tracker.watch(&self.connection)?;
            let tables = &self.tracker.tables;
            intent.premises.extend(origin_inference::columns(&self.connection, tables, operation)?);
            if let Some(index) = intent.alternative {
                self.pin_rows(&mut intent, operation, index, &named)?;
            }
        }
        // The keys in the other alternatives also mean the rows that have them now.
        for (index, Alternative { statements, .. }) in operation.alternatives.iter().enumerate() {
            if is_final || intent.alternative == Some(index) {
                continue;
            }
            if began.elapsed() > MAX_TRIAL_TIME {
                return Err(invalid("the alternatives of the write take too long: split it"));
            }
            let alternatives = vec![Alternative { check: None, statements: statements.clone() }];
            let alone = Operation { alternatives, parameters: operation.parameters.clone() };
            let (_, _, rows) = self.trial(&alone, is_final)?;
            self.pin_rows(&mut intent, operation, index, &rows)?;
            for (table, rows) in rows {
                named.entry(table).or_default().extend(rows);
            }
        }
        intent.premises.insert(Premise::Note(Note::Format5));
        if !history::is_extended(&self.connection)? {
            intent.premises.insert(Premise::Note(Note::ExtendsHistory));
        }
        intent.attach(operation)?;
        Ok(named)
    }

    /// Marks an executed write as committed.
    pub fn confirm(&mut self, id: &WriteId, number: u64) -> Result<()> {
        self.begin()?;
        self.index = TentativeIndex::default();
        let (stamp, replica) = key(id);
        let insert = "INSERT INTO bayou_committed SELECT ?, stamp, replica, outcome, alternative,
            error FROM bayou_tentative WHERE stamp = ? AND replica = ?";
        own(&self.connection, insert)?.execute(params![number as i64, stamp, replica])?;
        let delete = "DELETE FROM bayou_tentative WHERE stamp = ? AND replica = ?";
        own(&self.connection, delete)?.execute((stamp, replica))?;
        Ok(())
    }

    /// Undoes all tentative writes. `committed` has the same position.
    pub fn undo(&mut self, committed: &Connection) -> Result<()> {
        self.index = TentativeIndex::default();
        let Some(keys) = tentative::touched(&self.connection)? else {
            return self.replace(committed);
        };
        self.begin()?;
        self.tracker.unwatch(&self.connection)?;
        // One transaction for all rows takes the file's lock once.
        let reading = committed.unchecked_transaction()?;
        let restored = undo::restore(&keys, &reading, &self.connection);
        drop(reading);
        // SQL cannot insert every row that a table can hold: a later column may fail to compute for
        // it, or make it too large. Pages can always be copied, unless the disk fails again.
        if restored.is_err() {
            if !self.connection.is_autocommit() {
                self.connection.execute_batch("ROLLBACK")?;
            }
            return self.replace(committed);
        }
        own(&self.connection, "DELETE FROM bayou_tentative")?.execute([])?;
        Ok(())
    }

    /// Replaces all content with that of another database.
    pub fn replace(&mut self, source: &Connection) -> Result<()> {
        self.tracker.unwatch(&self.connection)?;
        self.index = TentativeIndex::default();
        connection::copy(source, &mut self.connection)
    }

    /// Commits the open transaction, if there is one.
    pub fn publish(&mut self) -> Result<()> {
        if !self.connection.is_autocommit() {
            let forgotten = position(&self.connection)?.saturating_sub(KEPT_OUTCOMES);
            own(&self.connection, "DELETE FROM bayou_committed WHERE number <= ?")?
                .execute([forgotten as i64])?;
            own(&self.connection, "COMMIT")?.execute([])?;
            self.aborted.clear();
        }
        Ok(())
    }

    fn begin(&mut self) -> Result<()> {
        if self.connection.is_autocommit() {
            own(&self.connection, "BEGIN IMMEDIATE")?.execute([])?;
        }
        Ok(())
    }

    /// Executes an operation and undoes it. The keys are those of the rows that it names.
    fn trial(&mut self, operation: &Operation, is_final: bool) -> Result<(Outcome, Intent, Keys)> {
        self.begin()?;
        let is_first = self.create_history()?;
        let mut intent = Intent::default();
        let mut named = Keys::new();
        let trial = Mode::Trial { intent: &mut intent, named: &mut named, is_final };
        let outcome = self.attempt(operation, trial)?;
        if is_first && !self.connection.is_autocommit() {
            self.connection.execute_batch("ROLLBACK")?;
            self.tracker.unwatch(&self.connection)?;
        }
        self.publish()?;
        Ok((outcome, intent, named))
    }

    /// Makes an alternative depend on the writes that have given these rows their keys.
    fn pin_rows(
        &mut self,
        intent: &mut Intent,
        operation: &Operation,
        index: usize,
        named: &Keys,
    ) -> Result<()> {
        self.tracker.watch(&self.connection)?;
        let tables = &self.tracker.tables;
        // One transaction for all rows takes the file's lock once.
        let reading = self.connection.unchecked_transaction()?;
        intent.premises.extend(key_inference::named_rows(&reading, &self.index, index, named)?);
        let rows = origin_inference::meant_rows(&reading, tables, operation, index, intent, named)?;
        intent.premises.extend(origin_inference::keys(
            &reading,
            tables,
            &self.index,
            index,
            &rows,
        )?);
        let unique =
            origin_inference::unique_values(&reading, tables, &self.index, operation, index);
        intent.premises.extend(unique?);
        Ok(())
    }

    /// Creates the tables of the history, and returns whether they are new.
    fn create_history(&mut self) -> Result<bool> {
        if history::exists(&self.connection)? {
            return Ok(false);
        }
        self.tracker.unwatch(&self.connection)?;
        history::create(&self.connection)?;
        Ok(true)
    }

    /// Executes an update, and adds it to the history. Returns its outcome, and unless it has
    /// format 1, its journal.
    fn apply(&mut self, id: &WriteId, operation: &Operation) -> Result<(Outcome, Option<Journal>)> {
        let intent = Intent::of(operation)?;
        let mut is_first = intent.is_some() && self.create_history()?;
        let notes = || intent.iter().flat_map(Intent::notes);
        for note in notes() {
            if let Some(extension) = note.missing_extension(&self.connection)? {
                self.tracker.unwatch(&self.connection)?;
                self.connection.execute_batch(extension)?;
                is_first = true;
            }
        }
        let outcome = match self.aborted.get(id) {
            Some(outcome) => outcome.clone(),
            None => {
                let mode = intent.as_ref().map_or(Mode::Format1, |it| Mode::Checked(id, it));
                self.attempt(operation, mode)?
            }
        };
        if self.connection.is_autocommit() {
            return Ok((outcome, None));
        }
        if is_first {
            self.tracker.touch_everything();
        }
        let seen = Outcome::of(intent.as_ref().map_or(Some(0), |it| it.alternative));
        if !outcome.is_failure() {
            notes().try_for_each(|note| self.apply_note(id, note, outcome != seen))?;
        }
        let mut journal = std::mem::take(&mut *self.tracker.journal());
        if let Some(changes) = journal.key_changes.take() {
            history::add_key_origins(&self.connection, &self.tracker, changes, id)?;
        }
        if !outcome.is_failure()
            && let Some(expected) = intent.as_ref().and_then(Intent::given_rows)
        {
            let has_merged = outcome != seen;
            history::add_given_rows(
                &self.connection,
                &self.tracker,
                id,
                expected,
                &journal,
                has_merged,
            )?;
        }
        for (table, changes) in &journal.tables {
            for rowids in &changes.chosen {
                history::add_origin(&self.connection, &self.tracker, table, rowids, id)?;
            }
        }
        if outcome != seen && history::exists(&self.connection)? {
            history::add_deviation(&self.connection, &self.tracker, id, &outcome, operation)?;
        }
        Ok((outcome, intent.is_some().then_some(journal)))
    }

    fn apply_note(&self, id: &WriteId, note: &Note, has_merged: bool) -> Result<()> {
        match note {
            Note::ExtendsHistory | Note::Format4 | Note::Format5 => {}
            Note::GivesKeys { table: name, keys } => {
                let Some(table) = self.tracker.tables.get(name) else { return Ok(()) };
                let present = self.inspect(|executed| given_keys::find(executed, table))?;
                if let Some(digest) = given_keys::replacement(keys, &present, has_merged) {
                    history::add_replacement(
                        &self.connection,
                        &self.tracker,
                        id,
                        name,
                        Replaced::All,
                        digest,
                    )?;
                }
            }
            Note::SetsKeys(table) => {
                if let Some(changes) = self.tracker.journal().tables.get_mut(table) {
                    changes.inserted.extend(self.tracker.touched_in(table));
                }
            }
        }
        Ok(())
    }

    /// Executes an operation. Its changes stay unless it fails or this is a trial.
    fn attempt(&mut self, operation: &Operation, mode: Mode<'_>) -> Result<Outcome> {
        let is_trial = matches!(mode, Mode::Trial { .. });
        let (triggers, is_detailed) = match &mode {
            Mode::Format1 => (Triggers::Undo, false),
            Mode::Checked(_, intent) if intent.premises.contains(&Premise::Note(Note::Format5)) => {
                (Triggers::KeyChanges, intent.given_rows().is_some())
            }
            Mode::Checked(_, intent) if intent.premises.contains(&Premise::Note(Note::Format4)) => {
                (Triggers::Digests, intent.given_rows().is_some())
            }
            Mode::Checked(..) => (Triggers::Journal, false),
            Mode::Trial { is_final, .. } => (Triggers::KeyChanges, !is_final),
        };
        self.tracker.begin_write(&self.connection, triggers)?;
        self.tracker.journal().is_detailed = is_detailed;
        let has_schema = operation.statements().any(changes_schema);
        if triggers == Triggers::KeyChanges && !is_trial {
            let changes = KeyChanges::begin(&self.connection, has_schema)?;
            self.tracker.journal().key_changes = Some(changes);
        }
        if !has_schema {
            self.tracker.watch(&self.connection)?;
        }
        // A savepoint copies every page that the write changes, and few writes fail. The first one
        // that does aborts the transaction, and the next attempt has savepoints.
        let has_savepoint = is_trial || has_schema || !self.aborted.is_empty();
        if has_savepoint {
            own(&self.connection, "SAVEPOINT write")?.execute([])?;
        }
        self.sandbox.begin_write(is_trial);
        let result = match mode {
            Mode::Format1 => self.run_format_1(operation),
            Mode::Checked(id, intent) => self.run_checked(id, operation, intent),
            Mode::Trial { intent, named, is_final } => {
                self.run_trial(operation, intent, named, is_final)
            }
        };
        let outcome = match result {
            Ok(passed) => Outcome::of(passed),
            Err(Stop::Fails(why)) => Outcome::failed(&why),
            Err(Stop::Fault(error)) => return Err(error),
        };
        let is_undone = is_trial || outcome.error.is_some();
        if is_undone {
            self.tracker.forget_write();
        }
        match (has_savepoint, is_undone) {
            _ if self.connection.is_autocommit() => {}
            (true, true) => self.connection.execute_batch("ROLLBACK TO write; RELEASE write")?,
            (true, false) => _ = own(&self.connection, "RELEASE write")?.execute([])?,
            (false, true) => self.connection.execute_batch("ROLLBACK")?,
            (false, false) => {}
        }
        // A rollback also restores or removes triggers.
        if self.connection.is_autocommit() || (is_undone && has_schema) {
            self.tracker.unwatch(&self.connection)?;
        }
        Ok(outcome)
    }

    /// Compiles the statements that need no earlier change of the schema.
    fn compile(&self, operation: &Operation) -> Part<()> {
        for Alternative { check, statements } in &operation.alternatives {
            let before_schema = statements.iter().take_while(|it| !changes_schema(it));
            for sql in check.iter().map(|check| &check.query).chain(before_schema) {
                self.sandbox.prepare(&self.connection, sql, &operation.parameters)?;
            }
        }
        Ok(())
    }

    fn run_format_1(&mut self, operation: &Operation) -> Part<Option<usize>> {
        let Some(index) = self.choose(operation)? else { return Ok(None) };
        for sql in &operation.alternatives[index].statements {
            self.update(sql, &operation.parameters)?;
        }
        self.tracker.watch(&self.connection).map_err(classify)?;
        Ok(Some(index))
    }

    fn run_checked(
        &mut self,
        id: &WriteId,
        operation: &Operation,
        intent: &Intent,
    ) -> Part<Option<usize>> {
        intent.check_columns(&self.connection)?;
        let Some(index) = self.choose(operation)? else { return Ok(None) };
        intent.check_definitions(&self.connection)?;
        intent.check_keys(&self.connection, id, index)?;
        self.run_alternative(operation, index)?;
        self.inspect(|executed| intent.check_premises(index, executed))?;
        Ok(Some(index))
    }

    fn run_trial(
        &mut self,
        operation: &Operation,
        intent: &mut Intent,
        named: &mut Keys,
        is_final: bool,
    ) -> Part<Option<usize>> {
        self.compile(operation)?;
        let definitions = inference::definitions(&self.connection, operation)?;
        self.index.refresh(&self.connection)?;
        let read = || inference::BeforeTrial::read(&self.connection, &self.index, operation);
        let before = if is_final { None } else { Some(read()?) };
        intent.alternative = self.choose(operation)?;
        if let Some(index) = intent.alternative {
            self.run_alternative(operation, index)?;
        }
        if let Some(before) = &before {
            self.tracker.watch(&self.connection)?;
            let premises =
                self.inspect(|it| inference::premises(it, &self.index, operation, before, named));
            intent.premises = premises.map_err(classify)?;
            intent.definitions = definitions;
        }
        Ok(intent.alternative)
    }

    fn inspect<T>(&self, look: impl FnOnce(Executed<'_>) -> T) -> T {
        let journal = &self.tracker.journal();
        look(Executed { connection: &self.connection, tables: &self.tracker.tables, journal })
    }

    /// Returns the index of the first alternative whose check passes (Terry 1995, fig. 2).
    fn choose(&mut self, it: &Operation) -> Part<Option<usize>> {
        for (index, Alternative { check, .. }) in it.alternatives.iter().enumerate() {
            let passes = |check| self.sandbox.passes(&self.connection, check, &it.parameters);
            if check.as_ref().map_or(Ok(true), passes)? {
                return Ok(Some(index));
            }
        }
        Ok(None)
    }

    fn run_alternative(&mut self, operation: &Operation, index: usize) -> Part<()> {
        let mut dropped = Vec::new();
        for sql in &operation.alternatives[index].statements {
            match Migration::parse(sql) {
                Some(Migration::DropTable(table)) => {
                    self.tracker
                        .note_keys(|it| it.note_all(&self.connection, &table, Event::Deleted))?;
                    self.connection.set_db_config(SQLITE_DBCONFIG_ENABLE_FKEY, false)?;
                    let result = self.update(sql, &operation.parameters);
                    self.connection.set_db_config(SQLITE_DBCONFIG_ENABLE_FKEY, true)?;
                    result?;
                    self.tracker.journal().tables.remove(&table);
                    history::add_drop(&self.connection, &table)?;
                    dropped.push(table);
                }
                Some(Migration::RenameTable { from, to }) => {
                    self.tracker
                        .note_keys(|it| it.note_all(&self.connection, &from, Event::Deleted))?;
                    self.update(sql, &operation.parameters)?;
                    self.tracker.note_keys(|it| match it.had_table(&to) {
                        true => it.note_all(&self.connection, &to, Event::Inserted),
                        false => history::copy_key_origins(&self.connection, &from, &to),
                    })?;
                    history::copy_origins(&self.connection, &from, &to)?;
                    history::add_drop(&self.connection, &from)?;
                    self.tracker.journal().rename(&from, &to);
                    // The children of a dropped table follow its successor to a new name.
                    if dropped.contains(&from) {
                        dropped.push(to);
                    }
                }
                Some(Migration::DropColumn { table }) => {
                    self.update(sql, &operation.parameters)?;
                    history::add_drop(&self.connection, &table)?;
                }
                Some(Migration::RenameColumn { table, from, to }) => {
                    self.update(sql, &operation.parameters)?;
                    if let Some(changes) = &mut self.tracker.journal().key_changes {
                        changes.note_renamed_column(&table, &from, &to);
                    }
                }
                None => self.update(sql, &operation.parameters)?,
            }
        }
        dropped.iter().try_for_each(|table| migration::check_children(&self.connection, table))?;
        // A table that cannot have triggers must fail this write, and not all later ones.
        self.tracker.watch(&self.connection).map_err(classify)
    }

    fn update(&mut self, sql: &str, values: &Parameters) -> Part<()> {
        let is_schema = changes_schema(sql);
        if is_schema {
            self.tracker.touch_everything();
        }
        // In format 1, DROP TABLE changes rows too, through foreign keys.
        if is_schema && !has_prefix(sql, "DROP") {
            self.tracker.unwatch(&self.connection)?;
        } else {
            self.tracker.watch(&self.connection).map_err(classify)?;
        }
        let mut counting = BTreeSet::new();
        for column in mentions::maximised_columns(sql) {
            let tables = self.tracker.tables.values();
            let numbered = tables.filter(|table| table.rowid_names().any(|name| name == column));
            counting.extend(numbered.map(|table| table.name.clone()));
        }
        self.tracker.journal().counting = counting;
        let mut statement = self.sandbox.prepare(&self.connection, sql, values)?;
        self.sandbox.run(&mut statement, sql, |mut rows: Rows<'_>| {
            while rows.next()?.is_some() {}
            Ok(())
        })?;
        drop(statement);
        // Plans depend on the order of indexes in memory. It must be that of a fresh connection.
        if is_schema {
            self.tracker.unwatch(&self.connection)?;
            self.connection.execute_batch("PRAGMA writable_schema = RESET")?;
        }
        Ok(())
    }
}

/// Returns the highest commit number that a database has executed.
pub fn position(connection: &Connection) -> Result<u64> {
    let query = "SELECT coalesce(max(number), 0) FROM bayou_committed";
    Ok(own(connection, query)?.query_row([], |row| row.get::<_, i64>(0))? as u64)
}
