//! The keys of all databases, with their versions, their times of expiry and their size.

use alloc::vec::Vec;

use bytes::Bytes;
use dynamo_types::commands::DATABASES;
use dynamo_types::compact::{Compact, Key};
use dynamo_types::eviction::Usage;
use dynamo_types::{Edit, Tree};
use serde::{Deserialize, Serialize};

use super::channels::Channels;
use super::events::{Event, Events};
use super::expiries::Expiries;
use super::notifications::{KeyEvent, Notifications};
use super::slots::{Name, Slot, Slots, key_of};
use super::tombstones::Tombstones;
use crate::batch::Watch;
use crate::limits::Limits;

/// The databases of clients, and one more in which the servers keep their own settings.
pub const DATABASE_COUNT: usize = DATABASES as usize + 1;

/// The fields from which freeing a key counts. A batch frees at most some thousand keys, so the
/// smaller ones take it 50 ms at worst.
const LARGE_FIELDS: usize = 256;

/// The size of a key in a checkpoint besides its name and its fields, in bytes.
const ENCODED_KEY_BYTES: usize = 16;

/// One numbered database.
///
/// Invariant: the other members are functions of `keys`.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Database {
    pub keys: Slots,
    pub expiries: Expiries,
    /// The hashes, each with the time of the field that expires first.
    pub field_expiries: Expiries,
    /// The keys that take long to free, and the first of both times for those.
    pub large_keys: Tree<Name, ()>,
    pub large_expiries: Expiries,
    bytes: usize,
    encoded_bytes: usize,
}

/// How far the log has come.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Clock {
    /// The milliseconds since 1970.
    pub now: u64,
    /// The number of commands that may have written.
    pub writes: u64,
    /// For each database, the number of the last write that has swapped it with another one.
    pub swapped: [u64; DATABASE_COUNT],
    /// The number of keys that were deleted because they had expired.
    pub expired: u64,
    /// The number of keys that were evicted.
    pub evicted: u64,
    /// The sum of all that commands have added to [`Compact::bytes`], also by copying.
    pub grown: u64,
}

/// All databases.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Keyspace {
    pub databases: [Database; DATABASE_COUNT],
    pub clock: Clock,
    pub tombstones: Tombstones,
    pub channels: Channels,
    pub events: Events,
    pub limits: Limits,
    /// Whether the log has format 2, in which fields can expire.
    pub is_upgraded: bool,
    /// Whether a batch is running that repeats the writes of a Redis.
    pub is_repeating: bool,
}

/// What `INFO` shows of the keys.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Census {
    /// For each database of clients, the number of its keys and of those that expire.
    pub databases: Vec<(u64, u64)>,
    /// For each of them, about the mean of the last milliseconds of its keys that expire, or 0.
    pub mean_expiries: Vec<u64>,
    /// The number of keys that have expired so far.
    pub expired: u64,
    /// The number of keys that were evicted so far.
    pub evicted: u64,
    /// The events that the cluster publishes.
    pub notifications: Notifications,
    /// Whether the servers' own database has the key [`Census::SENTINEL_KEY`].
    pub has_sentinel_clients: bool,
}

impl Census {
    /// The key that says that clients have used Sentinel's discovery.
    pub const SENTINEL_KEY: &str = "sentinel-clients";
}

/// What a database counts of a key.
#[derive(Clone, Copy, Default)]
pub(super) struct Footprint {
    pub bytes: usize,
    encoded_bytes: usize,
    pub expiry: Option<u64>,
    field_expiry: Option<u64>,
    is_large: bool,
}

impl Footprint {
    pub fn of(key: Key<'_>, value: &Compact) -> Footprint {
        if value.is_empty() {
            return Footprint::default();
        }
        Footprint {
            bytes: value.memory(key.tail.len()),
            encoded_bytes: ENCODED_KEY_BYTES + key.tail.len() + value.encoded_bytes(),
            expiry: value.expiry(),
            field_expiry: value.first_field_expiry(),
            is_large: value.field_count() > LARGE_FIELDS,
        }
    }

    fn large_expiry(self) -> Option<u64> {
        if self.is_large { self.expiry.into_iter().chain(self.field_expiry).min() } else { None }
    }
}

impl Database {
    /// Returns the number of keys that have expired before a time, and are not deleted yet.
    pub fn count_expired(&self, now: u64) -> usize {
        self.expiries.count_before(now)
    }

    /// Estimates the mean time of expiry from the middles of equal shares of the keys.
    fn mean_expiry(&self) -> u64 {
        const SAMPLES: usize = 16;
        let ranks = (0..SAMPLES).map(|at| self.expiries.len() * (2 * at + 1) / (2 * SAMPLES));
        let samples = ranks.filter_map(|rank| self.expiries.time_at(rank));
        (samples.map(u128::from).sum::<u128>() / SAMPLES as u128) as u64
    }

    pub fn insert(&mut self, key: Key<'_>, slot: Slot) {
        let after = Footprint::of(key, &slot.value);
        let old = self.keys.insert(key, slot);
        let before = old.map(|old| Footprint::of(key, &old.value)).unwrap_or_default();
        self.count(key, before, after);
    }

