//! Tests of campaigns: they find violations and shrink them, report no false ones, and are
//! deterministic.

use crate::toy;
use std::sync::atomic::{AtomicBool, Ordering};

use model::NodeId;
use simulator::timed::{SECONDS, Violation};
use simulator::{AnySubject, Campaign, Failure, Options, Report, Scale, Shard, campaign, sized};
use toy::{Mutant, Toy};

fn options() -> Options {
    let scale = Scale { faults: 5 * SECONDS, settle: 5 * SECONDS, operations: 50, max_faults: 20 };
    Options { scale, ..Options::default() }
}

fn run_campaign(toy: &Toy, runs: u64, threads: usize) -> Report {
    let plan = Campaign { runs, threads, options: options(), ..Campaign::default() };
    campaign(&toy.clone().into(), &plan, &AtomicBool::new(false), &mut |_| {})
}

#[test]
fn the_sound_protocol_passes_and_every_kind_of_fault_occurs() {
    let report = run_campaign(&Toy::new(3, Mutant::None), 300, 2);
    assert_eq!(report.failures, 0, "{report}");
    assert_eq!(report.runs, 300);
    let missed: Vec<&str> = report.missed.iter().map(|mark| mark.name.as_str()).collect();
    assert_eq!(missed, ["an impossible event"], "{report}");
}

#[test]
fn a_report_does_not_depend_on_the_number_of_threads() {
    for mutant in [Mutant::None, Mutant::Hasty] {
        let toy = Toy::new(3, mutant);
        let [one, four] = [1, 4].map(|threads| run_campaign(&toy, 60, threads));
        assert_eq!((one.hash, one.events, one.runs), (four.hash, four.events, four.runs));
        assert_eq!(one.hit, four.hit);
        assert_eq!(one.first_failure, four.first_failure);
    }
}

/// Returns a report without the times that were measured. A sum of floats depends on their order,
/// so the simulated time is rounded.
fn untimed(report: &Report) -> String {
    let report = Report {
        events_per_s: 0.0,
        simulated_s: report.simulated_s.round(),
        simulated_s_per_s: 0.0,
        wall_s: 0.0,
        ..report.clone()
    };
    format!("{report:#?}")
}

#[test]
fn joined_shards_equal_the_whole_campaign() {
    for (mutant, count) in [(Mutant::None, 1), (Mutant::None, 3), (Mutant::Brittle, 4)] {
        let toy = AnySubject::from(Toy::new(3, mutant));
        let perform = |shard| {
            let mut plan = Campaign { runs: 50, keep_going: true, shard, ..Campaign::default() };
            plan.options = Options { shrink_runs: 10, ..options() };
            campaign(&toy, &plan, &AtomicBool::new(false), &mut |_| {})
        };
        let whole = perform(Shard::WHOLE);
        assert_eq!(whole.failures > 0, mutant != Mutant::None);
        let shards = (0..count).rev().map(|index| perform(Shard { index, count }));
        let joined = Report::join(shards.collect(), toy.marks()).unwrap();
        let (joined, whole) = (untimed(&joined), untimed(&whole));
        let difference = joined.lines().zip(whole.lines()).find(|(one, other)| one != other);
        assert_eq!((difference, joined.len()), (None, whole.len()));
    }
}

#[test]
fn shards_of_an_incomplete_or_mixed_campaign_are_not_joined() {
    let toy = AnySubject::from(Toy::new(3, Mutant::None));
    let perform = |index, runs| {
        let shard = Shard { index, count: 3 };
        let plan = Campaign { runs, shard, options: options(), ..Campaign::default() };
        campaign(&toy, &plan, &AtomicBool::new(false), &mut |_| {})
    };
    let [zero, one, two] = [0, 1, 2].map(|index| perform(index, 6));
    let join = |shards: &[&Report]| {
        Report::join(shards.iter().map(|&shard| shard.clone()).collect(), toy.marks())
    };
    assert_eq!(join(&[&zero, &one, &two]).unwrap().runs, 6);
    assert!(join(&[&zero, &two]).unwrap_err().contains("shard 1/3 is missing"));
    assert!(join(&[&zero, &one, &two, &one]).unwrap_err().contains("2 reports of shard 1/3"));
    assert!(join(&[&zero, &one, &perform(2, 9)]).unwrap_err().contains("different campaigns"));
    assert!(join(&[]).is_err());
}

#[test]
fn the_hash_of_a_campaign_is_pinned() {
    let report = run_campaign(&Toy::new(3, Mutant::None), 20, 2);
    assert_eq!(report.hash, PINNED, "{:#018x}", report.hash);
}

const PINNED: u64 = 0x8645_5462_68b0_032d;

