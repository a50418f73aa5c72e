//! What a founder remembers of its own identity and of the others'; see `introduction.rs`.

use alloc::collections::BTreeMap;
use core::fmt::{self, Display};

use model::{NodeId, NodeSet};
use serde::{Deserialize, Serialize};

/// What a node remembers of the introductions.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Introductions {
    /// This node's random identity, or 0 before its first start.
    pub(super) identity: u64,
    /// The identities of the founders that this node has met.
    pub(super) met: BTreeMap<NodeId, u64>,
    /// Whether all founders have welcomed this node.
    pub(super) is_welcome: bool,
}

impl Introductions {
    /// Returns the introductions of founders that have taken part without any. All have the same
    /// identity, which no node draws, so they refuse a founder that loses its data.
    pub fn of_running_cluster(founders: NodeSet) -> Introductions {
        let met = founders.iter().map(|founder| (founder, 1)).collect();
        Introductions { identity: 1, met, is_welcome: true }
    }

    /// Returns whether this node has not met another one, or knows it by its identity.
    pub(super) fn agrees_with(&self, other: &Introductions, node: NodeId) -> bool {
        self.met.get(&node).is_none_or(|known| *known == other.identity)
    }
}

/// The progress of a node's own introduction, which a restart repeats.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct Introducing {
    /// The nodes that found the cluster; none if this node joins a running one.
    pub founders: NodeSet,
    /// The founders that have welcomed this node.
    pub(super) welcomed_by: NodeSet,
    /// Whether a founder has refused this node.
    pub(super) is_refused: bool,
}

impl Introducing {
    pub fn new(founders: NodeSet) -> Introducing {
        Introducing { founders, welcomed_by: NodeSet::EMPTY, is_refused: false }
    }
}

impl Display for Introductions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let state = if self.is_welcome { "welcome" } else { "not yet welcome" };
        write!(f, "identity {:x}, {state}, has met {} founders", self.identity, self.met.len())
    }
}
