//! The members of the cluster with their addresses. They are a part of the replicated state, so
//! every node knows the same ones, and a node that joins receives them.
//!
//! The order of commands has members of its own, which vote. The leader makes them follow this
//! directory: that may take a while, because a new voter first catches up.
//!
//! A member has a *number*, which no other member ever gets, and one of 64 *seats*, by which the
//! order and every [`NodeSet`] know it. A removed member keeps its seat until the leader releases
//! it. `membership/seats.rs` explains why that is safe.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::fmt::{self, Display};

use model::{NodeId, NodeSet};
use serde::{Deserialize, Serialize};

/// The numbers that a survivor leaves out: enough for a cluster of seven that has replaced all
/// other members without it.
const SKIPPED_NUMBERS: usize = 6;

/// The number that no member gets. What is stored or published under it is a list of numbers, so
/// directories and changes have the same format before and after the first release of a seat.
const NO_MEMBER: NodeId = NodeId(u16::MAX);

/// Returns the seat of the member with this number. The first 64 numbers are their own seats.
pub fn seat(member: NodeId) -> NodeId {
    NodeId(member.0 % NodeSet::CAPACITY as u16)
}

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
#[serde(from = "StoredDirectory", into = "StoredDirectory")]
pub struct Directory {
    members: BTreeMap<NodeId, Member>,
    /// The lowest number that no member has had. Numbers are never used again: the others may still
    /// remember promises of the earlier member.
    next: u16,
    /// The seats of the members whose states differ from those of the others. The cluster refuses
    /// writes while there are any.
    corrupt: NodeSet,
    /// The number of changes so far.
    changes: u64,
    /// The removed members that still hold their seats. Until the first release it is `None`, which
    /// stands for all of them.
    leaving: Option<BTreeSet<NodeId>>,
}

/// A directory in a message or a file. The leaving members are listed under [`NO_MEMBER`].
#[derive(Serialize, Deserialize)]
#[serde(rename = "Directory")]
struct StoredDirectory {
    members: BTreeMap<NodeId, Member>,
    next: u16,
    corrupt: NodeSet,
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
    /// The cluster has had as many members as it can number, or all 64 seats are taken.
    TooMany,
}

impl MemberChange {
    /// Returns the change that frees the seats of these removed members. No configuration of the
    /// order may name the seats any more.
    pub fn release(members: impl IntoIterator<Item = NodeId>) -> MemberChange {
        MemberChange::Publish(NO_MEMBER, Member::listing(members))
    }
}

impl Member {
    /// Returns the entry of [`NO_MEMBER`] that lists these numbers.
    fn listing(numbers: impl IntoIterator<Item = NodeId>) -> Member {
        let peers = numbers.into_iter().map(|number| number.0.to_string()).collect();
        Member { peers, ..Member::default() }
    }

    /// Returns the numbers in an entry of [`NO_MEMBER`].
    fn listed(&self) -> BTreeSet<NodeId> {
        self.peers.iter().filter_map(|number| number.parse().ok()).map(NodeId).collect()
    }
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

    /// Returns whether this is a member that only receives the log.
    pub fn is_learner(&self, node: NodeId) -> bool {
        self.get(node).is_some_and(|member| member.is_learner)
    }

    /// Returns the number of changes so far. Equal numbers mean equal directories.
    pub fn changes(&self) -> u64 {
        self.changes
    }

    /// Returns whether the cluster has no members yet, because it has just been founded.
    pub fn is_empty(&self) -> bool {
        self.next == 0
    }

    /// Returns how many numbers the cluster has not used yet. A new member skips those whose seats
    /// are taken.
    pub fn numbers_left(&self) -> usize {
        usize::from(NO_MEMBER.0 - self.next)
    }

    /// Returns the seats of the members whose states differ from those of the others.
    pub fn corrupt(&self) -> NodeSet {
        self.corrupt
    }

    /// Returns whether this is a member whose state differs from that of the others.
    pub fn is_corrupt(&self, node: NodeId) -> bool {
        self.members.contains_key(&node) && self.corrupt.contains(seat(node))
    }

    /// Returns the seats that had a member and have none now.
    pub fn removed(&self) -> NodeSet {
        let (used, taken) = (self.first_holders(), self.with(|_| true));
        used.filter(|seat| !taken.contains(*seat)).collect()
    }

    /// Returns whether this number was used, or skipped, and belongs to no member now.
    pub fn is_removed(&self, node: NodeId) -> bool {
        node.0 < self.next && !self.members.contains_key(&node)
    }

    /// Returns all such numbers in ascending order.
    pub fn removed_members(&self) -> impl Iterator<Item = NodeId> {
        (0..self.next).map(NodeId).filter(|node| self.is_removed(*node))
    }

    /// Returns the members, and the removed ones that still hold their seats.
    pub fn holders(&self) -> impl Iterator<Item = NodeId> {
        self.members.keys().copied().chain(self.leaving())
    }

    /// Returns the one of [`holders`](Directory::holders) that has this seat.
    pub fn holder(&self, seat: NodeId) -> Option<NodeId> {
        self.holders().find(|holder| self::seat(*holder) == seat)
    }

    /// Returns the removed members that still hold their seats.
    pub fn leaving(&self) -> impl Iterator<Item = NodeId> {
        let all =
            self.first_holders().filter(|node| self.leaving.is_none() && self.is_removed(*node));
        all.chain(self.leaving.iter().flatten().copied())
    }

