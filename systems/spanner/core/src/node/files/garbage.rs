//! Drops old versions from the memtables, and finds the files that no replica has.
//!
//! The scrub finds the garbage that counts of versions miss: a few large rows.

use alloc::vec::Vec;

use lsm::engine::Verified;
use lsm::tree::FileId;
use model::Out;

use crate::message::Message;
use crate::mutant::Mutant;
use crate::names::RangeId;
use crate::node::Node;
use crate::range::Range;
use crate::work::{FileRead, TreeName};

/// A node tolerates no garbage once less than this share of its limit is left.
const NEARLY_FULL_DIVISOR: u64 = 16;

/// The ticks whose bytes a step of the scrub reads: 1 MB, which takes some milliseconds.
const SCRUB_STEP_TICKS: u64 = 5;

/// A replica merges its files if the scrub finds more than this share of garbage.
const GARBAGE_DIVISOR: u64 = 4;

impl Node {
    /// Continues the sweeps, and begins those that are due among some replicas. A sweep ends with
    /// the decision whether the files are worth a merge.
    pub(in crate::node) fn tick_sweeps(&mut self, visited: &[RangeId]) {
        self.store.merging.retain(|id| self.groups.get(*id).is_some());
        self.merge_if_nearly_full(visited);
        let is_due = |id: &&RangeId| {
            self.groups.get(**id).is_some_and(|group| group.machine().head.sweep.is_some())
        };
        self.store.sweeping.extend(visited.iter().filter(is_due));
        let limit = self.local.settings.scan_versions;
        for _ in 0..self.local.settings.batches.sweep_steps {
            let Some(&id) = self.store.sweeping.first() else { return };
            let swept = self.groups.edit(id, |range| {
                range.sweep(limit);
                (range.head.sweep.is_none(), range.is_worth_merging())
            });
            let (has_ended, is_worth_merging) = swept.unwrap_or((true, false));
            if has_ended {
                self.store.sweeping.remove(&id);
            }
            if has_ended && is_worth_merging && self.local.settings.merges_garbage {
                self.store.merging.insert(id);
            }
        }
    }

    /// Begins the next step of the scrub if that is due.
    pub(in crate::node) fn tick_scrub(&mut self, out: &mut Out<Node>) {
        let all = self.groups.from(RangeId(0));
        let stored = all.filter(|(_, group)| !group.machine().versions.files().is_empty());
        self.engine.plan_scrub(stored.map(|(id, _)| TreeName::versions(id)), |it| out.choose(it));
        let Some((tree, from)) = self.engine.begin_scrub_step() else { return };
        let Some(group) = self.groups.get(tree.range) else { return self.engine.skip_scrub_step() };
        let limit = SCRUB_STEP_TICKS * self.local.settings.scrub_bytes;
        self.engine.read(FileRead::Scrub(group.machine().check(from, limit)));
    }

    pub(super) fn end_scrub_step(&mut self, step: Verified) {
        if let Some((tree, Verified { bytes, garbage, .. })) = self.engine.end_scrub_step(step)
            && self.local.settings.merges_garbage
            && (GARBAGE_DIVISOR * garbage > bytes || (garbage > 0 && self.is_nearly_full()))
        {
            self.store.merging.insert(tree.range);
        }
    }

    /// Returns whether it tolerates no garbage, because its disk or its limit refuses new rows.
    fn is_nearly_full(&self) -> bool {
        let limit = self.local.settings.max_bytes;
        self.store.lacks_room || self.groups.size() >= limit - limit / NEARLY_FULL_DIVISOR
    }

    /// Lets one of some replicas merge whose garbage may take the last room. It waits until all its
    /// versions are behind the horizon, so one merge leaves no garbage and none follows it.
    fn merge_if_nearly_full(&mut self, visited: &[RangeId]) {
        let store = &self.store;
        // Each merge needs room for its file, so they do not pile up.
        let is_busy = self.engine.flushing_tree().is_some() || !store.merging.is_empty();
        if !self.is_nearly_full() || is_busy || self.engine.suspect_count() > 0 {
            return;
        }
        let is_due = |range: &Range| {
            let may_have_garbage = match range.versions.files() {
                [] => false,
                [file] => range.versions.memory() > 0 || store.uncollected.contains(&file.id()),
                _ => true,
            };
            may_have_garbage && range.head.changed <= range.head.horizon
        };
        let mut due = visited.iter().copied();
        let id = due.find(|id| self.groups.get(*id).is_some_and(|group| is_due(group.machine())));
        self.store.merging.extend(id);
    }

    /// Finds the files that no replica and no transfer has. They are removed once the records that
    /// have replaced them are durable.
    pub(in crate::node) fn find_unused_files(&mut self, out: &mut Out<Node>) {
        if self.store.directory.is_none() {
            return;
        }
        self.count_memory();
        let mut used = self.release_dropped_files(out);
        used.extend(self.replicas().flat_map(|(_, _, range)| range.file_ids()));
        used.extend(self.groups.incoming_states().flat_map(|(_, range)| range.file_ids()));
        if self.local.mutant != Some(Mutant::RemovesSentFiles) {
            used.extend(self.groups.outgoing_states().flat_map(Range::file_ids));
        }
        let unused = self.engine.unused_files(used.into_iter());
        if unused.is_empty() {
            return;
        }
        if self.local.mutant == Some(Mutant::RemovesFilesEarly) {
            self.remove_files(unused);
        } else {
            out.send_durable(self.local.me, Message::Unlinked(unused));
        }
    }

    pub(in crate::node) fn remove_files(&mut self, files: Vec<FileId>) {
        for file in &files {
            self.store.uncollected.remove(file);
        }
        self.engine.remove(files);
    }

    /// Logs that the commands which have dropped files are applied. Returns the files for which it
    /// cannot do so yet.
    fn release_dropped_files(&mut self, out: &mut Out<Node>) -> Vec<FileId> {
        let droppers = self.replicas().filter(|(_, _, range)| !range.dropped_files.is_empty());
        for id in Vec::from_iter(droppers.map(|(id, ..)| id)) {
            if self.groups.save_applied(id, out) {
                self.groups.edit(id, |range| range.dropped_files = Vec::new());
            }
        }
        self.replicas().flat_map(|(_, _, range)| &range.dropped_files).copied().collect()
    }
}
