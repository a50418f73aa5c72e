//! Termination detection by a tree of engaged nodes (Dijkstra and Scholten, "Termination Detection
//! for Diffusing Computations", 1980; cited as `DS`).
//!
//! Every task is answered by a *signal*. A node that is not *engaged* becomes engaged by a task,
//! and the sender becomes its parent. It answers all further tasks at once, but the first one only
//! when it is passive and all its own tasks are answered. Then it is no longer engaged. The root is
//! engaged from the beginning. When it is passive and all its tasks are answered, the computation
//! has terminated.
//!
//! Why it is right: the engaged nodes form a tree, because each one has a parent that still waits
//! for its signal. Every active node is engaged, and every task in flight comes from an engaged
//! node. So if the root has no children and no task without an answer, nothing else is left.
//!
//! Cost: one signal per task. In the worst case, every protocol needs as many control messages as
//! there are tasks (Chandy and Misra 1986).
//!
//! Model: no faults, perfect links in any order, asynchronous. Nodes do not crash, so plain `send`
//! is enough for every message. No quorum.
//!
//! Left out: several computations at once, each with its own root.

mod checks;

use core::fmt::{self, Display};

use model::{Never, NodeId, Out, Process, named};
use serde::{Deserialize, Serialize};

use super::{Indication, ROOT, Request};

/// A message between two nodes.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Message {
    /// A task, which makes its receiver active.
    Task,
    /// Answers a task.
    Signal,
}

/// One node of the algorithm.
///
/// Invariants: an active node is engaged, and so is one with unanswered tasks. Only the root is
/// engaged without a parent.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct DijkstraScholten {
    me: NodeId,
    is_active: bool,
    /// The node whose task this one will answer last.
    parent: Option<NodeId>,
    /// The number of this node's tasks that are not answered: the paper's `D`.
    unanswered: u64,
    has_terminated: bool,
    mutant: Option<Mutant>,
}

impl Process for DijkstraScholten {
    type Request = Request;
    type Indication = Indication;
    type Message = Message;
    type Timer = Never;
    type Record = Never;

    fn request(&mut self, request: Request, out: &mut Out<Self>) {
        match request {
            _ if !self.is_active => {}
            Request::Assign(node) if node != self.me => {
                self.unanswered += 1;
                out.send(node, Message::Task);
                out.indicate(Indication::Assigned(node));
            }
            Request::Assign(_) => {}
            Request::Finish => {
                self.is_active = false;
                out.indicate(Indication::Finished);
                self.disengage(out);
            }
        }
    }

    fn message(&mut self, from: NodeId, message: Message, out: &mut Out<Self>) {
        match message {
            Message::Task => {
                let is_engaged = self.is_engaged();
                self.is_active = true;
                out.indicate(Indication::Received(from));
                match is_engaged && self.mutant != Some(Mutant::ReplaceParent) {
                    // DS: an engaged node answers at once.
                    true => out.send(from, Message::Signal),
                    false => self.parent = Some(from),
                }
            }
            Message::Signal => {
                self.unanswered = self.unanswered.saturating_sub(1);
                self.disengage(out);
            }
        }
    }
}

impl DijkstraScholten {
    /// Returns node `me`.
    pub fn new(me: NodeId, mutant: Option<Mutant>) -> DijkstraScholten {
        let is_active = me == ROOT;
        DijkstraScholten {
            me,
            is_active,
            parent: None,
            unanswered: 0,
            has_terminated: false,
            mutant,
        }
    }

    fn is_engaged(&self) -> bool {
        (self.me == ROOT && !self.has_terminated) || self.parent.is_some()
    }

    /// Answers the first task if this node is passive and all its own tasks are answered (DS). The
    /// root then knows that the computation has terminated.
    fn disengage(&mut self, out: &mut Out<Self>) {
        let ignores_own = self.mutant == Some(Mutant::IgnoreOwnTasks);
        if self.is_active || (self.unanswered > 0 && !ignores_own) {
            return;
        }
        if let Some(parent) = self.parent.take() {
            out.send(parent, Message::Signal);
        } else if self.me == ROOT && !self.has_terminated {
            self.has_terminated = true;
            out.indicate(Indication::Terminated);
        }
    }
}

named! {
    /// A deliberate bug. Each variant breaks one rule of the protocol.
    pub enum Mutant {
        /// A passive node answers its parent although its own tasks are not answered.
        IgnoreOwnTasks,
        /// An engaged node takes the sender of each further task as its new parent, and never
        /// answers the old one.
        ReplaceParent,
    }
}

impl Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Message::Task => "Task",
            Message::Signal => "Signal",
        })
    }
}
