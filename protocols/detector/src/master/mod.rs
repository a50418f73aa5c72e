//! The perfect failure detector, P, by a master that watches all others (as in van Renesse and
//! Schneider, "Chain Replication for Supporting High Throughput and Availability", 2004, section
//! 3).
//!
//! If [every node watches every other](super::heartbeat), n nodes send n(n-1) heartbeats in each
//! period. Here they send them only to the *master*, the lowest node that is up. It alone notices
//! crashes, and its own heartbeats tell the others which nodes have crashed.
//!
//! Then who watches the master? All others do. A node that hears nothing from it for two periods
//! knows that it has crashed, and turns to the next node, which is the master from now on.
//!
//! Why it is accurate: a node judges only what it hears in two whole periods, as in the detector
//! above. A change of the master needs more patience. The nodes notice it at different times, up to
//! two periods and two delays apart, and only then send their first heartbeat to the new master, or
//! expect one from it. So they do not judge anyone in the next two periods. A crash that one node
//! has found out stays true, so the others may believe it without another check.
//!
//! Why it is complete: the master notices every crash but its own, which all others notice.
//!
//! Cost: 2(n-1) messages per period. A crash of the master takes two periods longer to replace if
//! the next node has crashed, too.
//!
//! Model: crash-stop, perfect links in any order, synchronous. No quorum. Without synchrony, there
//! could be two masters, and each could declare the other crashed; systems therefore run the master
//! on [consensus](protocols_order).

mod checks;
#[cfg(feature = "lab")]
pub(crate) mod exhibit;

use core::fmt::{self, Display};
use core::time::Duration;

use model::{Never, NodeId, NodeSet, Out, Process, named};
use serde::{Deserialize, Serialize};

use super::Suspicion;
use super::heartbeat::Period;

/// For how many periods a node judges no other after a change of the master.
const PATIENCE: u8 = 2;

/// Shows that the sender is up, and which nodes have crashed.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Heartbeat {
    /// The crashed nodes that the sender knows.
    pub crashed: NodeSet,
}

/// The detector at one node.
///
/// Invariant: every node in `crashed` has crashed.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct MasterDetector {
    me: NodeId,
    all: NodeSet,
    period: Duration,
    mutant: Option<Mutant>,
    has_started: bool,
    /// The nodes heard from in this period, and in the one before.
    heard: NodeSet,
    heard_before: NodeSet,
    /// The periods that must end before this node judges others.
    patience: u8,
    crashed: NodeSet,
}

impl Process for MasterDetector {
    type Request = Never;
    type Indication = Suspicion;
    type Message = Heartbeat;
    type Timer = Period;
    type Record = Never;

    fn start(&mut self, out: &mut Out<Self>) {
        self.has_started = true;
        self.send_heartbeats(out);
        out.set(Period, self.period..self.period);
    }

    fn message(&mut self, from: NodeId, Heartbeat { crashed }: Heartbeat, out: &mut Out<Self>) {
        self.heard.insert(from);
        if self.add_crashed(crashed, out) {
            // The new master may already wait for this heartbeat.
            self.send_heartbeats(out);
        }
    }

    fn timer(&mut self, Period: Period, out: &mut Out<Self>) {
        let heard = match self.mutant {
            Some(Mutant::OnePeriod) => self.heard,
            _ => self.heard.union(self.heard_before),
        };
        (self.heard_before, self.heard) = (self.heard, NodeSet::EMPTY);
        match self.patience.checked_sub(1) {
            Some(left) => self.patience = left,
            None => {
                let silent = self.watched().filter(|node| !heard.contains(*node)).collect();
                self.add_crashed(silent, out);
            }
        }
        self.send_heartbeats(out);
        out.set(Period, self.period..self.period);
    }
}

impl MasterDetector {
    /// Returns the detector of node `me` among `n0` to `n(nodes-1)`. `delay` is the longest time
    /// from sending a message to its arrival, and from the start of one node to that of another.
    pub fn new(
        me: NodeId,
        nodes: usize,
        delay: Duration,
        mutant: Option<Mutant>,
    ) -> MasterDetector {
        MasterDetector {
            me,
            all: NodeSet::first(nodes),
            period: delay * 3,
            mutant,
            has_started: false,
            heard: NodeSet::EMPTY,
            heard_before: NodeSet::EMPTY,
            // In the first period, a node hears from those that have started late.
            patience: 1,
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

    /// Returns the lowest node that is up, as far as this node knows.
    fn master(&self) -> NodeId {
        let mut up = self.all.iter().filter(|node| !self.crashed.contains(*node));
        let first = if self.mutant == Some(Mutant::NoSuccessor) {
            self.all.iter().next()
        } else {
            up.next()
        };
        first.unwrap_or(self.me)
    }

    /// Returns the nodes that this one watches: the master watches all others, and they watch the
    /// master. They send each other heartbeats.
    fn watched(&self) -> impl Iterator<Item = NodeId> + use<> {
        let (me, crashed, master) = (self.me, self.crashed, self.master());
        let is_watched = move |node: &NodeId| {
            *node != me && !crashed.contains(*node) && (master == me || *node == master)
        };
        self.all.iter().filter(is_watched)
    }

    fn send_heartbeats(&self, out: &mut Out<Self>) {
        let crashed = self.crashed;
        self.watched().for_each(|node| out.send(node, Heartbeat { crashed }));
    }

    /// Reports crashed nodes that this one did not know. Returns whether there is a new master.
    fn add_crashed(&mut self, crashed: NodeSet, out: &mut Out<Self>) -> bool {
        let master = self.master();
        // A corrupted message may name this node, or one that does not exist.
        let mut crashed = crashed.intersection(self.all);
        crashed.remove(self.me);
        for node in crashed.iter().filter(|node| !self.crashed.contains(*node)) {
            out.indicate(Suspicion::Suspect(node));
        }
        self.crashed = self.crashed.union(crashed);
        let has_changed = self.master() != master;
        if has_changed {
            self.patience = PATIENCE;
        }
        has_changed
    }
}

named! {
    /// A deliberate bug. Each variant breaks one rule of the protocol.
    pub enum Mutant {
        /// A node reports another after one period without a heartbeat.
        OnePeriod,
        /// No node takes over from a crashed master.
        NoSuccessor,
    }
}

impl Display for Heartbeat {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.crashed.is_empty() {
            true => f.write_str("Heartbeat"),
            false => write!(f, "Heartbeat crashed={}", self.crashed),
        }
    }
}
