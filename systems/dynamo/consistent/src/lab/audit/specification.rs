//! What each entry of the log does. It shares only the commands on one value with the store.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use bytes::Bytes;
use dynamo_types::commands::{DATABASES, grows, needs_upgrade};
use dynamo_types::{Reply, Tree};

use super::commands::is_write;
use super::{adopt_error, replies_of, text};
use crate::keyspace::{Announcement, ChannelEvent, Channels, Clock, Name, Presence, Slot};
use crate::lab::{engine, mixed};
use crate::limits::Limits;
use crate::machine::{Change, Effect, Entry, Performance};
use crate::{Action, Batch, Command, Outcome, Store, Watch};

/// The milliseconds by which a stamp must be behind to set the time of the log back.
pub const MAX_LAG: u64 = 10_000;

/// The number of a database, and the name of a key.
pub type Key = (u8, Name);

/// The state of a store, without its indexes.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Specification {
    /// All keys, also those that have expired and are not deleted yet.
    pub keys: BTreeMap<Key, Slot>,
    /// The number of the last write of each key, also of those that are gone.
    pub last_writes: BTreeMap<Key, u64>,
    pub clock: Clock,
    pub limits: Limits,
    pub is_upgraded: bool,
    /// Whether the running entry has begun while the cluster follows a Redis.
    pub is_following: bool,
    pub scripts: Tree<Bytes, Bytes>,
    pub channels: Channels,
    pub next_ticket: u64,
    pub queue: VecDeque<Arc<Entry>>,
    pub results: Results,
}

/// What the entries since the last comparison have caused.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Results {
    /// The outcomes of their batches, by their tickets.
    pub outcomes: BTreeMap<u64, Outcome>,
    pub events: Vec<ChannelEvent>,
    pub written: Vec<Name>,
    /// The reason why one of them should not be in the log.
    pub flaw: Option<String>,
}

impl Specification {
    pub fn of(store: &Store) -> Specification {
        let keyspace = store.keyspace();
        let mut keys = BTreeMap::new();
        for (number, database) in (0..).zip(&keyspace.databases) {
            keys.extend(database.keys.iter().map(|(name, slot)| ((number, name), slot)));
        }
        Specification {
            last_writes: keys.iter().map(|(key, slot)| (key.clone(), slot.version)).collect(),
            keys,
            clock: keyspace.clock,
            limits: keyspace.limits,
            is_upgraded: keyspace.is_upgraded,
            is_following: false,
            scripts: store.scripts().clone(),
            channels: keyspace.channels.clone(),
            next_ticket: store.next_ticket(),
            queue: store.queue().clone(),
            results: Results::default(),
        }
    }

    /// Applies a command, and returns its ticket if it waits. The `actual` outcomes decide what is
    /// not specified, such as the words of an error.
    pub fn apply(&mut self, command: &Command, actual: &BTreeMap<u64, Outcome>) -> Option<u64> {
        let mut rehearsed = [].iter();
        match command {
            Command::Change(entry) => self.queue.push_back(Arc::new(entry.clone())),
            Command::Rehearsed { first, performances } if *first == self.next_ticket => {
                rehearsed = performances.iter();
            }
            Command::Rehearsed { .. } => {}
        }
        while let Some(entry) = self.queue.front().cloned() {
            let performances = rehearsed.next();
            if performances.is_none() && entry.batch().is_some_and(has_script) {
                break;
            }
            let performances = performances.map_or(&[][..], Vec::as_slice);
            self.execute(&entry, performances, actual.get(&self.next_ticket));
            self.queue.pop_front();
            self.next_ticket += 1;
        }
        let last = (self.queue.len() as u64).checked_sub(1)?;
        matches!(command, Command::Change(_)).then_some(self.next_ticket + last)
    }

    /// Returns the position of the follower, if the cluster follows a Redis.
    pub fn position(&self) -> Option<&str> {
        self.setting(Store::FOLLOWING_KEY)
    }

    /// Returns the error with which a batch of a client is refused while the cluster follows.
    pub fn refusal_of_follower(&self, batch: &Batch) -> Option<Reply> {
        let position = self.position()?;
        let needs_keys = |action: &Action| match action {
            Action::Command(words) => {
                !matches!(text(&words[0]), "ping" | "echo" | "time" | "select" | "pubsub")
            }
            _ => true,
        };
        if batch.database == DATABASES {
            None
        } else if has_script(batch) || batch.commands().any(|words| is_write(words)) {
            Some(Reply::Error("READONLY".into()))
        } else if position.starts_with("loading") && batch.actions.iter().any(needs_keys) {
            Some(Reply::Error("LOADING".into()))
        } else {
            None
        }
    }

