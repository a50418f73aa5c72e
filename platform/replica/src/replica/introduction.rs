//! Introductions: how a cluster notices a node that has lost its data.
//!
//! A node with an empty disk may be new. Or it may have forgotten its promises: votes, and entries
//! that a leader counts as stored. It cannot tell which. So each founder of a cluster draws a
//! random identity, and takes part only when all other founders have welcomed it. A founder
//! remembers the first identity of each other one, durably and before it replies, and refuses all
//! later ones.
//!
//! Why it is safe: whoever has made a promise was welcomed by all other founders. After it has lost
//! its disk, each of them that still has its own refuses its new identity. If all founders lose
//! their disks, no promise is left to break.
//!
//! Cost: a cluster begins only when all of its founders run. Later, any majority is enough. Nodes
//! that join a running cluster need no introduction, because each gets a number that no earlier
//! node had.

use core::ops::Range;
use core::time::Duration;

use model::order::Order;
use model::{NodeId, NodeSet, Out};

use super::Replica;
use super::identity::{Introducing, Introductions};
use super::interface::{Command, Indication, Message, Record, Timer};
use crate::Machine;

/// The interval at which a node introduces itself again. Peers need a few tens of milliseconds to
/// connect when a cluster starts, and the messages until then are lost.
const INTERVAL: Range<Duration> = Duration::from_millis(50)..Duration::from_millis(100);

impl<M: Machine, O: Order<Command = Command<M::Command>>> Replica<O, M> {
    /// Returns the same replica with this identity instead of a random one, for explorations: they
    /// would try every identity that a node can draw. The identity must not be 0.
    #[must_use]
    pub fn with_identity(mut self, identity: u64) -> Self {
        self.introductions.identity = identity;
        self
    }

    /// Returns the introductions with which this node takes part without waiting for the other
    /// founders. That is safe only if they never take part again.
    pub fn forced_introductions(&self) -> Introductions {
        Introductions { is_welcome: true, ..self.introductions.clone() }
    }

    /// Returns whether this node takes part: it is not a founder, or all founders have welcomed it.
    pub(crate) fn is_introduced(&self) -> bool {
        self.introductions.is_welcome
    }

    /// Returns the founders that have introduced themselves to this node.
    pub(crate) fn met_founders(&self) -> NodeSet {
        self.introductions.met.keys().copied().collect()
    }

    /// Returns whether this founder must have lost its data, given that another node takes part. A
    /// founder takes part only after this node has met it. Other nodes need a majority of those.
    pub fn has_forgotten(&self, participant: NodeId) -> bool {
        let is_founder = !self.introducing.founders.is_empty();
        if self.introductions.is_welcome || !is_founder || self.is_distrusting() {
            return false;
        }
        let (founders, met) = (self.introducing.founders, &self.introductions.met);
        match founders.contains(participant) {
            true => !met.contains_key(&participant),
            false => !founders.has_majority(met.keys().copied().collect()),
        }
    }

    /// Returns whether this node waits for the other founders.
    pub(super) fn is_introducing(&self) -> bool {
        !self.introductions.is_welcome && !self.introducing.is_refused
    }

    /// Starts the order, or introduces this node first.
    pub(super) fn introduce(&mut self, out: &mut Out<Self>) {
        if self.introductions.is_welcome {
            self.start_order(out);
            return self.send_introductions(out);
        }
        let is_new = self.introductions.identity == 0;
        if is_new {
            let half = |out: &mut Out<Self>| u64::from(out.choose(u32::MAX)) + 1;
            self.introductions.identity = half(out) << 32 | half(out);
        }
        if !self.begin_if_welcome(out) {
            if is_new {
                out.save(Record::Introductions(self.introductions.clone()));
            }
            self.send_introductions(out);
        }
    }

    /// Sends this node's identity to the founders that have not welcomed it yet.
    pub(super) fn send_introductions(&mut self, out: &mut Out<Self>) {
        let Introducing { founders, welcomed_by, is_refused } = self.introducing;
        let is_unknown = founders.iter().any(|node| node != self.me && !welcomed_by.contains(node));
        if !(self.is_introducing() || (self.is_distrusting() && is_unknown && !is_refused)) {
            return;
        }
        let identity = self.introductions.identity;
        for founder in self.introducing.founders.iter() {
            if founder != self.me && !self.introducing.welcomed_by.contains(founder) {
                // Durable: a node that forgot this identity in a crash would be refused.
                out.send_durable(founder, Message::Introduce { identity });
            }
        }
        out.set(Timer::Introduce, INTERVAL);
    }

    /// Tells a founder by which identity this node knows it: the first one.
    pub(super) fn meet(&mut self, node: NodeId, identity: u64, out: &mut Out<Self>) {
        if !self.introducing.founders.contains(node) {
            return;
        }
        let known = self.introductions.met.get(&node).copied().unwrap_or(identity);
        if self.introductions.met.insert(node, known).is_none() {
            out.save(Record::Introductions(self.introductions.clone()));
        }
        // Durable: a founder that forgot this meeting in a crash could welcome another identity.
        out.send_durable(node, Message::KnownAs { identity: known });
    }

    /// Notes whether another founder welcomes this node: it does if it knows no other identity.
    pub(super) fn note_meeting(&mut self, by: NodeId, identity: u64, out: &mut Out<Self>) {
        if !self.is_introducing() {
            if self.is_distrusting() {
                self.introducing.welcomed_by.insert(by);
            }
            return;
        }
        if identity != self.introductions.identity {
            if let Some(distrust) = &mut self.distrust {
                distrust.refused_by.insert(by);
                if distrust.refused_by.len() <= distrust.tolerance.liars {
                    return;
                }
            }
            self.introducing.is_refused = true;
            out.cancel(Timer::Introduce);
            return out.indicate(Indication::Refused { by });
        }
        self.introducing.welcomed_by.insert(by);
        self.begin_if_welcome(out);
    }

    /// Takes part from now on if all other founders have welcomed this node. Returns whether they
    /// have.
    fn begin_if_welcome(&mut self, out: &mut Out<Self>) -> bool {
        let Introducing { founders, welcomed_by, .. } = self.introducing;
        let missing =
            founders.iter().filter(|node| *node != self.me && !welcomed_by.contains(*node));
        let is_welcome = missing.count() <= self.liars();
        if is_welcome {
            self.introductions.is_welcome = true;
            out.save(Record::Introductions(self.introductions.clone()));
            if !self.is_distrusting() {
                out.cancel(Timer::Introduce);
            }
            self.start_order(out);
        }
        is_welcome
    }

    /// Starts the order. If it may have committed commands that the machine lacks, local reads wait
    /// until a leader has said so.
    fn start_order(&mut self, out: &mut Out<Self>) {
        let applied = self.state.slot;
        let is_new = applied == 0 && !self.introducing.founders.is_empty();
        self.has_state = applied == self.order.last_slot() && (is_new || applied > 0);
        self.with_order(out, |order, out| order.start(out));
        // Such an order may decide more when it starts.
        self.has_state &= !self.is_distrusting() || self.delivered() == applied;
        self.has_state |= self.order.remembers_commits() && self.delivered() == applied;
    }
}