#[test]
fn an_early_response_is_caught_and_shrunk_to_one_crash_and_one_operation() {
    let toy = Toy::new(5, Mutant::Hasty);
    let report = run_campaign(&toy, 300, 2);
    let failure = report.first_failure.as_ref().unwrap_or_else(|| panic!("{report}"));
    assert!(matches!(failure.violation, Violation::Safety(_)), "{report}");
    assert_eq!((failure.plan.faults.len(), failure.plan.nodes), (1, 2), "{report}");
    assert_eq!(failure.plan.operations.len(), 1, "{report}");
    assert!(failure.trace.last().unwrap().contains("which is acknowledged"), "{report}");
    // This is the shortest possible story: a request, a message each way, a crash and a restart.
    assert_eq!(failure.events.story, Some(5), "{report}");
    let story = failure.story.as_ref().expect("there is a story");
    let small = AnySubject::from(Toy::new(2, Mutant::Hasty));
    let (stage, _) = simulator::story::perform(&small, story).unwrap_or_else(|e| panic!("{e}"));
    assert!(stage.violation().is_some_and(|found| found.is_like(&failure.violation)), "{story}");
    let text = failure.to_json();
    let read = Failure::from_json(&text).unwrap();
    assert_eq!(&read, failure);
    let again = read.replay(&small, 1_000);
    assert_eq!(again.violation.as_ref(), Some(&failure.violation));
    let sound = read.replay(&Toy::new(2, Mutant::None).into(), 0);
    assert_eq!(sound.violation, None);
}

#[test]
fn an_explanation_lists_the_contradictory_facts() {
    let report = run_campaign(&Toy::new(5, Mutant::Hasty), 300, 2);
    let failure = report.first_failure.expect("the mutant is caught");
    let explanation = failure.explanation.expect("there is an explanation");
    let facts: Vec<&str> = explanation.facts.iter().map(|fact| fact.text.as_str()).collect();
    let [acked, lost] = facts[..] else { panic!("{explanation}") };
    assert!(acked.starts_with("n0 outputs Acked") && acked.ends_with("by n1"), "{explanation}");
    assert_eq!(lost, "n1 outputs Recovered {}", "{explanation}");
    assert_eq!(explanation.grounds, [], "{explanation}");
    let last_good = explanation.last_good_event.as_ref().expect("some event is correct");
    assert!(last_good.text.starts_with("n1 → n0: Stored"), "{explanation}");
}

#[test]
fn a_missing_response_is_a_violation_of_liveness() {
    let mut plan = Campaign { runs: 20, options: options(), ..Campaign::default() };
    plan.options.shrink_runs = 200;
    let toy = Toy::new(2, Mutant::Mute).into();
    let report = campaign(&toy, &plan, &AtomicBool::new(false), &mut |_| {});
    let failure = report.first_failure.as_ref().unwrap_or_else(|| panic!("{report}"));
    assert!(matches!(failure.violation, Violation::Liveness(_)), "{report}");
}

/// The reader of a liveness violation learns which request waits, and why nothing else will happen.
#[test]
fn an_explanation_says_what_a_waiting_node_waits_for() {
    let report = run_campaign(&Toy::new(3, Mutant::Quiet), 100, 2);
    let failure = report.first_failure.as_ref().unwrap_or_else(|| panic!("{report}"));
    let explanation = failure.explanation.as_ref().expect("there is an explanation");
    let stagnation = explanation.stagnation.as_ref().expect("the violation is one of liveness");
    let [request] = &stagnation.requests[..] else { panic!("{report}") };
    assert!(request.text.starts_with("client → n0: Put"), "{report}");
    let n0 = &stagnation.nodes[0];
    assert_eq!((n0.at_end.node, n0.at_end.timers.len()), (NodeId(0), 0), "{report}");
    assert!(n0.sent.iter().all(|sent| sent.ends_with("lost)")), "{report}");
    assert!(n0.missing.iter().any(|text| text.ends_with("never sent again.")), "{report}");
    assert!(explanation.to_string().contains("n0 has set no timer"), "{report}");
    assert!(failure.trace.iter().any(|line| line.contains(&request.text)), "{report}");
}

/// Shrinking may replace the seed of the plan, but a story names the seed that a campaign reports.
#[test]
fn a_story_names_the_seed_that_found_it() {
    let toy = AnySubject::from(Toy::new(5, Mutant::Hasty));
    let failure = |seed| {
        let plan = Campaign { seed, runs: 300, options: options(), ..Campaign::default() };
        let report = campaign(&toy, &plan, &AtomicBool::new(false), &mut |_| {});
        report.first_failure.expect("the mutant is caught")
    };
    let mut failures = (0..20).map(|turn| failure(1 + 300 * turn));
    let reseeded = failures.find(|failure| failure.plan.seed != failure.seed);
    let reseeded = reseeded.expect("shrinking replaces some seeds");
    let story = reseeded.story.as_ref().expect("there is a story");
    assert!(story.contains(&format!("Found by seed {}:", reseeded.seed)), "{story}");
}

#[test]
fn a_panic_is_caught_and_shrunk() {
    let report = run_campaign(&Toy::new(3, Mutant::Brittle), 50, 2);
    let failure = report.first_failure.as_ref().unwrap_or_else(|| panic!("{report}"));
    assert!(matches!(failure.violation, Violation::Panic(_)), "{report}");
    assert_eq!((failure.plan.operations.len(), failure.plan.faults.len()), (3, 0), "{report}");
}

