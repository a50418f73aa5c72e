//! The checks of a node before it proposes a change of the members.
//!
//! [`Directory::apply`] refuses what all nodes refuse alike. These checks protect availability, and
//! use what only one node knows: its connections and its progress.

use core::fmt::{self, Display};

use model::NodeId;
use serde::{Deserialize, Serialize};

use super::calls::MemberCall;
use super::mutant::JoinerMutant;
use crate::directory::{Directory, Member, MemberError};

/// What a node knows when it is asked to change the members.
#[derive(Clone, Copy, Debug)]
pub struct Admission<'a> {
    /// The members in its state.
    pub directory: &'a Directory,
    /// Whether its state shows that it has started. Such a state lists the founders.
    pub is_ready: bool,
    /// The members that it can send to, and itself.
    pub connected: &'a [NodeId],
    /// The last slot that it has applied.
    pub applied: u64,
    /// The largest number of learners, if there is a limit.
    pub max_learners: Option<usize>,
    /// The deliberate bug, for tests.
    pub mutant: JoinerMutant,
}

/// The reason why a node does not propose a change.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Denial {
    /// The node does not have its state yet.
    NotReady,
    /// The other voters would lack a connected majority without the member.
    NeededForQuorum,
    /// The cluster has as many learners as it may have.
    TooManyLearners,
    /// The change does not fit the members.
    Member(MemberError),
}

impl Admission<'_> {
    /// Returns the member whose progress [`check`](Admission::check) needs for this call.
    pub fn learner_to_ask(&self, call: &MemberCall) -> Option<(NodeId, &Member)> {
        let MemberCall::Promote(node) = *call else { return None };
        let member = self.directory.get(node)?;
        (member.is_learner && !member.name.is_empty()).then_some((node, member))
    }

    /// Checks a call. `learner_applied` is the last slot that the member of
    /// [`learner_to_ask`](Admission::learner_to_ask) has applied, if it has answered.
    ///
    /// # Errors
    /// Returns why the node must not execute the call now.
    pub fn check(&self, call: &MemberCall, learner_applied: Option<u64>) -> Result<(), Denial> {
        // In a directory without the founders, a new member would get the number of one.
        if !self.is_ready && self.mutant != JoinerMutant::AddsBeforeFounders {
            return Err(Denial::NotReady);
        }
        match call {
            MemberCall::List => Ok(()),
            MemberCall::Add(member) => self.check_addition(member),
            MemberCall::Remove(node) => self.check_removal(*node),
            MemberCall::Promote(node) => self.check_promotion(*node, learner_applied),
        }
    }

    fn check_addition(&self, member: &Member) -> Result<(), Denial> {
        let learners = self.directory.members().filter(|(_, it)| it.is_learner).count();
        match member.is_learner && self.max_learners.is_some_and(|most| learners >= most) {
            true => Err(Denial::TooManyLearners),
            false => Ok(()),
        }
    }

    /// Checks that the voters that remain can go on. A voter that has not started may never start.
    fn check_removal(&self, node: NodeId) -> Result<(), Denial> {
        let counts_unstarted = self.mutant == JoinerMutant::CountsUnstarted;
        let remaining = self.directory.members().filter(|(other, member)| {
            *other != node && !member.is_learner && (!member.name.is_empty() || counts_unstarted)
        });
        let (voters, connected) = remaining.fold((0, 0), |(voters, connected), (voter, member)| {
            let counts = self.connected.contains(&voter) || member.name.is_empty();
            (voters + 1, connected + usize::from(counts))
        });
        if voters == 0 {
            return Err(Denial::Member(MemberError::LastVoter));
        }
        // The removal of a member that is down makes no quorum harder to reach.
        match self.connected.contains(&node) && connected <= voters / 2 {
            true => Err(Denial::NeededForQuorum),
            false => Ok(()),
        }
    }

    /// Checks that a learner has nine tenths of the log, as etcd does: the cluster could wait for
    /// it. The directory refuses any other member.
    fn check_promotion(&self, node: NodeId, applied: Option<u64>) -> Result<(), Denial> {
        let is_learner = self.directory.get(node).is_some_and(|member| member.is_learner);
        match is_learner && applied.is_none_or(|applied| applied < self.applied / 10 * 9) {
            true => Err(Denial::Member(MemberError::NotReady)),
            false => Ok(()),
        }
    }
}

impl Denial {
    /// Returns whether the reason usually ends within an election timeout or two.
    pub fn is_transient(self) -> bool {
        matches!(self, Denial::NotReady | Denial::NeededForQuorum)
    }
}

impl core::error::Error for Denial {}

impl Display for Denial {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Denial::NotReady => f.write_str("the member does not have its state yet"),
            Denial::NeededForQuorum => {
                f.write_str("the other voters would lack a majority. Start them first")
            }
            Denial::TooManyLearners => f.write_str("too many learner members in cluster"),
            Denial::Member(error) => error.fmt(f),
        }
    }
}
