//! Compares the results that a protocol pins with those of the functions that the commands use.

use std::fs::File;
use std::io::Write;
use std::sync::atomic::AtomicBool;

use checker::{Network, Report, Verdict};
use simulator::{Campaign, Failure, Options};

use crate::entry::Entry;
use crate::pinned::Pinned;
use crate::settings::{CheckOptions, Settings, SimOptions, Watch};

impl Pinned {
    /// Checks that explorations have the pinned numbers of states, and that mutants have shortest
    /// counterexamples of the pinned length.
    ///
    /// # Panics
    /// A result differs from the pinned one.
    pub fn explore(entry: &Entry) {
        let name = entry.card.name;
        for &(nodes, settings, states, depth) in entry.pinned.states {
            let report = explored(entry, nodes, settings, None);
            assert_eq!(report.verdict, Verdict::Holds, "{name}, {settings:?}: {report}");
            let pin = Pin { protocol: name, mutant: None, nodes, settings };
            pin.compare("states", states, report.distinct, &report);
            if depth > 0 {
                pin.compare("depth", depth, report.depth, &report);
                let needs_marks = entry.pinned.marks_from <= 3 || nodes >= entry.pinned.marks_from;
                let unreached = report.unreached_marks().count();
                assert!(!needs_marks || unreached == 0, "{name}, {settings:?}: {report}");
            }
        }
        for &(mutant, nodes, settings, steps) in entry.pinned.steps {
            let report = explored(entry, nodes, settings, Some(mutant));
            assert_eq!(report.verdict, Verdict::Violated, "{name}, {mutant}, {settings}: {report}");
            let pin = Pin { protocol: name, mutant: Some(mutant), nodes, settings };
            pin.compare("steps", steps, report.steps, &report);
        }
    }

    /// Checks that random runs of the sound protocol find no violation and reach every mark, and
    /// that they find a violation without any one of the assumptions that the protocol needs.
    ///
    /// # Panics
    /// A result differs from the expected one.
    pub fn simulate(entry: &Entry) {
        let Pinned { sizes, sound, marks_from, needs, .. } = entry.pinned;
        let (name, (least, most)) = (entry.card.name, entry.card.sizes);
        for &nodes in sizes.iter().filter(|nodes| (least..=most).contains(nodes)) {
            let settings = Settings { nodes: Some(nodes), ..Settings::default() };
            let report = simulated(entry, settings, sound, 0);
            assert_eq!((report.failures, report.undecided), (0, 0), "{report}");
            let marks = entry.marks();
            let missed = report.missed.iter().find(|mark| marks.contains(&mark.name.as_str()));
            assert!(nodes < marks_from || missed.is_none(), "{name}, {nodes} nodes: {report}");
        }
        for need in entry.needs {
            let settings = Settings { without: Some(need.to_string()), ..Settings::default() };
            let report = simulated(entry, settings, needs, 0);
            assert!(report.failures > 0, "{name} does not need {need}: {report}");
        }
    }

    /// Checks that every mutant is caught within its number of random runs. The failure is saved
    /// and loaded again; its plan must then cause the same violation in the mutant, and none in the
    /// sound protocol.
    ///
    /// # Panics
    /// A mutant is not caught, or has no pinned number.
    pub fn catch_mutants(entry: &Entry) {
        let mutants = (entry.mutants)();
        let runs: Vec<(&str, u64)> = match entry.pinned.runs {
            &[("*", runs)] => mutants.iter().map(|mutant| (mutant.as_str(), runs)).collect(),
            runs => runs.to_vec(),
        };
        let pinned: Vec<&str> = runs.iter().map(|(mutant, _)| *mutant).collect();
        assert_eq!(mutants, pinned, "{}", entry.card.name);
        for &(mutant, runs) in runs.iter().filter(|(_, runs)| *runs > 0) {
            let settings = Settings { mutant: Some(mutant.into()), ..Settings::default() };
            let report = simulated(entry, settings, runs, SHRINK_RUNS);
            let Some(failure) = &report.first_failure else {
                panic!("no run catches the mutant {mutant}: {report}");
            };
            let saved = Failure::from_json(&failure.to_json()).expect("A saved failure is valid.");
            let follow = |settings: &Settings| {
                let runs = entry.runs().expect("A simulated protocol has runs.");
                let outcome = runs.replay(settings, &saved.plan, saved.check_every, 0);
                outcome.expect("The plan of a failure is valid.").violation
            };
            let mutated = Settings::of(&saved);
            assert_eq!(follow(&mutated).as_ref(), Some(&failure.violation), "{mutant}: {failure}");
            let sound = Settings { mutant: None, ..mutated };
            assert_eq!(follow(&sound), None, "the sound protocol fails too: {failure}");
        }
    }
}

