//! What commands, expiry and eviction do to the keys of the specification.

use bytes::Bytes;
use dynamo_types::channels::{Publication, Space};
use dynamo_types::commands::{self, Access, Command, DATABASES, Plan, Relocation, Verb};
use dynamo_types::compact::Compact;
use dynamo_types::eviction::Usage;
use dynamo_types::{Edit, Reply};

use super::specification::{Key, Specification};
use super::text;
use crate::keyspace::{Name, Slot, Use, Victim};

/// A key that a command has changed.
pub struct ChangedKey {
    pub key: Key,
    /// Its earlier value, if it has existed.
    pub old: Option<Compact>,
}

/// Returns whether a command may change something.
pub fn is_write(words: &[Bytes]) -> bool {
    match commands::find(&words[0]) {
        Some(command) => command.access != Access::Read,
        None => {
            matches!(text(&words[0]), "flushdb" | "flushall" | "swapdb" | "publish" | "spublish")
        }
    }
}

impl Specification {
    /// Returns a key, unless it is missing or has expired.
    pub fn get(&self, key: &Key) -> Option<&Slot> {
        let slot = self.keys.get(key)?;
        if slot.value.expiry().is_some_and(|it| it < self.clock.now) { None } else { Some(slot) }
    }

    /// Returns a string of the servers' own database.
    pub fn setting(&self, name: &'static str) -> Option<&str> {
        self.get(&(DATABASES, Name::new(name.into())))?.value.string().map(text)
    }

    /// Returns the last millisecond before a key or one of its fields expires.
    pub fn deadline(&self, key: &Key) -> Option<u64> {
        let value = &self.keys[key].value;
        value.expiry().into_iter().chain(value.first_field_expiry()).min()
    }

    /// Returns the first such time that has not passed, with its key.
    pub fn next_deadline(&self) -> Option<(u64, &Key)> {
        let deadlines = self.keys.keys().filter_map(|key| Some((self.deadline(key)?, key)));
        deadlines.filter(|(deadline, _)| *deadline >= self.clock.now).min()
    }

    pub fn version(&self, database: u8, name: &Bytes) -> Reply {
        let slot = self.get(&(database, Name::new(name.clone())));
        Reply::Integer(slot.map_or(0, |slot| slot.version as i64))
    }

    /// Returns the names of the keys of a database that have not expired.
    pub fn names(&self, database: u8) -> Vec<Bytes> {
        let keys = self.keys.keys().filter(|key| key.0 == database && self.get(key).is_some());
        keys.map(|key| key.1.bytes.clone()).collect()
    }

    /// Runs a command. The `actual` reply decides a random choice.
    pub fn run(&mut self, database: &mut u8, words: &[Bytes], actual: Option<&Reply>) -> Reply {
        for name in self.missed_keys(*database, words) {
            self.notify('m', "keymiss", &(*database, Name::new(name)));
        }
        self.clock.writes += u64::from(is_write(words));
        let Some(command) = commands::find(&words[0]) else {
            return self.run_keyless(database, words, actual);
        };
        if let Some(verb) = Verb::named(command.name) {
            return match Relocation::parse(verb, *database, &words[1..]) {
                Ok(relocation) => self.relocate(*database, &relocation),
                Err(error) => error,
            };
        }
        let mut changed = Vec::new();
        let mut step = |database, name: &Bytes, words: &[Bytes]| {
            self.run_on_key(command, (database, Name::new(name.clone())), words, &mut changed)
        };
        let reply = match command.only_key(words) {
            Some(name) => step(*database, name, words),
            None => Plan::new(command, words, *database).serial().run(|call| {
                call.commands.iter().map(|words| step(call.database, &call.key, words)).collect()
            }),
        };
        self.notify_of_command(words, changed);
        reply
    }

    /// Deletes the first keys that have expired.
    pub fn sweep(&mut self, limit: usize) {
        let mut expired = Vec::from_iter(self.keys.keys().filter(|key| self.get(key).is_none()));
        expired.sort_by_key(|key| (key.0, self.keys[*key].value.expiry()));
        for key in Vec::from_iter(expired.into_iter().take(limit).cloned()) {
            self.delete_if_expired(&key);
        }
    }

