//! One run from its start to its report.

mod incidents;

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use children::{Exit, MAX_NODES};
use faults::{Action, FaultInjector, Target, schedule};
use histories::models::RevisionsOutput;
use model::{NodeId, NodeSet};
use simulator::timed::Fault;

use super::cluster::{Cluster, Notice};
use super::collections::Collections;
use super::config::{Config, Scenario};
use super::final_checks::{read_everything, write_to_every_node};
use super::history::{Event, History};
use super::report::{Class, Report, Violation};
use super::resize;
use super::unsupported::unsupported;
use super::verdict::{Verdict, acknowledged_writes, check};
use super::workload::Workload;

/// The exit code of a node that refuses to start because its log is damaged.
const DAMAGED_LOG: i32 = 3;

/// The exit code of a node whose disk has failed, or that no member has accepted.
const FAILED: i32 = 2;

/// How many times the plan's `settle` time the nodes may take to recover, as in a simulation.
const RECOVERY_FACTOR: u32 = 5;

/// How many writes are acknowledged between two changes of the members.
const WRITES_BETWEEN_CHANGES: usize = 500;

/// How often the run checks whether it must stop.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// How long a new cluster may take until every node has acknowledged a write.
const START_TIMEOUT: Duration = Duration::from_secs(30);

/// How long nodes with damaged logs may take to refuse: many times what starting one takes on a
/// busy machine.
const REFUSAL_TIMEOUT: Duration = Duration::from_secs(20);

/// Histories as JSON lines, each with the name of its model. That of the registers comes first.
type Histories = Vec<(&'static str, String)>;

/// Runs the store under the faults of a plan, and checks what its clients saw. Returns a report,
/// and the recorded histories. `progress` receives every fault when it begins or ends. Once
/// `stop` is set, all faults heal.
///
/// # Errors
/// A node cannot be started, or its log cannot be damaged.
pub fn run(
    config: &Config,
    stop: &AtomicBool,
    progress: &mut dyn FnMut(Duration, &str),
) -> Result<(Report, Histories), String> {
    let (plan, nodes) = (&config.plan, config.plan.nodes);
    if nodes > MAX_NODES {
        return Err(format!("the plan is for {nodes} nodes; one machine runs at most {MAX_NODES}"));
    }
    let programs = [&config.first_program, &config.program].map(|program| program.as_path());
    let founders = if config.scenario == Scenario::Resize { 1 } else { nodes };
    let (order, sizes) = (config.order, (nodes, founders));
    let cluster = Cluster::start(programs, order, &config.folder, sizes, plan.seed)?;
    let history = History::default();
    let workload = Workload::start(cluster.clients(), &history, &config.workload, 0);
    let workload = workload.map_err(describe_start_error)?;
    workload
        .wait_for_writes(NodeSet::first(founders), nodes, START_TIMEOUT)
        .map_err(|why| format!("before any fault: {why}"))?;
    // An earlier version may not know idempotency keys.
    let repeats = config.first_program == config.program;
    let collections = Collections::start(cluster.clients(), &config.workload, repeats);
    let collections = collections.map_err(describe_start_error)?;
    let mut run = Run {
        config,
        cluster,
        history,
        faults: FaultInjector::new(nodes),
        refusals: Vec::new(),
        violations: Vec::new(),
        began: Instant::now(),
        progress,
    };
    match config.scenario {
        Scenario::Plan => run.perform_plan(stop)?,
        Scenario::Resize => run.resize(&workload)?,
        Scenario::Incidents => incidents::perform(&mut run, &workload, stop),
    }
    let recovery = run.recover()?;
    workload.finish();
    let collections = collections.finish();
    if recovery.is_some() {
        let (nodes, history) = (run.cluster.clients(), &run.history);
        let found = read_everything(nodes, plan.core, history, &config.workload);
        run.violations.extend(found.map_err(describe_start_error)?);
    }
    Ok(run.report(recovery, collections))
}

struct Run<'a> {
    config: &'a Config,
    cluster: Cluster,
    history: History,
    faults: FaultInjector,
    refusals: Vec<String>,
    violations: Vec<Violation>,
    began: Instant,
    progress: &'a mut dyn FnMut(Duration, &str),
}

