//! The configuration of a node.

use core::fmt;
use core::ops::Range;
use core::time::Duration;

use model::{NodeId, NodeSet};

use super::mutant::Mutant;
use crate::raft::{APPEND_WEIGHT, MAX_IN_FLIGHT, MAX_LAG, MAX_SILENT_HEARTBEATS, MAX_UNCOMMITTED};

/// The configuration of a node, which never changes while the node runs. The usual limits are
/// Raft's, because they follow from the same links and disks.
#[derive(Clone)]
pub struct Setup<V> {
    /// This node.
    pub me: NodeId,
    /// The voters when the cluster began. They must not change while the node's log exists. A node
    /// that joins a running cluster begins without any.
    pub members: NodeSet,
    /// Whether a node saves its last committed slot, so that after a restart it delivers what was
    /// committed before it hears from a leader.
    pub saves_commit: bool,
    /// The range from which the length of a round of the election is drawn. A follower gives up a
    /// silent leader after the shortest time: votes do not split, so it need not wait at random.
    pub election_timeout: Range<Duration>,
    /// The time between two pings of a leader: a fraction of the shortest election timeout.
    pub heartbeat_interval: Duration,
    /// The number of proposals to one follower that may be in flight; see [`MAX_IN_FLIGHT`].
    pub max_in_flight: u32,
    /// The number of heartbeats without a reply after which transactions count as lost; see
    /// [`MAX_SILENT_HEARTBEATS`].
    pub max_silent_heartbeats: u8,
    /// The number of uncommitted transactions above which a leader ignores commands; see
    /// [`MAX_UNCOMMITTED`].
    pub max_uncommitted: u64,
    /// The weight at which a message is full; see [`APPEND_WEIGHT`].
    pub message_weight: usize,
    /// The number of transactions that a learner may lack when it becomes a voter; see [`MAX_LAG`].
    pub max_lag: u64,
    /// Returns the weight of a command, as measured by `message_weight`.
    pub weight_of: fn(&V) -> usize,
    /// A deliberate bug, for testing the tools that must catch it.
    pub mutant: Option<Mutant>,
}

impl<V> Setup<V> {
    /// Returns the usual configuration of node `me`, given the founders of its cluster.
    pub fn new(me: NodeId, members: NodeSet) -> Setup<V> {
        Setup {
            me,
            members,
            saves_commit: false,
            election_timeout: Duration::from_millis(500)..Duration::from_millis(1000),
            heartbeat_interval: Duration::from_millis(50),
            max_in_flight: MAX_IN_FLIGHT,
            max_silent_heartbeats: MAX_SILENT_HEARTBEATS,
            max_uncommitted: MAX_UNCOMMITTED,
            message_weight: APPEND_WEIGHT,
            max_lag: MAX_LAG,
            weight_of: |_| 1,
            mutant: None,
        }
    }

    /// Returns the configuration of a served node, which saves its commits and weighs its commands.
    pub fn served(
        me: NodeId,
        members: NodeSet,
        weight_of: fn(&V) -> usize,
        election_timeout: Range<Duration>,
    ) -> Setup<V> {
        Setup { saves_commit: true, weight_of, election_timeout, ..Setup::new(me, members) }
    }

    /// Returns this configuration with other timers, such as those for a slow link.
    #[must_use]
    pub fn with_timers(self, heartbeat: Duration, election_timeout: Range<Duration>) -> Setup<V> {
        // A message on a slow link is not lost before half an election timeout has passed.
        let heartbeats = election_timeout.start.as_millis() / heartbeat.as_millis().max(1);
        let half = u8::try_from(heartbeats / 2).unwrap_or(u8::MAX);
        let max_silent_heartbeats = self.max_silent_heartbeats.max(half);
        Setup { heartbeat_interval: heartbeat, election_timeout, max_silent_heartbeats, ..self }
    }
}

/// Shows only what differs between the nodes and the variants of a run.
impl<V> fmt::Debug for Setup<V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Setup")
            .field("me", &self.me)
            .field("members", &self.members)
            .field("mutant", &self.mutant)
            .finish_non_exhaustive()
    }
}
