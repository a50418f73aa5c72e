//! Tests of the simulation in virtual time: faults take effect as requested, and equal seeds give
//! equal runs.

use crate::toy;
use model::{NodeId, NodeSet};
use simulator::timed::{
    Conditions, CrashPoint, Fault, MILLIS, SECONDS, Simulation, Stop, Violation,
};
use simulator::trace::EventKind;
use simulator::{AnySubject, AnyValue, InterfaceEvent};
use toy::{Mutant, Put, Response, Toy};

fn simulation(toy: &AnySubject, seed: u64) -> Simulation<'_> {
    let mut simulation = Simulation::new(toy, seed, Conditions::calm(), 1, 1_000);
    simulation.run(5 * MILLIS);
    simulation
}

fn put(simulation: &mut Simulation<'_>, values: std::ops::Range<u64>) {
    for value in values {
        assert!(simulation.request(NodeId(0), AnyValue::new(Put(value))), "n0 is up");
    }
}

fn only(node: u16) -> NodeSet {
    [NodeId(node)].into_iter().collect()
}

#[test]
fn equal_seeds_give_equal_runs_and_others_do_not() {
    let toy = AnySubject::from(Toy::new(3, Mutant::None));
    let run = |seed| {
        let mut simulation = simulation(&toy, seed);
        put(&mut simulation, 0..20);
        simulation.run(SECONDS);
        (simulation.hash(), simulation.events(), simulation.trace())
    };
    assert_eq!(run(7), run(7));
    assert_ne!(run(7).0, run(8).0);
}

#[test]
fn a_run_has_the_same_hash_on_every_machine() {
    let toy = AnySubject::from(Toy::new(3, Mutant::None));
    let mut simulation = simulation(&toy, 1);
    simulation.inject(&Fault::PacketFaults {
        loss_ppm: 300_000,
        duplicate_ppm: 300_000,
        span: SECONDS,
    });
    put(&mut simulation, 0..20);
    simulation.run(SECONDS);
    assert_eq!(simulation.hash(), PINNED, "{:#018x}", simulation.hash());
}

const PINNED: u64 = 0x4d6e_0025_0ef6_53da;

#[test]
fn client_events_stop_the_simulation_only_while_clients_listen() {
    let toy = AnySubject::from(Toy::new(2, Mutant::None));
    let mut simulation = simulation(&toy, 1);
    simulation.request(NodeId(0), AnyValue::new(Put(1)));
    assert_eq!(simulation.run(SECONDS), Stop::Reached);
    simulation.listen();
    simulation.request(NodeId(0), AnyValue::new(Put(2)));
    assert_eq!(simulation.run(2 * SECONDS), Stop::ClientEvents);
    let by = NodeId(1);
    assert_eq!(
        simulation.client_events(),
        [InterfaceEvent::Indication(NodeId(0), AnyValue::new(Response::Acked { value: 2, by }))]
    );
    assert!(simulation.now() < 2 * SECONDS);
    assert_eq!(simulation.run(2 * SECONDS), Stop::Reached);
    assert_eq!(simulation.now(), 2 * SECONDS);
}

/// Returns how many of the two messages that n0 has in flight arrive after it crashes.
fn arrivals_after_crash(crash_loses_in_flight: bool, seed: u64) -> usize {
    let toy = AnySubject::from(Toy::new(3, Mutant::None));
    let conditions = Conditions { crash_loses_in_flight, ..Conditions::calm() };
    let mut simulation = Simulation::new(&toy, seed, conditions, 1, 100);
    simulation.run(5 * MILLIS);
    simulation.request(NodeId(0), AnyValue::new(Put(1)));
    let (node, down, point) = (NodeId(0), SECONDS, CrashPoint::Now);
    simulation.inject(&Fault::Crash { node, down, point, keep: 0, compacted: false });
    simulation.run(10 * MILLIS);
    let trace = simulation.trace().expect("the simulation keeps a trace");
    let arrives = |event: &&simulator::trace::TraceEvent| {
        matches!(event.kind, EventKind::Deliver { from: NodeId(0), .. })
    };
    let arrived = trace.events.iter().filter(arrives).count();
    assert_eq!(simulation.fault_counts().lost_in_crashes as usize, 2 - arrived);
    arrived
}

#[test]
fn a_crash_loses_messages_in_flight_only_if_the_conditions_allow_it() {
    let seeds = 1..40;
    assert!(seeds.clone().all(|seed| arrivals_after_crash(false, seed) == 2));
    let arrivals: Vec<usize> = seeds.map(|seed| arrivals_after_crash(true, seed)).collect();
    assert!((0..=2).all(|count| arrivals.contains(&count)), "{arrivals:?}");
}

