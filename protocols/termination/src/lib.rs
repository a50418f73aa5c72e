//! Termination detection: has a distributed computation ended?
//!
//! Nodes are active or passive. At first only the *root*, `n0`, is active. An active node gives
//! tasks to others, and becomes passive when it has done its own part. A task makes its receiver
//! active again. So the computation has terminated once all nodes are passive and no task is in
//! flight, and then it stays so. No node can see that by itself: all nodes can look passive, one
//! after another, while a task is in flight.
//!
//! Requests: [`Request`]; a passive node ignores them. Indications: [`Indication`].
//!
//! Properties, which the `Termination` monitor checks on the true states and tasks:
//! - safety: a node that indicates `terminated` is right;
//! - liveness: if the computation terminates, the root indicates it.
//!
//! | protocol | model | control messages |
//! |---|---|---|
//! | [`dijkstra_scholten`] | no faults, perfect links | 1 per task |
//! | [`safra`] | no faults, perfect links | n per lap of the token, at most 3 laps after the end |
#![cfg_attr(not(feature = "lab"), no_std)]
extern crate alloc;

use core::fmt::{self, Display};

use model::{Event, NodeId, Process, Transition};
use serde::{Deserialize, Serialize};

pub mod dijkstra_scholten;
#[cfg(feature = "lab")]
pub mod lab;
pub mod safra;

/// The node that is active at first, and that detects the termination.
pub const ROOT: NodeId = NodeId(0);

/// A request of the client of an active node.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Request {
    /// Gives a task to another node.
    Assign(NodeId),
    /// Becomes passive.
    Finish,
}

/// An indication to the client.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Indication {
    /// This node has given a task to that one.
    Assigned(NodeId),
    /// This node has received a task from that one, and is active.
    Received(NodeId),
    /// This node is passive.
    Finished,
    /// The computation has terminated.
    Terminated,
}

impl Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Request::Assign(node) => write!(f, "assign a task to {node}"),
            Request::Finish => f.write_str("finish"),
        }
    }
}

impl Display for Indication {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Indication::Assigned(node) => write!(f, "assigned a task to {node}"),
            Indication::Received(node) => write!(f, "received a task from {node}"),
            Indication::Finished => f.write_str("finished"),
            Indication::Terminated => f.write_str("terminated"),
        }
    }
}

/// Returns whether a step of node `me` follows the computation: only the root begins active, an
/// active node assigns tasks, and a task activates its receiver.
fn runs_tasks<P: Process<Request = Request>>(
    step: &Transition<P>,
    me: NodeId,
    task: &P::Message,
    is_active: fn(&P) -> bool,
) -> bool {
    match &step.event {
        Event::Start => is_active(&step.after) == (me == ROOT),
        Event::Request(Request::Assign(to)) => {
            step.receivers(task).contains(*to) == (is_active(step.before) && *to != me)
        }
        Event::Message(_, message) => message != task || is_active(&step.after),
        _ => true,
    }
}
