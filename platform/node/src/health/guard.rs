//! The state of the disk guard. It takes measurements and the vitals of peers, and returns this
//! node's vitals. It has no I/O and no clock, so its test runs whole clusters from a seed.

use std::time::Duration;

use model::NodeId;

use super::space::Space;
use super::verdict::{self, Peer, Vitals};

/// The time for which a peer's reading of its clock counts: several rounds of gossip.
const READING_LIFETIME: Duration = Duration::from_secs(5);

/// One node's view of the disks and clocks of its cluster.
#[derive(Debug, Default)]
pub struct Guard {
    own: Vitals,
    /// The other members, each with the uptime of this node at its last vitals.
    peers: Vec<(Peer, Duration)>,
    /// The members that no quorum needs.
    learners: Vec<NodeId>,
    uptime: Duration,
    pub ignores_disk: bool,
}

/// One sample of a node's disk, clock and connections.
pub struct Measurement {
    pub me: NodeId,
    pub space: Option<Space>,
    pub is_disk_full: bool,
    /// The time in milliseconds since 1970.
    pub time: u64,
    /// The time since the start of the node.
    pub uptime: Duration,
    pub leader: Option<NodeId>,
    /// Whether the node has known a leader since its start.
    pub has_had_leader: bool,
    pub connected: Vec<NodeId>,
    /// Whether members may be Byzantine.
    pub may_peers_lie: bool,
}

impl Guard {
    pub fn vitals(&self) -> Vitals {
        self.own
    }

    pub fn set_peers(&mut self, members: &[NodeId]) {
        self.peers.retain(|(peer, _)| members.contains(&peer.member));
        for &member in members {
            if self.peers.iter().all(|(peer, _)| peer.member != member) {
                let vitals = Vitals::default();
                let peer = Peer { member, is_connected: false, vitals, skew: None };
                self.peers.push((peer, self.uptime));
            }
        }
    }

    pub fn set_learners(&mut self, learners: Vec<NodeId>) {
        self.learners = learners;
    }

    pub fn note_vitals(&mut self, from: NodeId, vitals: Vitals) {
        if let Some((peer, heard)) = self.peers.iter_mut().find(|(peer, _)| peer.member == from) {
            peer.vitals = vitals;
            peer.skew = Some(Duration::from_millis(self.own.time.abs_diff(vitals.time)));
            *heard = self.uptime;
        }
    }

    /// Derives the vitals. Returns a peer and the distance to its clock if this node's is wrong.
    pub fn update(&mut self, measurement: &Measurement) -> Option<(NodeId, Duration)> {
        let &Measurement { me, time, uptime, leader, .. } = measurement;
        self.uptime = uptime;
        self.forget_outdated(measurement);
        let peers = Vec::from_iter(self.peers.iter().map(|(peer, _)| *peer));
        let is_disk_full = measurement.is_disk_full && !self.ignores_disk;
        let blocker = verdict::blocker(me, is_disk_full, leader, &peers, &self.learners);
        let witness = verdict::wrong_clock(leader, &peers);
        self.own = Vitals { is_disk_full, blocker, is_clock_wrong: witness.is_some(), time };
        witness
    }

    fn forget_outdated(&mut self, measurement: &Measurement) {
        // What a follower has heard from other followers may be old. A Byzantine member could stop
        // all writes with a lie.
        let is_electing = measurement.leader.is_none() && measurement.has_had_leader;
        let trusts_peers = !is_electing && !measurement.may_peers_lie;
        for (peer, heard) in &mut self.peers {
            peer.is_connected = measurement.connected.contains(&peer.member);
            let is_void = !peer.is_connected || !trusts_peers;
            if is_void {
                peer.vitals = Vitals::default();
            }
            if is_void || self.uptime > *heard + READING_LIFETIME {
                peer.skew = None;
            }
        }
    }
}
