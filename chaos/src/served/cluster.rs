//! A cluster of processes that run `serve`, and the network between them.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use children::{Exit, MAX_NODES, NodeProcesses, Output, PORTS_PER_NODE, free_ports};
use model::{NodeId, NodeSet};
use node::Gate;
use node::log::damage;
use serde_json::Value as Json;
use simulator::timed::Fault;

use super::proxies::Proxies;
use crate::fault_injector::Target;
use crate::link_faults::LinkFaults;

/// How long the nodes may take to listen: many times what starting one takes on a busy machine.
const START_TIMEOUT: Duration = Duration::from_secs(20);

/// The program whose command `serve` is a node.
#[derive(Clone, Debug)]
pub struct Program {
    /// Its file.
    pub path: PathBuf,
    /// The file that every node runs until its first restart, such as an earlier version.
    pub first_path: PathBuf,
    /// Further arguments of `serve`.
    pub arguments: Vec<String>,
    /// How a node joins the running cluster.
    pub joining: Joining,
}

/// The way in which a node joins a running cluster.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Joining {
    /// It cannot: the members are fixed.
    Never,
    /// It calls the members' ports for clients.
    ThroughClients,
    /// It calls the members' ports for peers.
    ThroughPeers,
}

/// What a node reports.
pub enum Notice {
    /// The node listens for clients.
    Listening(NodeId),
    /// The node exited by itself.
    Exited(NodeId, Exit),
}

/// A running cluster.
pub struct Cluster {
    pub(super) program: Program,
    folder: PathBuf,
    /// The cluster's number, which distinguishes it from others.
    number: u64,
    clients: Vec<SocketAddr>,
    peers: Vec<SocketAddr>,
    pub(super) network: Proxies,
    processes: NodeProcesses,
    /// The nodes whose logs were damaged: they must refuse to start.
    pub damaged: NodeSet,
    /// The nodes whose logs were emptied: the others may refuse them.
    pub emptied: NodeSet,
    /// The nodes that found the cluster.
    founders: NodeSet,
    /// The nodes that have joined later, or again because the others have refused them.
    pub joined: NodeSet,
    /// The nodes that were removed: they stop by themselves.
    pub removed: NodeSet,
    /// For each node, the file with the faults of its disk and its clock.
    gates: Vec<Gate>,
}

impl Cluster {
    /// Starts the first nodes of a cluster in this folder, and waits until they listen.
    ///
    /// # Errors
    /// A node cannot be started, or does not listen in time.
    pub(super) fn start(
        program: &Program,
        folder: &Path,
        (nodes, founders): (usize, usize),
        seed: u64,
    ) -> Result<Cluster, String> {
        if nodes > MAX_NODES {
            return Err(format!(
                "the plan is for {nodes} nodes; one machine runs at most {MAX_NODES}"
            ));
        }
        let mut cluster = Cluster::new(program, folder, nodes, seed)?;
        cluster.founders = NodeSet::first(founders);
        for node in NodeId::first(founders) {
            cluster.restart(node)?;
        }
        cluster.wait_until_all_listen()?;
        Ok(cluster)
    }

    fn new(program: &Program, folder: &Path, nodes: usize, seed: u64) -> Result<Cluster, String> {
        let count = u16::try_from(nodes).expect("The caller has checked the number of nodes.");
        let base = free_ports(count);
        let address = |port| SocketAddr::from((Ipv4Addr::LOCALHOST, port));
        let clients = (0..count).map(|node| address(base + PORTS_PER_NODE * node)).collect();
        let peers: Vec<SocketAddr> =
            (0..count).map(|node| address(base + PORTS_PER_NODE * node + 1)).collect();
        let network = Proxies::new(&peers, seed)
            .map_err(|error| format!("cannot create the network between the nodes: {error}"))?;
        let gate = |node| {
            std::fs::create_dir_all(folder)?;
            Gate::open(&gate_path(folder, node))
        };
        let gates = NodeId::first(nodes).map(gate).collect::<Result<_, _>>();
        Ok(Cluster {
            program: program.clone(),
            folder: folder.to_path_buf(),
            number: seed | 1 << 63,
            clients,
            peers,
            network,
            processes: NodeProcesses::new(nodes),
            damaged: NodeSet::EMPTY,
            emptied: NodeSet::EMPTY,
            founders: NodeSet::first(nodes),
            joined: NodeSet::EMPTY,
            removed: NodeSet::EMPTY,
            gates: gates.map_err(|error| format!("cannot use {}: {error}", folder.display()))?,
        })
    }

    fn wait_until_all_listen(&mut self) -> Result<(), String> {
        let deadline = Instant::now() + START_TIMEOUT;
        let mut missing = self.founders;
        while !missing.is_empty() {
            match self.receive(deadline).ok_or("the nodes did not start in time")? {
                Notice::Listening(node) => drop(missing.remove(node)),
                Notice::Exited(node, exit) => return Err(format!("{node} did not start: {exit}")),
            }
        }
        Ok(())
    }

    /// Returns where clients connect, for each node.
    pub fn clients(&self) -> &[SocketAddr] {
        &self.clients
    }

    /// Returns where the other nodes connect, for each node.
    pub fn peers(&self) -> &[SocketAddr] {
        &self.peers
    }

