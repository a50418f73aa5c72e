//! The state of a session, without its running plans and routines.

use std::sync::Arc;
use std::time::Duration;

use spanner_values::{Environment, Report, Result, Row, code, fail};

use super::channels::Channels;
use super::{Advisory, Sequences};
use crate::Database;
use crate::activity::Survey;
use crate::bind::Variables;
use crate::catalog::Namespace;
use crate::logical::Footprint;
use crate::settings::{Settings, is_identity};
use crate::store::Mode;
use crate::store::Transaction;

/// The names and values of the settings that BEGIN can give.
pub type Modes = [(&'static str, String); 3];

/// A session's transaction, settings and names, without the frame of a running plan.
pub struct SessionState {
    pub database: Database,
    pub transaction: Transaction,
    pub settings: Settings,
    /// The settings that stay after a commit: those without SET LOCAL.
    pub lasting: Settings,
    pub environment: Environment,
    /// The namespace of `environment`, in which the last statement was planned.
    pub names: Arc<Namespace>,
    pub statement_start: i64,
    pub is_read_only: bool,
    /// Whether the transaction would be read-only even if it did not read the past.
    pub chose_read_only: bool,
    /// Whether the statement is a whole transaction.
    pub is_single: bool,
    /// The nodes that the running definition must respect.
    pub advisory: Advisory,
    pub channels: Channels,
    pub sequences: Sequences,
    pub notices: Vec<(&'static str, Report)>,
    /// The sessions of the cluster as the statement has last seen them, and the time of that.
    pub survey: Option<(Arc<Survey>, i64)>,
    /// The rows since the last pause.
    pub work: usize,
    /// The time at which that pause has ended.
    pub(super) resumed: i64,
    /// The owner of the innermost running routine with SECURITY DEFINER, or of the materialized
    /// view that is being filled.
    pub definer: Option<u32>,
    /// The variables that a running CREATE TABLE AS can read, and their values.
    pub variables: Option<(Variables, Row)>,
    /// Whether a [lenient](crate::catalog::Routine::is_lenient) routine runs the current
    /// definition or DO.
    pub is_lenient: bool,
}

impl SessionState {
    pub fn new(database: &Database, transaction: Transaction, settings: &Settings) -> SessionState {
        let names =
            Namespace::of_stored_texts(&transaction.snapshot.catalog, database.login.database);
        let mut state = SessionState {
            environment: Environment {
                zone: settings.zone().clone(),
                transaction_start: 0,
                names: names.clone(),
                styles: settings.styles(),
            },
            names,
            channels: Channels::new(database, transaction.signal.session),
            database: database.clone(),
            survey: None,
            transaction,
            settings: settings.clone(),
            lasting: settings.clone(),
            statement_start: 0,
            is_read_only: false,
            chose_read_only: false,
            is_single: false,
            advisory: Advisory::default(),
            sequences: Sequences::default(),
            notices: Vec::new(),
            definer: None,
            variables: None,
            is_lenient: false,
            work: 0,
            resumed: 0,
        };
        state.update_names();
        state
    }

    /// Counts rows. After about a millisecond of them, it lets other sessions run.
    pub async fn tick(&mut self, rows: usize) -> Result<()> {
        self.work += rows;
        if self.work >= 2 * self.transaction.page_rows() {
            self.end_turn().await?;
        }
        Ok(())
    }

    /// Returns the node's time, in microseconds since 2000.
    pub fn clock(&self) -> i64 {
        self.database.clock()
    }

    pub fn notify(&mut self, severity: &'static str, code: &'static str, message: String) {
        self.notices.push((severity, Report { code, message, ..Report::default() }));
    }

    pub fn warn(&mut self, code: &'static str, message: impl Into<String>) {
        self.notify("WARNING", code, message.into());
    }

    pub fn inform(&mut self, message: String) {
        self.notify("NOTICE", code::SUCCESS, message);
    }

    pub fn set(&mut self, name: &str, value: Option<&str>, is_local: bool) -> Result<()> {
        if is_identity(name) && self.definer.is_some() {
            fail!(PRIVILEGE, "cannot set parameter \"{name}\" within security-definer function");
        }
        if is_identity(name)
            && let Some(role) = value
            && (name, role) != ("role", "none")
        {
            self.check_identity(name, role)?;
        }
        self.check_setting_right(self.names.scope.role, name, value)?;
        self.settings.set(name, value)?;
        self.obey_settings();
        if !is_local {
            self.lasting.set(name, value)?;
            self.lasting.set_superuser(self.is_superuser(self.lasting.user()));
        }
        Ok(())
    }

    /// Changes a setting while a statement runs, which those of its transaction do not allow.
    pub fn set_in_statement(
        &mut self,
        name: &str,
        value: Option<&str>,
        is_local: bool,
    ) -> Result<()> {
        if name.starts_with("spanner.")
            || ["transaction_read_only", "transaction_isolation"].contains(&name)
        {
            fail!(UNSUPPORTED, "a function cannot change \"{name}\": use SET");
        }
        self.set(name, value, is_local)
    }

    /// Returns the settings that are the modes of the transaction.
    pub fn modes(&self) -> Modes {
        let names = ["transaction_isolation", "transaction_read_only", "transaction_deferrable"];
        names.map(|name| match name {
            "transaction_read_only" if !self.chose_read_only => (name, "off".into()),
            _ => (name, self.show(name).unwrap_or_default()),
        })
    }

    fn is_superuser(&self, user: &str) -> bool {
        self.session_role(&self.names.catalog, user).is_some_and(|it| self.names.is_superuser(it))
    }

    /// Brings the environment up to date after a change of the settings.
    pub fn obey_settings(&mut self) {
        self.environment.zone = self.settings.zone().clone();
        self.environment.styles = self.settings.styles();
        // A routine can change this limit within a statement.
        self.transaction.lock_timeout = self.settings.lock_timeout();
        self.update_names();
        self.settings.set_superuser(self.is_superuser(self.settings.user()));
    }

    /// Returns the current settings, and those that stay after a commit.
    pub fn save_settings(&self) -> [Settings; 2] {
        [self.settings.clone(), self.lasting.clone()]
    }

    pub fn restore_settings(&mut self, [settings, lasting]: &[Settings; 2]) {
        self.settings = settings.clone();
        self.lasting = lasting.clone();
        self.obey_settings();
    }

    pub fn show(&self, name: &str) -> Result<String> {
        if name.eq_ignore_ascii_case("transaction_read_only") {
            return Ok(if self.is_read_only { "on" } else { "off" }.into());
        } else if name.eq_ignore_ascii_case("transaction_isolation") {
            return Ok(self.transaction.isolation.name().into());
        }
        self.settings.get(name)
    }

    /// Checks the rights of a statement in a snapshot. At READ COMMITTED it takes the snapshot of a
    /// statement whose functions may wait or write before its first read, which needs no message.
    pub async fn prepare_reads(&mut self, footprint: &Footprint) -> Result<()> {
        if let Mode::At(_) = self.transaction.mode {
            Box::pin(self.check_latest_rights(footprint)).await?;
        } else if footprint.calls_volatile_routine && !footprint.relations.is_empty() {
            Box::pin(self.transaction.fix_statement_time()).await?;
        }
        Ok(())
    }

    /// Lets other sessions run. Fails if the statement is cancelled or has timed out.
    pub(super) async fn end_turn(&mut self) -> Result<()> {
        self.work = 0;
        self.transaction.pause(Duration::ZERO).await?;
        self.resumed = self.clock();
        Ok(())
    }
}
