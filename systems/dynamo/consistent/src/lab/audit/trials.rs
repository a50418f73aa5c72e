//! Entries that could follow the committed ones, but rarely do: a stamp at the very expiry of a
//! key, a clock that is set back, an outdated eviction or announcement. They run on a copy.

use dynamo_types::commands::{DATABASES, execute, needs_upgrade};
use dynamo_types::{Edit, Reply};
use model::{NodeId, Random};

use super::Audit;
use super::specification::MAX_LAG;
use crate::keyspace::{Announcement, Name, Serial, Victim};
use crate::lab::commands::{Vocabulary, action};
use crate::lab::{engine, mixed};
use crate::machine::{Change, Entry};
use crate::{Action, Batch, Command, Stamp, Watch};

/// The entries of a trial.
const ENTRIES: u64 = 48;

/// The keys that transactions watch.
const WATCHED: &[&str] = &["S", "K", "h"];

/// A copy of an audit, with what its earlier entries have seen.
struct Trial {
    audit: Audit,
    random: Random,
    watches: Vec<Watch>,
    victims: Vec<Victim>,
    /// Whether the cluster may follow a Redis.
    may_follow: bool,
}

/// Checks random entries after the state of an audit.
pub fn run(audit: &Audit) -> Result<(), String> {
    let mut random = Random::new(audit.slot ^ audit.specification.clock.now);
    let may_follow = random.chance(1, 3);
    let mut trial = Trial {
        audit: audit.clone(),
        random,
        watches: Vec::new(),
        victims: Vec::new(),
        may_follow,
    };
    for number in 0..ENTRIES {
        let command = trial.draw_command(number);
        let result = trial.audit.apply(&command, command.clone());
        let result = result.and_then(|()| trial.audit.probe(&mut trial.random));
        result.map_err(|why| format!("if {command} followed other entries, {why}"))?;
        trial.remember_key();
    }
    Ok(())
}

impl Trial {
    fn draw_command(&mut self, number: u64) -> Command {
        let store = &self.audit.store;
        if store.needs_rehearsal() && self.random.chance(3, 4) {
            return store.rehearsal(engine::of(NodeId(0)), store.time()).run();
        }
        let stamp = Stamp { now: self.draw_time(), is_full: self.random.chance(1, 16) };
        // The first two let somebody hear of the others.
        let change = match (number, self.random.below(16)) {
            (0, _) | (2.., 0 | 1) => Change::Announce(self.draw_announcement()),
            (1, _) => change_of(mixed::configure(&mut self.words(number))),
            (_, 2) => {
                let Announcement { node, serial, .. } = self.draw_announcement();
                Change::Dismiss(node, serial)
            }
            (_, 3) => Change::Evict(self.victims.drain(..).step_by(3).collect()),
            (_, 4) if self.random.chance(1, 3) => Change::Sweep,
            (_, 5..10) if self.may_follow => {
                let position = self.watch(DATABASES, crate::Store::FOLLOWING_KEY.into());
                change_of(mixed::follow(position, stamp.now, &mut self.words(number)))
            }
            (_, 10) if let Some(batch) = self.restore_hash() => change_of(batch),
            _ => change_of(self.draw_batch(number)),
        };
        Command::Change(Entry { stamp, change })
    }

    fn draw_time(&mut self) -> u64 {
        let expected = &self.audit.specification;
        let now = expected.clock.now.max(2 * MAX_LAG);
        let next = expected.next_deadline().map_or(now, |(deadline, _)| deadline);
        match self.random.below(24) {
            0 => now - MAX_LAG,
            1 => now - MAX_LAG - 1,
            2..6 => next.min(now + MAX_LAG),
            6..10 => next.min(now + MAX_LAG) + 1,
            10 => now + MAX_LAG,
            _ => now,
        }
    }

    fn draw_announcement(&mut self) -> Announcement {
        let serial = Serial { start: self.random.below(8) / 7, number: self.random.below(4) };
        let node = self.random.below(2) as u16;
        let counts = [(); 2].map(|()| mixed::count(&mut self.random)).into();
        Announcement { node, serial, is_whole: self.random.chance(1, 3), counts }
    }

    fn draw_batch(&mut self, number: u64) -> Batch {
        let mut batch = mixed::batch(number, false, &mut self.words(number));
        let place = self.random.below(3 * self.watches.len().max(1) as u64);
        if let Some(watch) = self.watches.get(place as usize) {
            batch.is_transaction = true;
            batch.watches.push(watch.clone());
        }
        batch
    }

    /// Returns the batch with which a follower loads a hash, whose fields may have expired.
    fn restore_hash(&self) -> Option<Batch> {
        let key = (mixed::FIRST_DATABASE, Name::new("f".into()));
        let mut value = self.audit.specification.get(&key)?.value.clone();
        let dump = ["dump".into(), key.1.bytes];
        let Reply::Bulk(payload) = execute(&dump, &mut Edit::compact(&mut value, 0, 0, 0)) else {
            return None;
        };
        let restore = vec!["restore".into(), "h".into(), "0".into(), payload, "replace".into()];
        let select = action(&format!("select {}", key.0));
        Some(Batch::new(DATABASES, vec![select, Action::Command(restore)]))
    }

    /// Notes the present version of a key, for a later transaction or eviction.
    fn remember_key(&mut self) {
        let name = self.words(0).draw(WATCHED);
        let watch = self.watch(mixed::FIRST_DATABASE, name);
        let place = (watch.database, Name::new(watch.name.clone()).hash);
        self.victims.push(Victim { place, version: watch.version, bytes: 0 });
        self.watches.push(watch);
    }

    fn watch(&self, database: u8, name: String) -> Watch {
        let expected = &self.audit.specification;
        let name = Name::new(name.into());
        let version = expected.get(&(database, name.clone())).map_or(0, |slot| slot.version);
        Watch::new(database, name.bytes, version, expected.clock.writes)
    }

    fn words(&mut self, value: u64) -> Vocabulary<'_> {
        Vocabulary { random: &mut self.random, value, has_short_leases: true }
    }
}

fn change_of(batch: Batch) -> Change {
    if batch.commands().any(|words| needs_upgrade(words)) {
        Change::Upgrade(batch.into())
    } else {
        Change::Batch(batch.into())
    }
}