    pub fn remove(&mut self, key: Key<'_>) -> Option<Slot> {
        let slot = self.keys.remove(key)?;
        self.count(key, Footprint::of(key, &slot.value), Footprint::default());
        Some(slot)
    }

    fn count(&mut self, key: Key<'_>, before: Footprint, after: Footprint) {
        self.bytes = self.bytes + after.bytes - before.bytes;
        self.encoded_bytes = self.encoded_bytes + after.encoded_bytes - before.encoded_bytes;
        self.expiries.update(key, before.expiry, after.expiry);
        self.field_expiries.update(key, before.field_expiry, after.field_expiry);
        self.large_expiries.update(key, before.large_expiry(), after.large_expiry());
        match (before.is_large, after.is_large) {
            (false, true) => _ = self.large_keys.insert(Name::copy_of(key), ()),
            (true, false) => _ = self.large_keys.remove(&Name::copy_of(key)),
            _ => {}
        }
    }
}

impl Keyspace {
    pub fn database(&self, number: u8) -> &Database {
        &self.databases[usize::from(number)]
    }

    /// Returns a key, unless it does not exist at the time of the log.
    pub fn get(&self, database: u8, name: &Name) -> Option<Slot> {
        self.database(database).keys.get(name.key()).filter(|slot| slot.is_alive(self.clock.now))
    }

    /// Returns the approximate memory of all keys.
    pub fn bytes(&self) -> usize {
        self.databases.iter().map(|database| database.bytes).sum()
    }

    /// Returns about the size of all keys in a checkpoint, where no element is packed.
    pub fn encoded_bytes(&self) -> usize {
        self.databases.iter().map(|database| database.encoded_bytes).sum()
    }

    pub fn census(&self) -> Census {
        let count = |it: &Database| (it.keys.len() as u64, it.expiries.len() as u64);
        let databases = self.databases[..DATABASES.into()].iter().map(count).collect();
        let mean_expiries = self.databases.iter().map(Database::mean_expiry).collect();
        let sentinel_key = Name::new(Census::SENTINEL_KEY.into());
        Census {
            databases,
            mean_expiries,
            expired: self.clock.expired,
            evicted: self.clock.evicted,
            notifications: self.notifications(),
            has_sentinel_clients: self.get(DATABASES, &sentinel_key).is_some(),
        }
    }

    /// Returns whether an event of a key may reach a subscriber.
    pub fn is_observed(&self) -> bool {
        !self.channels.subscriptions.counts().is_empty() && self.notifications().are_on()
    }

    /// Publishes an event of a key, if the cluster's setting asks for it.
    pub fn notify(&mut self, event: KeyEvent, database: u8, name: &Bytes) {
        if database >= DATABASES || self.channels.subscriptions.counts().is_empty() {
            return;
        }
        for message in self.notifications().messages(event, database, name) {
            self.channels.publish(message, &mut self.events);
        }
    }

    /// Returns the last millisecond of the key that expires first.
    pub fn first_expiry(&self) -> Option<u64> {
        self.databases.iter().filter_map(|it| it.expiries.time_at(0)).min()
    }

    /// Returns a bound for the number of the last write of a key, which may not exist.
    pub fn last_write(&self, database: u8, name: &Name) -> u64 {
        match self.database(database).keys.get(name.key()) {
            Some(slot) if slot.is_alive(self.clock.now) => slot.version,
            Some(slot) => slot.version.max(self.tombstones.last_write(database, name.hash)),
            None => self.tombstones.last_write(database, name.hash),
        }
    }

    /// Returns whether a key was written or has expired since `WATCH` has seen it.
    pub fn has_changed(&self, watch: &Watch) -> bool {
        let name = Name::new(watch.name.clone());
        let version = self.get(watch.database, &name).map_or(0, |slot| slot.version);
        // Two swaps bring a key back, and in between it has shown another value.
        let is_swapped = self.clock.swapped[usize::from(watch.database)] > watch.since;
        version != watch.version
            || self.last_write(watch.database, &name) > watch.since
            || version != 0 && is_swapped
    }

