//! The chunks for mutations, as a worker remembers them. It has no table in which to look them up.

use alloc::collections::BTreeMap;

use gfs_names::FileId;

use crate::metadata::Slot;
use crate::settings::Ticks;
use crate::task::Target;

/// The last slot of each file, with the target and the tick at which the log has named it. It
/// answers as the state of that moment would, which the lease and the commit check again.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Slots(BTreeMap<FileId, (Slot, Target, Ticks)>);

impl Slots {
    pub fn get(&self, file: FileId, target: Target) -> Option<Slot> {
        let &(slot, known, _) = self.0.get(&file)?;
        let covers = |offset: u64| offset.checked_sub(slot.start).is_some_and(|it| it < slot.room);
        let fits = match (known, target) {
            (Target::Record, Target::Record) => true,
            (Target::At(_), Target::At(offset)) => covers(offset),
            (Target::Stream(known, _), Target::Stream(id, offset)) => known == id && covers(offset),
            _ => false,
        };
        fits.then_some(slot)
    }

    pub fn insert(&mut self, file: FileId, target: Target, slot: Slot, now: Ticks) {
        self.0.insert(file, (slot, target, now));
    }

    pub fn remove(&mut self, file: FileId) {
        self.0.remove(&file);
    }

    pub fn forget_before(&mut self, tick: Ticks) {
        self.0.retain(|_, (_, _, learned)| *learned >= tick);
    }
}
