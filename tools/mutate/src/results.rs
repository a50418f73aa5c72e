//! What is known about the mutants of a target, saved so that a later command can continue.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::judge::Catch;
use crate::mutants::Name;

/// What is known about one mutant.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Result {
    /// The violation that a command found.
    pub catch: Option<Catch>,
    /// The processor time that `sim` has had.
    pub sim: Duration,
    /// The number of simulated runs.
    pub runs: u64,
    /// The most processor time that `check` has had at once.
    pub check: Duration,
    /// Whether `check` has explored everything within its bounds.
    pub is_explored: bool,
    /// Why a command ended without an answer, such as `sim does not end`.
    pub failure: Option<String>,
}

/// The results for one target.
#[derive(Debug, Default)]
pub struct Results {
    file: PathBuf,
    saved: Saved,
}

#[derive(Debug, Default, Serialize, Deserialize)]
struct Saved {
    /// The hash of the source that was measured.
    source: String,
    results: Vec<(Name, Result)>,
}

impl Results {
    /// Reads the results of earlier commands. Those of another source are dropped, unless `is_kept`
    /// returns true for them.
    pub fn read(
        folder: &Path,
        target: &str,
        source: &str,
        is_kept: impl Fn(&Name, &Result) -> bool,
    ) -> Results {
        let file = folder.join(format!("{target}.json"));
        let text = fs::read_to_string(&file).unwrap_or_default();
        let mut saved: Saved = serde_json::from_str(&text).unwrap_or_default();
        if saved.source != source {
            saved.source = source.to_string();
            saved.results.retain(|(name, result)| is_kept(name, result));
        }
        Results { file, saved }
    }

    /// Returns all results by mutant.
    pub fn by_name(&self) -> BTreeMap<Name, Result> {
        self.saved.results.iter().cloned().collect()
    }

    /// Replaces the results and writes them to their file.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn save(&mut self, results: &BTreeMap<Name, Result>) -> std::result::Result<(), String> {
        self.saved.results = results.iter().map(|(n, r)| (n.clone(), r.clone())).collect();
        let text = serde_json::to_string(&self.saved).expect("Results can be written as JSON.");
        let folder = self.file.parent().expect("The file is in a directory.");
        fs::create_dir_all(folder)
            .and_then(|()| fs::write(&self.file, text))
            .map_err(|error| format!("cannot write {}: {error}", self.file.display()))
    }
}
