//! A cluster of real processes, started by `up`, whose nodes can be killed and restarted.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender};
use std::time::Instant;

use children::{Exit, PORTS_PER_NODE, Process, free_ports, kill};
use serde_json::Value;
use tempfile::TempDir;

use crate::DEADLINE;
use crate::event::{Event, Source, spawn};

/// The leader of a term.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Leader {
    /// The term.
    pub term: u64,
    /// The node that leads it.
    pub node: u16,
}

/// A cluster of real processes in a temporary folder.
pub struct Cluster {
    nodes: u16,
    program: PathBuf,
    /// The flags of the system, which both `up` and `serve` get.
    flags: Vec<String>,
    base_port: u16,
    folder: TempDir,
    up: Option<Process>,
    /// Nodes that were restarted without `up`.
    restarted: BTreeMap<u16, Process>,
    /// The process of every running node.
    pids: BTreeMap<u16, u32>,
    /// The leader that each running node knows.
    leaders: BTreeMap<u16, Leader>,
    sender: Sender<Event>,
    events: Receiver<Event>,
    /// All events so far, to explain a failed test.
    log: Vec<String>,
}

impl Cluster {
    /// Starts a new cluster of a program, and waits until it serves.
    pub fn new(program: impl Into<PathBuf>, nodes: u16) -> Cluster {
        Cluster::prepared(program, nodes, &[], |_| {})
    }

    /// Does the same after `prepare` has filled the cluster's data folder. Both `up` and `serve`
    /// get the flags.
    pub fn prepared(
        program: impl Into<PathBuf>,
        nodes: u16,
        flags: &[&str],
        prepare: impl FnOnce(&Path),
    ) -> Cluster {
        let folder = tempfile::tempdir().expect("A temporary folder can be created.");
        let (sender, events) = mpsc::channel();
        let mut cluster = Cluster {
            nodes,
            program: program.into(),
            flags: flags.iter().map(ToString::to_string).collect(),
            base_port: 0,
            folder,
            up: None,
            restarted: BTreeMap::new(),
            pids: BTreeMap::new(),
            leaders: BTreeMap::new(),
            sender,
            events,
            log: Vec::new(),
        };
        prepare(&cluster.data());
        cluster.start().unwrap_or_else(|exit| panic!("The cluster does not start: {exit}"));
        cluster
    }

    /// Starts all nodes on the cluster's folder, and waits until a majority agrees on a leader.
    /// Returns how `up` exited if that does not happen.
    pub fn start(&mut self) -> Result<(), Exit> {
        self.base_port = free_ports(self.nodes);
        let arguments = self.up_arguments(self.nodes, self.base_port);
        self.up = Some(spawn(&self.program, Source::Up, &arguments, self.sender.clone()));
        self.wait_until_ready()
    }

    /// Returns the arguments with which the program starts a cluster on this cluster's folder.
    pub fn up_arguments(&self, nodes: u16, base_port: u16) -> Vec<String> {
        let own = [
            "up".to_string(),
            "--json".to_string(),
            "--with-parent".to_string(),
            format!("--nodes={nodes}"),
            format!("--base-port={base_port}"),
            format!("--data={}", self.data().display()),
        ];
        [&own[..], &self.flags].concat()
    }

    /// Waits until the cluster has a leader and every node listens or has ended.
    fn wait_until_ready(&mut self) -> Result<(), Exit> {
        let (mut has_leader, mut settled) = (false, BTreeSet::new());
        let nodes = usize::from(self.nodes);
        self.wait("ready cluster", |_, event| {
            match event {
                Event::Line(Source::Up, line) => match line["event"].as_str() {
                    Some("ready") => has_leader = true,
                    Some("listening" | "ended") => _ = settled.insert(line["node"].as_u64()),
                    _ => {}
                },
                Event::Exited(Source::Up, exit) => return Some(Err(exit.clone())),
                _ => {}
            }
            (has_leader && settled.len() == nodes).then_some(Ok(()))
        })
    }

    /// Stops all nodes as a user would, and waits until they have exited.
    pub fn stop(&mut self) {
        for process in self.restarted.values().chain(&self.up) {
            process.terminate();
        }
        self.wait_until_all_exited();
    }

