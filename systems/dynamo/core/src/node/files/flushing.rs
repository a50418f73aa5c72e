//! Keeps the keys of a node within their shares of the memory, and removes unused files.
//!
//! One flush runs at a time. If flushes fall behind, the node is *congested*: its own writes and
//! those of other coordinators wait.

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::ToString;
use alloc::vec::Vec;

use dynamo_types::eviction::Policy;
use lsm::tree::{File, FileId};
use model::{NodeId, Out};
use served::Output;

use super::jobs::describe;
use super::{Job, Outcome};
use crate::key::{Key, Partition};
use crate::node::{Message, Mutant, Node, Settings};
use crate::store::{Layering, Record, Replica, Sizes, Slot};

/// The dirty keys of one replica from which it is flushed. Its seal then takes some 50 ms.
const MAX_SEALED_BYTES: usize = 32 << 20;

/// The dirty keys of a replica that is being pulled count this many times less. They are unsettled
/// until the pull ends, and would have to be written again.
const PULLED_DIVISOR: usize = 4;

/// An eviction frees this share of the memory for clean keys, so that the next one is not due soon.
const EVICTED_DIVISOR: usize = 32;

/// The bytes that a tree takes in a checkpoint, about: its digests and three files.
const MANIFEST_BYTES: usize = 4 << 10;

/// The ticks after which a failed flush is repeated.
const PAUSE_TICKS: u64 = 10;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Flushes {
    /// The files that may exist, with their lengths.
    files: BTreeMap<FileId, u64>,
    /// The replica that is being flushed.
    running: Option<Partition>,
    /// Whether a flush may be due although the dirty keys are within their share.
    needs_review: bool,
    /// Why the last flush has failed to write, and the tick before which none begins.
    failure: Option<files::Error>,
    pause_until: u64,
    /// The least size of the dirty keys since the start. An earlier release had all keys in memory,
    /// and writers need not wait until those are in files.
    least_flushable: usize,
    is_congested: bool,
    pub stalls: u64,
    /// The replica from which clean keys were last evicted, and their size afterwards.
    hand: Partition,
    clean_after_eviction: usize,
}

impl Flushes {
    pub fn file_bytes(&self) -> u64 {
        self.files.values().sum()
    }
}

impl Settings {
    /// Returns whether no key moves to a file. A cache chooses its victims among all keys.
    pub(super) fn keeps_all_in_memory(&self) -> bool {
        self.eviction != Policy::NoEviction
    }

    /// Returns the capacity of the cache of blocks.
    pub(super) fn cache_bytes(&self) -> u64 {
        self.memory_bytes / 4
    }

    /// Returns the size of the waiting messages above which further ones are dropped.
    pub(super) fn inbox_bytes(&self) -> usize {
        self.share(1).max(16 * self.page_bytes)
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

    /// Returns the further dirty keys above which writers wait.
    fn backlog_bytes(&self) -> usize {
        self.share(1)
    }

    /// Returns the room for clean keys: with the others, half of the memory.
    fn clean_bytes(&self, sizes: Sizes) -> usize {
        self.share(8).saturating_sub(sizes.flushable + sizes.unsealable).max(self.share(1))
    }
}

impl Node {
    /// Takes the files of the recovered replicas. The log is durable, and is this node's own.
    pub(in crate::node) fn start_files(&mut self) {
        if !self.files.is_enabled {
            return;
        }
        let all = self.store.replicas().values().flat_map(|replica| replica.layers.tree.files());
        let flushes = &mut self.files.flushes;
        flushes.files = all.map(|file| (file.id(), file.length())).collect();
        flushes.least_flushable = self.store.sizes().flushable;
        self.files.changes.push_back(Job::Tidy(flushes.files.keys().copied().collect()));
        self.recall_damage();
    }

