//! The interface of Chord, and the messages between its nodes.

use alloc::vec::Vec;
use core::fmt::{self, Display};

use model::NodeId;
use serde::{Deserialize, Serialize};

/// A request of a client.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Request {
    /// Asks which node is responsible for a key.
    Lookup(u64),
    /// The node joins the ring, unless it is a member.
    Join,
    /// The node leaves the ring, if it is a member and not part of the permanent base.
    Leave,
}

/// The answer to a client.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Indication {
    /// A node is responsible for the key.
    Found {
        /// The key.
        key: u64,
        /// The responsible node.
        owner: NodeId,
        /// The number of messages that it took to reach that node.
        hops: u32,
    },
    /// The node is a member of the ring.
    Joined,
    /// The node has left the ring.
    Left,
}

impl From<Request> for Option<u64> {
    /// Returns the key of a lookup.
    fn from(request: Request) -> Self {
        match request {
            Request::Lookup(key) => Some(key),
            Request::Join | Request::Leave => None,
        }
    }
}

impl From<Indication> for Result<(u64, NodeId), bool> {
    /// Returns a key with the responsible node, or whether the node is a member from now on.
    fn from(indication: Indication) -> Self {
        match indication {
            Indication::Found { key, owner, .. } => Ok((key, owner)),
            Indication::Joined => Err(true),
            Indication::Left => Err(false),
        }
    }
}

/// How a lookup travels.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Route {
    /// By fingers.
    Fast,
    /// By successors only, because a finger may show to a crashed node.
    Careful,
    /// The sender thinks that the receiver is responsible. If not, the receiver has handed the key
    /// to a node before it.
    Last,
}

/// Why a node looks for the successor of a place.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Purpose {
    /// A client wants to know. The number tells equal lookups apart.
    Client(u64),
    /// The node updates the finger with this number.
    Finger(u32),
    /// The node joins at this place.
    Join,
}

/// A message between two nodes.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Message {
    /// Looks for the successor of a key.
    Find {
        /// The key.
        key: u64,
        /// The node that wants to know.
        asker: NodeId,
        /// What for.
        purpose: Purpose,
        /// The number of messages so far, this one included.
        hops: u32,
        /// How it travels.
        route: Route,
    },
    /// The sender is responsible.
    Found {
        /// The key.
        key: u64,
        /// What the receiver wanted to know it for.
        purpose: Purpose,
        /// The number of messages that it took to reach the sender.
        hops: u32,
    },
    /// The receiver is a member, and has the keys after this predecessor.
    Welcome {
        /// The node before the receiver.
        predecessor: NodeId,
        /// The nodes after it.
        successors: Vec<NodeId>,
    },
    /// A node leaves. Its successor gets its keys.
    Leaving {
        /// The node that leaves.
        node: NodeId,
        /// The node before it.
        predecessor: NodeId,
    },
    /// The receiver is the successor of the sender, which wants to know its neighbours.
    Stabilize,
    /// The neighbours of the sender.
    Neighbours {
        /// The node before it; itself if it has left the ring.
        predecessor: NodeId,
        /// The nodes after it.
        successors: Vec<NodeId>,
    },
}

impl Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Request::Lookup(key) => write!(f, "lookup {key}"),
            Request::Join => f.write_str("join"),
            Request::Leave => f.write_str("leave"),
        }
    }
}

impl Display for Indication {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Indication::Found { key, owner, hops } => {
                write!(f, "key {key} is at {owner}, hops={hops}")
            }
            Indication::Joined => f.write_str("joined"),
            Indication::Left => f.write_str("left"),
        }
    }
}

impl Display for Purpose {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Purpose::Client(number) => write!(f, "#{number}"),
            Purpose::Finger(finger) => write!(f, "finger={finger}"),
            Purpose::Join => f.write_str("join"),
        }
    }
}

impl Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Message::Find { key, asker, purpose, hops, route } => {
                let route = match route {
                    Route::Fast => "",
                    Route::Careful => " careful",
                    Route::Last => " last",
                };
                write!(f, "Find {key} for {asker} {purpose} hops={hops}{route}")
            }
            Message::Found { key, purpose, hops } => write!(f, "Found {key} {purpose} hops={hops}"),
            Message::Welcome { predecessor, successors } => {
                write!(f, "Welcome predecessor={predecessor} successors={successors:?}")
            }
            Message::Leaving { node, predecessor } => {
                write!(f, "Leaving {node} predecessor={predecessor}")
            }
            Message::Stabilize => f.write_str("Stabilize"),
            Message::Neighbours { predecessor, successors } => {
                write!(f, "Neighbours predecessor={predecessor} successors={successors:?}")
            }
        }
    }
}
