//! Tests of links with a bandwidth, of regions, and of disks that sync one frame without the next.

use model::NodeId;
use simulator::timed::{Conditions, Fault, MICROS, MILLIS, SECONDS, Simulation, Spread};
use simulator::trace::{EventKind, Trace};
use simulator::{AnySubject, AnyValue, Equipment, Options, Plan, draw, perform};

use crate::toy::{Mutant, Put, Toy};

fn toy_with(name: &str, value: &str) -> AnySubject {
    AnySubject::from(Toy::new(2, Mutant::None)).with_parameters(&[(name.into(), value.into())])
}

/// Lets n0 send eight values to n1. Every message takes 100 µs, and n1 receives them in one
/// wake-up if the link has no bandwidth.
fn store_eight(toy: &AnySubject) -> Trace {
    let delay = Spread { least: 100 * MICROS, most: 100 * MICROS };
    let mut simulation =
        Simulation::new(toy, 1, Conditions { delay, ..Conditions::calm() }, 1, 999);
    simulation.run(5 * MILLIS);
    for value in 0..8 {
        simulation.request(NodeId(0), AnyValue::new(Put(value)));
    }
    simulation.run(SECONDS);
    assert_eq!(simulation.violation(), None);
    simulation.trace().expect("The simulation keeps a trace.")
}

/// Returns whether a node has answered some of the messages of one wake-up after a sync, and others
/// only after a later sync.
fn splits_a_wake_up(trace: &Trace) -> bool {
    // Returns the time of the sync that releases the answer to a message, unless a crash is first.
    let answered = |index: usize| {
        let stores = &trace.events[index];
        let answer = stores.text.replace("Store", "Stored");
        let later = trace.events[index..].iter().filter(|event| event.node == stores.node);
        let mut life = later.take_while(|event| event.kind != EventKind::Crash);
        life.find(|event| event.sends.iter().any(|sent| sent.text == answer)).map(|event| event.at)
    };
    (1..trace.events.len()).any(|index| {
        let (first, next) = (&trace.events[index - 1], &trace.events[index]);
        let save_together = (first.at, first.node) == (next.at, next.node)
            && !first.saves.is_empty()
            && !next.saves.is_empty();
        save_together && answered(index - 1).zip(answered(index)).is_some_and(|(a, b)| a < b)
    })
}

#[test]
fn only_a_partial_sync_covers_one_frame_without_the_next() {
    assert!(!splits_a_wake_up(&store_eight(&toy_with(Equipment::PARTIAL_SYNCS, "false"))));
    assert!(splits_a_wake_up(&store_eight(&toy_with(Equipment::PARTIAL_SYNCS, "true"))));
}

#[test]
fn some_random_runs_sync_one_frame_without_the_next() {
    let toy = AnySubject::from(Toy::new(3, Mutant::None));
    let plans = (1..=320).map(|seed| draw(&toy, seed, &Options::default()));
    let drawn: Vec<Plan> = plans.filter(|plan| !plan.parameters.is_empty()).collect();
    assert_eq!(drawn.len(), 20);
    let splits = |plan: &Plan| {
        let outcome = perform(&toy, plan, 16, 100_000);
        assert_eq!(outcome.violation, None);
        splits_a_wake_up(&outcome.trace.expect("The run keeps a trace."))
    };
    let plan = drawn.iter().find(|plan| splits(plan)).expect("A run has a partial sync.");
    // A plan from a file that lacks the parameter runs as it always has.
    assert!(!splits(&Plan { parameters: Vec::new(), ..plan.clone() }));
}

#[test]
fn messages_wait_for_each_other_on_a_link_with_a_bandwidth() {
    let trace = store_eight(&toy_with(Equipment::BANDWIDTH, "640kbit/s"));
    let is_store = |kind: &EventKind| matches!(kind, EventKind::Deliver { from: NodeId(0), .. });
    let arrivals = trace.events.iter().filter(|event| is_store(&event.kind));
    // A message has two bytes and a header of 78, which take a millisecond at this rate.
    let expected = (6..14).map(|millis| millis * MILLIS + 100 * MICROS);
    assert_eq!(arrivals.map(|event| event.at).collect::<Vec<_>>(), expected.collect::<Vec<_>>());
}

