//! Keeps a session's row of `pg_stat_activity` current.

use super::Session;
use super::control::Block;
use crate::database::{Activity, Registration, State, shorten_query};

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
