//! Keeps a session's row of `pg_stat_activity` current, and counts its statements.

use std::cell::OnceCell;

use spanner_syntax::normalize_statements;

use super::Session;
use super::control::Block;
use super::portal::{Portal, Usage};
use crate::catalog::{Class, STATEMENTS};
use crate::database::{Activity, CountedStatement, Registration, State, elapsed, shorten_query};

/// The text of a message, which is normalized once a statement of it is counted.
pub(super) struct MessageText<'a> {
    text: &'a str,
    statements: usize,
    normalized: OnceCell<Vec<String>>,
}

impl<'a> MessageText<'a> {
    pub fn new(text: &'a str, statements: usize) -> Self {
        MessageText { text, statements, normalized: OnceCell::new() }
    }

    /// Returns the normalized text of a statement. If a body after BEGIN ATOMIC hides the ends of
    /// the statements, each has the start of the whole text.
    fn statement(&self, index: usize) -> &str {
        let all = self.normalized.get_or_init(|| {
            let parts = normalize_statements(self.text);
            if parts.len() == self.statements {
                parts
            } else {
                // Each statement hashes it, so it must not grow with their number.
                vec![shorten_query(&parts.join("; ")).into()]
            }
        });
        all.get(index).unwrap_or(&all[0])
    }
}

impl Session {
    /// Shows the session to others. Those that the node runs for itself stay hidden.
    pub(crate) fn register(&mut self) {
        let (signal, settings) = (&self.context.transaction.signal, &self.context.settings);
        let now = self.context.clock();
        let activity = Activity {
            session: signal.session,
            process_id: settings.process_id(),
            database: self.database.login.database,
            role: self.database.login.role,
            user: settings.authenticated_user().into(),
            application: settings.application_name().into(),
            client: settings.client_address(),
            started: now,
            state_change: now,
            ..Activity::default()
        };
        self.registration = Some(Registration::new(&self.database, signal, activity));
    }

    /// Notes that a message begins to work on a statement.
    pub(super) fn show_statement(&self, text: &str) {
        let now = self.context.statement_start;
        self.update_activity(|activity| {
            activity.state = State::Active;
            activity.state_change = now;
            activity.query_start = Some(now);
            shorten_query(text).clone_into(&mut activity.query);
            if self.block == Block::Closed {
                activity.transaction_start = Some(now);
                activity.transactions += 1;
            }
        });
    }

    /// Remembers the statement that has just run, if it was slow.
    pub(super) fn note_end(&self) {
        let Some(registration) = &self.registration else { return };
        let now = self.context.clock();
        registration.update(|activity| {
            let start = activity.query_start.unwrap_or(now);
            self.database.slow_statements.note(&activity.query, start, now);
        });
    }

    /// Returns whether the session's database has the extension `pg_stat_statements`.
    pub(super) fn counts_statements(&self) -> bool {
        let class = Class::Extension(self.database.login.database);
        let catalog = &self.context.transaction.snapshot.catalog;
        self.registration.is_some() && catalog.object_named(class, STATEMENTS).is_some()
    }

    /// Notes a run of a portal. Without a command tag, it has stopped after `limit` rows.
    pub(super) fn note_usage(
        &self,
        portal: &mut Portal,
        start: i64,
        tag: Option<&str>,
        limit: usize,
    ) {
        let rows = |tag: &str| tag.rsplit(' ').next().and_then(|it| it.parse().ok()).unwrap_or(0);
        portal.usage.time += elapsed(start, self.context.clock());
        portal.usage.rows += tag.map_or(limit as u64, rows);
        portal.usage.is_complete = tag.is_some_and(|it| !it.is_empty());
    }

    /// Counts the statement with an index in a text, if its portal has completed it.
    pub(super) fn count_statement(&self, portal: &mut Portal, text: &MessageText, index: usize) {
        if portal.usage.is_complete {
            let Usage { time, rows, .. } = std::mem::take(&mut portal.usage);
            let scope = &self.context.names.scope;
            let (text, time) = (text.statement(index), time.as_secs_f64() * 1000.0);
            let run = CountedStatement::of_run(scope.role, scope.database, text, rows, time);
            self.database.counted_statements.note(run);
        }
    }

    /// Notes that the session waits for its client.
    pub(super) fn show_idle(&self) {
        self.update_activity(|activity| {
            activity.state_change = self.context.clock();
            activity.transaction_start = Some(self.context.environment.transaction_start);
            match self.block {
                Block::Explicit => activity.state = State::InTransaction,
                Block::Failed => {
                    activity.state = State::InFailedTransaction;
                    if self.savepoints.is_empty() {
                        activity.transaction_start = None;
                    }
                }
                _ => {
                    activity.state = State::Idle;
                    activity.transaction_start = None;
                }
            }
        });
    }

    fn update_activity(&self, change: impl FnOnce(&mut Activity)) {
        let Some(registration) = &self.registration else { return };
        registration.update(|activity| {
            self.context.settings.application_name().clone_into(&mut activity.application);
            change(activity);
        });
    }
}
