//! Keeps the memtables of all replicas and incoming states within their share of the memory.
//!
//! One flush runs at a time. If flushes fall behind, the node is *congested*: its leaders let
//! writes wait, its followers drop entries, and transfers to it pause.
//!
//! A flush merges the memtable with the files of similar size, or with all if a quarter of the
//! versions may be garbage. On a full disk, or within a sixteenth of `--max-data-bytes`, any
//! garbage of a range is enough, once it has had no write for `--version-retention`.
//!
//! On a full disk, the node keeps its memtables until there is room, and still removes the files of
//! a dropped table. Once the memtables have a quarter of the memory, it receives no range and
//! applies no staged writes from files, so the rows of such a commit may stay locked. After any
//! other failure to write, it warns and retries. Once writers wait for that, it fails `/readyz` and
//! hands its leaderships over.

use alloc::boxed::Box;
use alloc::format;
use alloc::vec::Vec;
use core::ops::Bound::{Excluded, Unbounded};

use lsm::tree::{Bounds, FileId, Flush, Flushed};
use model::Out;
use served::Output;
use spanner_keys::Timestamp;

use crate::message::RangeId;
use crate::mutant::Mutant;
use crate::node::{Node, Record};
use crate::range::{Range, TreeId, file_of, keep_all};
use crate::settings::Ticks;
use crate::work::{Job, Outcome, describe};

/// The memory is counted again whenever this share of it may have been added.
const COUNT_DIVISOR: u64 = 256;

/// Of the memtables with this share of the largest one, the one that is longest unchanged is
/// flushed. The halves that a sequential load leaves behind are among them.
const CANDIDATE_DIVISOR: u64 = 3;

/// The bytes that a file takes in a checkpoint, about.
const FILE_RECORD_BYTES: u64 = 1 << 10;

/// The retry periods after which a failed flush is repeated.
const PAUSE_RETRIES: Ticks = 4;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Flushing {
    /// The size of all memtables at the last count, and that of the versions in files.
    memory: u64,
    stored: u64,
    pub file_bytes: u64,
    /// The intake of the groups at the last count.
    counted_at: u64,
    /// The bytes that they had logged at the last early trim of their logs.
    trimmed_at: u64,
    /// The number of seals since the start.
    seals: u32,
    pub is_running: bool,
    /// The replica of the last merge, and whether no other flush has begun since.
    merged: RangeId,
    is_merge: bool,
    /// Why the last flush has failed to write, and the tick before which none begins.
    failure: Option<files::Error>,
    pause_until: Ticks,
    /// Whether the memtables exceed their limit. That is congestion, unless the disk is full.
    is_short_of_memory: bool,
    is_congested: bool,
}

/// The layers that a flush writes to its file.
#[derive(Clone, Copy, PartialEq)]
enum Input {
    /// The memtable of a tree, with the files of similar size.
    Memtable(TreeId),
    /// All layers of the versions.
    AllLayers,
    /// A memtable of the state that is being received. No file joins it: they have other keys.
    Incoming(TreeId),
}

impl Node {
    /// Bounds the logs and the memtables, and begins a flush if one is due.
    pub(in crate::node) fn review_memory(&mut self, out: &mut Out<Node>) {
        if self.store.directory.is_none() {
            return;
        }
        let intake = self.groups.intake();
        let logged = self.groups.logged();
        let settings = &self.local.settings;
        if logged - self.store.flushing.trimmed_at > settings.log_bytes() {
            self.store.flushing.trimmed_at = logged;
            self.groups.trim();
        }
        if intake - self.store.flushing.counted_at > settings.memory_bytes / COUNT_DIVISOR {
            self.count_memory();
        }
        self.review_congestion(out);
        let flushing = &self.store.flushing;
        if !flushing.is_running
            && self.local.now >= flushing.pause_until
            && let Some((id, input)) = self.next_to_flush()
        {
            if let Input::Incoming(tree) = input {
                self.begin_incoming_flush(id, tree, out);
            } else if self.groups.save_applied(id, out) {
                self.begin_flush(id, input, out);
            }
        }
    }

    pub(in crate::node) fn is_short_of_memory(&self) -> bool {
        self.store.flushing.is_short_of_memory
    }

    pub(crate) fn is_congested(&self) -> bool {
        self.store.flushing.is_congested
    }

    /// Returns whether it takes no data because its disk fails.
    pub(in crate::node) fn is_stuck(&self) -> bool {
        self.is_congested() && self.store.flushing.failure.is_some()
    }

    pub(in crate::node) fn memtable_bytes(&self) -> u64 {
        self.store.flushing.memory
    }

