//! Replaces a replica whose file is damaged by the state of another one.
//!
//! Files differ between nodes, so the unit of a repair is the range. Until then the replica stays,
//! because its other blocks may be the last sound ones. It only hands its leadership over.
//!
//! While no repair succeeds, the attempts slow down from every 2 s to once a minute. Without a
//! sound replica, `TRUNCATE` or `DROP TABLE` removes the damaged rows after the retention of old
//! versions, unless their block also has rows of another table.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use lsm::engine::Repair;
use lsm::tree::{BlockId, FileId};
use model::Out;
use served::Output;

use crate::names::RangeId;
use crate::node::Node;
use crate::settings::Ticks;

/// The attempts after which the only replica treats a file as intact again.
const LONE_ATTEMPTS: u64 = 10;

/// The retry periods for which reads wait for another leader, before they fail. All replicas may
/// have lost the same rows.
const PATIENT_RETRIES: Ticks = 12;

/// The most ranges that a warning names.
const MAX_NAMED_RANGES: usize = 8;

/// The ticks of the latest series of failed fetches from a file.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(super) struct FailedFetches {
    first: Ticks,
    last: Ticks,
}

impl Node {
    /// Makes the next attempt for each damaged file that is due.
    pub(in crate::node) fn tick_repairs(&mut self, out: &mut Out<Node>) {
        self.store.failed_fetches.retain(|file, _| self.engine.is_suspect(*file));
        let files = self.groups.from(RangeId(0)).flat_map(|(_, group)| group.machine().files());
        let repairs = self.engine.next_repairs(files);
        if repairs.is_empty() {
            return;
        }
        let mut holders = self.replicas_with(repairs.iter().map(|it| it.file));
        let mut attempts = BTreeMap::new();
        for Repair { file, attempt, .. } in repairs {
            let ranges = holders.remove(&file).unwrap_or_default();
            let has_peers = |id| self.groups.get(id).is_some_and(|it| it.members().len() > 1);
            // Without another replica, the only hope is that the disk recovers.
            let is_given_up = attempt >= LONE_ATTEMPTS && !ranges.iter().copied().any(has_peers);
            if ranges.is_empty() || is_given_up {
                self.engine.clear_suspicion(file);
            } else {
                attempts.extend(ranges.into_iter().map(|id| (id, attempt)));
            }
        }
        for (id, attempt) in attempts {
            self.step_down(id, out);
            self.groups.repair(id, attempt, out);
        }
    }

    /// Begins the repair of the replicas with some files, if there still are any.
    pub(super) fn note_damage(&mut self, reasons: &BTreeMap<FileId, String>, out: &mut Out<Node>) {
        let mut ranges = BTreeSet::new();
        for (file, holders) in self.replicas_with(reasons.keys().copied()) {
            if self.engine.suspect(file) {
                self.store.failed_fetches.remove(&file);
                ranges.extend(holders);
            }
        }
        if ranges.is_empty() {
            return;
        }
        let mut why = reasons.values().next().expect("A range has one of the files.").clone();
        if reasons.len() > 1 {
            why += &format!(" (and so are {} more)", reasons.len() - 1);
        }
        let mut names =
            Vec::from_iter(ranges.iter().take(MAX_NAMED_RANGES).map(RangeId::to_string)).join(", ");
        if ranges.len() > MAX_NAMED_RANGES {
            names += &format!(" and {} more ranges", ranges.len() - MAX_NAMED_RANGES);
        }
        let text = format!(
            "The data of {names} is damaged on this node: {why}. Another replica replaces it. If \
             there is none, restore a backup."
        );
        out.indicate(Output::Warning { event: "damage".into(), text });
    }

    /// Lets the requests for a block wait for another leader, or fail if none can help.
    pub(super) fn fail_fetch(
        &mut self,
        block @ (file, _): BlockId,
        ranges: BTreeSet<RangeId>,
        why: &str,
        out: &mut Out<Node>,
    ) {
        // Otherwise a flush has replaced the file.
        let is_current = self.engine.is_suspect(file);
        let is_hopeless = is_current && self.note_failed_fetch(file);
        for id in ranges {
            if is_current && !is_hopeless && self.step_down(id, out) {
                continue;
            }
            let failure = is_current.then_some(why);
            self.with_leader(id, out, |leader, _| leader.miss_block(block, failure));
        }
    }

    /// Returns whether the fetches from a file have now failed for too long.
    fn note_failed_fetch(&mut self, file: FileId) -> bool {
        let (now, patience) = (self.local.now, PATIENT_RETRIES * self.local.settings.retry);
        let first = match self.store.failed_fetches.get(&file) {
            Some(series) if now - series.last <= patience => series.first,
            _ => now,
        };
        self.store.failed_fetches.insert(file, FailedFetches { first, last: now });
        now - first > patience
    }

    /// Hands the leadership of a range over, as soon as it can. Returns false if there is none, or
    /// no successor.
    ///
    /// It does not wait for the end of a move or a merge, since those need the damaged files.
    fn step_down(&mut self, id: RangeId, out: &mut Out<Node>) -> bool {
        let Some((leader, group)) = self.leaders.get(&id).zip(self.groups.get(id)) else {
            return false;
        };
        let mut others = group.steady_voters();
        others.retain(|node| *node != self.local.me && self.groups.is_live(*node));
        if others.is_empty() {
            return false;
        }
        others.retain(|node| {
            let is_willing = self.statuses.get(node).is_some_and(|status| !status.is_stopping);
            is_willing && self.is_current(group, *node)
        });
        // A frozen range has neither locks nor a lease to hand over.
        let is_frozen = group.machine().head.is_frozen;
        if others.is_empty() || !(is_frozen || leader.is_serving()) {
            return true;
        }
        if !is_frozen {
            self.with_leader(id, out, |leader, cx| leader.abdicate(cx));
        }
        // Any other replica may be damaged too.
        self.groups.transfer(id, others[out.choose(others.len() as u32) as usize]);
        true
    }

    /// Returns the replicas of those among some files that have any.
    fn replicas_with(&self, files: impl Iterator<Item = FileId>) -> BTreeMap<FileId, Vec<RangeId>> {
        let files = BTreeSet::from_iter(files);
        let mut holders = BTreeMap::<FileId, Vec<RangeId>>::new();
        for (id, _, range) in self.replicas() {
            for file in range.file_ids().filter(|file| files.contains(file)) {
                holders.entry(file).or_default().push(id);
            }
        }
        holders
    }
}
