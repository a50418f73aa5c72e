//! Mutual exclusion by a central server (Coulouris and others, "Distributed Systems", 2012, section
//! 15.2; van Steen and Tanenbaum's "centralized algorithm").
//!
//! A node that wants to enter sends a request to the server and enters when the server grants it.
//! The server grants one node at a time and queues all other requests. A node that leaves releases
//! its grant, and the server grants the first request in the queue.
//!
//! Why it is safe: a node is inside only between the server's grant and its own release, and the
//! server grants no other node before it has received that release.
//!
//! Cost: 3 messages per entry, and two message delays between a leave and the next entry. The
//! server is a single point of failure, and every request passes through it.
//!
//! Model: no faults, perfect links in any order, asynchronous. Nodes do not crash, so plain `send`
//! is enough for every message. No quorum: one node decides. A node's next request may overtake its
//! release; the request then waits in the queue. The server is `n0`, which may enter too: it then
//! sends to itself.
//!
//! Left out: electing another server after a crash, and recovering a lost grant.

mod checks;
#[cfg(feature = "lab")]
pub(crate) mod exhibit;

use alloc::collections::VecDeque;
use core::fmt::{self, Display};

use model::{Never, NodeId, Out, Process, named};
use serde::{Deserialize, Serialize};

use super::{Indication, Request};

/// A message between a node and the server.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Message {
    /// Asks the server for the grant.
    Request,
    /// Gives a node the grant.
    Grant,
    /// Returns the grant to the server.
    Release,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
enum Phase {
    Outside,
    Waiting,
    Inside,
}

/// One node of the algorithm.
///
/// Invariants: only the server uses `holder` and `queue`; they are empty at all other nodes; the
/// queue is empty while there is no holder.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Central {
    me: NodeId,
    phase: Phase,
    /// The node that has the grant.
    holder: Option<NodeId>,
    /// The requests without a grant, in the order in which they arrived.
    queue: VecDeque<NodeId>,
    mutant: Option<Mutant>,
}

const SERVER: NodeId = NodeId(0);

impl Process for Central {
    type Request = Request;
    type Indication = Indication;
    type Message = Message;
    type Timer = Never;
    type Record = Never;

    fn request(&mut self, request: Request, out: &mut Out<Self>) {
        match (request, self.phase) {
            // Coulouris §15.2, to enter.
            (Request::Enter, Phase::Outside) => {
                self.phase = Phase::Waiting;
                out.send(SERVER, Message::Request);
            }
            // Coulouris §15.2, to exit.
            (Request::Leave, Phase::Inside) => {
                self.phase = Phase::Outside;
                out.indicate(Indication::Left);
                if self.mutant != Some(Mutant::NoRelease) {
                    out.send(SERVER, Message::Release);
                }
            }
            (Request::Enter, Phase::Waiting | Phase::Inside) => {}
            (Request::Leave, Phase::Outside | Phase::Waiting) => {}
        }
    }

    fn message(&mut self, from: NodeId, message: Message, out: &mut Out<Self>) {
        match message {
            // Coulouris §15.2, the server: reply at once if no process holds the token, else queue.
            Message::Request if self.me == SERVER => {
                self.queue.push_back(from);
                self.grant_next(out);
            }
            // Coulouris §15.2, the server: on exit, choose the oldest entry in the queue.
            Message::Release if self.me == SERVER && self.holder == Some(from) => {
                self.holder = None;
                if self.mutant != Some(Mutant::ForgetQueue) {
                    self.grant_next(out);
                }
            }
            Message::Grant if from == SERVER && self.phase == Phase::Waiting => {
                self.phase = Phase::Inside;
                out.indicate(Indication::Entered);
            }
            Message::Request | Message::Release | Message::Grant => {}
        }
    }
}

impl Central {
    /// Returns node `me`, outside the critical section.
    pub fn new(me: NodeId, mutant: Option<Mutant>) -> Central {
        Central { me, phase: Phase::Outside, holder: None, queue: VecDeque::new(), mutant }
    }

    /// Grants the first request in the queue, unless another node has the grant.
    fn grant_next(&mut self, out: &mut Out<Self>) {
        let is_free = self.holder.is_none() || self.mutant == Some(Mutant::GrantTwo);
        if let Some(next) = self.queue.pop_front_if(|_| is_free) {
            self.holder = Some(next);
            out.send(next, Message::Grant);
        }
    }
}

named! {
    /// A deliberate bug. Each variant breaks one rule of the protocol.
    pub enum Mutant {
        /// The server grants a request although another node has the grant.
        GrantTwo,
        /// The server ignores its queue when a node leaves.
        ForgetQueue,
        /// A node that leaves sends no release.
        NoRelease,
    }
}

impl Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // Variants without fields print as their names.
        fmt::Debug::fmt(self, f)
    }
}
