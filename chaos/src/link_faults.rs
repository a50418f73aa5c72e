//! The state of the links between nodes, as the active faults determine it.

use std::collections::BTreeMap;

use model::{NodeId, NodeSet};
use serde::{Deserialize, Serialize};
use simulator::timed::Fault;

/// What happens to messages on a link, seen from its sender.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub(crate) struct LinkQuality {
    /// All messages are lost.
    pub(crate) is_partitioned: bool,
    /// Messages wait until the link is no longer blocked.
    pub(crate) is_blocked: bool,
    /// The share of messages that are lost, in millionths.
    pub(crate) loss_ppm: u32,
    /// The share of messages that are duplicated, in millionths.
    pub(crate) duplicate_ppm: u32,
}

/// The link faults that are active now. Faults may overlap, so they are counted.
#[derive(Clone, Debug)]
pub struct LinkFaults {
    nodes: usize,
    partitions: BTreeMap<(NodeId, NodeId), u32>,
    blocked: BTreeMap<(NodeId, NodeId), u32>,
    /// For each node: how much is lost of what it sends and of what it should receive.
    omissions: BTreeMap<NodeId, (u32, u32)>,
    loss_ppm: u32,
    duplicate_ppm: u32,
}

impl LinkFaults {
    /// Returns the links of this many nodes, without faults.
    pub(crate) fn none(nodes: usize) -> LinkFaults {
        LinkFaults {
            nodes,
            partitions: BTreeMap::new(),
            blocked: BTreeMap::new(),
            omissions: BTreeMap::new(),
            loss_ppm: 0,
            duplicate_ppm: 0,
        }
    }

    /// Returns the links from a node to every node, itself included.
    pub(crate) fn links_from(&self, from: NodeId) -> Vec<LinkQuality> {
        let is_active = |faults: &BTreeMap<(NodeId, NodeId), u32>, to| {
            faults.get(&(from, to)).is_some_and(|&count| count > 0)
        };
        let sent = self.omissions.get(&from).map_or(0, |omission| omission.0);
        let link = |to: NodeId| LinkQuality {
            is_partitioned: is_active(&self.partitions, to),
            is_blocked: is_active(&self.blocked, to),
            loss_ppm: self.loss_ppm
                + sent
                + self.omissions.get(&to).map_or(0, |omission| omission.1),
            duplicate_ppm: self.duplicate_ppm,
        };
        NodeId::first(self.nodes).map(link).collect()
    }

    /// Updates the links when a fault begins or ends. Faults of nodes change nothing.
    pub(crate) fn update(&mut self, fault: &Fault, begins: bool) {
        let update_links =
            |faults: &mut BTreeMap<(NodeId, NodeId), u32>, from: NodeSet, to: NodeSet| {
                for link in from.iter().flat_map(|from| to.iter().map(move |to| (from, to))) {
                    let active = faults.entry(link).or_default();
                    *active = if begins { *active + 1 } else { active.saturating_sub(1) };
                }
            };
        let update_rate = |rate: &mut u32, by: u32| {
            *rate = if begins { *rate + by } else { rate.saturating_sub(by) };
        };
        match *fault {
            Fault::Partition { from, to, both, .. } => {
                update_links(&mut self.partitions, from, to);
                if both {
                    update_links(&mut self.partitions, to, from);
                }
            }
            Fault::Block { from, to, .. } => update_links(&mut self.blocked, from, to),
            Fault::PacketFaults { loss_ppm, duplicate_ppm, .. } => {
                update_rate(&mut self.loss_ppm, loss_ppm);
                update_rate(&mut self.duplicate_ppm, duplicate_ppm);
            }
            Fault::Omission { node, sent_ppm, received_ppm, .. } => {
                let omission = self.omissions.entry(node).or_default();
                update_rate(&mut omission.0, sent_ppm);
                update_rate(&mut omission.1, received_ppm);
            }
            _ => {}
        }
    }
}
