//! A seed names one run, whichever command uses it.

use std::sync::atomic::AtomicBool;

use exhibit::{Settings, SimOptions, Watch};
use simulator::{Campaign, Options, Plan};

use crate::find;

/// The number of nodes is part of what a seed decides, so the plans of failing seeds must have it.
#[test]
fn the_plan_of_a_failing_seed_fails() {
    let runs = find("raft").and_then(|entry| entry.runs()).expect("It has runs.");
    let settings = Settings { mutant: Some("fewer-votes".into()), ..Settings::default() };
    let options = Options { shrink_millis: 0, trace: 0, ..Options::default() };
    let campaign = Campaign { runs: 60, keep_going: true, options, ..Campaign::default() };
    let check_every = campaign.options.check_every;
    let watch = Watch { stop: &AtomicBool::new(false), progress: &mut |_| {} };
    let sim = SimOptions { settings: settings.clone(), campaign };
    let report = runs.sim(&sim, watch).expect("There is such a mutant.");
    let (mut sizes, mut drawn) = (Vec::new(), 0);
    for &seed in &report.failing_seeds {
        let plan = runs.plan(&settings, seed).expect("There is such a mutant.");
        let outcome = runs.replay(&settings, &plan, check_every, 0).expect("The plan is valid.");
        assert!(outcome.violation.is_some(), "seed {seed}, {} nodes", plan.nodes);
        sizes.push(plan.nodes);
        drawn += u32::from(!plan.parameters.is_empty());
    }
    assert!(sizes.iter().any(|&nodes| nodes != 3), "{sizes:?}");
    assert!(drawn > 0, "no failing run has drawn a limit");
}

/// A run does not draw the parameters that the caller has set.
#[test]
fn a_parameter_that_is_set_is_not_drawn() {
    let runs = find("raft").and_then(|entry| entry.runs()).expect("It has runs.");
    let draws = |parameters: Vec<(String, String)>| {
        let settings = Settings { parameters, ..Settings::default() };
        let plans = (1..40).map(|seed| runs.plan(&settings, seed).expect("It has this parameter."));
        let draws_it =
            |plan: &Plan| plan.parameters.iter().any(|(name, _)| name == "append_weight");
        plans.filter(draws_it).count()
    };
    assert!(draws(Vec::new()) > 0);
    assert_eq!(draws(vec![("append_weight".into(), "7".into())]), 0);
}

/// Raft with leases or with changes of the members needs further assumptions. Runs that drop one
/// assumption once drew these parameters, and then failed for lack of the others.
#[test]
fn a_run_without_an_assumption_draws_no_parameter_that_needs_another() {
    let runs = find("raft").and_then(|entry| entry.runs()).expect("It has runs.");
    let draws = |without: Option<&str>, parameter: &str| {
        let settings = Settings { without: without.map(String::from), ..Settings::default() };
        let mut plans = (1..40).map(|seed| runs.plan(&settings, seed).expect("It needs a disk."));
        plans.any(|plan| plan.parameters.iter().any(|(name, _)| name == parameter))
    };
    for parameter in ["leases", "changes"] {
        assert!(draws(None, parameter) && !draws(Some("disk"), parameter), "{parameter}");
    }
    assert!(draws(Some("disk"), "append_weight"));
}
