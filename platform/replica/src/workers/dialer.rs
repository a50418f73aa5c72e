//! Connections on demand. A node lists a peer while it has messages for that peer.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::vec::Vec;
use core::mem;

use model::NodeId;
use served::{MAX_WORKERS, Peer};

use super::Ticks;

/// The ticks without a message after which a connection is closed: 10 s.
const IDLE: Ticks = 20;

/// The number of messages that wait for connections: one for each worker.
const MAX_HELD: usize = MAX_WORKERS;

/// The peers that a node needs now, besides those of the mesh of seated members.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Dialer {
    peers: BTreeMap<NodeId, Demand>,
    /// The peers whose addresses must be looked up.
    wanted: BTreeSet<NodeId>,
    connected: BTreeSet<NodeId>,
    /// Whether the node has yet to get the peers.
    pub has_news: bool,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
struct Demand {
    /// Its URLs, once they are known.
    urls: Vec<String>,
    used: Ticks,
}

/// Messages that wait for a connection. They are dropped if it takes long, as any message may be.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Outbox<T> {
    /// Each message has its recipient, and whether it has seen a call of `expire`.
    held: Vec<(NodeId, T, bool)>,
}

impl Dialer {
    /// Notes a message for a node, and returns whether that is connected.
    pub fn demand(&mut self, node: NodeId, now: Ticks) -> bool {
        let demand = self.peers.entry(node).or_insert_with(|| {
            self.wanted.insert(node);
            Demand::default()
        });
        demand.used = now;
        !demand.urls.is_empty() && self.connected.contains(&node)
    }

    pub fn set_connected(&mut self, nodes: &[NodeId]) {
        self.connected = nodes.iter().copied().collect();
    }

    /// Drops the idle peers, and looks up again those that do not answer. They may have moved.
    pub fn tick(&mut self, now: Ticks) {
        let count = self.peers.len();
        self.peers.retain(|_, demand| now <= demand.used + IDLE);
        self.has_news |= self.peers.len() < count;
        let is_missing = |(node, demand): &(&NodeId, &Demand)| {
            demand.urls.is_empty() || !self.connected.contains(node)
        };
        self.wanted.extend(self.peers.iter().filter(is_missing).map(|(node, _)| *node));
    }

    pub fn take_wanted(&mut self) -> BTreeSet<NodeId> {
        mem::take(&mut self.wanted)
    }

    /// Notes the URLs of a node, if it is needed.
    pub fn learn(&mut self, node: NodeId, urls: &[String]) {
        if let Some(demand) = self.peers.get_mut(&node).filter(|it| it.urls != urls) {
            demand.urls = urls.to_vec();
            self.has_news = true;
        }
    }

    /// Returns the needed peers whose URLs are known.
    pub fn peers(&self) -> impl Iterator<Item = Peer> {
        let known = self.peers.iter().filter(|(_, demand)| !demand.urls.is_empty());
        known.map(|(node, demand)| Peer { member: *node, urls: demand.urls.clone() })
    }
}

impl<T> Default for Outbox<T> {
    fn default() -> Outbox<T> {
        Outbox { held: Vec::new() }
    }
}

impl<T> Outbox<T> {
    /// Keeps a message, unless too many wait.
    pub fn hold(&mut self, to: NodeId, message: T) {
        if self.held.len() < MAX_HELD {
            self.held.push((to, message, false));
        }
    }

    /// Removes and returns the messages to the nodes that can be reached, in their order.
    pub fn release(&mut self, mut is_reached: impl FnMut(NodeId) -> bool) -> Vec<(NodeId, T)> {
        let ready = self.held.extract_if(.., |(to, ..)| is_reached(*to));
        ready.map(|(to, message, _)| (to, message)).collect()
    }

    /// Drops the messages that have waited since before the last call.
    pub fn expire(&mut self) {
        self.held.retain_mut(|(_, _, is_old)| !mem::replace(is_old, true));
    }
}
