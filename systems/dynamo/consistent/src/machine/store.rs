//! The keys and the queue as a replicated state machine.

use alloc::sync::Arc;
use alloc::vec::Vec;

use bytes::Bytes;
use dynamo_types::compact::Compact;
use dynamo_types::{Object, Reply};
use replica::Machine;

use super::delays::{Estimate, LONG_BYTES};
use super::entry::{Entry, Performance};
use super::execution::State;
use super::following;
use super::interface::{Answer, Command, Query};
use super::parts::{Part, Queue};
use super::rehearsal::Rehearsal;
use super::scripts::Engine;
use crate::batch::Outcome;
use crate::keyspace::{Census, DATABASE_COUNT, Event, Keyspace};

/// What a short word keeps alive besides itself. With this, the entries that a replica keeps for
/// others take about as much memory as they weigh, and at most four times as much.
const WORD_ALLOCATION_BYTES: usize = 48;

/// The state that every replica keeps.
///
/// Invariant: the queue is empty, or begins with a batch that has a script. Nothing changes while
/// it has entries, so the ticket of its first one names the state on which a rehearsal runs.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Store {
    state: State,
    queue: Queue,
}

impl Store {
    /// The key of the servers' own database that exists while the cluster follows a Redis.
    pub const FOLLOWING_KEY: &str = following::KEY;

    /// The value of that key after a change of the Redis has failed in the cluster.
    pub const FOLLOWING_FAILED: &str = following::FAILED;

    /// The first word of that value while the keys of a snapshot arrive.
    pub const FOLLOWING_LOADING: &str = following::LOADING;

    /// Returns whether the cluster follows a Redis.
    pub(crate) fn is_following(&self) -> bool {
        following::is_active(self.keyspace())
    }

    /// Fails with the error for clients while it has only a part of a Redis' snapshot.
    pub fn check_loaded(&self) -> Result<(), Reply> {
        following::check_loaded(self.keyspace())
    }

    /// Returns whether a sweep at a time in milliseconds since 1970 would delete something.
    pub(crate) fn needs_sweep(&self, now: u64) -> bool {
        let keyspace = self.keyspace();
        keyspace.first_expiry().is_some_and(|expiry| expiry < now)
            || keyspace.count_hashes_to_expire(now) > 0 && !self.is_following()
    }

    /// Returns the numbers of keys.
    pub fn census(&self) -> Census {
        self.state.keyspace.census()
    }

    /// Iterates over the database, the name and the value of all keys, also of expired ones.
    pub fn values(&self) -> impl Iterator<Item = (u8, Bytes, Compact)> {
        (0..DATABASE_COUNT as u8).flat_map(move |database| {
            let keys = self.keyspace().database(database).keys.iter();
            keys.map(move |(name, slot)| (database, name.bytes, slot.value))
        })
    }

    /// Does what [`Store::values`] does, but with objects. The store keeps them all until it
    /// changes, and they take many times its own memory.
    pub fn keys(&self) -> impl Iterator<Item = (u8, &Bytes, &Object)> {
        self.state.objects.iter(self.values())
    }

    /// Returns the approximate memory of the keys, which the limit of the data counts.
    pub(crate) fn data_bytes(&self) -> u64 {
        self.keyspace().bytes() as u64
    }

    /// Returns the time of its last entry, in milliseconds since 1970.
    pub fn time(&self) -> u64 {
        self.keyspace().clock.now
    }

    /// Returns an empty store with other limits than the served ones, perhaps at format 2.
    #[cfg(feature = "lab")]
    pub(crate) fn with_limits(limits: crate::limits::Limits, is_upgraded: bool) -> Store {
        let mut store = Store::default();
        store.state.keyspace.limits = limits;
        store.state.keyspace.is_upgraded = is_upgraded;
        store
    }

    #[cfg(feature = "lab")]
    pub(crate) fn queue(&self) -> &alloc::collections::VecDeque<Arc<Entry>> {
        &self.queue.entries
    }

    #[cfg(feature = "lab")]
    pub(crate) fn scripts(&self) -> &dynamo_types::Tree<Bytes, Bytes> {
        &self.state.scripts
    }

    pub(crate) fn keyspace(&self) -> &Keyspace {
        &self.state.keyspace
    }

    /// Returns the ticket of the next entry that will run.
    pub(crate) fn next_ticket(&self) -> u64 {
        self.queue.next_ticket
    }

    pub(crate) fn needs_rehearsal(&self) -> bool {
        !self.queue.entries.is_empty()
    }

    /// Returns the rehearsal of the queue, which begins at a time in milliseconds since 1970.
    pub(crate) fn rehearsal(&self, engine: Engine, now: u64) -> Rehearsal {
        let queue = self
            .queue
            .entries
            .iter()
            .take(self.keyspace().limits.rehearsed_entries)
            .cloned()
            .collect();
        Rehearsal::new(self.state.clone(), self.queue.next_ticket, queue, engine, now)
    }

    /// Returns the events since the last call, or `None` if some may be missing.
    pub(crate) fn take_events(&mut self) -> Option<Vec<Event>> {
        self.state.keyspace.events.take()
    }