#[test]
fn a_crash_keeps_a_prefix_of_the_unsynced_frames() {
    for (keep, kept) in [(0, 0), (255, 1)] {
        let toy = AnySubject::from(Toy::new(2, Mutant::None));
        let mut conditions = Conditions::calm();
        conditions.sync = simulator::timed::Spread { least: 50 * MILLIS, most: 60 * MILLIS };
        let mut simulation = Simulation::new(&toy, 1, conditions, 1, 100);
        simulation.run(5 * MILLIS);
        simulation.request(NodeId(0), AnyValue::new(Put(1)));
        simulation.run(10 * MILLIS);
        let fault = Fault::Crash {
            node: NodeId(1),
            down: SECONDS,
            point: CrashPoint::Now,
            keep,
            compacted: true,
        };
        simulation.inject(&fault);
        assert_eq!(simulation.up(), only(0));
        assert_eq!(
            (simulation.fault_counts().frames_lost, simulation.fault_counts().frames_kept),
            (1 - kept, kept)
        );
        simulation.run(3 * SECONDS);
        assert_eq!((simulation.fault_counts().crashes, simulation.fault_counts().restarts), (1, 1));
        assert_eq!(simulation.up(), NodeSet::first(2));
        assert_eq!(simulation.violation(), None);
    }
}

#[test]
fn a_node_can_crash_between_two_events_of_a_wake() {
    let toy = AnySubject::from(Toy::new(2, Mutant::None));
    let mut simulation = simulation(&toy, 1);
    simulation.inject(&Fault::Pause { node: NodeId(1), span: 100 * MILLIS });
    simulation.inject(&Fault::Crash {
        node: NodeId(1),
        down: SECONDS,
        point: CrashPoint::Events(2),
        keep: 0,
        compacted: false,
    });
    put(&mut simulation, 1..4);
    simulation.run(50 * MILLIS);
    assert_eq!(simulation.up(), NodeSet::first(2));
    simulation.run(150 * MILLIS);
    assert_eq!(simulation.up(), only(0));
    assert_eq!(
        (simulation.fault_counts().crashes_during_wakes, simulation.fault_counts().frames_lost),
        (1, 2)
    );
}

/// A message that is held back arrives after a restart, not before, and copies arrive twice.
#[test]
fn a_held_message_arrives_after_a_restart() {
    for (copies, at_first, at_last) in [(false, 0, 1), (true, 1, 2)] {
        let toy = AnySubject::from(Toy::new(2, Mutant::None));
        let mut simulation = simulation(&toy, 1);
        let (from, to, span) = (only(1), only(0), 2 * MILLIS);
        simulation.inject(&Fault::Hold { from, to, span, changes: 1, copies });
        put(&mut simulation, 1..2);
        let arrived = |simulation: &Simulation<'_>| {
            let trace = simulation.trace().expect("the simulation keeps a trace");
            let of_n1 = trace.events.iter().filter(|event| event.node == Some(NodeId(1)));
            let first = of_n1.flat_map(|event| &event.sends).next();
            let number = first.expect("n1 replies").message;
            let arrivals = trace.events.iter().filter_map(|event| match event.kind {
                EventKind::Deliver { message, .. } => Some(message),
                _ => None,
            });
            arrivals.filter(|&message| message == number).count()
        };
        simulation.run(10 * MILLIS);
        assert_eq!(arrived(&simulation), at_first);
        let (node, point) = (NodeId(1), CrashPoint::Now);
        simulation.inject(&Fault::Crash { node, down: MILLIS, point, keep: 0, compacted: false });
        simulation.run(20 * MILLIS);
        assert_eq!(arrived(&simulation), at_last);
    }
}

#[test]
fn a_partition_loses_all_packets_in_its_direction_until_it_ends() {
    let toy = AnySubject::from(Toy::new(2, Mutant::None));
    for (from, to) in [(0, 1), (1, 0)] {
        let mut simulation = simulation(&toy, 1);
        let (from, to) = (only(from), only(to));
        simulation.inject(&Fault::Partition { from, to, both: false, span: SECONDS });
        simulation.request(NodeId(0), AnyValue::new(Put(1)));
        simulation.listen();
        assert_eq!(simulation.run(SECONDS), Stop::Reached);
        assert!(simulation.fault_counts().partition_losses > 5, "{:?}", simulation.fault_counts());
        assert_eq!(simulation.run(2 * SECONDS), Stop::ClientEvents);
    }
}