/// An exploration whose numbers are pinned.
#[derive(Debug)]
struct Pin<'a> {
    protocol: &'a str,
    mutant: Option<&'a str>,
    nodes: usize,
    settings: &'a str,
}

impl Pin<'_> {
    /// Panics if a number has changed. `cargo xtask bless` names a file in `SYNOD_MEASURED`, and
    /// gets each number there as a line of JSON instead.
    fn compare(&self, field: &str, pinned: u64, measured: u64, report: &Report) {
        let Pin { protocol, mutant, nodes, settings } = *self;
        let Some(path) = std::env::var_os("SYNOD_MEASURED") else {
            return assert!(
                pinned == measured,
                "{self:?} pins {field} = {pinned}, but has {measured}. If that is intended, run: \
                 cargo xtask bless pinned --only {protocol}\n{report}"
            );
        };
        let line = serde_json::json!({
            "protocol": protocol, "mutant": mutant, "nodes": nodes, "settings": settings,
            "field": field, "pinned": pinned, "measured": measured,
        });
        let file = File::options().create(true).append(true).open(path);
        let written = file.and_then(|mut file| file.write_all(format!("{line}\n").as_bytes()));
        written.expect("SYNOD_MEASURED names a file that can be written.");
    }
}

/// The number of runs for shrinking a failure: enough to remove most of its plan and, if the plan
/// is small, some of its nodes.
const SHRINK_RUNS: u64 = 30;

/// Explores a protocol, or a mutant of it, with settings as in [`Pinned`].
///
/// # Panics
/// The protocol does not have this size, setting or mutant.
pub fn explored(entry: &Entry, nodes: usize, settings: &str, mutant: Option<&str>) -> Report {
    let mut check = CheckOptions::default();
    check.settings.mutant = mutant.map(str::to_string);
    for setting in settings.split_whitespace() {
        let (name, value) = setting.split_once('=').unwrap_or((setting, ""));
        let number = || value.parse().unwrap_or_else(|_| panic!("{setting} has no number"));
        match name {
            "quick" => check.quick = true,
            "crashes" => check.crashes = Some(number()),
            "timeouts" => check.timeouts = Some(number()),
            "free-flush" => check.free_flush = true,
            "fifo" => check.network = Some(Network::Fifo { copies: 1 }),
            _ => check.settings.parameters.push((name.to_string(), value.to_string())),
        }
    }
    check.settings.nodes = (!check.quick).then_some(nodes);
    let watch = Watch { stop: &AtomicBool::new(false), progress: &mut |_| {} };
    entry.check(&check, watch).unwrap_or_else(|why| panic!("{}: {why}", entry.card.name))
}

/// Simulates a protocol with its usual number of nodes, unless the settings have another.
fn simulated(entry: &Entry, mut settings: Settings, runs: u64, shrink: u64) -> simulator::Report {
    settings.nodes.get_or_insert(entry.card.nodes);
    let options = match shrink {
        // Only the verdict matters, so the failing run is not repeated for an explanation.
        0 => Options { shrink_millis: 0, trace: 0, ..Options::default() },
        shrink_runs => Options { shrink_runs, ..Options::default() },
    };
    let campaign = Campaign { runs, options, ..Campaign::default() };
    let watch = Watch { stop: &AtomicBool::new(false), progress: &mut |_| {} };
    let runs = entry.runs().expect("Only protocols with runs are simulated.");
    let report = runs.sim(&SimOptions { settings, campaign }, watch);
    report.unwrap_or_else(|why| panic!("{}: {why}", entry.card.name))
}
