//! The nodes of one procedure, and the steps that procedures are made of.
//!
//! A step waits for an event. It fails if that takes too long, or if any node exits unasked.

use std::collections::BTreeMap;
use std::hash::{BuildHasher, RandomState};
use std::net::TcpStream;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::{Duration, Instant};
use std::{fs, io, thread};

use children::{Exit, free_ports};
use model::NodeId;
use node::Gate;
use node::request_queue::lock;

use super::alerts::Alert;
use super::audit::Audit;
use super::ledger::Ledger;
use super::links::{Condition, Link};
use super::load::{Load, Progress, Writer};
use super::records::{Connector, RecordError, Scrape, block_on, request, scrape};
use super::runbook::{Departure, Design, Machine, Runbook, Start};
use super::shell::{Job, POLL_INTERVAL, Shell, at, path_flag};
use super::slots::SlotConnector;
use crate::failure::{DAMAGED_LOG, UNKNOWN, VIOLATION};

/// The nodes that found each cluster.
pub const FOUNDERS: [NodeId; 3] = [NodeId(0), NodeId(1), NodeId(2)];

/// The pause of a client between two writes that no step waits for.
const THINK_TIME: Duration = Duration::from_millis(50);

/// The number of usual writes that a costly one counts for.
const COSTLY_WRITE: u32 = 20;

/// The time between two looks in a long wait. Each probe makes work for a node.
const MAX_POLL_INTERVAL: Duration = Duration::from_millis(150);

/// The refusals in a row that show that a node takes no writes.
const REFUSALS: u64 = 3;

/// The directory of what the cluster stands on.
const SURROUNDINGS: &str = "surroundings";

/// The end of a step, or why the procedure has failed.
pub type Step<T = ()> = Result<T, String>;

/// A cluster with its clients.
pub struct Cluster<'a> {
    pub shell: Shell,
    pub runbook: &'a mut dyn Runbook,
    /// Whether the nodes get a gate. Procedures that need none also work on releases without it.
    pub has_gates: bool,
    /// Whether the founders reach each other through proxies.
    pub has_proxies: bool,
    /// Whether nodes may run another release, which may lack the metrics of an alert.
    pub has_other_release: bool,
    /// Whether nodes start with `--hold-upgrade`.
    pub holds_upgrade: bool,
    links: Vec<Link>,
    number: u64,
    /// All nodes so far, by their number.
    machines: Vec<Machine>,
    members: Vec<NodeId>,
    rejoined: Vec<NodeId>,
    running: BTreeMap<NodeId, Job>,
    writers: BTreeMap<NodeId, Writer>,
    load: Arc<Load>,
    /// The writes that each node must acknowledge after a step.
    writes: u64,
}

impl<'a> Cluster<'a> {
    /// Returns a cluster without nodes.
    pub fn new(shell: Shell, runbook: &'a mut dyn Runbook, writes: u64) -> Cluster<'a> {
        let cost = if runbook.has_costly_writes() { COSTLY_WRITE } else { 1 };
        let load = Load {
            connector: runbook.connector(),
            think_time: THINK_TIME * cost,
            ledger: Mutex::new(Ledger::new()),
            invalid_response: Mutex::default(),
        };
        Cluster {
            shell,
            runbook,
            has_gates: false,
            has_proxies: false,
            has_other_release: false,
            holds_upgrade: false,
            links: Vec::new(),
            number: 0,
            machines: Vec::new(),
            members: Vec::new(),
            rejoined: Vec::new(),
            running: BTreeMap::new(),
            writers: BTreeMap::new(),
            load: Arc::new(load),
            // The first acknowledgement can be that of a write from before the step.
            writes: 1 + writes.div_ceil(cost.into()),
        }
    }

    pub fn machine(&self, node: NodeId) -> Machine {
        self.machines[node.index()].clone()
    }

    pub fn slots(&self) -> SlotConnector {
        self.runbook.slots().expect("A system without this client is exempt.")
    }

    pub fn ledger(&self) -> MutexGuard<'_, Ledger> {
        lock(&self.load.ledger)
    }

