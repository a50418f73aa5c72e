//! The members of the cluster with their addresses. They are a part of the replicated state, so
//! every node knows the same ones, and a node that joins receives them.
//!
//! The order of commands has members of its own, which vote. The server's leader makes them follow
//! this directory: that may take a while, because a new voter first catches up.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt::{self, Display};

use model::{NodeId, NodeSet};
use serde::{Deserialize, Serialize};

/// The numbers that a survivor leaves out: enough for a cluster of seven that has replaced all
/// other members without it.
const SKIPPED_NUMBERS: usize = 6;

/// A member of the cluster.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Member {
    /// Its name for people; empty until the member has started.
    pub name: String,
    /// The URLs at which other members reach it.
    pub peers: Vec<String>,
    /// The URLs at which clients reach it.
    pub clients: Vec<String>,
    /// Whether it only receives the log, without a vote.
    pub is_learner: bool,
}

/// A change of the directory.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum MemberChange {
    /// Names the first members, `n0` and so on. It has no effect if there are members already.
    Found(Vec<Member>),
    /// Adds a member.
    Add(Member),
    /// Removes a member for good.
    Remove(NodeId),
    /// Gives a learner a vote.
    Promote(NodeId),
    /// Changes the URLs at which other members reach it.
    Move(NodeId, Vec<String>),
    /// Notes that the state of a member differs from that of the others.
    MarkCorrupt(NodeId),
    /// Ends the alarm about a member, or about all.
    ClearCorrupt(Option<NodeId>),
    /// Sets the name and the URLs of a member, which it knows best when it starts.
    Publish(NodeId, Member),
}

/// The members of the cluster.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Directory {
    members: BTreeMap<NodeId, Member>,
    /// The lowest number that no member has had. Numbers are never used again: the others may still
    /// remember promises of the earlier member.
    next: u16,
    /// The members whose states differ from those of the others. The cluster refuses writes while
    /// there are any.
    corrupt: NodeSet,
    /// The number of changes so far.
    changes: u64,
}

/// The reason why a change of the directory was refused. The texts are those of etcd.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum MemberError {
    /// The cluster has no such member.
    NotFound,
    /// Another member has the same URL for peers.
    UrlExists,
    /// Only a learner can be promoted.
    NotLearner,
    /// A learner that lacks a part of the log cannot be promoted yet.
    NotReady,
    /// Without this member, nobody could vote.
    LastVoter,
    /// The cluster has had as many members as it can number.
    TooMany,
}

impl Directory {
    /// Returns the members in the order of their numbers.
    pub fn members(&self) -> impl Iterator<Item = (NodeId, &Member)> {
        self.members.iter().map(|(node, member)| (*node, member))
    }

    /// Returns a member.
    pub fn get(&self, node: NodeId) -> Option<&Member> {
        self.members.get(&node)
    }

    /// Returns the number of changes so far. Equal numbers mean equal directories.
    pub fn changes(&self) -> u64 {
        self.changes
    }

    /// Returns whether the cluster has no members yet, because it has just been founded.
    pub fn is_empty(&self) -> bool {
        self.next == 0
    }

    /// Returns how many more members the cluster can number.
    pub fn numbers_left(&self) -> usize {
        NodeSet::CAPACITY.saturating_sub(self.next.into())
    }

    /// Returns the members whose states differ from those of the others.
    pub fn corrupt(&self) -> NodeSet {
        self.corrupt
    }

    /// Returns the nodes that were members and were removed.
    pub fn removed(&self) -> NodeSet {
        let all = NodeId::first(usize::from(self.next));
        all.filter(|node| !self.members.contains_key(node)).collect()
    }

    /// Returns the members that are to vote.
    pub fn voters(&self) -> NodeSet {
        self.with(|member| !member.is_learner)
    }

    /// Returns the members that only receive the log.
    pub fn learners(&self) -> NodeSet {
        self.with(|member| member.is_learner)
    }

    /// Returns the members that have not started yet.
    pub fn unstarted(&self) -> NodeSet {
        self.with(|member| member.name.is_empty())
    }

    /// Returns the changes that leave `survivor` as the only member, with a vote, or `None` if it
    /// is not a member.
    ///
    /// The others may have added members that the survivor has never heard of. So the changes also
    /// use up the next numbers: such members then count as removed, and no later one is mistaken
    /// for them.
    pub fn changes_to_keep_only(&self, survivor: NodeId) -> Option<Vec<MemberChange>> {
        let promotion = self.get(survivor)?.is_learner.then_some(MemberChange::Promote(survivor));
        let others = self.members.keys().copied().filter(|node| *node != survivor);
        let skipped = SKIPPED_NUMBERS.min(self.numbers_left() / 2) as u16;
        let skips = (self.next..self.next + skipped).flat_map(|number| {
            let nobody = Member { is_learner: true, ..Member::default() };
            [MemberChange::Add(nobody), MemberChange::Remove(NodeId(number))]
        });
        Some(promotion.into_iter().chain(others.map(MemberChange::Remove)).chain(skips).collect())
    }

