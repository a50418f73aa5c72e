//! Clients of deadlock detection. Each client occasionally waits for other nodes, and grants their
//! requests when it can.

use std::collections::BTreeMap;

use exhibit::schedule::Schedule;
use model::{NodeId, NodeSet};
use simulator::timed::MILLIS;
use simulator::{Clients, DrawRequest, InterfaceEvent, Plan, Workload, operation_random};

use crate::{Indication, Request};

/// The longest time before a client starts a detection or grants a request, in nanoseconds of
/// virtual time: about as long as messages take, so that either can come first.
const MAX_DELAY: u64 = 50 * MILLIS;

/// One client per node. At the times of the plan, it waits for one or two other nodes, unless it is
/// already blocked, and starts one detection after a random time. The client that completes a cycle
/// starts a detection, so every cycle is detected. An active client grants the requests of others
/// after a random time. Once faults have healed, every client of the core continues in this way.
#[derive(Clone, Copy, Debug, Default)]
pub struct DeadlockClients;

impl Workload<Request, Indication> for DeadlockClients {
    fn clients<'a>(
        &self,
        plan: &Plan,
        _: DrawRequest<'a, Request>,
    ) -> Box<dyn Clients<Request, Indication> + 'a> {
        Box::new(AllClients {
            seed: plan.seed,
            nodes: plan.nodes,
            schedule: Schedule::new(plan),
            blocked: BTreeMap::new(),
            requesters: BTreeMap::new(),
            planned: BTreeMap::new(),
        })
    }
}

/// All clients of one run.
struct AllClients {
    seed: u64,
    nodes: usize,
    schedule: Schedule,
    /// The blocked nodes, each with the number of its request, from which random choices are drawn.
    blocked: BTreeMap<NodeId, u64>,
    /// For each node, the nodes whose requests it has yet to grant.
    requesters: BTreeMap<NodeId, NodeSet>,
    /// The requests to detect and to grant, by time and node.
    planned: BTreeMap<(u64, NodeId), Vec<Request>>,
}

impl AllClients {
    /// Blocks a node on one or two others, and plans its detection.
    fn block(&mut self, now: u64, node: NodeId, count: u64) -> Option<(NodeId, Request)> {
        if self.nodes == 1 || self.blocked.contains_key(&node) {
            return None;
        }
        self.blocked.insert(node, count);
        let mut random = operation_random(self.seed, count);
        let mut other = || {
            let distance = 1 + random.below(self.nodes as u64 - 1);
            NodeId(((u64::from(node.0) + distance) % self.nodes as u64) as u16)
        };
        let (first, second) = (other(), other());
        let others = if random.chance(1, 2) { vec![first] } else { vec![first, second] };
        let at = now + random.below(MAX_DELAY);
        self.planned.entry((at, node)).or_default().push(Request::Detect);
        Some((node, Request::Block(others.into_iter().collect())))
    }

    /// Plans the grants of a node, each after a time of its own.
    fn plan_grants(&mut self, now: u64, node: NodeId, requesters: NodeSet) {
        for requester in requesters.iter() {
            let count = self.blocked.get(&requester).copied().unwrap_or(0);
            let draw = count ^ u64::from(node.0) << 48;
            let at = now + operation_random(self.seed, draw).below(MAX_DELAY);
            self.planned.entry((at, node)).or_default().push(Request::Grant(requester));
        }
    }

    /// Returns the next planned request that is due. A blocked node ignores a request to grant; its
    /// grants are planned again once it is active.
    fn take_planned(&mut self, now: u64) -> Option<(NodeId, Request)> {
        loop {
            let mut due = self.planned.first_entry().filter(|entry| entry.key().0 <= now)?;
            let (_, node) = *due.key();
            if let Some(request) = due.get_mut().pop() {
                return Some((node, request));
            }
            due.remove();
        }
    }

    fn take_indication(&mut self, now: u64, node: NodeId, indication: Indication) {
        match indication {
            Indication::Asked(requester) => {
                self.requesters.entry(node).or_default().insert(requester);
                if !self.blocked.contains_key(&node) {
                    self.plan_grants(now, node, NodeSet::from_iter([requester]));
                }
            }
            Indication::Granted(requester) => {
                self.requesters.entry(node).or_default().remove(requester);
            }
            Indication::Active => {
                self.blocked.remove(&node);
                let requesters = self.requesters.get(&node).copied().unwrap_or(NodeSet::EMPTY);
                self.plan_grants(now, node, requesters);
                self.schedule.served(now, node);
            }
            Indication::Blocked(_) | Indication::Deadlock => {}
        }
    }
}

impl Clients<Request, Indication> for AllClients {
    fn next(&self) -> Option<u64> {
        let planned = self.planned.keys().next().map(|(at, _)| *at);
        planned.into_iter().chain(self.schedule.next()).min()
    }

    fn act(&mut self, now: u64, up: NodeSet) -> Option<(NodeId, Request)> {
        if let Some(request) = self.take_planned(now) {
            return Some(request);
        }
        while let Some((node, count)) = self.schedule.take(now, up) {
            if let Some(request) = self.block(now, node, count) {
                return Some(request);
            }
        }
        None
    }

    fn listens(&self) -> bool {
        true
    }

    fn observe(&mut self, now: u64, event: InterfaceEvent<Request, Indication>) {
        match event {
            InterfaceEvent::Indication(node, indication) => {
                self.take_indication(now, node, indication);
            }
            InterfaceEvent::Crash(node) => {
                self.blocked.remove(&node);
                self.requesters.remove(&node);
            }
            _ => {}
        }
    }

    fn healed(&mut self, now: u64, core: NodeSet) {
        self.schedule.healed(now, core, core.iter());
    }
}
