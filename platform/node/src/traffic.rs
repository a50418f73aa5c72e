//! The number of bytes that a node has exchanged with its peers, for metrics.

use std::sync::atomic::{AtomicU64, Ordering};

use model::NodeId;

use crate::peer_table::PeerTable;

/// The sizes of all messages of the current peers since the node started.
#[derive(Debug, Default)]
pub struct Traffic {
    /// The bytes to each peer.
    pub sent: PeerBytes,
    /// The bytes from each peer.
    pub received: PeerBytes,
    /// The number of messages to all peers.
    sent_messages: AtomicU64,
}

/// A number of bytes for each peer.
#[derive(Debug, Default)]
pub struct PeerBytes(PeerTable<AtomicU64>);

impl Traffic {
    /// Returns the number of messages that this node has sent to peers since it started.
    pub fn sent_messages(&self) -> u64 {
        self.sent_messages.load(Ordering::Relaxed)
    }

    /// Counts a message, and its bytes if it goes to a member with a seat.
    pub(crate) fn note_sent(&self, seated: Option<NodeId>, bytes: usize) {
        if let Some(peer) = seated {
            self.sent.add(peer, bytes);
        }
        self.sent_messages.fetch_add(1, Ordering::Relaxed);
    }

    /// Forgets all other peers.
    pub(crate) fn retain(&self, peers: &[NodeId]) {
        for bytes in [&self.sent, &self.received] {
            bytes.0.retain(peers, |total| total.store(0, Ordering::Relaxed));
        }
    }
}

impl PeerBytes {
    /// Counts the bytes of a message. Only the event loop calls this.
    pub fn add(&self, peer: NodeId, bytes: usize) {
        if let Some(total) = self.0.get_or_add(peer) {
            total.fetch_add(bytes as u64, Ordering::Relaxed);
        }
    }

    /// Returns the peers that have any bytes, in ascending order, with their totals.
    pub fn totals(&self) -> impl Iterator<Item = (NodeId, u64)> {
        let totals = self.0.iter().map(|(peer, total)| (peer, total.load(Ordering::Relaxed)));
        let mut totals: Vec<_> = totals.filter(|(_, total)| *total > 0).collect();
        totals.sort_unstable();
        totals.into_iter()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn former_peers_make_room_for_any_number_of_later_ones() {
        let traffic = Traffic::default();
        for peer in (1..200).map(NodeId) {
            traffic.retain(&[NodeId(0), peer]);
            traffic.sent.add(peer, 7);
            traffic.sent.add(NodeId(0), 1);
        }
        assert!(traffic.sent.totals().eq([(NodeId(0), 199), (NodeId(199), 7)]));
    }
}
