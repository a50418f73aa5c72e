//! `chaos`: real processes under the faults of a plan, with a check of what their clients saw.

mod any_client;
mod history;
mod workers;
mod workload;

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::thread;
use std::time::Duration;

use clap::Args;
use faults::served::{Class, Joining, Program, Report, Run, Violation, check_history};
use model::{NodeId, NodeSet, Random};
use simulator::Plan;

use super::definition::{Surroundings, System};
use super::node_flags::NodeFlags;
use super::offered::{Offered, WorkersFlag};
use crate::cluster::chaos::{ChaosFlags, Outcome, this_program};
use crate::failure::Failure;
use crate::program::runtime;
use crate::service::without_lab;
use crate::watch::interrupt;
use any_client::ClientKind;
use history::{History, Recorded};
use workers::Workers;
use workload::Workload;

/// The number of nodes without `--nodes`.
const NODES: usize = 3;

/// The time that a new cluster has until every node has acknowledged a write.
const START_TIMEOUT: Duration = Duration::from_secs(30);

/// The time between two faults that only one system has.
const DISTURBANCE_INTERVAL: Duration = Duration::from_millis(500);

const HELP: &str = "\
This command starts a cluster of `synod serve` processes, on free ports and in its own directory.
It kills and pauses them, cuts their links, stalls their disks and moves their clocks, as a plan
says. Meanwhile clients write and read. Once the faults have healed, every node must serve again,
and the clients' history must be consistent. The exit code is 0 if nothing is violated, 1 for
safety, 4 for liveness, 5 if a node exits by itself, and 2 if the result is unknown.

  synod chaos --seed 6 --trace                  a plan drawn from a seed, fault by fault
  synod chaos --plan plan.json                  a plan that `synod sim --draw plan.json` wrote";

/// The arguments of `chaos`.
#[derive(Args)]
#[command(after_help = HELP)]
pub struct Chaos<S: System> {
    #[command(flatten)]
    flags: ChaosFlags,
    /// Let each fault last until this many writes were acknowledged, or none for 30 s. A slow
    /// machine then tests as much as a fast one
    #[arg(long, value_name = "WRITES", default_value_t = 0)]
    writes_per_fault: u64,
    #[command(flatten)]
    workers: Offered<WorkersFlag, S>,
    #[command(flatten)]
    node: NodeFlags<S>,
}

impl<S: System> Chaos<S> {
    /// Runs the cluster, checks what its clients saw, and exits with the verdict's code. Each node
    /// gets the `arguments`.
    pub fn run(self, arguments: Vec<String>) -> Result<(), Failure> {
        if !S::HAS_LAB {
            return Err(without_lab::refuse("chaos"));
        }
        self.node.timing()?;
        self.node.system.prepare()?;
        let plan = self.flags.plan(&S::exhibit(), NODES)?;
        let experiment = Experiment {
            flags: self.flags,
            writes_per_fault: self.writes_per_fault,
            workers: self.workers.workers,
            worker_role: S::WORKER_ROLE.unwrap_or_default(),
            client: ClientKind::of::<S::Client>(),
            disturb: S::disturb,
            heal: S::heal,
        };
        experiment.run(&plan, &arguments, &|folder| self.node.system.surround(folder, None))
    }
}

/// What a run needs of the flags and of the system. It is not generic, so it is compiled once.
struct Experiment {
    flags: ChaosFlags,
    writes_per_fault: u64,
    workers: u16,
    worker_role: &'static str,
    client: ClientKind,
    disturb: fn(&[PathBuf], &mut Random) -> Option<String>,
    heal: fn(&[PathBuf]),
}

impl Experiment {
    fn run(
        &self,
        plan: &Plan,
        arguments: &[String],
        surround: &dyn Fn(&Path) -> Result<Surroundings, Failure>,
    ) -> Result<(), Failure> {
        if plan.nodes + usize::from(self.workers) > NodeSet::CAPACITY {
            return Err(Failure::new(format!(
                "chaos runs at most {} processes",
                NodeSet::CAPACITY
            )));
        }
        let path = this_program()?;
        self.flags.run(|folder, progress| {
            let around = surround(folder).map_err(|it| it.to_string())?;
            let program = Program {
                first_path: path.clone(),
                path: path.clone(),
                arguments: [arguments, &around.flags].concat(),
                joining: Joining::ThroughPeers,
            };
            self.perform(plan, &program, folder, progress)
        })
    }

