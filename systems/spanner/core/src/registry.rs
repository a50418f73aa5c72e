//! The little that the whole cluster agrees on besides its members. No transaction waits for it.

use alloc::vec::Vec;
use core::fmt::{self, Display};

use bytes::Bytes;
use model::NodeId;
use protocols_order::raft::Raft;
use replica::{Machine, Membership, Replicated, ReplicatedCommand};
use serde::{Deserialize, Serialize};
use truetime::Voters;

use crate::names::RangeId;

/// The range that a cluster begins with. It keeps the first keys for ever.
pub const FIRST_RANGE: RangeId = RangeId(1);

/// The numbers of ranges that a node takes at a time.
pub const NUMBERS_AT_ONCE: u64 = 32;

/// A command in the cluster's own log.
pub type Ordered = replica::Command<ReplicatedCommand<RegistryCommand>>;

/// The replica of the cluster's own log below a node.
pub type Member = Membership<Raft<Ordered>, Replicated<Registry>>;

/// The state machine of the cluster's own log. Its reply is a number, and so is its one query,
/// which returns how many numbers of ranges were taken.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Registry {
    /// The first replicas of the first range.
    pub(crate) founders: Vec<NodeId>,
    taken_numbers: u64,
    /// The members whose clocks define the true time.
    pub(crate) clocks: Voters,
    /// The members that hand their replicas over before they are removed.
    pub(crate) draining: Vec<NodeId>,
}

/// A change of the registry.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum RegistryCommand {
    /// Names the founders, unless they are known.
    Found(Vec<NodeId>),
    /// Returns the first of some unused numbers of ranges.
    TakeNumbers,
    /// Adds a member to this version of the clocks, or removes it if it is among them.
    ToggleClock(u64, NodeId),
    /// Begins the removal of a member.
    Drain(NodeId),
}

impl Machine for Registry {
    type Command = RegistryCommand;
    type Query = u64;
    type Reply = u64;
    type Part = Registry;

    fn part(&self, _: &Bytes) -> (Registry, Option<Bytes>) {
        (self.clone(), None)
    }

    fn add_part(&mut self, part: Registry) {
        *self = part;
    }

    fn apply(&mut self, command: RegistryCommand, _: u64) -> u64 {
        match command {
            RegistryCommand::Found(nodes) if self.founders.is_empty() => {
                self.clocks = Voters { version: 1, nodes: nodes.clone() };
                self.founders = nodes;
            }
            RegistryCommand::TakeNumbers => {
                self.taken_numbers += NUMBERS_AT_ONCE;
                return FIRST_RANGE.0 + 1 + self.taken_numbers - NUMBERS_AT_ONCE;
            }
            RegistryCommand::ToggleClock(version, node)
                if version == self.clocks.version && self.clocks.nodes != [node] =>
            {
                self.clocks.version += 1;
                match self.clocks.nodes.iter().position(|voter| *voter == node) {
                    Some(index) => _ = self.clocks.nodes.remove(index),
                    None => self.clocks.nodes.push(node),
                }
            }
            RegistryCommand::Drain(node) if !self.draining.contains(&node) => {
                self.draining.push(node);
            }
            _ => {}
        }
        0
    }

    fn skip_lost_history(&mut self, _: u64) -> Option<&'static str> {
        /// More than the nodes of a cluster can hold. The survivor itself may have such ranges.
        const SKIPPED_RANGES: u64 = 1_000_000;
        self.taken_numbers += SKIPPED_RANGES;
        self.draining.clear();
        Some("sequences may repeat the values of lost rows")
    }

    fn query(&self, _: &u64) -> u64 {
        self.taken_numbers
    }
}

impl Display for Registry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "registry with {}", self.clocks)
    }
}

impl Display for RegistryCommand {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            RegistryCommand::Found(nodes) => write!(f, "found {FIRST_RANGE} on {}", nodes.len()),
            RegistryCommand::TakeNumbers => f.write_str("take numbers of ranges"),
            RegistryCommand::ToggleClock(_, node) => write!(f, "toggle the clock of {node}"),
            RegistryCommand::Drain(node) => write!(f, "drain {node}"),
        }
    }
}
