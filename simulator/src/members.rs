//! The nodes of a plan: removing one, and checking that the plan names only nodes that exist.

use std::cmp::Ordering;

use crate::Failures;
use crate::timed::Fault;
use model::{NodeId, NodeSet};

use crate::plan::Plan;
use crate::schedule::ScheduledFault;

impl Plan {
    /// Returns the plan without one of its nodes; the numbers of all later nodes decrease by one.
    pub(crate) fn without(&self, removed: NodeId) -> Plan {
        let renamed = |node: NodeId| match node.cmp(&removed) {
            Ordering::Less => Some(node),
            Ordering::Equal => None,
            Ordering::Greater => Some(NodeId(node.0 - 1)),
        };
        let mut plan = self.clone();
        plan.nodes -= 1;
        plan.core = self.core.iter().filter_map(renamed).collect();
        plan.byzantine = self.byzantine.iter().filter_map(renamed).collect();
        let all = NodeSet::first(plan.nodes);
        if !all.has_majority(plan.core) {
            plan.core = all;
        }
        for operation in &mut plan.operations {
            let node = NodeId(operation.client % self.nodes as u16);
            operation.client = renamed(node).unwrap_or(NodeId(0)).0;
        }
        plan.faults =
            self.faults.iter().filter_map(|scheduled| scheduled.renamed(renamed)).collect();
        for node in plan.damaged().iter() {
            plan.core.remove(node);
        }
        plan
    }

    /// Returns the nodes whose logs the plan damages.
    pub(crate) fn damaged(&self) -> NodeSet {
        self.affected(|fault| match fault {
            Fault::DamageLog { node, .. } => Some(*node),
            _ => None,
        })
    }

    /// Returns the nodes that the selected faults affect.
    fn affected(&self, select: impl Fn(&Fault) -> Option<NodeId>) -> NodeSet {
        self.faults.iter().filter_map(|scheduled| select(&scheduled.fault)).collect()
    }

    /// Returns whether the plan stays within these failures: at most as many nodes fail as may
    /// fail, and the core is large enough.
    pub(crate) fn is_possible_under(&self, failures: &Failures) -> bool {
        let crashed = self.affected(|fault| match fault {
            Fault::Crash { node, .. } => Some(*node),
            _ => None,
        });
        let failed = self.affected(|fault| match fault {
            Fault::Crash { node, .. }
            | Fault::LoseFrames { node, .. }
            | Fault::DamageLog { node, .. }
            | Fault::RepairableDamage { node, .. }
            | Fault::Omission { node, .. } => Some(*node),
            _ => None,
        });
        // Without recovery, a crashed node cannot be up again when faults heal.
        let is_up = failures.recovery || self.core.intersection(crashed).is_empty();
        let has_core = self.settle == 0 || self.core.len() >= failures.core && is_up;
        failed.len() <= failures.crashes && self.byzantine.len() <= failures.byzantine && has_core
    }

    /// Checks whether a plan from outside, such as a file, can be performed.
    ///
    /// # Errors
    /// Returns the contradiction in the plan.
    pub fn check(&self) -> Result<(), String> {
        if self.nodes == 0 || self.nodes > NodeSet::CAPACITY {
            return Err(format!("A plan for {} nodes cannot be performed.", self.nodes));
        }
        let all = NodeSet::first(self.nodes);
        if self.core.intersection(all) != self.core || self.core.is_empty() {
            return Err(format!(
                "The core {} must name some of the plan's nodes and no others.",
                self.core
            ));
        }
        let is_sorted = self.faults.is_sorted_by_key(|scheduled| scheduled.at)
            && self.operations.is_sorted_by_key(|operation| operation.at);
        if !is_sorted {
            return Err("Faults and operations must be in the order of their times.".to_string());
        }
        let damaged = self.damaged().intersection(self.core);
        if !damaged.is_empty() {
            return Err(format!(
                "The logs of {damaged} are damaged, so these nodes cannot be in the core."
            ));
        }
        match self.faults.iter().find(|scheduled| !scheduled.names_only(all)) {
            Some(scheduled) => {
                Err(format!("`{}` names a node that does not exist, or no node.", scheduled.fault))
            }
            None => Ok(()),
        }
    }
}

impl ScheduledFault {
    /// Returns whether the fault names only these nodes, and no side of it is empty.
    fn names_only(&self, all: NodeSet) -> bool {
        self.renamed(|node| all.contains(node).then_some(node)).as_ref() == Some(self)
    }

    /// Returns the fault after `leader` has changed places with the node that the fault names. If
    /// it names two sets, that is the first node of the smaller set.
    pub(crate) fn aimed_at(&self, leader: NodeId) -> Fault {
        let Some(target) = self.target() else {
            return self.fault.clone();
        };
        let swap = |node: NodeId| match node {
            _ if node == leader => target,
            _ if node == target => leader,
            _ => node,
        };
        let swapped = self.renamed(|node| Some(swap(node)));
        swapped.expect("Every node has another name.").fault
    }

