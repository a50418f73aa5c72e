//! The failures that may occur in a system model.

use model::NodeSet;

/// The failures that a protocol tolerates. A simulation stays within them: a protocol that assumes
/// reliable links does not fail because of a lost message.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Failures {
    /// The maximum number of nodes that are down at the same time before faults heal.
    pub crashes: usize,
    /// Whether a crashed node may recover, with what is on its disk.
    pub recovery: bool,
    /// Whether a disk may lose data that it had reported as durable.
    pub amnesia: bool,
    /// Whether recovery trusts the page cache after a failed sync, instead of rewriting its frames.
    pub trusts_page_cache: bool,
    /// Whether a node may lose its whole disk. It then stays out for good.
    pub wipes: bool,
    /// The number of nodes that must be up and connected to each other for liveness.
    pub core: usize,
    /// Whether messages may be lost, by chance or in a partition. A crash loses the messages in
    /// flight to the node in any case.
    pub loss: bool,
    /// Whether faulty nodes may lose some of the messages that they send or receive.
    pub omission: bool,
    /// The maximum number of Byzantine nodes.
    pub byzantine: usize,
    /// Whether a message may arrive with the contents of another.
    pub corruption: bool,
    /// Whether messages may be duplicated.
    pub duplication: bool,
    /// Whether messages between the same two nodes may be reordered.
    pub reordering: bool,
    /// Whether nodes, disks and links may be slow without bound.
    pub asynchrony: bool,
    /// Whether clocks may drift.
    pub drift: bool,
    /// Whether clocks may jump.
    pub jumps: bool,
}

impl Failures {
    /// Returns the failures that consensus among `nodes` nodes with disks tolerates: all nodes may
    /// crash and recover, links may misbehave in every way but corruption, and a majority is enough
    /// for progress.
    pub fn all(nodes: usize) -> Failures {
        Failures {
            crashes: nodes,
            recovery: true,
            amnesia: false,
            trusts_page_cache: false,
            wipes: false,
            core: NodeSet::first(nodes).majority(),
            omission: false,
            byzantine: 0,
            corruption: false,
            loss: true,
            duplication: true,
            reordering: true,
            asynchrony: true,
            drift: true,
            jumps: true,
        }
    }

    /// Returns no failures: nodes and links are perfect, except for short delays.
    pub fn none(nodes: usize) -> Failures {
        Failures {
            crashes: 0,
            recovery: false,
            amnesia: false,
            trusts_page_cache: false,
            wipes: false,
            core: nodes,
            omission: false,
            byzantine: 0,
            corruption: false,
            loss: false,
            duplication: false,
            reordering: false,
            asynchrony: false,
            drift: false,
            jumps: false,
        }
    }

    /// Returns whether a node's log may be damaged. Such a node stays down for good, like one that
    /// crashed and never recovered, so there must be nodes that progress does not need.
    pub fn may_damage_log(&self) -> bool {
        self.recovery && self.core < self.crashes
    }
}
