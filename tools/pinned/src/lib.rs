//! The tests that compare protocols with their [`Pinned`] results, in a quick and a long form.
//!
//! The long form checks everything. The quick form leaves out the large explorations, and does not
//! search for a run that catches a mutant if it [knows one](KnownSeeds).

mod known_seeds;

use exhibit::{Entry, Pinned, Settings};

pub use known_seeds::KnownSeeds;

/// The largest exploration of the quick form, in states. About three in ten pinned explorations are
/// larger, and they have nine tenths of all pinned states.
const QUICK_STATES: u64 = 50_000;

/// The wake-ups between two checks of the invariants in a run that is about progress.
const SPARSE_CHECKS: u32 = 1_000;

/// Defines the tests that compare some entries with their pinned results. `SYNOD_ONLY=paxos,raft`
/// tests only these entries.
#[macro_export]
macro_rules! tests {
    ($entries:expr) => {
        #[test]
        fn first_runs_are_sound_and_known_seeds_catch_their_mutants() {
            $crate::sample($entries, env!("CARGO_MANIFEST_DIR"));
        }

        #[test]
        fn explorations_have_their_pinned_sizes() {
            $crate::explore($entries);
        }

        #[test]
        fn sound_protocols_need_exactly_their_system_models() {
            $crate::simulate($entries);
        }

        #[test]
        fn every_mutant_is_caught_by_simulation() {
            $crate::catch_mutants($entries, env!("CARGO_MANIFEST_DIR"));
        }
    };
}

/// Simulates one run of each protocol, and replays its known seeds. This is cheap enough for a
/// build without optimisation. `package` is the directory of the crate.
pub fn sample(entries: &[Entry], package: &str) {
    for mut entry in wanted(entries) {
        replay_known_seeds(&entry, package);
        let (least, most) = entry.card.sizes;
        let sizes = entry.pinned.sizes.iter().copied().filter(|it| (least..=most).contains(it));
        let usual_size = sizes.min_by_key(|nodes| nodes.abs_diff(entry.card.nodes));
        entry.pinned.sizes = Vec::from_iter(usual_size).leak();
        entry.pinned.sound = 1;
        // Marks and the need for an assumption show only in many runs.
        entry.pinned.marks_from = usize::MAX;
        entry.needs = &[];
        Pinned::simulate(&entry);
    }
}

/// Runs [`Pinned::explore`]. The quick form checks every shortest counterexample, and the sizes of
/// the small explorations.
pub fn explore(entries: &[Entry]) {
    for mut entry in wanted(entries) {
        if !budget::is_long() {
            let is_small = |&(_, _, states, _): &(_, _, u64, _)| states <= QUICK_STATES;
            let small = entry.pinned.states.iter().copied().filter(is_small);
            entry.pinned.states = Vec::from_iter(small).leak();
        }
        Pinned::explore(&entry);
    }
}

/// Runs [`Pinned::simulate`].
pub fn simulate(entries: &[Entry]) {
    wanted(entries).for_each(|entry| Pinned::simulate(&entry));
}

/// Replays the known seeds, and runs [`Pinned::catch_mutants`] for the protocols that have none.
/// `package` is the directory of the crate.
pub fn catch_mutants(entries: &[Entry], package: &str) {
    for mut entry in wanted(entries) {
        entry.pinned.runs = replay_known_seeds(&entry, package).leak();
        Pinned::catch_mutants(&entry);
    }
}

/// Returns [`Pinned::runs`], with 0 for each mutant that needs no search.
fn replay_known_seeds(entry: &Entry, package: &str) -> Vec<(&'static str, u64)> {
    let mut seeds = KnownSeeds::open(package, entry.card.name);
    let mut budgets: Vec<(&str, u64)> = match entry.pinned.runs {
        &[("*", runs)] => (entry.mutants)().into_iter().map(|it| (&*it.leak(), runs)).collect(),
        budgets => budgets.to_vec(),
    };
    for (mutant, runs) in &mut budgets {
        let nodes = Some(entry.card.nodes);
        let settings = Settings { nodes, mutant: Some(mutant.to_string()), ..Settings::default() };
        if *runs > 0 && seeds.catch(mutant, entry, &settings, *runs) {
            *runs = 0;
        }
    }
    budgets
}

/// Checks that three nodes make progress under a fault that never ends, in the runs of these seeds.
/// `fault` is a value of the parameter `lasting-fault`.
pub fn outlast(entry: &Entry, fault: &str, seeds: &[u64]) {
    let runs = entry.runs().expect("An entry with faults has runs.");
    let parameters = vec![("lasting-fault".into(), fault.into())];
    let settings = Settings { nodes: Some(3), parameters, ..Settings::default() };
    for &seed in seeds {
        let plan = runs.plan(&settings, seed).expect("The fault has that name.");
        let outcome = runs.replay(&settings, &plan, SPARSE_CHECKS, 0).expect("The plan is valid.");
        assert_eq!(outcome.violation, None, "{} with {fault}, seed {seed}", entry.card.name);
    }
}

/// Checks that each entry has measured costs, and that they agree with their formulas at all sizes.
pub fn compare_costs<'a>(entries: impl IntoIterator<Item = &'a Entry>) {
    let entries = Vec::from_iter(entries);
    assert!(!entries.is_empty(), "There is no entry to measure.");
    for entry in entries {
        let name = entry.card.name;
        let runs = entry.runs().expect("An entry with costs has runs.");
        for &nodes in runs.theory_sizes {
            let measures = (runs.theory)(nodes);
            assert!(!measures.is_empty(), "{name} has no formula");
            for measure in measures {
                assert!(measure.holds(), "{name}: {measure}");
            }
        }
    }
}

/// Returns the entries that the variable `SYNOD_ONLY` names, or all if it is not set.
fn wanted(entries: &[Entry]) -> impl Iterator<Item = Entry> {
    let only = std::env::var("SYNOD_ONLY").ok();
    entries.iter().copied().filter(move |entry| {
        only.as_ref().is_none_or(|only| only.split(',').any(|name| name == entry.card.name))
    })
}
