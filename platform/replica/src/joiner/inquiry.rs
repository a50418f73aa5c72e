//! The messages with which nodes join through the ports for peers, and their meaning for a
//! [`Replicated`](crate::Replicated) machine. A system that has them needs no calls about members
//! in its protocol for clients.

use alloc::string::{String, ToString};

use model::NodeId;
use serde::{Deserialize, Serialize};

use super::calls::{Listing, MemberCall};
use super::roster::Roster;
use crate::replica::Operation;
use crate::replicated::{ReplicatedCommand, ReplicatedQuery, ReplicatedReply};

/// A question at the port for peers.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Inquiry {
    /// Asks which member the node is. It answers even without its state.
    Identity,
    /// Asks for the members that the node knows.
    Roster,
    /// Lists or changes the members.
    Call {
        /// The cluster that the caller means, if it knows one. Another one refuses the call.
        cluster: Option<u64>,
        /// The call.
        call: MemberCall,
    },
}

/// The answer to an [`Inquiry`].
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Response {
    /// Answers [`Inquiry::Identity`].
    Identity {
        /// The number of the cluster.
        cluster: u64,
        /// The number of the member.
        node: NodeId,
        /// The last slot that it has applied.
        applied: u64,
    },
    /// Answers [`Inquiry::Roster`].
    Roster(Roster),
    /// Answers [`Inquiry::Call`].
    Members(Listing),
    /// The node has refused or failed, for this reason.
    Failed(String),
}

impl MemberCall {
    /// Returns the operation that executes the call, once an [`Admission`](super::Admission) has
    /// accepted it.
    pub fn operation<C, Q>(&self) -> Operation<ReplicatedCommand<C>, ReplicatedQuery<Q>> {
        match self.change() {
            Some(change) => Operation::Update(ReplicatedCommand::Member(change)),
            None => Operation::Read(ReplicatedQuery::Members),
        }
    }
}

impl Response {
    /// Translates the reply to the [`operation`](MemberCall::operation) of a call.
    pub fn of_reply<R>(cluster: u64, reply: ReplicatedReply<R>) -> Response {
        let (directory, changed) = match reply {
            ReplicatedReply::Members(directory) => (directory, None),
            ReplicatedReply::Changed(Ok(node), directory) => (directory, Some(node)),
            ReplicatedReply::Changed(Err(error), _) => return Response::Failed(error.to_string()),
            ReplicatedReply::Machine(_) => unreachable!("The call is not for the machine."),
        };
        Response::Members(Listing::of(cluster, &directory, changed))
    }
}
