//! What a node knows about its database before it has asked any service.

use alloc::string::String;
use core::ops::Range;
use core::time::Duration;

use model::NodeId;

use super::identity::Identity;
use crate::mutant::Mutant;

/// The numbers of nodes that join. They begin again after the last, without those in use.
pub const JOINERS: Range<u64> = 1_000..65_000;

/// The flags and the file of a node.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Setup {
    /// The folder in GFS, and the prefix of all keys.
    pub root: String,
    /// The number of the node's cluster.
    pub cluster: u64,
    /// What the node may do if its cluster has no database.
    pub standing: Standing,
    /// The content of the node's file.
    pub remembered: Option<Identity>,
    /// The number that `--recover` names.
    pub lost: Option<u64>,
    /// The time after which a request has failed, if a response can be lost.
    pub request_timeout: Option<Duration>,
    /// The deliberate bug, in the lab.
    pub mutant: Option<Mutant>,
}

/// What a node may do if its cluster has no database.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Standing {
    /// It creates, recovers or takes over one.
    Founder,
    /// It waits for the founder.
    Member,
    /// It has joined servers that had one, so its flags must be wrong.
    Joiner,
}

impl Setup {
    /// Returns the setup of a node with an empty directory.
    pub fn new(root: &str, cluster: u64, standing: Standing) -> Setup {
        Setup {
            root: root.into(),
            cluster,
            standing,
            remembered: None,
            lost: None,
            request_timeout: None,
            mutant: None,
        }
    }
}

impl Standing {
    /// Returns the standing of a served node.
    pub fn of(node: NodeId) -> Standing {
        match node {
            NodeId(0) => Standing::Founder,
            NodeId(number) if JOINERS.contains(&number.into()) => Standing::Joiner,
            _ => Standing::Member,
        }
    }
}