    pub fn expire_fields(&mut self) {
        let now = self.clock.now;
        let hashes = self.keys.iter().filter(|(_, slot)| slot.value.has_expired_field(now));
        let mut hashes = Vec::from_iter(hashes.map(|(key, _)| key.clone()));
        hashes.sort_by_key(|key| (key.0, self.keys[key].value.first_field_expiry()));
        self.clock.writes += u64::from(!hashes.is_empty());
        for key in hashes {
            self.delete_if_expired(&key);
            let Some(Slot { mut value, usage, .. }) = self.keys.remove(&key) else { continue };
            value.remove_expired_fields(now);
            self.notify('h', "hexpired", &key);
            if value.is_empty() {
                self.notify('g', "del", &key);
            }
            self.write(&key, value, usage);
        }
    }

    pub fn evict(&mut self, victims: &[Victim]) {
        self.clock.writes += 1;
        for Victim { place, version, .. } in victims {
            if place.0 == DATABASES {
                self.results.flaw = Some("a key of the servers is evicted".into());
            }
            let mut keys = self.keys.iter().filter(|(key, _)| (key.0, key.1.hash) == *place);
            let Some((key, _)) = keys.find(|(_, slot)| slot.version == *version) else { continue };
            let key = key.clone();
            self.delete(&key);
            self.clock.evicted += 1;
            self.notify('e', "evicted", &key);
        }
    }

    pub fn note_uses(&mut self, uses: &[Use]) {
        for ((database, name), slot) in &mut self.keys {
            for used in uses.iter().filter(|it| it.place == (*database, name.hash)) {
                slot.usage = slot.usage.after(used.count, self.clock.now, name.hash);
            }
        }
    }

    fn run_keyless(&mut self, database: &mut u8, words: &[Bytes], actual: Option<&Reply>) -> Reply {
        let number = |word: &str| word.parse::<u8>().expect("Clients name valid databases.");
        match Vec::from_iter(words.iter().map(text))[..] {
            ["select", word] => *database = number(word),
            ["flushdb", ..] => self.flush(*database),
            ["flushall"] => (0..DATABASES).for_each(|database| self.flush(database)),
            ["swapdb", one, other] => self.swap(number(one), number(other)),
            ["ping"] => return Reply::Status("PONG".into()),
            ["echo", _] => return Reply::Bulk(words[1].clone()),
            ["dbsize"] => return self.names(*database).len().into(),
            ["time"] => {
                let now = self.clock.now;
                return Reply::bulks([now / 1_000, now % 1_000 * 1_000].map(|it| it.to_string()));
            }
            ["keys", _] => {
                let names = self.names(*database).into_iter();
                return Reply::bulks(names.filter(|name| commands::matches(&words[1], name)));
            }
            ["scan", "0", "count", "1000"] => {
                let names = Reply::bulks(self.names(*database));
                return Reply::Array(vec![Reply::Bulk("0".into()), names]);
            }
            ["randomkey"] => {
                let names = self.names(*database);
                let is_chosen = |name: &&Bytes| actual == Some(&Reply::Bulk((*name).clone()));
                return names.iter().find(is_chosen).or(names.first()).cloned().into();
            }
            ["pubsub", ..] => return self.channels.subscriptions.inspect(&words[1..]),
            [name @ ("publish" | "spublish"), _, _] => {
                let space = if name == "publish" { Space::Channel } else { Space::Shard };
                let message = Publication::new(space, words[1].clone(), words[2].clone());
                return self.publish(message).into();
            }
            _ => panic!("The specification lacks the command {words:?}."),
        }
        Reply::ok()
    }

