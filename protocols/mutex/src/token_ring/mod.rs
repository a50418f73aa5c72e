//! Mutual exclusion by a token that travels around a ring (Le Lann, "Distributed Systems: Towards a
//! Formal Approach", 1977; Coulouris and others, "Distributed Systems", 2012, section 15.2; cited
//! as `C12`).
//!
//! Every node knows only the next node of the ring. A node that receives the token enters if it
//! wants to, and passes the token on when it leaves. A node that does not want to enter passes it
//! on.
//!
//! Why it is safe: there is one token, and a node is inside only while it holds it. Every node
//! enters eventually, because the token visits all nodes in turn.
//!
//! Cost: at most n-1 messages from a request to the entry, and none if the node holds the token.
//! But the token travels even if no node wants to enter, so the number of messages per entry has no
//! bound. An idle node therefore keeps the token for a while before it passes it on.
//!
//! Model: no faults, perfect links in any order, asynchronous. Nodes do not crash, so plain `send`
//! is enough for the token. No quorum: the token decides. The timer only saves messages; safety
//! does not depend on it.
//!
//! Left out: a lost token. [`regenerated_token`](super::regenerated_token) replaces one.

#[cfg(feature = "lab")]
pub(crate) mod exhibit;

use alloc::format;
use alloc::string::String;
use core::fmt::{self, Display};
use core::time::Duration;

use model::{Event, Invariant, Mark, Never, NodeId, Out, Process, Protocol, named};
use serde::{Deserialize, Serialize};

use super::{Indication, Request};

/// The message that travels around the ring.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Message {
    /// The right to enter.
    Token,
}

/// The timer of an idle node that holds the token.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Timer {
    /// Passes the token on.
    Pass,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
enum Phase {
    Outside,
    Waiting,
    Inside,
}

/// One node of the ring.
///
/// Invariants: a node inside has the token; a node that waits does not. The timer is set exactly
/// while a node outside has the token.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct TokenRing {
    me: NodeId,
    next: NodeId,
    /// How long an idle node keeps the token.
    rest: Duration,
    phase: Phase,
    has_token: bool,
    mutant: Option<Mutant>,
}

impl Process for TokenRing {
    type Request = Request;
    type Indication = Indication;
    type Message = Message;
    type Timer = Timer;
    type Record = Never;

    /// The first node begins with the token.
    fn start(&mut self, out: &mut Out<Self>) {
        if self.me == NodeId(0) {
            self.receive_token(out);
        }
    }

    fn request(&mut self, request: Request, out: &mut Out<Self>) {
        match (request, self.phase) {
            (Request::Enter, Phase::Outside) => {
                self.phase = Phase::Waiting;
                if self.has_token {
                    self.enter(out);
                }
            }
            // C12 §15.2: to exit, the process sends the token on to its neighbour.
            (Request::Leave, Phase::Inside) => {
                self.phase = Phase::Outside;
                out.indicate(Indication::Left);
                self.pass_token(out);
            }
            (Request::Enter, Phase::Waiting | Phase::Inside) => {}
            (Request::Leave, Phase::Outside | Phase::Waiting) => {}
        }
    }

    fn message(&mut self, _: NodeId, Message::Token: Message, out: &mut Out<Self>) {
        self.receive_token(out);
    }

    fn timer(&mut self, Timer::Pass: Timer, out: &mut Out<Self>) {
        if self.has_token {
            self.pass_token(out);
        }
    }
}

impl TokenRing {
    /// Returns node `me` of the ring `n0`, `n1`, ..., `n(nodes-1)`, `n0`. While it is idle, it
    /// keeps the token for this long.
    pub fn new(me: NodeId, nodes: usize, rest: Duration, mutant: Option<Mutant>) -> TokenRing {
        let next = NodeId((me.0 + 1) % nodes as u16);
        TokenRing { me, next, rest, phase: Phase::Outside, has_token: false, mutant }
    }

    /// C12 §15.2: a process that requires no access immediately forwards the token; one that
    /// requires it retains the token. Here an idle node forwards it after a rest.
    fn receive_token(&mut self, out: &mut Out<Self>) {
        self.has_token = true;
        if self.phase == Phase::Waiting && self.mutant != Some(Mutant::NeverKeep) {
            self.enter(out);
        } else {
            out.set(Timer::Pass, self.rest..self.rest);
        }
    }

    fn enter(&mut self, out: &mut Out<Self>) {
        self.phase = Phase::Inside;
        if self.mutant != Some(Mutant::PassInside) {
            out.cancel(Timer::Pass);
        }
        out.indicate(Indication::Entered);
    }

    fn pass_token(&mut self, out: &mut Out<Self>) {
        self.has_token = self.mutant == Some(Mutant::KeepToken);
        out.send(self.next, Message::Token);
    }
}

impl Protocol for TokenRing {
    type Mutant = Mutant;

    const INVARIANTS: &'static [Invariant<Self>] = &[
        Invariant { name: "at most one token", holds: one_token },
        Invariant { name: "the node inside has the token", holds: inside_has_token },
    ];

    const MARKS: &'static [Mark<Self>] = &[
        Mark {
            name: "a node enters when the token arrives",
            seen: |event, node| matches!(event, Event::Message(..)) && node.phase == Phase::Inside,
        },
        Mark {
            name: "a node that has the token enters at once",
            seen: |event, node| matches!(event, Event::Request(_)) && node.phase == Phase::Inside,
        },
        Mark {
            name: "an idle node passes the token on",
            seen: |event, _| matches!(event, Event::Timer(Timer::Pass)),
        },
    ];

    /// The token travels even if no node wants to enter.
    fn is_periodic(message: &Message) -> bool {
        matches!(message, Message::Token)
    }
}

fn one_token(nodes: &[&TokenRing]) -> Result<(), String> {
    let mut holders = nodes.iter().filter(|node| node.has_token);
    match (holders.next(), holders.next()) {
        (Some(first), Some(second)) => {
            Err(format!("{} and {} both have the token.", first.me, second.me))
        }
        _ => Ok(()),
    }
}

fn inside_has_token(nodes: &[&TokenRing]) -> Result<(), String> {
    match nodes.iter().find(|node| node.phase == Phase::Inside && !node.has_token) {
        Some(node) => Err(format!("{} is inside, but does not have the token.", node.me)),
        None => Ok(()),
    }
}

named! {
    /// A deliberate bug. Each variant breaks one rule of the protocol.
    pub enum Mutant {
        /// A node passes the token on, but still acts as if it had it.
        KeepToken,
        /// A node that enters while it has the token does not stop the timer that passes it on.
        PassInside,
        /// A node that waits passes the token on.
        NeverKeep,
    }
}

impl Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Token")
    }
}

impl Display for Timer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("pass")
    }
}
