//! The state of the disk guard. It takes measurements and the vitals of peers, and returns this
//! node's vitals. It has no I/O and no clock, so its test runs whole clusters from a seed.

use std::time::Duration;

use model::NodeId;

use super::common_time::CommonTime;
use super::pace;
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
    /// The uptime since which its disk has been much slower than most others.
    slow_since: Option<Duration>,
    /// The member that should take over from it, and the uptime from which it may ask again.
    successor: Option<NodeId>,
    next_handover: Duration,
    common_time: CommonTime,
    /// The common time of day at the uptime 0.
    pub origin: Duration,
}

/// One sample of a node's disk, clock and connections.
pub struct Measurement {
    pub me: NodeId,
    pub space: Option<Space>,
    pub is_disk_full: bool,
    /// The recent median of the syncs, unless the disk is idle.
    pub sync_time: Option<Duration>,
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

    /// Returns whether the disk has been much slower than most others for a while.
    pub fn is_disk_slow(&self) -> bool {
        self.slow_since.is_some_and(|since| self.uptime >= since + pace::PATIENCE)
    }

    /// Returns the member to which this node should hand its leadership over now.
    pub fn take_successor(&mut self) -> Option<NodeId> {
        self.successor.take()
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
            self.common_time.note(from, Duration::from_millis(vitals.time), self.uptime);
        }
    }

    /// Derives the vitals. Returns a peer and the distance to its clock if this node's is wrong.
    pub fn update(&mut self, measurement: &Measurement) -> Option<(NodeId, Duration)> {
        let &Measurement { me, time, uptime, leader, sync_time, .. } = measurement;
        self.uptime = uptime;
        self.forget_outdated(measurement);
        let has_peers = !self.peers.is_empty();
        self.origin = self.common_time.update(Duration::from_millis(time), uptime, has_peers);
        let peers = Vec::from_iter(self.peers.iter().map(|(peer, _)| *peer));
        let is_disk_full = measurement.is_disk_full && !self.ignores_disk;
        let blocker = verdict::blocker(me, is_disk_full, leader, &peers, &self.learners);
        let witness = verdict::wrong_clock(leader, &peers);
        let is_clock_wrong = witness.is_some();
        self.own = Vitals { is_disk_full, blocker, is_clock_wrong, time, sync_time };
        self.compare_disks(peers, leader == Some(me));
        witness
    }

    fn compare_disks(&mut self, mut voters: Vec<Peer>, is_leader: bool) {
        voters.retain(|peer| !self.learners.contains(&peer.member));
        let faster = pace::much_faster(self.own.sync_time, &voters);
        self.slow_since = faster.map(|_| self.slow_since.unwrap_or(self.uptime));
        if is_leader && self.is_disk_slow() && self.uptime >= self.next_handover {
            self.successor = faster;
            self.next_handover = self.uptime + pace::PATIENCE;
        }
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
                peer.vitals.sync_time = None;
            }
        }
    }
}
