//! The locks and waits of a range, as an operator sees them.

use alloc::collections::BTreeSet;

use spanner_keys::report::{Held, Locks, Name, Wait};

use super::Leader;
use crate::local::Local;
use crate::message::RequestId;

impl Leader {
    /// Adds them to a report. The locks of keys that begin with `detailed` stay apart.
    pub fn report_locks(&self, detailed: &[u8], local: &Local, report: &mut Locks) {
        let mut held = BTreeSet::new();
        for id in self.locks.owners.keys() {
            for (target, mode) in self.locks.of(*id) {
                let mut key = target.start().clone();
                if !key.starts_with(detailed) {
                    key.truncate(local.settings.lock_prefix);
                }
                held.insert(Held { transaction: (*id).into(), key, mode });
            }
        }
        report.held.extend(held);
        for parked in &self.parked {
            let Some((id, blockage)) = parked.id.zip(parked.blockage.as_ref()) else { continue };
            let RequestId(boot, number, _) = id;
            report.waits.push(Wait {
                call: Name { node: parked.from.0, boot, number },
                span: blockage.target.to_span(),
                mode: blockage.mode,
                holders: blockage.holders.iter().map(|id| (*id).into()).collect(),
                time: local.settings.groups.tick * (local.now - parked.since) as u32,
            });
        }
    }
}
