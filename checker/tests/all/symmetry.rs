//! Symmetry reduction explores one of several equivalent states, which does not change the answer.

use crate::{election, naive};
use std::collections::HashSet;

use checker::{Bounds, Exploration, Flushing, Network, ProtocolSystem, Report, Verdict};
use election::{Flaw, Voters, renamed_state};
use model::{NodeId, NodeSet};
use naive::{Naive, State};
use simulator::rename::Renaming;
use simulator::{AnySubject, story};

fn explore(subject: &Voters, bounds: Bounds) -> Report {
    let subject = &AnySubject::from(subject.clone());
    let one = Exploration::new(&ProtocolSystem::new(subject, bounds.clone())).run();
    let two = Exploration::new(&ProtocolSystem::new(subject, bounds)).threads(2).run();
    assert_eq!((one.verdict, one.steps), (two.verdict, two.steps), "{one}{two}");
    if one.verdict == Verdict::Holds {
        let counts = |report: &Report| (report.distinct, report.generated, report.depth);
        assert_eq!(counts(&one), counts(&two));
    }
    one
}

/// Returns all permutations of the nodes that map each group to itself.
fn renamings(nodes: usize, groups: &[NodeSet]) -> Vec<Renaming> {
    let mut orders: Vec<Vec<NodeId>> = vec![Vec::new()];
    for position in NodeId::first(nodes) {
        let fits = |order: &Vec<NodeId>, node: NodeId| {
            let is_together = groups.iter().any(|g| g.contains(position) && g.contains(node));
            !order.contains(&node) && (node == position || is_together)
        };
        orders = orders
            .iter()
            .flat_map(|order| {
                let nodes = NodeId::first(nodes).filter(|&node| fits(order, node));
                nodes.map(|node| [&order[..], &[node]].concat()).collect::<Vec<_>>()
            })
            .collect();
    }
    orders.into_iter().map(Renaming::new).collect()
}

/// Returns the number of states, of orbits, and of generated states if one state of each orbit is
/// expanded. Whole states are renamed field by field.
fn orbits(subject: &Voters, bounds: &Bounds) -> (u64, u64, u64) {
    let naive = Naive::new(subject, bounds);
    let states = naive.states();
    let renamings = renamings(subject.nodes, &subject.groups);
    let mut seen: HashSet<State<Voters>> = HashSet::new();
    let (mut count, mut generated) = (0, naive.initial().len());
    for state in &states {
        if seen.contains(state) {
            continue;
        }
        count += 1;
        generated += naive.next(state).len();
        for renaming in &renamings {
            let other = renamed_state(state, renaming);
            assert!(states.contains(&other), "the protocol is symmetric");
            seen.insert(other);
        }
    }
    (states.len() as u64, count, generated as u64)
}

fn all_of(nodes: usize) -> Vec<NodeSet> {
    vec![NodeSet::first(nodes)]
}

fn pair(one: u16, two: u16) -> NodeSet {
    [NodeId(one), NodeId(two)].into_iter().collect()
}

#[test]
fn each_orbit_counts_as_one_state() {
    let lossy = |copies| Network::Lossy { copies };
    let (free, eager) = (Flushing::Free, Flushing::Eager);
    let two_pairs = vec![pair(0, 2), pair(1, 3)];
    let cases = [
        (3, all_of(3), all_of(3)[0], lossy(1), eager, 0, 0),
        (3, all_of(3), NodeSet::EMPTY, lossy(1), eager, 2, 0),
        (3, vec![pair(1, 2)], pair(1, 2), lossy(2), eager, 0, 0),
        (3, vec![pair(1, 2)], pair(0, 0), lossy(1), eager, 1, 1),
        (3, vec![pair(1, 2)], pair(0, 0), lossy(1), free, 0, 1),
        (4, two_pairs, pair(0, 2), lossy(1), eager, 0, 0),
        (4, all_of(4), NodeSet::EMPTY, lossy(1), eager, 2, 0),
    ];
    for (nodes, groups, candidates, network, flushing, crashes, timeouts) in cases {
        let timeouts = Some(timeouts);
        let bounds = Bounds { network, crashes, timeouts, flushing, ..Bounds::default() };
        let subject = Voters { groups, candidates, ..Voters::new(nodes) };
        let whole = Bounds { symmetry: false, ..bounds.clone() };
        let (all, orbits, generated) = orbits(&subject, &bounds);
        let report = explore(&subject, whole);
        // Without symmetry reduction, states also differ by the order in which messages wait for
        // the same frame.
        assert!(report.verdict == Verdict::Holds && report.distinct >= all, "{all}: {report}");
        let report = explore(&subject, bounds);
        assert_eq!(report.verdict, Verdict::Holds, "{report}");
        assert_eq!((report.distinct, report.generated), (orbits, generated), "of {all}: {report}");
        assert!(orbits < all);
    }
}

#[test]
fn a_counterexample_is_as_short_and_a_real_run() {
    for (flaw, crashes) in [(Flaw::VoteNotSaved, 1), (Flaw::FewerVotes, 0)] {
        let subject = Voters { flaw, ..Voters::new(3) };
        let flushing = Flushing::Eager;
        let bounds = Bounds { crashes, timeouts: Some(0), flushing, ..Bounds::default() };
        let whole = explore(&subject, Bounds { symmetry: false, ..bounds.clone() });
        let report = explore(&subject, bounds);
        assert_eq!(report.verdict, Verdict::Violated, "{report}");
        assert_eq!((report.verdict, report.steps), (whole.verdict, whole.steps), "{report}");
        assert!(report.distinct < whole.distinct);
        let property = |report: &Report| report.violation.clone().map(|v| v.property);
        assert_eq!(property(&report), property(&whole));
        story::check(&subject.into(), &report.story).expect("the story can be replayed");
        assert!(report.story.contains("violation: "), "{}", report.story);
    }
}

#[test]
fn a_wrong_declaration_is_caught() {
    for flaw in [Flaw::LowerIsBetter, Flaw::Ranked, Flaw::PartialMonitor, Flaw::UnequalRequests] {
        let subject = Voters { flaw, ..Voters::new(3) };
        let bounds = Bounds { timeouts: Some(0), flushing: Flushing::Eager, ..Bounds::default() };
        let whole = explore(&subject, Bounds { symmetry: false, ..bounds.clone() });
        assert_eq!(whole.verdict, Verdict::Holds, "{flaw:?} violates nothing else: {whole}");
        let report = explore(&subject, bounds);
        let violation = report.violation.expect("it is caught");
        assert_eq!(violation.property, "symmetry of the nodes", "{flaw:?}: {violation}");
    }
}
