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

/// The attempts after which reads fail instead of waiting for another leader.
const PATIENT_ATTEMPTS: u64 = 3;

/// The attempts after which a file counts as sound again, because the disk may have recovered.
const MAX_ATTEMPTS: u64 = 30;

/// The repair of the replicas that have a damaged file.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct Damage {
    attempts: u64,
    next_attempt: Ticks,
}

impl Node {
    /// Makes the next attempt for each damaged file that is due.
    pub(in crate::node) fn tick_repairs(&mut self, out: &mut Out<Node>) {
        let now = self.local.now;
        let due = self.store.damaged.iter().filter(|(_, damage)| damage.next_attempt <= now);
        for (file, attempt) in Vec::from_iter(due.map(|(file, it)| (*file, it.attempts))) {
            let ranges = self.replicas_with(file);
            if ranges.is_empty() || attempt == MAX_ATTEMPTS {
                self.store.damaged.remove(&file);
                continue;
            }
            let next_attempt = now + REPAIR_RETRIES * self.local.settings.retry;
            self.store.damaged.insert(file, Damage { attempts: attempt + 1, next_attempt });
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
        self.store.damaged.insert(file, Damage { attempts: 0, next_attempt: self.local.now });
        let names = Vec::from_iter(ranges.iter().map(RangeId::to_string)).join(", ");
        let text = format!(
            "The data of {names} is damaged on this node: {why}. Another replica replaces it. If              there is none, restore a backup."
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
        let attempts = self.store.damaged.get(&file).map(|damage| damage.attempts);
        for id in self.blocks.end_fetch(fetch) {
            let failure = match attempts {
                // A flush has replaced the file.
                None => None,
                Some(..=PATIENT_ATTEMPTS) if self.step_down(id, out) => continue,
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
