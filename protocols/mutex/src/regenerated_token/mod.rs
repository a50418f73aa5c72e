//! A token ring that replaces a lost token by exactly one new one (after Le Lann, "Distributed
//! Systems: Towards a Formal Approach", 1977, who elects the node that creates it; cited as `L77`).
//!
//! As in the [token ring](super::token_ring), the node that has the token may enter. But links may
//! lose messages, and the token is one. A node that has missed the token for some time sends a
//! search around the ring. The node that has the token stops the search. If the search comes back,
//! no node has the token, and the searching node creates a new one.
//!
//! Two things could still go wrong. **The old token may only be late.** Tokens are therefore
//! numbered, and each hop adds one. A search carries the highest number that it has met, and a node
//! that has seen it ignores tokens up to that number. So a search invalidates a token that it
//! overtakes, and a new token has a higher number than all earlier ones. A duplicate of a token is
//! ignored for the same reason. **Two nodes may search at once.** A node that searches stops the
//! searches of higher nodes, and gives up its own when it forwards that of a lower one. So at most
//! one of two searches comes back and counts.
//!
//! Why it is safe: at any time at most one token has a number that its receiver accepts. No timer
//! is involved: a search that begins too early costs messages, but does no harm.
//!
//! Cost: that of the token ring. A lost token costs a search of n messages, unless that is lost
//! too.
//!
//! Model: no faults of nodes, fair-loss links in any order, asynchronous. The timers repeat a
//! search, so plain `send` is enough for every message. No quorum: a search must pass all nodes.
//!
//! Left out: nodes that crash, with which the ring would have to be repaired. Where every message
//! is sent again until it is acknowledged, no token is lost, and none needs to be replaced.

mod checks;
#[cfg(feature = "lab")]
pub(crate) mod exhibit;

use core::fmt::{self, Display};
use core::time::Duration;

use model::{Never, NodeId, Out, Process, named};
use serde::{Deserialize, Serialize};

use super::{Indication, Request};

/// A message to the next node of the ring.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Message {
    /// The right to enter, with its number.
    Token(u64),
    /// Looks for the token.
    Search {
        /// The node that searches.
        origin: NodeId,
        /// The number of its search.
        attempt: u64,
        /// The highest number of a token that the search has met.
        highest: u64,
    },
}

/// The timers of a node.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Timer {
    /// An idle node passes the token on.
    Pass,
    /// A node has missed the token for long.
    Search,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
enum Phase {
    Outside,
    Waiting,
    Inside,
}

/// How long a node waits before it acts.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Timeouts {
    /// How long an idle node keeps the token.
    pub rest: Duration,
    /// How long a node misses the token before it searches for it.
    pub patience: Duration,
}

/// One node of the ring.
///
/// Invariants: a node inside has the token, and a node with the token does not search. `highest` is
/// at least the number of every token that the node has received or sent, and never falls.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct RegeneratedToken {
    me: NodeId,
    next: NodeId,
    timeouts: Timeouts,
    phase: Phase,
    has_token: bool,
    /// The highest number of a token that this node knows. It ignores tokens up to this number.
    highest: u64,
    /// The number of searches that this node has begun.
    attempts: u64,
    /// Whether the last of them is still valid.
    is_searching: bool,
    mutant: Option<Mutant>,
}

impl Process for RegeneratedToken {
    type Request = Request;
    type Indication = Indication;
    type Message = Message;
    type Timer = Timer;
    type Record = Never;

    /// The first node begins with the token.
    fn start(&mut self, out: &mut Out<Self>) {
        if self.me == NodeId(0) {
            self.hold_token(1, out);
        } else {
            self.miss_token(out);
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
            (Request::Leave, Phase::Inside) => {
                self.phase = Phase::Outside;
                out.indicate(Indication::Left);
                self.pass_token(out);
            }
            (Request::Enter, Phase::Waiting | Phase::Inside) => {}
            (Request::Leave, Phase::Outside | Phase::Waiting) => {}
        }
    }

    fn message(&mut self, _: NodeId, message: Message, out: &mut Out<Self>) {
        match message {
            Message::Token(number) => {
                if number > self.highest || self.mutant == Some(Mutant::AnyNumber) {
                    self.hold_token(number, out);
                }
            }
            // L77: the controller that has the token stops the search.
            Message::Search { .. } if self.has_token => {}
            Message::Search { origin, attempt, highest } => {
                self.highest = self.highest.max(highest);
                if origin == self.me {
                    self.end_search(attempt, out);
                } else {
                    self.forward_search(origin, attempt, out);
                }
            }
        }
    }