    fn perform(
        &self,
        plan: &Plan,
        program: &Program,
        folder: &Path,
        progress: &mut dyn FnMut(Duration, &str),
    ) -> Outcome {
        let history = History::new();
        let mut run = Run::start(plan, program, folder, plan.nodes, |at, text: &str| {
            progress(at, text);
            history.record_fault(text);
        })?;
        let wanted = (self.worker_role, self.workers);
        let mut workers = Workers::start(wanted, program, folder, run.cluster.peers())?;
        let workload = Workload {
            nodes: [run.cluster.clients(), &workers.clients].concat(),
            kind: &self.client,
            history: &history,
            clients: self.flags.clients,
            think_time: self.flags.think_time(),
            timeout: self.flags.timeout(),
            seed: plan.seed,
        };
        let new_runtime = || runtime().map_err(|failure| failure.to_string());
        let (own, of_clients) = (new_runtime()?, new_runtime()?);
        let probe = |nodes, within| own.block_on(workload.use_every_node(nodes, within));
        let all = NodeSet::first(workload.nodes.len());
        let core = plan.core.union(all.iter().skip(plan.nodes).collect());
        probe(all, START_TIMEOUT)
            .map_err(|nodes| format!("before any fault, {nodes} acknowledged no write"))?;
        let is_over = AtomicBool::new(false);
        thread::scope(|scope| {
            scope.spawn(|| of_clients.block_on(workload.run(&is_over)));
            run.begin();
            let folders = Vec::from_iter(NodeId::first(plan.nodes).map(|it| run.cluster.log(it)));
            let ((planned, ends), history) = (mpsc::channel(), &history);
            let faults = scope.spawn(move || self.inject(&folders, plan.seed, &ends, history));
            let ((of_workers, ends), workers) = (mpsc::channel(), &mut workers);
            let restarts = scope.spawn(move || workers.disturb(plan.seed, &ends, history));
            let count = || history.count_writes();
            let performed = run.perform_paced_plan(interrupt(), self.writes_per_fault, &count);
            drop((planned, of_workers));
            faults.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic));
            let restarted =
                restarts.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic));
            let recovered =
                performed.and(restarted).and_then(|()| run.recover(|time| Ok(probe(core, time))));
            is_over.store(true, Ordering::Relaxed);
            recovered
        })?;
        let exit = |text| Violation { class: Class::Panic, text: vec![text] };
        run.violations.extend(workers.exits().into_iter().map(exit));
        let mut recorded = history.take();
        recorded.requests.clients = workload.clients;
        let report = judge(&self.client, run, &recorded)?;
        Ok((report, vec![(self.client.model.name(), recorded.lines)]))
    }

    /// Injects the system's own faults until the sender of `ends` is dropped, and then heals them.
    fn inject(&self, folders: &[PathBuf], seed: u64, ends: &Receiver<()>, history: &History) {
        let mut random = Random::child(seed, "faults of the system");
        while ends.recv_timeout(DISTURBANCE_INTERVAL) == Err(RecvTimeoutError::Timeout) {
            (self.disturb)(folders, &mut random)
                .iter()
                .for_each(|fault| history.record_fault(fault));
        }
        (self.heal)(folders);
    }
}

fn judge(client: &ClientKind, mut run: Run<'_>, recorded: &Recorded) -> Result<Report, String> {
    let (summary, violation) = check_history(&recorded.lines, client.model, client.level, "server")
        .map_err(|error| format!("the client's calls do not fit its model: {error}"))?;
    let invalid = recorded.invalid_response.clone();
    run.violations.extend(invalid.map(|text| Violation { class: Class::Safety, text: vec![text] }));
    run.violations.extend(violation);
    Ok(run.report(&recorded.requests, summary))
}
