//! Connections from and to workers. They exist only while the process lists the other end.
//!
//! A connection opens for the first message, and closes after 10 s without one.

use model::NodeId;
use served::{MAX_WORKERS, is_worker};

use super::{MAX_PEERS, Peers};

impl Peers {
    /// The number of tokens that the connections need after [`Peers::allow_workers`].
    pub(crate) const TOKENS_WITH_WORKERS: usize = Peers::REQUIRED_TOKENS + 2 * MAX_WORKERS;

    /// Makes room for workers. Must be called before the first tick.
    pub(crate) fn allow_workers(&mut self) {
        self.max_peers = MAX_PEERS + MAX_WORKERS;
    }

    /// Returns whether a node is a worker. In a system without them, its number means nothing.
    pub(crate) fn is_worker(&self, node: NodeId) -> bool {
        self.max_peers > MAX_PEERS && is_worker(node)
    }

    /// Returns whether this node and another one connect only on demand.
    pub(super) fn is_on_demand(&self, peer: NodeId) -> bool {
        self.is_worker(self.me) || self.is_worker(peer)
    }

    /// Returns the number of members with a seat that are connected to this node.
    pub(crate) fn seated_callers(&self) -> usize {
        let callers = self.inbound.iter().flatten().filter_map(|connection| connection.peer);
        callers.filter(|peer| !self.is_worker(*peer)).count()
    }

    /// Closes the connections on demand that the process no longer lists.
    pub(super) fn close_unlisted(&mut self) {
        let mut outbound = std::mem::take(&mut self.outbound);
        outbound.retain(|connection| !connection.is_leaving || !self.is_on_demand(connection.peer));
        self.outbound = outbound;
    }
}
