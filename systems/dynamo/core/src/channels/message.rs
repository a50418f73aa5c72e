//! What relays send each other, and what they ask of their nodes.

use core::fmt::{self, Display};

use dynamo_types::channels::{Counts, Notice, Publication};
use model::NodeId;
use serde::{Deserialize, Serialize};

/// A message in a session. Each direction numbers its items from 0.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Message {
    /// The number of the session, which its subscribing node has chosen.
    pub session: u64,
    /// The content.
    pub body: Body,
}

/// The content of a message.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Body {
    /// New counts of the sender's subscribers. Item 0 has all counts, and opens the session.
    Counts(u64, Counts),
    /// The sender publishes by those counts from now on.
    Counted(u64),
    /// A message for the receiver's subscribers.
    Publish(u64, Publication),
    /// The sender has passed that message on.
    Delivered(u64),
    /// The sender has ended the session.
    End,
}

/// What a relay asks of its node.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Effect {
    /// Sends a message.
    Send(NodeId, Message),
    /// Replies to a call: with the number of receivers if it has published, and else with 0.
    Reply(u64, usize),
    /// Tells the node's subscribers something.
    Notice(Notice),
}

impl Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.body {
            Body::Counts(number, counts) => write!(f, "Counts {number} of {}", counts.len()),
            Body::Counted(number) => write!(f, "Counted {number}"),
            Body::Publish(number, message) => write!(f, "Publish {number} {message}"),
            Body::Delivered(number) => write!(f, "Delivered {number}"),
            Body::End => f.write_str("End"),
        }
    }
}