    /// Returns the approximate size of a checkpoint.
    pub(in crate::node) fn checkpoint_bytes(&self) -> u64 {
        let stored = match self.is_running() {
            true => self.store.flushing.stored,
            false => self.replicas().map(|(_, _, range)| stored_size(range)).sum(),
        };
        let records = FILE_RECORD_BYTES * self.store.files.len() as u64;
        self.groups.size().saturating_sub(stored) + records
    }

    /// Applies the record of a flush. A split since the seal has given that to both halves.
    pub(in crate::node) fn apply_flushed(&mut self, flushed: &Flushed, purged: &[(Bounds, i64)]) {
        for id in self.replicas_with_seal(flushed.id()) {
            self.groups.edit(id, |range| range.finish_flush(flushed, purged));
        }
        for id in Vec::from_iter(self.groups.incoming_states().map(|(id, _)| id)) {
            self.groups.edit_incoming(id, |range| range.finish_flush(flushed, purged));
        }
    }

    fn replicas_with_seal(&self, file: FileId) -> Vec<RangeId> {
        let has_seal = |range: &Range| {
            range.trees().filter_map(|(_, tree)| tree.sealed()).any(|it| it.1 == file)
        };
        self.replicas().filter(|(_, _, range)| has_seal(range)).map(|(id, ..)| id).collect()
    }

    pub(super) fn count_memory(&mut self) {
        let memory = self.memtables().map(|(_, size, _)| size).sum();
        let stored = self.replicas().map(|(_, _, range)| stored_size(range)).sum();
        let flushing = &mut self.store.flushing;
        flushing.memory = memory;
        flushing.stored = stored;
        flushing.file_bytes = self.store.files.values().sum();
        flushing.counted_at = self.groups.intake();
    }

    pub(super) fn end_flush(&mut self, flush: &Flush, outcome: Outcome, out: &mut Out<Node>) {
        self.store.flushing.is_running = false;
        if !matches!(outcome, Outcome::Flushed(..)) {
            // It may have left a part of its file, which no record names. The log needs the room.
            self.remove_files(Vec::from([flush.id()]));
        }
        match outcome {
            Outcome::Flushed(flushed, index) => {
                let purged = flush.whole_retention().map(|it| it.deletions.clone());
                let purged = purged.unwrap_or_default();
                self.apply_flushed(&flushed, &purged);
                if let Some((file, (offset, index))) = flushed.file().zip(index) {
                    let capacity = self.local.settings.cache_bytes();
                    self.blocks.cache.insert((file.id(), offset), index, capacity);
                    self.store.files.insert(file.id(), file.length());
                    if flush.whole_retention().is_none_or(|it| it.horizon < file.newest()) {
                        self.store.uncollected.insert(file.id());
                    }
                    self.counts.flushed_bytes += file.length();
                }
                self.store.flushing.failure = None;
                out.save(Record::Flushed(flushed, purged));
            }
            Outcome::Unreadable(why) => self.note_damage(&[why.file], &format!("{why}"), out),
            Outcome::Failed(error) => {
                if self.store.flushing.is_merge {
                    self.store.merging.extend(self.replicas_with_seal(flush.id()));
                }
                let flushing = &mut self.store.flushing;
                flushing.pause_until = self.local.now + PAUSE_RETRIES * self.local.settings.retry;
                let text = format!(
                    "A data file cannot be written: {}. Its rows stay in the log and in memory.",
                    describe(&error)
                );
                if flushing.failure.replace(error).is_none() {
                    out.indicate(Output::Warning { event: "files".into(), text });
                }
            }
            _ => unreachable!("A flush has no other outcome."),
        }
        self.count_memory();
    }

    fn review_congestion(&mut self, out: &mut Out<Node>) {
        let flushing = &mut self.store.flushing;
        flushing.is_short_of_memory = flushing.memory > self.local.settings.congestion_bytes();
        self.groups.set_short_of_memory(flushing.is_short_of_memory, out);
        // A full disk refuses new rows anyway, and the removals that free it must get through.
        let is_congested =
            flushing.is_short_of_memory && flushing.failure != Some(files::Error::Full);
        if core::mem::replace(&mut flushing.is_congested, is_congested) == is_congested {
            return;
        }
        self.groups.set_congested(is_congested);
        if is_congested {
            self.counts.stalls += 1;
            return;
        }
        for id in Vec::from_iter(self.upkeep.busy.iter().copied()) {
            self.with_leader(id, out, |leader, _| leader.stir());
        }
    }

    /// Returns the replica whose flush is due, with the input of that.
    ///
    /// Merges go first until the memory is urgent. While flushes fail, both kinds take turns,
    /// because a merge may free the disk, and a memtable may fit where a merge does not.
    fn next_to_flush(&mut self) -> Option<(RangeId, Input)> {
        let (flushing, settings) = (&self.store.flushing, &self.local.settings);
        let is_urgent =
            2 * flushing.memory > settings.memtable_bytes() + settings.congestion_bytes();
        let prefers_merge =
            if flushing.failure.is_some() { !flushing.is_merge } else { !is_urgent };
        if prefers_merge && let Some(id) = self.next_to_merge() {
            return Some((id, Input::AllLayers));
        }
        match self.next_to_shrink() {
            Some(memtable) => Some(memtable),
            None => Some((self.next_to_merge()?, Input::AllLayers)),
        }
    }

