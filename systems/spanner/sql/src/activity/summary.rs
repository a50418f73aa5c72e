//! The tables, sessions and slow statements of the cluster, for the console. No text here has the
//! constants of a statement.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use spanner_keys::Timestamp;
use spanner_syntax::mask_constants;

use super::questions::Question;
use super::survey::Found;
use crate::Database;
use crate::database::{SlowStatement, State, elapsed};
use crate::store::Transaction;

/// The time after which the node's own copy of the catalog must do.
const CATALOG_TIMEOUT: Duration = Duration::from_secs(1);

/// A table.
pub struct TableSummary {
    /// The number with which all its keys begin.
    pub oid: u32,
    /// The name of its database.
    pub database: String,
    /// Its name after that of its schema.
    pub name: String,
    /// The names of its columns.
    pub columns: Vec<String>,
    /// The number of its indexes, with the primary key.
    pub indexes: usize,
    /// The number of its rows, if this node's planner has an estimate.
    pub rows: Option<u64>,
}

/// A session.
pub struct SessionSummary {
    /// The result of its `pg_backend_pid()`.
    pub process_id: i32,
    /// The number of its node.
    pub node: u16,
    /// The user who has logged in.
    pub user: String,
    /// Its `application_name`.
    pub application: String,
    /// Its state as in `pg_stat_activity`, or `None` if it is idle outside a transaction.
    pub state: Option<&'static str>,
    /// The time for which it has been in that state.
    pub time: Duration,
    /// Its current or last statement.
    pub statement: String,
    /// The sessions whose locks it waits for. A 0 stands for any other holder.
    pub blockers: BTreeSet<i32>,
}

impl Database {
    /// Returns the tables of all databases, without temporary ones.
    pub async fn list_tables(&self) -> Vec<TableSummary> {
        let mut reader = Transaction::new(self, &self.new_signal());
        reader.deadline = Some(Timestamp(self.map.now().0 + CATALOG_TIMEOUT.as_micros() as u64));
        _ = reader.revalidate().await; // The overview names the cause of a failure.
        let catalog = &reader.snapshot.catalog;
        let mut tables = Vec::new();
        for table in catalog.tables().filter(|it| !catalog.is_temporary(&it.properties)) {
            tables.push(TableSummary {
                oid: table.oid,
                database: catalog.object_name(catalog.database_of(table.properties.schema)).into(),
                name: catalog.qualified_name(table.oid).unwrap_or_default(),
                columns: table.live_columns().map(|(_, column)| column.name.clone()).collect(),
                indexes: table.indexes.len(),
                rows: self.statistics.size(table.oid).map(|it| it.rows),
            });
        }
        tables.sort_by(|a, b| (&a.database, &a.name).cmp(&(&b.database, &b.name)));
        tables
    }

    /// Returns the sessions of all nodes, and a sentence for each node whose answer is missing.
    pub async fn list_sessions(&self) -> (Vec<SessionSummary>, Vec<String>) {
        let now = self.clock();
        let survey = self.survey().await;
        let summarise = |Found { node, activity }: &Found| {
            let waits = survey.waits.get(&activity.process_id).into_iter().flatten();
            SessionSummary {
                process_id: activity.process_id,
                node: *node,
                user: activity.user.clone(),
                application: activity.application.clone(),
                state: (activity.state != State::Idle).then(|| activity.state.name()),
                time: elapsed(activity.state_change, now),
                statement: mask_constants(&activity.query),
                blockers: waits.flat_map(|wait| &wait.blockers).copied().collect(),
            }
        };
        (survey.sessions.iter().map(summarise).collect(), survey.gaps.clone())
    }

    /// Returns the slow statements of all nodes that answer, by their total time.
    pub async fn list_slow_statements(&self) -> Vec<SlowStatement> {
        let mut merged: BTreeMap<String, SlowStatement> = BTreeMap::new();
        for statement in self.ask_all(Question::SlowStatements, &|_| false).await.slow {
            merged.entry(statement.text.clone()).or_default().merge(&statement);
        }
        let mut all = Vec::from_iter(merged.into_values());
        all.sort_by_key(|statement| Reverse(statement.total));
        all
    }
}
