//! Compares the store with its specification, entry by entry.
//!
//! Replicas share their code, so they agree on a wrong result too. Clients see neither the time of
//! the log nor versions, and their model has few commands. So a leader runs each entry again, on a
//! copy of its store and on a plain map, and both must agree in everything.
//!
//! The audit restarts from the store if the replica has already discarded an entry, or if an entry
//! has a command that the specification lacks. It does not check the entries in between.

mod commands;
mod forms;
mod notifications;
mod probes;
mod specification;
mod trials;

use std::collections::BTreeMap;

use bytes::Bytes;
use dynamo_types::Reply;
use dynamo_types::compact::Compact;
use model::{NodeId, Random};
use replica::{Machine, Record, ReplicatedCommand};

use super::node::Inner;
use crate::keyspace::{ChannelEvent, Event, Expiries, Keyspace, Name, Slot};
use crate::{Answer, Command, Ordered, Outcome, Store};
pub(super) use forms::is_specified;
use specification::{Key, Specification};

/// The fields up to which two values are compared one by one. Longer ones must have the same size.
const COMPARED_FIELDS: usize = 16;

/// The checks of the whole state and the probes follow every so many entries.
const PROBE_INTERVAL: u64 = 4;

/// A trial follows every so many entries.
const TRIAL_INTERVAL: u64 = 32;

/// A copy of a store that follows the committed entries, with its specification.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct Audit {
    slot: u64,
    /// The incarnation and the number of the last command of each node.
    sessions: BTreeMap<NodeId, (u64, u64)>,
    store: Store,
    specification: Specification,
}

impl Audit {
    /// Begins with the state that a server has applied, unless its queue has an unknown command.
    pub fn new(server: &Inner) -> Option<Audit> {
        if !server.store().queue().iter().filter_map(|entry| entry.batch()).all(is_specified) {
            return None;
        }
        let mut records = server.member().replica().checkpoint().records();
        let Some(Record::State(part)) = records.find(|it| matches!(it, Record::State(_))) else {
            unreachable!("A checkpoint has a state.");
        };
        let mut store = server.store().clone();
        store.take_events();
        let specification = Specification::of(&store);
        Some(Audit { slot: part.slot, sessions: part.sessions, store, specification })
    }

    /// Checks the entries that are newly committed. Returns `false` if the audit must restart.
    pub fn follow(&mut self, server: &Inner) -> Result<bool, String> {
        let replica = server.member().replica();
        while self.slot < replica.delivered() {
            self.slot += 1;
            let Some(entry) = replica.order().log().entry(self.slot) else { return Ok(false) };
            if let Some(command) = entry.content.command() {
                if let ReplicatedCommand::Machine(Command::Change(entry)) = &command.body
                    && !entry.batch().is_none_or(is_specified)
                {
                    return Ok(false);
                }
                self.execute(command).map_err(|why| format!("after {command}, {why}"))?;
            }
            if self.slot.is_multiple_of(PROBE_INTERVAL) {
                self.probe(&mut Random::new(self.slot))?;
            }
            if self.slot.is_multiple_of(TRIAL_INTERVAL) {
                trials::run(self)?;
            }
        }
        let progress = |store: &Store| (store.next_ticket(), store.keyspace().clock);
        if replica.applied() == self.slot && progress(server.store()) != progress(&self.store) {
            return Err("its replica has not executed each command once".into());
        }
        Ok(true)
    }

    fn execute(&mut self, ordered: &Ordered) -> Result<(), String> {
        let bytes = postcard::to_vec(ordered).expect("A vector has room.");
        let Ok(decoded) = postcard::from_bytes::<Ordered>(&bytes) else {
            return Err("the command cannot be read back".into());
        };
        let Ordered { origin, ref body, .. } = *ordered;
        let session = self.sessions.entry(origin.node).or_default();
        if (origin.incarnation, origin.number) <= *session {
            return Ok(());
        }
        *session = (origin.incarnation, origin.number);
        match (body, decoded.body) {
            (ReplicatedCommand::Machine(command), ReplicatedCommand::Machine(decoded)) => {
                self.apply(command, decoded)
            }
            _ => Ok(()),
        }
    }

    /// Gives the specification a command, and the store the same one as a follower would read it.
    fn apply(&mut self, command: &Command, decoded: Command) -> Result<(), String> {
        let ticket = self.store.next_ticket();
        let answer = self.store.apply(decoded, 0);
        let events = self.store.take_events().ok_or("its events are lost")?;
        let mut outcomes = BTreeMap::new();
        if let Answer::Outcome(outcome) = &answer {
            outcomes.insert(ticket, outcome.clone());
        }
        for event in &events {
            if let Event::Finished(ticket, outcome) = event {
                outcomes.insert(*ticket, outcome.clone());
            }
        }
        let queued = self.specification.apply(command, &outcomes);
        let expected = std::mem::take(&mut self.specification.results);
        if let Some(flaw) = expected.flaw {
            return Err(flaw);
        }
        if queued.is_some_and(|ticket| answer != Answer::Queued(ticket)) {
            return Err(format!("the answer is {answer}, and not its place in the queue"));
        }
        compare("outcomes", &outcomes, &expected.outcomes)?;
        compare("messages", &channel_events(&events), &expected.events)?;
        let is_replaced = events.iter().any(|event| matches!(event, Event::Replaced));
        for name in expected.written {
            let is_meant = |it: &Event| matches!(it, Event::Changed(hash) if *hash == name.hash);
            if !is_replaced && !events.iter().any(is_meant) {
                return Err(format!("no client that waits for {:?} is woken", name.bytes));
            }
        }
        self.compare_states()
    }

