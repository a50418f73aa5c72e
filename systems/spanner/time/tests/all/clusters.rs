//! Three nodes with the served settings in a quiet data centre, and one fault at a time.

use std::time::Duration;

use exhibit::{Lab, Open};
use model::{NodeId, NodeSet};
use simulator::timed::{Conditions, CrashPoint, Fault, MILLIS, SECONDS, Simulation};
use simulator::{AnySubject, AnyValue};
use truetime::lab::{Request, Timekeeper};
use truetime::{Interval, Mutant, Status};

/// The time of day at n0 when a run begins, in microseconds.
const START: u64 = 100_000_000;

const SERVED: &str = "drift=200 period=50ms lease=1s";

struct Cluster<'a>(Simulation<'a>);

/// Runs a test on a cluster that has had a second to start.
fn with_cluster(parameters: &str, test: impl FnOnce(&mut Cluster)) {
    let lab = Lab::<Timekeeper>::new(3).with(SERVED).with(parameters);
    with_lab(lab, test);
}

fn with_lab(lab: Lab<Timekeeper>, test: impl FnOnce(&mut Cluster)) {
    let subject = AnySubject::new(lab, Open::default());
    let conditions = Conditions { drift_ppm: 100, ..Conditions::calm() };
    // Rules are not checked, because some tests let a clock leave its bound.
    let mut cluster = Cluster(Simulation::new(&subject, 1, conditions, u32::MAX, 0));
    cluster.0.run(SECONDS);
    test(&mut cluster);
}

impl Cluster<'_> {
    fn now(&self, node: u16) -> Option<Interval> {
        let node = NodeId(node);
        self.0.process(node).expect::<Timekeeper>().time().now(self.0.clock(node))
    }

    fn status(&self, node: u16) -> Status {
        let node = NodeId(node);
        self.0.process(node).expect::<Timekeeper>().time().status(self.0.clock(node))
    }

    /// Runs while these nodes always have the time, and returns their largest ε.
    fn serve(&mut self, nodes: &[u16], span: u64) -> Duration {
        let (end, mut largest) = (self.0.now() + span, Duration::ZERO);
        while self.0.now() < end {
            self.wait(7 * MILLIS);
            for &node in nodes {
                let interval = self.now(node).unwrap_or_else(|| panic!("{}", self.status(node)));
                largest = largest.max(interval.epsilon());
                self.0.request(NodeId(node), AnyValue::new(Request::Now));
            }
        }
        largest
    }

    fn wait(&mut self, span: u64) {
        self.0.run(self.0.now() + span);
        assert_eq!(self.0.violation(), None);
    }

    fn crash(&mut self, node: u16, down: u64) {
        let (node, point) = (NodeId(node), CrashPoint::Now);
        self.0.inject(&Fault::Crash { node, down, point, keep: 0, compacted: false });
    }

    /// Returns by how many milliseconds n1 is ahead of the time of day without jumps.
    fn ahead(&self) -> i64 {
        (self.now(1).unwrap().latest as i64 - (START + self.0.now() / 1_000) as i64) / 1_000
    }
}

#[test]
fn epsilon_stays_below_a_round_trip_while_any_node_dies_and_returns() {
    with_cluster("", |cluster| {
        for (dead, others) in [(0, [1, 2]), (1, [0, 2]), (2, [0, 1])] {
            cluster.crash(dead, 3 * SECONDS);
            let epsilon = cluster.serve(&others, 5 * SECONDS);
            assert!(epsilon < Duration::from_micros(500), "{epsilon:?}");
        }
    });
}

#[test]
fn stalled_disks_widen_the_interval_and_stop_nobody() {
    with_cluster("", |cluster| {
        for node in NodeId::first(3) {
            cluster.0.inject(&Fault::StallDisk { node, span: 3 * SECONDS });
        }
        assert!(cluster.serve(&[0, 1, 2], 5 * SECONDS) > Duration::from_millis(500));
        assert!(cluster.serve(&[0, 1, 2], SECONDS) < Duration::from_micros(500));
    });
}

#[test]
fn a_node_without_a_majority_stops_after_a_lease() {
    with_cluster("", |cluster| {
        let (from, to) = (NodeSet::from_bits(0b001), NodeSet::from_bits(0b110));
        cluster.0.inject(&Fault::Partition { from, to, both: true, span: 2 * SECONDS });
        cluster.serve(&[0, 1, 2], 900 * MILLIS);
        cluster.serve(&[1, 2], 200 * MILLIS);
        assert_eq!(cluster.status(0), Status::NoMajority);
        cluster.serve(&[1, 2], SECONDS);
        cluster.serve(&[0, 1, 2], SECONDS);
    });
}

