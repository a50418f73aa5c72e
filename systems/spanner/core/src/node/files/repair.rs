//! Replaces a replica whose file is damaged by the state of another one.
//!
//! Files differ between nodes, so the unit of a repair is the range. Until then the replica stays,
//! because its other blocks may be the last sound ones. It only hands its leadership over.

use alloc::format;
use alloc::string::ToString;
use alloc::vec::Vec;

use lsm::tree::{Fetch, FileId};
use model::Out;
use served::Output;

use crate::message::RangeId;
use crate::node::{Advice, Node};
use crate::settings::Ticks;
use crate::work::{Outcome, describe};

/// The retry periods between two attempts at a repair.
const REPAIR_RETRIES: Ticks = 4;

/// The attempts after which the only replica takes a file for sound again.
const LONE_ATTEMPTS: u64 = 30;

/// The retry periods for which reads wait for another leader, before they fail. All replicas may
/// have lost the same rows.
const PATIENT_RETRIES: Ticks = 12;

/// The repair of the replicas that have a damaged file.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Damage {
    attempts: u64,
    next_attempt: Ticks,
    /// The first and the last tick of the latest series of failed reads.
    failures: Option<(Ticks, Ticks)>,
}

impl Damage {
    /// Notes a failed read, and returns whether reads have failed for longer than this.
    fn outlasts(&mut self, patience: Ticks, now: Ticks) -> bool {
        let first = match self.failures {
            Some((first, last)) if now - last <= patience => first,
            _ => now,
        };
        self.failures = Some((first, now));
        now - first > patience
    }
}

impl Node {
    /// Makes the next attempt for each damaged file that is due.
    pub(in crate::node) fn tick_repairs(&mut self, out: &mut Out<Node>) {
        let now = self.local.now;
        let due = self.store.damaged.iter().filter(|(_, damage)| damage.next_attempt <= now);
        for (file, attempt) in Vec::from_iter(due.map(|(file, it)| (*file, it.attempts))) {
            let ranges = self.replicas_with(file);
            let has_peers = |id| self.groups.get(id).is_some_and(|it| it.members().len() > 1);
            // Without another replica, the only hope is that the disk recovers.
            let is_given_up = attempt >= LONE_ATTEMPTS && !ranges.iter().copied().any(has_peers);
            if ranges.is_empty() || is_given_up {
                self.store.damaged.remove(&file);
                continue;
            }
            let damage = self.store.damaged.entry(file).or_default();
            damage.attempts += 1;
            damage.next_attempt = now + REPAIR_RETRIES * self.local.settings.retry;
            for id in ranges {
                self.step_down(id, out);
                self.groups.repair(id, attempt, out);
            }
        }
    }

    pub(in crate::node) fn damaged_files(&self) -> u64 {
        self.store.damaged.len() as u64
    }

    /// Begins the repair of the replicas with a file, if there still are any.
    pub(super) fn note_damage(&mut self, file: FileId, why: &str, out: &mut Out<Node>) {
        let ranges = self.replicas_with(file);
        if ranges.is_empty() || self.store.damaged.contains_key(&file) {
            return;
        }
        self.store.damaged.insert(file, Damage::default());
        let names = Vec::from_iter(ranges.iter().map(RangeId::to_string)).join(", ");
        let text = format!(
            "The data of {names} is damaged on this node: {why}. Another replica replaces it. If \
             there is none, restore a backup."
        );
        out.indicate(Output::Warning { event: "damage".into(), text });
    }

    /// Lets the requests for a block wait for another leader, or fail if none can help.
    pub(super) fn fail_fetch(&mut self, fetch: &Fetch, outcome: Outcome, out: &mut Out<Node>) {
        let block @ (file, _) = fetch.first();
        let why = match outcome {
            Outcome::Unreadable(why) => why.to_string(),
            Outcome::Failed(error) => describe(&error),
            _ => unreachable!("A fetch has no other outcome."),
        };
        self.note_damage(file, &why, out);
        let patience = PATIENT_RETRIES * self.local.settings.retry;
        let damage = self.store.damaged.get_mut(&file);
        let is_hopeless = damage.map(|damage| damage.outlasts(patience, self.local.now));
        for id in self.blocks.end_fetch(fetch) {
            let failure = match is_hopeless {
                // A flush has replaced the file.
                None => None,
                Some(false) if self.step_down(id, out) => continue,
                Some(_) => Some(&*why),
            };
            self.with_leader(id, out, |leader, _| leader.miss_block(block, failure));
        }
    }

    /// Hands the leadership of a range over. Returns false if there is none, or no successor.
    fn step_down(&mut self, id: RangeId, out: &mut Out<Node>) -> bool {
        let voters = self.groups.get(id).map(|group| group.steady_voters()).unwrap_or_default();
        let is_other = |node: &_| *node != self.local.me && self.groups.is_live(*node);
        let others = Vec::from_iter(voters.into_iter().filter(is_other));
        let Some(leader) = self.leaders.get_mut(&id) else { return false };
        if others.is_empty() {
            return false;
        }
        // Any other replica may be damaged too.
        leader.advice = Some(Advice::LeadAt(others[out.choose(others.len() as u32) as usize]));
        self.upkeep.busy.insert(id);
        true
    }

    fn replicas_with(&self, file: FileId) -> Vec<RangeId> {
        let ranges = self.replicas().filter(|(_, _, range)| range.file_ids().any(|id| id == file));
        ranges.map(|(id, ..)| id).collect()
    }
}
