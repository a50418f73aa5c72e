//! The workers of `chaos`. The plan covers only seated nodes, so workers have their own faults.

use std::net::SocketAddr;
use std::path::Path;
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::time::Duration;

use children::{NodeProcesses, Output, PORTS_PER_NODE, free_ports};
use faults::served::Program;
use model::{NodeId, Random};

use super::history::History;
use crate::cluster::workers::arguments;
use crate::system::addresses::loopback;

/// The time between a fault and its end, and between that and the next fault.
const INTERVAL: Duration = Duration::from_millis(1500);

/// The processes of the workers. Dropping them stops them.
pub struct Workers<'a> {
    program: &'a Path,
    arguments: Vec<Vec<String>>,
    processes: NodeProcesses,
    pub clients: Vec<SocketAddr>,
}

impl<'a> Workers<'a> {
    /// Starts this many workers, which join through `contacts`.
    pub fn start(
        (role, count): (&str, u16),
        program: &'a Program,
        folder: &Path,
        contacts: &[SocketAddr],
    ) -> Result<Workers<'a>, String> {
        let first = if count == 0 { 0 } else { free_ports(count) };
        let clients = Vec::from_iter((0..count).map(|it| loopback(first + PORTS_PER_NODE * it)));
        let of_worker = |(index, clients): (usize, &SocketAddr)| {
            let data = folder.join(format!("w{index}"));
            let own = arguments(role, *clients, &data, contacts, &program.arguments);
            [own, vec!["--with-parent".into()]].concat()
        };
        let arguments = clients.iter().enumerate().map(of_worker).collect();
        let processes = NodeProcesses::new(count.into());
        let mut workers = Workers { program: &program.path, arguments, processes, clients };
        workers.processes.nodes().try_for_each(|worker| workers.start_one(worker))?;
        Ok(workers)
    }

    /// Kills or pauses one worker after another, until the sender of `ends` is dropped.
    pub fn disturb(
        &mut self,
        seed: u64,
        ends: &Receiver<()>,
        history: &History,
    ) -> Result<(), String> {
        let mut random = Random::child(seed, "faults of workers");
        let waits = || ends.recv_timeout(INTERVAL) == Err(RecvTimeoutError::Timeout);
        while !self.clients.is_empty() && waits() {
            let worker = NodeId(random.below(self.clients.len() as u64) as u16);
            if random.chance(1, 2) && self.processes.kill(worker) {
                history.record_fault(&format!("kill w{}", worker.0));
                waits();
                self.start_one(worker)?;
            } else {
                history.record_fault(&format!("pause w{}", worker.0));
                self.processes.pause(worker, true);
                waits();
                self.processes.pause(worker, false);
            }
            history.record_fault(&format!("w{} runs again", worker.0));
        }
        Ok(())
    }

    /// Returns a sentence about each worker that has exited by itself.
    pub fn exits(&mut self) -> Vec<String> {
        let outputs = std::iter::from_fn(|| self.processes.receive(Duration::ZERO));
        let describe = |it: children::NodeOutput| match it.output {
            Output::Exited(exit) => Some(format!("w{} has exited: {exit}", it.node.0)),
            Output::Line(_) => None,
        };
        outputs.filter_map(describe).collect()
    }

    fn start_one(&mut self, worker: NodeId) -> Result<(), String> {
        self.processes.start(worker, self.program, &self.arguments[worker.index()])
    }
}
