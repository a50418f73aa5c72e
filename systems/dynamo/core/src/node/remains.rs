//! Spreads the freeing of a large key over ticks, so that the node does not seem to have failed.

use super::Node;
use crate::store::{Record, Staging};

/// The entries that a tick frees. No node adds as many in that time.
const FREED_ENTRIES: usize = 200_000;

impl Node {
    /// Keeps the memory of the objects that a record is about to drop.
    pub(super) fn keep_remains(&mut self, record: &Record) {
        match record {
            Record::Update(update) if update.change.clears() => {
                self.store.get(&update.key).0.inspect(|object| self.remains.keep(object));
            }
            Record::Staging(key, step) if **step == Staging::Abort => {
                self.store.staged(key).inspect(|object| self.remains.keep(object));
            }
            Record::Drop(partition) => {
                let replica = self.store.replicas().get(partition).into_iter();
                for slot in replica.flat_map(|it| it.slots(self.settings.layout.start(*partition)))
                {
                    self.remains.keep(&slot.object);
                }
            }
            _ => {}
        }
    }

    pub(super) fn tick_remains(&mut self) {
        self.remains.free(FREED_ENTRIES);
    }
}
