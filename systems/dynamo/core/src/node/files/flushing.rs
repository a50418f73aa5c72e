//! Keeps the keys of a node within their shares of the memory, and finds unused files.
//!
//! The replica whose last flush is the longest ago is flushed next, unless it has few dirty keys. A
//! flush of the largest one would free more. But a large string in use is dirty again at once, so
//! its replica would always be the largest, and each change would write the whole key twice.
//!
//! While the node is congested, its own writes and those of other coordinators wait.

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::cmp::Reverse;

use dynamo_types::eviction::Policy;
use lsm::engine::{Input, Limits, Plan};
use lsm::tree::{File, FileId};
use model::Out;

use crate::key::{Key, Partition};
use crate::node::{Message, Mutant, Node, Settings};
use crate::store::{Layering, Record, Replica, Sizes, Slot, rows};

/// The dirty keys of a replica that is being pulled count this many times less. They are unsettled
/// until the pull ends, and would have to be written again.
const PULLED_DIVISOR: usize = 4;

/// A replica waits for its flush while its dirty keys are below this share of the mean.
const WAITING_DIVISOR: usize = 2;

/// An eviction frees this share of the memory for clean keys, so that the next one is not due soon.
const EVICTED_DIVISOR: usize = 32;

/// The bytes that a tree takes in a checkpoint, about: its digests and three files.
const MANIFEST_BYTES: usize = 4 << 10;

/// A checkpoint takes this share of the memory that packing saves: 45 of 180 bytes for a version.
const SAVED_DIVISOR: usize = 4;

/// The ticks after which a failed flush is repeated.
const PAUSE_TICKS: u64 = 10;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Flushes {
    /// Whether a flush may be due although the dirty keys are within their share.
    needs_review: bool,
    /// The least size of the dirty keys since the start. A log before format 8 has all keys,
    /// and writers need not wait until those are in files.
    least_flushable: usize,
    /// The file of each replica's last flush since the start. Later files have higher numbers.
    last_files: BTreeMap<Partition, FileId>,
    /// The replica from which clean keys were last evicted, and their size afterwards.
    hand: Partition,
    clean_after_eviction: usize,
}

impl Settings {
    /// Returns whether no key moves to a file. A cache chooses its victims among all keys.
    pub(super) fn keeps_all_in_memory(&self) -> bool {
        self.eviction != Policy::NoEviction
    }

    pub(in crate::node) fn storage_limits(&self) -> Limits {
        let mut limits = Limits::default();
        limits.flush_bytes = self.dirty_bytes() as u64;
        limits.urgent_bytes = limits.flush_bytes;
        limits.congestion_bytes = self.share(5) as u64;
        limits.cache_bytes = self.memory_bytes / 4;
        limits.block_bytes = self.block_bytes;
        limits.similar_files = usize::MAX;
        limits.flush_pause = PAUSE_TICKS;
        limits.scrub_bytes = self.scrub_bytes();
        limits.scrub_period = (self.scrub_period.as_millis() / self.tick.as_millis().max(1)) as u64;
        limits
    }

    /// Returns the size of the waiting messages above which further ones are dropped.
    pub(super) fn inbox_bytes(&self) -> usize {
        self.share(1).max(16 * self.page_bytes)
    }

    /// Returns the memory for the amendments of rows.
    pub(super) fn amended_bytes(&self) -> usize {
        self.share(1)
    }

    /// Returns so many sixteenths of the memory.
    fn share(&self, sixteenths: u64) -> usize {
        (self.memory_bytes / 16 * sixteenths) as usize
    }

    /// Returns the size of the dirty keys above which some are flushed. A checkpoint may hold as
    /// much again.
    fn dirty_bytes(&self) -> usize {
        self.share(4)
    }

    /// Returns the room for clean keys: with the others, half of the memory.
    fn clean_bytes(&self, sizes: Sizes) -> usize {
        self.share(8).saturating_sub(sizes.dirty()).max(self.share(1))
    }
}

impl Node {
    /// Takes the files of the recovered replicas. The log is durable, and is this node's own.
    pub(in crate::node) fn start_files(&mut self) {
        if !self.files.is_enabled {
            return;
        }
        self.engine.start(self.store.replicas().values().flat_map(|it| it.layers.tree.files()));
        self.files.flushes.least_flushable = self.store.sizes().flushable;
        self.recall_damage();
    }