    /// Starts a new cluster, empty or from a backup, and puts it under load.
    pub fn found(&mut self, backup: Option<&str>) -> Step {
        self.set_up()?;
        let founders = FOUNDERS.map(|_| self.add_machine());
        if self.has_proxies {
            let pairs = founders.into_iter().flat_map(|from| founders.map(|to| (from, to)));
            for (from, to) in pairs.filter(|(from, to)| from != to) {
                let link = Link::start(from, to, self.machine(to).peers());
                self.links.push(link.map_err(|why| format!("cannot start a proxy: {why}"))?);
            }
        }
        for node in founders {
            let start = Start { backup: backup.map(String::from), ..self.usual_start(node) };
            self.running.insert(node, self.spawn(&start, &[])?);
        }
        self.await_ready()?;
        if let Some(file) = backup {
            self.runbook.restore(&self.shell, &self.machines[0], file)?;
        }
        self.writers = FOUNDERS.map(|node| (node, self.writer(node))).into();
        self.await_writes()
    }

    /// Starts a cluster of one node from a backup, without load.
    pub fn found_alone(&mut self, backup: &str) -> Step {
        self.set_up()?;
        let node = self.add_machine();
        let start = Start { backup: Some(backup.into()), ..self.usual_start(node) };
        self.running.insert(node, self.spawn(&start, &[])?);
        self.await_ready()?;
        self.runbook.restore(&self.shell, &start.node, backup)?;
        self.watch()
    }

    /// Replaces the client, before the first cluster is founded.
    pub fn use_client(&mut self, connector: Connector) {
        Arc::get_mut(&mut self.load).expect("No client runs yet.").connector = connector;
    }

    /// Kills all nodes and what they stand on, and deletes their data.
    pub fn destroy(&mut self) -> Step {
        self.kill_all()?;
        self.runbook.tear_down();
        let surroundings = self.shell.path(SURROUNDINGS);
        let entries = fs::read_dir(&surroundings).map_err(at(&surroundings))?;
        let own = self.machines.drain(..).map(|machine| machine.data);
        for path in entries.flatten().map(|entry| entry.path()).chain(own) {
            if path.is_dir() {
                self.shell.delete(&path)?;
            }
        }
        self.members.clear();
        self.rejoined.clear();
        Ok(())
    }

    /// Returns the start of a node as the manual has it.
    pub fn usual_start(&self, node: NodeId) -> Start {
        let others = self.members.iter().filter(|member| **member != node);
        Start {
            node: self.machine(node),
            cluster: self.number,
            founders: self.machines.iter().take(FOUNDERS.len()).cloned().collect(),
            others: others.map(|member| self.machine(*member)).collect(),
            backup: None,
            rejoins: self.rejoined.contains(&node),
        }
    }

    /// Starts a node and its client, and waits for nothing.
    pub fn launch(&mut self, node: NodeId, flags: &[&str]) -> Step {
        assert!(!self.running.contains_key(&node), "A node runs once.");
        self.running.insert(node, self.spawn(&self.usual_start(node), flags)?);
        self.writers.insert(node, self.writer(node));
        Ok(())
    }

    /// Starts nodes, and waits until all running ones are ready and take writes.
    pub fn start(&mut self, nodes: &[NodeId]) -> Step {
        nodes.iter().try_for_each(|node| self.launch(*node, &[]))?;
        self.await_ready()?;
        self.await_writes()
    }

    /// Starts a node in a way that it may refuse. Lets a client write to it until it exits, takes
    /// a step's writes, or has listened for `patience`, and kills it. Returns whether it refused.
    ///
    /// Whatever it has acknowledged is in the ledger, so the next check judges it.
    pub fn try_start(&self, node: NodeId, start: &Start, patience: Duration) -> Step<bool> {
        let job = self.spawn(start, &[])?;
        let writer = self.writer(node);
        writer.demand(self.writes);
        self.wait(|| match job.exit() {
            None if TcpStream::connect(start.node.clients()).is_err() => {
                Err(format!("{node} neither listens nor exits"))
            }
            _ => Ok(()),
        })?;
        let began = Instant::now();
        while job.exit().is_none() && writer.progress().due > 0 && began.elapsed() < patience {
            thread::park_timeout(POLL_INTERVAL);
        }
        match job.exit() {
            Some(exit) if is_refusal(exit) => {
                self.shell.note(format_args!("{node} refuses: {exit}"));
                Ok(true)
            }
            Some(exit) => Err(format!("{node} has crashed: {exit}")),
            None => {
                self.shell.note(format_args!("$ kill -9 {node}"));
                Ok(false)
            }
        }
    }

