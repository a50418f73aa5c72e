//! The events that a node reports to its operator.

use std::net::SocketAddr;
use std::path::PathBuf;

use model::{NodeId, NodeSet};
use node::Event;
use node::log::Opened;
use node::peers::{CloseReason, PeerEvent};
use tracing::info;

/// An event that a node reports to its operator.
#[derive(Clone, Debug)]
pub enum NodeEvent {
    /// The node has recovered from its log.
    Recovered(Opened),
    /// The node has cut its damaged log, and fetches the rest from the others.
    Repairing {
        /// The first file that was damaged or missing.
        file: PathBuf,
        /// The folder that keeps the old files.
        kept: PathBuf,
    },
    /// The node has its state, and serves all requests.
    Ready,
    /// Both ports are open.
    Listening {
        /// The address for clients.
        clients: SocketAddr,
        /// The address for peers.
        peers: SocketAddr,
    },
    /// The term or its leader has changed as far as this node knows.
    Leader {
        /// The term.
        term: u64,
        /// The leader, if one is known.
        leader: Option<NodeId>,
    },
    /// The members of the cluster have changed. A [`NodeSet`] cannot hold a number above 63, so a
    /// node that knows such a member writes this event to the log of the program instead.
    Members {
        /// The members that vote.
        voters: NodeSet,
        /// The members that only receive the log.
        learners: NodeSet,
    },
    /// The state of a connection to a peer has changed.
    Peers(PeerEvent),
    /// A frame from this peer was intact but not a valid message, so the peer probably runs another
    /// version.
    UnreadableMessage(NodeId),
}

impl NodeEvent {
    /// Writes the event to the log of the program.
    pub fn log(&self) {
        match self.clone() {
            NodeEvent::Recovered(opened) => Event::Recovered(opened).log(),
            NodeEvent::Repairing { file, kept } => Event::Repairing { file, kept }.log(),
            NodeEvent::Ready => Event::Ready.log(),
            NodeEvent::Listening { clients, peers } => info!(
                event = "listening",
                pid = std::process::id(),
                clients = clients.to_string(),
                peers = peers.to_string(),
                "listening for clients on {clients} and for peers on {peers}"
            ),
            NodeEvent::Leader { term, leader } => Event::Leader { term, leader }.log(),
            NodeEvent::Members { voters, learners } => {
                log_members(&Vec::from_iter(voters.iter()), &Vec::from_iter(learners.iter()));
            }
            NodeEvent::Peers(
                event @ (PeerEvent::Disconnected(.., CloseReason::WrongCluster(_))
                | PeerEvent::InboundClosed(.., CloseReason::WrongCluster(_))),
            ) => info!(
                event = "peers",
                "{event}. Founders need the same --initial-cluster, token and backup; a node that \
                 joins needs an empty directory and --initial-cluster-state existing, or --join"
            ),
            NodeEvent::Peers(event) => Event::Peers(event).log(),
            NodeEvent::UnreadableMessage(peer) => Event::UnreadableMessage(peer).log(),
        }
    }
}

impl From<Event> for NodeEvent {
    fn from(event: Event) -> NodeEvent {
        match event {
            Event::Recovered(opened) => NodeEvent::Recovered(opened),
            Event::Repairing { file, kept } => NodeEvent::Repairing { file, kept },
            Event::Ready => NodeEvent::Ready,
            Event::Leader { term, leader } => NodeEvent::Leader { term, leader },
            Event::Peers(event) => NodeEvent::Peers(event),
            Event::UnreadableMessage(peer) => NodeEvent::UnreadableMessage(peer),
        }
    }
}

/// Writes the members to the log of the program.
pub(crate) fn log_members(voters: &[NodeId], learners: &[NodeId]) {
    let numbers = |nodes: &[NodeId]| nodes.iter().map(|node| node.0).collect::<Vec<u16>>();
    let set = |nodes: &[NodeId]| {
        format!("{{{}}}", nodes.iter().map(NodeId::to_string).collect::<Vec<_>>().join(" "))
    };
    let others = match learners.is_empty() {
        true => String::new(),
        false => format!(", and {} without a vote", set(learners)),
    };
    info!(
        event = "members",
        voters = ?numbers(voters),
        learners = ?numbers(learners),
        "the members are {}{others}",
        set(voters)
    );
}
