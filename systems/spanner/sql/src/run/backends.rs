//! The functions that look at sessions or end them, and the wait of DROP DATABASE for those.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use spanner_syntax::ast::{Alteration, Definition, ObjectKind};
use spanner_values::{Result, Row, Type, UNIX_EPOCH, Value, code, error, fail};

use super::{Context, SessionState};
use crate::activity::{Found, Interruption, Survey};
use crate::catalog::{
    Class, FIRST_DATABASE, SIGNAL_BACKEND, STATEMENTS, SUPERUSER, SystemTable, TEMPLATE_DATABASE,
};
use crate::database::Activity;

/// The microseconds for which a statement uses one survey, so that its rows share it.
const SURVEY_LIFE: i64 = 100_000;

/// The time for which the sessions of a database may take to leave, as in PostgreSQL.
const LEAVING_PATIENCE: Duration = Duration::from_secs(5);

/// The time between two looks at sessions that should end.
const POLL_PERIOD: Duration = Duration::from_millis(50);

impl Context {
    /// Calls a function about sessions. Returns `None` for the name of any other.
    pub(super) async fn backend_call(
        &mut self,
        name: &str,
        arguments: &[Value],
    ) -> Result<Option<Value>> {
        let database = self.database.clone();
        let port = |address: Option<SocketAddr>| address.map(|it| i32::from(it.port())).into();
        Ok(Some(match (name, arguments) {
            ("pg_notify", [channel, payload]) => {
                let [channel, payload] =
                    [channel, payload].map(|it| if it.is_null() { "" } else { it.text() });
                self.send_notification(channel, payload).map(|()| "".into())?
            }
            ("pg_listening_channels/input", _) => {
                Vec::from_iter(self.channels.names.iter().map(Value::from)).into()
            }
            ("pg_notification_queue_usage", _) => {
                (database.listeners.most_bytes() as f64 / database.sizes.queued_bytes as f64).into()
            }
            ("pg_stat_clear_snapshot", _) => {
                self.survey = None;
                "".into()
            }
            ("pg_stat_statements_reset", _) => {
                if !self.names.is_superuser(self.names.scope.role) {
                    fail!(PRIVILEGE, "permission denied for function {name}");
                } else if !self.transaction.is_replay {
                    let forget = Box::pin(database.forget_counted_statements());
                    let survey = self.transaction.race(forget).await?;
                    self.warn_of_gaps(&survey);
                }
                "".into()
            }
            ("pg_blocking_pids", [id]) => {
                let (survey, _) = self.survey().await?;
                let waits = survey.waits.get(&(id.int() as i32)).into_iter().flatten();
                let blockers = BTreeSet::from_iter(waits.flat_map(|it| &it.blockers));
                Vec::from_iter(blockers.into_iter().map(|id| Value::from(*id))).into()
            }
            ("pg_cancel_backend", [id]) => {
                self.interrupt(id.int() as i32, Interruption::Cancel).await?.is_some().into()
            }
            ("pg_terminate_backend", [id, rest @ ..]) => {
                self.terminate(id.int() as i32, rest.first().map_or(0, Value::int)).await?.into()
            }
            ("pg_postmaster_start_time", _) => (database.started.0 as i64 + UNIX_EPOCH).into(),
            ("inet_client_addr", _) => self.address(self.settings.client_address())?,
            ("inet_server_addr", _) => self.address(self.settings.server_address())?,
            ("inet_client_port", _) => port(self.settings.client_address()),
            ("inet_server_port", _) => port(self.settings.server_address()),
            _ => return Ok(None),
        }))
    }

    pub(super) async fn surveyed_rows(&mut self, table: &SystemTable) -> Result<Vec<Row>> {
        let is_counted = table.name == STATEMENTS;
        if (is_counted || table.shows_index_builds()) && !self.transaction.is_replay {
            let database = self.database.clone();
            let survey = if is_counted {
                self.transaction.race(Box::pin(database.find_counted_statements())).await?
            } else {
                self.transaction.race(Box::pin(database.find_index_builds())).await?
            };
            self.warn_of_gaps(&survey);
            return table.surveyed_rows(
                &survey,
                &self.namespace(),
                &self.environment,
                self.clock(),
            );
        }
        let (survey, time) = self.survey().await?;
        table.surveyed_rows(&survey, &self.namespace(), &self.environment, time)
    }

    /// Returns the sessions and locks of all nodes, and the time of that survey.
    async fn survey(&mut self) -> Result<(Arc<Survey>, i64)> {
        let database = self.database.clone();
        if self.transaction.is_replay {
            return Ok(Default::default());
        } else if let Some((survey, time)) = &self.survey
            && (0..SURVEY_LIFE).contains(&(self.clock() - time))
        {
            return Ok((survey.clone(), *time));
        }
        let survey = self.transaction.race(Box::pin(database.survey())).await?;
        self.frame.budget.check(survey.size())?;
        self.warn_of_gaps(&survey);
        let now = self.clock();
        Ok(self.survey.insert((survey.into(), now)).clone())
    }
}