    /// Stops a node with SIGTERM, while its client goes on writing.
    pub fn stop(&mut self, node: NodeId) -> Step {
        self.watch()?;
        self.shell.note(format_args!("$ kill {node}"));
        self.running[&node].terminate();
        self.await_exit(node)
    }

    pub fn kill(&mut self, node: NodeId) -> Step {
        self.watch()?;
        self.shell.note(format_args!("$ kill -9 {node}"));
        self.running.remove(&node);
        self.writers.remove(&node);
        Ok(())
    }

    pub fn kill_all(&mut self) -> Step {
        Vec::from_iter(self.running.keys().copied()).into_iter().try_for_each(|it| self.kill(it))
    }

    /// Deletes the directory of a stopped node.
    pub fn wipe(&mut self, node: NodeId) -> Step {
        if self.runbook.design() == Design::Consensus {
            self.rejoined.push(node);
        }
        self.shell.delete(&self.machine(node).data)
    }

    /// Gives a stopped node new addresses.
    pub fn readdress(&mut self, node: NodeId) {
        self.machines[node.index()].first_port = free_ports(1);
    }

    /// Lets a new node join.
    pub fn grow(&mut self) -> Step<NodeId> {
        let node = self.add_machine();
        self.start(&[node]).map(|()| node)
    }

    /// Removes a running founder, and deletes its directory as soon as it has stopped.
    pub fn remove(&mut self, node: NodeId) -> Step {
        if self.runbook.design().acknowledges_one_copy() {
            self.stop_writing(node);
        }
        let Start { node: machine, others, .. } = self.usual_start(node);
        match self.runbook.remove(&self.shell, &machine, &others)? {
            Departure::Exits => self.await_exit(node)?,
            Departure::IsStopped => self.stop(node)?,
        }
        self.give_up(node);
        self.shell.delete(&machine.data)
    }

    /// Stops naming a node in the flags of the others.
    pub fn give_up(&mut self, node: NodeId) {
        self.members.retain(|member| *member != node);
    }

    pub fn stop_writing(&mut self, node: NodeId) {
        self.writers.remove(&node);
    }

    /// Starts the nodes again that have exited with an error, as their systemd units would.
    pub fn restart_failed(&mut self) -> Step {
        for node in Vec::from_iter(self.running.keys().copied()) {
            let Some(exit) = self.running[&node].exit() else { continue };
            if ![VIOLATION, UNKNOWN].iter().any(|code| exit.code == Some(i32::from(*code))) {
                return Err(format!("{node} needs an operator: {exit}"));
            }
            self.shell.note(format_args!("{node} has exited, and its supervisor starts it again"));
            self.running.insert(node, self.spawn(&self.usual_start(node), &[])?);
        }
        Ok(())
    }

    /// Returns the process of a running node.
    pub fn job(&self, node: NodeId) -> &Job {
        &self.running[&node]
    }

    pub fn gate(&self, node: NodeId) -> Step<Gate> {
        assert!(self.has_gates, "The procedure has asked for gates.");
        let path = self.machine(node).gate();
        Gate::open(&path).map_err(at(&path))
    }

    /// Impairs the link between two founders, or repairs it.
    pub fn set_link(&self, ends: [NodeId; 2], condition: &Condition) {
        assert!(self.has_proxies, "The procedure has asked for proxies.");
        let links = self.links.iter().filter(|it| ends.contains(&it.from) && ends.contains(&it.to));
        links.for_each(|link| link.set(condition));
    }

