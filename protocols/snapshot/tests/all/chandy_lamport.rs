//! The snapshots of Chandy and Lamport, compared with the cuts that traces show.

use exhibit::Lab;
use model::NodeId;
use protocols_snapshot::bank::Bank;
use protocols_snapshot::chandy_lamport::ChandyLamport;
use protocols_snapshot::lab::{Recorded, accounts, cuts};
use simulator::trace::{Trace, TraceEvent};
use simulator::{AnySubject, Options, Subject, SystemModel, draw, perform};

/// Checks the cuts of a trace and the parts that nodes indicate. Returns the number of snapshots. A
/// node's balance must be its initial balance, minus the transfers that it sent inside the cut,
/// plus those that arrived inside it. Each channel must hold the messages in flight at the cut
/// (properties C1 and C2).
fn check(nodes: usize, trace: &Trace) -> Result<usize, String> {
    let is_marker = |text: &str| text.starts_with("Marker #");
    let recorded = |event: &TraceEvent| {
        let markers = event.sends.iter().filter_map(|sent| sent.text.strip_prefix("Marker #"));
        markers.map(|number| number.parse().expect("A marker has a number.")).collect()
    };
    let found = cuts(trace, recorded, is_marker)?;
    for snapshot in &found {
        for node in NodeId::first(nodes) {
            let expected = expected(nodes, snapshot, node);
            let part = &snapshot.parts[node.index()];
            if *part != expected {
                let number = snapshot.snapshot;
                return Err(format!("{node} recorded #{number}: {part}, not {expected}."));
            }
        }
    }
    Ok(found.len())
}

/// Returns a node's part of a snapshot, computed from the trace.
fn expected(nodes: usize, snapshot: &Recorded, node: NodeId) -> String {
    let money = |texts: &[String]| -> u64 {
        let amounts = texts
            .iter()
            .map(|text| text.strip_prefix("Credit $").expect("Every message is a credit."));
        amounts.map(|amount| amount.parse::<u64>().expect("A credit has an amount.")).sum()
    };
    let (arrived, sent) = &snapshot.inside[node.index()];
    let balance = accounts(nodes)[node.index()] + money(arrived) - money(sent);
    let mut text = format!("${balance}");
    for from in NodeId::first(nodes).filter(|&from| from != node) {
        let in_flight = snapshot.in_flight.get(&(from, node)).map(|texts| texts.join(", "));
        text.push_str(&format!(", from {from} [{}]", in_flight.unwrap_or_default()));
    }
    text
}

fn traced(lab: &Lab<ChandyLamport<Bank>>, seed: u64, model: Option<SystemModel>) -> Trace {
    let subject = AnySubject::from(lab.clone());
    let plan = draw(&subject, seed, &Options { model, ..Options::default() });
    perform(&subject, &plan, 1, usize::MAX).trace.expect("The run was recorded.")
}

#[test]
fn every_recorded_cut_is_consistent_and_complete() {
    let (mut found, mut in_flight) = (0, 0);
    for nodes in [2, 3, 5] {
        let lab = Lab::new(nodes);
        for seed in 1..=20 {
            let trace = traced(&lab, seed, None);
            found += check(nodes, &trace).unwrap_or_else(|why| panic!("seed {seed}: {why}"));
            let parts = trace.events.iter().flat_map(|event| &event.indications);
            in_flight += parts.filter(|part| part.contains("[Credit")).count();
        }
    }
    assert!(found > 500 && in_flight > 300, "{found} snapshots, {in_flight} with money in flight");
}

/// The check itself works: it fails if markers overtake money.
#[test]
fn a_cut_over_unordered_channels_is_not_consistent() {
    let lab = Lab::new(3);
    let weaker = lab.model().without(3, "order").expect("The model assumes ordered links.");
    let fails = |&seed: &u64| check(3, &traced(&lab, seed, Some(weaker))).is_err();
    assert!((1..=20).filter(fails).count() > 0);
}