impl SessionState {
    /// Waits for the sessions of a database that a definition drops or renames, or with FORCE ends
    /// them. It comes before the locks of the definition, which one of them may have.
    pub async fn vacate_database(&mut self, definition: &Definition) -> Result<()> {
        let (names, is_forced) = match definition {
            Definition::Alone(inner) => return Box::pin(self.vacate_database(inner)).await,
            Definition::Drop { kind: ObjectKind::Database, names, cascades, .. } => {
                (&names[..], *cascades)
            }
            Definition::Alter { kind: ObjectKind::Database, name, alterations, .. }
                if matches!(alterations[..], [Alteration::Rename(_)]) =>
            {
                (std::slice::from_ref(name), false)
            }
            _ => return Ok(()),
        };
        self.transaction.revalidate().await?;
        let namespace = self.namespace();
        for name in names {
            // The definition itself refuses the other cases.
            if let Some(database) = namespace.catalog.object_named(Class::Database, &name.name)
                && namespace.has_rights_of(namespace.scope.role, database.properties.owner)
                && ![FIRST_DATABASE, TEMPLATE_DATABASE, namespace.scope.database]
                    .contains(&database.oid)
            {
                self.wait_until_unused(database.oid, &database.name, is_forced).await?;
            }
        }
        Ok(())
    }

    async fn wait_until_unused(&mut self, oid: u32, name: &str, is_forced: bool) -> Result<()> {
        let database = self.database.clone();
        let deadline = self.clock() + LEAVING_PATIENCE.as_micros() as i64;
        loop {
            let survey =
                self.transaction.race(Box::pin(database.find_sessions(&|_| false))).await?;
            let is_user = |it: &&Found| it.activity.database == oid && !it.activity.is_ending;
            let users = Vec::from_iter(survey.sessions.iter().filter(is_user));
            if users.is_empty() {
                // The fences of the drop stop the sessions of a silent node.
                self.warn_of_gaps(&survey);
                return Ok(());
            } else if self.clock() >= deadline {
                let error =
                    error!(OBJECT_IN_USE, "database \"{name}\" is being accessed by other users");
                return Err(error.with_detail(format!("It has {} other sessions.", users.len())));
            } else if is_forced {
                for user in &users {
                    self.check_may_interrupt(&user.activity, Interruption::Terminate)?;
                }
                for user in users {
                    let call = database.interrupt(user, Interruption::Terminate);
                    self.transaction.race(Box::pin(call)).await?;
                }
            }
            self.transaction.pause(POLL_PERIOD).await?;
        }
    }

    /// Ends a session. With a timeout in milliseconds, it waits for that end.
    async fn terminate(&mut self, process_id: i32, timeout: i64) -> Result<bool> {
        if timeout < 0 {
            fail!(OUT_OF_RANGE, "\"timeout\" must not be negative");
        }
        let Some(target) = self.interrupt(process_id, Interruption::Terminate).await? else {
            return Ok(false);
        };
        let database = self.database.clone();
        let deadline = self.clock().saturating_add(timeout.saturating_mul(1000));
        while timeout > 0 && !self.transaction.race(Box::pin(database.has_ended(&target))).await? {
            if self.clock() >= deadline {
                self.warn(
                    code::WARNING,
                    format!("backend with PID {process_id} did not terminate in time"),
                );
                return Ok(false);
            }
            self.transaction.pause(POLL_PERIOD).await?;
        }
        Ok(true)
    }

    /// Interrupts a session, and returns it. Otherwise it warns.
    async fn interrupt(&mut self, process_id: i32, kind: Interruption) -> Result<Option<Found>> {
        if self.transaction.is_replay {
            return Ok(None);
        }
        let database = self.database.clone();
        let known = self.survey.as_ref().and_then(|it| it.0.session(process_id));
        let target = if let Some(known) = known {
            known.clone()
        } else {
            let is_meant = |it: &Activity| it.process_id == process_id;
            let survey = self.transaction.race(Box::pin(database.find_sessions(&is_meant))).await?;
            let Some(found) = survey.session(process_id) else {
                self.warn_of_gaps(&survey);
                self.warn(
                    code::WARNING,
                    format!("PID {process_id} is not a PostgreSQL backend process"),
                );
                return Ok(None);
            };
            found.clone()
        };
        if self.names.scope.role != SUPERUSER {
            self.transaction.revalidate().await?;
        }
        self.check_may_interrupt(&target.activity, kind)?;
        // A statement that began again would interrupt later statements too.
        self.sequences.has_set = true;
        if !self.transaction.race(Box::pin(database.interrupt(&target, kind))).await? {
            self.warn(
                code::WARNING,
                format!("node n{} does not answer, and may not get the signal", target.node),
            );
            return Ok(None);
        }
        // The target may be this session.
        self.transaction.pause(Duration::ZERO).await?;
        Ok(Some(target))
    }

    fn check_may_interrupt(&self, target: &Activity, kind: Interruption) -> Result<()> {
        let names = self.namespace();
        let own = names.scope.role;
        let verb = if kind == Interruption::Cancel { "cancel" } else { "terminate" };
        // A role that this catalog lacks may be a new superuser.
        let is_unknown = names.catalog.object(target.role).is_none();
        if (is_unknown || names.is_superuser(target.role)) && !names.is_superuser(own) {
            fail!(PRIVILEGE, "must be a superuser to {verb} the process of a superuser");
        } else if !names.has_rights_of(own, target.role)
            && !names.has_rights_of(own, SIGNAL_BACKEND)
        {
            fail!(
                PRIVILEGE,
                "must be a member of its role or of pg_signal_backend to {verb} a process"
            );
        }
        Ok(())
    }

    fn address(&self, address: Option<SocketAddr>) -> Result<Value> {
        let parse = |it: SocketAddr| Type::Inet.parse(&it.ip().to_string(), &self.environment);
        address.map_or(Ok(Value::Null), parse)
    }

    fn warn_of_gaps(&mut self, survey: &Survey) {
        for gap in &survey.gaps {
            if self.notices.iter().all(|(_, notice)| notice.message != *gap) {
                self.warn(code::WARNING, gap.clone());
            }
        }
    }
}