    fn probe(&mut self, random: &mut Random) -> Result<(), String> {
        recount(self.store.keyspace(), &self.specification.keys)?;
        probes::run(&self.store, &mut self.specification, random)
    }

    fn compare_states(&self) -> Result<(), String> {
        let Audit { store, specification: expected, .. } = self;
        let keyspace = store.keyspace();
        compare("counters", &keyspace.clock, &expected.clock)?;
        compare("formats", &keyspace.is_upgraded, &expected.is_upgraded)?;
        compare("tickets", &store.next_ticket(), &expected.next_ticket)?;
        compare("queues", store.queue(), &expected.queue)?;
        compare("scripts", store.scripts(), &expected.scripts)?;
        compare("subscriptions", &keyspace.channels, &expected.channels)?;
        let count: usize = keyspace.databases.iter().map(|database| database.keys.len()).sum();
        compare("numbers of keys", &count, &expected.keys.len())?;
        for ((database, name), slot) in &expected.keys {
            let actual = keyspace.database(*database).keys.get(name.key());
            if !actual.as_ref().is_some_and(|actual| are_alike(actual, slot)) {
                return Err(format!("{:?} is {actual:?} instead of {slot:?}", name.bytes));
            }
        }
        Ok(())
    }
}

fn compare<T: PartialEq + std::fmt::Debug>(
    what: &str,
    actual: &T,
    expected: &T,
) -> Result<(), String> {
    if actual == expected {
        return Ok(());
    }
    Err(format!("the {what} differ: {actual:?} instead of {expected:?}"))
}

fn are_alike(one: &Slot, other: &Slot) -> bool {
    let outline = |it: &Slot| (it.version, it.usage, it.value.bytes(), it.value.expiry());
    outline(one) == outline(other)
        && (one.value.field_count() > COMPARED_FIELDS || one.value == other.value)
}

fn channel_events(events: &[Event]) -> Vec<ChannelEvent> {
    let events = events.iter().filter_map(|event| match event {
        Event::Channels(event) if notifications::is_specified(event) => Some(event.clone()),
        _ => None,
    });
    events.collect()
}

/// Checks the size and the indexes of a keyspace against its keys.
fn recount(keyspace: &Keyspace, keys: &BTreeMap<Key, Slot>) -> Result<(), String> {
    let bytes = keys.iter().map(|((_, name), slot)| slot.value.memory(name.bytes.len()));
    compare("sizes", &keyspace.bytes(), &bytes.sum())?;
    for (number, database) in (0..).zip(&keyspace.databases) {
        if database.keys.has_leak() {
            return Err(format!("database {number} keeps a value without a key"));
        }
        let index = |time_of: fn(&Compact) -> Option<u64>| {
            let own = keys.iter().filter(|(key, _)| key.0 == number);
            let times = own.filter_map(|(key, slot)| Some((time_of(&slot.value)?, key.1.clone())));
            let mut times = Vec::from_iter(times);
            times.sort_unstable();
            times
        };
        compare("expiries", &list(&database.expiries), &index(Compact::expiry))?;
        let of_fields = index(Compact::first_field_expiry);
        compare("expiries of fields", &list(&database.field_expiries), &of_fields)?;
    }
    Ok(())
}

fn list(expiries: &Expiries) -> Vec<(u64, Name)> {
    let names = expiries.names(0..usize::MAX).enumerate();
    names.map(|(rank, name)| (expiries.time_at(rank).unwrap_or(0), name)).collect()
}

/// Returns the actual reply if it is an error with the expected code, and else the expected one.
fn adopt_error(expected: Reply, actual: Option<&Reply>) -> Reply {
    let code = |text: &str| text.split(' ').next().map(str::to_owned);
    match (&expected, actual) {
        (Reply::Error(one), Some(Reply::Error(other))) if code(one) == code(other) => {
            Reply::Error(other.clone())
        }
        _ => expected,
    }
}

fn replies_of(outcome: Option<&Outcome>) -> &[Reply] {
    match outcome {
        Some(Outcome::Done { replies, .. }) => replies,
        _ => &[],
    }
}

fn text(word: &Bytes) -> &str {
    str::from_utf8(word).unwrap_or_default()
}
