//! Termination detection by a token on a ring that counts the messages (Safra's algorithm;
//! Dijkstra, "Shmuel Safra's Version of Termination Detection", EWD998, 1987).
//!
//! A node is *active* while it works, and may then send tasks to others. A *passive* node does
//! nothing until a task arrives. The computation has terminated when all nodes are passive and no
//! task is in flight. The *root*, `n0`, wants to find out when that is so.
//!
//! Each node counts the tasks that it has sent, less those that it has received. A token travels
//! from the root down the ring: `n(N-1)`, `n(N-2)`, and so on, back to `n0`. An active node keeps
//! it until it is passive, and adds its own count. If the sum is 0 when the token returns, as many
//! tasks have arrived as were sent.
//!
//! That alone proves nothing, because a node *behind* the token, which it has already visited, can
//! become active again. An example: the token has visited `n2`, and then `n1` sends `n2` a task.
//! `n2` becomes active and sends a task back to `n1`. Now the token visits `n1`, which has sent one
//! task and received one: its count is 0, and so is the sum, although `n2` is active.
//!
//! So a node that has received a task becomes *black*. When it passes the token on, it blackens the
//! token, and is white again. In the example, `n1` is black, and the token returns black. The root
//! indicates the termination only if the token returns white with the sum 0, and the root itself is
//! white and passive. Otherwise it sends the token around again.
//!
//! Why it is right: behind the token, only a task makes a node active. The token has counted the
//! sending of the first such task, but not its receipt, so the sum is too high. It can be 0 only if
//! the token also counts the receipt of a task whose sending it has missed. A node behind the token
//! has sent that task, so its receiver is black when the token arrives there.
//!
//! Cost: n messages per lap. After the computation has terminated, the current lap may be in vain,
//! the next one makes all nodes white, and the one after it succeeds. Before that, the token is in
//! motion whenever its holder is passive.
//!
//! Model: no faults, perfect links in any order, asynchronous. Nodes do not crash, so plain `send`
//! is enough for every message. No quorum.
//!
//! Compared with [Dijkstra and Scholten](super::dijkstra_scholten), the cost does not depend on the
//! number of tasks, and the computation may begin at any nodes.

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
    /// The token.
    Token(Token),
}

/// The token.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Token {
    /// The sum of the counts of the nodes that it has visited in this lap: the paper's `q`.
    pub sum: i64,
    /// Whether it has visited a black node.
    pub is_black: bool,
}

/// One node of the algorithm.
///
/// Invariant: at most one node has the token, and none while it is in flight.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Safra {
    me: NodeId,
    nodes: u16,
    is_active: bool,
    /// The number of tasks that this node has sent, less those that it has received: the paper's
    /// `c`.
    count: i64,
    is_black: bool,
    /// The token, while this node has it.
    token: Option<Token>,
    has_terminated: bool,
    mutant: Option<Mutant>,
}

impl Process for Safra {
    type Request = Request;
    type Indication = Indication;
    type Message = Message;
    type Timer = Never;
    type Record = Never;

    fn request(&mut self, request: Request, out: &mut Out<Self>) {
        match request {
            _ if !self.is_active => {}
            // EWD998, rule 0: a sent message counts 1.
            Request::Assign(node) if node != self.me => {
                self.count += 1;
                out.send(node, Message::Task);
                out.indicate(Indication::Assigned(node));
            }
            Request::Assign(_) => {}
            Request::Finish => {
                self.is_active = false;
                out.indicate(Indication::Finished);
                self.pass_token(out);
            }
        }
    }

    fn message(&mut self, from: NodeId, message: Message, out: &mut Out<Self>) {
        match message {
            // EWD998, rules 0 and 3: a received message counts -1 and makes its receiver black.
            Message::Task => {
                self.count -= 1;
                self.is_black = self.mutant != Some(Mutant::StayWhite);
                self.is_active = true;
                out.indicate(Indication::Received(from));
            }
            Message::Token(token) => {
                self.token = Some(token);
                self.pass_token(out);
            }
        }
    }
}

impl Safra {
    /// Returns node `me` of `n0` to `n(nodes-1)`. The root has the token.
    pub fn new(me: NodeId, nodes: usize, mutant: Option<Mutant>) -> Safra {
        // The first token is black, so that the root does not take it for the end of a lap.
        let first = Token { sum: 0, is_black: true };
        let is_root = me == ROOT;
        Safra {
            me,
            nodes: nodes as u16,
            is_active: is_root,
            count: 0,
            is_black: false,
            token: is_root.then_some(first),
            has_terminated: false,
            mutant,
        }
    }

    /// Passes the token on, if this node has it and is passive.
    fn pass_token(&mut self, out: &mut Out<Self>) {
        if self.is_active {
            return;
        }
        let Some(Token { sum, is_black }) = self.token.take() else {
            return;
        };
        // Only a faulty peer sends a sum that overflows.
        let sum = sum.saturating_add(self.count);
        let next = if self.me == ROOT {
            // EWD998: the lap has succeeded.
            let is_balanced = sum == 0 || self.mutant == Some(Mutant::IgnoreCounts);
            if (!is_black && !self.is_black && is_balanced) || self.nodes == 1 {
                self.has_terminated = true;
                return out.indicate(Indication::Terminated);
            }
            // EWD998, rules 1, 5 and 6: the root begins the next lap with a white token.
            Token { sum: 0, is_black: false }
        } else {
            // EWD998, rules 2 and 4: the token takes over the node's count and its blackness.
            Token { sum, is_black: is_black || self.is_black }
        };
        // EWD998, rules 6 and 7: a node that sends the token becomes white.
        self.is_black = false;
        let to = NodeId(self.me.0.checked_sub(1).unwrap_or(self.nodes - 1));
        out.send(to, Message::Token(next));
    }
}

named! {
    /// A deliberate bug. Each variant breaks one rule of the protocol.
    pub enum Mutant {
        /// A node that receives a task stays white.
        StayWhite,
        /// The root ignores the sum of the counts.
        IgnoreCounts,
    }
}

impl Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Message::Task => f.write_str("Task"),
            Message::Token(Token { sum, is_black }) => {
                write!(f, "Token sum={sum} {}", if *is_black { "black" } else { "white" })
            }
        }
    }
}
