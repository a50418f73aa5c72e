//! The seeds of runs that are known to catch mutants.

use std::collections::BTreeMap;
use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;

use exhibit::{Entry, Settings, SimOptions, Watch};
use simulator::{Campaign, Options};

/// A file `tests/seeds/NAME.txt` with a line `MUTANT SEED` for each mutant.
///
/// A search for a run that catches a mutant of a whole system takes hundreds of runs. The file
/// reduces that to one. It only saves time: a test searches as usual if the file does not exist or
/// a seed no longer catches its mutant. `cargo xtask bless seeds` fills the files that exist.
pub struct KnownSeeds {
    path: PathBuf,
    seeds: BTreeMap<String, u64>,
    /// Whether this run rewrites the file.
    is_blessed: bool,
}

impl KnownSeeds {
    /// Reads the seeds of this name from the folder of a crate.
    ///
    /// # Panics
    /// The file exists, and is unreadable or has an invalid line.
    pub fn open(package: &str, name: &str) -> KnownSeeds {
        let path = Path::new(package).join(format!("tests/seeds/{name}.txt"));
        let text = match fs::read_to_string(&path) {
            Err(error) if error.kind() == ErrorKind::NotFound => String::new(),
            read => read.unwrap_or_else(|error| panic!("{}: {error}", path.display())),
        };
        let parse = |line: &str| {
            let parts = line.split_once(' ');
            let parsed = parts.and_then(|(name, seed)| Some((name.into(), seed.parse().ok()?)));
            parsed.unwrap_or_else(|| panic!("{}: {line:?} is not MUTANT SEED", path.display()))
        };
        let is_blessed =
            path.exists() && std::env::var_os("SYNOD_BLESS").is_some_and(|it| it == "1");
        let seeds = if is_blessed { BTreeMap::new() } else { text.lines().map(parse).collect() };
        KnownSeeds { path, seeds, is_blessed }
    }

    /// Returns whether the known seed of `mutant` is among the first `runs`, and its run finds a
    /// violation with these settings. The caller must search if not. The long form always searches.
    ///
    /// # Panics
    /// The entry has no runs with these settings.
    pub fn catch(&mut self, mutant: &str, entry: &Entry, settings: &Settings, runs: u64) -> bool {
        if self.is_blessed {
            let found = first_failing_seed(entry, settings, 1, runs);
            self.seeds.extend(found.map(|seed| (mutant.into(), seed)));
            self.save();
            return found.is_some();
        }
        let known = self.seeds.get(mutant).filter(|seed| (1..=runs).contains(seed));
        let Some(&seed) = known.filter(|_| !budget::is_long()) else { return false };
        first_failing_seed(entry, settings, seed, 1).is_some()
    }

    fn save(&self) {
        let lines = self.seeds.iter().map(|(mutant, seed)| format!("{mutant} {seed}\n"));
        let written = fs::write(&self.path, lines.collect::<String>());
        written.unwrap_or_else(|error| panic!("{}: {error}", self.path.display()));
    }
}

/// Simulates the runs from `seed` on, and returns the seed of the first one that fails.
fn first_failing_seed(entry: &Entry, settings: &Settings, seed: u64, runs: u64) -> Option<u64> {
    let options = Options { shrink_millis: 0, trace: 0, ..Options::default() };
    let campaign = Campaign { seed, runs, options, ..Campaign::default() };
    let sim = SimOptions { settings: settings.clone(), campaign };
    let watch = Watch { stop: &AtomicBool::new(false), progress: &mut |_| {} };
    let report = entry.runs().and_then(|runs| runs.sim(&sim, watch));
    let report = report.unwrap_or_else(|why| panic!("{}: {why}", entry.card.name));
    report.failing_seeds.first().copied()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_seed_counts_only_if_its_run_fails_within_the_budget() {
        let entries = protocols_mutex::lab::entries();
        let entry = entries.iter().find(|entry| entry.card.name == "central-mutex").unwrap();
        let sound = Settings::default();
        let mutated = Settings { mutant: Some("grant-two".into()), ..sound.clone() };
        let seed = first_failing_seed(entry, &mutated, 10, 100).unwrap();
        let seeds = BTreeMap::from([("grant-two".into(), seed)]);
        let mut known = KnownSeeds { path: PathBuf::new(), seeds, is_blessed: false };
        assert_eq!(known.catch("grant-two", entry, &mutated, seed), !budget::is_long());
        assert!(!known.catch("grant-two", entry, &mutated, seed - 1), "It is over the budget.");
        assert!(!known.catch("grant-two", entry, &sound, seed), "Its run does not fail.");
        assert!(!known.catch("no-release", entry, &mutated, seed), "It is another mutant's.");
    }
}
