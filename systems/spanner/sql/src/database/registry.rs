//! The sessions of one node, and what each is doing.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};

use serde::{Deserialize, Serialize};
use spanner_keys::SessionNumber;

use crate::Database;
use crate::store::Signal;
use crate::sync::lock;

/// The bytes of a statement that are shown, as by PostgreSQL's `track_activity_query_size`.
const MAX_QUERY_BYTES: usize = 1023;

/// A session. Its times are values of `timestamptz`, by the clock of its node.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Activity {
    pub session: SessionNumber,
    pub process_id: i32,
    pub database: u32,
    /// The role with which it has logged in.
    pub role: u32,
    pub user: String,
    pub application: String,
    pub client: Option<SocketAddr>,
    pub started: i64,
    pub transaction_start: Option<i64>,
    /// The number of its transactions so far.
    pub transactions: u64,
    pub query_start: Option<i64>,
    pub state_change: i64,
    pub state: State,
    pub query: String,
    /// Whether it was terminated, and is about to end.
    pub is_ending: bool,
    /// The index that it is building. Nodes send this only on request.
    #[serde(skip)]
    pub build: Option<IndexBuild>,
}

#[derive(Clone, Copy, PartialEq, Default, Serialize, Deserialize)]
pub enum State {
    #[default]
    Idle,
    Active,
    InTransaction,
    InFailedTransaction,
}

/// The state of one build.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub struct IndexBuild {
    pub table: u32,
    /// It is [`IndexBuild::NO_INDEX`] for a new column.
    pub index: u32,
    pub is_concurrent: bool,
    pub phase: BuildPhase,
    /// The rows of this phase so far, and those of the whole table once it is scanned.
    pub rows_done: u64,
    pub rows_total: u64,
}

impl IndexBuild {
    pub const NO_INDEX: u32 = 0;
}

#[derive(Clone, Copy, Serialize, Deserialize)]
pub enum BuildPhase {
    /// It reads the table, and writes the entries of a large one in batches.
    Scanning,
    /// It sorts and buffers the entries of a small table.
    Loading,
    /// It locks the table, and looks for the rows that clients have changed meanwhile.
    Validating,
}

#[derive(Default)]
pub struct Registry(Mutex<BTreeMap<SessionNumber, Arc<Entry>>>);

/// The place of a session in the registry. Dropping it removes the session.
pub struct Registration {
    database: Database,
    entry: Arc<Entry>,
}

struct Entry {
    signal: Arc<Signal>,
    activity: Mutex<Activity>,
}

impl State {
    /// Returns its name in `pg_stat_activity`.
    pub fn name(self) -> &'static str {
        match self {
            State::Idle => "idle",
            State::Active => "active",
            State::InTransaction => "idle in transaction",
            State::InFailedTransaction => "idle in transaction (aborted)",
        }
    }
}

impl Registry {
    pub(crate) fn all(&self) -> Vec<Activity> {
        let current = |entry: &Arc<Entry>| Activity {
            is_ending: entry.signal.termination().is_some(),
            ..lock(&entry.activity).clone()
        };
        lock(&self.0).values().map(current).collect()
    }

    pub(crate) fn show_build(&self, session: SessionNumber, build: Option<IndexBuild>) {
        if let Some(entry) = lock(&self.0).get(&session) {
            lock(&entry.activity).build = build;
        }
    }

    /// Returns the signal of a session. Its start tells it from one of an earlier process.
    pub(crate) fn signal(&self, session: SessionNumber, started: i64) -> Option<Arc<Signal>> {
        let entry = lock(&self.0).get(&session)?.clone();
        let is_same = lock(&entry.activity).started == started;
        is_same.then(|| entry.signal.clone())
    }
}

impl Registration {
    pub fn new(database: &Database, signal: &Arc<Signal>, activity: Activity) -> Registration {
        let entry = Arc::new(Entry { signal: signal.clone(), activity: Mutex::new(activity) });
        lock(&database.registry.0).insert(signal.session, entry.clone());
        Registration { database: database.clone(), entry }
    }

    pub fn update(&self, change: impl FnOnce(&mut Activity)) {
        change(&mut lock(&self.entry.activity));
    }
}

impl Drop for Registration {
    fn drop(&mut self) {
        lock(&self.database.registry.0).remove(&self.entry.signal.session);
    }
}

/// Returns the part of a statement that is shown.
pub fn shorten_query(text: &str) -> &str {
    &text[..text.floor_char_boundary(MAX_QUERY_BYTES)]
}
