//! Tests of ABD only: its variant with a single writer, and histories that are too hard to check.

use std::sync::atomic::AtomicBool;

use exhibit::{Lab, simulated};
use protocols_register::abd::Abd;
use protocols_register::lab::RegisterClients;
use simulator::{AnySubject, Campaign, Options, campaign};

#[test]
fn a_register_with_a_single_writer_is_atomic_at_every_size() {
    for nodes in [1, 2, 3, 4, 5, 7] {
        let lab = Lab::<Abd<u64>>::new(nodes).with("single_writer=true");
        let report = simulated(&lab, 100, None);
        assert_eq!((report.failures, report.undecided), (0, 0), "{report}");
    }
}

/// With a very low limit for work, all histories are undecided; with a higher one, only the longer
/// ones are. Every campaign gives the same result.
#[test]
fn histories_that_are_too_hard_to_check_are_not_violations() {
    let options = Options { shrink_runs: 0, ..Options::default() };
    let runs = Campaign { runs: 40, options, ..Campaign::default() };
    let stop = AtomicBool::new(false);
    for (max_work, undecided) in [(0, 40..=40), (100, 1..=39)] {
        let clients = RegisterClients { max_work };
        let abd = AnySubject::new(Lab::<Abd<u64>>::new(3), clients);
        let [first, second] = [(); 2].map(|()| campaign(&abd, &runs, &stop, &mut |_| {}));
        assert_eq!((first.failures, first.runs), (0, 40), "{first}");
        assert!(undecided.contains(&first.undecided), "{first}");
        assert_eq!(first.undecided_seeds, second.undecided_seeds);
        assert_eq!(first.hash, second.hash);
    }
}