    /// Kills a node and waits until it has exited.
    pub fn kill(&mut self, node: u16) {
        kill(self.pids[&node]);
        self.wait("exit of a killed node", |cluster, _| {
            (!cluster.pids.contains_key(&node)).then_some(())
        });
    }

    /// Sends SIGTERM to a node, without waiting for its exit.
    pub fn terminate(&self, node: u16) {
        let mut kill = std::process::Command::new("sh");
        let status = kill.arg("-c").arg(format!("kill {}", self.pids[&node])).status();
        assert!(status.is_ok_and(|it| it.success()), "The node runs.");
    }

    /// Kills all running nodes at once, then waits until all processes have exited.
    pub fn kill_all(&mut self) {
        self.pids.values().for_each(|pid| kill(*pid));
        self.wait_until_all_exited();
    }

    fn wait_until_all_exited(&mut self) {
        while self.up.is_some() || !self.restarted.is_empty() {
            self.wait("exit of all processes", |_, event| {
                matches!(event, Event::Exited(..)).then_some(())
            });
        }
    }

    /// Restarts one node, with the command that `up` prints for it, and waits until it listens.
    /// Returns how it exited if that does not happen.
    pub fn restart(&mut self, node: u16) -> Result<(), Exit> {
        self.restart_with(node, &[])
    }

    /// Restarts one node with more arguments.
    pub fn restart_with(&mut self, node: u16, more: &[String]) -> Result<(), Exit> {
        let arguments = [&self.serve_arguments(node), more].concat();
        let process = spawn(&self.program, Source::Node(node), &arguments, self.sender.clone());
        self.restarted.insert(node, process);
        self.wait("restarted node that listens", |_, event| match event {
            Event::Line(Source::Node(n), line) if *n == node => {
                (line["event"] == "listening").then_some(Ok(()))
            }
            Event::Exited(Source::Node(n), exit) if *n == node => Some(Err(exit.clone())),
            _ => None,
        })
    }

    /// Kills a node, and starts it again with a full disk. Returns a function that makes room.
    pub fn restart_on_full_disk(&mut self, node: u16) -> impl FnOnce() + use<> {
        // These are the values of `node::DiskState`.
        const HEALTHY: u8 = 0;
        const FULL: u8 = 1;
        let gate = self.data().join(format!("n{node}.gate"));
        let flag = format!("--disk-gate={}", gate.display());
        let set = move |state| std::fs::write(&gate, [state]).expect("The gate can be written.");
        set(FULL);
        self.kill(node);
        self.restart_with(node, &[flag]).expect("A node starts on a full disk.");
        move || set(HEALTHY)
    }

    /// Returns the arguments with which the program starts one node.
    pub fn serve_arguments(&self, node: u16) -> Vec<String> {
        let cluster = fs::read_to_string(self.data().join("cluster.json"));
        let cluster = cluster.expect("A cluster that was started has this file.");
        let cluster: Value = serde_json::from_str(&cluster).expect("The file is JSON.");
        let members: Vec<String> = (0..self.nodes)
            .map(|n| format!("{}/{}", self.endpoint(n), self.peer_endpoint(n)))
            .collect();
        let own = [
            "serve".to_string(),
            "--json".to_string(),
            "--with-parent".to_string(),
            format!("--node={node}"),
            format!("--cluster={}", cluster["cluster"].as_str().unwrap_or_default()),
            format!("--members={}", members.join(",")),
            format!("--data={}", self.node_data(node).display()),
        ];
        [&own[..], &self.flags].concat()
    }

    /// Waits for a leader of a term greater than this one.
    pub fn leader_after(&mut self, term: u64) -> Leader {
        let newest = |cluster: &Cluster| {
            let leaders = cluster.leaders.iter().filter(|(node, leader)| **node == leader.node);
            leaders.map(|(_, leader)| *leader).max().filter(|leader| leader.term > term)
        };
        match newest(self) {
            Some(leader) => leader,
            None => self.wait("new leader", |cluster, _| newest(cluster)),
        }
    }