#[test]
fn a_violated_invariant_is_found_and_shrunk() {
    let report = run_campaign(&Toy { claim: true, ..Toy::new(3, Mutant::None) }, 50, 2);
    let failure = report.first_failure.as_ref().unwrap_or_else(|| panic!("{report}"));
    assert!(matches!(failure.violation, Violation::Invariant(..)), "{report}");
    assert_eq!(failure.plan.operations.len(), 2, "{report}");
}

/// The crash that would lose the value need not come after its acknowledgement.
#[test]
fn a_state_that_the_disk_would_not_recover_is_a_violation() {
    let report = run_campaign(&Toy::new(3, Mutant::Forgetful), 50, 2);
    let failure = report.first_failure.as_ref().unwrap_or_else(|| panic!("{report}"));
    let Violation::Invariant(name, _) = &failure.violation else { panic!("{report}") };
    assert_eq!(name, "the disk holds the persistent state");
}

#[test]
fn the_number_of_nodes_is_drawn_for_half_of_the_runs() {
    let options = Options { sizes: vec![2, 4, 5], ..options() };
    let toy = Toy::new(3, Mutant::None).into();
    let nodes = |seed| sized(&toy, seed, &options).nodes();
    let drawn: Vec<usize> = (0..100).map(nodes).collect();
    let usual = drawn.iter().filter(|&&nodes| nodes == 3).count();
    assert!((35..65).contains(&usual), "{drawn:?}");
    assert!([2, 4, 5].iter().all(|nodes| drawn.contains(nodes)), "{drawn:?}");
}

#[test]
fn a_campaign_can_be_stopped_or_continue_after_failures() {
    let stop = AtomicBool::new(false);
    let plan = Campaign { runs: 1_000, threads: 1, options: options(), ..Campaign::default() };
    let report = campaign(&Toy::new(3, Mutant::None).into(), &plan, &stop, &mut |progress| {
        stop.store(progress.runs >= 10, Ordering::Relaxed);
    });
    assert!(report.interrupted && (10..1_000).contains(&report.runs), "{report}");

    let mut plan = Campaign { runs: 50, keep_going: true, options: options(), ..plan };
    plan.options.shrink_runs = 10;
    let stop = AtomicBool::new(false);
    let report = campaign(&Toy::new(3, Mutant::Brittle).into(), &plan, &stop, &mut |_| {});
    assert_eq!(report.runs, 50);
    assert!(report.failures > 10, "{report}");
    assert_eq!(report.failures, report.failing_seeds.len() as u64);
}

#[test]
fn a_contradictory_plan_is_refused() {
    let report = run_campaign(&Toy::new(3, Mutant::Hasty), 300, 2);
    let failure = report.first_failure.expect("the mutant is caught");
    let mut wrong = failure.clone();
    wrong.plan.nodes = 1;
    assert!(Failure::from_json(&wrong.to_json()).unwrap_err().contains("core"));
    assert!(Failure::from_json("{}").is_err());
}

#[test]
fn every_plan_that_is_drawn_can_be_performed() {
    for nodes in 1..=7 {
        let toy = AnySubject::from(Toy::new(nodes, Mutant::None));
        for seed in 0..500 {
            let plan = simulator::draw(&toy, seed, &options());
            assert_eq!(plan.check(), Ok(()), "seed {seed}, {nodes} nodes");
        }
    }
}

#[test]
fn a_guided_campaign_varies_plans_alike_on_any_number_of_threads() {
    let toy = Toy::new(3, Mutant::None);
    let [one, four] = [1, 4].map(|threads| {
        let plan = Campaign {
            runs: 100,
            threads,
            is_guided: true,
            options: options(),
            ..Campaign::default()
        };
        campaign(&toy.clone().into(), &plan, &AtomicBool::new(false), &mut |_| {})
    });
    assert_eq!((one.hash, one.runs, one.failures), (four.hash, 100, 0), "{one}");
    assert_ne!(one.hash, run_campaign(&toy, 100, 1).hash);
}

#[test]
fn a_failure_that_is_not_shrunk_has_a_trace() {
    let options = Options { shrink_runs: 0, shrink_millis: 0, ..options() };
    let (toy, plan) =
        (Toy::new(3, Mutant::Hasty).into(), Campaign { options, ..Campaign::default() });
    let report = campaign(&toy, &plan, &AtomicBool::new(false), &mut |_| {});
    let failure = report.first_failure.expect("The mutant is caught.");
    assert!(failure.story.is_none() && !failure.trace.is_empty(), "{failure}");
}

#[test]
fn an_endless_step_fails_with_its_seed() {
    let toy = AnySubject::from(Toy::new(2, Mutant::Endless));
    let runs = Campaign { seed: 7, threads: 2, keep_going: true, ..Campaign::default() };
    let report = campaign(&toy, &runs, &AtomicBool::new(false), &mut |_| {});
    assert_eq!(report.failing_seeds, [7]);
    assert!(report.to_string().contains("A step of the run has not ended"), "{report}");
}
