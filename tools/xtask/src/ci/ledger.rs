//! Remembers when each step last passed on this machine, and with which sources.

use std::fs;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::PathBuf;
use std::time::SystemTime;

use anyhow::Result;

use crate::workspace::{files, kept_folder, root};

/// A directory with a file for each step whose last run has passed. The file holds a digest of the
/// sources.
pub struct Ledger {
    pub folder: PathBuf,
    /// The digest of the sources at the start of this run.
    pub sources: u64,
}

impl Ledger {
    pub fn open(is_long: bool) -> Result<Ledger> {
        let folder = kept_folder(if is_long { "passed-long" } else { "passed" })?;
        Ok(Ledger { folder, sources: digest_sources()? })
    }

    /// Returns whether a step has passed with exactly these sources.
    pub fn has_passed(&self, step: &str) -> bool {
        fs::read_to_string(self.folder.join(step)).is_ok_and(|it| it == self.sources.to_string())
    }

    /// Returns when a step has passed, with whatever sources.
    pub fn last_pass(&self, step: &str) -> Option<SystemTime> {
        self.folder.join(step).metadata().ok()?.modified().ok()
    }

    pub fn record(&self, step: &str, has_passed: bool) -> Result<()> {
        let file = self.folder.join(step);
        if has_passed {
            fs::write(file, self.sources.to_string())?;
        } else if file.exists() {
            fs::remove_file(file)?;
        }
        Ok(())
    }
}

/// Returns a digest of the names and contents of all source files.
pub fn digest_sources() -> Result<u64> {
    let mut hasher = DefaultHasher::new();
    for file in files()? {
        file.hash(&mut hasher);
        fs::read(root().join(file))?.hash(&mut hasher);
    }
    Ok(hasher.finish())
}
