//! Clocks that leave their bounds.

use std::sync::atomic::AtomicBool;
use std::time::Duration;

use exhibit::{Settings, SimOptions, Watch};
use served::Served;
use simulator::{Campaign, Options, Violation};
use spanner::Node;
use spanner_keys::Response;

use crate::cluster::{commit, put};
use crate::commits::two_ranges;

/// Returns the seed and the violation of the first run that fails, if services have this error.
fn first_failure(skew: &str, seed: u64, runs: u64) -> Option<(u64, Violation)> {
    let parameters = [("machine_time", "true"), ("bound", "20ms"), ("skew", skew)];
    let parameters = parameters.map(|(name, value)| (name.into(), value.into())).into();
    let settings = Settings { nodes: Some(3), parameters, ..Settings::default() };
    let options = Options { shrink_millis: 0, trace: 0, ..Options::default() };
    let campaign = Campaign { seed, runs, options, ..Campaign::default() };
    let watch = Watch { stop: &AtomicBool::new(false), progress: &mut |_| {} };
    let runs = spanner::lab::entries()[0].runs().unwrap();
    let report = runs.sim(&SimOptions { settings, campaign }, watch).unwrap();
    report.first_failure.map(|failure| (failure.seed, failure.violation))
}

#[test]
fn a_reader_misses_a_commit_only_if_a_clock_is_outside_its_bound() {
    // A node that notices the error stops serving instead.
    let mut failures = (1..=30).filter_map(|seed| first_failure("50ms", seed, 1));
    let (seed, violation) = failures.find(|it| !matches!(it.1, Violation::Liveness(_))).unwrap();
    assert!(matches!(violation, Violation::Safety(why) if why.contains("but began after")));
    assert_eq!(first_failure("20ms", seed, 1), None);
}

#[test]
fn a_clock_that_jumps_ahead_gives_no_timestamp() {
    let mut cluster = two_ranges(None);
    cluster.run_for(3000);
    let before = cluster.write(0, vec![put("a", "1")]);
    // After a lease, n2 trusts n0 again. Those two clocks are then its majority.
    cluster.hold("n1>n2 ");
    cluster.jumps.insert(2, Duration::from_secs(600));
    let request = commit(cluster.begin(), vec![put("b", "1")]);
    let ticket = cluster.submit(2, request);
    cluster.run_for(1500);
    cluster.take_held();
    let after = cluster.write(0, vec![put("a", "2")]);
    assert!(Duration::from_micros(after.0 - before.0) < Duration::from_secs(10));
    assert!(matches!(cluster.finish(ticket), Ok(Response::Committed(at)) if at > before));
}

#[test]
fn a_jump_while_a_node_is_down_stops_the_service_and_does_not_move_the_time() {
    for restarted in [None, Some(0), Some(1)] {
        let mut cluster = two_ranges(None);
        cluster.run_for(1000);
        let before = cluster.write(0, vec![put("a", "1")]);
        cluster.crash(2);
        cluster.jumps.insert(1, Duration::from_secs(600));
        cluster.run_for(500);
        if let Some(node) = restarted {
            cluster.crash(node);
            cluster.start(node);
        }
        cluster.run_for(4000);
        for node in [0, 1] {
            assert_eq!(cluster.node(node).report().problem, Some(Node::NO_TIME));
        }
        cluster.start(2);
        for node in 0..3 {
            let after = cluster.write(node, vec![put("a", "2")]);
            assert!(Duration::from_micros(after.0 - before.0) < Duration::from_secs(15));
        }
    }
}
