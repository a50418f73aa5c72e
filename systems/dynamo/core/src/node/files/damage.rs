//! A node's record of its damaged replicas.
//!
//! A failed read leads to a *check*, which reads all files of the replica and lists their holes.
//! [Repairs](super::repair) then patch those. The damage ends with a check that finds no hole, so
//! the node forgets none that it still has. After a restart, the scrub finds them again.

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use dynamo_types::VersionVector;
use lsm::tree::{BlockId, File, FileId};
use model::Out;
use served::Output;

use super::Engine;
use super::scans::Purpose;
use crate::key::Partition;
use crate::node::Node;
use crate::store::{Baseline, Excess, Hole, Layering, Replica};

/// The damage of one replica.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct Damage {
    /// The tick at which each hole was found.
    pub found_at: BTreeMap<BlockId, u64>,
    /// The first and the last place of each range that waits for a repair.
    pub ranges: VecDeque<(u64, u64)>,
    pub baseline: Baseline,
    pub has_warned_of_loss: bool,
    pub has_warned_of_last_copy: bool,
}

impl Damage {
    fn new(replica: &Replica) -> Damage {
        let logged = replica.layers.baseline.as_deref().cloned();
        Damage {
            found_at: BTreeMap::new(),
            ranges: VecDeque::new(),
            baseline: logged.unwrap_or_else(|| Baseline::of(replica)),
            has_warned_of_loss: false,
            has_warned_of_last_copy: false,
        }
    }
}

impl Node {
    pub(in crate::node) fn is_damaged(&self, partition: Partition) -> bool {
        self.files.damaged.contains_key(&partition)
    }

    /// Returns the number of damaged files. A replica counts until its last check.
    pub(crate) fn damaged_files(&self) -> u64 {
        let replicas = self.files.damaged.keys().filter_map(|it| self.store.replicas().get(it));
        replicas.map(|replica| suspect_files(&self.engine, replica).len().max(1) as u64).sum()
    }

    /// Continues the repairs that the log shows to be unfinished.
    pub(super) fn recall_damage(&mut self) {
        for (partition, replica) in self.store.replicas() {
            if replica.layers.is_miscounted || !replica.layers.condemned.is_empty() {
                self.files.damaged.insert(*partition, Damage::new(replica));
            }
            for hole in &replica.layers.condemned {
                self.engine.suspect(hole.block.0);
            }
        }
    }

    /// Begins the repair of the replica with a file, if there still is one.
    pub(super) fn note_damage(&mut self, file: FileId, why: &str, out: &mut Out<Self>) {
        let owner = self.store.replicas().iter().find(|(_, it)| it.layers.has_file(file));
        let Some((&partition, replica)) = owner else { return };
        let damage = self.files.damaged.entry(partition).or_insert_with(|| Damage::new(replica));
        if !damage.baseline.files.contains(&file) {
            damage.baseline = Baseline::of(replica);
        }
        if self.engine.suspect(file) {
            let text = format!(
                "partition {partition} is damaged on this node: {why}. It is repaired from the \
                 other primaries. If there are none, restore a backup"
            );
            out.indicate(Output::Warning { event: "damage".into(), text });
        }
        self.save_baseline(partition, out);
    }

    /// Logs the baseline of a replica that has patches, if that has changed.
    pub(super) fn save_baseline(&mut self, partition: Partition, out: &mut Out<Self>) {
        if let Some(Damage { baseline, .. }) = self.files.damaged.get(&partition)
            && let Some(Replica { layers, .. }) = self.store.replicas().get(&partition)
            && layers.is_miscounted
            && layers.baseline.as_deref() != Some(baseline)
        {
            self.save_layering(partition, Layering::Baseline(Box::new(baseline.clone())), out);
        }
    }

    /// Queues the holes that are new.
    pub(super) fn note_holes(&mut self, holes: &[(Hole, String)], out: &mut Out<Self>) {
        for (hole, why) in holes {
            self.note_damage(hole.block.0, why, out);
            let partition = self.partition(hole.first);
            if let Some(damage) = self.files.damaged.get_mut(&partition)
                && !damage.found_at.contains_key(&hole.block)
            {
                damage.found_at.insert(hole.block, self.ticks);
                damage.ranges.push_back((hole.first, hole.last));
            }
        }
    }

    /// Notes that a replica is about to adopt the vector of another, also for its unreadable keys.
    pub(in crate::node) fn note_adoption(
        &mut self,
        partition: Partition,
        seen: &VersionVector,
        out: &mut Out<Self>,
    ) {
        if let Some(damage) = self.files.damaged.get_mut(&partition)
            && self
                .store
                .replicas()
                .get(&partition)
                .is_some_and(|it| !it.header().seen.covers(seen))
        {
            damage.baseline.claimed.join(seen);
            self.save_baseline(partition, out);
            self.abort_repair(partition);
        }
    }

    /// Forgets the damage of the files that are gone.
    pub(super) fn tick_damage(&mut self) {
        let ended = self.files.damaged.extract_if(.., |partition, _| {
            self.store.replicas().get(partition).is_none_or(|replica| {
                suspect_files(&self.engine, replica).is_empty() && !replica.layers.is_miscounted
            })
        });
        for (partition, _) in Vec::from_iter(ended) {
            self.abort_repair(partition);
        }
    }

    /// Begins the check of a replica that has no range to repair, unless one is running.
    pub(super) fn begin_check(&mut self) {
        if self.files.checked.is_some() {
            return;
        }
        let mut idle = self.files.damaged.iter().filter(|(_, damage)| damage.ranges.is_empty());
        let next = idle.find_map(|(partition, _)| self.store.replicas().get_key_value(partition));
        let Some((&partition, replica)) = next else { return };
        self.files.checked = Some(partition);
        let purpose = Purpose::Check(replica.miscounted_totals());
        self.begin_scan(partition, replica.snapshot().into(), purpose);
    }

    /// Replaces all that the node knows of a replica's holes by the result of a check.
    pub(super) fn end_check(
        &mut self,
        partition: Partition,
        holes: &[(Hole, String)],
        excess: Option<Excess>,
        out: &mut Out<Self>,
    ) {
        let has_news = self.files.damaged.get(&partition).is_some_and(|it| !it.ranges.is_empty());
        self.note_holes(holes, out);
        let Some(Replica { layers, .. }) = self.store.replicas().get(&partition) else { return };
        let Some(damage) = self.files.damaged.get_mut(&partition) else { return };
        let all = Vec::from_iter(holes.iter().map(|(hole, _)| hole).chain(&layers.condemned));
        for file in layers.tree.files().iter().map(File::id) {
            if all.iter().any(|hole| hole.block.0 == file) {
                self.engine.suspect(file);
            } else if !has_news {
                self.engine.clear_suspicion(file);
            }
        }
        if all.is_empty() && !has_news {
            self.files.damaged.remove(&partition);
            if let Some(excess) = excess
                && layers.is_miscounted
            {
                self.save_layering(partition, Layering::Recount(Box::new(excess)), out);
            }
        } else if !has_news {
            let blocks = BTreeSet::from_iter(all.iter().map(|hole| hole.block));
            damage.found_at.retain(|block, _| blocks.contains(block));
            damage.ranges = all.iter().map(|hole| (hole.first, hole.last)).collect();
        }
        self.begin_check();
        self.continue_repair(out);
    }
}

fn suspect_files(engine: &Engine, replica: &Replica) -> BTreeSet<FileId> {
    replica.layers.tree.files().iter().map(File::id).filter(|it| engine.is_suspect(*it)).collect()
}