#[test]
fn messages_between_regions_travel_their_distance() {
    let trace = store_eight(&toy_with(Equipment::REGIONS, "5/35"));
    let is_store = |kind: &EventKind| matches!(kind, EventKind::Deliver { from: NodeId(0), .. });
    let arrivals = trace.events.iter().filter(|event| is_store(&event.kind));
    // They leave at 5 ms, and the later ones wait for the next wake-up of n1.
    assert_eq!(arrivals.map(|event| event.at / (100 * MICROS)).collect::<Vec<_>>(), [351; 8]);
    for text in ["5", "5/", "0/1.5", "0/1/2/3/4/5/6/7/8"] {
        assert!(text.parse::<simulator::Regions>().is_err(), "{text}");
    }
}

#[test]
fn every_run_with_regions_loses_a_whole_one() {
    let plain = AnySubject::from(Toy::new(6, Mutant::None));
    let toy = plain.with_parameters(&[(Equipment::REGIONS.into(), "0/15/50".into())]);
    for seed in 1..=20 {
        let usual = draw(&plain, seed, &Options::default()).faults;
        let mut lost = Vec::new();
        for added in draw(&toy, seed, &Options::default()).faults {
            match added.fault {
                _ if usual.contains(&added) => {}
                Fault::Crash { node, .. } => lost.push(node.0),
                Fault::Partition { from, .. } => lost.extend(from.iter().map(|node| node.0)),
                other => panic!("{other}"),
            }
        }
        assert!(matches!(lost[..], [0, 3] | [1, 4] | [2, 5]), "{lost:?}");
    }
}

#[test]
fn a_subject_keeps_its_equipment_at_another_size() {
    let toy = toy_with(Equipment::BANDWIDTH, "1Mbit/s");
    assert_eq!(toy.resized(3).map(|toy| toy.equipment()), Some(toy.equipment()));
}

#[test]
fn aimed_faults_alone_find_an_answer_that_precedes_its_sync() {
    let outcomes = |mutant, aims: &str| {
        let toy = AnySubject::from(Toy::new(3, mutant));
        Vec::from_iter((1..=200).map(|seed| {
            let parameters = vec![(Equipment::AIMED_FAULTS.to_string(), aims.to_string())];
            let drawn = draw(&toy, seed, &Options::default());
            perform(&toy, &Plan { faults: Vec::new(), parameters, ..drawn }, 16, 0)
        }))
    };
    let aimed = outcomes(Mutant::Hasty, "true");
    assert!(aimed.iter().any(|outcome| outcome.violation.is_some()));
    assert_eq!(aimed, outcomes(Mutant::Hasty, "true"));
    assert!(outcomes(Mutant::Hasty, "false").iter().all(|outcome| outcome.violation.is_none()));
    assert!(outcomes(Mutant::None, "true").iter().all(|outcome| outcome.violation.is_none()));
}

#[test]
fn progress_is_checked_while_a_lasting_fault_goes_on() {
    let fails = |nodes, fault: &str| {
        let parameters = [(Equipment::LASTING_FAULT.into(), fault.into())];
        let toy = AnySubject::from(Toy::new(nodes, Mutant::None)).with_parameters(&parameters);
        let runs = (1..=4).map(|seed| perform(&toy, &draw(&toy, seed, &Options::default()), 16, 0));
        runs.filter(|outcome| outcome.violation.is_some()).count()
    };
    // The leader needs one backup.
    for fault in ["cut-link", "deaf-link"] {
        assert_eq!([fails(2, fault), fails(3, fault)], [4, 0], "{fault}");
    }
    for fault in ["slow-disk", "slow-processor"] {
        assert_eq!(fails(2, fault), 0, "{fault}");
    }
}