#[test]
fn the_others_jump_only_after_the_lease_of_a_node_that_is_cut_off() {
    for mutant in [None, Some(Mutant::NeverExpire)] {
        with_lab(Lab { mutant, ..Lab::new(3).with(SERVED) }, |Cluster(simulation)| {
            let (from, to) = (NodeSet::from_bits(0b001), NodeSet::from_bits(0b110));
            simulation.inject(&Fault::Partition { from, to, both: true, span: 9 * SECONDS });
            for node in to.iter() {
                simulation.inject(&Fault::ClockForward { node, by: 60 * SECONDS });
            }
            for turn in 0..900 {
                simulation.request(NodeId(turn % 3), AnyValue::new(Request::Now));
                simulation.run(simulation.now() + 5 * MILLIS);
            }
            assert_eq!(simulation.violation().is_some(), mutant.is_some());
        });
    }
}

#[test]
fn a_node_whose_oscillator_leaves_the_bound_stops_until_it_is_back() {
    for ppm in [20_000, -20_000] {
        with_cluster("", |cluster| {
            cluster.0.inject(&Fault::ClockRate { node: NodeId(2), ppm });
            cluster.serve(&[0, 1], 200 * MILLIS);
            for _ in 0..30 {
                assert_eq!(cluster.status(2), Status::OutOfBound);
                cluster.serve(&[0, 1], 100 * MILLIS);
            }
            cluster.0.inject(&Fault::ClockRate { node: NodeId(2), ppm: 0 });
            cluster.serve(&[0, 1], 3 * SECONDS);
            cluster.crash(0, 10 * SECONDS);
            cluster.wait(SECONDS);
            assert!(cluster.serve(&[1, 2], SECONDS) < Duration::from_micros(500));
        });
    }
}

#[test]
fn the_time_follows_only_a_majority_and_only_forward() {
    with_cluster("", |cluster| {
        cluster.0.inject(&Fault::ClockForward { node: NodeId(0), by: 60 * SECONDS });
        cluster.serve(&[0, 1, 2], 3 * SECONDS);
        assert!(cluster.ahead().abs() < 10, "{}", cluster.ahead());
        cluster.0.inject(&Fault::ClockForward { node: NodeId(2), by: 60 * SECONDS });
        cluster.wait(3 * SECONDS);
        assert!((cluster.ahead() - 60_000).abs() < 10, "{}", cluster.ahead());
        for node in 0..3 {
            cluster.0.inject(&Fault::ClockBack { node: NodeId(node), by: 90 * SECONDS });
        }
        cluster.serve(&[0, 1, 2], SECONDS);
        (0..3).for_each(|node| cluster.crash(node, 100 * MILLIS));
        cluster.wait(3 * SECONDS);
        cluster.serve(&[0, 1, 2], SECONDS);
        assert!(cluster.ahead() > 58_000, "{}", cluster.ahead());
    });
}

#[test]
fn a_machine_that_disagrees_with_the_others_stays_out() {
    with_cluster("machine=5ms", |cluster| {
        cluster.serve(&[0, 1, 2], SECONDS);
        cluster.0.inject(&Fault::ClockForward { node: NodeId(2), by: 50 * MILLIS });
        cluster.serve(&[0, 1], 100 * MILLIS);
        for _ in 0..30 {
            assert_eq!(cluster.now(2), None);
            cluster.serve(&[0, 1], 100 * MILLIS);
        }
        assert_eq!(cluster.status(2), Status::OutOfBound);
        cluster.0.inject(&Fault::ClockBack { node: NodeId(2), by: 50 * MILLIS });
        cluster.serve(&[0, 1], 2 * SECONDS);
        cluster.serve(&[0, 1, 2], SECONDS);
    });
}

#[test]
fn machines_that_are_set_back_while_all_are_down_do_not_serve() {
    with_cluster("machine=5ms", |cluster| {
        for node in 0..3 {
            cluster.crash(node, 100 * MILLIS);
            cluster.0.inject(&Fault::ClockBack { node: NodeId(node), by: 5 * SECONDS });
        }
        cluster.wait(3 * SECONDS);
        assert_eq!(cluster.status(0), Status::BeforeCeiling);
        cluster.wait(4 * SECONDS);
        cluster.serve(&[0, 1, 2], SECONDS);
    });
}
