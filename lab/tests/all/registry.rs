//! Properties of every entry in the registry.

use std::sync::atomic::AtomicBool;

use checker::{Network, Report, Verdict};
use lab::{CheckOptions, REGISTRY, RunSource, Settings, Watch};

#[test]
fn names_are_unique_and_files_exist() {
    let root = format!("{}/..", env!("CARGO_MANIFEST_DIR"));
    for (index, entry) in REGISTRY.iter().enumerate() {
        let name = entry.card.name;
        assert!(REGISTRY[..index].iter().all(|other| other.card.name != name), "{name}");
        let file = format!("{root}/{}", entry.card.file);
        assert!(std::path::Path::new(&file).is_file(), "{name}: there is no file {file}");
        assert!(entry.card.size(None).is_ok(), "{name} does not support its default size");
    }
}

/// A parameter accepts the value that it shows. The error for an invalid value begins with the name
/// of the parameter.
#[test]
fn parameters_parse_their_own_output() {
    let mut count = 0;
    for entry in REGISTRY.iter() {
        let Some(runs) = &entry.runs else { continue };
        let set = |name: &str, value: &str| {
            let parameters = vec![(name.to_string(), value.to_string())];
            runs.plan(&Settings { parameters, ..Settings::default() }, 1).map(|_| ())
        };
        for parameter in entry.parameters() {
            count += 1;
            let result = set(parameter.name, &parameter.value);
            assert_eq!(result, Ok(()), "{}: {parameter}", entry.card.name);
            let error = set(parameter.name, "?").expect_err("The value is invalid.");
            assert!(error.starts_with(parameter.name), "{}: {error}", entry.card.name);
            for value in &parameter.drawn {
                assert_eq!(set(parameter.name, value), Ok(()), "{}: {parameter}", entry.card.name);
                assert_ne!(*value, parameter.value, "{}: {parameter}", entry.card.name);
            }
        }
        let error = set("?", "1").expect_err("The parameter does not exist.");
        assert!(error.contains("has no parameter"), "{error}");
    }
    assert!(count > 30, "{count} parameters");
}

/// Shrinking removes nodes. The smaller instance has a size that the protocol supports, and the
/// system model of that size.
#[test]
fn a_smaller_instance_has_the_system_model_of_its_size() {
    for entry in REGISTRY.iter() {
        let (Some(runs), name, (least, most)) = (&entry.runs, entry.card.name, entry.card.sizes)
        else {
            continue;
        };
        let sized = |nodes| {
            let settings = Settings { nodes: Some(nodes), ..Settings::default() };
            runs.subject(&settings).expect("The protocol supports the sizes on its card.")
        };
        let largest = sized(most);
        for nodes in 1..most {
            let Some(smaller) = largest.resized(nodes) else { continue };
            assert!(nodes >= least, "{name} has no size {nodes}");
            assert_eq!((smaller.nodes(), smaller.model()), (nodes, sized(nodes).model()), "{name}");
        }
    }
}

/// Quick explorations find no violation, and are not vacuous.
#[test]
fn sound_protocols_hold_when_explored() {
    let stop = AtomicBool::new(false);
    for entry in REGISTRY.iter().filter(|entry| entry.is_explored()) {
        let watch = Watch { stop: &stop, progress: &mut |_| {} };
        let report = entry
            .check(&CheckOptions { quick: true, ..CheckOptions::default() }, watch)
            .expect("The protocol can be explored.");
        assert_eq!(report.exit_code(), 0, "{report}");
        assert!(!report.is_vacuous(), "{report}");
    }
}

/// Explores within the bounds of `--quick`, and checks liveness too.
fn checked(name: &str, change: impl FnOnce(&mut CheckOptions)) -> Report {
    let stop = AtomicBool::new(false);
    let watch = Watch { stop: &stop, progress: &mut |_| {} };
    let mut check = CheckOptions { quick: true, liveness: true, ..CheckOptions::default() };
    change(&mut check);
    let entry = lab::find(name).expect("The registry contains the protocol.");
    entry.check(&check, watch).expect("The protocol can be explored.")
}

#[test]
fn raft_keeps_its_promises_with_a_damaged_log() {
    for mutant in [None, Some("cut-damaged-log"), Some("repair-in-same-term")] {
        let report = checked("raft", |check| {
            (check.liveness, check.repairs) = (false, true);
            check.settings.mutant = mutant.map(String::from);
        });
        assert_eq!(report.exit_code(), if mutant.is_some() { 1 } else { 0 }, "{report}");
    }
}