impl Run<'_> {
    /// Injects the faults of the plan at their times, until they heal or a node exits by itself.
    fn perform_plan(&mut self, stop: &AtomicBool) -> Result<(), String> {
        let plan = &self.config.plan;
        self.faults.lose_messages(&mut self.cluster, plan.conditions.loss_ppm);
        for (at, action) in schedule(plan, plan.heal) {
            let due = self.began + Duration::from_nanos(at);
            while Instant::now() < due && !stop.load(Ordering::Relaxed) {
                self.receive(due.min(Instant::now() + POLL_INTERVAL))?;
            }
            if stop.load(Ordering::Relaxed) || !self.violations.is_empty() {
                break;
            }
            match action {
                Action::Begin(fault) => self.inject(&fault, true)?,
                Action::End(fault) => self.inject(&fault, false)?,
                Action::Request(_) | Action::Heal => {}
            }
        }
        Ok(())
    }

    /// Lets nodes join and leave, and waits each time until every member has acknowledged writes.
    fn resize(&mut self, workload: &Workload) -> Result<(), String> {
        let mut members = NodeSet::first(1);
        for joining in resize::JOINING {
            for node in joining {
                self.report_event(format!("{node} joins"));
                self.cluster.join(node)?;
                members.insert(node);
            }
            self.wait_for_members(workload, members)?;
        }
        for node in resize::LEAVING {
            members.remove(node);
            self.report_event(format!("{node} is removed"));
            self.cluster.removed.insert(node);
            let contact = members.iter().next().expect("Some nodes remain.");
            let (clients, peers) = (self.cluster.clients(), self.cluster.peers());
            resize::remove(clients[contact.index()], peers[node.index()])?;
            self.wait_for_members(workload, members)?;
        }
        Ok(())
    }

    fn wait_for_members(&mut self, workload: &Workload, members: NodeSet) -> Result<(), String> {
        let written = workload.wait_for_writes(members, WRITES_BETWEEN_CHANGES, resize::TIMEOUT);
        while self.receive(Instant::now())? {}
        written.unwrap_or_else(|why| self.add_violation(Class::Liveness, why));
        self.report_event(format!("{members} serve"));
        Ok(())
    }

    fn inject(&mut self, fault: &Fault, begins: bool) -> Result<(), String> {
        if self.faults.inject(&mut self.cluster, fault, begins)? {
            let which = if begins { "" } else { "end of " };
            self.report_event(format!("{which}{fault}"));
        }
        Ok(())
    }

    /// Adds a line to the progress and to the history.
    fn report_event(&mut self, text: String) {
        (self.progress)(self.began.elapsed(), &text);
        self.history.record(Event::Fault(text));
    }

    /// Heals all faults, and waits until every node of the core has acknowledged a write. Returns
    /// how long that took, in seconds.
    fn recover(&mut self) -> Result<Option<f64>, String> {
        let plan = &self.config.plan;
        self.wait_for_refusals()?;
        self.faults.heal(&mut self.cluster, plan.core)?;
        self.report_event(format!("all faults end; {} must make progress", plan.core));
        let within = RECOVERY_FACTOR * Duration::from_nanos(plan.settle);
        if within.is_zero() {
            return Ok(None);
        }
        let (nodes, timeout) = (self.cluster.clients(), self.config.workload.timeout);
        let written = write_to_every_node(nodes, plan.core, &self.history, timeout, within)
            .map_err(describe_start_error)?;
        while self.receive(Instant::now())? {}
        match written {
            Ok(took) => Ok(Some(took.as_secs_f64())),
            Err(nodes) => {
                let text =
                    format!("{nodes} acknowledged no write within {within:?} after all faults");
                self.add_violation(Class::Liveness, text);
                Ok(None)
            }
        }
    }

    /// Starts the nodes with damaged logs, which must refuse.
    fn wait_for_refusals(&mut self) -> Result<(), String> {
        let damaged = self.cluster.damaged;
        for node in damaged.iter() {
            self.cluster.restart(node)?;
        }
        let deadline = Instant::now() + REFUSAL_TIMEOUT;
        while self.refusals.len() < damaged.len() && self.violations.is_empty() {
            if Instant::now() >= deadline {
                let text = format!("not all of {damaged} refuse to start from their damaged logs");
                self.add_violation(Class::Safety, text);
            }
            self.receive(deadline)?;
        }
        // An emptied node is refused only if it reaches one that remembers it.
        let lost = damaged.union(self.cluster.emptied).len();
        let is_remembered = lost < self.config.plan.nodes;
        while is_remembered && self.refusals.len() < lost && self.receive(deadline)? {}
        Ok(())
    }

    /// Handles the next notice of a node. Returns false if there is none before the deadline.
    ///
    /// # Errors
    /// A node cannot be started.
    fn receive(&mut self, deadline: Instant) -> Result<bool, String> {
        let Some(notice) = self.cluster.receive(deadline) else { return Ok(false) };
        match notice {
            Notice::Listening(node) if self.cluster.damaged.contains(node) => {
                self.add_violation(Class::Safety, format!("{node} serves from a damaged log"));
            }
            Notice::Listening(_) => {}
            Notice::Exited(node, exit) => self.handle_exit(node, &exit)?,
        }
        Ok(true)
    }

    fn handle_exit(&mut self, node: NodeId, exit: &Exit) -> Result<(), String> {
        let why = exit.to_string();
        let why = why.trim_start_matches("synod: ");
        let Cluster { damaged, emptied, joined, removed, .. } = &self.cluster;
        if removed.contains(node) {
            self.report_event(format!("{node} stops: {why}"));
            return Ok(());
        }
        if joined.contains(node) && exit.code == Some(FAILED) && why.contains("has accepted") {
            return self.cluster.join(node); // No majority was there to accept it.
        }
        let (is_refused, damaged) = (emptied.contains(node), damaged.union(*emptied));
        if exit.code == Some(DAMAGED_LOG) && damaged.contains(node) {
            self.history.record(Event::Fault(format!("{node} refuses to start: {why}")));
            if !self.refusals.iter().any(|known| known == why) {
                self.refusals.push(why.to_string());
            }
            // Without changes of the members, it can only stay away.
            if is_refused && self.config.order.changes_members() {
                self.report_event(format!("{node} joins again as a new member"));
                self.cluster.join(node)?;
            }
            return Ok(());
        }
        self.add_violation(Class::Panic, format!("{node} exited by itself: {why}"));
        Ok(())
    }

    fn add_violation(&mut self, class: Class, text: String) {
        self.report_event(text.clone());
        self.violations.push(Violation { class, text: vec![text] });
    }

    fn report(
        mut self,
        recovery: Option<f64>,
        others: [(&'static str, Verdict); 2],
    ) -> (Report, Histories) {
        let events = self.history.events();
        let verdict = check(&events);
        self.violations.extend(verdict.violation);
        let (mut histories, mut collections) = (vec![("revisions", verdict.history)], Vec::new());
        for (model, Verdict { history, summary, violation }) in others {
            histories.push((model, history));
            collections.push(summary);
            // Without a recovery there is no final read, which the set needs for a verdict.
            let counts = |found: &Violation| found.class != Class::Unknown || recovery.is_some();
            self.violations.extend(violation.filter(counts));
        }
        let Config { plan, workload, .. } = self.config;
        let count =
            |is: fn(&Event) -> bool| events.iter().filter(|(_, event)| is(event)).count() as u64;
        let requests = count(|event| matches!(event, Event::Request { .. }));
        let report = Report {
            nodes: plan.nodes,
            clients: workload.clients,
            seconds: self.began.elapsed().as_secs_f64(),
            faults: self.faults.count,
            broken_connections: self.cluster.network.broken_connections(),
            requests,
            indefinite: requests - count(|event| matches!(event, Event::Response { .. })),
            writes: acknowledged_writes(&events).len() as u64,
            longest_write_outage: longest_write_outage(&events),
            recovery,
            refusals: self.refusals,
            unsupported: unsupported(plan),
            history: verdict.summary,
            collections,
            file: None,
            // The first of the most severe ones.
            violation: self.violations.into_iter().min_by_key(|violation| violation.class),
        };
        (report, histories)
    }
}

fn describe_start_error(error: std::io::Error) -> String {
    format!("cannot start clients: {error}")
}

/// Returns the longest time between two acknowledged writes, in seconds.
fn longest_write_outage(events: &[(u64, Event)]) -> f64 {
    let is_write = |event: &Event| {
        matches!(event, Event::Response { output: RevisionsOutput::Written(_), .. })
    };
    let times: Vec<u64> =
        events.iter().filter(|(_, event)| is_write(event)).map(|(at, _)| *at).collect();
    let longest = times.windows(2).map(|pair| pair[1] - pair[0]).max().unwrap_or(0);
    longest as f64 / 1e9
}