    /// Returns whether every seat has had a member, so that a further member needs a released one.
    pub fn reuses_seats(&self) -> bool {
        usize::from(self.next) >= NodeSet::CAPACITY
    }

    /// Returns the numbers below 64 that were used.
    fn first_holders(&self) -> impl Iterator<Item = NodeId> + use<> {
        NodeId::first(usize::from(self.next).min(NodeSet::CAPACITY))
    }

    /// Returns the seats of the members that are to vote.
    pub fn voters(&self) -> NodeSet {
        self.with(|member| !member.is_learner)
    }

    /// Returns the seats of the members that only receive the log.
    pub fn learners(&self) -> NodeSet {
        self.with(|member| member.is_learner)
    }

    /// Returns the seats of the members that have not started yet.
    pub fn unstarted(&self) -> NodeSet {
        self.with(|member| member.name.is_empty())
    }

    /// Returns the changes that leave `survivor` as the only member, with a vote, or `None` if it
    /// is not a member.
    ///
    /// The others may have added members that the survivor has never heard of. So the changes also
    /// use up the next numbers: such members then count as removed, and no later one is mistaken
    /// for them. The changes may release seats, so they must be committed together with a
    /// configuration of the survivor alone.
    pub fn changes_to_keep_only(&self, survivor: NodeId) -> Option<Vec<MemberChange>> {
        let promotion = self.get(survivor)?.is_learner.then_some(MemberChange::Promote(survivor));
        let others = self.members.keys().copied().filter(|node| *node != survivor);
        let mut changes: Vec<_> =
            promotion.into_iter().chain(others.map(MemberChange::Remove)).collect();
        let mut after = self.clone();
        changes.iter().for_each(|change| _ = after.apply(change.clone()));
        // Beyond 64, the others have also skipped the numbers whose seats were taken.
        let skips_seats = usize::from(self.next) + SKIPPED_NUMBERS > NodeSet::CAPACITY;
        let skipped = SKIPPED_NUMBERS + if skips_seats { self.members.len() } else { 0 };
        for _ in 0..skipped.min(self.numbers_left() / 2) {
            let release = after.reuses_seats().then(|| MemberChange::release(after.leaving()));
            release.iter().for_each(|release| _ = after.apply(release.clone()));
            let Some(number) = after.next_number() else { break };
            let nobody = Member { is_learner: true, ..Member::default() };
            let skip = [MemberChange::Add(nobody), MemberChange::Remove(number)];
            skip.iter().for_each(|change| _ = after.apply(change.clone()));
            changes.extend(release.into_iter().chain(skip));
        }
        Some(changes)
    }

    /// Returns the lowest unused number whose seat is free.
    fn next_number(&self) -> Option<NodeId> {
        let taken: NodeSet = self.holders().map(seat).collect();
        let mut numbers = (self.next..NO_MEMBER.0).map(NodeId).take(NodeSet::CAPACITY);
        numbers.find(|number| !taken.contains(seat(*number)))
    }

    fn with(&self, is_wanted: impl Fn(&Member) -> bool) -> NodeSet {
        self.members().filter(|(_, member)| is_wanted(member)).map(|(node, _)| seat(node)).collect()
    }

    /// Executes a change, and returns the number of the member.
    ///
    /// # Errors
    /// Fails if there is no such member, if another one has the URL, if the change would leave no
    /// voter, or if no number with a free seat is left.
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
                let node = self.next_number().ok_or(MemberError::TooMany)?;
                self.next = node.0 + 1;
                self.members.insert(node, member);
                Ok(node)
            }
            MemberChange::Remove(node) => {
                let member = self.get(node).ok_or(MemberError::NotFound)?;
                if !member.is_learner && self.voters().len() == 1 {
                    return Err(MemberError::LastVoter);
                }
                self.members.remove(&node);
                self.corrupt.remove(seat(node));
                self.leaving.iter_mut().for_each(|leaving| _ = leaving.insert(node));
                Ok(node)
            }
            MemberChange::MarkCorrupt(node) => {
                self.get(node).ok_or(MemberError::NotFound)?;
                self.corrupt.insert(seat(node));
                Ok(node)
            }
            MemberChange::ClearCorrupt(node) => {
                match node {
                    Some(node) if self.is_corrupt(node) => _ = self.corrupt.remove(seat(node)),
                    Some(_) => {}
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
            MemberChange::Publish(NO_MEMBER, released) if self.reuses_seats() => {
                let released = released.listed();
                let leaving = self.leaving().filter(|node| !released.contains(node)).collect();
                self.leaving = Some(leaving);
                Ok(NO_MEMBER)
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

impl From<Directory> for StoredDirectory {
    fn from(Directory { mut members, next, corrupt, changes, leaving }: Directory) -> Self {
        members.extend(leaving.map(|leaving| (NO_MEMBER, Member::listing(leaving))));
        StoredDirectory { members, next, corrupt, changes }
    }
}

impl From<StoredDirectory> for Directory {
    fn from(StoredDirectory { mut members, next, corrupt, changes }: StoredDirectory) -> Self {
        let leaving = members.remove(&NO_MEMBER).map(|leaving| leaving.listed());
        Directory { members, next, corrupt, changes, leaving }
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
            MemberChange::Publish(NO_MEMBER, released) => {
                write!(f, "release the seats of {}", released.peers.join(","))
            }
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