    fn execute(&mut self, entry: &Entry, performances: &[Performance], actual: Option<&Outcome>) {
        self.set_time(entry.stamp.now);
        match &entry.change {
            Change::Batch(batch) | Change::Upgrade(batch) => {
                self.is_upgraded |= matches!(entry.change, Change::Upgrade(_));
                if !self.is_upgraded && batch.commands().any(|words| needs_upgrade(words)) {
                    self.results.flaw = Some("format 1 has a command of format 2".into());
                }
                let is_refused = entry.stamp.is_full || batch.lacks_room;
                let outcome = match (self.admit(batch, is_refused, actual), actual) {
                    (Ok(()), _) => self.run_batch(batch, is_refused, performances, actual),
                    (Err(reply), Some(Outcome::Aborted(actual))) => {
                        Outcome::Aborted(adopt_error(reply, Some(actual)))
                    }
                    (Err(reply), _) => Outcome::Aborted(reply),
                };
                self.review_change_of_redis(batch, &outcome);
                self.results.outcomes.insert(self.next_ticket, outcome);
            }
            Change::Sweep => self.sweep(self.limits.swept_keys),
            Change::Announce(announcement) => self.announce(announcement),
            Change::Dismiss(node, serial) => {
                let presence = Presence { serial: *serial, is_listening: true };
                if self.channels.nodes.get(node) == Some(&presence) {
                    self.channels.subscriptions.clear(*node);
                    self.channels.nodes.insert(*node, Presence { is_listening: false, ..presence });
                    self.results.events.push(ChannelEvent::Dismissed(*node));
                }
            }
            Change::Evict(_) if self.is_following => {}
            Change::Evict(victims) => self.evict(victims),
            Change::Use(uses) => self.note_uses(uses),
        }
    }

    fn set_time(&mut self, stamp: u64) {
        let last_word = self.position().and_then(|position| position.rsplit(' ').next());
        let followed = last_word.map(|word| word.parse::<u64>().unwrap_or(0));
        self.is_following = followed.is_some();
        if followed.is_none() && stamp + MAX_LAG < self.clock.now {
            self.sweep(usize::MAX);
            self.clock.now = stamp;
        }
        self.clock.now = self.clock.now.max(followed.unwrap_or(stamp));
        if !self.is_following {
            self.expire_fields();
        }
    }

    fn admit(
        &self,
        batch: &Batch,
        is_refused: bool,
        actual: Option<&Outcome>,
    ) -> Result<(), Reply> {
        if let Some(refusal) = self.refusal_of_follower(batch) {
            return Err(refusal);
        }
        // The store may have forgotten that a missing key has not changed.
        let is_aborted = actual == Some(&Outcome::Aborted(Reply::NullArray));
        if batch.watches.iter().any(|it| self.has_changed(it) || is_aborted && it.version == 0) {
            return Err(Reply::NullArray);
        }
        if is_refused && batch.is_transaction && batch.commands().any(|words| grows(words)) {
            return Err(Reply::Error("EXECABORT".into()));
        }
        Ok(())
    }

    fn has_changed(&self, watch: &Watch) -> bool {
        let key = (watch.database, Name::new(watch.name.clone()));
        self.get(&key).map_or(0, |slot| slot.version) != watch.version
            || self.last_writes.get(&key).is_some_and(|write| *write > watch.since)
            || watch.version != 0 && self.clock.swapped[usize::from(watch.database)] > watch.since
    }

