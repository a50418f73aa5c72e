//! The events that a node reports to its operator.

use std::path::PathBuf;

use model::NodeId;
use tracing::{info, warn};

use crate::log::Opened;
use crate::peers::PeerEvent;

/// An event that a node reports to its operator.
#[derive(Clone, Debug)]
pub enum Event {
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
    /// The term or its leader has changed as far as this node knows.
    Leader {
        /// The term.
        term: u64,
        /// The leader, if one is known.
        leader: Option<NodeId>,
    },
    /// The state of a connection to a peer has changed.
    Peers(PeerEvent),
    /// A frame from this peer was intact but not a valid message, so the peer probably runs another
    /// version.
    UnreadableMessage(NodeId),
}

impl Event {
    /// Writes the event to the log of the program.
    pub fn log(&self) {
        match self {
            Event::Recovered(opened) => {
                let Opened { frames, bytes, .. } = opened;
                match &opened.discarded {
                    Some(write) => {
                        let discarded = write.bytes;
                        warn!(event = "recovered", frames, bytes, discarded, "recovered {opened}");
                    }
                    None => info!(event = "recovered", frames, bytes, "recovered {opened}"),
                }
            }
            Event::Repairing { file, kept } => warn!(
                event = "repairing",
                "{} is damaged or missing, so this node fetches the lost data from the others. \
                 Check its disk. The old files are in {}; remove them once the node is ready",
                file.display(),
                kept.display()
            ),
            Event::Ready => info!(event = "serving", "ready to serve requests"),
            Event::Leader { term, leader: Some(leader) } => {
                info!(event = "leader", term, leader = leader.0, "{leader} leads term {term}");
            }
            Event::Leader { term, leader: None } => {
                info!(event = "leader", term, "term {term} has no known leader");
            }
            Event::Peers(event) => info!(event = "peers", "{event}"),
            Event::UnreadableMessage(peer) => warn!(
                event = "unreadable",
                peer = peer.0,
                "cannot read a message from {peer}; does it run another version?"
            ),
        }
    }
}
