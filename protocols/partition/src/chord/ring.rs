//! The places of nodes and keys on a ring.

use alloc::vec::Vec;

use model::{Fingerprint, NodeId};
use serde::{Deserialize, Serialize};

/// A ring of places, and the nodes on it.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Ring {
    /// m: places are numbers of this many bits.
    pub bits: u32,
    /// The places of the first nodes. Those of all others are hashes of their numbers.
    pub places: Vec<u64>,
}

impl Ring {
    /// Returns the place of a node.
    pub fn place(&self, node: NodeId) -> u64 {
        let hash = || Fingerprint::of(&u64::from(node.0));
        self.places.get(node.index()).copied().unwrap_or_else(hash) & self.mask()
    }

    pub(super) fn mask(&self) -> u64 {
        u64::MAX >> (64 - self.bits.clamp(1, 64))
    }

    /// Returns how far it is clockwise from one place to another.
    pub(super) fn distance(&self, from: u64, to: u64) -> u64 {
        to.wrapping_sub(from) & self.mask()
    }

    /// Returns whether a place is after `start` and not after `end`. If both are the same, all
    /// places are.
    pub(super) fn is_between(&self, place: u64, start: u64, end: u64) -> bool {
        let length = self.distance(start, end).wrapping_sub(1) & self.mask();
        (self.distance(start, place).wrapping_sub(1) & self.mask()) <= length
    }
}
