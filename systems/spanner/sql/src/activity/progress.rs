//! The progress of the indexes and columns that are being built.

use serde::{Deserialize, Serialize};
use spanner_keys::SessionNumber;

use crate::Database;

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

/// Shows a session's build until it is dropped.
pub struct Progress {
    database: Database,
    session: SessionNumber,
    build: IndexBuild,
}

impl Progress {
    pub fn begin(
        (database, session): (&Database, SessionNumber),
        (table, index): (u32, u32),
        is_concurrent: bool,
    ) -> Progress {
        let phase = BuildPhase::Scanning;
        let build = IndexBuild { table, index, is_concurrent, phase, rows_done: 0, rows_total: 0 };
        database.registry.show_build(session, Some(build));
        Progress { database: database.clone(), session, build }
    }

    pub fn begin_phase(&mut self, phase: BuildPhase) {
        let rows = std::mem::take(&mut self.build.rows_done);
        self.build.phase = phase;
        self.build.rows_total = if let BuildPhase::Scanning = phase { 0 } else { rows };
        self.advance(0);
    }

    pub fn advance(&mut self, rows: usize) {
        self.build.rows_done += rows as u64;
        self.database.registry.show_build(self.session, Some(self.build));
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        self.database.registry.show_build(self.session, None);
    }
}
