//! The processes of a cluster's nodes.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::mpsc::{self, Receiver, Sender};
use std::time::{Duration, Instant};

use model::NodeId;

use crate::process::{Output, Process};

/// The processes of a cluster, at most one per node. A node may be killed and started again.
#[derive(Debug)]
pub struct NodeProcesses {
    running: BTreeMap<NodeId, Process>,
    /// How often each node has stopped.
    incarnations: Vec<u32>,
    sender: Sender<NodeOutput>,
    outputs: Receiver<NodeOutput>,
}

/// What a node's process has printed, or how it exited.
#[derive(Debug)]
pub struct NodeOutput {
    /// The node.
    pub node: NodeId,
    /// The incarnation of the node that this came from.
    pub incarnation: u32,
    /// The line, or the exit.
    pub output: Output,
}

impl NodeProcesses {
    /// Returns a cluster of this many nodes, none of them running.
    pub fn new(nodes: usize) -> NodeProcesses {
        let (sender, outputs) = mpsc::channel();
        let incarnations = vec![0; nodes];
        NodeProcesses { running: BTreeMap::new(), incarnations, sender, outputs }
    }

    /// Returns all nodes, running or not.
    pub fn nodes(&self) -> impl Iterator<Item = NodeId> + use<> {
        NodeId::first(self.incarnations.len())
    }

    /// Returns how often a node has stopped.
    pub fn incarnation(&self, node: NodeId) -> u32 {
        self.incarnations[node.index()]
    }

    /// Returns whether a node's process is running, as far as its output has been received.
    pub fn is_running(&self, node: NodeId) -> bool {
        self.running.contains_key(&node)
    }

    /// Starts the process of a node that is not running.
    ///
    /// # Errors
    /// The system cannot start the program.
    pub fn start(
        &mut self,
        node: NodeId,
        program: &Path,
        arguments: &[String],
    ) -> Result<(), String> {
        let (sender, incarnation) = (self.sender.clone(), self.incarnation(node));
        let process = Process::spawn(program, arguments, move |output| {
            // The receiver is gone once the cluster has been dropped.
            let _ = sender.send(NodeOutput { node, incarnation, output });
        });
        let process = process.map_err(|error| format!("cannot start {node}: {error}"))?;
        self.running.insert(node, process);
        Ok(())
    }

    /// Writes a line to a node's standard input, if the node is running.
    pub fn write(&mut self, node: NodeId, line: Vec<u8>) {
        if let Some(process) = self.running.get_mut(&node) {
            process.write(line);
        }
    }

    /// Pauses or resumes a node, if it is running.
    pub fn pause(&self, node: NodeId, pause: bool) {
        if let Some(process) = self.running.get(&node) {
            process.pause(pause);
        }
    }

    /// Asks a node to stop, if it is running.
    pub fn terminate(&self, node: NodeId) {
        if let Some(process) = self.running.get(&node) {
            process.terminate();
        }
    }

    /// Kills a node and waits until it has exited. Returns false if it was not running.
    pub fn kill(&mut self, node: NodeId) -> bool {
        let Some(process) = self.running.remove(&node) else { return false };
        self.incarnations[node.index()] += 1;
        process.kill();
        true
    }

    /// Makes all nodes exit by themselves, and waits for them.
    pub fn stop(&mut self) {
        self.running.clear();
    }

    /// Returns the next output of any node, or `None` if there is none in time. The exit of a node
    /// that was killed is not reported, but lines that it had printed before are.
    pub fn receive(&mut self, timeout: Duration) -> Option<NodeOutput> {
        let deadline = Instant::now().checked_add(timeout);
        loop {
            let left = deadline.map_or(timeout, |at| at.saturating_duration_since(Instant::now()));
            let received = self.outputs.recv_timeout(left).ok()?;
            let NodeOutput { node, incarnation, output } = &received;
            if !matches!(output, Output::Exited(_)) {
                return Some(received);
            }
            if *incarnation == self.incarnation(*node) {
                self.incarnations[node.index()] += 1;
                self.running.remove(node);
                return Some(received);
            }
        }
    }
}
