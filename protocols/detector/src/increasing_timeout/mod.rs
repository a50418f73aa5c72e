//! A failure detector with increasing timeouts, of class ◇P (Cachin, Guerraoui and Rodrigues 2011,
//! algorithm 2.7; cited as `CGR`).
//!
//! In each period, a node requests a heartbeat from every other node. At the end of the period it
//! suspects the nodes that have not replied. If a suspected node replies after all, the period was
//! too short, so the next one is longer.
//!
//! Why it is eventually accurate: from some time on, message delays have a bound, though no node
//! knows it. Each mistake makes the period longer, so after finitely many mistakes it exceeds a
//! round trip, and no correct node is suspected any more. Why it is complete: a crashed node never
//! replies.
//!
//! Cost: 2(n-1) messages per node and period.
//!
//! Model: crash-stop, partial synchrony, perfect links, which are the layer below. No quorum.
//!
//! Unlike the book's algorithm, a node sends no new request to a node that still owes it a reply.
//! The link retransmits the first request, so at most one request is in flight to a crashed node.
//!
//! Left out: a separate period for each node, and periods that become shorter again.

mod checks;
#[cfg(feature = "lab")]
pub(crate) mod exhibit;

use alloc::string::String;
use alloc::vec::Vec;
use core::fmt::{self, Display};
use core::time::Duration;

use model::{Never, NodeId, NodeSet, Out, Process, named};
use protocols_link::perfect::{self, PerfectLink};
use protocols_link::{Deliver, Send};
use serde::{Deserialize, Serialize};

use super::Suspicion;

/// The messages of detectors, which travel over perfect links.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Heartbeat {
    /// Requests a heartbeat.
    Request,
    /// Shows that the sender is up.
    Reply,
}

/// The timers of the detector and of its link.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Timer {
    /// The period is over.
    Period,
    /// The timer of the link.
    Link(perfect::Repeat),
}

/// The detector at one node.
///
/// Invariants: nodes in `requested` were sent a request and have not replied to it. `period` never
/// becomes shorter.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct IncreasingTimeout {
    me: NodeId,
    mutant: Option<Mutant>,
    members: NodeSet,
    /// The first period, and the time that each mistake adds to it.
    step: Duration,
    period: Duration,
    /// The nodes that owe a reply.
    requested: NodeSet,
    /// The nodes that have replied in this period.
    alive: NodeSet,
    suspected: NodeSet,
    link: PerfectLink<Heartbeat>,
}

impl Process for IncreasingTimeout {
    type Request = Never;
    type Indication = Suspicion;
    type Message = perfect::Message<Heartbeat>;
    type Timer = Timer;
    type Record = Never;

    fn start(&mut self, out: &mut Out<Self>) {
        self.with_link(out, |link, out| link.start(out));
        self.begin_period(out);
    }

    fn message(&mut self, from: NodeId, message: Self::Message, out: &mut Out<Self>) {
        self.with_link(out, |link, out| link.message(from, message, out));
    }

    fn timer(&mut self, timer: Timer, out: &mut Out<Self>) {
        match timer {
            Timer::Link(repeat) => self.with_link(out, |link, out| link.timer(repeat, out)),
            Timer::Period => self.end_period(out),
        }
    }
}

impl IncreasingTimeout {
    /// Returns the detector of node `me` among `n0` to `n(nodes-1)`. Its first period lasts `step`,
    /// and each mistake makes the next one longer by `step`.
    pub fn new(
        me: NodeId,
        nodes: usize,
        step: Duration,
        mutant: Option<Mutant>,
    ) -> IncreasingTimeout {
        let members = NodeSet::first(nodes);
        IncreasingTimeout {
            me,
            mutant,
            members,
            step,
            period: step,
            requested: NodeSet::EMPTY,
            alive: members,
            suspected: NodeSet::EMPTY,
            link: PerfectLink::new(step, None),
        }
    }

    /// Returns the suspected nodes.
    pub fn suspected(&self) -> NodeSet {
        self.suspected
    }

    /// Returns whether a mistake has made the period longer.
    pub fn has_longer_period(&self) -> bool {
        self.period > self.step
    }

    /// Updates the suspected nodes, and begins the next period (CGR algorithm 2.7, Timeout).
    fn end_period(&mut self, out: &mut Out<Self>) {
        let is_mistaken = !self.alive.intersection(self.suspected).is_empty();
        if is_mistaken && self.mutant != Some(Mutant::NeverGrow) {
            self.period += self.step;
        }
        if self.mutant == Some(Mutant::NeverRestore) {
            self.suspected.iter().for_each(|node| {
                self.alive.remove(node);
            });
        }
        for node in self.members.iter().filter(|&node| node != self.me) {
            if !self.alive.contains(node) && self.suspected.insert(node) {
                out.indicate(Suspicion::Suspect(node));
            } else if self.alive.contains(node) && self.suspected.remove(node) {
                out.indicate(Suspicion::Restore(node));
            }
        }
        self.alive = NodeSet::EMPTY;
        self.begin_period(out);
    }

    /// Requests a heartbeat from every node that owes none.
    fn begin_period(&mut self, out: &mut Out<Self>) {
        for node in self.members.iter() {
            if node != self.me && self.requested.insert(node) {
                self.send(node, Heartbeat::Request, out);
            }
        }
        out.set(Timer::Period, self.period..self.period);
    }

    fn send(&mut self, to: NodeId, payload: Heartbeat, out: &mut Out<Self>) {
        self.with_link(out, |link, out| link.request(Send { to, payload }, out));
    }

    /// Runs a handler of the link, and handles the messages that it delivers.
    fn with_link(
        &mut self,
        out: &mut Out<Self>,
        run: impl FnOnce(&mut PerfectLink<Heartbeat>, &mut Out<PerfectLink<Heartbeat>>),
    ) {
        let lift = (|message| message, Timer::Link, |record| record);
        for Deliver { from, payload } in out.run_child(lift, |child| run(&mut self.link, child)) {
            match payload {
                // CGR algorithm 2.7, HeartbeatRequest.
                Heartbeat::Request => self.send(from, Heartbeat::Reply, out),
                // CGR algorithm 2.7, HeartbeatReply.
                Heartbeat::Reply => {
                    self.requested.remove(from);
                    self.alive.insert(from);
                }
            }
        }
    }
}

/// The invariant of the layer below.
pub fn acknowledged_arrived(nodes: &[&IncreasingTimeout]) -> Result<(), String> {
    perfect::acknowledged_arrived(&nodes.iter().map(|node| &node.link).collect::<Vec<_>>())
}

named! {
    /// A deliberate bug. Each variant breaks one rule of the protocol.
    pub enum Mutant {
        /// A mistake does not make the period longer.
        NeverGrow,
        /// A node that has been suspected once stays suspected.
        NeverRestore,
    }
}

impl Display for Heartbeat {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Heartbeat::Request => "heartbeat?",
            Heartbeat::Reply => "heartbeat",
        })
    }
}

impl Display for Timer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Timer::Period => f.write_str("period"),
            Timer::Link(repeat) => write!(f, "link {repeat}"),
        }
    }
}