/// These protocols satisfy liveness in every fair run within quick bounds.
#[test]
fn liveness_holds_in_every_fair_run() {
    for name in [
        "perfect-link",
        "causal-link",
        "cristian",
        "lamport-clock",
        "hybrid-clock",
        "vector-clock",
        "differential-clock",
        "matrix-clock",
        "sequencer-broadcast",
        "timestamped-broadcast",
        "three-phase-commit",
        "chandy-lamport",
        "lai-yang",
        "acharya-badrinath",
        "snapshot-termination",
        "snapshot-deadlock",
        "dijkstra-scholten",
        "safra",
        "central-mutex",
        "token-ring",
        "lamport-mutex",
        "ricart-agrawala",
        "roucairol-carvalho",
        "maekawa",
        "suzuki-kasami",
        "raymond",
        "chang-roberts",
        "hirschberg-sinclair",
        "chandy-misra-haas-and",
        "two-generals",
        "oral-messages",
        "signed-messages",
        "partitioned-keys",
        "chord",
    ] {
        let report = checked(name, |_| {});
        assert_eq!(report.verdict, Verdict::Holds, "{report}");
    }
}

/// These mutants violate liveness, but not safety. Each shortest counterexample has the given
/// number of steps.
#[test]
fn a_missing_response_is_found_as_a_cycle() {
    for (name, mutant, steps) in [
        ("chandy-lamport", "no-marker-back", 13),
        ("central-mutex", "forget-queue", 4),
        ("central-mutex", "no-release", 7),
        ("token-ring", "never-keep", 10),
        ("ricart-agrawala", "forget-deferred", 14),
        ("maekawa", "first-form", 6),
        ("suzuki-kasami", "forget-served", 11),
        ("raymond", "keep-asked", 11),
        ("chang-roberts", "no-announcement", 8),
        ("three-phase-commit", "never-replace", 7),
        ("timestamped-broadcast", "ignore-time", 14),
        ("chandy-misra-haas-and", "forward-one", 20),
    ] {
        let report = checked(name, |check| check.settings.mutant = Some(mutant.into()));
        assert_eq!((report.verdict, report.steps), (Verdict::Violated, steps), "{report}");
    }
}

/// A crash may lose the messages that a node has just sent, even on links that lose nothing. So a
/// node that delivers a broadcast must relay it. If a node delivers and then crashes, the other
/// nodes need not deliver.
#[test]
fn a_response_lost_in_a_crash_is_found() {
    let crashing = |check: &mut CheckOptions| {
        check.network = Some(Network::Reliable { copies: 1 });
        check.crashes = Some(1);
        check.no_recovery = true;
    };
    let report = checked("eager-broadcast", |check| {
        crashing(check);
        check.settings.mutant = Some("no-relay".into());
    });
    assert_eq!(report.verdict, Verdict::Violated, "{report}");
}

/// If only a bound of the exploration prevents progress, the verdict is unknown.
#[test]
fn the_verdict_is_unknown_if_only_a_bound_prevents_progress() {
    let report = checked("raft", |check| check.timeouts = Some(0));
    assert_eq!(report.verdict, Verdict::Unknown, "{report}");
}

/// Every measured cost agrees with its formula. The quick form takes the two smallest sizes, and
/// none of a thousand nodes.
#[test]
fn every_formula_holds_at_every_size() {
    for entry in REGISTRY.iter() {
        let Some(runs) = &entry.runs else { continue };
        let is_wanted = |&(index, &nodes): &(usize, &usize)| {
            budget::is_long() || index == 0 || index == 1 && nodes < 1_000
        };
        for (_, &nodes) in runs.theory_sizes.iter().enumerate().filter(is_wanted) {
            let measures = (runs.theory)(nodes);
            let needs_formula = nodes == runs.theory_sizes[0];
            assert!(!needs_formula || !measures.is_empty(), "{} has no formula", entry.card.name);
            for measure in measures {
                assert!(measure.holds(), "{}: {measure}", entry.card.name);
            }
        }
    }
}

/// Every protocol supports traces, plans, exploration by hand, and nodes with values as JSON.
#[test]
fn every_command_works_on_every_protocol() {
    let settings = Settings::default();
    for entry in REGISTRY.iter() {
        let (Some(runs), name) = (&entry.runs, entry.card.name) else { continue };
        let trace = runs.trace(&settings, &RunSource::WithoutFaults(1, 1)).expect(name);
        assert!(trace.events.len() >= entry.card.nodes, "{name}: a node did not start");
        assert_eq!(trace.violation, None, "{name}");
        let plan = runs.plan(&settings, 3).expect(name);
        let outcome = runs.replay(&settings, &plan, 1, 0).expect(name);
        assert_eq!(outcome.violation, None, "{name}");
        let view = runs.explore(&settings, "").expect(name);
        assert!(!view.choices.is_empty() && !view.properties.is_empty(), "{name}");
        let mut node = runs.node(&settings, 0, 1).expect(name);
        node.start(model::Moment::ZERO);
        assert!(!node.show().is_empty(), "{name}");
        let node = runs.node(&settings, 999, 1);
        assert!(node.is_err(), "{name} has a node n999");
    }
}

#[test]
fn the_canon_page_is_current() {
    let page = std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/../CANON.md"));
    // The tests of `synod` check the systems, which follow.
    assert!(
        page.expect("It exists.").starts_with(&lab::canon_table()),
        "Update it: cargo xtask bless"
    );
}
