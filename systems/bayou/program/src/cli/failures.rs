//! Announces the accepted writes that fail when replicas meet, the keys that change, and a new
//! primary.

use bayou::{ReplicaId, WriteId};
use commands::print::{print_notice, visible};

use crate::api;
use crate::error::Result;
use crate::folder::Folder;
use crate::sql::retries;

/// The failures that get a line each in one announcement.
const MAX_LINES: usize = 10;

/// The state of a replica at the last look.
pub struct Failures {
    /// The failed writes, in order.
    writes: Vec<WriteId>,
    last_move: i64,
    term: u64,
}

impl Failures {
    pub fn of(folder: &Folder) -> Result<Failures> {
        folder.with(|replica| {
            let files = replica.storage();
            let writes = retries::open_failures(&files.tentative.connection)?;
            let term = replica.state().known.term();
            Ok(Failures { writes, last_move: files.moved_keys().last_number()?, term })
        })
    }

    /// Prints the writes that have failed since the last look, and the tables with changed keys.
    pub fn announce(&mut self, folder: &Folder) -> Result<()> {
        let Failures { writes: known, last_move, term } =
            std::mem::replace(self, Failures::of(folder)?);
        if self.term != term {
            let primary = ReplicaId::of_term(self.term);
            print_notice(format!("the primary of {} is now {primary}", folder.path.display()));
        }
        for table in folder.with(|it| it.storage().moved_keys().tables_after(last_move))? {
            print_notice(format!(
                "keys of {} have changed in {}: read them again, and check the references that \
                 have no foreign key",
                visible(table),
                folder.path.display()
            ));
        }
        let new = Vec::from_iter(self.writes.iter().filter(|id| known.binary_search(id).is_err()));
        for id in new.iter().take(MAX_LINES) {
            print_notice(api::fate(folder, &id.to_string())?);
        }
        if !new.is_empty() {
            print_notice(format!(
                "newly failed writes in {}: {}. They are kept: see the commands failed and retry",
                folder.path.display(),
                new.len()
            ));
        }
        Ok(())
    }
}