#[test]
fn blocked_links_and_pauses_delay_packets_but_lose_none() {
    let toy = AnySubject::from(Toy::new(2, Mutant::Quiet));
    let block = Fault::Block { from: only(0), to: only(1), span: SECONDS };
    let pause = Fault::Pause { node: NodeId(1), span: SECONDS };
    let stall = Fault::StallDisk { node: NodeId(1), span: SECONDS };
    for fault in [block, pause, stall] {
        let mut simulation = simulation(&toy, 1);
        simulation.inject(&fault);
        simulation.request(NodeId(0), AnyValue::new(Put(1)));
        simulation.listen();
        assert_eq!(simulation.run(SECONDS), Stop::Reached, "{fault}");
        assert_eq!(simulation.run(SECONDS + 50 * MILLIS), Stop::ClientEvents, "{fault}");
    }
}

#[test]
fn timers_fire_early_on_a_fast_clock() {
    let toy = AnySubject::from(Toy::new(2, Mutant::None));
    let fired = |ppm| {
        let mut simulation = simulation(&toy, 1);
        simulation.inject(&Fault::Partition {
            from: only(0),
            to: only(1),
            both: false,
            span: 9 * SECONDS,
        });
        simulation.inject(&Fault::ClockRate { node: NodeId(0), ppm });
        simulation.request(NodeId(0), AnyValue::new(Put(1)));
        simulation.run(8 * SECONDS);
        let record = simulation.trace().expect("The simulation keeps a trace.");
        record.events.iter().filter(|event| event.kind == EventKind::Timer).count()
    };
    let (slow, right, fast) = (fired(-500_000), fired(0), fired(1_000_000));
    assert!((40..65).contains(&slow), "{slow}");
    assert!((90..130).contains(&right), "{right}");
    assert!((180..260).contains(&fast), "{fast}");
}

#[test]
fn healing_restarts_only_the_core() {
    let toy = AnySubject::from(Toy::new(3, Mutant::None));
    let mut simulation = simulation(&toy, 1);
    for node in [NodeId(0), NodeId(1)] {
        let down = 100 * SECONDS;
        simulation.inject(&Fault::Crash {
            node,
            down,
            point: CrashPoint::Now,
            keep: 0,
            compacted: false,
        });
    }
    let core: NodeSet = [NodeId(0), NodeId(1)].into_iter().collect();
    simulation.heal(core, Conditions::calm());
    simulation.run(SECONDS);
    assert_eq!(simulation.up(), core);
    assert!(
        simulation.request(NodeId(0), AnyValue::new(Put(1)))
            && !simulation.request(NodeId(2), AnyValue::new(Put(1)))
    );
    assert!(matches!(simulation.settled(core), Err(Violation::Liveness(_))));
    simulation.run(2 * SECONDS);
    assert_eq!(simulation.settled(core), Ok(()));
}

#[test]
fn a_violation_ends_the_run_and_is_in_the_trace() {
    let toy = AnySubject::from(Toy { claim: true, ..Toy::new(2, Mutant::None) });
    let mut simulation = simulation(&toy, 1);
    simulation.request(NodeId(0), AnyValue::new(Put(1)));
    simulation.request(NodeId(0), AnyValue::new(Put(2)));
    assert_eq!(simulation.run(SECONDS), Stop::Violated);
    let found = simulation.violation().unwrap().to_string();
    assert_eq!(found, "invariant one value: n1 stores more than one value.");
    let ended = simulation.now();
    assert_eq!(simulation.run(2 * SECONDS), Stop::Violated);
    assert_eq!(simulation.now(), ended);
    let record = simulation.trace().expect("The simulation keeps a trace.");
    assert_eq!(record.violation.as_deref(), Some(found.as_str()));
}

/// Lets n1 store three values, then applies a fault that restarts it. Returns the values that it
/// recovered, if it started again, and the lines of the trace.
fn recover_after(toy: &AnySubject, fault: &Fault) -> (Option<Vec<u64>>, Vec<String>) {
    let mut simulation = Simulation::new(toy, 1, Conditions::calm(), 1, 1_000);
    simulation.keep_logs();
    simulation.run(5 * MILLIS);
    for value in 1..=3 {
        simulation.request(NodeId(0), AnyValue::new(Put(value)));
        simulation.run((5 + 10 * value) * MILLIS);
    }
    simulation.listen();
    simulation.inject(fault);
    let mut recovered = None;
    while simulation.run(SECONDS) == Stop::ClientEvents {
        for event in simulation.client_events() {
            if let InterfaceEvent::Indication(NodeId(1), response) = event
                && let Response::Recovered(values) = response.take()
            {
                recovered = Some(values.into_iter().collect());
            }
        }
    }
    (recovered, simulation.trace().expect("the simulation keeps a trace").lines())
}

