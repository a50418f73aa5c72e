//! The keys that a node counts for its operators.

use alloc::collections::BTreeMap;

use model::Out;

use super::interface::Census;
use super::{Node, micros};
use crate::store::Population;

impl Node {
    /// Counts the keys of which this node is a primary.
    pub(super) fn census(&self, out: &Out<Self>) -> Census {
        let mut totals = BTreeMap::<u8, Population>::new();
        for (partition, replica) in self.store.replicas() {
            if self.ring.is_primary(self.me, *partition) {
                for (database, population) in replica.populations() {
                    totals.entry(*database).or_default().add(*population);
                }
            }
        }
        let now = micros(out) / 1_000;
        let describe = |(database, it): (u8, Population)| {
            (database, it.keys, it.expiring, it.mean_expiry().saturating_sub(now))
        };
        Census {
            databases: totals.into_iter().map(describe).collect(),
            expired: self.expired_keys,
            has_quorum: self.reaches_write_quorum(),
        }
    }
}
