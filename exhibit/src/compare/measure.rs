//! Measures one protocol in the runs of a comparison.

use model::{NodeId, NodeSet};
use simulator::timed::{Conditions, CrashPoint, Fault, MICROS, MILLIS, SECONDS};
use simulator::trace::{EventKind, Trace, TraceEvent};
use simulator::{AnySubject, Operation, Plan, ScheduledFault, perform};

use super::report::{Figures, Served};
use super::{Clients, DEADLINE, INTERVAL, SINGLE_RUNS, SPAN, Scenario, WARM_UP, settings};
use crate::entry::Entry;

/// The end of runs with many rounds.
const END: u64 = WARM_UP + SPAN + SECONDS;

/// The end of runs with one round, and of those without clients.
const EARLY_END: u64 = 2 * SECONDS;

/// The number of steps between two checks of the invariants. Only the monitor matters here.
const CHECK_EVERY: u32 = 64;

/// A round of requests, with its result.
struct Round {
    at: u64,
    /// The nodes that have received a request.
    nodes: NodeSet,
    /// The time of the answer, if there was one.
    answered_at: Option<u64>,
}

impl Round {
    fn is_in_time(&self) -> bool {
        self.answered_at.is_some_and(|answered| answered - self.at <= DEADLINE)
    }
}

/// Returns the figures of a protocol, unless it does not have this number of nodes.
pub(super) fn figures(scenario: &Scenario, entry: &Entry, nodes: usize) -> Option<Figures> {
    let subject = entry.runs().ok()?.subject(&settings(scenario, entry, nodes)).ok()?;
    let calm = run(scenario, &subject, 1, None);
    let mut figures = Figures {
        protocol: entry.card.name,
        messages: messages_per_answer(scenario, &subject, &calm),
        idle: idle_messages(scenario, &subject),
        latency: median_latency(&rounds(scenario, &calm, NodeSet::first(nodes))),
        load: load(&calm),
        crash: Served::default(),
        detection: None,
        partition: [Served::default(); 2],
        violations: Vec::new(),
        assumes: entry.model(nodes),
        needs: entry.needs,
    };
    let is_detector = scenario.clients == Clients::Absent;
    let smaller = NodeSet::first((nodes - 1) / 2);
    let larger: NodeSet = NodeId::first(nodes).filter(|&node| !smaller.contains(node)).collect();
    for seed in 1..=if scenario.is_single { SINGLE_RUNS } else { 1 } {
        let crash = Fault::Crash {
            node: NodeId(0),
            down: 10 * END,
            point: CrashPoint::Now,
            keep: 255,
            compacted: false,
        };
        let crashed = run(scenario, &subject, seed, Some(crash));
        let mut crashes = crashed.events.iter().filter(|event| event.kind == EventKind::Crash);
        if let Some((at, node)) = crashes.next().and_then(|event| Some((event.at, event.node?))) {
            let up = NodeId::first(nodes).filter(|&other| other != node).collect();
            count(scenario, &crashed, up, at, &mut figures.crash);
            figures.detection = detection(&crashed, at, node).filter(|_| is_detector);
        }
        let (from, to) = (smaller, larger);
        let fault = Fault::Partition { from, to, both: true, span: 10 * END };
        let partitioned = run(scenario, &subject, seed, Some(fault));
        let at = fault_time(scenario, seed);
        for (side, served) in [smaller, larger].into_iter().zip(&mut figures.partition) {
            match is_detector {
                true => count_suspicions(&partitioned, at, side, served),
                false => count(scenario, &partitioned, side, at, served),
            }
        }
        for (fault, trace) in [("crash", crashed), ("partition", partitioned)] {
            let Some(violation) = trace.violation else { continue };
            let violation = format!("{fault}: {violation}");
            if !figures.violations.iter().any(|known| known.starts_with(fault)) {
                figures.violations.push(violation);
            }
        }
    }
    Some(figures)
}

/// Returns the messages per answered request in a run without faults, unless the protocol does not
/// have this number of nodes.
pub(super) fn messages(scenario: &Scenario, entry: &Entry, nodes: usize) -> Option<f64> {
    let subject = entry.runs().ok()?.subject(&settings(scenario, entry, nodes)).ok()?;
    Some(messages_per_answer(scenario, &subject, &run(scenario, &subject, 1, None)))
}

