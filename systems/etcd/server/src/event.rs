//! The events that a node reports to its operator.

use std::net::SocketAddr;
use std::path::PathBuf;

use model::{NodeId, NodeSet};
use tracing::{info, warn};

use crate::log::Opened;
use crate::peers::PeerEvent;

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
    /// The members of the cluster have changed.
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
        let list = |nodes: &NodeSet| nodes.iter().map(|node| node.0).collect::<Vec<u16>>();
        match self {
            NodeEvent::Recovered(opened) => {
                let Opened { frames, bytes, .. } = opened;
                match &opened.discarded {
                    Some(write) => {
                        let discarded = write.bytes;
                        warn!(event = "recovered", frames, bytes, discarded, "recovered {opened}");
                    }
                    None => info!(event = "recovered", frames, bytes, "recovered {opened}"),
                }
            }
            NodeEvent::Repairing { file, kept } => warn!(
                event = "repairing",
                "{} is damaged or missing, so this node fetches the lost data from the others. \
                 Check its disk. The old files are in {}; remove them once the node is ready",
                file.display(),
                kept.display()
            ),
            NodeEvent::Ready => info!(event = "serving", "ready to serve requests"),
            NodeEvent::Listening { clients, peers } => info!(
                event = "listening",
                pid = std::process::id(),
                clients = clients.to_string(),
                peers = peers.to_string(),
                "listening for clients on {clients} and for peers on {peers}"
            ),
            NodeEvent::Leader { term, leader: Some(leader) } => {
                info!(event = "leader", term, leader = leader.0, "{leader} leads term {term}");
            }
            NodeEvent::Leader { term, leader: None } => {
                info!(event = "leader", term, "term {term} has no known leader");
            }
            NodeEvent::Members { voters, learners } => {
                let (voting, learning) = (list(voters), list(learners));
                let others = match learners.is_empty() {
                    true => String::new(),
                    false => format!(", and {learners} without a vote"),
                };
                info!(
                    event = "members",
                    voters = ?voting,
                    learners = ?learning,
                    "the members are {voters}{others}"
                );
            }
            NodeEvent::Peers(event) => info!(event = "peers", "{event}"),
            NodeEvent::UnreadableMessage(peer) => warn!(
                event = "unreadable",
                peer = peer.0,
                "cannot read a message from {peer}; does it run another version?"
            ),
        }
    }
}