    fn target(&self) -> Option<NodeId> {
        match &self.fault {
            Fault::Crash { node, .. }
            | Fault::DamageLog { node, .. }
            | Fault::RepairableDamage { node, .. }
            | Fault::LoseFrames { node, .. }
            | Fault::Pause { node, .. }
            | Fault::StallDisk { node, .. }
            | Fault::Omission { node, .. }
            | Fault::ClockForward { node, .. }
            | Fault::ClockBack { node, .. }
            | Fault::ClockRate { node, .. } => Some(*node),
            Fault::Partition { from, to, .. }
            | Fault::Block { from, to, .. }
            | Fault::Hold { from, to, .. } => {
                let smaller = if from.len() <= to.len() { from } else { to };
                smaller.iter().next()
            }
            Fault::PacketFaults { .. } => None,
        }
    }

    /// Returns the part of a fault that affects the nodes for which `rename` returns a name, if
    /// any.
    fn renamed(&self, rename: impl Fn(NodeId) -> Option<NodeId>) -> Option<ScheduledFault> {
        let mut scheduled = self.clone();
        match &mut scheduled.fault {
            Fault::Crash { node, .. }
            | Fault::DamageLog { node, .. }
            | Fault::RepairableDamage { node, .. }
            | Fault::LoseFrames { node, .. }
            | Fault::Pause { node, .. }
            | Fault::StallDisk { node, .. }
            | Fault::Omission { node, .. }
            | Fault::ClockForward { node, .. }
            | Fault::ClockBack { node, .. }
            | Fault::ClockRate { node, .. } => *node = rename(*node)?,
            Fault::Partition { from, to, .. }
            | Fault::Block { from, to, .. }
            | Fault::Hold { from, to, .. } => {
                for side in [from, to] {
                    *side = side.iter().filter_map(&rename).collect();
                    if side.is_empty() {
                        return None;
                    }
                }
            }
            Fault::PacketFaults { .. } => {}
        }
        Some(scheduled)
    }
}

#[cfg(test)]
mod tests {
    use crate::timed::Fault;
    use crate::{Faults, SystemModel};
    use model::{NodeId, NodeSet};

    use crate::plan::Plan;
    use crate::schedule::{Scale, ScheduledFault};

    /// A plan stays within the failures of the model that it was drawn for, and some plans use them
    /// fully: a model that tolerates less does not tolerate those plans.
    #[test]
    fn a_drawn_plan_is_possible_under_its_model() {
        let byzantine = SystemModel { faults: Faults::Byzantine, ..SystemModel::crash_stop(5, 2) };
        for model in [SystemModel::crash_stop(5, 2), SystemModel::consensus(5), byzantine] {
            let smaller = SystemModel { most: 1, core: 4, ..model }.failures();
            let mut exceeding = 0;
            for seed in 0..100 {
                let plan = Plan::draw(seed, 5, &model.failures(), &Scale::default());
                assert!(plan.is_possible_under(&model.failures()), "seed {seed} of {model}");
                exceeding += u32::from(!plan.is_possible_under(&smaller));
            }
            assert!(exceeding > 10, "only {exceeding} plans exceed a smaller {model}");
        }
    }

    /// A fault that is aimed at the leader has the leader in the place of the node that it names,
    /// and that node in the place of the leader.
    #[test]
    fn an_aimed_fault_affects_the_leader() {
        let set = |nodes: &[u16]| nodes.iter().map(|&node| NodeId(node)).collect::<NodeSet>();
        let aimed = |fault| ScheduledFault { at: 0, fault, at_leader: true }.aimed_at(NodeId(2));
        let pause = |node| Fault::Pause { node: NodeId(node), span: 1 };
        assert_eq!(aimed(pause(0)), pause(2));
        let isolate = |from, to| Fault::Partition { from, to, both: true, span: 1 };
        assert_eq!(aimed(isolate(set(&[0]), set(&[1, 2, 3]))), isolate(set(&[2]), set(&[0, 1, 3])));
    }

    /// In a model without recovery, a node that crashed is not in the core after healing.
    #[test]
    fn without_recovery_no_node_restarts() {
        let model = SystemModel::crash_stop(5, 2);
        let is_crash = |scheduled: &ScheduledFault| matches!(scheduled.fault, Fault::Crash { .. });
        let plans = (0..100).map(|seed| Plan::draw(seed, 5, &model.failures(), &Scale::default()));
        let crashing = plans.into_iter().find(|plan| plan.faults.iter().any(is_crash));
        let mut plan = crashing.expect("some plan has a crash");
        plan.core = NodeSet::first(5);
        assert!(!plan.is_possible_under(&model.failures()), "{}", plan.core);
        assert!(
            plan.is_possible_under(&SystemModel::consensus(5).failures()),
            "with recovery, the node may restart"
        );
        plan.settle = 0;
        assert!(
            plan.is_possible_under(&model.failures()),
            "without a settling phase, the core need not be up"
        );
    }
}
