//! Where the nodes are, and how close the replicas of a range are to each other.
//!
//! Each node publishes its own locality, and nobody stores it. So a locality can be unknown, after
//! a restart.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt::{self, Display};

use model::NodeId;
use serde::{Deserialize, Serialize};

/// The place of a node. Nodes without a region are all in the same one, and likewise for the rest.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Locality {
    /// Its region.
    pub region: String,
    /// Its zone within that region.
    pub zone: String,
    /// Its machine.
    pub host: String,
    /// Whether leaders should be here. Each node says that only of itself, so two nodes with
    /// different settings do not hand a range back and forth.
    pub is_preferred: bool,
}

/// The last locality of each member, this one included.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Localities(pub BTreeMap<NodeId, Locality>);

/// How little a node adds to the other replicas of a range. The lesser of two is the better.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Crowding {
    /// Whether it is anything but the only one in the preferred region.
    is_dispensable: bool,
    /// The others that fail together with it.
    in_region: usize,
    in_zone: usize,
    on_host: usize,
}

impl Localities {
    /// Returns whether the locality of a node is known.
    pub fn knows(&self, node: NodeId) -> bool {
        self.0.contains_key(&node)
    }

    /// Returns whether a node is known to be in the preferred region.
    pub fn is_preferred(&self, node: NodeId) -> bool {
        self.0.get(&node).is_some_and(|locality| locality.is_preferred)
    }

    /// Returns whether two nodes share their region, if that is known.
    pub fn share_region(&self, one: NodeId, other: NodeId) -> Option<bool> {
        Some(self.0.get(&one)?.region == self.0.get(&other)?.region)
    }

    /// Returns the members of each region, or nothing if all known ones share one.
    pub fn regions(&self) -> impl Iterator<Item = Vec<NodeId>> {
        let mut regions = BTreeMap::<&str, Vec<NodeId>>::new();
        for (node, locality) in &self.0 {
            regions.entry(&locality.region).or_default().push(*node);
        }
        if regions.len() == 1 {
            regions.clear();
        }
        regions.into_values()
    }

    /// Returns the crowding of a node beside others. An unknown node counts as close to all.
    pub fn crowding(&self, node: NodeId, others: impl Iterator<Item = NodeId>) -> Crowding {
        let is_dispensable = !self.is_preferred(node);
        let mut crowding = Crowding { is_dispensable, in_region: 0, in_zone: 0, on_host: 0 };
        for other in others {
            let pair = self.0.get(&node).zip(self.0.get(&other));
            let shares_region = pair.is_none_or(|(own, its)| own.region == its.region);
            let shares_zone = shares_region && pair.is_none_or(|(own, its)| own.zone == its.zone);
            let shares_host = shares_zone && pair.is_none_or(|(own, its)| own.host == its.host);
            crowding.is_dispensable |= self.is_preferred(other);
            crowding.in_region += usize::from(shares_region);
            crowding.in_zone += usize::from(shares_zone);
            crowding.on_host += usize::from(shares_host);
        }
        crowding
    }
}

impl Display for Locality {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut separator = "";
        for name in [&self.region, &self.zone, &self.host] {
            if !name.is_empty() {
                write!(f, "{separator}{name}")?;
                separator = "/";
            }
        }
        Ok(())
    }
}