    fn run_batch(
        &mut self,
        batch: &Batch,
        is_refused: bool,
        performances: &[Performance],
        actual: Option<&Outcome>,
    ) -> Outcome {
        let made = performances.iter().filter(|it| !it.effects.is_empty());
        if made.map(Performance::bytes).sum::<usize>() > self.limits.effect_bytes {
            self.results.flaw = Some("its scripts exceed their limit".into());
        }
        let mut performances = performances.iter();
        let mut database = batch.database;
        let mut replies: Vec<Reply> = Vec::new();
        let mut bytes = 0;
        let grown = self.clock.grown;
        for action in &batch.actions {
            let actual = replies_of(actual).get(replies.len());
            let reply = match action {
                Action::Command(words) if is_refused && grows(words) => Reply::Error("OOM".into()),
                Action::Command(words) if self.has_grown(grown) && grows(words) => too_large(),
                Action::Command(words) => {
                    self.check_tag(words, database, batch);
                    self.run(&mut database, words, actual)
                }
                Action::Version(name) => self.version(database, name),
                Action::Script(words, _) => match performances.next() {
                    Some(performance) => {
                        self.perform(database, words, is_refused, grown, performance)
                    }
                    None if batch.is_transaction || replies.is_empty() => {
                        Reply::Error("BUSY".into())
                    }
                    None => break,
                },
            };
            let reply =
                if bytes > self.limits.transaction_reply_bytes { too_large() } else { reply };
            replies.push(adopt_error(reply, actual));
            bytes = replies.iter().map(Reply::bytes).sum();
            let is_enough = bytes >= self.limits.pipeline_reply_bytes
                || self.clock.grown - grown >= self.limits.pipeline_growth_bytes;
            if is_enough && !batch.is_transaction {
                break;
            }
        }
        Outcome::Done { replies, writes: self.clock.writes }
    }

    /// Returns whether a batch may add no more data, given the growth before it.
    fn has_grown(&self, grown: u64) -> bool {
        self.clock.grown - grown >= self.limits.atomic_growth_bytes
    }

    /// Checks that a call runs as its client has asked, although it may share its entry.
    fn check_tag(&mut self, words: &[Bytes], database: u8, batch: &Batch) {
        if let [name, tag] = words
            && name == "echo"
            && text(tag).starts_with(mixed::TAG_PREFIX)
            && !text(tag).ends_with(&mixed::circumstances(database, batch.lacks_room))
        {
            self.results.flaw = Some(format!("the call {tag:?} runs in other circumstances"));
        }
    }

    /// Runs a script. The logged effects count, unless the script is a plain list of commands.
    fn perform(
        &mut self,
        mut database: u8,
        words: &[Bytes],
        mut is_refused: bool,
        grown: u64,
        performance: &Performance,
    ) -> Reply {
        if let (Some(commands), Reply::Array(actual)) = (engine::calls(words), &performance.reply) {
            let mut replies = Vec::new();
            for words in commands {
                let reply = if !self.is_upgraded && needs_upgrade(words) {
                    Reply::Error("ERR".into())
                } else if is_refused && grows(words) {
                    Reply::Error("OOM".into())
                } else if self.has_grown(grown) && grows(words) {
                    too_large()
                } else {
                    is_refused &= !is_write(words);
                    self.run(&mut database, words, None)
                };
                replies.push(adopt_error(reply, actual.get(replies.len())));
            }
            return Reply::Array(replies);
        }
        for effect in &performance.effects {
            match effect {
                Effect::Command(number, words) => _ = self.run(&mut number.clone(), words, None),
                Effect::Keep(digest, text) => _ = self.scripts.insert(digest.clone(), text.clone()),
                Effect::Forget(digest) => _ = self.scripts.remove(digest),
                Effect::ForgetAll => self.scripts = Tree::default(),
            }
        }
        performance.reply.clone()
    }

    /// Replaces the position of the follower if one of its commands has failed.
    fn review_change_of_redis(&mut self, batch: &Batch, outcome: &Outcome) {
        let is_of_follower = batch.watches.iter().any(|watch| watch.database == DATABASES);
        let has_failed = replies_of(Some(outcome)).iter().any(Reply::is_error);
        if self.is_following && is_of_follower && has_failed {
            let words = ["set", Store::FOLLOWING_KEY, Store::FOLLOWING_FAILED].map(Bytes::from);
            self.run(&mut DATABASES.clone(), &words, None);
        }
    }

    fn announce(&mut self, announcement: &Announcement) {
        let Announcement { node, serial, is_whole, ref counts } = *announcement;
        if let Some(last) = self.channels.nodes.get(&node)
            && last.serial.start == serial.start
            && last.serial.number >= serial.number
        {
            return;
        }
        if is_whole {
            self.channels.subscriptions.clear(node);
        }
        self.channels.subscriptions.set(node, counts.clone());
        let has_left = is_whole && counts.is_empty();
        self.channels.nodes.insert(node, Presence { serial, is_listening: !has_left });
        self.results.events.push(ChannelEvent::Announced(node, serial));
    }
}

fn too_large() -> Reply {
    Reply::Error("TOOLARGE".into())
}

fn has_script(batch: &Batch) -> bool {
    batch.actions.iter().any(|action| matches!(action, Action::Script(..)))
}
