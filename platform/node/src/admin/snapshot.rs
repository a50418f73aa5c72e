//! The state of a node at one moment, from the report of its process and from its own counts.

use std::time::{SystemTime, UNIX_EPOCH};

use model::NodeId;
use serde::{Deserialize, Serialize};
use served::Report;

use super::any_node::AnyNode;
use crate::health::Health;

/// The problem of a node that needs a leader, and knows none.
pub(super) const NO_LEADER: &str = "no leader is known";

/// The gauge of a process with the size that counts for its `max_data_bytes`.
pub(super) const DATA_BYTES: &str = "data_bytes";

/// The gauge that is 1 while it refuses growth because of that limit.
pub(super) const DATA_FULL: &str = "data_full";

/// What does not change while a node runs.
#[derive(Clone, Debug)]
pub struct Description {
    /// The name of the system.
    pub system: &'static str,
    /// The number of the cluster.
    pub cluster: u64,
    /// The number of this node.
    pub me: NodeId,
    /// Whether the node can serve only while it knows a leader.
    pub needs_leader: bool,
}

/// The state of a node as `/status` returns it.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Snapshot {
    /// The name of the system.
    pub system: String,
    /// The number of the cluster, in hexadecimal.
    pub cluster: String,
    /// The number of this node.
    pub node: NodeId,
    /// What this node is in one word, such as `leader`.
    pub role: String,
    /// Whether its event loop responds.
    pub is_live: bool,
    /// Why it cannot serve clients now.
    pub problem: Option<String>,
    /// The term, view or ballot.
    pub term: u64,
    /// The leader, if this node knows one.
    pub leader: Option<NodeId>,
    /// The number of its clients' requests that wait for a response.
    pub pending: u64,
    /// The members as this node knows them.
    pub members: Vec<MemberState>,
    /// The numbers that the process reports.
    pub gauges: Vec<Gauge>,
    /// The last changes of the leader: the time in milliseconds since 1970, term and leader.
    pub elections: Vec<(u64, u64, Option<NodeId>)>,
}

/// A member as one node sees it.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct MemberState {
    /// Its number.
    pub number: NodeId,
    /// Its name for people; empty until it has started.
    pub name: String,
    /// What it is in one word, such as `learner`.
    pub role: String,
    /// The URLs at which clients reach it.
    pub clients: Vec<String>,
    /// The URLs at which other members reach it.
    pub peers: Vec<String>,
    /// Whether this node can send to it. That is true of the node itself.
    pub is_connected: bool,
    /// The time since its last message, in milliseconds.
    pub silence: Option<u64>,
}

/// A number that goes up and down.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Gauge {
    /// Its name in snake case.
    pub name: String,
    /// Its meaning.
    pub help: String,
    /// Its value.
    pub value: i64,
}

impl Snapshot {
    /// Asks a node for its state. A node whose event loop hangs has no members and no gauges.
    pub(super) async fn take(it: &Description, node: &dyn AnyNode) -> Snapshot {
        let (status, health) = (node.status(), node.status().health());
        // A restart does not help a node that waits for room, so it counts as live.
        let is_waiting = health.is_log_waiting();
        let report = if is_waiting { Some(Report::default()) } else { node.report().await };
        let (is_live, leader, connected) = (report.is_some(), status.leader(), status.connected());
        let Report { role, problem, members, gauges } = report.unwrap_or_default();
        let obstacle = health.obstacle();
        // Such a node gets heartbeats, but cannot forward requests. Workers connect on demand.
        let is_mute = leader.is_some_and(|leader| leader != it.me && !connected.contains(&leader))
            && !served::is_worker(it.me);
        let problem = match () {
            () if !is_live => Some("the event loop does not respond, perhaps because of the disk"),
            () if obstacle.is_some() => obstacle.as_deref(),
            () if !status.is_ready() => Some("this node waits for the state of the cluster"),
            () if it.needs_leader && leader.is_none() => Some(NO_LEADER),
            () if it.needs_leader && is_mute => Some("this node cannot connect to its leader"),
            () => problem,
        };
        let member = |member: served::Member| MemberState {
            is_connected: member.number == it.me || connected.contains(&member.number),
            silence: status.contacts.silence(member.number).map(|it| it.current.as_millis() as u64),
            number: member.number,
            name: member.name,
            role: member.role.into(),
            clients: member.clients,
            peers: member.peers,
        };
        let gauge = |(name, help, value): (&str, &str, i64)| Gauge {
            name: name.into(),
            help: help.into(),
            value,
        };
        let elections = status.elections().into_iter();
        Snapshot {
            system: it.system.into(),
            cluster: format!("{:016x}", it.cluster),
            node: it.me,
            role: role.into(),
            is_live,
            problem: problem.map(String::from),
            term: status.term(),
            leader,
            pending: node.pending(),
            members: members.into_iter().map(member).collect(),
            gauges: gauges.into_iter().map(gauge).collect(),
            elections: elections.map(|it| (millis(it.at), it.term, it.leader)).collect(),
        }
    }

    /// Returns why `/health` fails.
    pub(super) fn illness(&self, health: &Health) -> Option<String> {
        let is_full = self.gauges.iter().any(|gauge| gauge.name == DATA_FULL && gauge.value > 0);
        let full = "the data has reached its limit: delete some, or raise --max-data-bytes";
        self.problem.clone().or_else(|| health.problem()).or_else(|| is_full.then(|| full.into()))
    }
}

/// Returns a time in milliseconds since 1970.
pub fn millis(at: SystemTime) -> u64 {
    at.duration_since(UNIX_EPOCH).map_or(0, |time| time.as_millis() as u64)
}
