//! Paxos with a single proposer. It reaches too few marks for a pinned exploration.

use checker::Verdict;
use exhibit::explored;

use crate::find;

/// After a crash, the proposer can receive a request for another value, and its timer can fire.
#[test]
fn a_proposer_that_crashes_keeps_its_decision() {
    let entry = find("paxos").expect("The registry contains paxos.");
    let report = explored(entry, 3, "proposers=1 values=2", None);
    assert_eq!(report.verdict, Verdict::Holds, "{report}");
    assert_eq!((report.distinct, report.depth), (73_806, 24), "{report}");
}