fn messages_per_answer(scenario: &Scenario, subject: &AnySubject, calm: &Trace) -> f64 {
    let all = rounds(scenario, calm, NodeSet::first(calm.nodes));
    let answered = all.iter().filter(|round| round.is_in_time()).count();
    let idle = idle_messages(scenario, subject) * end(scenario) as f64 / SECONDS as f64;
    let messages = (calm.messages() as f64 - idle).max(0.0);
    if answered == 0 { 0.0 } else { messages / answered as f64 }
}

/// Returns the messages per second of a protocol without clients.
fn idle_messages(scenario: &Scenario, subject: &AnySubject) -> f64 {
    let trace = perform_plan(subject, plan(scenario, subject.nodes(), 1, Vec::new(), Vec::new()));
    trace.messages() as f64 * SECONDS as f64 / end(scenario) as f64
}

/// Performs a run with the requests of the scenario, and perhaps one fault.
fn run(scenario: &Scenario, subject: &AnySubject, seed: u64, fault: Option<Fault>) -> Trace {
    let nodes = subject.nodes();
    let mut operations = Vec::new();
    let mut count = 0;
    let rounds = match scenario.clients {
        Clients::Absent => 0,
        _ if scenario.is_single => 1,
        _ => SPAN / INTERVAL,
    };
    for turn in 0..rounds {
        let at = round_time(scenario, turn);
        let in_turns = matches!(scenario.clients, Clients::InTurns | Clients::InTurnsForAll);
        for node in NodeId::first(nodes) {
            if in_turns && u64::from(node.0) != turn % nodes as u64 {
                continue;
            }
            count += 1;
            // The next number whose request is of the right kind.
            let is_right = |count: &u64| {
                let request = subject.request(seed, node, *count);
                request.is_none_or(|request| scenario.has_request(&request.to_string()))
            };
            count = (count..count + 1_000).find(is_right).unwrap_or(count);
            operations.push(Operation { at, client: node.0, count });
        }
    }
    let at = fault_time(scenario, seed);
    let faults = fault.into_iter().map(|fault| {
        let at_leader = matches!(fault, Fault::Crash { .. });
        ScheduledFault { at, fault, at_leader }
    });
    perform_plan(subject, plan(scenario, nodes, seed, operations, faults.collect()))
}

/// Returns the time of a round of requests. A transaction needs no leader, and begins early.
fn round_time(scenario: &Scenario, turn: u64) -> u64 {
    if scenario.is_single { 10 * MILLIS } else { WARM_UP + turn * INTERVAL }
}

fn fault_time(scenario: &Scenario, seed: u64) -> u64 {
    match scenario.is_single {
        true => round_time(scenario, 0) + seed * 100 * MICROS,
        false if scenario.clients == Clients::Absent => EARLY_END / 2,
        false => WARM_UP + SPAN / 3,
    }
}

fn end(scenario: &Scenario) -> u64 {
    let is_short = scenario.is_single || scenario.clients == Clients::Absent;
    if is_short { EARLY_END } else { END }
}

fn plan(
    scenario: &Scenario,
    nodes: usize,
    seed: u64,
    operations: Vec<Operation>,
    faults: Vec<ScheduledFault>,
) -> Plan {
    Plan {
        seed,
        nodes,
        parameters: Vec::new(),
        conditions: Conditions::calm(),
        byzantine: NodeSet::EMPTY,
        operations,
        faults,
        heal: end(scenario),
        core: NodeSet::first(nodes),
        settle: 0,
        quiet: false,
    }
}

fn perform_plan(subject: &AnySubject, plan: Plan) -> Trace {
    perform(subject, &plan, CHECK_EVERY, usize::MAX).trace.expect("The run was recorded.")
}

