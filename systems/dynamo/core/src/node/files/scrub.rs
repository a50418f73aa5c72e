//! Reads the files of all replicas in the background, so that damage shows while the other replicas
//! are still sound.

use lsm::engine::{OwnedPosition, Verified};
use model::Out;

use super::scans::Purpose;
use crate::node::{Node, Settings};
use crate::store::{Inspection, rows};

/// The bytes that a scrub reads in a second, without compression. It passes 14 GB in an hour.
const BYTES_PER_SECOND: u64 = 4_000_000;

/// The pages that a step reads of a file, at least.
const STEP_PAGES: usize = 4;

/// The most steps for a tree. Each reads the indexes again, which have about 1 % of the bytes.
const MAX_STEPS: u64 = 32;

impl Settings {
    /// Returns the bytes that a scrub reads in a tick.
    pub(super) fn scrub_bytes(&self) -> u64 {
        (BYTES_PER_SECOND * self.tick.as_millis() as u64 / 1_000).max(1)
    }
}

impl Node {
    pub(super) fn tick_scrub(&mut self) {
        let stored = self.store.replicas().iter().filter(|(_, replica)| replica.has_files());
        let choose = |count| (self.boot % u64::from(count)) as u32;
        self.engine.plan_scrub(stored.map(|(partition, _)| *partition), choose);
        self.continue_scrub();
    }

    pub(super) fn end_scrub_step(&mut self, step: Inspection, out: &mut Out<Self>) {
        let Inspection { last, holes, bytes, .. } = step;
        let has_more = last < self.settings.layout.partition_end(last);
        self.note_scrubbed(bytes, has_more.then(|| last + 1));
        self.note_holes(&holes, out);
        self.continue_scrub();
    }

    /// Ends a step that has read some bytes. Its replica goes on at a place, if there is one.
    pub(super) fn note_scrubbed(&mut self, bytes: u64, next: Option<u64>) {
        let step = Verified {
            bytes,
            next: next.map(|place| OwnedPosition::new(rows::position(&place.to_be_bytes()))),
            ..Verified::default()
        };
        self.engine.end_scrub_step(step);
    }

    fn continue_scrub(&mut self) {
        while let Some((partition, next)) = self.engine.begin_scrub_step() {
            let Some(replica) = self.store.replicas().get(&partition) else {
                self.engine.skip_scrub_step();
                continue;
            };
            let start = self.settings.layout.start(partition);
            let from = next.map_or(start, |it| rows::place_of(it.position().name));
            let share = (replica.layers.tree.size() / MAX_STEPS) as usize;
            let max_bytes = share.max(STEP_PAGES * self.settings.page_bytes);
            let snapshot = replica.snapshot_of_files().into();
            self.begin_scan(partition, snapshot, Purpose::Scrub { from, max_bytes });
        }
    }
}