    /// Runs the entry that has the next ticket, given what its scripts do.
    fn run(&mut self, entry: &Entry, performances: Vec<Performance>) -> Option<Outcome> {
        let ticket = self.queue.next_ticket;
        self.queue.next_ticket += 1;
        let mut performances = performances.into_iter();
        self.state.execute(ticket, entry, |state, _| {
            let Performance { effects, reply } = performances.next()?;
            effects.iter().for_each(|effect| _ = state.apply(effect));
            Some(reply)
        })
    }

    /// Runs the entries that were rehearsed, and the following ones up to the next script.
    fn run_queue(&mut self, rehearsed: Vec<Vec<Performance>>) {
        let mut rehearsed = rehearsed.into_iter();
        while let Some(entry) = self.queue.entries.front().cloned() {
            let performances = match rehearsed.next() {
                Some(performances) => performances,
                None if entry.has_script() => return,
                None => Vec::new(),
            };
            self.queue.entries.pop_front();
            let ticket = self.queue.next_ticket;
            if let Some(outcome) = self.run(&entry, performances) {
                self.state.keyspace.events.push(Event::Finished(ticket, outcome));
            }
        }
    }
}

impl Machine for Store {
    type Command = Command;
    type Query = Query;
    type Reply = Answer;
    type Part = Part;

    fn apply(&mut self, command: Command, _: u64) -> Answer {
        match command {
            Command::Change(entry) if entry.has_script() || self.needs_rehearsal() => {
                let ticket = self.queue.next_ticket + self.queue.entries.len() as u64;
                self.queue.entries.push_back(Arc::new(entry));
                Answer::Queued(ticket)
            }
            Command::Change(entry) => {
                self.run(&entry, Vec::new()).map_or(Answer::Done, Answer::Outcome)
            }
            Command::Rehearsed { first, performances } => {
                if first == self.queue.next_ticket {
                    self.run_queue(performances);
                }
                Answer::Done
            }
        }
    }

    fn query(&self, Query { batch, now, seed }: &Query) -> Answer {
        match self.state.read(batch, *now, *seed) {
            Some(outcome) => Answer::Outcome(outcome),
            None => Answer::InDoubt(batch.clone()),
        }
    }

    fn part(&self, from: &Bytes) -> (Part, Option<Bytes>) {
        Part::of(&self.state, &self.queue, from)
    }

    fn add_part(&mut self, part: Part) {
        part.add_to(&mut self.state, &mut self.queue);
    }

    fn is_long(&self, command: &Command) -> bool {
        let mut estimate = Estimate::new(self.keyspace());
        match command {
            Command::Change(entry) if entry.has_script() || self.needs_rehearsal() => {}
            Command::Change(entry) => estimate.add_entry(entry),
            Command::Rehearsed { .. } if Store::weight(command) > LONG_BYTES => return true,
            Command::Rehearsed { performances, .. } => {
                performances.iter().flatten().for_each(|it| estimate.add_performance(it));
                let entries = self.queue.entries.iter().enumerate();
                let runs =
                    entries.take_while(|(at, it)| *at < performances.len() || !it.has_script());
                runs.for_each(|(_, entry)| estimate.add_entry(entry));
            }
        }
        estimate.is_long()
    }

    fn is_long_read(&self, query: &Query) -> bool {
        let mut estimate = Estimate::new(self.keyspace());
        estimate.add_batch(&query.batch);
        estimate.is_long()
    }

    fn items(answer: &Answer) -> usize {
        let Answer::Outcome(Outcome::Done { replies, .. }) = answer else { return 1 };
        let count = |reply: &Reply| match reply {
            Reply::Array(items) | Reply::Set(items) => items.len(),
            Reply::Map(pairs) | Reply::Pairs(pairs) | Reply::NestedMap(pairs) => pairs.len(),
            _ => 1,
        };
        replies.iter().map(count).sum()
    }

    fn weight(command: &Command) -> usize {
        match command {
            Command::Change(entry) => {
                let words = entry.batch().into_iter().flat_map(|it| it.commands()).map(Vec::len);
                entry.bytes() + WORD_ALLOCATION_BYTES * words.sum::<usize>()
            }
            Command::Rehearsed { performances, .. } => {
                let bytes = performances.iter().flatten().map(Performance::bytes);
                size_of::<Command>() + bytes.sum::<usize>()
            }
        }
    }

    fn size(&self) -> u64 {
        // A node keeps this much room on its disk for a checkpoint, which may exceed the memory.
        self.data_bytes().max(self.keyspace().encoded_bytes() as u64)
    }

    fn gauges(&self) -> Vec<(&'static str, &'static str, i64)> {
        let keys: u64 = self.census().databases.iter().map(|(keys, _)| keys).sum();
        let queued = self.queue.entries.len();
        Vec::from([
            ("keys", "The number of keys.", keys as i64),
            ("evicted_keys", "The keys that were evicted.", self.keyspace().clock.evicted as i64),
            ("scripts", "The number of stored scripts.", self.state.scripts.len() as i64),
            ("queued_entries", "The entries that wait for the leader's scripts.", queued as i64),
        ])
    }
}
