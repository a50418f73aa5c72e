//! The requests, indications, messages and timers of the exhibit.

use std::fmt::{self, Display};

use model::{NodeId, named};
use serde::{Deserialize, Serialize};

use crate::{Outcome, Refusal};

pub const FRONT: NodeId = NodeId(0);
pub const CATALOG: NodeId = NodeId(1);

named! {
    /// A service that `front` calls.
    pub enum Service {
        /// It has one instance.
        Catalog,
        /// It has all other instances.
        Reviews,
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Request {
    /// A client asks for something that needs a service.
    Call { id: u64, service: Service, is_idempotent: bool },
    /// The client of the newest call in flight leaves.
    Cancel,
    /// Discovery removes an instance of `reviews`, or adds it again.
    Toggle(NodeId),
    /// The proxy changes to its other policy.
    Reload,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Indication {
    /// The request finds no free worker.
    Waits(u64),
    /// An instance executes a request that is not idempotent.
    Executed(u64),
    /// Such a request is lost, because the instance has closed its idle connection.
    Raced(u64),
    Responded(u64, Outcome),
    Refused(u64, Refusal),
    Cancelled(u64),
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Message {
    Call { id: u64, attempt: u8, is_idempotent: bool, meets_close: bool },
    Reply { id: u64, attempt: u8, outcome: Outcome },
}

/// The deadline of the current attempt of a request.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Timeout(pub u64);

fn method(is_idempotent: bool) -> &'static str {
    if is_idempotent { "GET" } else { "POST" }
}

impl Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Request::Call { id, service, is_idempotent } => {
                write!(f, "#{id} {} {service}", method(is_idempotent))
            }
            Request::Cancel => f.write_str("cancel"),
            Request::Toggle(node) => write!(f, "toggle {node}"),
            Request::Reload => f.write_str("reload"),
        }
    }
}

impl Display for Indication {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Indication::Waits(id) => write!(f, "#{id} waits for a worker"),
            Indication::Executed(id) => write!(f, "#{id} executed"),
            Indication::Raced(id) => write!(f, "#{id} meets the close of an idle connection"),
            Indication::Responded(id, outcome) => write!(f, "#{id} {outcome}"),
            Indication::Refused(id, refusal) => write!(f, "#{id} refused: {refusal}"),
            Indication::Cancelled(id) => write!(f, "#{id} cancelled"),
        }
    }
}

impl Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Message::Call { id, attempt, is_idempotent, .. } => {
                write!(f, "{} #{id}.{attempt}", method(is_idempotent))
            }
            Message::Reply { id, attempt, outcome } => write!(f, "Reply #{id}.{attempt} {outcome}"),
        }
    }
}

impl Display for Timeout {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "timeout #{}", self.0)
    }
}
