//! What the program of a simulated server is started with.

use std::time::Duration;

use model::{Moment, NodeId, NodeSet};
use protocols_order::raft::{self, Leases, Raft};
use replica::{Limits, Machine, Membership, Replica, Replicated, Setup, VoterLimit, seat};
use served::Peer;
use truetime::MachineTime;

use super::disk::directory;
use super::interface::Members;
use super::script::OddKeys;
use crate::{Mutant, Node, Ordered, Registry, Settings};

/// The part of a server that no restart and no wipe changes.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct Deployment {
    pub(super) address: NodeId,
    pub(super) servers: u16,
    pub(super) founders: u16,
    pub(super) voter_limit: Option<VoterLimit>,
    /// The limits of the cluster's own log.
    pub(super) limits: Limits,
    pub(super) settings: Settings,
    pub(super) mutant: Option<Mutant>,
    /// The error that its time service claims, and the size of the error that it may have.
    pub(super) bound: Duration,
    pub(super) skew: Duration,
    /// One in this many jobs on files is slow, or none if it is 0.
    pub(super) slow_jobs: u32,
    /// One in this many jobs on files meets an error of the disk, or none if it is 0.
    pub(super) failing_jobs: u32,
    /// One in this many steps of transactions begins a race, or none if it is 0.
    pub(super) races: u32,
    /// One in this many ticks tells its node of the current version, or none if it is 0.
    pub(super) upgrades: u32,
    /// Whether it has the served settings. Its states are then too large to copy at every step.
    pub(super) is_served: bool,
}

impl Deployment {
    /// Returns the server of a member.
    pub(super) fn address_of(&self, member: NodeId) -> NodeId {
        NodeId(member.0 % self.servers)
    }

    /// Returns whether these voters of the cluster's log are as many of the members as should vote.
    pub(super) fn has_right_voters(&self, voters: NodeSet, members: NodeSet) -> bool {
        let limit = self.voter_limit.map_or(usize::MAX, |limit| limit.voters);
        voters.len() == members.len().min(limit) && voters.intersection(members) == voters
    }

    /// Returns what the time service shows at a true time. Those of the servers are slow, right and
    /// fast in turn.
    pub(super) fn reading(&self, asked: Moment, time: Moment) -> MachineTime {
        let shown = time + self.skew * u32::from(self.address.0 % 3);
        let micros = shown.0.saturating_sub(self.skew.as_nanos() as u64) / 1_000;
        MachineTime { after: asked, micros, error: Some(self.bound) }
    }

    /// Returns the first node of this server, if it is a founder.
    pub(super) fn founder(&self) -> Option<Node> {
        let founders = NodeId::first(self.founders.into()).map(entry).collect();
        (self.address.0 < self.founders).then(|| self.node(Setup::founder(self.address, founders)))
    }

    /// Returns the node of the last of these members, which joins the others.
    pub(super) fn joiner(&self, members: &Members) -> Node {
        let me = NodeId(members.end - 1);
        let peer = |member| Peer { member, urls: entry(member).peers };
        let others = (members.start..me.0).map(NodeId).map(peer).collect();
        self.node(Setup::joiner(me, entry(me), others))
    }

    fn node(&self, setup: Setup) -> Node {
        let (me, founders) = (seat(setup.me), NodeSet::first(setup.founders.len()));
        let order = Raft::new(raft::Setup {
            weight_of: |command: &Ordered| Replicated::<Registry>::weight(&command.body),
            has_pre_vote: true,
            leases: Leases::Respected,
            saves_commit: true,
            members: founders,
            ..raft::Setup::new(me, founders.len())
        });
        let machine = Replicated::default();
        let replica = Replica::with_limits(me, founders, order, machine, self.limits.clone());
        let member = Membership::new(setup, replica).with_voter_limit(self.voter_limit);
        let is_founder = !founders.is_empty();
        let node = Node::new::<OddKeys>(member, self.settings.clone(), is_founder, self.mutant);
        node.with_directory(directory())
    }
}

/// Returns the entry of a member in the directory.
pub(super) fn entry(member: NodeId) -> replica::Member {
    replica::Member {
        name: member.to_string(),
        peers: vec![format!("http://{member}:5433")],
        clients: vec![format!("{member}:5432")],
        is_learner: false,
    }
}
