//! Keeps the memtables of all replicas and incoming states within their share of the memory.
//!
//! While the node is congested, its leaders let writes wait, its followers drop entries, and
//! transfers to it pause.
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

use alloc::vec::Vec;
use core::ops::Bound::{Excluded, Unbounded};

use groups::Groups;
use lsm::engine::{Input, Plan};
use lsm::tree::{Bounds, FileId, Flushed, Retention, Tree};
use model::Out;

use crate::interface::Record;
use crate::mutant::Mutant;
use crate::names::RangeId;
use crate::node::Node;
use crate::range::{Range, TreeId, file_of, keep_all};
use crate::work::TreeName;

/// The memory is counted again whenever this share of it may have been added.
const COUNT_DIVISOR: u64 = 256;

/// Of the memtables with this share of the largest one, the one that is longest unchanged is
/// flushed. The halves that a sequential load leaves behind are among them.
const CANDIDATE_DIVISOR: u64 = 3;

/// The bytes that a file takes in a checkpoint, about.
const FILE_RECORD_BYTES: u64 = 1 << 10;

impl Node {
    /// Bounds the logs and the memtables, and begins a flush if one is due.
    pub(in crate::node) fn review_memory(&mut self, out: &mut Out<Node>) {
        if self.store.directory.is_none() {
            return;
        }
        let intake = self.groups.intake();
        let settings = &self.local.settings;
        self.groups.trim_after(settings.log_bytes());
        if intake - self.store.counted_at > settings.memory_bytes / COUNT_DIVISOR {
            self.count_memory();
        }
        self.review_congestion(out);
        if self.engine.may_flush()
            && let Some(plan) = self.next_flush()
        {
            if plan.tree.is_incoming {
                self.begin_incoming_flush(plan, out);
            } else if self.groups.save_applied(plan.tree.range, out) {
                self.begin_flush(plan, out);
            }
        }
    }

    /// Returns the approximate size of a checkpoint.
    pub(in crate::node) fn checkpoint_bytes(&self) -> u64 {
        let stored = match self.is_running() {
            true => self.store.stored,
            false => self.replicas().map(|(_, _, range)| stored_size(range)).sum(),
        };
        let records = FILE_RECORD_BYTES * self.engine.file_lengths().len() as u64;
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

    pub(super) fn replicas_with_seal(&self, file: FileId) -> Vec<RangeId> {
        let has_seal = |range: &Range| {
            range.trees().filter_map(|(_, tree)| tree.sealed()).any(|it| it.1 == file)
        };
        self.replicas().filter(|(_, _, range)| has_seal(range)).map(|(id, ..)| id).collect()
    }

    pub(super) fn count_memory(&mut self) {
        self.store.memory = trees(&self.groups).map(|(.., tree)| tree.memory()).sum();
        self.store.stored = self.replicas().map(|(_, _, range)| stored_size(range)).sum();
        self.store.counted_at = self.groups.intake();
    }

    /// Logs a flush. It has a retention if it has merged all layers.
    pub(super) fn end_flush(
        &mut self,
        flushed: Flushed,
        retention: Option<Retention>,
        out: &mut Out<Node>,
    ) {
        if let Some(file) = flushed.file()
            && retention.as_ref().is_none_or(|it| it.horizon < file.newest())
        {
            self.store.uncollected.insert(file.id());
        }
        let purged = retention.map(|it| it.deletions).unwrap_or_default();
        self.apply_flushed(&flushed, &purged);
        out.save(Record::Flushed(flushed, purged));
        self.count_memory();
    }

    fn review_congestion(&mut self, out: &mut Out<Node>) {
        let was_congested = self.engine.is_congested();
        self.engine.review_congestion(self.store.memory);
        self.groups.set_short_of_memory(self.engine.is_short_of_memory(), out);
        if self.engine.is_congested() == was_congested {
            return;
        }
        self.groups.set_congested(self.engine.is_congested());
        if !self.engine.is_congested() {
            for id in Vec::from_iter(self.upkeep.busy.iter().copied()) {
                self.with_leader(id, out, |leader, _| leader.stir());
            }
        }
    }

    fn next_flush(&mut self) -> Option<Plan<TreeName>> {
        if self.store.memory > self.local.settings.memtable_bytes() {
            // A sweep or a replica that has left may have freed memory since the last count.
            self.count_memory();
        } else if self.store.merging.is_empty() {
            return None;
        }
        let to_shrink = || {
            let largest = trees(&self.groups).map(|(.., tree)| tree.memory()).max()?.max(1);
            let large =
                trees(&self.groups).filter(|(.., it)| CANDIDATE_DIVISOR * it.memory() >= largest);
            let oldest = large.min_by_key(|(name, Range { head, .. }, _)| {
                if name.tree == TreeId::Versions { head.changed } else { head.closed }
            });
            oldest.map(|(name, ..)| name)
        };
        self.engine.next_flush(self.store.memory, to_shrink, |after| {
            let start = after.map_or(Unbounded, |tree| Excluded(tree.range));
            let mut later = self.store.merging.range((start, Unbounded)).copied();
            later.find(|id| self.groups.get(*id).is_some()).map(TreeName::versions)
        })
    }

    fn next_file(&mut self) -> FileId {
        self.store.seals += 1;
        // The number of this start is durable, so no other start has such a file.
        file_of(self.local.boot, self.store.seals)
    }

    fn begin_incoming_flush(&mut self, mut plan: Plan<TreeName>, out: &mut Out<Node>) {
        let TreeName { range: id, tree, .. } = plan.tree;
        let file = self.next_file();
        // The files of an incoming state have other keys than its memtable.
        plan.input = Input::Memtable;
        out.save(Record::IncomingSealed(id, tree, file));
        let begun = self.groups.edit_incoming(id, |range| {
            range.seal(tree, file);
            self.engine.begin_flush(plan, range.tree(tree), keep_all());
        });
        begun.expect("Only a state that is being received is flushed.");
    }

    fn begin_flush(&mut self, plan: Plan<TreeName>, out: &mut Out<Node>) {
        let TreeName { range: id, tree, .. } = plan.tree;
        let file = self.next_file();
        self.groups.edit(id, |range| range.seal(tree, file));
        let range = self.groups.get(id).expect("Only a replica is flushed.").machine();
        let (record, retention) = match tree {
            TreeId::Versions => (Record::Sealed(id, file), range.retention()),
            TreeId::Staged(commit) => (Record::StagedSealed(id, commit, file), keep_all()),
        };
        out.save(record);
        if plan.input == Input::AllFiles {
            self.store.merging.remove(&id);
        }
        let flush = self.engine.begin_flush(plan, range.tree(tree), retention);
        if self.local.mutant == Some(Mutant::DropsRemovals) {
            flush.pretend_to_be_whole();
        }
    }
}

/// Returns the trees of all replicas and incoming states.
fn trees(groups: &Groups<Range>) -> impl Iterator<Item = (TreeName, &Range, &Tree)> {
    let replicas = groups.from(RangeId(0)).map(|(id, group)| (id, group.machine(), false));
    let incoming = groups.incoming_states().map(|(id, state)| (id, state, true));
    replicas.chain(incoming).flat_map(|(range, state, is_incoming)| {
        state.trees().map(move |(tree, it)| (TreeName { range, tree, is_incoming }, state, it))
    })
}

fn stored_size(range: &Range) -> u64 {
    range.trees().map(|(_, tree)| tree.size() - tree.memory()).sum()
}
