//! The inputs and outputs of a served process.

use alloc::string::String;
use alloc::vec::Vec;
use core::fmt::{self, Display};

use model::NodeId;
use serde::{Deserialize, Serialize};

use crate::Version;

/// What a node passes to its process.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Input<C> {
    /// A client calls. Ids increase from one call to the next while the node is up.
    Call {
        /// The number that the reply carries.
        id: u64,
        /// What the client asks for.
        call: C,
    },
    /// No client waits for a call below this id any more.
    Forget {
        /// The lowest id that a client still waits for.
        before: u64,
    },
    /// The connections to peers have something to report.
    Connection(Connection),
    /// An operator asks the leader to hand its role over to this member.
    Transfer(NodeId),
    /// The node is asked to stop. It goes on until [`Exit::Stopped`], or for a limited time.
    Stop,
}

/// What the connections to peers report.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Connection {
    /// This node can send to exactly these members now.
    Connected(Vec<NodeId>),
    /// This member has refused the connection, because it lists this node as removed.
    RemovedBy(NodeId),
    /// A member of another cluster has tried to connect.
    Foreigner {
        /// The number of its cluster.
        cluster: u64,
        /// Its number in that cluster.
        member: NodeId,
    },
    /// The cluster has this version. Until then, a process assumes [`Version::PREVIOUS`].
    Reached(Version),
}

/// What a process asks of its node.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Output<R> {
    /// Answers a call.
    Reply {
        /// The number of the call.
        id: u64,
        /// The answer.
        reply: R,
    },
    /// The result of a call is lost: it may have taken effect or not.
    Unknown {
        /// The number of the call.
        id: u64,
    },
    /// Tells clients something that no call has asked for, such as the event of a watch. It keeps
    /// its place among the replies.
    Notice(R),
    /// Replaces the peers of the node.
    Peers(Peers),
    /// The process can serve clients from now on.
    Ready,
    /// The leader has changed.
    Leader {
        /// The term, view or ballot.
        term: u64,
        /// The leader, if the process knows one.
        leader: Option<NodeId>,
    },
    /// A line for the operator in the node's log.
    Warning {
        /// A short name by which programs find the line.
        event: String,
        /// What is wrong, and what to do.
        text: String,
    },
    /// The node must stop.
    Exit(Exit),
}

/// The members that a node connects to, and those that it refuses.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Peers {
    /// The other members: at most 63 with a seat, and the workers that the process needs now.
    pub members: Vec<Peer>,
    /// The former members, in ascending order. The node tells them that they were removed.
    pub removed: Vec<NodeId>,
}

/// Another member, and where it is.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Peer {
    /// Its number.
    pub member: NodeId,
    /// The URLs of its ports for peers.
    pub urls: Vec<String>,
}

/// The reason why a node stops.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Exit {
    /// It was asked to, and has handed its duties over.
    Stopped,
    /// It was removed from the cluster.
    Removed,
    /// It has lost its data, and with them its promises.
    LostData {
        /// The member that knows it from before.
        by: NodeId,
    },
    /// It has founded a cluster again, while a member of its first one still counts on it.
    FoundedTwice {
        /// That member.
        by: NodeId,
    },
}

impl<C: Display> Display for Input<C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Input::Call { id, call } => write!(f, "#{id} {call}"),
            Input::Forget { before } => write!(f, "forget before #{before}"),
            Input::Connection(Connection::Connected(members)) => {
                f.write_str("connected to")?;
                members.iter().try_for_each(|member| write!(f, " {member}"))
            }
            Input::Connection(Connection::RemovedBy(by)) => write!(f, "removed, says {by}"),
            Input::Connection(Connection::Foreigner { cluster, member }) => {
                write!(f, "{member} of cluster {cluster:x} connects")
            }
            Input::Connection(Connection::Reached(version)) => write!(f, "version {version}"),
            Input::Transfer(member) => write!(f, "transfer to {member}"),
            Input::Stop => f.write_str("stop"),
        }
    }
}

impl<R: Display> Display for Output<R> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Output::Reply { id, reply } => write!(f, "#{id} {reply}"),
            Output::Unknown { id } => write!(f, "#{id} unknown"),
            Output::Notice(notice) => write!(f, "{notice}"),
            Output::Peers(peers) => {
                f.write_str("peers")?;
                peers.members.iter().try_for_each(|peer| write!(f, " {}", peer.member))
            }
            Output::Ready => f.write_str("ready"),
            Output::Leader { term, leader: Some(leader) } => write!(f, "{leader} leads in {term}"),
            Output::Leader { term, leader: None } => write!(f, "no leader in {term}"),
            Output::Warning { event, .. } => write!(f, "warning {event}"),
            Output::Exit(Exit::Stopped) => f.write_str("stopped"),
            Output::Exit(Exit::Removed) => f.write_str("exit: removed"),
            Output::Exit(Exit::LostData { by }) => write!(f, "exit: lost data, says {by}"),
            Output::Exit(Exit::FoundedTwice { by }) => write!(f, "exit: founded twice, says {by}"),
        }
    }
}