    fn with(&self, is_wanted: impl Fn(&Member) -> bool) -> NodeSet {
        self.members().filter(|(_, member)| is_wanted(member)).map(|(node, _)| node).collect()
    }

    /// Executes a change, and returns the number of the member.
    ///
    /// # Errors
    /// Fails if there is no such member, if another one has the URL, or if the change would leave
    /// no voter.
    pub fn apply(&mut self, change: MemberChange) -> Result<NodeId, MemberError> {
        let node = self.change(change)?;
        self.changes += 1;
        Ok(node)
    }

    fn change(&mut self, change: MemberChange) -> Result<NodeId, MemberError> {
        match change {
            MemberChange::Found(members) if self.is_empty() => {
                self.next = members.len() as u16;
                self.members = NodeId::first(members.len()).zip(members).collect();
                Ok(NodeId(0))
            }
            MemberChange::Found(_) => Ok(NodeId(0)),
            MemberChange::Add(member) => {
                self.check_urls(&member.peers, None)?;
                let node = NodeId(self.next);
                if self.numbers_left() == 0 {
                    return Err(MemberError::TooMany);
                }
                self.next += 1;
                self.members.insert(node, member);
                Ok(node)
            }
            MemberChange::Remove(node) => {
                let member = self.get(node).ok_or(MemberError::NotFound)?;
                if !member.is_learner && self.voters().len() == 1 {
                    return Err(MemberError::LastVoter);
                }
                self.members.remove(&node);
                self.corrupt.remove(node);
                Ok(node)
            }
            MemberChange::MarkCorrupt(node) => {
                self.get(node).ok_or(MemberError::NotFound)?;
                self.corrupt.insert(node);
                Ok(node)
            }
            MemberChange::ClearCorrupt(node) => {
                match node {
                    Some(node) => _ = self.corrupt.remove(node),
                    None => self.corrupt = NodeSet::EMPTY,
                }
                Ok(node.unwrap_or_default())
            }
            MemberChange::Promote(node) => {
                let member = self.get_mut(node)?;
                if !core::mem::replace(&mut member.is_learner, false) {
                    return Err(MemberError::NotLearner);
                }
                Ok(node)
            }
            MemberChange::Move(node, peers) => {
                self.check_urls(&peers, Some(node))?;
                self.get_mut(node)?.peers = peers;
                Ok(node)
            }
            MemberChange::Publish(node, new) => {
                let member = self.get_mut(node)?;
                *member = Member { is_learner: member.is_learner, ..new };
                Ok(node)
            }
        }
    }

    fn get_mut(&mut self, node: NodeId) -> Result<&mut Member, MemberError> {
        self.members.get_mut(&node).ok_or(MemberError::NotFound)
    }

    /// Checks that no member other than `except` has one of these URLs.
    fn check_urls(&self, urls: &[String], except: Option<NodeId>) -> Result<(), MemberError> {
        let mut others = self.members().filter(|(node, _)| Some(*node) != except);
        match others.any(|(_, member)| member.peers.iter().any(|url| urls.contains(url))) {
            true => Err(MemberError::UrlExists),
            false => Ok(()),
        }
    }
}

impl Display for MemberChange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            MemberChange::Found(members) => write!(f, "found a cluster of {}", members.len()),
            MemberChange::Add(member) if member.is_learner => {
                write!(f, "add learner {}", member.peers.join(","))
            }
            MemberChange::Add(member) => write!(f, "add member {}", member.peers.join(",")),
            MemberChange::Remove(node) => write!(f, "remove member {node}"),
            MemberChange::Promote(node) => write!(f, "promote learner {node}"),
            MemberChange::Move(node, peers) => write!(f, "move {node} to {}", peers.join(",")),
            MemberChange::MarkCorrupt(node) => write!(f, "{node} is corrupt"),
            MemberChange::ClearCorrupt(Some(node)) => write!(f, "{node} is not corrupt"),
            MemberChange::ClearCorrupt(None) => f.write_str("no member is corrupt"),
            MemberChange::Publish(node, member) => write!(f, "publish {node} as {}", member.name),
        }
    }
}

impl core::error::Error for MemberError {}

impl Display for MemberError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            MemberError::NotFound => "member not found",
            MemberError::UrlExists => "Peer URLs already exists",
            MemberError::NotLearner => "can only promote a learner member",
            MemberError::NotReady => {
                "can only promote a learner member which is in sync with leader"
            }
            MemberError::LastVoter => "re-configuration failed due to not enough started members",
            MemberError::TooMany => "too many members have joined since the cluster began",
        })
    }
}