#[test]
fn a_node_refuses_a_damaged_log_and_names_the_frame() {
    let toy = AnySubject::from(Toy::new(2, Mutant::None));
    let damage = Fault::DamageLog { node: NodeId(1), down: 10 * MILLIS, frame: 4 };
    let (recovered, lines) = recover_after(&toy, &damage);
    assert_eq!(recovered, None, "{lines:#?}");
    let refusals = lines.iter().filter(|line| line.contains("n1 refuses to start")).count();
    assert_eq!(refusals, 1, "{lines:#?}");
    assert!(lines.iter().any(|line| line.ends_with("frame 2 of 3 is damaged")), "{lines:#?}");
    // An empty log cannot be damaged.
    let damage = Fault::DamageLog { node: NodeId(0), down: 10 * MILLIS, frame: 4 };
    assert!(!recover_after(&toy, &damage).1.iter().any(|line| line.contains("refuses")));
}

#[test]
fn a_disk_that_loses_frames_violates_the_guarantees_that_rely_on_it() {
    let toy = AnySubject::from(Toy::new(2, Mutant::None));
    for (frames, left) in [(0, vec![1, 2, 3]), (1, vec![1, 2]), (u64::MAX, vec![])] {
        let loss = Fault::LoseFrames { node: NodeId(1), down: 10 * MILLIS, frames };
        let (recovered, lines) = recover_after(&toy, &loss);
        let is_broken = lines.iter().any(|line| line.contains("VIOLATION"));
        assert_eq!((recovered.is_none(), is_broken), (frames > 0, frames > 0), "{lines:#?}");
        let text = format!("outputs Recovered {{{}}}", list(&left));
        assert!(lines.iter().any(|line| line.ends_with(&text)), "{text} {lines:#?}");
    }
}

fn list(values: &[u64]) -> String {
    values.iter().map(u64::to_string).collect::<Vec<_>>().join(", ")
}

#[test]
fn a_failed_sync_crashes_the_node_and_loses_the_frames() {
    let toy = AnySubject::from(Toy::new(2, Mutant::None));
    let mut simulation = simulation(&toy, 1);
    let (node, down, keep) = (NodeId(1), SECONDS, 0);
    simulation.inject(&Fault::Crash {
        node,
        down,
        point: CrashPoint::Sync,
        keep,
        compacted: false,
    });
    simulation.request(NodeId(0), AnyValue::new(Put(1)));
    simulation.run(50 * MILLIS);
    assert_eq!(simulation.up(), only(0));
    assert_eq!(
        (simulation.fault_counts().failed_syncs, simulation.fault_counts().frames_lost),
        (1, 1)
    );
    simulation.run(3 * SECONDS);
    assert_eq!((simulation.up(), simulation.violation()), (NodeSet::first(2), None));
}

/// The sync of a value fails. After its restart, n1 finds the value in its log, and acknowledges
/// the next copy of the request without saving it again.
#[test]
fn a_power_cut_loses_the_frames_of_a_failed_sync_unless_recovery_rewrites_them() {
    let toy = AnySubject::from(Toy::new(2, Mutant::None));
    let (node, down, keep) = (NodeId(1), 10 * MILLIS, u8::MAX);
    let crash = |point| Fault::Crash { node, down, point, keep, compacted: false };
    for (trusts_page_cache, second, is_lost) in [
        (false, CrashPoint::Now, false),
        (true, CrashPoint::Now, true),
        // The page cache outlives the process.
        (true, CrashPoint::Sync, false),
    ] {
        let conditions = Conditions { trusts_page_cache, ..Conditions::calm() };
        let mut simulation = Simulation::new(&toy, 1, conditions, 1, 0);
        for (value, point) in [(1, CrashPoint::Sync), (2, second)] {
            simulation.inject(&crash(point));
            put(&mut simulation, value..value + 1);
            simulation.run(value * SECONDS);
        }
        let counts = simulation.fault_counts();
        assert_eq!(counts.restarts, 2);
        assert_eq!(counts.frames_rewritten, u64::from(!trusts_page_cache));
        assert_eq!(counts.frames_lost_with_cache, u64::from(is_lost));
        assert_eq!(simulation.violation().is_some(), is_lost, "{:?}", simulation.violation());
    }
}
