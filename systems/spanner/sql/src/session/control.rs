//! Transaction blocks, savepoints, settings, and prepared statements and cursors in SQL.

use std::collections::BTreeSet;

use bytes::Bytes;
use spanner_keys::{Refusal, Timestamp};
use spanner_syntax::ast::{Control, Statement};
use spanner_values::{Error, Result, Type, UNIX_EPOCH, Value, code, error, fail, parse_bool};

use super::output::Output;
use super::portal::{Arguments, Portal};
use super::{Session, check_count, undefined_portal};
use crate::Task;
use crate::prepared::{Prepared, Source};
use crate::run::{Checkpoint, Deferred, duplicate_error, release};
use crate::settings::{self, is_identity, parse_isolation};
use crate::store::{Isolation, Mode, Transaction, refusal_error};
use crate::sync::lock;

#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Block {
    Closed,
    /// An implicit transaction that has run no statement.
    Fresh,
    Implicit,
    Explicit,
    Failed,
}

pub struct Savepoint {
    name: String,
    checkpoint: Checkpoint,
    pub is_read_only: bool,
    chose_read_only: bool,
    /// The open portals.
    portals: BTreeSet<String>,
}

impl Session {
    /// Checks that the transaction accepts this statement. A failed one accepts only its end.
    pub(super) fn check_accepts(&self, prepared: &Prepared) -> Result<()> {
        let is_end = matches!(
            prepared.statement,
            None | Some(Statement::Control(
                Control::Commit | Control::Rollback | Control::RollbackTo(_) | Control::Chain(_)
            ))
        );
        if self.block == Block::Failed && !is_end { Err(aborted()) } else { Ok(()) }
    }

    /// Begins a transaction if there is none, and checks that it accepts this statement.
    pub(super) fn open(&mut self, prepared: &Prepared) -> Result<()> {
        self.check_accepts(prepared)?;
        if self.block == Block::Closed {
            let context = &mut self.context;
            let is_unused = !context.transaction.has_locks && context.transaction.buffer.is_empty();
            assert!(is_unused, "A transaction inherits no locks and no writes.");
            if self.inherited_age.is_some() {
                context.transaction.lock_reads_briefly();
            }
            context.state.transaction.set_isolation(context.state.settings.isolation());
            context.transaction.id.age =
                self.inherited_age.take().unwrap_or_else(|| self.database.new_age());
            context.environment.transaction_start = context.clock();
            context.is_read_only = context.settings.is_read_only();
            context.chose_read_only = context.is_read_only;
            context.failed_modes = None;
            self.block = Block::Fresh;
            if let Some(time) = self.time_of_settings() {
                self.read_at(time);
            }
        }
        // A transaction whose tables have changed keeps its catalog, and meets their fences.
        let _ = self.context.transaction.catch_up();
        Ok(())
    }

    /// Ends the transaction. Unless it has committed, this aborts it.
    pub(super) fn close(&mut self, has_committed: bool) {
        let context = &mut self.context;
        if !has_committed && context.transaction.base.is_some() {
            context.sequences.forget_all();
        }
        // A block that has failed ends only later, and AND CHAIN then needs its modes.
        context.failed_modes =
            (self.block == Block::Explicit && !has_committed).then(|| context.modes());
        context.settle_channels(has_committed);
        let age = context.transaction.id.age;
        context.transaction = Transaction::new(&self.database, &context.transaction.signal);
        context.transaction.id.age = age;
        context.survey = None;
        context.transaction.signal.release_time();
        context.deferred = Deferred::default();
        context.routines.deferred = Default::default();
        context.advisory.roll_back(0);
        if has_committed {
            self.committed = context.lasting.clone();
            lock(&self.database.login.discarded).clear();
        } else {
            self.database.login.roll_back_discards(0);
        }
        context.lasting = self.committed.clone();
        if !context.settings.is_same(&self.committed) {
            context.settings = self.committed.clone();
            context.obey_settings();
        }
        self.block = Block::Closed;
        self.catalog_queries.clear();
        self.savepoints.clear();
        self.close_portals(has_committed);
    }

    pub(super) async fn end_implicit(&mut self) -> Result<()> {
        if matches!(self.block, Block::Fresh | Block::Implicit) {
            self.commit_boxed().await?;
        }
        Ok(())
    }

