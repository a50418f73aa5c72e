//! Clients in a closed loop: each one waits for a response before its next request.

use std::collections::{BTreeMap, VecDeque};

use model::{NodeId, NodeSet};
use simulator::{Clients, DrawRequest, InterfaceEvent, Operation, Plan, Probes, Workload};

/// One client per node, which makes random requests and waits for the response to each. Every
/// indication of a node is the response to its last request.
#[derive(Clone, Copy, Debug, Default)]
pub struct ClosedLoop;

impl<Request: 'static, Indication> Workload<Request, Indication> for ClosedLoop {
    fn clients<'a>(
        &self,
        plan: &Plan,
        draw: DrawRequest<'a, Request>,
    ) -> Box<dyn Clients<Request, Indication> + 'a> {
        let mut queues: BTreeMap<NodeId, VecDeque<Operation>> = BTreeMap::new();
        for operation in &plan.operations {
            let node = NodeId(operation.client % plan.nodes as u16);
            queues.entry(node).or_default().push_back(*operation);
        }
        let (settle, is_quiet, waiting) = (plan.settle, plan.quiet, NodeSet::EMPTY);
        Box::new(AllClients { draw, settle, is_quiet, queues, waiting, probes: None })
    }
}

/// All clients of one run.
struct AllClients<'a, Request> {
    draw: DrawRequest<'a, Request>,
    settle: u64,
    /// Whether clients make no requests after faults have healed.
    is_quiet: bool,
    /// The operations that each client has not yet begun, earliest first.
    queues: BTreeMap<NodeId, VecDeque<Operation>>,
    /// The nodes whose client waits for a response.
    waiting: NodeSet,
    /// The requests that clients make after faults have healed; `None` before.
    probes: Option<Probes>,
}

impl<Request> AllClients<'_, Request> {
    fn probe(&mut self, now: u64) -> Option<(NodeId, Request)> {
        while let Some((node, count)) = self.probes.as_mut()?.due(now) {
            if !self.waiting.contains(node)
                && let Some(request) = (self.draw)(node, count)
            {
                self.waiting.insert(node);
                return Some((node, request));
            }
        }
        None
    }
}

impl<Request, Indication> Clients<Request, Indication> for AllClients<'_, Request> {
    fn next(&self) -> Option<u64> {
        let free = self.queues.iter().filter(|(node, _)| !self.waiting.contains(**node));
        let operations = free.filter_map(|(_, list)| list.front()).map(|operation| operation.at);
        operations.chain(self.probes.as_ref().map(Probes::next)).min()
    }

    fn act(&mut self, now: u64, up: NodeSet) -> Option<(NodeId, Request)> {
        let nodes: Vec<NodeId> = self.queues.keys().copied().collect();
        for node in nodes.into_iter().filter(|&node| !self.waiting.contains(node)) {
            let queue = self.queues.get_mut(&node).expect("The node is a key of the map.");
            while let Some(operation) = queue.pop_front_if(|next| next.at <= now) {
                // A request at a node that is down is lost.
                if up.contains(node)
                    && let Some(request) = (self.draw)(node, operation.count)
                {
                    self.waiting.insert(node);
                    return Some((node, request));
                }
            }
        }
        self.probe(now)
    }

    fn listens(&self) -> bool {
        true
    }

    fn observe(&mut self, _: u64, event: InterfaceEvent<Request, Indication>) {
        if let InterfaceEvent::Indication(node, _) | InterfaceEvent::Crash(node) = event {
            self.waiting.remove(node);
        }
    }

    fn healed(&mut self, now: u64, core: NodeSet) {
        // The remaining operations of the plan belong to the time of faults.
        self.queues.clear();
        self.probes = (!self.is_quiet).then(|| Probes::new(now, core, self.settle));
    }
}
