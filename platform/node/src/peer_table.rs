//! A value for each peer, which the event loop writes and other threads read without a lock.

use std::sync::atomic::{AtomicU16, Ordering};

use model::NodeId;

use crate::peers::MAX_PEERS;

/// The owner of a free entry. No member has this number.
const FREE: u16 = u16::MAX;

/// The values of at most [`MAX_PEERS`] peers with any numbers. A new peer takes the first free
/// entry, so a search in a small cluster ends after a few steps.
#[derive(Debug)]
pub struct PeerTable<T> {
    owners: [AtomicU16; MAX_PEERS],
    values: [T; MAX_PEERS],
}

impl<T: Default> Default for PeerTable<T> {
    fn default() -> PeerTable<T> {
        let owners = std::array::from_fn(|_| AtomicU16::new(FREE));
        PeerTable { owners, values: std::array::from_fn(|_| T::default()) }
    }
}

impl<T> PeerTable<T> {
    /// Returns the value of a peer, if it has one.
    pub fn get(&self, peer: NodeId) -> Option<&T> {
        self.position(peer.0).map(|index| &self.values[index])
    }

    /// Returns the value of a peer, and adds one if there is room. Only one thread may call this.
    pub fn get_or_add(&self, peer: NodeId) -> Option<&T> {
        self.get(peer).or_else(|| {
            let index = self.position(FREE)?;
            self.owners[index].store(peer.0, Ordering::Relaxed);
            Some(&self.values[index])
        })
    }

    /// Returns the peers with their values.
    pub fn iter(&self) -> impl Iterator<Item = (NodeId, &T)> {
        let owners = self.owners.iter().map(|owner| NodeId(owner.load(Ordering::Relaxed)));
        owners.zip(&self.values).filter(|(owner, _)| owner.0 != FREE)
    }

    /// Frees the entries of all other peers. `reset` gives a value its default again.
    pub fn retain(&self, peers: &[NodeId], reset: impl Fn(&T)) {
        for (owner, value) in self.owners.iter().zip(&self.values) {
            if !peers.contains(&NodeId(owner.load(Ordering::Relaxed))) {
                owner.store(FREE, Ordering::Relaxed);
                reset(value);
            }
        }
    }

    fn position(&self, owner: u16) -> Option<usize> {
        self.owners.iter().position(|entry| entry.load(Ordering::Relaxed) == owner)
    }
}
