//! The times at which clients make requests. While there are faults, the plan sets these times.
//! Once faults have healed, clients repeat their requests, because the check of liveness needs
//! requests from that time. In a quiet run, they make no further requests.

use std::collections::{BTreeMap, VecDeque};

use model::{NodeId, NodeSet};
use simulator::{Operation, Plan, Probes};

/// How often each client repeats its request while a run settles, if it is always served at once.
const REPEATS: u64 = 20;

/// The times of one run's requests, one client per node. Times are virtual, in nanoseconds.
pub struct Schedule {
    nodes: usize,
    /// Whether clients make no requests after faults have healed.
    is_quiet: bool,
    operations: VecDeque<Operation>,
    /// The time from the end of one request to the next.
    pause: u64,
    /// The nodes whose clients repeat their requests; none before faults heal.
    core: NodeSet,
    /// The times of these repeated requests.
    repeated: BTreeMap<NodeId, u64>,
    /// The number of the last repeated request.
    count: u64,
}

impl Schedule {
    /// Returns the schedule of a plan.
    pub fn new(plan: &Plan) -> Schedule {
        Schedule {
            nodes: plan.nodes,
            is_quiet: plan.quiet,
            operations: plan.operations.iter().copied().collect(),
            pause: (plan.settle / REPEATS).max(1),
            core: NodeSet::EMPTY,
            repeated: BTreeMap::new(),
            count: Probes::FIRST,
        }
    }

    /// Returns the time of the next request.
    pub fn next(&self) -> Option<u64> {
        let planned = self.operations.front().map(|operation| operation.at);
        planned.into_iter().chain(self.repeated.values().copied()).min()
    }

    /// Returns the node of the next request that is due, and the number of the request, from which
    /// all its random choices are drawn. Skips requests of the plan at nodes that are down.
    pub fn take(&mut self, now: u64, up: NodeSet) -> Option<(NodeId, u64)> {
        while let Some(operation) = self.operations.pop_front_if(|next| next.at <= now) {
            let node = NodeId(operation.client % self.nodes as u16);
            if up.contains(node) {
                return Some((node, operation.count));
            }
        }
        let (&node, _) = self.repeated.iter().find(|(_, at)| **at <= now)?;
        self.repeated.remove(&node);
        self.count += 1;
        Some((node, self.count))
    }

    /// Schedules the next request of a node whose client has been served.
    pub fn served(&mut self, now: u64, node: NodeId) {
        if self.core.contains(node) {
            self.repeated.insert(node, now + self.pause);
        }
    }

    /// Begins the repeated requests once faults have healed, unless the run is quiet. The clients
    /// of `idle` nodes are not being served, so they begin first.
    pub fn healed(&mut self, now: u64, core: NodeSet, idle: impl Iterator<Item = NodeId>) {
        if self.is_quiet {
            return self.operations.clear();
        }
        self.core = core;
        self.repeated = idle.map(|node| (node, now + self.pause)).collect();
    }

    /// Returns the nodes whose clients repeat their requests; none before faults heal, or if the
    /// run is quiet.
    pub fn core(&self) -> NodeSet {
        self.core
    }
}
