//! Tests of leaderless quorums only: stand-ins, and the copies of an exercise.

use exhibit::{Exhibit, Lab, simulated};
use model::NodeId;
use monitors::Monitor;
use protocols_register::quorums::Quorums;
use protocols_register::{Indication, Request};

fn lab(nodes: usize, settings: &str) -> Lab<Quorums<u64>> {
    Lab::new(nodes).with(settings)
}

/// The two homes share one stand-in, and W is 2.
#[test]
fn a_stand_in_counts_once() {
    let sound = simulated(&lab(3, "stand_ins=1"), 40, None);
    assert_eq!(sound.failures, 0, "{sound}");
    let broken = simulated(&lab(3, "stand_ins=1 count_homes=true"), 40, None);
    assert!(broken.to_string().contains("a complete write is on W nodes"), "{broken}");
}

/// Returns whether the monitor lets a read return this value after these writes.
fn may_read(settings: &str, writes: &[u64], value: Option<u64>) -> bool {
    let (mut monitor, node) = (Quorums::monitor(&lab(5, settings)), NodeId(0));
    for &value in writes {
        monitor.requested(node, &Request::Write(value));
        assert_eq!(monitor.indicated(node, &Indication::WriteReturns), Ok(()));
    }
    monitor.requested(node, &Request::Read);
    monitor.indicated(node, &Indication::ReadReturns(value)).is_ok()
}

#[test]
fn an_initial_write_is_complete_if_w_homes_have_it() {
    let allowed = |settings| [None, Some(8), Some(10)].map(|value| may_read(settings, &[], value));
    assert_eq!(allowed("initial=10@5,10@5,10@5,8@3,8@3"), [false, false, true]);
    assert_eq!(allowed("initial=10@5,10@5,8@3"), [false, true, true]);
    assert_eq!(allowed("initial=10@5,-,8@3"), [true, true, true]);
    let report = simulated(&lab(3, "initial=10@5,-,8@3"), 20, None);
    assert_eq!(report.failures, 0, "{report}");
}

#[test]
fn a_value_may_be_written_twice() {
    assert!(may_read("", &[1, 1], Some(1)));
    assert!(!may_read("", &[1, 1, 2], Some(1)));
}

#[test]
fn wrong_initial_copies_are_refused() {
    for (copies, why) in [
        ("10", "takes VALUE@TIME"),
        ("10@0", "times from 1"),
        ("10@5,8@5", "the same time 5"),
        ("1@1,1@1,1@1,1@1", "only 3 replicas"),
    ] {
        let error = lab(3, "").set("initial", copies).expect_err(copies);
        assert!(error.starts_with("initial") && error.contains(why), "{error}");
    }
}
