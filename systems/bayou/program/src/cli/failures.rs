//! Announces the accepted writes that fail when replicas meet.

use bayou::WriteId;
use commands::print::print_notice;

use crate::api;
use crate::error::Result;
use crate::folder::Folder;
use crate::sql::history;

/// The failures that get a line each in one announcement.
const MAX_LINES: usize = 10;

/// The failed writes that a replica had at the last look, in order.
pub struct Failures(Vec<WriteId>);

impl Failures {
    pub fn of(folder: &Folder) -> Result<Failures> {
        folder.with(|it| history::failed_writes(&it.storage().tentative.connection)).map(Failures)
    }

    /// Prints the writes that have failed since the last look.
    pub fn announce(&mut self, folder: &Folder) -> Result<()> {
        let Failures(known) = std::mem::replace(self, Failures::of(folder)?);
        let new = Vec::from_iter(self.0.iter().filter(|id| known.binary_search(id).is_err()));
        for id in new.iter().take(MAX_LINES) {
            print_notice(api::fate(folder, &id.to_string())?);
        }
        if let Some(first) = new.first() {
            print_notice(format!(
                "newly failed writes in {}: {}. They are kept: `status {first}` shows one",
                folder.path.display(),
                new.len()
            ));
        }
        Ok(())
    }
}
