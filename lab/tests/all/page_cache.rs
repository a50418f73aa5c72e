//! Recovery must write the frames of a failed sync again: they may be only in the page cache.

use std::sync::atomic::AtomicBool;

use lab::{Runs, Settings, SimOptions, Watch, find};
use simulator::{Campaign, Failure, Options, Violation};

fn runs(name: &str) -> &'static Runs {
    find(name).and_then(|entry| entry.runs()).expect("The protocol has runs.")
}

fn without_rewrite() -> Settings {
    Settings { without: Some("rewrite".into()), ..Settings::default() }
}

/// Every plan runs twice, and only recovery differs. The run that trusts the page cache checks no
/// invariants, so that it continues until a client sees the harm.
#[test]
fn clients_see_the_loss_of_the_page_cache_unless_recovery_rewrites_it() {
    for (name, budget) in [("raft", 260), ("store", 50)] {
        let (runs, sound) = (runs(name), Settings::default());
        let parameters = vec![("invariants".into(), "none".into())];
        let unchecked = Settings { parameters, ..without_rewrite() };
        let is_caught = (1..=budget).any(|seed| {
            let mut plan = runs.plan(&unchecked, seed).expect("The assumption can be dropped.");
            let trusting = runs.replay(&unchecked, &plan, 16, 0).expect("The plan is valid.");
            plan.conditions.trusts_page_cache = false;
            let rewriting = runs.replay(&sound, &plan, 16, 0).expect("The plan is valid.");
            assert_eq!(rewriting.violation, None, "{name}, seed {seed}");
            let has_rewritten = rewriting.fault_counts.frames_rewritten > 0;
            has_rewritten && matches!(trusting.violation, Some(Violation::Safety(_)))
        });
        assert!(is_caught, "No client of {name} sees a violation in {budget} runs.");
    }
}

#[test]
fn the_loss_is_shrunk_explained_and_replayed() {
    let options = Options { shrink_runs: 200, ..Options::default() };
    let campaign = Campaign { runs: 5, options, ..Campaign::default() };
    let watch = Watch { stop: &AtomicBool::new(false), progress: &mut |_| {} };
    let report = runs("raft").sim(&SimOptions { settings: without_rewrite(), campaign }, watch);
    let failure = report.expect("The variant exists.").first_failure.expect("A run fails.");
    assert_eq!(failure.plan.faults.len(), 2, "a failed sync and a power cut: {failure}");
    assert!(failure.to_string().contains("loses its page cache"), "{failure}");
    let saved = Failure::from_json(&failure.to_json()).expect("A saved failure is valid.");
    let outcome = runs("raft").replay(&Settings::of(&saved), &saved.plan, saved.check_every, 0);
    assert_eq!(outcome.expect("The plan is valid.").violation, Some(failure.violation));
}
