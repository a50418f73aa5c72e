//! Phase King tolerates Byzantine nodes if they are fewer than a quarter of all nodes, but not
//! more.

use std::sync::atomic::AtomicBool;

use checker::Verdict;
use exhibit::{Entry, Settings, SimOptions, Watch, explored};
use simulator::{Campaign, Violation};

use crate::find;

fn phase_king() -> &'static Entry {
    find("phase-king").expect("The registry contains phase-king.")
}

/// Simulates `runs` runs with this `f`.
fn simulated(nodes: usize, f: &str, runs: u64) -> simulator::Report {
    let parameters = vec![("f".to_string(), f.to_string())];
    let settings = Settings { nodes: Some(nodes), parameters, ..Settings::default() };
    let sim = SimOptions { settings, campaign: Campaign { runs, ..Campaign::default() } };
    let watch = Watch { stop: &AtomicBool::new(false), progress: &mut |_| {} };
    let runs = phase_king().runs().expect("A protocol has runs.");
    runs.sim(&sim, watch).expect("The variant is valid.")
}

#[test]
fn random_runs_have_byzantine_nodes() {
    let report = simulated(5, "usual", 500);
    assert!(report.hit.iter().any(|mark| mark.name == "a node is Byzantine"), "{report}");
}

/// `n = 4f`: a Byzantine king undoes what three of four nodes have agreed on. A proposal, a forged
/// message and the rest of a round count as one step each.
#[test]
fn no_king_among_four_may_be_byzantine() {
    for (settings, steps) in [("f=1 byzantine=0", 10), ("f=1 byzantine=1", 9), ("f=1", 9)] {
        let report = explored(phase_king(), 4, settings, None);
        assert_eq!((report.verdict, report.steps), (Verdict::Violated, steps), "{report}");
        assert_eq!(report.story.matches("violation: ").count(), 1, "{}", report.story);
    }
    let report = explored(phase_king(), 4, "f=1 byzantine=3", None);
    assert_eq!(report.verdict, Verdict::Holds, "{report}");
}

/// `n = 4f`: three correct nodes are not more than `n/2 + f`, so a node never keeps its value
/// against a Byzantine king.
#[test]
fn phase_king_tolerates_fewer_than_a_quarter_of_byzantine_nodes() {
    let report = simulated(4, "1", 100);
    let failure = report.first_failure.expect("A Byzantine node causes a violation.");
    assert!(matches!(failure.violation, Violation::Safety(_)), "{failure}");
}
