//! The progress of the indexes and columns that are being built.

use spanner_keys::SessionNumber;

use crate::Database;
use crate::database::{BuildPhase, IndexBuild};

/// Shows a session's build until it is dropped.
pub struct Progress {
    database: Database,
    session: SessionNumber,
    build: IndexBuild,
}

impl Progress {
    pub fn begin(
        database: &Database,
        session: SessionNumber,
        table: u32,
        index: u32,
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
