//! The connections between the nodes of the store: [`node::peers`], which has the details, with the
//! types of this crate.

use std::net::SocketAddr;
use std::ops::Range;
use std::sync::Arc;
use std::time::Instant;

use mio::Registry;
use mio::event::Event;
use model::{NodeId, NodeSet};
pub use node::peers::{
    CloseReason, Counters, HELLO_TIMEOUT, MAX_FRAME, MAX_QUEUED_BYTES,
    MAX_UNIDENTIFIED_CONNECTIONS, PeerEvent, PeersError, Target,
};

use crate::tls::Credentials;

/// The connections of one node to its peers.
#[derive(Debug)]
pub struct Peers(pub(crate) node::peers::Peers);

impl Peers {
    /// The number of tokens that the connections need.
    pub const REQUIRED_TOKENS: usize = node::peers::Peers::REQUIRED_TOKENS;

    /// Listens on `listen`, and prepares connections to `peers`, which are all nodes but this one.
    ///
    /// # Errors
    /// Fails if the port cannot be opened, or if `tokens` or `peers` are invalid.
    pub fn new(
        me: NodeId,
        cluster: u64,
        listen: SocketAddr,
        peers: Vec<(NodeId, Target)>,
        registry: Registry,
        tokens: Range<usize>,
    ) -> Result<Peers, PeersError> {
        node::peers::Peers::new(me, cluster, listen, peers, registry, tokens).map(Peers)
    }

    /// Uses TLS for all connections. Must be called before the first tick.
    pub fn use_tls(&mut self, credentials: Arc<Credentials>) {
        self.0.use_tls(credentials.to_node());
    }

    /// Connects to exactly these peers from now on.
    pub fn set_peers(&mut self, peers: &[(NodeId, Target)]) {
        self.0.set_peers(peers);
    }

    /// Disconnects the nodes that were removed. They learn why when they connect again.
    pub fn set_removed(&mut self, removed: NodeSet) {
        self.0.set_removed(removed.iter().collect());
    }

    /// Returns a peer that has said that this node was removed.
    pub fn removed_by(&self) -> Option<NodeId> {
        self.0.removed_by()
    }

    /// Returns the cluster and the number of the last node that has connected from another cluster.
    pub fn last_foreigner(&self) -> Option<(u64, NodeId)> {
        self.0.last_foreigner()
    }

    /// Queues one frame for `to`, whose payload `encode` appends.
    pub fn send(&mut self, to: NodeId, encode: impl FnOnce(&mut Vec<u8>)) {
        self.0.send(to, encode);
    }

    /// Writes the queued frames.
    pub fn flush(&mut self) {
        self.0.flush();
    }

    /// Processes an event of the poll, and passes every received frame to `deliver`.
    pub fn process_event(&mut self, event: &Event, deliver: &mut impl FnMut(NodeId, &[u8])) {
        self.0.process_event(event, deliver);
    }

    /// Opens and closes connections. The poll must not sleep beyond the returned time.
    pub fn tick(&mut self, now: Instant) -> Option<Instant> {
        self.0.tick(now)
    }

    /// Returns the current counts of connections and frames.
    pub fn counters(&self) -> Counters {
        self.0.counters()
    }

    /// Returns whether there is a connection to this peer.
    pub fn is_connected(&self, peer: NodeId) -> bool {
        self.0.is_connected(peer)
    }

    /// Returns the peers to which there is a connection.
    pub fn connected(&self) -> impl Iterator<Item = NodeId> {
        self.0.connected()
    }

    /// Returns the number of bytes that are queued for `to` and not yet written.
    pub fn queued(&self, to: NodeId) -> usize {
        self.0.queued(to)
    }

    /// Removes and returns the events since the last call, oldest first.
    pub fn take_events(&mut self) -> impl Iterator<Item = PeerEvent> + '_ {
        self.0.take_events()
    }
}
