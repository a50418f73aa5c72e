//! What a node keeps to run a cache: the reads that it has not logged yet, and as the leader the
//! evictions that have not run yet.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use bytes::Bytes;
use dynamo_types::commands::{self, integer, is};
use dynamo_types::eviction::{Policy, used_keys};
use model::{Fingerprint, Random};

use crate::batch::{Action, Batch};
use crate::keyspace::{Keyspace, Name, Place, Search, Use, Victim, is_read};
use crate::limits::Limits;

/// The keys beyond which reads go uncounted, while the log takes no entry.
const MAX_UNLOGGED_KEYS: usize = 16 * Limits::SERVED.uses_per_entry;

/// The most entries with reads that one node has in flight.
const MAX_USE_ENTRIES: usize = 8;

/// The reads of a node. Each key takes 12 bytes of the log in a tick, however often it is read.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Reads {
    pub(super) counts: BTreeMap<Place, u16>,
    pub(super) entries_in_flight: usize,
}

/// The evictions of a leader.
///
/// Invariant: `doomed` and `bytes` are functions of `rounds`.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Evictions {
    pub(super) rounds: BTreeMap<u64, Round>,
    pub(super) last_round: u64,
    pub(super) doomed: BTreeSet<Place>,
    pub(super) bytes: u64,
}

/// The victims of one entry.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct Round {
    pub victims: Vec<Victim>,
    /// Its ticket, if it waits behind a script.
    pub ticket: Option<u64>,
}

impl Reads {
    /// Counts the reads of a batch. Its writes count when they run.
    pub fn note(&mut self, batch: &Batch) {
        let mut database = batch.database;
        for action in &batch.actions {
            match action {
                Action::Command(words) if words.len() == 2 && is(&words[0], "select") => {
                    database = commands::database(&words[1]).unwrap_or(database);
                }
                Action::Command(words) if is_read(words) => {
                    used_keys(words).for_each(|name| self.count(database, name));
                }
                Action::Script(words, _) => {
                    declared_keys(words).iter().for_each(|name| self.count(database, name));
                }
                _ => {}
            }
        }
    }

    pub fn is_enough_for_entry(&self, limits: &Limits) -> bool {
        self.counts.len() >= limits.uses_per_entry
    }

    /// Returns the reads for the next entry, unless there are none or the log is behind.
    pub fn begin_entry(&mut self, limits: &Limits) -> Option<Vec<Use>> {
        if self.counts.is_empty() || self.entries_in_flight >= MAX_USE_ENTRIES {
            return None;
        }
        self.entries_in_flight += 1;
        let counts = self.counts.extract_if(.., |_, _| true).take(limits.uses_per_entry);
        Some(counts.map(|(place, count)| Use { place, count }).collect())
    }

    pub fn end_entry(&mut self) {
        self.entries_in_flight -= 1;
    }

    fn count(&mut self, database: u8, name: &Bytes) {
        if self.counts.len() < MAX_UNLOGGED_KEYS {
            let count = self.counts.entry((database, Name::new(name.clone()).hash)).or_default();
            *count = count.saturating_add(1);
        }
    }
}

impl Evictions {
    pub fn rounds_in_flight(&self) -> usize {
        self.rounds.len()
    }

    /// Returns the number and the victims of a further round, if the data needs one.
    pub fn begin_round(
        &mut self,
        keyspace: &Keyspace,
        (policy, limit): (Policy, u64),
        reads: &Reads,
        now: u64,
    ) -> Option<(u64, Vec<Victim>)> {
        let excess = policy.excess((keyspace.bytes() as u64).saturating_sub(self.bytes), limit);
        if excess == 0 {
            return None;
        }
        self.last_round += 1;
        let random = Random::new(Fingerprint::of(&(self.last_round, now)));
        let search = Search { policy, excess, doomed: &self.doomed, now, random };
        let victims = keyspace.choose_victims(search, |place| reads.counts.contains_key(&place));
        if victims.is_empty() {
            return None;
        }
        self.doomed.extend(victims.iter().map(|victim| victim.place));
        self.bytes += bytes_of(&victims);
        self.rounds.insert(self.last_round, Round { victims: victims.clone(), ticket: None });
        Some((self.last_round, victims))
    }

    /// Notes that a round waits in the queue.
    pub fn note_ticket(&mut self, round: u64, ticket: u64) {
        self.rounds.entry(round).and_modify(|round| round.ticket = Some(ticket));
    }

    /// Ends a round whose call has ended, unless it waits in the queue.
    pub fn end_call(&mut self, round: u64) {
        self.end_rounds(|number, it| number == round && it.ticket.is_none());
    }

    /// Ends the rounds that have left the queue.
    pub fn end_tickets(&mut self, next_ticket: u64) {
        self.end_rounds(|_, round| round.ticket.is_some_and(|ticket| ticket < next_ticket));
    }

    fn end_rounds(&mut self, has_ended: impl Fn(u64, &Round) -> bool) {
        for (_, round) in self.rounds.extract_if(.., |number, round| has_ended(*number, round)) {
            round.victims.iter().for_each(|victim| _ = self.doomed.remove(&victim.place));
            self.bytes -= bytes_of(&round.victims);
        }
    }
}

fn bytes_of(victims: &[Victim]) -> u64 {
    victims.iter().map(|victim| victim.bytes as u64).sum()
}

/// Returns the keys of `EVAL script count key...` and its variants.
fn declared_keys(words: &[Bytes]) -> &[Bytes] {
    let count = words.get(2).and_then(|it| usize::try_from(integer(it).ok()?).ok());
    count.and_then(|count| words[3..].get(..count)).unwrap_or_default()
}