    /// Begins a flush if one is due, and evicts the clean keys that exceed their share.
    pub(crate) fn review_memory(&mut self, out: &mut Out<Self>) {
        if !self.files.is_enabled {
            return;
        }
        self.fail_refused_loads(out);
        self.review_backlog(out);
        if self.settings.keeps_all_in_memory() {
            return;
        }
        self.review_congestion();
        let sizes = self.store.sizes();
        let flushes = &mut self.files.flushes;
        if (sizes.flushable > self.settings.dirty_bytes() || flushes.needs_review)
            && flushes.running.is_none()
            && self.ticks >= flushes.pause_until
        {
            flushes.needs_review = false;
            if let Some(partition) = self.next_to_flush()
                && !self.is_being_patched(partition)
            {
                self.begin_flush(partition, out);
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

    pub(crate) fn is_congested(&self) -> bool {
        self.files.flushes.is_congested
    }

    pub(super) fn is_flushing(&self, partition: Partition) -> bool {
        self.files.flushes.running == Some(partition)
    }

    /// Returns whether it takes no writes because its disk fails.
    pub(in crate::node) fn is_stuck(&self) -> bool {
        self.is_congested() && self.files.flushes.failure.is_some()
    }

    /// Returns the approximate size of a checkpoint.
    pub(in crate::node) fn checkpoint_bytes(&self) -> usize {
        let Sizes { flushable, unsealable, trees, .. } = self.store.sizes();
        flushable + unsealable + trees * MANIFEST_BYTES
    }

    /// Finds the files that no replica, pull or scan needs. They are removed once the records that
    /// have replaced them are durable.
    pub(super) fn tick_flushes(&mut self, out: &mut Out<Self>) {
        self.files.flushes.needs_review = true;
        self.files.flushes.clean_after_eviction = 0;
        let trees = self.store.replicas().values().map(|replica| &replica.layers.tree);
        let trees = trees.chain(self.pulled_snapshots().map(|snapshot| &snapshot.tree));
        let mut used = BTreeSet::from_iter(trees.flat_map(|it| it.files()).map(File::id));
        used.extend(self.files.scans.readers.keys());
        let all = self.files.flushes.files.keys().copied();
        let unused = Vec::from_iter(all.filter(|file| !used.contains(file)));
        if unused.is_empty() {
            return;
        }
        match self.is(Mutant::RemovesEarly) {
            true => out.send(self.me, Message::Unlinked(unused)),
            false => out.send_durable(self.me, Message::Unlinked(unused)),
        }
    }

    pub(in crate::node) fn remove_files(&mut self, from: NodeId, files: Vec<FileId>) {
        if from != self.me {
            return;
        }
        for file in &files {
            self.files.flushes.files.remove(file);
        }
        self.files.loads.cache.forget(files.iter().copied());
        self.files.changes.push_back(Job::Remove(files));
    }

    pub(super) fn end_flush(
        &mut self,
        partition: Partition,
        id: FileId,
        outcome: Outcome,
        out: &mut Out<Self>,
    ) {
        let flushes = &mut self.files.flushes;
        flushes.running = None;
        flushes.needs_review = true;
        // A flush that fails may leave a part of its file.
        flushes.files.insert(id, 0);
        match outcome {
            Outcome::Flushed(flushed, index) => {
                flushes.failure = None;
                if let Some((file, (offset, index))) = flushed.file().zip(index) {
                    flushes.files.insert(id, file.length());
                    self.files.loads.cache.insert((id, offset), index, self.settings.cache_bytes());
                }
                self.save_layering(partition, Layering::Flushed(flushed), out);
            }
            Outcome::Unreadable(why) => self.note_damage(why.file, &why.to_string(), out),
            Outcome::Failed(error) => {
                flushes.pause_until = self.ticks + PAUSE_TICKS;
                let text = format!(
                    "a data file cannot be written: {}. Its keys stay in the log and in memory",
                    describe(&error)
                );
                if flushes.failure.replace(error).is_none() {
                    out.indicate(Output::Warning { event: "files".into(), text });
                }
            }
            _ => unreachable!("A flush has no other outcome."),
        }
        let was_congested = self.is_congested();
        self.review_congestion();
        if was_congested && !self.is_congested() {
            self.resume_loading(out);
        }
        self.continue_repair(out);
    }

    fn review_congestion(&mut self) {
        let flushable = self.store.sizes().flushable;
        let flushes = &mut self.files.flushes;
        flushes.least_flushable = flushes.least_flushable.min(flushable);
        let usual = self.settings.dirty_bytes().max(flushes.least_flushable);
        // A full disk refuses new data anyway, and the removals that free it must get through.
        let is_congested = flushable > usual + self.settings.backlog_bytes()
            && flushes.failure != Some(files::Error::Full);
        flushes.stalls += u64::from(is_congested && !flushes.is_congested);
        flushes.is_congested = is_congested;
    }

    /// Returns the replica whose flush is due.
    fn next_to_flush(&self) -> Option<Partition> {
        let replicas = self.store.replicas().iter();
        let weigh = |partition: Partition, replica: &Replica| {
            replica.sizes().flushable / if self.is_pulling(partition) { PULLED_DIVISOR } else { 1 }
        };
        let (weight, largest) = replicas.clone().map(|(at, it)| (weigh(*at, it), *at)).max()?;
        if self.store.sizes().flushable > self.settings.dirty_bytes() {
            return Some(largest);
        }
        // A node whose keys fit into their share never needs a file.
        if self.store.sizes().trees > 0 && weight > MAX_SEALED_BYTES {
            return Some(largest);
        }
        let mut sound = replicas.filter(|(partition, _)| !self.is_damaged(**partition));
        sound.find(|(at, it)| self.needs_whole_merge(**at, it)).map(|(partition, _)| *partition)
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

    fn begin_flush(&mut self, partition: Partition, out: &mut Out<Self>) {
        // The numbers of each start begin at a random one.
        let id = FileId(self.next_number());
        let had_files = self.store.replicas()[&partition].has_files();
        self.store.seal(partition, id);
        out.save(Record::Layering(partition, Box::new(Layering::Seal(id))));
        self.swept.retain(|key| self.settings.layout.partition(key.place()) != partition);
        if !had_files {
            self.forget_sweep(partition);
            self.keep_absent_keys(partition);
        }
        let replica = &self.store.replicas()[&partition];
        let tree = &replica.layers.tree;
        let wanted = match self.needs_whole_merge(partition, replica) {
            true => tree.files().len(),
            false => tree.files_to_merge(),
        };
        let newest_first = tree.files().iter().rev();
        let sound = newest_first.take_while(|it| !self.is_damaged_file(partition, it.id())).count();
        let mut flush = replica.layers.flush(wanted.min(sound), self.settings.block_bytes);
        match self.mutant {
            Some(Mutant::DropsRemovals) => flush.pretend_to_be_whole(),
            Some(Mutant::SkipsSync) => flush.skip_sync(),
            _ => {}
        }
        self.files.flushes.running = Some(partition);
        self.files.changes.push_back(Job::Flush(partition, Box::new(flush)));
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
                let is_needed = |key: &Key| needed.contains(&key.place());
                self.store.change_replica(hand, |replica| replica.layers.evict(is_needed));
            }
        }
        self.files.flushes.clean_after_eviction = self.store.sizes().clean;
    }

    /// Iterates over the keys that must stay in memory.
    fn needed_keys(&self) -> impl Iterator<Item = &Key> {
        let operations = self.operations.values().map(|operation| &operation.request.key);
        operations.chain(self.transfers.incoming_keys()).chain(self.files.inbox.keys())
    }
}
