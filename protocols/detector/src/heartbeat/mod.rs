//! The perfect failure detector, P, by heartbeats (after Cachin, Guerraoui and Rodrigues 2011,
//! algorithm 2.5; cited as `CGR`).
//!
//! Every node sends a heartbeat to all others once per period. A node that hears nothing from
//! another for two whole periods reports that it has crashed, and never takes it back.
//!
//! Why it is accurate: a heartbeat follows the one before after a period plus at most one message
//! delay. A period is longer than two delays, so at least one heartbeat arrives within any two
//! periods, even if the other node has started a delay later. Why it is complete: a crashed node
//! sends none. Without a known bound on delays there is no such detector, because a crashed node
//! and a slow one look the same; [`increasing_timeout`](super::increasing_timeout) makes do with
//! one that is right in the end.
//!
//! Cost: n-1 messages per node and period.
//!
//! Model: crash-stop, perfect links in any order, synchronous. No quorum.
//!
//! In the book, a node requests each heartbeat, and waits for one period only.

#[cfg(feature = "lab")]
pub(crate) mod exhibit;

use core::fmt::{self, Display};
use core::time::Duration;

use model::{Invariant, Mark, Never, NodeId, NodeSet, Out, Process, Protocol, named};
use serde::{Deserialize, Serialize};

use super::{Suspicion, reported_have_crashed};

/// Shows that the sender is up.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Heartbeat;

/// The timer that fires at the end of each period.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Period;

/// The detector at one node.
///
/// Invariant: every node in `crashed` has crashed.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct HeartbeatDetector {
    me: NodeId,
    others: NodeSet,
    period: Duration,
    mutant: Option<Mutant>,
    has_started: bool,
    /// The nodes heard from in this period.
    heard: NodeSet,
    /// The nodes heard from in the period before.
    heard_before: NodeSet,
    crashed: NodeSet,
}

impl Process for HeartbeatDetector {
    type Request = Never;
    type Indication = Suspicion;
    type Message = Heartbeat;
    type Timer = Period;
    type Record = Never;

    fn start(&mut self, out: &mut Out<Self>) {
        self.has_started = true;
        self.begin_period(out);
    }

    fn message(&mut self, from: NodeId, Heartbeat: Heartbeat, _: &mut Out<Self>) {
        self.heard.insert(from);
    }

    // CGR algorithm 2.5, Timeout.
    fn timer(&mut self, Period: Period, out: &mut Out<Self>) {
        let heard = match self.mutant {
            Some(Mutant::OnePeriod) => self.heard,
            _ => self.heard.union(self.heard_before),
        };
        let is_silent = |node: &NodeId| !heard.contains(*node) && !self.crashed.contains(*node);
        let silent: NodeSet = self.others.iter().filter(is_silent).collect();
        if self.mutant != Some(Mutant::NeverReport) {
            silent.iter().for_each(|node| out.indicate(Suspicion::Suspect(node)));
            self.crashed = self.crashed.union(silent);
        }
        (self.heard_before, self.heard) = (self.heard, NodeSet::EMPTY);
        self.begin_period(out);
    }
}

impl HeartbeatDetector {
    /// Returns the detector of node `me` among `n0` to `n(nodes-1)`. `delay` is the longest time
    /// from sending a message to its arrival, and from the start of one node to that of another.
    pub fn new(
        me: NodeId,
        nodes: usize,
        delay: Duration,
        mutant: Option<Mutant>,
    ) -> HeartbeatDetector {
        let mut others = NodeSet::first(nodes);
        others.remove(me);
        HeartbeatDetector {
            me,
            others,
            period: delay * 3,
            mutant,
            has_started: false,
            heard: NodeSet::EMPTY,
            // Before its start, a node cannot have heard anything.
            heard_before: others,
            crashed: NodeSet::EMPTY,
        }
    }

    /// Returns whether the node has started. It is false while the node is down.
    pub fn has_started(&self) -> bool {
        self.has_started
    }

    /// Returns the nodes that have crashed, as far as this node knows.
    pub fn crashed(&self) -> NodeSet {
        self.crashed
    }

    fn begin_period(&self, out: &mut Out<Self>) {
        let up = self.others.iter().filter(|&node| !self.crashed.contains(node));
        up.for_each(|node| out.send(node, Heartbeat));
        out.set(Period, self.period..self.period);
    }
}

impl Protocol for HeartbeatDetector {
    type Mutant = Mutant;

    const INVARIANTS: &'static [Invariant<Self>] = &[Invariant {
        name: "reported nodes have crashed",
        holds: |nodes| {
            reported_have_crashed(nodes, |node| (node.me, node.has_started, node.crashed))
        },
    }];

    const MARKS: &'static [Mark<Self>] =
        &[Mark { name: "a crash is reported", seen: |_, node| !node.crashed.is_empty() }];

    fn is_periodic(_: &Heartbeat) -> bool {
        true
    }
}

named! {
    /// A deliberate bug. Each variant breaks one rule of the protocol.
    pub enum Mutant {
        /// A node reports another after one period without a heartbeat.
        OnePeriod,
        /// A node reports nothing.
        NeverReport,
    }
}

impl Display for Heartbeat {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Heartbeat")
    }
}

impl Display for Period {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("period")
    }
}
