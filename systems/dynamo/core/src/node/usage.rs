//! What a node counts for its operators: its keys, and the uses of commands that are not atomic.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::vec::Vec;

use model::Out;
use served::Output;

use super::interface::Census;
use super::{Node, micros};
use crate::connection::Hazard;
use crate::store::Population;

/// The counts since the start.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Usage {
    /// The hazards of which it has warned.
    warned: BTreeSet<Hazard>,
    pub hazardous_commands: u64,
    /// The expired keys whose deletion it has begun.
    pub expired: u64,
}

impl Node {
    /// Counts the uses of hazards, and warns of each kind once.
    pub(super) fn count_hazards(&mut self, uses: Vec<(Hazard, u64)>, out: &mut Out<Self>) {
        for (hazard, count) in uses {
            self.usage.hazardous_commands = self.usage.hazardous_commands.saturating_add(count);
            if self.usage.warned.insert(hazard) {
                let text = format!(
                    "a client has used {}. If the application relies on its atomicity, move to a \
                     cluster that was founded with --consistent",
                    hazard.explanation()
                );
                out.indicate(Output::Warning { event: "not_atomic".into(), text });
            }
        }
    }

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
            expired: self.usage.expired,
            has_quorum: self.reaches_write_quorum(),
        }
    }
}
