//! Clients of mutual exclusion: each one requests to enter, stays inside for a while, and leaves.

use std::collections::BTreeMap;

use exhibit::schedule::Schedule;
use model::{NodeId, NodeSet};
use simulator::timed::MILLIS;
use simulator::{Clients, DrawRequest, InterfaceEvent, Plan, Workload, operation_random};

use crate::{Indication, Request};

/// The longest stay, in nanoseconds of virtual time: longer than most messages take, so that other
/// nodes have to wait, and short enough for dozens of stays while a run settles.
const MAX_STAY: u64 = 50 * MILLIS;

/// One client per node. It requests to enter at the times of the plan, unless it waits or is
/// inside, and leaves after a random time. Once faults have healed, every client of the core tries
/// to enter repeatedly, and each must succeed.
#[derive(Clone, Copy, Debug, Default)]
pub struct MutexClients;

impl Workload<Request, Indication> for MutexClients {
    fn clients<'a>(
        &self,
        plan: &Plan,
        _: DrawRequest<'a, Request>,
    ) -> Box<dyn Clients<Request, Indication> + 'a> {
        Box::new(AllClients {
            seed: plan.seed,
            schedule: Schedule::new(plan),
            active: BTreeMap::new(),
            entered: NodeSet::EMPTY,
        })
    }
}

/// All clients of one run.
struct AllClients {
    seed: u64,
    schedule: Schedule,
    /// The clients that wait or are inside.
    active: BTreeMap<NodeId, Stay>,
    /// The nodes that have entered since faults healed.
    entered: NodeSet,
}

/// The stay of one client.
struct Stay {
    /// Its number, which determines its length.
    count: u64,
    /// The time at which the client leaves; `None` while it waits, and after its request to leave.
    leaves: Option<u64>,
}

impl AllClients {
    fn enter(&mut self, node: NodeId, count: u64) -> Option<(NodeId, Request)> {
        if self.active.contains_key(&node) {
            return None;
        }
        self.active.insert(node, Stay { count, leaves: None });
        Some((node, Request::Enter))
    }

    fn leave(&mut self, now: u64) -> Option<(NodeId, Request)> {
        let is_due = |stay: &Stay| stay.leaves.is_some_and(|at| at <= now);
        let (&node, stay) = self.active.iter_mut().find(|(_, stay)| is_due(stay))?;
        stay.leaves = None;
        Some((node, Request::Leave))
    }
}

impl Clients<Request, Indication> for AllClients {
    fn next(&self) -> Option<u64> {
        let leave = self.active.values().filter_map(|stay| stay.leaves);
        leave.chain(self.schedule.next()).min()
    }

    fn act(&mut self, now: u64, up: NodeSet) -> Option<(NodeId, Request)> {
        if let Some(request) = self.leave(now) {
            return Some(request);
        }
        while let Some((node, count)) = self.schedule.take(now, up) {
            if let Some(request) = self.enter(node, count) {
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
            InterfaceEvent::Indication(node, Indication::Entered) => {
                if let Some(stay) = self.active.get_mut(&node) {
                    let length = operation_random(self.seed, stay.count).below(MAX_STAY);
                    stay.leaves = Some(now + length);
                }
                self.entered.insert(node);
            }
            InterfaceEvent::Indication(node, Indication::Left) => {
                self.active.remove(&node);
                self.schedule.served(now, node);
            }
            InterfaceEvent::Crash(node) => {
                self.active.remove(&node);
            }
            _ => {}
        }
    }

    fn healed(&mut self, now: u64, core: NodeSet) {
        self.entered = NodeSet::EMPTY;
        let idle = core.iter().filter(|node| !self.active.contains_key(node));
        self.schedule.healed(now, core, idle);
    }

    fn settled(&self) -> Result<(), String> {
        match self.schedule.core().iter().find(|&node| !self.entered.contains(node)) {
            None => Ok(()),
            Some(node) => Err(format!("{node} has not entered since faults healed.")),
        }
    }
}
