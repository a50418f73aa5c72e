//! Rumor mongering (Demers and others, "Epidemic Algorithms for Replicated Database Maintenance",
//! 1987; cited as `D87`).
//!
//! A node that hears a new rumor finds it hot: in every round it tells a random other node. If that
//! one already knew, the rumor is a little less interesting, and after k such answers the node
//! keeps it, but stops spreading it. So the messages end by themselves, although no node knows who
//! has heard the rumor.
//!
//! It is a simple epidemic: nodes are susceptible, infective, or removed. The price of stopping is
//! a *residue* s, the share of nodes that never hear the rumor, because all others have lost
//! interest before. If a node loses interest with a probability of 1/k at each unnecessary contact,
//! then
//!
//! s = e^(-(k+1)(1-s))
//!
//! which is 20 % for k = 1, 6 % for k = 2 and 2 % for k = 3. Counting to k is better than such a
//! coin, because no node gives up early by bad luck. But no rule for stopping is free: if each node
//! sends m messages to random others, a share of e^-m hears none of them. So fewer missed nodes
//! always cost more messages.
//!
//! Why nobody delivers twice or what was never sent: a node keeps the numbers of all rumors that it
//! has heard.
//!
//! Cost: about n·m messages, and as many answers. All that will hear the rumor have heard it after
//! O(log n) rounds.
//!
//! Model: asynchronous, crash-stop; messages may be lost, duplicated and reordered. A contact that
//! does not answer counts as one that already knew: otherwise the last node that is up would never
//! stop. Plain `send` is enough for every message: no node restarts. No quorum.
//!
//! Left out: asking others for rumors (pull), and trying again at once if a contact already knew.

mod checks;
#[cfg(feature = "lab")]
pub(crate) mod exhibit;

use alloc::vec::Vec;
use core::fmt::{self, Display};
use core::time::Duration;

use model::{Never, NodeId, Out, Process, Value, named};
use protocols_broadcast::{Broadcast, BroadcastId, BroadcastSet, Deliver};
use serde::{Deserialize, Serialize};

/// A message between two nodes.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Message<V> {
    /// All rumors that the sender finds hot.
    Rumors(Vec<(BroadcastId, V)>),
    /// The answer: those of them that the sender already knew.
    Known(Vec<BroadcastId>),
}

/// The timer of a node: it is time to tell another node.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Round;

/// The settings of all nodes.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Settings {
    /// The time from one contact to the next.
    pub period: Duration,
    /// k, the number of unnecessary contacts after which a rumor is not hot any more.
    pub interest: u32,
    /// Whether a node does not count, but loses interest with a probability of 1/k each time.
    pub has_coin: bool,
}

/// A rumor that a node still spreads.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct HotRumor<V> {
    id: BroadcastId,
    payload: V,
    /// The number of contacts that already knew it.
    unnecessary: u32,
}

/// A node that spreads rumors.
///
/// Invariants: `known` has every rumor that this node has delivered, and all in `hot`. The timer is
/// set exactly while a rumor is hot.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct RumorMongering<V> {
    me: NodeId,
    nodes: usize,
    mutant: Option<Mutant>,
    settings: Settings,
    /// The number of broadcasts of this node.
    sent: u64,
    known: BroadcastSet,
    hot: Vec<HotRumor<V>>,
    /// Whether the last contact has not answered yet.
    is_waiting: bool,
}

impl<V: Value> Process for RumorMongering<V> {
    type Request = Broadcast<V>;
    type Indication = Deliver<V>;
    type Message = Message<V>;
    type Timer = Round;
    type Record = Never;

    fn request(&mut self, Broadcast(payload): Broadcast<V>, out: &mut Out<Self>) {
        self.sent += 1;
        self.hear(BroadcastId { origin: self.me, number: self.sent }, payload, out);
    }

    fn message(&mut self, from: NodeId, message: Message<V>, out: &mut Out<Self>) {
        match message {
            Message::Rumors(rumors) => {
                let mut known = Vec::new();
                for (id, payload) in rumors {
                    if !self.hear(id, payload, out) {
                        known.push(id);
                    }
                }
                out.send(from, Message::Known(known));
            }
            Message::Known(known) => {
                self.is_waiting = false;
                self.lose_interest(|id| known.contains(&id), out);
            }
        }
    }

    fn timer(&mut self, Round: Round, out: &mut Out<Self>) {
        if self.is_waiting {
            self.lose_interest(|_| true, out);
        }
        self.tell(out);
    }
}

impl<V: Value> RumorMongering<V> {
    /// Returns node `me` among `n0` to `n(nodes-1)`.
    pub fn new(
        me: NodeId,
        nodes: usize,
        settings: Settings,
        mutant: Option<Mutant>,
    ) -> RumorMongering<V> {
        RumorMongering {
            me,
            nodes,
            mutant,
            settings,
            sent: 0,
            known: BroadcastSet::default(),
            hot: Vec::new(),
            is_waiting: false,
        }
    }

    /// Delivers a rumor, which is hot from now on. Returns false if this node already knew it.
    fn hear(&mut self, id: BroadcastId, payload: V, out: &mut Out<Self>) -> bool {
        if !self.known.insert(id) && self.mutant != Some(Mutant::DeliverAgain) {
            return false;
        }
        out.indicate(Deliver { from: id.origin, payload: payload.clone() });
        if self.hot.is_empty() {
            self.set_timer(out);
        }
        self.hot.push(HotRumor { id, payload, unnecessary: 0 });
        true
    }

    /// Tells a random other node all hot rumors (D87, section 1.4: "push").
    fn tell(&mut self, out: &mut Out<Self>) {
        let Some(other) = super::random_other(self.me, self.nodes, out) else {
            return self.hot.clear();
        };
        if self.hot.is_empty() {
            return;
        }
        let rumors = self.hot.iter().map(|rumor| (rumor.id, rumor.payload.clone())).collect();
        out.send(other, Message::Rumors(rumors));
        self.is_waiting = true;
        self.set_timer(out);
    }

    fn set_timer(&self, out: &mut Out<Self>) {
        out.set(Round, self.settings.period / 2..self.settings.period * 3 / 2);
    }

    /// Counts a contact that already knew these rumors (D87, section 1.4: "feedback" and "counter"
    /// or "coin").
    fn lose_interest(&mut self, was_known: impl Fn(BroadcastId) -> bool, out: &mut Out<Self>) {
        let Settings { interest, has_coin, .. } = self.settings;
        if self.mutant == Some(Mutant::NeverStop) {
            return;
        }
        self.hot.retain_mut(|rumor| {
            if !was_known(rumor.id) {
                return true;
            }
            rumor.unnecessary += 1;
            if has_coin { out.choose(interest) > 0 } else { rumor.unnecessary < interest }
        });
        if self.hot.is_empty() {
            out.cancel(Round);
        }
    }
}

named! {
    /// A deliberate bug. Each variant breaks one rule of the protocol.
    pub enum Mutant {
        /// A node delivers a rumor that it already knows.
        DeliverAgain,
        /// A rumor stays hot forever.
        NeverStop,
    }
}

impl<V: Display> Display for Message<V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Message::Rumors(rumors) => {
                f.write_str("Rumors")?;
                rumors.iter().try_for_each(|(id, payload)| write!(f, " {id}={payload}"))
            }
            Message::Known(known) => {
                f.write_str("Known")?;
                known.iter().try_for_each(|id| write!(f, " {id}"))
            }
        }
    }
}

impl Display for Round {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("round")
    }
}
