//! The pauses between attempts.

use std::collections::BTreeSet;
use std::time::Duration;

use net::{Backoff, Failover};

const BACKOFF: Backoff = Backoff::new(Duration::from_millis(20), Duration::from_millis(100));

#[test]
fn pauses_follow_whole_rounds_and_double_up_to_the_longest() {
    for endpoints in 0..4 {
        let mut backoff = BACKOFF.across(endpoints);
        for _outage in 0..2 {
            for ceiling in [20, 40, 80].into_iter().chain([100; 100]).map(Duration::from_millis) {
                for _ in 1..endpoints {
                    assert_eq!(backoff.pause(), Duration::ZERO);
                }
                let pause = backoff.pause();
                assert!((ceiling / 2..=ceiling).contains(&pause), "{pause:?} of {ceiling:?}");
            }
            backoff.reset();
        }
    }
}

#[test]
fn clients_that_fail_together_return_in_every_millisecond() {
    let pauses = BTreeSet::from_iter((0..1000).map(|_| BACKOFF.clone().pause().as_millis()));
    assert!((10..20).all(|millis| pauses.contains(&millis)), "{pauses:?}");
}

#[test]
fn a_late_failure_does_not_lead_back_to_a_dead_endpoint() {
    let failover = Failover::new(3);
    for (failed, round) in [(0, [1, 2, 0]), (1, [2, 0, 1]), (0, [2, 0, 1]), (2, [0, 1, 2])] {
        failover.note_failure(failed);
        assert_eq!(Vec::from_iter(failover.round()), round);
    }
}
