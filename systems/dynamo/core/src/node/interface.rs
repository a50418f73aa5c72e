//! The calls that a node takes, and its replies.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt::{self, Display};

use bytes::Bytes;
use dynamo_types::channels::{Counts, Notice, Publication};
use model::NodeId;
use protocols_detector::Status;
use serde::{Deserialize, Serialize};

use crate::request::{BundleOutcome, Outcome, Request};
use crate::roster::Roster;

/// What the ports of a node ask of it.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Call {
    /// A request of a client.
    Execute(Box<Request>),
    /// Asks for the roster.
    Members,
    /// Gives the node with this URL for peers this number, or the next free one.
    Invite(String, NodeId),
    /// Lets a member hand its data over and leave. A member that has failed is removed at once.
    Remove(NodeId),
    /// Asks what the node knows of its cluster.
    Inspect,
    /// Replaces some counts of this node's subscribers.
    Subscribe(Counts),
    /// Publishes a message.
    Publish(Publication),
    /// Executes `PUBSUB` with these arguments.
    InspectChannels(Vec<Bytes>),
    /// Counts the keys of this node.
    Census,
    /// Reports that the disk has become much slower than those of most peers, or no longer is.
    SlowDisk(bool),
    /// Offers consecutive `SET`s of a connection. The first of them take effect at one moment.
    Bundle(Vec<Request>),
}

/// The reply to a call.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Reply {
    /// The result of a request.
    Outcome(Outcome),
    /// The roster with the member that the call has changed, or why it was refused.
    Members(Result<(Roster, Option<NodeId>), String>),
    /// What the node knows.
    Overview(Box<Overview>),
    /// The reply to a call about channels.
    Channels(dynamo_types::Reply),
    /// A notice for the subscribers.
    Notice(Notice),
    /// The numbers of keys.
    Census(Census),
    /// A report has arrived.
    Noted,
    /// The result of an offer of writes.
    Bundle(BundleOutcome),
}

/// The keys of which a node is a primary.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Census {
    /// Each database that has keys, with their number, the number of those that expire, and the
    /// mean of their remaining milliseconds.
    pub databases: Vec<(u8, u64, u64, u64)>,
    /// The expired keys whose deletion it has begun since its start.
    pub expired: u64,
    /// Whether it reaches enough members for a write with the default W.
    pub has_quorum: bool,
}

/// A cluster as one node sees it.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Overview {
    /// That node.
    pub me: NodeId,
    /// The members.
    pub roster: Roster,
    /// For each other member, whether this node can reach it, and what SWIM says about it.
    pub contacts: Vec<(NodeId, bool, Option<Status>)>,
    /// For each partition, its primaries, and the replica of this node if it has one.
    pub partitions: Vec<(Vec<NodeId>, Option<Holding>)>,
    /// What it has repaired since its start.
    pub repairs: Repairs,
}

/// A replica, for operators.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Holding {
    /// The number of its keys.
    pub keys: usize,
    /// The number of the keys and tombstones that show that it has missed a write.
    pub unsettled: usize,
    /// Whether it is at a primary, and has been filled.
    pub is_complete: bool,
}

/// The numbers of repairs.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Repairs {
    /// The keys that requests have shown to be outdated here.
    pub by_requests: u64,
    /// The keys that anti-entropy has brought.
    pub by_anti_entropy: u64,
    /// The replicas that it has handed over to their primaries.
    pub handed_over: u64,
}

impl Display for Call {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Call::Execute(request) => write!(f, "{request}"),
            Call::Members => f.write_str("members"),
            Call::Invite(_, node) => write!(f, "invite {node}"),
            Call::Remove(node) => write!(f, "remove {node}"),
            Call::Inspect => f.write_str("inspect"),
            Call::Subscribe(counts) => write!(f, "subscribe {} topics", counts.len()),
            Call::Publish(message) => write!(f, "publish {message}"),
            Call::InspectChannels(_) => f.write_str("inspect channels"),
            Call::Census => f.write_str("census"),
            Call::SlowDisk(true) => f.write_str("the disk is slow"),
            Call::SlowDisk(false) => f.write_str("the disk is fast"),
            Call::Bundle(requests) => {
                f.write_str("bundle")?;
                requests.iter().try_for_each(|request| write!(f, " {}", request.key))
            }
        }
    }
}

impl Display for Reply {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Reply::Outcome(Ok(answer)) => write!(f, "{answer}"),
            Reply::Outcome(Err(failure)) => write!(f, "{failure}"),
            Reply::Members(Ok((roster, _))) => {
                f.write_str("members")?;
                roster.members().try_for_each(|(node, it)| write!(f, " {node} {}", it.stage))
            }
            Reply::Members(Err(why)) => f.write_str(why),
            Reply::Overview(_) => f.write_str("overview"),
            Reply::Channels(reply) => write!(f, "{reply}"),
            Reply::Notice(notice) => write!(f, "{notice}"),
            Reply::Census(_) => f.write_str("census"),
            Reply::Noted => f.write_str("noted"),
            Reply::Bundle(outcome) => write!(f, "{outcome:?}"),
        }
    }
}