    /// Returns the folder of a node's log.
    pub fn log(&self, node: NodeId) -> PathBuf {
        self.folder.join(node.to_string())
    }

    /// Asks a node to stop, as `kill` does.
    pub fn terminate(&self, node: NodeId) {
        self.processes.terminate(node);
    }

    /// Changes the faults of a node's disk or clock.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn change_gate(
        &self,
        node: NodeId,
        change: impl FnOnce(&Gate) -> io::Result<()>,
    ) -> Result<(), String> {
        change(&self.gates[node.index()]).map_err(|error| format!("cannot inject a fault: {error}"))
    }

    /// Lets a node join as a new member, as an operator would. One that the others have refused is
    /// still the same node for clients.
    ///
    /// # Errors
    /// The process cannot be started.
    pub fn join(&mut self, node: NodeId) -> Result<(), String> {
        self.joined.insert(node);
        self.restart(node)
    }

    /// Returns the arguments that make a node found the cluster, or join it again.
    fn membership(&self, node: NodeId) -> Vec<String> {
        let member =
            |to: NodeId| format!("{}/{}", self.clients[to.index()], self.peers[to.index()]);
        let others = self.processes.nodes().filter(|to| *to != node);
        if self.joined.contains(node) {
            let through_peers = self.program.joining == Joining::ThroughPeers;
            let ports = if through_peers { &self.peers } else { &self.clients };
            let contacts: Vec<String> = others.map(|to| ports[to.index()].to_string()).collect();
            let join = format!("--join={}", contacts.join(","));
            return vec![join, format!("--listen={}", member(node))];
        }
        let members: Vec<String> = self.founders.iter().map(member).collect();
        vec![
            format!("--node={}", node.0),
            format!("--cluster={:016x}", self.number),
            format!("--members={}", members.join(",")),
        ]
    }

    /// Returns the next notice of a node, or `None` if there is none before the deadline. Skips
    /// notices of nodes that were killed since.
    pub fn receive(&mut self, deadline: Instant) -> Option<Notice> {
        loop {
            let left = deadline.saturating_duration_since(Instant::now());
            let received = self.processes.receive(left)?;
            let node = received.node;
            match received.output {
                Output::Exited(exit) => return Some(Notice::Exited(node, exit)),
                Output::Line(line) => {
                    let event: Json = serde_json::from_str(&line).unwrap_or_default();
                    let is_current = received.incarnation == self.processes.incarnation(node);
                    if is_current && event["event"] == "listening" {
                        return Some(Notice::Listening(node));
                    }
                }
            }
        }
    }
}

fn gate_path(folder: &Path, node: NodeId) -> PathBuf {
    folder.join(format!("{node}.gate"))
}

impl Target for Cluster {
    fn kill(&mut self, node: NodeId) {
        self.processes.kill(node);
    }

    fn restart(&mut self, node: NodeId) -> Result<(), String> {
        if self.processes.is_running(node) {
            return Ok(());
        }
        let mut arguments = vec![
            "serve".to_string(),
            "--json".to_string(),
            "--with-parent".to_string(),
            format!("--disk-gate={}", gate_path(&self.folder, node).display()),
            format!("--data={}", self.log(node).display()),
        ];
        arguments.extend(self.program.arguments.iter().cloned());
        arguments.extend(self.membership(node));
        let Program { path, first_path, .. } = &self.program;
        let program = if self.processes.incarnation(node) == 0 { first_path } else { path };
        let is_current = program == path;
        for to in self.processes.nodes().filter(|to| *to != node) {
            // A member that joins again keeps its address. An older program knows only numbers.
            let name =
                if is_current { self.peers[to.index()].to_string() } else { to.0.to_string() };
            arguments.push(format!("--route={name}={}", self.network.address(node, to)));
        }
        // Short runs must reach checkpoints, too. An older program may not know this flag.
        if is_current {
            arguments.push(format!("--checkpoint-bytes={}", 16 << 20));
        }
        self.processes.start(node, program, &arguments)
    }

    fn pause(&mut self, node: NodeId, pause: bool) {
        self.processes.pause(node, pause);
    }

    fn is_damaged(&self, node: NodeId) -> bool {
        self.damaged.contains(node)
    }

    /// Damages the last frame, because the node would repair any other.
    fn damage_log(&mut self, node: NodeId, _: u64) -> Result<(), String> {
        let damaged = damage::flip_last_bit(&self.log(node)).map_err(|error| error.to_string())?;
        if damaged.is_some() {
            self.damaged.insert(node);
        }
        Ok(())
    }

    fn truncate_log(&mut self, node: NodeId, frames: u64) -> Result<(), String> {
        if frames == u64::MAX {
            self.emptied.insert(node);
        }
        damage::remove_last_frames(&self.log(node), frames)
            .map(drop)
            .map_err(|error| error.to_string())
    }

    fn set_links(&mut self, links: &LinkFaults) {
        self.network.set_links(links);
    }

    fn inject_timing_fault(&mut self, fault: &Fault, begins: bool) -> bool {
        let changed = match *fault {
            Fault::StallDisk { node, .. } => self.gates[node.index()].stall(begins),
            Fault::ClockForward { node, by } => self.gates[node.index()].move_clock(by as i64),
            Fault::ClockBack { node, by } => self.gates[node.index()].move_clock(-(by as i64)),
            _ => return false,
        };
        changed.is_ok()
    }
}