/// Returns the rounds whose requests went to `nodes`, with their results. Only `nodes` have to
/// answer.
fn rounds(scenario: &Scenario, trace: &Trace, nodes: NodeSet) -> Vec<Round> {
    let mut rounds: Vec<(Round, Vec<(NodeId, &String)>)> = Vec::new();
    for event in trace.events.iter().filter(|event| event.kind == EventKind::Request) {
        let Some(node) = event.node.filter(|node| nodes.contains(*node)) else { continue };
        if !scenario.has_request(&event.text) {
            continue;
        }
        let is_new = rounds.last().is_none_or(|(round, _)| event.at - round.at > MILLIS);
        if is_new {
            rounds.push((
                Round { at: event.at, nodes: NodeSet::EMPTY, answered_at: None },
                Vec::new(),
            ));
        }
        if let Some((round, requests)) = rounds.last_mut() {
            round.nodes.insert(node);
            requests.push((node, &event.text));
        }
    }
    let indications: Vec<(u64, NodeId, &String)> = trace
        .events
        .iter()
        .filter_map(|event| event.node.map(|node| (event, node)))
        .flat_map(|(event, node)| event.indications.iter().map(move |text| (event.at, node, text)))
        .collect();
    let first_answer = |from: u64, node: NodeId, request: &str| {
        let start = indications.partition_point(|(at, ..)| *at < from);
        let window = indications[start..].iter().take_while(|(at, ..)| *at <= from + DEADLINE);
        let mut found =
            window.filter(|(_, by, text)| *by == node && (scenario.answers)(text, request));
        found.next().map(|(at, ..)| *at)
    };
    let finished = rounds.into_iter().map(|(round, requests)| {
        let own = requests.iter().map(|(node, request)| first_answer(round.at, *node, request));
        let answered_at = match scenario.clients {
            Clients::InTurns | Clients::All | Clients::Absent => own.collect::<Option<Vec<u64>>>(),
            Clients::AnyLeader => own.flatten().min().map(|at| vec![at]),
            Clients::InTurnsForAll => {
                let request = requests[0].1;
                nodes.iter().map(|node| first_answer(round.at, node, request)).collect()
            }
        };
        Round { answered_at: answered_at.and_then(|times| times.into_iter().max()), ..round }
    });
    finished.collect()
}

/// Counts the rounds at these nodes from a time on, or all of them if there is one per run.
fn count(scenario: &Scenario, trace: &Trace, nodes: NodeSet, from: u64, served: &mut Served) {
    let rounds = rounds(scenario, trace, nodes);
    let later = rounds.iter().filter(|round| scenario.is_single || round.at >= from);
    // The last requests may be too late for an answer before the run ends.
    later.for_each(|round| served.count(round.is_in_time()));
}

fn median_latency(rounds: &[Round]) -> u64 {
    let answered = rounds.iter().filter_map(|round| Some(round.answered_at? - round.at));
    let mut latencies: Vec<u64> = answered.collect();
    latencies.sort_unstable();
    latencies.get(latencies.len() / 2).map_or(0, |latency| latency / MICROS)
}

/// Returns the messages that the busiest node sends and receives, as a multiple of the average.
fn load(trace: &Trace) -> f64 {
    let mut loads = vec![0u64; trace.nodes];
    for event in &trace.events {
        let Some(node) = event.node else { continue };
        for sent in &event.sends {
            loads[node.index()] += 1;
            loads[sent.to.index()] += 1;
        }
    }
    let (sum, most) = (loads.iter().sum::<u64>(), loads.iter().max().copied().unwrap_or(0));
    if sum == 0 { 1.0 } else { most as f64 * trace.nodes as f64 / sum as f64 }
}

/// Returns the time from a crash until all other nodes suspect the crashed one, in milliseconds.
fn detection(trace: &Trace, crash: u64, crashed: NodeId) -> Option<u64> {
    let others = NodeId::first(trace.nodes).filter(|&node| node != crashed);
    let first: Option<Vec<u64>> =
        others.map(|node| first_suspicion(trace, crash, node, crashed)).collect();
    first?.into_iter().max().map(|last| (last - crash) / MILLIS)
}

/// Returns when a node first suspects another one, from a time on.
fn first_suspicion(trace: &Trace, from: u64, by: NodeId, of: NodeId) -> Option<u64> {
    let texts = [format!("suspect {of}"), format!("{of} suspected"), format!("{of} failed")];
    let is_suspicion = |event: &&TraceEvent| {
        event.at >= from
            && event.node == Some(by)
            && event.indications.iter().any(|text| texts.contains(text))
    };
    trace.events.iter().find(is_suspicion).map(|event| event.at)
}

/// Counts the nodes on one side of a partition that suspect the whole other side.
fn count_suspicions(trace: &Trace, from: u64, side: NodeSet, served: &mut Served) {
    for node in side.iter() {
        let mut others = NodeId::first(trace.nodes).filter(|&other| !side.contains(other));
        served.count(others.all(|other| first_suspicion(trace, from, node, other).is_some()));
    }
}
