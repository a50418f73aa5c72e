//! Reads the files of all replicas in the background, so that damage shows while other replicas
//! are still sound. It also finds the garbage that counts of versions miss: a few large rows.
//!
//! The scrub reads through the operating system's cache, so it sees a block on the disk only once
//! that has evicted it. It merges the files of a range if more than a quarter of its bytes are
//! garbage.

use alloc::boxed::Box;
use alloc::collections::VecDeque;

use model::Out;

use crate::message::RangeId;
use crate::node::Node;
use crate::settings::Ticks;
use crate::work::{Check, Checked, Job, Place};

/// The ticks whose bytes one job reads: 1 MB, which keeps a thread for some milliseconds.
const STEP_TICKS: u64 = 5;

/// A replica merges its files if more than this share of its bytes is garbage.
const GARBAGE_DIVISOR: u64 = 4;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Scrub {
    /// The replicas that are left in this pass, and the place in the first of them.
    ranges: VecDeque<RangeId>,
    place: Option<Place>,
    /// The bytes of that replica before the place, and the garbage among them.
    bytes: u64,
    garbage: u64,
    is_running: bool,
    /// The ticks before which no job, and no pass, begins.
    next_step: Ticks,
    next_pass: Ticks,
}

impl Node {
    /// Begins the next job of the scrub if that is due.
    pub(in crate::node) fn tick_scrub(&mut self, out: &mut Out<Node>) {
        let (now, settings) = (self.local.now, &self.local.settings);
        let scrub = &mut self.store.scrub;
        if scrub.is_running || now < scrub.next_step {
            return;
        }
        if scrub.ranges.is_empty() && now >= scrub.next_pass {
            scrub.next_pass = now + settings.scrub_period;
            let all = self.groups.from(RangeId(0));
            let stored = all.filter(|(_, group)| !group.machine().versions.files().is_empty());
            scrub.ranges.extend(stored.map(|(id, _)| id));
            if scrub.ranges.len() > 1 {
                // A node that restarts often would otherwise never reach the last replicas.
                scrub.ranges.rotate_left(out.choose(scrub.ranges.len() as u32) as usize);
            }
        }
        let Some(&id) = scrub.ranges.front() else { return };
        let Some(group) = self.groups.get(id) else { return self.leave_scrubbed_replica() };
        let limit = STEP_TICKS * settings.scrub_bytes;
        let check = Check::new(group.machine(), scrub.place.take(), limit);
        scrub.is_running = true;
        self.blocks.jobs.push_back(Job::Scrub(Box::new(check)));
    }

    /// Continues after a job that has read some bytes, at a place or else with the next replica.
    pub(super) fn end_scrub_step(&mut self, Checked { bytes, garbage, next }: Checked) {
        let is_nearly_full = self.is_nearly_full();
        let scrub = &mut self.store.scrub;
        self.counts.scrubbed_bytes += bytes;
        scrub.is_running = false;
        scrub.next_step = self.local.now + bytes.div_ceil(self.local.settings.scrub_bytes.max(1));
        scrub.bytes += bytes;
        scrub.garbage += garbage;
        scrub.place = next;
        if scrub.place.is_some() {
            return;
        }
        if GARBAGE_DIVISOR * scrub.garbage > scrub.bytes || (is_nearly_full && scrub.garbage > 0) {
            self.store.merging.extend(scrub.ranges.front().copied());
        }
        self.leave_scrubbed_replica();
    }

    /// Continues with the next replica.
    pub(super) fn leave_scrubbed_replica(&mut self) {
        let scrub = &mut self.store.scrub;
        scrub.ranges.pop_front();
        scrub.place = None;
        scrub.bytes = 0;
        scrub.garbage = 0;
        scrub.is_running = false;
    }
}
