//! The names and addresses of the members, and the numbers that SWIM has for them.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;
use core::net::SocketAddr;

use model::NodeId;
use protocols_detector::Status;
use protocols_detector::swim::{Belief, Rumor};

use super::message::{Accusation, Entry, Member, Message, State};

/// The maximum number of members, failed ones included.
pub const MAX_MEMBERS: usize = 4096;

/// The number of this agent.
pub(super) const ME: NodeId = NodeId(0);

/// The members, in the order of their numbers.
///
/// Invariant: each belief is that of SWIM once it has heard the rumors that were returned here.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct Directory {
    known: Vec<Known>,
    numbers: BTreeMap<String, NodeId>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct Known {
    pub member: Member,
    pub belief: Belief,
    /// The last accusation that was news, and who has made it.
    accusation: Option<(Belief, String)>,
    /// The period in which its status has last changed.
    pub since: u64,
}

impl Directory {
    pub fn new(me: Member) -> Directory {
        let mut directory = Directory { known: Vec::new(), numbers: BTreeMap::new() };
        directory.add(me, 0);
        directory
    }

    /// Adds a member. It counts as failed until SWIM has heard of it, unless it is this agent.
    pub fn add(&mut self, member: Member, incarnation: u32) -> Option<NodeId> {
        let node = NodeId(self.known.len() as u16);
        let status = if node == ME { Status::Alive } else { Status::Failed };
        (self.known.len() < MAX_MEMBERS).then(|| {
            self.numbers.insert(member.name.clone(), node);
            let belief = Belief { incarnation, status };
            self.known.push(Known { member, belief, accusation: None, since: 0 });
            node
        })
    }

    pub fn number(&self, name: &str) -> Option<NodeId> {
        self.numbers.get(name).copied()
    }

    pub fn at(&self, address: SocketAddr) -> Option<NodeId> {
        let is_at = |it: &Member| address == (it.host(), it.address.port()).into();
        let found = self.iter().skip(1).filter(|(_, it)| is_at(&it.member));
        found.min_by_key(|(_, it)| it.belief.status).map(|(node, _)| node)
    }

    pub fn get(&self, node: NodeId) -> Option<&Known> {
        self.known.get(node.index())
    }

    pub fn iter(&self) -> impl ExactSizeIterator<Item = (NodeId, &Known)> {
        self.known.iter().enumerate().map(|(index, known)| (NodeId(index as u16), known))
    }

    /// Removes some members, and numbers the others anew. Returns whether it has removed any.
    pub fn remove(&mut self, is_removed: impl Fn(&Known) -> bool) -> bool {
        self.known.retain(|known| !is_removed(known));
        let has_removed = self.known.len() < self.numbers.len();
        if has_removed {
            self.numbers = self.iter().map(|(node, it)| (it.member.name.clone(), node)).collect();
        }
        has_removed
    }

    /// Notes a rumor that SWIM is about to hear. Only a member itself raises its incarnation, which
    /// it does to refute an accusation.
    pub fn note(&mut self, node: NodeId, belief: Belief, accuser: Option<String>) -> Rumor {
        let known = &mut self[node];
        if belief > known.belief {
            known.accusation = accuser.map(|name| (belief, name));
        }
        let raise = u32::from(node == ME && belief.status != Status::Alive);
        if node != ME || raise > 0 {
            let incarnation = belief.incarnation.saturating_add(raise);
            known.belief.incarnation = known.belief.incarnation.max(incarnation);
        }
        Rumor { node, belief }
    }

    /// Returns a rumor as memberlist has it. The first accuser stays its author, because memberlist
    /// takes each further author for an independent confirmation.
    pub fn message(&self, Rumor { node, belief }: Rumor) -> Message {
        let Known { member, .. } = &self[node];
        let from = self[node].accuser(belief).unwrap_or(&self[ME].member.name).clone();
        let accusation =
            Accusation { name: member.name.clone(), incarnation: belief.incarnation, from };
        match belief.status {
            Status::Alive => Message::Alive(member.clone(), belief.incarnation),
            Status::Suspected => Message::Suspect(accusation),
            Status::Failed => Message::Dead(accusation),
        }
    }
}

impl Known {
    pub fn state(&self) -> State {
        match self.belief.status {
            Status::Alive => State::Alive,
            Status::Suspected => State::Suspected,
            Status::Failed if self.accuser(self.belief) == Some(&self.member.name) => State::Left,
            Status::Failed => State::Failed,
        }
    }

    pub fn entry(&self) -> Entry {
        let (member, incarnation) = (self.member.clone(), self.belief.incarnation);
        Entry { member, incarnation, state: self.state() }
    }

    fn accuser(&self, belief: Belief) -> Option<&String> {
        self.accusation.as_ref().filter(|(own, _)| *own == belief).map(|(_, name)| name)
    }
}

impl core::ops::Index<NodeId> for Directory {
    type Output = Known;

    fn index(&self, node: NodeId) -> &Known {
        &self.known[node.index()]
    }
}

impl core::ops::IndexMut<NodeId> for Directory {
    fn index_mut(&mut self, node: NodeId) -> &mut Known {
        &mut self.known[node.index()]
    }
}
