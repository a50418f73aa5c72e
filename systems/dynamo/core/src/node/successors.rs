//! Keeps an origin from sending a slow write again after a later write of its key.
//!
//! The client of the slow write may have given up, and have sent the later one. The origin cannot
//! tell that from two clients, so it treats all writes of a key as those of one.

use alloc::collections::BTreeMap;

use model::NodeId;

use crate::key::Key;

/// The ticks after which a client may have given up on a write. A lost one is repeated before.
pub(super) const SLOW_TICKS: u64 = 3;

/// The latest writes of the keys that have slow ones. Writes are numbered as they arrive.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Successors(BTreeMap<Key, Latest>);

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
struct Latest {
    /// The last write that was sent, with its coordinator.
    sent: Option<(u64, NodeId)>,
    acknowledged: u64,
}

impl Successors {
    /// Keeps track of exactly these keys.
    pub fn watch<'a>(&mut self, keys: impl Iterator<Item = &'a Key>) {
        self.0 =
            keys.map(|key| (key.clone(), self.0.get(key).copied().unwrap_or_default())).collect();
    }

    pub fn note_sent(&mut self, key: &Key, write: u64, coordinator: NodeId) {
        if let Some(latest) = self.0.get_mut(key)
            && latest.sent.is_none_or(|(last, _)| last <= write)
        {
            latest.sent = Some((write, coordinator));
        }
    }

    pub fn note_acknowledged(&mut self, key: &Key, write: u64) {
        if let Some(latest) = self.0.get_mut(key) {
            latest.acknowledged = latest.acknowledged.max(write);
        }
    }

    /// Returns whether a later write was sent.
    pub fn is_followed(&self, key: &Key, write: u64) -> bool {
        self.0.get(key).and_then(|latest| latest.sent).is_some_and(|(last, _)| last > write)
    }

    /// Returns whether a later write may stay ahead after a failover. Those that wait for the same
    /// coordinator are retried in their order.
    pub fn is_passed(&self, key: &Key, write: u64, coordinator: NodeId) -> bool {
        self.0.get(key).is_some_and(|latest| {
            latest.acknowledged > write
                || latest.sent.is_some_and(|(last, node)| last > write && node != coordinator)
        })
    }
}
