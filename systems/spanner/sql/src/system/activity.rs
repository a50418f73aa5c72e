//! The rows of `pg_stat_activity`, `pg_locks`, `pg_stat_progress_create_index` and
//! `pg_stat_statements`.

use std::collections::BTreeMap;

use spanner_values::{Environment, Result, Row, Type, Value};

use super::SystemTable;
use crate::activity::{Lockable, SessionLock, Survey};
use crate::catalog::{Namespace, READ_ALL_STATS, STATEMENTS};
use crate::database::{Activity, BuildPhase, IndexBuild, State};

/// The columns between `application_name` and `query` that depend on the session.
const PRIVATE_COLUMNS: usize = 9;

impl SystemTable {
    /// Returns whether its rows come from all nodes.
    pub fn needs_survey(&self) -> bool {
        matches!(self.name, "pg_stat_activity" | "pg_locks" | STATEMENTS)
            || self.shows_index_builds()
    }

    pub fn shows_index_builds(&self) -> bool {
        self.name == "pg_stat_progress_create_index"
    }

    /// Returns the rows of such a table. `now` is the time of the survey.
    pub fn surveyed_rows(
        &self,
        survey: &Survey,
        names: &Namespace,
        environment: &Environment,
        now: i64,
    ) -> Result<Vec<Row>> {
        if self.name == "pg_locks" {
            return Ok(self.complete(locks(survey, now)));
        } else if self.name == STATEMENTS {
            return Ok(self.complete(statements(survey, names)));
        }
        let sessions = survey.sessions.iter();
        if self.shows_index_builds() {
            return Ok(
                self.complete(sessions.filter_map(|it| build(&it.activity, names)).collect())
            );
        }
        let rows = sessions.map(|it| session(&it.activity, survey, names, environment));
        Ok(self.complete(rows.collect::<Result<_>>()?))
    }
}

fn session(
    it: &Activity,
    survey: &Survey,
    names: &Namespace,
    environment: &Environment,
) -> Result<Row> {
    let database = names.catalog.object(it.database).map(|database| &database.name);
    let mut row = row![it.database, database, it.process_id, it.role, &it.user, &it.application];
    let may_read = |role| names.has_rights_of(names.scope.role, role);
    if !may_read(it.role) && !may_read(READ_ALL_STATS) {
        row.extend(vec![Value::Null; PRIVATE_COLUMNS]);
        row.extend(row!["<insufficient privilege>", Value::Null]);
        return Ok(row);
    }
    let wait = match survey.waits.get(&it.process_id).and_then(|waits| waits.first()) {
        _ if it.state != State::Active => Some(("Client", "ClientRead")),
        wait => wait.map(|wait| ("Lock", wait.lock.object.name())),
    };
    let address = it.client.map(|client| Type::Inet.parse(&client.ip().to_string(), environment));
    row.extend(row![
        address.transpose()?,
        it.client.map(|client| i32::from(client.port())),
        it.started,
        it.transaction_start,
        it.query_start,
        it.state_change,
        wait.map(|(kind, _)| kind),
        wait.map(|(_, event)| event),
        it.state.name(),
        &it.query,
        "client backend",
    ]);
    Ok(row)
}

/// Returns the sums of the statements of all nodes.
fn statements(survey: &Survey, names: &Namespace) -> Vec<Row> {
    let mut sums = BTreeMap::new();
    survey.counted.iter().for_each(|it| it.clone().add_to(&mut sums));
    let may_read = |role| names.has_rights_of(names.scope.role, role);
    let rows = sums.values().map(|it| {
        let mut row = row![it.key.role, it.key.database];
        row.extend(if may_read(it.key.role) || may_read(READ_ALL_STATS) {
            row![it.key.id, &it.text]
        } else {
            row![Value::Null, "<insufficient privilege>"]
        });
        let mean = it.total / it.calls as f64;
        let deviation = (it.squares / it.calls as f64 - mean * mean).max(0.0).sqrt();
        row.extend(row![it.calls as i64, it.total, it.shortest, it.longest, mean, deviation]);
        row.push((it.rows as i64).into());
        row
    });
    rows.collect()
}

/// Returns the progress of a session, if it builds an index.
fn build(session: &Activity, names: &Namespace) -> Option<Row> {
    /// The columns after `datname`.
    const PROGRESS_COLUMNS: usize = 13;
    let build = session.build?;
    let database = names.catalog.object(session.database).map(|database| &database.name);
    let mut row = row![session.process_id, session.database, database];
    let may_read = |role| names.has_rights_of(names.scope.role, role);
    if !may_read(session.role) && !may_read(READ_ALL_STATS) {
        row.extend(vec![Value::Null; PROGRESS_COLUMNS]);
        return Some(row);
    }
    let is_column = build.index == IndexBuild::NO_INDEX;
    let (index, command) = match build.is_concurrent {
        true => (build.index, "CREATE INDEX CONCURRENTLY"),
        false if is_column => (0, "ALTER TABLE"),
        false => (0, "CREATE INDEX"),
    };
    let phase = match build.phase {
        _ if is_column => "adding column: writing rows",
        BuildPhase::Scanning => "building index: scanning table",
        BuildPhase::Loading => "building index: loading tuples in tree",
        BuildPhase::Validating => "index validation: scanning table",
    };
    // It counts no lockers, blocks or partitions.
    row.extend(row![build.table, index, command, phase, 0, 0, 0, 0, 0]);
    row.extend(row![build.rows_total as i64, build.rows_done as i64, 0, 0]);
    Some(row)
}

fn locks(survey: &Survey, now: i64) -> Vec<Row> {
    let mut rows = Vec::new();
    for Activity { process_id, transaction_start, .. } in
        survey.sessions.iter().map(|it| &it.activity)
    {
        if transaction_start.is_some() {
            let own = SessionLock::own_transaction(*process_id);
            rows.push(lock(survey, Some(*process_id), own, None));
        }
    }
    rows.extend(survey.held.iter().map(|(holder, held)| lock(survey, *holder, *held, None)));
    for (waiter, waits) in &survey.waits {
        let since = now - waits[0].time.as_micros() as i64;
        rows.push(lock(survey, Some(*waiter), waits[0].lock, Some(since)));
    }
    rows
}

fn lock(survey: &Survey, session: Option<i32>, lock: SessionLock, waits_since: Option<i64>) -> Row {
    let activity = |process_id| survey.session(process_id).map(|it| &it.activity);
    let transaction = |process_id: i32| {
        let open = activity(process_id).filter(|it| it.transaction_start.is_some());
        format!("{process_id}/{}", open.map_or(0, |it| it.transactions))
    };
    let null = || Value::Null;
    let mut row = row![lock.object.name()];
    row.extend(match lock.object {
        Lockable::Relation(oid) => {
            let database = session.and_then(activity).map(|it| it.database);
            row![database, oid, null(), null(), null(), null()]
        }
        Lockable::Transaction(holder) => {
            row![null(), null(), transaction(holder), null(), null(), null()]
        }
        Lockable::Advisory { database, halves: [high, low], arguments } => {
            row![database, null(), null(), high, low, i32::from(arguments)]
        }
    });
    let own = transaction(session.unwrap_or(0));
    row.extend(row![own, session, lock.mode, waits_since.is_none(), waits_since]);
    row
}
