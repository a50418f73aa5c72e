//! The preference list of each partition (DeCandia and others, sections 4.2 and 4.3).
//!
//! Each member has points on the ring in proportion to its weight. A partition prefers the members
//! in the order in which their points follow its start. The first N are its *primaries*; a member
//! is passed over if its rack has a primary already and another rack has none. A new member only
//! inserts itself into the lists, so it takes about 1/n of the replicas, and nothing else moves.

use alloc::vec::Vec;
use core::hash::{Hash, Hasher};

use model::{Fingerprint, NodeId};
use protocols_partition::placement::ring_point;

use crate::key::{Layout, Partition};
use crate::roster::Roster;

/// The points of a member for each unit of weight. With more, shares would depend mostly on the
/// number of partitions.
const POINTS: u32 = 256;

/// Where the keys are, as a function of a roster.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Ring {
    /// For each partition, all active members in the order of preference.
    lists: Vec<Vec<NodeId>>,
    replicas: usize,
    view: u64,
}

impl Ring {
    /// Returns the ring of these members.
    pub fn new(roster: &Roster, layout: Layout) -> Ring {
        let mut points = Vec::new();
        for (node, it) in roster.active() {
            let count = POINTS.min(layout.partitions().len() as u32) * u32::from(it.weight.max(1));
            points.extend((0..count).map(|number| (ring_point(node, number), node, &it.rack[..])));
        }
        points.sort_unstable();
        let members = roster.active().count();
        let wanted = roster.active().map(|(_, it)| usize::from(it.replicas.max(1))).max();
        let replicas = wanted.unwrap_or(0).min(members);
        let list = |partition| {
            let (before, after) =
                points.split_at(points.partition_point(|it| it.0 < layout.start(partition)));
            let mut order: Vec<(NodeId, &str)> = Vec::with_capacity(members);
            let mut walk = after.iter().chain(before);
            while order.len() < members
                && let Some(&(_, node, rack)) = walk.next()
            {
                if order.iter().all(|(known, _)| *known != node) {
                    order.push((node, rack));
                }
            }
            across_racks(order, replicas)
        };
        let mut view = Fingerprint::default();
        roster.hash(&mut view);
        Ring { lists: layout.partitions().map(list).collect(), replicas, view: view.finish() }
    }

    /// Returns a hash of the roster. Nodes with the same view agree on all lists.
    pub fn view(&self) -> u64 {
        self.view
    }

    /// Returns N: the number of primaries of each partition.
    pub fn replicas(&self) -> usize {
        self.replicas
    }

    /// Returns the primaries of a partition, and then its fallback nodes.
    pub fn preference(&self, partition: Partition) -> &[NodeId] {
        self.lists.get(usize::from(partition)).map_or(&[], |list| list)
    }

    /// Returns the primaries of a partition.
    pub fn primaries(&self, partition: Partition) -> &[NodeId] {
        self.preference(partition).get(..self.replicas).unwrap_or_default()
    }

    /// Returns whether a node is a primary of a partition.
    pub fn is_primary(&self, node: NodeId, partition: Partition) -> bool {
        self.primaries(partition).contains(&node)
    }
}

/// Moves `primaries` members to the front, so that they are spread evenly over the racks.
fn across_racks(mut order: Vec<(NodeId, &str)>, primaries: usize) -> Vec<NodeId> {
    for chosen in 0..primaries {
        let (front, rest) = order.split_at(chosen);
        let used = |rack: &str| front.iter().filter(|it| !rack.is_empty() && it.1 == rack).count();
        let best = (0..rest.len()).min_by_key(|at| used(rest[*at].1)).unwrap_or(0);
        order[chosen..=chosen + best].rotate_right(1);
    }
    order.into_iter().map(|(node, _)| node).collect()
}