    #[inline(never)]
    fn commit_boxed(&mut self) -> Task<'_, Result<()>> {
        Box::pin(self.commit())
    }

    pub(super) async fn commit(&mut self) -> Result<()> {
        if self.portals.values().any(|it| it.outlives(true) && it.stored.is_none()) {
            Box::pin(self.store_held_cursors()).await?;
        }
        if !self.context.routines.deferred.is_empty() {
            Box::pin(self.context.fire_deferred_triggers(true)).await?;
        }
        if !self.context.deferred.is_empty() {
            Box::pin(self.context.check_deferred(true)).await?;
        }
        if self.context.transaction.has_changes() {
            Box::pin(self.context.transaction.lock_catalog_for_commit()).await?;
        }
        self.context.end_temporary_rows().await?;
        self.context.guard_before_commit().await?;
        if !self.context.advisory.is_empty() {
            Box::pin(self.context.fence_advisory_locks()).await?;
        }
        self.context.begin_listening().await?;
        if self.context.transaction.base.is_some() {
            // A rollback to a savepoint may have released the locks of some reads.
            Box::pin(self.context.transaction.lock_reads()).await?;
        }
        self.context.transaction.place_temporary_rows().await?;
        match self.context.transaction.commit().await? {
            Ok(None) => {}
            Ok(Some(time)) => {
                self.commit_timestamp = Some(time);
                if self.context.notifies_itself() {
                    Box::pin(self.context.await_notifications(time)).await;
                }
            }
            Err(Refusal::Exists(key)) => {
                let described = Box::pin(self.duplicate(&key)).await;
                return Err(described.unwrap_or(refusal_error(Refusal::Exists(key))));
            }
            Err(refusal) => return Err(refusal_error(refusal)),
        }
        if !self.context.advisory.is_empty() {
            Box::pin(release(self.context.advisory.roll_back(0))).await;
        }
        self.close(true);
        self.database.retire_dropped_rows();
        Ok(())
    }

    /// Describes the row whose key the commit has found taken.
    async fn duplicate(&mut self, key: &Bytes) -> Option<Error> {
        let ((oid, rest), transaction) = (key.split_first_chunk()?, &self.context.transaction);
        let table = transaction.snapshot.catalog.table(u32::from_be_bytes(*oid)).ok()?.clone();
        let mut bytes = transaction.written(key).await.ok()??.value?;
        if rest.first() != Some(&0) {
            bytes = transaction.written(&bytes).await.ok()??.value?;
        }
        let rules = self.context.rules(&table).ok()?;
        let row = self.context.whole_row(&table, &(key.clone(), bytes)).await.ok()?;
        let index = rules.indexes.iter().find(|it| rest.first() == Some(&it.number))?;
        Some(duplicate_error(&rules, index, &row, &self.context.environment))
    }

    /// Returns the time in the past that the settings make a transaction read, if any.
    fn time_of_settings(&self) -> Option<Timestamp> {
        let settings = &self.context.settings;
        settings.read_timestamp().or_else(|| {
            let staleness = settings.read_staleness()?.as_micros() as u64;
            Some(Timestamp(self.database.present_timestamp().0.saturating_sub(staleness)))
        })
    }

    fn read_at(&mut self, time: Timestamp) {
        self.context.transaction.read_at(Some(time));
        if self.context.settings.read_staleness().is_some() {
            self.context.transaction.accept_recent_catalog();
        }
        self.context.is_read_only = true;
    }

    pub(super) fn control<'a>(
        &'a mut self,
        control: &'a Control,
        portal: &'a Portal,
        output: &'a mut Output<'_>,
        is_last: bool,
    ) -> Task<'a, Result<String>> {
        Box::pin(async move {
            match control {
                Control::Begin(..) | Control::Commit | Control::Rollback => {
                    self.change_block(control).await.map(String::from)
                }
                Control::Savepoint(_) | Control::Release(_) | Control::RollbackTo(_) => {
                    self.savepoint(control).await.map(String::from)
                }
                Control::Channel(command) => {
                    self.context.run_channel_command(command).map(String::from)
                }
                Control::Show(name) => {
                    self.send_settings(name, portal, output).map(|()| "SHOW".into())
                }
                Control::Execute(..) | Control::Written(..) => {
                    Box::pin(self.indirect(control, portal, output, is_last)).await
                }
                Control::Open(cursor) => {
                    Box::pin(self.declare(cursor, portal, output.client)).await?;
                    Ok("DECLARE CURSOR".into())
                }
                Control::Step { cursor, direction, returns_rows } => {
                    Box::pin(self.step(cursor, *direction, *returns_rows, &portal.formats, output))
                        .await
                }
                Control::Chain(commits) => {
                    Box::pin(self.chain(*commits, portal)).await.map(String::from)
                }
                Control::SetConstraints(names, defers) => {
                    if self.block == Block::Fresh && is_last {
                        let message = "SET CONSTRAINTS can only be used in transaction blocks";
                        self.context.warn(code::NO_TRANSACTION, message);
                    }
                    self.context.set_constraints(names.as_deref(), *defers).await?;
                    Ok("SET CONSTRAINTS".into())
                }
                _ => {
                    if let Control::Set(pairs, _) = control
                        && pairs.iter().any(|it| is_identity(&it.0))
                    {
                        // Another node may have created the role.
                        self.context.transaction.revalidate().await?;
                    }
                    self.adjust(control).map(String::from)
                }
            }
        })
    }

    async fn change_block(&mut self, control: &Control) -> Result<&'static str> {
        if let Control::Begin(tag, modes) = control {
            if std::mem::replace(&mut self.block, Block::Explicit) == Block::Explicit {
                self.context
                    .warn(code::ACTIVE_TRANSACTION, "there is already a transaction in progress");
            }
            return modes
                .iter()
                .try_for_each(|(name, value)| self.set(name, Some(value), true))
                .map(|()| *tag);
        } else if !matches!(self.block, Block::Explicit | Block::Failed) {
            self.context.warn(code::NO_TRANSACTION, "there is no transaction in progress");
        }
        if matches!(control, Control::Rollback) || self.block == Block::Failed {
            self.close(false);
            return Ok("ROLLBACK");
        }
        // A COMMIT that fails ends the block too.
        self.block = Block::Implicit;
        self.commit().await.map(|()| "COMMIT")
    }

    /// Ends a transaction block, and begins another with the same modes.
    async fn chain(&mut self, commits: bool, portal: &Portal) -> Result<&'static str> {
        if !matches!(self.block, Block::Explicit | Block::Failed) {
            fail!(NO_TRANSACTION, "AND CHAIN can only be used in transaction blocks");
        }
        let modes = self.context.failed_modes.take().unwrap_or_else(|| self.context.modes());
        let tag =
            self.change_block(if commits { &Control::Commit } else { &Control::Rollback }).await?;
        self.open(&portal.prepared)?;
        self.block = Block::Explicit;
        let reads_past = matches!(self.context.transaction.mode, Mode::At(_));
        for (name, value) in modes {
            if reads_past && name == "transaction_read_only" {
                self.context.chose_read_only = value == "on";
            } else {
                self.set(name, Some(&value), true)?;
            }
        }
        Ok(tag)
    }

    /// Runs SHOW.
    fn send_settings(
        &mut self,
        name: &str,
        portal: &Portal,
        output: &mut Output<'_>,
    ) -> Result<()> {
        let compiled = self.compile(&portal.prepared)?;
        output.describe(&compiled)?;
        let mut rows = Vec::new();
        if name == "all" {
            for (name, ..) in settings::listed() {
                rows.push(vec![Value::from(*name), self.show(name)?.into(), Value::Null]);
            }
        } else {
            rows.push(vec![self.show(name)?.into()]);
        }
        for row in rows {
            output.add_row(&row, &compiled.types(), &portal.formats, &self.context.environment)?;
        }
        Ok(())
    }

    async fn savepoint(&mut self, control: &Control) -> Result<&'static str> {
        let context = &mut self.context;
        let (
            Control::Savepoint(name) | Control::Release(name) | Control::RollbackTo(name),
            Block::Explicit | Block::Failed,
        ) = (control, self.block)
        else {
            fail!(NO_TRANSACTION, "savepoints can only be used in transaction blocks");
        };
        if let Control::Savepoint(_) = control {
            check_count(self.savepoints.len(), "savepoints")?;
            self.savepoints.push(Savepoint {
                name: name.clone(),
                checkpoint: context.checkpoint(),
                is_read_only: context.is_read_only,
                chose_read_only: context.chose_read_only,
                portals: self.portals.keys().cloned().collect(),
            });
            return Ok("SAVEPOINT");
        }
        let index = self.savepoints.iter().rposition(|it| it.name == *name);
        let index = index
            .ok_or_else(|| error!(UNDEFINED_SAVEPOINT, "savepoint \"{name}\" does not exist"))?;
        context.is_read_only = self.savepoints[index].is_read_only;
        context.chose_read_only = self.savepoints[index].chose_read_only;
        if let Control::Release(_) = control {
            self.savepoints.truncate(index);
            if self.savepoints.is_empty() {
                context.transaction.forget_lock_marks();
            }
            return Ok("RELEASE");
        }
        self.savepoints.truncate(index + 1);
        let Savepoint { checkpoint, portals, .. } = &self.savepoints[index];
        context.roll_back_to(checkpoint).await;
        self.portals.retain(|name, _| portals.contains(name));
        context.transaction.release_locks(checkpoint.locks).await;
        self.block = Block::Explicit;
        Ok("ROLLBACK")
    }

    /// Releases the locks since the last savepoint after an error, without waiting for the client's
    /// ROLLBACK TO.
    pub(super) fn release_failed_locks(&mut self) {
        let Some(last) = self.savepoints.last() else { return };
        self.context.advisory.roll_back(last.checkpoint.advisory_mark);
        if self.context.transaction.releases_locks() {
            self.context.transaction.begin_release(last.checkpoint.locks);
        }
    }

    fn adjust(&mut self, control: &Control) -> Result<&'static str> {
        Ok(match control {
            Control::Set(pairs, is_local) => pairs
                .iter()
                .try_for_each(|(name, value)| self.set(name, value.as_deref(), *is_local))
                .map(|()| "SET")?,
            Control::Reset(Some(name)) => self.set(name, None, false).map(|()| "RESET")?,
            Control::Deallocate(Some(name)) => {
                self.statement(name)?;
                self.statements.remove(name);
                "DEALLOCATE"
            }
            Control::Deallocate(None) => {
                self.statements.retain(|name, _| name.is_empty());
                "DEALLOCATE ALL"
            }
            Control::Close(Some(name)) => self
                .portals
                .remove(name)
                .map(|_| "CLOSE CURSOR")
                .ok_or_else(|| undefined_portal(name))?,
            Control::Close(None) => {
                self.portals.clear();
                "CLOSE CURSOR ALL"
            }
            Control::Nothing(tag @ "DISCARD TEMP") => {
                self.database.login.discard_temporary_schema();
                tag
            }
            Control::Nothing(tag) => tag,
            Control::DiscardSequences => {
                self.context.sequences = Default::default();
                "DISCARD SEQUENCES"
            }
            Control::DiscardAll if self.block == Block::Explicit => {
                fail!(ACTIVE_TRANSACTION, "DISCARD ALL cannot run inside a transaction block")
            }
            _ => {
                if self.context.lasting.read_timestamp().is_some() && !self.has_begun() {
                    self.set_read_timestamp(None, false);
                }
                self.context.settings.reset_all();
                self.context.lasting.reset_all();
                self.context.obey_settings();
                if let Control::Reset(_) = control {
                    return Ok("RESET");
                }
                self.context.set("session_authorization", None, false)?;
                (self.statements, self.context.sequences) = Default::default();
                self.portals.clear();
                self.context.advisory.unlock_all();
                self.context.transaction.pending.unlisten(None)?;
                self.database.login.discard_temporary_schema();
                "DISCARD ALL"
            }
        })
    }

    /// Returns whether the transaction has read or written a table.
    fn has_begun(&self) -> bool {
        let transaction = &self.context.transaction;
        transaction.reads > 0 || transaction.has_locks || !transaction.buffer.is_empty()
    }

    /// Chooses the time that this transaction reads, and unless `is_local`, those after its commit.
    fn set_read_timestamp(&mut self, time: Option<Timestamp>, is_local: bool) {
        if !is_local {
            self.context.lasting.set_read_timestamp(time);
        }
        if let Some(time) = time {
            return self.read_at(time);
        }
        let transaction = &mut self.context.transaction;
        let read_past = matches!(transaction.mode, Mode::At(_));
        transaction.read_at(None);
        let has_returned = read_past && !matches!(transaction.mode, Mode::At(_));
        // The isolation cannot change after a savepoint.
        if has_returned && self.savepoints.is_empty() {
            transaction.set_isolation(transaction.isolation);
            self.context.is_read_only = self.context.chose_read_only;
        }
    }

    fn set(&mut self, name: &str, value: Option<&str>, is_local: bool) -> Result<()> {
        let has_begun = self.has_begun();
        let transaction = &mut self.context.state.transaction;
        match (name, value.filter(|it| !it.is_empty())) {
            ("transaction_read_only", value) => {
                let is_on = value.map_or(Some(false), parse_bool).ok_or_else(|| {
                    error!(INVALID_PARAMETER, "\"{name}\" requires a Boolean value")
                })?;
                if !is_on
                    && self.context.state.is_read_only
                    && (has_begun || matches!(transaction.mode, Mode::At(_)))
                {
                    fail!(
                        ACTIVE_TRANSACTION,
                        "transaction read-write mode must be set before any query"
                    );
                } else if !is_on && self.context.state.is_read_only {
                    transaction.set_isolation(transaction.isolation);
                }
                self.context.is_read_only = is_on;
                self.context.chose_read_only = is_on;
            }
            ("transaction_isolation", value) => {
                let default = self.context.state.settings.isolation();
                let isolation = value.map_or(Ok(default), |it| parse_isolation(name, it))?;
                let is_late = has_begun || !self.savepoints.is_empty();
                // This changes nothing under PostgreSQL's default, and ours keeps its promises.
                let is_met = isolation == Isolation::ReadCommitted
                    && transaction.isolation == Isolation::Serializable;
                if isolation == transaction.isolation || is_late && is_met {
                    return Ok(());
                } else if is_late {
                    fail!(
                        ACTIVE_TRANSACTION,
                        "SET TRANSACTION ISOLATION LEVEL must be called before any query"
                    );
                }
                transaction.set_isolation(isolation);
            }
            ("spanner.read_timestamp", _) if has_begun => {
                fail!(ACTIVE_TRANSACTION, "the read timestamp must be set before any query")
            }
            ("spanner.read_timestamp", _) if !self.savepoints.is_empty() => {
                fail!(ACTIVE_TRANSACTION, "the read timestamp must be set before any savepoint")
            }
            ("spanner.read_timestamp", None) => self.set_read_timestamp(None, is_local),
            ("spanner.read_timestamp", Some(text)) => {
                let micros = Type::TimestampTz.parse(text, &self.context.environment)?.int();
                if !(UNIX_EPOCH..=self.context.clock() + 1_000_000).contains(&micros) {
                    fail!(INVALID_PARAMETER, "the read timestamp must be between 1970 and now");
                }
                let time = Timestamp((micros - UNIX_EPOCH) as u64);
                self.set_read_timestamp(Some(time), is_local);
            }
            ("spanner.read_staleness", _) if is_local => {
                if has_begun || !self.savepoints.is_empty() {
                    fail!(ACTIVE_TRANSACTION, "set the staleness before any query or savepoint");
                }
                self.context.set(name, value, true)?;
                self.set_read_timestamp(self.time_of_settings(), true);
            }
            _ => self.context.set(name, value, is_local)?,
        }
        Ok(())
    }

    fn show(&self, name: &str) -> Result<String> {
        let time = match (name, self.context.transaction.mode) {
            ("spanner.commit_timestamp", _) => self.commit_timestamp,
            ("spanner.read_timestamp", Mode::At(time)) => Some(time),
            ("spanner.read_timestamp", _) => None,
            _ => return self.context.show(name),
        };
        let format = |time: Timestamp| {
            Type::TimestampTz
                .output(&(time.0 as i64 + UNIX_EPOCH).into(), &self.context.environment)
        };
        Ok(time.map(format).unwrap_or_default())
    }

    /// Runs the statements that make or use a prepared statement.
    async fn indirect(
        &mut self,
        control: &Control,
        outer: &Portal,
        output: &mut Output<'_>,
        is_last: bool,
    ) -> Result<String> {
        let tag = match control {
            Control::Written(inner, text) => {
                let (name, (types, oids), statement) = match &**inner {
                    Control::Prepare(name, types, statement) => {
                        (name, (types.clone(), Default::default()), statement)
                    }
                    Control::PrepareWithCasts(name, casts, statement) => {
                        (name, self.types_of(casts).await?, statement)
                    }
                    _ => fail!(INTERNAL, "only PREPARE keeps its text"),
                };
                let source = outer.prepared.source.as_ref().map(Source::inner);
                let parsed = ((**statement).clone(), source);
                let prepared = Prepared::with_oids(Some(parsed), types, oids);
                self.prepare(name, prepared, true).await?;
                self.note_origin(name, text, true);
                Some("PREPARE".into())
            }
            Control::Execute(name, arguments) => {
                let described = Box::pin(self.executed_statement(name, arguments)).await?;
                let values = self.argument_values(arguments, &described.compiled).await?;
                let mut portal =
                    Portal::new(described.prepared, Arguments::Values(values, described.compiled));
                (portal.formats, output.limit) = (outer.formats.clone(), usize::MAX);
                self.advance(&mut portal, output, is_last).await?
            }
            _ => None,
        };
        Ok(tag.unwrap_or_default())
    }
}

pub(super) fn aborted() -> Error {
    error!(
        FAILED_TRANSACTION,
        "current transaction is aborted, commands ignored until end of transaction block"
    )
}