    fn timer(&mut self, timer: Timer, out: &mut Out<Self>) {
        match timer {
            Timer::Pass if self.has_token => self.pass_token(out),
            Timer::Search if !self.has_token => self.search(out),
            Timer::Pass | Timer::Search => {}
        }
    }
}

impl RegeneratedToken {
    /// Returns node `me` of the ring `n0`, `n1`, ..., `n(nodes-1)`, `n0`.
    pub fn new(
        me: NodeId,
        nodes: usize,
        timeouts: Timeouts,
        mutant: Option<Mutant>,
    ) -> RegeneratedToken {
        RegeneratedToken {
            me,
            next: NodeId((me.0 + 1) % nodes as u16),
            timeouts,
            phase: Phase::Outside,
            has_token: false,
            highest: 0,
            attempts: 0,
            is_searching: false,
            mutant,
        }
    }

    /// Returns the highest number of a token that this node knows.
    pub fn highest(&self) -> u64 {
        self.highest
    }

    fn hold_token(&mut self, number: u64, out: &mut Out<Self>) {
        self.has_token = true;
        self.highest = number;
        self.is_searching = false;
        out.cancel(Timer::Search);
        if self.phase == Phase::Waiting {
            self.enter(out);
        } else {
            out.set(Timer::Pass, self.timeouts.rest..self.timeouts.rest);
        }
    }

    fn enter(&mut self, out: &mut Out<Self>) {
        self.phase = Phase::Inside;
        out.cancel(Timer::Pass);
        out.indicate(Indication::Entered);
    }

    /// Sends the token with the next number. This node knows the number from then on, so that a
    /// search that follows the token carries it.
    fn pass_token(&mut self, out: &mut Out<Self>) {
        // No token makes 2^64 hops. Saturation keeps a forged number from causing a panic.
        let number = self.highest.saturating_add(1);
        if self.next == self.me {
            return self.hold_token(number, out);
        }
        self.has_token = false;
        if self.mutant != Some(Mutant::ForgetSent) {
            self.highest = number;
        }
        out.send(self.next, Message::Token(number));
        self.miss_token(out);
    }

    fn miss_token(&mut self, out: &mut Out<Self>) {
        out.set(Timer::Search, self.timeouts.patience..self.timeouts.patience);
    }

    /// Begins a search, or repeats one that has not come back.
    fn search(&mut self, out: &mut Out<Self>) {
        if !self.is_searching {
            self.is_searching = true;
            self.attempts = self.attempts.saturating_add(1);
        }
        let (origin, attempt, highest) = (self.me, self.attempts, self.highest);
        out.send(self.next, Message::Search { origin, attempt, highest });
        self.miss_token(out);
    }

    /// Of two searches, that of the lower node goes on.
    fn forward_search(&mut self, origin: NodeId, attempt: u64, out: &mut Out<Self>) {
        if self.mutant != Some(Mutant::SearchTogether) {
            if self.is_searching && self.me < origin {
                return;
            }
            self.is_searching = false;
        }
        let highest = self.highest;
        out.send(self.next, Message::Search { origin, attempt, highest });
    }

    /// L77: a search that has passed all controllers proves that the token is lost. One from before
    /// this node saw the token, or a lower node's search, proves nothing.
    fn end_search(&mut self, attempt: u64, out: &mut Out<Self>) {
        if self.is_searching && attempt == self.attempts && self.mutant != Some(Mutant::NoNewToken)
        {
            self.hold_token(self.highest.saturating_add(1), out);
        }
    }
}

named! {
    /// A deliberate bug. Each variant breaks one rule of the protocol.
    pub enum Mutant {
        /// A node accepts every token, whatever its number.
        AnyNumber,
        /// A node does not remember the number of the token that it sends.
        ForgetSent,
        /// Searches do not stop each other.
        SearchTogether,
        /// A node whose search comes back does not create a token.
        NoNewToken,
    }
}

impl Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Message::Token(number) => write!(f, "Token #{number}"),
            Message::Search { origin, attempt, highest } => {
                write!(f, "Search {origin}.{attempt} highest={highest}")
            }
        }
    }
}

impl Display for Timer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Timer::Pass => "pass",
            Timer::Search => "search",
        })
    }
}
