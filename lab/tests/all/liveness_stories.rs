//! A run that makes no progress has a story.

use std::sync::atomic::AtomicBool;

use lab::{Settings, SimOptions, Watch, find};
use simulator::{Campaign, Options, Violation};

#[test]
fn the_story_of_a_run_without_progress_replays_and_says_what_waits() {
    for (name, mutant, without, step) in [
        ("ricart-agrawala", Some("forget-deferred"), None, "\nrequest "),
        ("ricart-agrawala", None, Some("links"), "\ndrop "),
        ("master-detector", Some("no-successor"), None, "\ncrash n0"),
        ("raft", Some("commit-once"), None, "\nsync "),
    ] {
        let runs = find(name).and_then(|entry| entry.runs()).expect("It has runs.");
        let (mutant, without) = (mutant.map(String::from), without.map(String::from));
        let settings = Settings { mutant, without, ..Settings::default() };
        let options = Options { shrink_runs: 100, ..Options::default() };
        let campaign = Campaign { options, ..Campaign::default() };
        let watch = Watch { stop: &AtomicBool::new(false), progress: &mut |_| {} };
        let report = runs.sim(&SimOptions { settings, campaign }, watch).expect("It is valid.");
        let failure = report.first_failure.expect("A run fails.");
        assert!(matches!(failure.violation, Violation::Liveness(_)), "{failure}");
        let story = failure.story.as_ref().unwrap_or_else(|| panic!("no story: {failure}"));
        let replayed = runs.story(&Settings::default(), story).expect("The story is possible.");
        let (steps, end) = replayed.split_once("# Progress stops here").expect("It has an end.");
        assert!(steps.contains(step) && end.contains("waits for a message"), "{story}");
    }
}