    /// Returns the next replica in a round over the merges, so that a failing one delays no other.
    fn next_to_merge(&mut self) -> Option<RangeId> {
        let merging = &mut self.store.merging;
        loop {
            let mut later = merging.range((Excluded(self.store.flushing.merged), Unbounded));
            let id = *later.next().or(merging.first())?;
            if self.groups.get(id).is_some() {
                return Some(id);
            }
            merging.remove(&id);
        }
    }

    /// Returns a tree with a large memtable, if all memtables together are too large.
    fn next_to_shrink(&mut self) -> Option<(RangeId, Input)> {
        if self.store.flushing.memory <= self.local.settings.memtable_bytes() {
            return None;
        }
        // A sweep or a replica that has left may have freed memory since the last count.
        self.count_memory();
        let largest = self.memtables().map(|(_, size, _)| size).max()?;
        let large = self
            .memtables()
            .filter(|(_, size, _)| *size > 0 && CANDIDATE_DIVISOR * size >= largest);
        large.min_by_key(|(.., changed)| *changed).map(|(tree, ..)| tree)
    }

    /// Returns all trees, each with the size of its memtables and about the time of its last write.
    fn memtables(&self) -> impl Iterator<Item = ((RangeId, Input), u64, Timestamp)> {
        let replicas = self.replicas().map(|(id, _, range)| (id, range, false));
        let incoming = self.groups.incoming_states().map(|(id, range)| (id, range, true));
        replicas.chain(incoming).flat_map(|(id, range, is_incoming)| {
            range.trees().map(move |(name, tree)| {
                let head = &range.head;
                let changed = if name == TreeId::Versions { head.changed } else { head.closed };
                let input = if is_incoming { Input::Incoming(name) } else { Input::Memtable(name) };
                ((id, input), tree.memory(), changed)
            })
        })
    }

    /// Notes that a flush begins, and returns the number of its file.
    fn next_file(&mut self, is_merge: bool) -> FileId {
        let flushing = &mut self.store.flushing;
        flushing.is_running = true;
        flushing.is_merge = is_merge;
        flushing.seals += 1;
        // The number of this start is durable, so no other start has such a file.
        file_of(self.local.boot, flushing.seals)
    }

    fn begin_incoming_flush(&mut self, id: RangeId, tree: TreeId, out: &mut Out<Node>) {
        let file = self.next_file(false);
        let block_bytes = self.local.settings.block_bytes;
        let flush = self.groups.edit_incoming(id, |range| {
            range.seal(tree, file);
            range.tree(tree).flush(0, keep_all(), block_bytes)
        });
        out.save(Record::IncomingSealed(id, tree, file));
        let flush = flush.expect("Only a state that is being received is flushed.");
        self.store.changes.push_back(Job::Flush(Box::new(flush)));
    }

    fn begin_flush(&mut self, id: RangeId, input: Input, out: &mut Out<Node>) {
        let is_merge = input == Input::AllLayers;
        let tree = if let Input::Memtable(tree) = input { tree } else { TreeId::Versions };
        let file = self.next_file(is_merge);
        self.groups.edit(id, |range| range.seal(tree, file));
        let range = self.groups.get(id).expect("Only a replica is flushed.").machine();
        let (record, retention) = match tree {
            TreeId::Versions => (Record::Sealed(id, file), range.retention()),
            TreeId::Staged(commit) => (Record::StagedSealed(id, commit, file), keep_all()),
        };
        out.save(record);
        let tree = range.tree(tree);
        let settings = &self.local.settings;
        let merged = if is_merge {
            self.store.merging.remove(&id);
            self.store.flushing.merged = id;
            // It also takes damaged files, whose lost versions a clear may have deleted.
            tree.files().len()
        } else {
            let newest_first = tree.files().iter().rev();
            let sound = newest_first.take_while(|it| !self.store.damaged.contains_key(&it.id()));
            tree.files_to_merge().min(sound.count()).min(settings.batches.layers - 1)
        };
        let mut flush = tree.flush(merged, retention, settings.block_bytes);
        if self.local.mutant == Some(Mutant::DropsRemovals) {
            flush.pretend_to_be_whole();
        }
        self.store.changes.push_back(Job::Flush(Box::new(flush)));
    }
}

fn stored_size(range: &Range) -> u64 {
    range.trees().map(|(_, tree)| tree.size() - tree.memory()).sum()
}