    /// Reads events until `find` returns something. If that takes too long, the test fails, and
    /// `what` says what was missing.
    pub fn wait<T>(
        &mut self,
        what: &str,
        mut find: impl FnMut(&Cluster, &Event) -> Option<T>,
    ) -> T {
        let deadline = Instant::now() + DEADLINE;
        loop {
            let left = deadline.saturating_duration_since(Instant::now());
            let event = match self.events.recv_timeout(left) {
                Ok(event) => event,
                Err(RecvTimeoutError::Timeout) => {
                    panic!("no {what} within {DEADLINE:?}. Events:\n{}", self.log.join("\n"))
                }
                Err(RecvTimeoutError::Disconnected) => unreachable!("The cluster has a sender."),
            };
            self.handle(&event);
            if let Some(found) = find(self, &event) {
                return found;
            }
        }
    }

    /// Reads all events so far, without waiting.
    pub fn catch_up(&mut self) {
        while let Ok(event) = self.events.try_recv() {
            self.handle(&event);
        }
    }

    fn handle(&mut self, event: &Event) {
        self.log.push(event.to_string());
        match event {
            Event::Line(_, line) => self.handle_line(line),
            Event::Exited(Source::Up, _) => {
                self.up = None;
                // Its nodes have exited, too, except those that were restarted without it.
                self.pids.retain(|node, _| self.restarted.contains_key(node));
                self.leaders.retain(|node, _| self.restarted.contains_key(node));
            }
            Event::Exited(Source::Node(node), _) => {
                self.restarted.remove(node);
                self.remove_node(*node);
            }
        }
    }

    fn handle_line(&mut self, line: &Value) {
        let number = |name: &str| line[name].as_u64();
        let Some(node) = number("node").map(|node| node as u16) else {
            return;
        };
        match line["event"].as_str() {
            Some("listening") => {
                let pid = number("pid").expect("A node that listens reports its process.");
                self.pids.insert(node, pid as u32);
            }
            Some("leader") => match (number("term"), number("leader")) {
                (Some(term), Some(leader)) => {
                    self.leaders.insert(node, Leader { term, node: leader as u16 });
                }
                _ => _ = self.leaders.remove(&node),
            },
            Some("ended") => self.remove_node(node),
            _ => {}
        }
    }

    fn remove_node(&mut self, node: u16) {
        self.pids.remove(&node);
        self.leaders.remove(&node);
    }

    /// Returns the folder that holds all nodes' folders.
    pub fn data(&self) -> PathBuf {
        self.folder.path().join("data")
    }

    /// Returns the folder of a node's log.
    pub fn node_data(&self, node: u16) -> PathBuf {
        self.data().join(format!("n{node}"))
    }

    /// Returns the newest segment of a node's log.
    pub fn newest_segment(&self, node: u16) -> PathBuf {
        let files = fs::read_dir(self.node_data(node)).expect("A node that ran has a folder.");
        let paths = files.map(|file| file.expect("The folder can be read.").path());
        let segments = paths.filter(|path| path.extension() == Some("log".as_ref()));
        segments.max().expect("A node that ran has a segment.")
    }

    /// Returns the process of every running node.
    pub fn pids(&self) -> &BTreeMap<u16, u32> {
        &self.pids
    }

    /// Returns all nodes, running or not.
    pub fn nodes(&self) -> std::ops::Range<u16> {
        0..self.nodes
    }

    /// Returns the first port of the cluster.
    pub fn base_port(&self) -> u16 {
        self.base_port
    }

    /// Returns where a node's clients connect.
    pub fn endpoint(&self, node: u16) -> String {
        format!("127.0.0.1:{}", self.base_port + PORTS_PER_NODE * node)
    }

    /// Returns where a node's peers connect.
    pub fn peer_endpoint(&self, node: u16) -> String {
        format!("127.0.0.1:{}", self.base_port + PORTS_PER_NODE * node + 1)
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        self.catch_up();
        self.pids.values().for_each(|pid| kill(*pid));
        for process in self.restarted.values().chain(&self.up) {
            process.terminate();
        }
        // Dropping a process waits until it has exited. Only then may the folder be removed.
        self.restarted.clear();
        self.up = None;
    }
}
