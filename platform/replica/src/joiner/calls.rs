//! The calls with which a node or an operator lists and changes the members.

use alloc::collections::BTreeMap;
use core::fmt::{self, Display};

use model::NodeId;
use serde::{Deserialize, Serialize};

use crate::directory::{Directory, Member, MemberChange};

/// A call about the members. Any member answers it, with a [`Listing`].
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum MemberCall {
    /// Lists the members, linearizably.
    List,
    /// Adds a member.
    Add(Member),
    /// Removes a member for good.
    Remove(NodeId),
    /// Gives a learner a vote.
    Promote(NodeId),
}

/// The members after a call.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Listing {
    /// The number of the cluster.
    pub cluster: u64,
    /// The members. A future voter that still catches up is not a learner here.
    pub members: BTreeMap<NodeId, Member>,
    /// The member that the call has added, removed or promoted.
    pub changed: Option<NodeId>,
}

impl MemberCall {
    /// Returns the change of the directory that the call asks for.
    pub fn change(&self) -> Option<MemberChange> {
        match self {
            MemberCall::List => None,
            MemberCall::Add(member) => Some(MemberChange::Add(member.clone())),
            MemberCall::Remove(node) => Some(MemberChange::Remove(*node)),
            MemberCall::Promote(node) => Some(MemberChange::Promote(*node)),
        }
    }
}

impl Listing {
    /// Lists the members in a directory.
    pub fn of(cluster: u64, directory: &Directory, changed: Option<NodeId>) -> Listing {
        let members = directory.members().map(|(node, member)| (node, member.clone())).collect();
        Listing { cluster, members, changed }
    }
}

impl Display for MemberCall {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.change() {
            Some(change) => change.fmt(f),
            None => f.write_str("list members"),
        }
    }
}

impl Display for Listing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("members")?;
        self.members.keys().try_for_each(|node| write!(f, " {node}"))?;
        self.changed.iter().try_for_each(|node| write!(f, ", changed {node}"))
    }
}
