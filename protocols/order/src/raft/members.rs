//! The members of a cluster, and what a quorum of them is (Raft §6).

use core::fmt::{self, Display};
use core::iter;

use model::{NodeId, NodeSet};
use serde::{Deserialize, Serialize};

/// The members of a cluster. An entry of the log changes them, and takes effect as soon as it is in
/// the log, committed or not (Raft §6).
///
/// While the voters change, the old ones and the new ones must agree separately on every election
/// and every commit (joint consensus). No majority of one configuration can therefore decide
/// without the other.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Members {
    /// The nodes that vote and whose copies count.
    pub voters: NodeSet,
    /// The voters of the old configuration while the voters change; otherwise empty.
    pub outgoing: NodeSet,
    /// The nodes that only receive the log.
    pub learners: NodeSet,
}

impl Members {
    /// Returns a configuration of voters only.
    pub fn voting(voters: NodeSet) -> Members {
        Members { voters, ..Members::default() }
    }

    /// Returns all members.
    pub fn all(self) -> NodeSet {
        self.voters.union(self.outgoing).union(self.learners)
    }

    /// Returns whether the voters are changing.
    pub fn is_joint(self) -> bool {
        !self.outgoing.is_empty()
    }

    /// Returns whether the node votes.
    pub fn is_voter(self, node: NodeId) -> bool {
        self.voters.contains(node) || self.outgoing.contains(node)
    }

    /// Returns the configurations that must agree: one, or two while the voters change.
    pub fn configurations(self) -> impl Iterator<Item = NodeSet> {
        iter::once(self.voters).chain(self.is_joint().then_some(self.outgoing))
    }

    /// Returns whether a majority of each configuration is among these nodes.
    pub fn has_quorum(self, nodes: NodeSet) -> bool {
        self.configurations().all(|voters| voters.has_majority(nodes))
    }

    /// Returns the highest number that a majority of each configuration has reached, given the
    /// number of each node. `missing` lowers the size of a majority; only mutants do that.
    pub fn reached(self, number: impl Fn(NodeId) -> u64, missing: usize) -> u64 {
        let reached =
            |voters: NodeSet| nth_largest(voters.iter().map(&number), voters.majority() - missing);
        self.configurations().map(reached).min().unwrap_or(0)
    }

    /// Returns the first step towards `target`: the target itself if the voters stay the same, or
    /// else the joint configuration.
    pub fn towards(self, target: Members) -> Members {
        let outgoing = if self.voters == target.voters { NodeSet::EMPTY } else { self.voters };
        Members { outgoing, ..target }
    }

    /// Returns the configuration that follows a joint one.
    pub fn without_outgoing(self) -> Members {
        Members { outgoing: NodeSet::EMPTY, ..self }
    }
}

/// Returns the `n`-th largest of the numbers: at least `n` nodes have reached it. Returns 0 if
/// there are fewer.
fn nth_largest(numbers: impl Iterator<Item = u64>, n: usize) -> u64 {
    let mut sorted = [0; NodeSet::CAPACITY];
    let mut count = 0;
    for (element, number) in sorted.iter_mut().zip(numbers) {
        *element = number;
        count += 1;
    }
    sorted[..count].sort_unstable_by(|a, b| b.cmp(a));
    sorted[..count].get(n.max(1) - 1).copied().unwrap_or(0)
}

impl Display for Members {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_joint() {
            write!(f, "{}+", self.outgoing)?;
        }
        write!(f, "{}", self.voters)?;
        if !self.learners.is_empty() {
            write!(f, " learners {}", self.learners)?;
        }
        Ok(())
    }
}
