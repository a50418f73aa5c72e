//! The version of a cluster, which says what its nodes may write and send.
//!
//! Each node states its release to the peers that it sends to. The cluster's version rises to a
//! release once a node has heard that every member runs it, and that none holds the upgrade. That
//! node tells the others. The version never falls, and a member of an earlier release is refused
//! from then on.
//!
//! Example: n0 leads, and n2 still runs release 5, so the cluster has version 5. n2 restarts with
//! release 6, and says so with its next response. n0 raises the version to 6. n1 hears only from
//! n0, and learns that from the next heartbeat.
//!
//! A process gets [`Connection::Reached`](crate::Connection::Reached). Nodes get it at different
//! times, so it may decide what a process proposes or sends, but never how it applies a log. The
//! version says nothing about workers, which may stay one release behind.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::fmt::{self, Display};

use model::NodeId;
use serde::{Deserialize, Serialize};

/// The number of a release.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Version(pub u8);

impl Version {
    /// The last release. This program runs beside it, and beside no earlier one.
    pub const PREVIOUS: Version = Version(5);
    /// The release of this program.
    pub const CURRENT: Version = Version(6);
}

/// A cluster has the previous version until it is known to have another.
impl Default for Version {
    fn default() -> Version {
        Version::PREVIOUS
    }
}

impl Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// The versions that a node reports to its peers.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Statement {
    /// The release of its program.
    pub release: Version,
    /// The highest version that it agrees to. That is below its release while it holds an upgrade.
    pub offered: Version,
    /// The cluster's version, as far as it knows.
    pub reached: Version,
}

impl Statement {
    /// Returns the statement that stands for a release which makes none.
    pub fn of_release(release: Version) -> Statement {
        Statement { release, offered: release, reached: release }
    }
}

/// The part that the sender of a statement has in the cluster.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Witness {
    /// A member with a seat.
    Member,
    /// A member that may lie. It speaks only for itself.
    Byzantine,
    /// A worker. It does not know all members, so it never raises the version.
    Worker,
}

/// One node's knowledge of its cluster's version.
#[derive(Clone, Debug)]
pub struct ClusterVersion {
    own: Statement,
    /// The other members with a seat.
    members: Vec<NodeId>,
    /// The last statement of each member.
    stated: BTreeMap<NodeId, Statement>,
    /// The peers whose release is too old for the cluster.
    refused: Vec<NodeId>,
}

impl ClusterVersion {
    /// Begins with the version that the node has stored.
    pub fn new(reached: Version, holds_upgrade: bool) -> ClusterVersion {
        assert!((Version::PREVIOUS..=Version::CURRENT).contains(&reached));
        let offered = if holds_upgrade { reached } else { Version::CURRENT };
        ClusterVersion {
            own: Statement { release: Version::CURRENT, offered, reached },
            members: Vec::new(),
            stated: BTreeMap::new(),
            refused: Vec::new(),
        }
    }

    /// Returns this node's statement.
    pub fn statement(&self) -> Statement {
        self.own
    }

    /// Returns whether the node exchanges no messages with a peer.
    #[inline]
    pub fn refuses(&self, peer: NodeId) -> bool {
        self.refused.contains(&peer)
    }

    /// Replaces the other members with a seat.
    pub fn set_members(&mut self, members: &[NodeId]) {
        self.members = members.to_vec();
    }

    /// Forgets the peers that are not connected, because they may return with another program.
    pub fn keep_connected(&mut self, connected: &[NodeId]) {
        self.stated.retain(|peer, _| connected.contains(peer));
        self.refused.retain(|peer| connected.contains(peer));
    }

    /// Takes the statement of a peer.
    pub fn note(&mut self, peer: NodeId, witness: Witness, statement: Statement) {
        if witness == Witness::Member {
            self.rise_to(statement.reached.min(Version::CURRENT));
        }
        if witness != Witness::Worker {
            self.stated.insert(peer, statement);
        }
        let oldest = if witness == Witness::Worker { Version::PREVIOUS } else { self.own.reached };
        self.refused.retain(|refused| *refused != peer);
        if statement.release < oldest {
            self.refused.push(peer);
        }
    }

    /// Raises the version as far as all members agree. The node must have a seat, and be ready,
    /// because only then it knows them all.
    pub fn advance(&mut self) {
        let mut agreed = self.own.offered;
        for member in &self.members {
            let Some(statement) = self.stated.get(member) else { return };
            agreed = agreed.min(statement.offered);
        }
        self.rise_to(agreed);
    }

    fn rise_to(&mut self, version: Version) {
        self.own.reached = self.own.reached.max(version);
        self.own.offered = self.own.offered.max(version);
        assert!(self.own.offered <= self.own.release, "A program knows its cluster's version.");
    }
}
