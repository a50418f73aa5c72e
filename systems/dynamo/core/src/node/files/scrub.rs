//! Reads the files of all replicas in the background, so that damage shows while the other replicas
//! are still sound.

use alloc::collections::VecDeque;

use model::Out;

use super::scans::Purpose;
use crate::key::Partition;
use crate::node::{Node, Settings};
use crate::store::Inspection;

/// The bytes that a scrub reads in a second, without compression. It passes 14 GB in an hour.
const BYTES_PER_SECOND: u64 = 4_000_000;

/// The pages that a step reads of a file, at least.
const STEP_PAGES: usize = 4;

/// The most steps for a tree. Each reads the indexes again, which have about 1 % of the bytes.
const MAX_STEPS: u64 = 32;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Scrub {
    /// The replicas that are left in this pass, and the place in the first of them.
    partitions: VecDeque<Partition>,
    place: Option<u64>,
    is_reading: bool,
    /// The bytes that it has read ahead of its rate.
    debt: u64,
    /// The tick before which no pass begins.
    next_pass: u64,
    /// The bytes since the start.
    pub bytes: u64,
}

impl Settings {
    /// Returns the bytes that a scrub reads in a tick.
    pub(super) fn scrub_bytes(&self) -> u64 {
        (BYTES_PER_SECOND * self.tick.as_millis() as u64 / 1_000).max(1)
    }

    fn scrub_ticks(&self) -> u64 {
        (self.scrub_period.as_millis() / self.tick.as_millis().max(1)) as u64
    }
}

impl Node {
    pub(super) fn tick_scrub(&mut self) {
        let scrub = &mut self.files.scrub;
        scrub.debt = scrub.debt.saturating_sub(self.settings.scrub_bytes());
        if scrub.partitions.is_empty() && self.ticks >= scrub.next_pass {
            scrub.next_pass = self.ticks.saturating_add(self.settings.scrub_ticks());
            let stored = self.store.replicas().iter().filter(|(_, replica)| replica.has_files());
            scrub.partitions.extend(stored.map(|(partition, _)| *partition));
            // A node that restarts often would otherwise never reach the last replicas.
            let count = scrub.partitions.len().max(1) as u64;
            scrub.partitions.rotate_left((self.boot % count) as usize);
        }
        self.continue_scrub();
    }

    /// Continues after a step. One without a result is repeated at the next tick.
    pub(super) fn end_scrub_step(&mut self, step: Option<Inspection>, out: &mut Out<Self>) {
        let scrub = &mut self.files.scrub;
        scrub.is_reading = false;
        let Some(Inspection { last, holes, bytes, .. }) = step else { return };
        scrub.bytes += bytes;
        scrub.debt += bytes;
        scrub.place = (last < self.settings.layout.partition_end(last)).then(|| last + 1);
        if scrub.place.is_none() {
            scrub.partitions.pop_front();
        }
        self.note_holes(&holes, out);
        self.continue_scrub();
    }

    fn continue_scrub(&mut self) {
        let scrub = &mut self.files.scrub;
        if scrub.is_reading || scrub.debt >= self.settings.scrub_bytes() {
            return;
        }
        while let Some(&partition) = scrub.partitions.front() {
            if let Some(replica) = self.store.replicas().get(&partition) {
                let from = scrub.place.unwrap_or(self.settings.layout.start(partition));
                let share = (replica.layers.tree.size() / MAX_STEPS) as usize;
                let max_bytes = share.max(STEP_PAGES * self.settings.page_bytes);
                scrub.is_reading = true;
                let snapshot = replica.snapshot_of_files().into();
                return self.begin_scan(partition, snapshot, Purpose::Scrub { from, max_bytes });
            }
            scrub.partitions.pop_front();
            scrub.place = None;
        }
    }
}