    /// Returns how the client of a node fares.
    pub fn progress(&self, node: NodeId) -> MutexGuard<'_, Progress> {
        self.writers[&node].progress()
    }

    /// Lets the client of a node make a step's writes, and waits for nothing.
    pub fn demand_writes(&self, node: NodeId) {
        self.writers[&node].demand(self.writes);
    }

    /// Waits until `/health` succeeds at all running nodes.
    pub fn await_health(&self) -> Step {
        self.await_probe("/health")
    }

    /// Waits until `/readyz` succeeds at all running nodes.
    pub fn await_ready(&self) -> Step {
        self.await_probe("/readyz").map_err(|why| {
            // Only `/health` gives its reason in JSON.
            let problem =
                |node: &NodeId| Some(format!("; {node}: {}", self.probe(*node, "/health").err()?));
            why + &self.running.keys().find_map(problem).unwrap_or_default()
        })
    }

    /// Waits until a probe succeeds at all running nodes.
    fn await_probe(&self, path: &str) -> Step {
        self.shell.note(format_args!("waiting for {path}"));
        let probe = |node: &NodeId| self.probe(*node, path).map_err(|it| format!("{node}: {it}"));
        self.wait(|| self.running.keys().try_for_each(probe))
    }

    /// Waits until every node with a client has acknowledged further writes.
    pub fn await_writes(&self) -> Step {
        self.await_writes_at(&Vec::from_iter(self.writers.keys().copied()))
    }

    /// Waits until each of these nodes has acknowledged further writes.
    pub fn await_writes_at(&self, nodes: &[NodeId]) -> Step {
        let next = self.ledger().numbers().len();
        self.shell.note(format_args!("waiting for writes, from record {next} on"));
        nodes.iter().for_each(|node| self.demand_writes(*node));
        for node in nodes {
            // The time limit holds for each write, so that it fits any number of them.
            for due in (0..self.writes).rev() {
                self.wait(|| match &*self.writers[node].progress() {
                    progress if progress.due <= due => Ok(()),
                    progress => {
                        let why = progress.error.as_deref().unwrap_or("no response");
                        Err(format!("{node} takes no writes: {why}"))
                    }
                })?;
            }
        }
        Ok(())
    }

    /// Waits until every node answers writes with an error, and admits that at `/health` and by
    /// alerts.
    pub fn await_refusals(&self) -> Step {
        self.shell.note("waiting for refused writes, and for /health to fail");
        for (node, writer) in &self.writers {
            self.wait(|| match &*writer.progress() {
                progress if progress.refusals >= REFUSALS => Ok(()),
                progress => {
                    let what = progress.error.as_deref().unwrap_or("it acknowledges them");
                    Err(format!("{node} does not refuse writes: {what}"))
                }
            })?;
            self.wait(|| match self.probe(*node, "/health") {
                Err(RecordError::Refused(_)) => Ok(()),
                Err(why) => Err(format!("{node}: {why}")),
                Ok(()) => Err(format!("{node} passes /health while it refuses every write")),
            })?;
            self.await_alert(*node, &[Alert::RequestsFail])?;
            self.await_alert(*node, &[Alert::DiskFull, Alert::Unhealthy, Alert::NotReady])?;
        }
        Ok(())
    }

    /// Waits until a node raises one of some alerts.
    pub fn await_alert(&self, node: NodeId, alerts: &[Alert]) -> Step {
        self.shell.note(format_args!("waiting for an alert of {node}: {alerts:?}"));
        self.wait(|| {
            let scrape = self.scrape(node)?;
            let is_raised = |it: &Alert| it.is_raised(&scrape).unwrap_or(self.has_other_release);
            if !alerts.iter().any(is_raised) {
                return Err(format!("{node} raises none of the alerts {alerts:?}"));
            }
            Ok(())
        })
    }

    pub fn scrape(&self, node: NodeId) -> Step<Scrape> {
        let address = self.runbook.probes(&self.machine(node));
        block_on(scrape(address)).map_err(|why| format!("{node}: {why}"))
    }

    /// Checks that all running nodes have the acknowledged records, and agree on the others.
    pub fn check(&self) -> Step {
        let ledger = self.ledger().clone();
        self.shell.note(format_args!("checking {} writes", ledger.count_acknowledged()));
        let audit = Audit {
            nodes: self.running.keys().map(|node| self.machine(*node)).collect(),
            connector: self.load.connector,
            may_lag: self.runbook.design().may_lag(),
            timeout: self.shell.timeout,
        };
        let verdict = audit.run(&ledger);
        self.watch().and(verdict)
    }

    /// Checks that all members serve, ends the load, and checks all records.
    pub fn finish(&mut self) -> Step {
        assert!(self.running.keys().eq(&self.members), "A procedure ends with a whole cluster.");
        self.await_ready()?;
        self.await_writes()?;
        self.writers.clear();
        self.check()?;
        self.await_health()
    }

    fn set_up(&mut self) -> Step {
        assert!(self.machines.is_empty(), "The last cluster must be destroyed first.");
        let surroundings = self.shell.path(SURROUNDINGS);
        node::private::create_dir_all(&surroundings).map_err(at(&surroundings))?;
        self.number = RandomState::new().hash_one(self.number) | 1;
        self.runbook.set_up(&surroundings)
    }

    fn add_machine(&mut self) -> NodeId {
        let node = NodeId(self.machines.len() as u16);
        let name = node.to_string();
        let data = self.shell.path(&name);
        self.machines.push(Machine { name, data, first_port: free_ports(1) });
        self.members.push(node);
        node
    }

    fn spawn(&self, start: &Start, flags: &[&str]) -> Step<Job> {
        let mut arguments = vec!["serve".into(), path_flag("--data", &start.node.data)];
        arguments.extend(self.runbook.prepare_start(&self.shell, start)?);
        arguments.extend(flags.iter().map(ToString::to_string));
        if self.holds_upgrade {
            arguments.push("--hold-upgrade".into());
        }
        if self.has_gates {
            arguments.push(path_flag("--disk-gate", &start.node.gate()));
        }
        for link in self.links.iter().filter(|link| Some(link.from.index()) == start.founder()) {
            arguments.push(format!("--route={}={}", self.machine(link.to).peers(), link.address));
        }
        arguments.push("--with-parent".into());
        self.shell.spawn(&arguments, &format!("{}.log", start.node.name))
    }

    fn writer(&self, node: NodeId) -> Writer {
        Writer::start(self.load.clone(), self.machine(node).clients())
    }

    pub fn probe(&self, node: NodeId, path: &str) -> Result<(), RecordError> {
        match block_on(request(self.runbook.probes(&self.machine(node)), path, None)) {
            // An upgrade of Bayou can begin with a release that has only `/health`.
            Err(RecordError::Refused(why)) if why.starts_with("/readyz answers 404") => {
                self.probe(node, "/health")
            }
            answer => answer.map(drop),
        }
    }

    fn await_exit(&mut self, node: NodeId) -> Step {
        let job = self.running.remove(&node).expect("Only a running node stops.");
        let exit = job.wait(self.shell.timeout).ok_or(format!("{node} does not stop"))?;
        self.writers.remove(&node);
        if exit.code != Some(0) {
            return Err(format!("{node} has not stopped cleanly: {exit}"));
        }
        Ok(())
    }

    /// Lets time pass while a fault lasts.
    pub fn idle(&self, time: Duration) -> Step {
        let end = Instant::now() + time;
        while let Some(left) = end.checked_duration_since(Instant::now()) {
            thread::park_timeout(left.min(MAX_POLL_INTERVAL));
        }
        self.watch()
    }

    /// Waits until a condition holds. Its error says what is missing.
    pub fn wait(&self, condition: impl Fn() -> Step) -> Step {
        let began = Instant::now();
        loop {
            self.watch()?;
            let Err(why) = condition() else { return Ok(()) };
            if began.elapsed() > self.shell.timeout {
                return Err(format!("after {} s, {why}", self.shell.timeout.as_secs()));
            }
            thread::park_timeout(began.elapsed().clamp(POLL_INTERVAL, MAX_POLL_INTERVAL));
        }
    }

    /// Fails if a node has exited unasked, or has given an invalid response.
    fn watch(&self) -> Step {
        for (node, job) in &self.running {
            if let Some(exit) = job.exit() {
                return Err(format!("{node} has exited: {exit}"));
            }
        }
        lock(&self.load.invalid_response).clone().map_or(Ok(()), Err)
    }
}

impl Drop for Cluster<'_> {
    fn drop(&mut self) {
        self.writers.clear();
        self.running.clear();
        self.runbook.tear_down();
    }
}

/// Returns the two other founders.
pub fn others(node: NodeId) -> [NodeId; 2] {
    [1, 2].map(|step| FOUNDERS[(node.index() + step) % FOUNDERS.len()])
}

/// Describes the failure of a write to a gate.
pub fn at_gate(error: io::Error) -> String {
    format!("cannot inject a fault: {error}")
}

/// Returns whether a node has decided to exit. A removed one does so with the code 0. An error of
/// the parser means that the node has never looked at its directory.
fn is_refusal(exit: &Exit) -> bool {
    let codes = [0, UNKNOWN, DAMAGED_LOG].map(|code| Some(i32::from(code)));
    codes.contains(&exit.code) && !exit.stderr.starts_with("error:")
}
