//! The number of bytes that a node has exchanged with its peers, for metrics.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use model::{NodeId, NodeSet};

/// The sizes of all messages since the node started.
#[derive(Debug, Default)]
pub struct Traffic {
    /// The bytes to each peer.
    pub sent: Arc<PeerBytes>,
    /// The bytes from each peer.
    pub received: PeerBytes,
}

/// A number of bytes for each peer.
#[derive(Debug)]
pub struct PeerBytes([AtomicU64; NodeSet::CAPACITY]);

impl Default for PeerBytes {
    fn default() -> PeerBytes {
        PeerBytes(std::array::from_fn(|_| AtomicU64::new(0)))
    }
}

impl PeerBytes {
    /// Counts the bytes of a message.
    pub fn add(&self, peer: NodeId, bytes: usize) {
        if let Some(total) = self.0.get(peer.index()) {
            total.fetch_add(bytes as u64, Ordering::Relaxed);
        }
    }

    /// Returns the peers that have any bytes, with their totals.
    pub fn totals(&self) -> impl Iterator<Item = (NodeId, u64)> {
        let totals = self.0.iter().map(|total| total.load(Ordering::Relaxed));
        NodeId::first(NodeSet::CAPACITY).zip(totals).filter(|(_, total)| *total > 0)
    }
}