    /// Begins a flush if one is due, and evicts the clean keys that exceed their share.
    pub(crate) fn review_memory(&mut self, out: &mut Out<Self>) {
        if !self.files.is_enabled {
            return;
        }
        self.fail_refused_loads(out);
        self.review_backlog(out);
        self.end_amendment(out);
        self.pack_idle_keys();
        if self.settings.keeps_all_in_memory() {
            return;
        }
        self.review_congestion();
        let sizes = self.store.sizes();
        let flushes = &mut self.files.flushes;
        if (sizes.flushable > self.settings.dirty_bytes() || flushes.needs_review)
            && self.engine.may_flush()
        {
            flushes.needs_review = false;
            if let Some(plan) = self.next_flush()
                && !self.is_being_patched(plan.tree)
            {
                self.begin_flush(plan, out);
            }
        }
        let sizes = self.store.sizes();
        let room = self.settings.clean_bytes(sizes);
        let step = room / EVICTED_DIVISOR;
        // Requests may need more keys than fit.
        if sizes.clean > room.max(self.files.flushes.clean_after_eviction + step) {
            self.evict_clean_keys(room - step);
        }
    }

    /// Returns the approximate size of a checkpoint.
    pub(in crate::node) fn checkpoint_bytes(&self) -> usize {
        let Sizes { flushable, unsealable, amended, saved, trees, .. } = self.store.sizes();
        let bytes = flushable + unsealable + amended + trees * MANIFEST_BYTES;
        // The log may grow by this size, and only its packed size limits a cache.
        if self.settings.keeps_all_in_memory() {
            bytes - saved + saved / SAVED_DIVISOR
        } else {
            bytes
        }
    }

    /// Finds the files that no replica, pull or scan needs. They are removed once the records that
    /// have replaced them are durable.
    pub(super) fn tick_flushes(&mut self, out: &mut Out<Self>) {
        self.files.flushes.needs_review = true;
        self.files.flushes.clean_after_eviction = 0;
        let trees = self.store.replicas().values().map(|replica| &replica.layers.tree);
        let trees = trees.chain(self.pulled_snapshots().map(|snapshot| &snapshot.tree));
        let unused = self.engine.unused_files(trees.flat_map(|it| it.files()).map(File::id));
        if unused.is_empty() {
            return;
        }
        match self.is(Mutant::RemovesEarly) {
            true => out.send(self.me, Message::Unlinked(unused)),
            false => out.send_durable(self.me, Message::Unlinked(unused)),
        }
    }

    /// Continues after a flush, which may have failed.
    pub(super) fn end_flush(&mut self, out: &mut Out<Self>) {
        self.files.flushes.needs_review = true;
        let was_congested = self.engine.is_congested();
        self.review_congestion();
        if was_congested && !self.engine.is_congested() {
            self.resume_loading(out);
        }
        self.continue_repair(out);
    }

    fn review_congestion(&mut self) {
        let flushable = self.store.sizes().flushable;
        let flushes = &mut self.files.flushes;
        flushes.least_flushable = flushes.least_flushable.min(flushable);
        let inherited = flushes.least_flushable.saturating_sub(self.settings.dirty_bytes());
        self.engine.review_congestion((flushable - inherited) as u64);
    }

    fn next_flush(&self) -> Option<Plan<Partition>> {
        let Sizes { flushable, trees, .. } = self.store.sizes();
        let replicas = self.store.replicas().iter();
        let weights = replicas.clone().map(|(&partition, replica)| {
            let divisor = if self.is_pulling(partition) { PULLED_DIVISOR } else { 1 };
            (partition, replica.sizes().flushable / divisor)
        });
        let (largest, weight) = weights.clone().max_by_key(|(_, weight)| *weight)?;
        // A replica that is too large counts as full memory. But a node whose keys fit into their
        // share never needs a file.
        let is_too_large = trees > 0 && weight > self.settings.sealed_bytes;
        let memory = if is_too_large { u64::MAX } else { flushable as u64 };
        let to_shrink = || {
            if is_too_large {
                return Some(largest);
            }
            let mean = weights.clone().map(|(_, weight)| weight).sum::<usize>() / weights.len();
            let ripe = weights.clone().filter(|(_, weight)| *weight > mean / WAITING_DIVISOR);
            let last_file = |partition| self.files.flushes.last_files.get(&partition);
            let oldest = ripe.min_by_key(|&(it, weight)| (last_file(it), Reverse(weight)));
            Some(oldest.map_or(largest, |(partition, _)| partition))
        };
        let merge_after = |after| {
            let later = replicas.clone().filter(|(partition, _)| Some(**partition) > after);
            let mut sound = later.filter(|(partition, _)| !self.is_damaged(**partition));
            sound.find(|(at, it)| self.needs_whole_merge(**at, it)).map(|(partition, _)| *partition)
        };
        self.engine.next_flush(memory, to_shrink, merge_after)
    }

