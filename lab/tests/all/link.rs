//! A layer need not repeat what the layer below it already guarantees.

use exhibit::simulated;
use lab::Lab;
use protocols::broadcast::eager::Eager;
use protocols::broadcast::lab::Agreement;
use protocols::link::perfect::{Mutant, PerfectLink};
use simulator::Links;

/// Stubborn links retransmit by themselves, so that it is enough to remove duplicates (algorithm
/// 2.2).
#[test]
fn stubborn_links_need_no_retransmission() {
    let over = |links| {
        let mut lab = Lab::<PerfectLink<u64>>::new(3).mutant(Mutant::NeverRepeat);
        lab.own.links = links;
        lab
    };
    assert_eq!(simulated(&over(Links::Stubborn), 200, None).failures, 0);
    assert!(simulated(&over(Links::FairLoss), 200, None).failures > 0);
}

/// Eager broadcast violates uniform agreement as soon as a node delivers and crashes before its
/// relays have left.
#[test]
fn eager_broadcast_is_not_uniform() {
    let mut lab = Lab::<Eager<u64>>::new(3);
    lab.own.agreement = Agreement::Uniform;
    let report = simulated(&lab, 40, None);
    let failure = report.first_failure.expect("A run violates uniform agreement.");
    let what = failure.violation.to_string();
    assert!(what.contains("which is correct, has not"), "{what}");
}
