//! The reads of a node's clients, from their arrival until the state is recent enough for them.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::mem;

use super::incarnation::Incarnation;

/// The reads that wait for the order or for the state, each with the id of its request.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct Reads<Q> {
    /// The reads that wait for the next batch.
    pub unsent: Vec<(u64, Q)>,
    /// The batches without a response from the order, by number.
    pub batches: BTreeMap<u64, Batch<Q>>,
    /// The number of batches in this incarnation.
    pub last_batch: u64,
    /// The reads that wait until the machine has applied a slot, by slot.
    pub by_slot: BTreeMap<u64, Vec<(u64, Q)>>,
    /// The local reads that wait until the machine reflects the log of this node at its start.
    pub early: Vec<(u64, Q)>,
}

/// Reads that share one request to the order.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct Batch<Q> {
    pub reads: Vec<(u64, Q)>,
    /// Whether the batch was already pending when the retry timer last fired.
    pub is_old: bool,
}

impl<Q> Reads<Q> {
    pub fn new() -> Reads<Q> {
        let (batches, by_slot) = (BTreeMap::new(), BTreeMap::new());
        Reads { unsent: Vec::new(), batches, last_batch: 0, by_slot, early: Vec::new() }
    }

    /// Puts all unsent reads into a batch and returns its number, unless there are none or
    /// `max_open` batches have no response yet.
    pub fn open_batch(&mut self, incarnation: &Incarnation, max_open: usize) -> Option<u64> {
        if self.unsent.is_empty() || self.batches.len() >= max_open {
            return None;
        }
        self.last_batch += 1;
        let number = incarnation.batch(self.last_batch);
        self.batches.insert(number, Batch { reads: mem::take(&mut self.unsent), is_old: false });
        Some(number)
    }

    /// Lets the reads of a batch wait for a slot. Returns false if they were sent again in a later
    /// batch.
    pub fn permit(&mut self, batch: u64, slot: u64) -> bool {
        let Some(Batch { reads, .. }) = self.batches.remove(&batch) else { return false };
        self.by_slot.entry(slot).or_default().extend(reads);
        true
    }

    /// Removes and returns the reads of the first slot, if it is at most `applied`.
    pub fn take_permitted(&mut self, applied: u64) -> Option<Vec<(u64, Q)>> {
        Some(self.by_slot.first_entry().filter(|reads| *reads.key() <= applied)?.remove())
    }

    /// Marks the reads of all batches as unsent.
    pub fn resend_all(&mut self) {
        self.unsent.extend(mem::take(&mut self.batches).into_values().flat_map(|it| it.reads));
    }

    /// Marks the reads of the batches as unsent that were already open at the last call.
    pub fn resend_old(&mut self) {
        let old = self.batches.extract_if(.., |_, batch| mem::replace(&mut batch.is_old, true));
        self.unsent.extend(old.flat_map(|(_, batch)| batch.reads));
    }

    /// Drops the reads whose ids are below `before`.
    pub fn forget(&mut self, before: u64) {
        let batches = self.batches.values_mut().map(|batch| &mut batch.reads);
        let lists = [&mut self.unsent, &mut self.early].into_iter().chain(batches);
        for reads in lists.chain(self.by_slot.values_mut()) {
            reads.retain(|(id, _)| *id >= before);
        }
    }

    /// Returns the number of reads that wait for a response of the order.
    pub fn in_flight(&self) -> usize {
        self.batches.values().map(|batch| batch.reads.len()).sum()
    }
}
