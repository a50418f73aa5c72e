//! One thread's cache of the results of an [`ErasedProtocol`](super::erased::ErasedProtocol).

use std::collections::HashMap;
use std::hash::BuildHasherDefault;
use std::sync::Arc;

use model::{Fingerprint, NodeId, NodeSet};

use super::computation::{MonitorStep, Renamed};
use super::enabled::EnabledSteps;
use super::erased::{Known, NodeFacts, Outcome};
use super::state::Channel;
use super::timers::TimeStep;
use super::transition::Action;
use crate::system::Violation;

/// A map whose hashes are the same in every run.
pub type Map<K, V> = HashMap<K, V, BuildHasherDefault<Fingerprint>>;

/// The results that one thread keeps, so that it need not lock the shared tables.
#[derive(Default)]
pub struct Cache {
    pub known: Known,
    /// The outcomes of actions, by the number of the node and the code of the action.
    pub outcomes: Map<(u32, u32), Arc<[Outcome]>>,
    pub no_ops: NoOps,
    pub monitor_steps: Map<MonitorStep, Result<u32, Violation>>,
    pub time_steps: Map<(u32, TimeStep), u32>,
    pub renamed: Map<Renamed, u32>,
    /// For each combination of processes without a violation, whether it is within the bounds.
    /// It is only a flag, because room for a violation's text would cost memory for each state.
    pub checked: Map<Box<[u32]>, bool>,
    /// The pending obligation of a monitor if only these nodes are up from now on.
    pub obligations: Map<(u32, NodeSet), Option<Arc<str>>>,
    /// The messages that Byzantine nodes may forge, with their receivers, once they were looked up.
    pub forgeries: Option<Arc<[(NodeId, u32)]>>,
    /// Reused for the state that is being built.
    pub state: Vec<u32>,
    /// Reused for the combination of processes that is being checked.
    pub processes: Vec<u32>,
    pub enabled: EnabledSteps,
    /// Whether liveness is checked. Requests that change nothing but the monitor's obligations then
    /// matter.
    pub checks_liveness: bool,
    /// The coverage marks that were reached, a bit each.
    pub marks: u64,
    /// How many messages were dropped because the maximum number of copies was in flight.
    pub dropped: u64,
}

impl Cache {
    /// Returns the facts about a node, by its number.
    pub fn facts(&self, node: u32) -> NodeFacts {
        self.known.nodes[node as usize]
    }

    /// Returns the sender and the receiver of a message, by its number.
    pub fn channel(&self, message: u32) -> Channel {
        self.known.channels[message as usize]
    }

    /// Returns the size of the cache in bytes, for a protocol with this many nodes.
    pub fn bytes(&self, nodes: usize) -> usize {
        let outcome = size_of::<(u32, u32)>() + 2 * size_of::<Outcome>();
        let monitor_step = size_of::<(MonitorStep, Result<u32, Violation>)>();
        let checked = size_of::<(Box<[u32]>, bool)>() + 4 * nodes + 16;
        self.known.nodes.capacity() * size_of::<NodeFacts>()
            + self.no_ops.bytes()
            + self.known.channels.capacity() * size_of::<Channel>()
            + self.outcomes.capacity() * outcome
            + self.monitor_steps.capacity() * monitor_step
            + self.checked.capacity() * checked
            + self.obligations.capacity() * size_of::<((u32, NodeSet), Option<Arc<str>>)>()
            + self.time_steps.capacity() * size_of::<((u32, TimeStep), u32)>()
            + self.renamed.capacity() * size_of::<(Renamed, u32)>()
    }
}

/// Actions that are known to have no effect on a node: most messages that stay in flight forever,
/// and every flush of an idle node. Each has one slot and evicts what is there, so an action that
/// is not found may still be a no-op.
pub struct NoOps {
    /// The number of a node above the code of an action; [`NoOps::FREE`] in a free slot.
    slots: Box<[u64]>,
    /// How many were evicted since the number of slots last changed.
    evicted: usize,
}

impl Default for NoOps {
    fn default() -> Self {
        NoOps { slots: vec![NoOps::FREE; NoOps::MIN_SLOTS].into(), evicted: 0 }
    }
}

impl NoOps {
    /// The initial number of slots, for small systems: 4 KiB.
    const MIN_SLOTS: usize = 1 << 9;
    /// At eight bytes each, these fill half of a second-level cache of 512 KiB.
    const MAX_SLOTS: usize = 1 << 15;
    /// The code of losing a message, which is no action of a node and so is never kept here.
    const FREE: u64 = u64::MAX;

    /// Returns whether an action is known to have no effect on the node of this number.
    pub fn contains(&self, node: u32, action: Action) -> bool {
        let key = NoOps::key(node, action);
        self.slots[self.slot(key)] == key
    }

    pub fn insert(&mut self, node: u32, action: Action) {
        let key = NoOps::key(node, action);
        let slot = self.slot(key);
        self.evicted += usize::from(![NoOps::FREE, key].contains(&self.slots[slot]));
        self.slots[slot] = key;
        if self.evicted > self.slots.len() / 4 && self.slots.len() < NoOps::MAX_SLOTS {
            self.grow();
        }
    }

    /// Doubles the number of slots. No two entries then share a slot, since none did before.
    fn grow(&mut self) {
        let wider = vec![NoOps::FREE; 2 * self.slots.len()];
        let old = std::mem::replace(&mut self.slots, wider.into());
        self.evicted = 0;
        for key in old.into_iter().filter(|key| *key != NoOps::FREE) {
            self.slots[self.slot(key)] = key;
        }
    }

    fn bytes(&self) -> usize {
        size_of_val(&*self.slots)
    }

    fn key(node: u32, action: Action) -> u64 {
        u64::from(node) << 32 | u64::from(action.code())
    }

    fn slot(&self, key: u64) -> usize {
        // The upper bits of a product by 2^64 divided by the golden ratio depend on all of the key.
        let mixed = key.wrapping_mul(0x9e37_79b9_7f4a_7c15);
        (mixed >> (u64::BITS - self.slots.len().ilog2())) as usize
    }
}