    fn run_on_key(
        &mut self,
        command: &Command,
        key: Key,
        words: &[Bytes],
        changed: &mut Vec<ChangedKey>,
    ) -> Reply {
        let is_write = command.access != Access::Read;
        let now = self.clock.now;
        let writes = self.clock.writes;
        let old = self.get(&key).cloned();
        let mut value = old.as_ref().map(|slot| slot.value.clone()).unwrap_or_default();
        let old_bytes = value.bytes();
        let mut edit = Edit::compact(&mut value, writes, now, now);
        edit.set_upgraded(self.is_upgraded);
        if is_write && self.is_following {
            edit.keep_expired_fields();
        }
        let reply = commands::execute(words, &mut edit);
        if !is_write {
            return reply;
        }
        let has_changed = edit.has_changed();
        self.delete_if_expired(&key);
        let usage = old.as_ref().map_or(Usage::new(now), |slot| slot.usage.after(1, now, writes));
        // A plan may write its result with `RESTORE`, which begins the usage anew.
        let usage = Usage::restored(words, now).unwrap_or(usage);
        if has_changed && (old.is_some() || !value.is_empty()) {
            self.clock.grown += value.bytes().saturating_sub(old_bytes) as u64;
            self.write(&key, value, usage);
        } else if let Some(slot) = self.keys.get_mut(&key) {
            slot.usage = usage;
        }
        // Redis announces `LTRIM` also if that removes nothing.
        let is_trimmed = command.name == "ltrim" && old.is_some() && !reply.is_error();
        if (has_changed || is_trimmed) && !changed.iter().any(|change| change.key == key) {
            changed.push(ChangedKey { key, old: old.map(|slot| slot.value) });
        }
        reply
    }

    fn relocate(&mut self, from: u8, relocation: &Relocation<'_>) -> Reply {
        let source = (from, Name::new(relocation.source.clone()));
        let target = (relocation.database, Name::new(relocation.target.clone()));
        let Some(Slot { value, .. }) = self.get(&source).cloned() else {
            return relocation.reply_without_source();
        };
        let is_taken = self.get(&target).is_some();
        if source == target || is_taken && !relocation.replaces {
            return relocation.reply(false);
        }
        if !is_taken && self.keys.contains_key(&target) {
            self.notify('x', "expired", &target);
        }
        self.notify('n', "new", &target);
        if relocation.verb == Verb::Copy {
            self.clock.grown += value.bytes() as u64;
            self.notify('g', "copy_to", &target);
        } else {
            let verb = if relocation.verb == Verb::Move { "move" } else { "rename" };
            self.delete(&source);
            self.notify('g', &format!("{verb}_from"), &source);
            self.notify('g', &format!("{verb}_to"), &target);
        }
        self.write(&target, value, Usage::new(self.clock.now));
        relocation.reply(true)
    }

    fn flush(&mut self, database: u8) {
        for name in self.names(database) {
            self.delete(&(database, Name::new(name)));
        }
        self.keys.retain(|key, _| key.0 != database);
    }

    fn swap(&mut self, one: u8, other: u8) {
        if one == other {
            return;
        }
        for database in [one, other] {
            let keys = Vec::from_iter(self.keys.keys().filter(|key| key.0 == database).cloned());
            // The store does not go through a large database.
            if keys.len() <= self.limits.kept_tombstones {
                keys.iter().for_each(|key| self.delete_if_expired(key));
            }
            for name in self.names(database).into_iter().map(Name::new) {
                self.last_writes.insert((one, name.clone()), self.clock.writes);
                self.last_writes.insert((other, name.clone()), self.clock.writes);
                self.results.written.push(name);
            }
            self.clock.swapped[usize::from(database)] = self.clock.writes;
        }
        let moved = self.keys.extract_if(.., |key, _| key.0 == one || key.0 == other);
        for ((database, name), slot) in Vec::from_iter(moved) {
            self.keys.insert((one + other - database, name), slot);
        }
    }

    /// Sets a key, or deletes it if the value is empty.
    fn write(&mut self, key: &Key, value: Compact, usage: Usage) {
        self.delete(key);
        if !value.is_empty() {
            self.keys.insert(key.clone(), Slot { value, version: self.clock.writes, usage });
        }
    }

    fn delete(&mut self, key: &Key) {
        self.keys.remove(key);
        self.last_writes.insert(key.clone(), self.clock.writes);
        self.results.written.push(key.1.clone());
    }

    fn delete_if_expired(&mut self, key: &Key) {
        if self.get(key).is_none() && self.keys.remove(key).is_some() {
            self.clock.expired += 1;
            self.notify('x', "expired", key);
        }
    }
}
