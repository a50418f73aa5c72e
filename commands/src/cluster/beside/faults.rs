//! The services that a system stands on in `chaos`, whose nodes are killed and paused too.

use std::path::PathBuf;
use std::sync::Mutex;
use std::time::Duration;

use children::{NodeOutput, NodeProcesses, Output, free_ports};
use model::{NodeId, Random};
use node::request_queue::lock;

use super::NODES;
use crate::cluster::up::{Cluster, UpFlags};
use crate::print::print_notice;

/// The chances at each of the two calls a second: one in this many. Each service has a fault about
/// every 6 s, which lasts about 2 s. One fault in five kills all its nodes.
const BEGIN_ODDS: u64 = 4;
const END_ODDS: u64 = 2;
const OUTAGE_ODDS: u64 = 5;

/// The services of this process. The platform calls [`disturb`] without a value.
static RUNNING: Mutex<Vec<Nodes>> = Mutex::new(Vec::new());

/// The processes of one service.
struct Nodes {
    title: &'static str,
    program: PathBuf,
    /// The arguments of each node.
    arguments: Vec<Vec<String>>,
    processes: NodeProcesses,
    is_disturbed: bool,
}

/// The services of `chaos`. They stop when it is dropped.
pub struct Services;

impl Services {
    /// Starts the nodes of a program on free ports with these flags, and returns the first port. It
    /// does not wait for them. `title` names the service in the descriptions of faults.
    ///
    /// # Errors
    /// Returns why a node cannot be started.
    pub fn start(
        &self,
        title: &'static str,
        program: PathBuf,
        data: PathBuf,
        flags: &[&str],
    ) -> Result<u16, String> {
        let base_port = free_ports(NODES);
        let up = UpFlags { nodes: NODES, data, base_port, json: true, with_parent: true };
        let node_flags = ["--json", "--with-parent"].iter().chain(flags);
        let cluster = Cluster {
            has_leader: true,
            quorum: None,
            title: title.into(),
            number: base_port.into(),
            node_flags: node_flags.map(ToString::to_string).collect(),
            ignored_variables: Vec::new(),
            hints: Box::new(|_| Vec::new()),
        };
        // `drill` fills the disks through these gates.
        node::private::create_dir_all(&up.data).map_err(|error| error.to_string())?;
        let gate = |node| vec![format!("--disk-gate={}/n{node}.gate", up.data.display())];
        let arguments = |node| [up.serve_arguments(node, &cluster), gate(node)].concat();
        let arguments = (0..NODES).map(arguments).collect();
        let processes = NodeProcesses::new(NODES.into());
        let mut nodes = Nodes { title, program, arguments, processes, is_disturbed: false };
        nodes.heal()?;
        lock(&RUNNING).push(nodes);
        Ok(base_port)
    }
}

/// Begins or ends a fault of one service, and describes it.
pub fn disturb(random: &mut Random) -> Option<String> {
    let mut running = lock(&RUNNING);
    let chosen = random.below(running.len().max(1) as u64) as usize;
    let nodes = running.get_mut(chosen)?;
    let title = nodes.title;
    if !random.chance(1, if nodes.is_disturbed { END_ODDS } else { BEGIN_ODDS }) {
        return None;
    }
    if nodes.is_disturbed {
        return Some(nodes.heal().map_or_else(|why| why, |()| format!("all nodes of {title} run")));
    }
    nodes.is_disturbed = true;
    let node = NodeId(random.below(NODES.into()) as u16);
    if random.chance(1, OUTAGE_ODDS) {
        nodes.processes.nodes().for_each(|node| _ = nodes.processes.kill(node));
        Some(format!("all nodes of {title} are killed"))
    } else if random.chance(1, 2) {
        nodes.processes.kill(node);
        Some(format!("{node} of {title} is killed"))
    } else {
        nodes.processes.pause(node, true);
        Some(format!("{node} of {title} is paused"))
    }
}

/// Ends all faults.
pub fn heal() {
    lock(&RUNNING).iter_mut().filter_map(|nodes| nodes.heal().err()).for_each(print_notice);
}

impl Nodes {
    /// Starts the nodes that do not run, and resumes the others.
    fn heal(&mut self) -> Result<(), String> {
        while let Some(NodeOutput { node, output, .. }) = self.processes.receive(Duration::ZERO) {
            if let Output::Exited(exit) = output {
                print_notice(format!("{node} of {} has exited: {exit}", self.title));
            }
        }
        self.is_disturbed = false;
        for (node, arguments) in self.processes.nodes().zip(&self.arguments) {
            match self.processes.is_running(node) {
                true => self.processes.pause(node, false),
                false => self.processes.start(node, &self.program, arguments)?,
            }
        }
        Ok(())
    }
}

impl Drop for Services {
    fn drop(&mut self) {
        lock(&RUNNING).clear();
    }
}
