//! One run from its start to its report.

mod incidents;

use std::sync::atomic::AtomicBool;
use std::time::{Duration, Instant};

use faults::served::{Class, Joining, Program, Report, Requests, Run, Violation};
use histories::models::RevisionsOutput;
use model::{NodeId, NodeSet};
use server::{Scheme, StoreOrder};

use super::collections::Collections;
use super::config::{Config, Scenario};
use super::final_checks::{read_everything, write_to_every_node};
use super::history::{Event, History};
use super::liar::{LeaderWatch, Liar};
use super::resize;
use super::verdict::{Verdict, check};
use super::workload::Workload;

/// How many writes are acknowledged between two changes of the members.
const WRITES_BETWEEN_CHANGES: usize = 500;

/// How long a new cluster may take until every node has acknowledged a write.
const START_TIMEOUT: Duration = Duration::from_secs(30);

/// Histories as JSON lines, each with the name of its model. That of the registers comes first.
type Histories = Vec<(&'static str, String)>;

/// Runs the store under the faults of a plan, and checks what its clients saw. Returns a report,
/// and the recorded histories. `progress` receives every fault when it begins or ends. Once
/// `stop` is set, all faults heal. A liar belongs to the plan's core if it must go on lying after
/// that.
///
/// # Errors
/// A node cannot be started, or its log cannot be damaged.
pub fn run(
    liar: Option<&Liar>,
    config: &Config,
    stop: &AtomicBool,
    progress: &mut dyn FnMut(Duration, &str),
) -> Result<(Report, Histories), String> {
    let (plan, nodes, order) = (&config.plan, config.plan.nodes, config.order);
    let founders = if config.scenario == Scenario::Resize { 1 } else { nodes };
    let history = History::default();
    let report_event = |at, text: &str| {
        progress(at, text);
        history.record(Event::Fault(text.into()));
    };
    let program = program(order, liar, config)?;
    let mut run = Run::start(plan, &program, &config.folder, founders, report_event)?;
    let clients = run.cluster.clients().to_vec();
    let is_correct = |node: &NodeId| liar.is_none_or(|liar| liar.node != *node);
    let correct = |nodes: NodeSet| nodes.iter().filter(is_correct).collect::<NodeSet>();
    let used = correct(NodeSet::first(nodes)).iter().map(|node| (node, clients[node.index()]));
    let used = Vec::from_iter(used);
    let addresses = Vec::from_iter(used.iter().map(|(_, address)| *address));
    let watch = liar.map(|liar| LeaderWatch::start(&addresses, clients[liar.node.index()]));
    let watch = watch.transpose().map_err(describe_start_error)?;
    let workload = Workload::start_at(&used, &history, &config.workload, 0);
    let workload = workload.map_err(describe_start_error)?;
    workload
        .wait_for_writes(correct(NodeSet::first(founders)), nodes, START_TIMEOUT)
        .map_err(|why| format!("before any fault: {why}"))?;
    let collections = Collections::start(&addresses, &config.workload);
    let collections = collections.map_err(describe_start_error)?;
    run.begin();
    match config.scenario {
        Scenario::Plan => run.perform_plan(stop)?,
        Scenario::Resize => resize(&mut run, &workload)?,
        Scenario::Incidents => incidents::perform(&mut run, &workload, stop),
    }
    let (timeout, core) = (config.workload.timeout, correct(plan.core));
    run.recover(|within| {
        write_to_every_node(&clients, core, &history, timeout, within).map_err(describe_start_error)
    })?;
    workload.finish();
    let collections = collections.finish();
    if run.has_recovered() {
        let found = read_everything(&clients, core, &history, &config.workload);
        run.violations.extend(found.map_err(describe_start_error)?);
    }
    if let Some((Liar { node, lie }, watch)) = liar.zip(watch) {
        run.report_event(format!(
            "views that {node} has led with the lie {lie}: {}",
            watch.finish()
        ));
    }
    Ok(report(run, config, &history, collections))
}

/// Returns the program of the nodes, and creates their keys if they need some.
fn program(order: StoreOrder, liar: Option<&Liar>, config: &Config) -> Result<Program, String> {
    let flag = Some(order).filter(|order| *order != StoreOrder::default());
    let mut arguments = Vec::from_iter(flag.map(|order| format!("--order={order}")));
    if order.is_byzantine() {
        let (folder, nodes) = (config.folder.join("keys"), config.plan.nodes as u16);
        server::create_keys(&folder, nodes, Scheme::Ed25519).map_err(|error| error.to_string())?;
        arguments.push(format!("--keys={}", folder.display()));
    }
    if let Some(Liar { node, lie }) = liar {
        arguments.extend([format!("--lie={lie}"), format!("--liar={}", node.0)]);
    }
    Ok(Program {
        path: config.program.clone(),
        first_path: config.first_program.clone(),
        arguments,
        joining: if order.changes_members() { Joining::ThroughClients } else { Joining::Never },
    })
}

/// Lets nodes join and leave, and waits each time until every member has acknowledged writes.
fn resize(run: &mut Run<'_>, workload: &Workload) -> Result<(), String> {
    let mut members = NodeSet::first(1);
    for joining in resize::JOINING {
        for node in joining {
            run.report_event(format!("{node} joins"));
            run.cluster.join(node)?;
            members.insert(node);
        }
        wait_for_members(run, workload, members)?;
    }
    for node in resize::LEAVING {
        members.remove(node);
        run.report_event(format!("{node} is removed"));
        run.cluster.removed.insert(node);
        let contact = members.iter().next().expect("Some nodes remain.");
        let (clients, peers) = (run.cluster.clients(), run.cluster.peers());
        resize::remove(clients[contact.index()], peers[node.index()])?;
        wait_for_members(run, workload, members)?;
    }
    Ok(())
}

fn wait_for_members(
    run: &mut Run<'_>,
    workload: &Workload,
    members: NodeSet,
) -> Result<(), String> {
    let written = workload.wait_for_writes(members, WRITES_BETWEEN_CHANGES, resize::TIMEOUT);
    while run.receive(Instant::now())? {}
    written.unwrap_or_else(|why| run.add_violation(Class::Liveness, why));
    run.report_event(format!("{members} serve"));
    Ok(())
}

fn report(
    mut run: Run<'_>,
    config: &Config,
    history: &History,
    others: [(&'static str, Verdict); 2],
) -> (Report, Histories) {
    let events = history.events();
    let verdict = check(&events);
    run.violations.extend(verdict.violation);
    let (mut histories, mut collections) = (vec![("revisions", verdict.history)], Vec::new());
    // Without a recovery there is no final read, which the set needs for a verdict.
    let has_recovered = run.has_recovered();
    for (model, Verdict { history, summary, violation }) in others {
        histories.push((model, history));
        collections.push(summary);
        let counts = |found: &Violation| found.class != Class::Unknown || has_recovered;
        run.violations.extend(violation.filter(counts));
    }
    let times = |is: fn(&Event) -> bool| -> Vec<u64> {
        events.iter().filter(|(_, event)| is(event)).map(|(at, _)| *at).collect()
    };
    let requests = Requests {
        clients: config.workload.clients,
        sent: times(|event| matches!(event, Event::Request { .. })).len() as u64,
        answered: times(|event| matches!(event, Event::Response { .. })).len() as u64,
        writes: times(|event| {
            matches!(event, Event::Response { output: RevisionsOutput::Written(_), .. })
        }),
    };
    (Report { collections, ..run.report(&requests, verdict.summary) }, histories)
}

fn describe_start_error(error: std::io::Error) -> String {
    format!("cannot start clients: {error}")
}
