//! The rate and the cost of transactions with the served settings, in a quiet data centre.
//!
//! A simulated node takes no time for a message, so a rate shows only how long transactions wait.
//! The messages for each commit show how the work of a real node would grow.

use exhibit::Lab;
use exhibit::theory::{Claim, Measure};
use model::{NodeId, Random};
use simulator::timed::{Conditions, MILLIS, SECONDS, Simulation};
use simulator::trace::EventKind;
use simulator::{AnySubject, AnyValue, InterfaceEvent};
use spanner_keys::Lock;

use super::clients::OperatedClients;
use super::interface::{Action, Request, Response};
use super::script::{Change, Key, Mode, Outcome, Script, Step};
use super::server::Server;

/// The number of keys. Clients choose among them at random, so they rarely conflict.
const KEYS: u64 = 60_000;

const CLIENTS_PER_NODE: usize = 4;

const RANGES_PER_NODE: u64 = 4;

/// The time for which clients work.
const SPAN: u64 = 250 * MILLIS;

/// The time in which leaders and replicas spread over the nodes.
const BALANCING: u64 = 30 * SECONDS;

/// The events that a trace keeps. They cover those of three nodes while clients work.
const TRACED: usize = 200_000;

/// What a cluster does at rest, and then under load.
struct Costs {
    idle_messages_per_second: f64,
    commits_per_second: f64,
    messages_per_commit: f64,
    syncs_per_commit: f64,
}

/// Returns the costs of a cluster of this size. For three nodes, it adds those of many ranges.
pub(super) fn measures(nodes: usize) -> Vec<Measure> {
    let load = "4 clients and 4 ranges a node; a transaction reads two keys and writes them";
    let of = |nodes: usize| measure(nodes, RANGES_PER_NODE * nodes as u64, 0);
    let (three, own, factor) = (of(3), of(nodes), nodes as f64 / 3.0);
    let rate = ("half of n/3 times the rate of 3 nodes", factor * three.commits_per_second / 2.0);
    let rate = Measure::exact(nodes, "commits per second", load, own.commits_per_second, rate);
    let messages = ("twice those of 3 nodes", 2.0 * three.messages_per_commit);
    let mut measures = vec![
        Measure { claim: Claim::AtLeast, ..rate },
        Measure::exact(nodes, "messages per commit", load, own.messages_per_commit, messages)
            .at_most(),
    ];
    if nodes == 3 {
        measures.extend(of_ranges());
    }
    measures
}

fn of_ranges() -> Vec<Measure> {
    const NAMES: [[&str; 3]; 3] = [
        [
            "idle messages per second, 1 range",
            "messages per commit, 1 range",
            "syncs per commit, 1 range",
        ],
        [
            "idle messages per second, 10 ranges",
            "messages per commit, 10 ranges",
            "syncs per commit, 10 ranges",
        ],
        [
            "idle messages per second, 1,000 ranges",
            "messages per commit, 1,000 ranges",
            "syncs per commit, 1,000 ranges",
        ],
    ];
    let convention = "12 clients; only the syncs that a message waits for";
    let costs = [1, 10, 1_000].map(|ranges| measure(3, ranges, TRACED));
    let figures =
        |it: &Costs| [it.idle_messages_per_second, it.messages_per_commit, it.syncs_per_commit];
    let limits = figures(&costs[1]).map(|figure| ("twice those of 10 ranges", 2.0 * figure));
    let rows =
        NAMES.iter().zip(&costs).flat_map(|(names, it)| names.iter().zip(figures(it)).zip(limits));
    rows.map(|((what, it), limit)| Measure::exact(3, what, convention, it, limit).at_most())
        .collect()
}

/// Simulates a cluster with this many ranges. It counts syncs only if it keeps a trace.
fn measure(nodes: usize, ranges: u64, traced: usize) -> Costs {
    let lab = Lab::<Server>::new(nodes).with(&format!("served=true founders={nodes}"));
    let subject = AnySubject::new(lab, OperatedClients);
    let mut simulation = Simulation::new(&subject, 1, Conditions::calm(), u32::MAX, traced);
    simulation.run(3 * SECONDS);
    simulation.listen();
    for id in 1..ranges {
        let action = Action::Split((id * KEYS / ranges) as Key);
        simulation.request(NodeId(0), AnyValue::new(Request { id, action }));
        let answer = next_response(&mut simulation, u64::MAX).map(|(_, response)| response);
        assert_eq!(answer, Some(Response::Answer(id, true)), "A split fails without faults.");
    }
    let end = simulation.now() + BALANCING;
    next_response(&mut simulation, end);
    let before = simulation.messages();
    next_response(&mut simulation, end + SECONDS);
    let (idle, start) = (simulation.messages(), simulation.now());
    let commits = run_clients(&mut simulation, nodes) as f64;
    let events = simulation.trace().map(|trace| trace.events).unwrap_or_default();
    let syncs = events.iter().filter(|it| it.at >= start && it.kind == EventKind::Sync).count();
    let round = |figure: f64| (figure * 10.0).round() / 10.0;
    Costs {
        idle_messages_per_second: (idle - before) as f64,
        commits_per_second: commits * (SECONDS / SPAN) as f64,
        messages_per_commit: round((simulation.messages() - idle) as f64 / commits),
        syncs_per_commit: round(syncs as f64 / commits),
    }
}

/// Runs clients that each begin a transaction when their last one has ended. Returns the number of
/// commits.
fn run_clients(simulation: &mut Simulation<'_>, nodes: usize) -> u64 {
    let (mut random, mut id, mut commits) = (Random::new(1), KEYS, 0);
    let mut begin = |simulation: &mut Simulation<'_>, node| {
        let keys = [(); 2].map(|()| random.below(KEYS) as Key);
        let (reads, writes) = (vec![Step::Get(keys.into())], keys.map(Change::Put).into());
        let action = Action::Run(Script::new(Mode::Locked(Lock::Exclusive), reads, writes));
        id += 1;
        simulation.request(node, AnyValue::new(Request { id, action }));
    };
    for node in NodeId::first(nodes) {
        (0..CLIENTS_PER_NODE).for_each(|_| begin(simulation, node));
    }
    let end = simulation.now() + SPAN;
    while simulation.now() < end {
        simulation.run(end);
        assert_eq!(simulation.violation(), None);
        for (node, response) in responses(simulation) {
            commits += u64::from(matches!(response, Response::Ended(_, Outcome::Done { .. })));
            begin(simulation, node);
        }
    }
    commits
}

/// Runs until a response or until a time. At most one request may be in progress.
pub(super) fn next_response(
    simulation: &mut Simulation<'_>,
    until: u64,
) -> Option<(NodeId, Response)> {
    while simulation.now() < until {
        simulation.run(until);
        assert_eq!(simulation.violation(), None);
        if let Some(response) = responses(simulation).pop() {
            return Some(response);
        }
    }
    None
}

pub(super) fn responses(simulation: &mut Simulation<'_>) -> Vec<(NodeId, Response)> {
    let response = |event: InterfaceEvent<AnyValue, AnyValue>| match event {
        InterfaceEvent::Indication(node, response) => Some((node, response.take())),
        _ => None,
    };
    simulation
        .client_events()
        .into_iter()
        .filter_map(response)
        .filter(|(_, it)| !matches!(it, Response::Leads(_) | Response::Stalls(_)))
        .collect()
}
