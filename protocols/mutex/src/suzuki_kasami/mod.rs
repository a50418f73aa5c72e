//! Mutual exclusion by a token that travels only on request (Suzuki and Kasami, "A Distributed
//! Mutual Exclusion Algorithm", 1985; cited as `SK`).
//!
//! The node that has the token may enter as often as it likes, without a message. A node without it
//! sends a numbered request to all others. When the node with the token leaves, it sends the token
//! to a node that waits.
//!
//! The difficulty is to tell a request that is still open from one that was served long ago,
//! because a request also reaches all the nodes that do not have the token. So every node keeps the
//! highest request number of each node (`RN` in the paper), and the token carries the number of
//! each node's last served request (`LN`). A node waits exactly if its `RN` is one above its `LN`.
//! The token also carries the queue of nodes that wait, so that each of them has its turn.
//!
//! Why it is safe: there is one token, and a node is inside only while it holds it.
//!
//! Cost: no message if the node has the token, otherwise n: n-1 requests and the token. One message
//! delay between a leave and the next entry. The token grows with the number of nodes.
//!
//! Model: no faults, perfect links in any order, asynchronous. Nodes do not crash, so plain `send`
//! is enough for every message. No quorum: the token decides.
//!
//! Left out: the paper's variant with bounded request numbers (§4).

mod checks;
#[cfg(feature = "lab")]
pub(crate) mod exhibit;

use alloc::collections::VecDeque;
use core::fmt::{self, Display};

use model::{ByNode, Never, NodeId, Out, Process, named};
use serde::{Deserialize, Serialize};

use super::{Indication, Request};

/// A message between two nodes.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Message {
    /// Asks for the token. The number counts the sender's requests.
    Request(u64),
    /// Gives the token away.
    Token(Token),
}

/// The right to enter, with the knowledge of who waits for it.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Token {
    /// The number of the last served request of each node: `LN` in the paper.
    served: ByNode<u64>,
    /// The nodes that wait, in the order in which they receive the token: `Q` in the paper.
    queue: VecDeque<NodeId>,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
enum Phase {
    Outside,
    Waiting,
    Inside,
}

/// One node of the algorithm.
///
/// Invariants: a node inside has the token; a node that waits does not. The queue of a token at a
/// node outside is empty.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct SuzukiKasami {
    me: NodeId,
    phase: Phase,
    /// The highest request number of each node that this node knows: `RN` in the paper.
    requested: ByNode<u64>,
    token: Option<Token>,
    mutant: Option<Mutant>,
}

impl Process for SuzukiKasami {
    type Request = Request;
    type Indication = Indication;
    type Message = Message;
    type Timer = Never;
    type Record = Never;

    fn request(&mut self, request: Request, out: &mut Out<Self>) {
        match (request, self.phase) {
            // SK, procedure P1, up to the critical section.
            (Request::Enter, Phase::Outside) => match self.token {
                Some(_) => self.enter(out),
                None => self.request_token(out),
            },
            // SK, procedure P1, after the critical section.
            (Request::Leave, Phase::Inside) => {
                self.phase = Phase::Outside;
                out.indicate(Indication::Left);
                self.record_served();
                self.pass_token(out);
            }
            (Request::Enter, Phase::Waiting | Phase::Inside) => {}
            (Request::Leave, Phase::Outside | Phase::Waiting) => {}
        }
    }

    fn message(&mut self, from: NodeId, message: Message, out: &mut Out<Self>) {
        match message {
            _ if from.index() >= self.requested.len() => {}
            // SK, procedure P2. Requests may overtake each other, so only the highest counts.
            Message::Request(number) => {
                self.requested[from] = self.requested[from].max(number);
                if self.phase == Phase::Outside {
                    self.pass_token(out);
                }
            }
            // SK, procedure P1: wait until PRIVILEGE is received.
            Message::Token(token) if token.served.len() == self.requested.len() => {
                self.token = Some(token);
                if self.phase == Phase::Waiting {
                    self.enter(out);
                }
            }
            Message::Token(_) => {}
        }
    }
}

impl SuzukiKasami {
    /// Returns node `me` of `n0` to `n(nodes-1)`, outside the critical section. `n0` has the token.
    pub fn new(me: NodeId, nodes: usize, mutant: Option<Mutant>) -> SuzukiKasami {
        let none = ByNode::filled(nodes, 0);
        let token = Token { served: none.clone(), queue: VecDeque::new() };
        let token = (me == NodeId(0)).then_some(token);
        SuzukiKasami { me, phase: Phase::Outside, requested: none, token, mutant }
    }

    fn enter(&mut self, out: &mut Out<Self>) {
        self.phase = Phase::Inside;
        out.indicate(Indication::Entered);
    }

    fn request_token(&mut self, out: &mut Out<Self>) {
        self.phase = Phase::Waiting;
        // No node enters 2^64 times. Saturation keeps a forged number from causing a panic.
        let number = self.requested[self.me].saturating_add(1);
        self.requested[self.me] = number;
        let others = self.nodes().filter(|&node| node != self.me);
        others.for_each(|node| out.send(node, Message::Request(number)));
    }

    /// SK, procedure P1: `LN[I] := RN[I]`.
    fn record_served(&mut self) {
        if let Some(token) = &mut self.token
            && self.mutant != Some(Mutant::ForgetServed)
        {
            token.served[self.me] = self.requested[self.me];
        }
    }

    /// Adds the nodes that wait to the token's queue, and sends the token to the first. Keeps it if
    /// no node waits. Has no effect without the token.
    fn pass_token(&mut self, out: &mut Out<Self>) {
        let Some(mut token) = self.token.take() else { return };
        for node in self.nodes().filter(|&node| node != self.me) {
            if self.is_open(node, &token) && !token.queue.contains(&node) {
                token.queue.push_back(node);
            }
        }
        let Some(next) = token.queue.pop_front() else {
            self.token = Some(token);
            return;
        };
        if self.mutant == Some(Mutant::KeepToken) {
            self.token = Some(token.clone());
        }
        out.send(next, Message::Token(token));
    }

    /// Returns whether the last known request of `node` has not been served.
    fn is_open(&self, node: NodeId, token: &Token) -> bool {
        match self.mutant {
            Some(Mutant::ServeAgain) => self.requested[node] > 0,
            _ => self.requested[node] == token.served[node].saturating_add(1),
        }
    }

    fn nodes(&self) -> impl Iterator<Item = NodeId> + use<> {
        NodeId::first(self.requested.len())
    }
}

named! {
    /// A deliberate bug. Each variant breaks one rule of the protocol.
    pub enum Mutant {
        /// A request counts as open although it has been served.
        ServeAgain,
        /// A node that leaves does not record that its request was served.
        ForgetServed,
        /// A node sends a copy of the token and keeps the original.
        KeepToken,
    }
}

impl Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Message::Request(number) => write!(f, "Request #{number}"),
            Message::Token(token) => write!(f, "Token {token}"),
        }
    }
}

/// Prints as `served=[1 0 2] queue=[n1]`.
impl Display for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("served=[")?;
        for node in NodeId::first(self.served.len()) {
            write!(f, "{}{}", if node.0 == 0 { "" } else { " " }, self.served[node])?;
        }
        f.write_str("] queue=[")?;
        for (index, node) in self.queue.iter().enumerate() {
            write!(f, "{}{node}", if index == 0 { "" } else { " " })?;
        }
        f.write_str("]")
    }
}