    /// Runs a command that may change one key, as a part of the latest write.
    pub fn edit<T>(&mut self, number: u8, name: &Bytes, run: impl FnOnce(&mut Edit<'_>) -> T) -> T {
        let Clock { now, writes, .. } = self.clock;
        let is_upgraded = self.is_upgraded;
        let key = key_of(name);
        let database = &mut self.databases[usize::from(number)];
        let Some(mut slot) = database.keys.lend(key) else {
            let mut value = Compact::default();
            let mut edit = Edit::compact(&mut value, writes, now, now);
            edit.set_upgraded(is_upgraded);
            let result = run(&mut edit);
            if !value.is_empty() {
                self.clock.grown += value.bytes() as u64;
                self.put(number, name, value);
            }
            return result;
        };
        if !slot.is_alive(now) {
            database.keys.give_back(key, slot);
            self.expire(number, &Name::new(name.clone()));
            return self.edit(number, name, run);
        }
        let before = Footprint::of(key, &slot.value);
        slot.usage = slot.usage.after(1, now, writes);
        let old_bytes = slot.value.bytes();
        let mut edit = Edit::compact(&mut slot.value, writes, now, now);
        edit.set_upgraded(is_upgraded);
        let result = run(&mut edit);
        if !edit.has_changed() {
            database.keys.give_back(key, slot);
            return result;
        }
        slot.version = writes;
        self.clock.grown += slot.value.bytes().saturating_sub(old_bytes) as u64;
        database.count(key, before, Footprint::of(key, &slot.value));
        if slot.value.is_empty() {
            database.keys.remove(key);
            self.tombstones.add(number, key.order, writes, self.limits.kept_tombstones);
        } else {
            database.keys.give_back(key, slot);
        }
        self.events.push(Event::Changed(key.order));
        result
    }

    /// Replaces a key, as a part of the latest write.
    pub fn put(&mut self, database: u8, name: &Bytes, value: Compact) {
        let key = key_of(name);
        self.events.push(Event::Changed(key.order));
        let slot = Slot { value, version: self.clock.writes, usage: Usage::new(self.clock.now) };
        let keys = &self.database(database).keys;
        if self.is_observed() && keys.get(key).is_some_and(|old| !old.is_alive(self.clock.now)) {
            self.notify(KeyEvent::EXPIRED, database, name);
        }
        self.databases[usize::from(database)].insert(key, slot);
    }

    /// Sets the usage of a key, if it exists.
    pub fn set_usage(&mut self, database: u8, name: &Name, usage: Usage) {
        let keys = &mut self.databases[usize::from(database)].keys;
        if let Some(slot) = keys.lend(name.key()) {
            keys.give_back(name.key(), Slot { usage, ..slot });
        }
    }

    /// Deletes a key, as a part of the latest write.
    pub fn delete(&mut self, database: u8, name: &Name) {
        if self.databases[usize::from(database)].remove(name.key()).is_some() {
            self.tombstones.add(
                database,
                name.hash,
                self.clock.writes,
                self.limits.kept_tombstones,
            );
            self.events.push(Event::Changed(name.hash));
        }
    }

    /// Deletes all keys of a database, as a part of the latest write.
    pub fn flush(&mut self, number: u8) {
        let keys = core::mem::take(&mut self.databases[usize::from(number)]).keys;
        if keys.len() > self.limits.kept_tombstones {
            self.tombstones.horizon = self.clock.writes;
        } else {
            for (name, slot) in keys.iter() {
                let is_alive = slot.is_alive(self.clock.now);
                let write = if is_alive { self.clock.writes } else { slot.version };
                self.tombstones.add(number, name.hash, write, self.limits.kept_tombstones);
            }
        }
        self.events.push(Event::Replaced);
    }

    /// Swaps two databases, as a part of the latest write.
    pub fn swap(&mut self, one: u8, other: u8) {
        if one == other {
            return;
        }
        self.note_swapped_keys([one, other]);
        self.databases.swap(one.into(), other.into());
        self.clock.swapped[usize::from(one)] = self.clock.writes;
        self.clock.swapped[usize::from(other)] = self.clock.writes;
        self.events.push(Event::Replaced);
    }

    /// Deletes at most `limit` keys that have expired.
    pub fn sweep(&mut self, mut limit: usize) {
        for number in 0..DATABASE_COUNT as u8 {
            let database = self.database(number);
            let expired = 0..database.count_expired(self.clock.now).min(limit);
            let names = Vec::from_iter(database.expiries.names(expired));
            limit -= names.len();
            names.iter().for_each(|name| self.expire(number, name));
        }
    }

    /// Leaves a tombstone in both databases for each key of either. `WATCH` of a missing key then
    /// notices that one has come and gone.
    fn note_swapped_keys(&mut self, numbers: [u8; 2]) {
        for number in numbers {
            let keys = self.database(number).keys.clone();
            if keys.len() > self.limits.kept_tombstones {
                self.tombstones.horizon = self.clock.writes;
                continue;
            }
            for (name, slot) in keys.iter() {
                if slot.is_alive(self.clock.now) {
                    self.tombstones.add(
                        numbers[0],
                        name.hash,
                        self.clock.writes,
                        self.limits.kept_tombstones,
                    );
                    self.tombstones.add(
                        numbers[1],
                        name.hash,
                        self.clock.writes,
                        self.limits.kept_tombstones,
                    );
                } else {
                    self.expire(number, &name);
                }
            }
        }
    }

    /// Deletes a key that has expired. That is no write: it has not shown since.
    pub(super) fn expire(&mut self, database: u8, name: &Name) {
        let slot = self.databases[usize::from(database)].remove(name.key());
        let slot = slot.expect("Each expiry belongs to a key.");
        self.tombstones.add(database, name.hash, slot.version, self.limits.kept_tombstones);
        self.clock.expired += 1;
        self.notify(KeyEvent::EXPIRED, database, &name.bytes);
    }

    pub(super) fn notifications(&self) -> Notifications {
        let name = Name::new(Notifications::NAME.into());
        let slot = self.get(DATABASES, &name);
        slot.and_then(|it| Notifications::parse(it.value.string()?).ok()).unwrap_or_default()
    }
}