    fn needs_whole_merge(&self, partition: Partition, replica: &Replica) -> bool {
        self.is_mostly_garbage(replica)
            || (replica.layers.has_cut_file() && !self.is_damaged(partition))
    }

    /// Returns whether a merge of all files of a replica would free half of them. A row is smaller
    /// than its key in memory.
    fn is_mostly_garbage(&self, replica: &Replica) -> bool {
        let Sizes { bytes, flushable, .. } = replica.sizes();
        let tree = &replica.layers.tree;
        tree.size() - tree.memory() > (2 * bytes + self.settings.page_bytes) as u64
            && (flushable > 0 || tree.is_worth_merging())
    }

    fn begin_flush(&mut self, mut plan: Plan<Partition>, out: &mut Out<Self>) {
        let partition = plan.tree;
        // The numbers of each start begin at a random one.
        let id = FileId(self.next_number());
        let had_files = self.store.replicas()[&partition].has_files();
        self.store.seal(partition, id);
        self.files.flushes.last_files.insert(partition, id);
        out.save(Record::Layering(partition, Box::new(Layering::Seal(id))));
        self.swept.retain(|key| self.settings.layout.partition(key.place()) != partition);
        if !had_files {
            self.forget_sweep(partition);
            self.keep_absent_keys(partition);
        }
        let replica = &self.store.replicas()[&partition];
        // The seal has changed the sizes.
        let is_merge = self.needs_whole_merge(partition, replica);
        plan.input = if is_merge { Input::SoundFiles } else { Input::SimilarFiles };
        let flush = self.engine.begin_flush(plan, &replica.layers.tree, rows::latest_rows());
        match self.mutant {
            Some(Mutant::DropsRemovals) => flush.pretend_to_be_whole(),
            Some(Mutant::SkipsSync) => flush.skip_sync(),
            _ => {}
        }
    }

    /// Notes which needed keys a replica lacks at its first seal. Later only a lookup can tell.
    fn keep_absent_keys(&mut self, partition: Partition) {
        let needed = self.needed_keys().filter(|key| self.partition(key.place()) == partition);
        let absent = Vec::from_iter(needed.cloned().map(Slot::absent));
        self.store.change_replica(partition, |replica| {
            absent.into_iter().for_each(|slot| replica.keep_clean(slot));
        });
    }

    /// Evicts clean keys, replica by replica, until they have a size.
    fn evict_clean_keys(&mut self, bytes: usize) {
        let needed = BTreeSet::from_iter(self.needed_keys().map(Key::place));
        let count = self.settings.layout.partitions().len();
        // The first round may only take the second chances away.
        for _ in 0..2 * count {
            if self.store.sizes().clean <= bytes {
                break;
            }
            let hand = ((usize::from(self.files.flushes.hand) + 1) % count) as Partition;
            self.files.flushes.hand = hand;
            if self.files.inbox.pinned_partition() != Some(hand) {
                let is_needed = |place| needed.contains(&place);
                self.store.change_replica(hand, |replica| replica.layers.evict(is_needed));
            }
        }
        self.files.flushes.clean_after_eviction = self.store.sizes().clean;
    }

    /// Iterates over the keys that must stay open.
    pub(super) fn needed_keys(&self) -> impl Iterator<Item = &Key> {
        let operations = self.operations.values().map(|operation| &operation.request.key);
        let others = self.transfers.incoming_keys().chain(self.staged_keys());
        operations.chain(others).chain(self.files.inbox.keys())
    }
}
