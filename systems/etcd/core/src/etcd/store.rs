//! Every version of every key, from the last compaction on.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::changes::Changes;
use super::command::{DeleteRange, Put};
use super::keys::Keys;
use super::leases::{Lease, Leases};
use super::replies::Replies;
use super::reply::{DeleteRangeReply, Error, KeyValue, PutReply};
use super::rewrites::Rewrites;
use super::version::{Version, encode_numbers};
use storage::tree::{Entries, NewEntry, Position, Tree};

#[cfg(test)]
mod tests;

/// The maximum size of a block of versions in bytes. Every write copies a block, so it should be
/// small; but each takes about 80 bytes in addition to its content.
pub(super) const BLOCK_SIZE: usize = if cfg!(test) { 64 } else { 4096 };

/// The number of changes that a compaction processes at once. The following commands process the
/// rest. Each takes about a microsecond, or three if the tree is far larger than the caches: 10 ms
/// in total, a tenth of the shortest election timeout in use. Processing a million at once would
/// block the node for seconds.
pub const COMPACTED_AT_ONCE: usize = if cfg!(test) { 3 } else { 4096 };

/// The number of compacted changes that every later write processes.
pub const COMPACTED_PER_WRITE: usize = 2;

/// The number of compacted changes that a write processes for each of its own changes. Changes are
/// thus processed at least twice as fast as they are added, so a compaction of n changes is
/// complete after at most n / 2 further changes.
pub const COMPACTED_PER_CHANGE: usize = 2;

/// The number of versions that a request may visit before it counts as long. Each takes about 50 ns
/// to read, and a few times as long to return or to delete, so a request that is not long takes
/// less than a millisecond. The estimate itself visits at most as many.
pub const QUICK_VERSIONS: usize = 1024;

/// How much the store does at a time. It is the same on all nodes.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Steps {
    /// The number of changes that a compaction itself processes; see [`COMPACTED_AT_ONCE`].
    pub at_once: usize,
    /// The number that every later write processes; see [`COMPACTED_PER_WRITE`].
    pub per_write: usize,
    /// The number that a write processes for each of its own changes; see
    /// [`COMPACTED_PER_CHANGE`].
    pub per_change: usize,
    /// The number of versions that a quick request may visit; see [`QUICK_VERSIONS`].
    pub quick_versions: usize,
    /// The steps of scans. They change no result, so a state on disk or in a message lacks them.
    #[serde(skip)]
    pub scans: ScanSteps,
}

/// How much a scan of keys does at a time.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct ScanSteps {
    /// The number of keys that a delete collects before it deletes them; at least 1.
    pub deleted_at_once: usize,
    /// The number of versions of a key that a range skips one by one.
    pub skipped_versions: usize,
}

impl Default for ScanSteps {
    fn default() -> Self {
        Self { deleted_at_once: DELETED_AT_ONCE, skipped_versions: SKIPPED_VERSIONS }
    }
}

impl Default for Steps {
    fn default() -> Self {
        Self {
            at_once: COMPACTED_AT_ONCE,
            per_write: COMPACTED_PER_WRITE,
            per_change: COMPACTED_PER_CHANGE,
            quick_versions: QUICK_VERSIONS,
            scans: ScanSteps::default(),
        }
    }
}

/// The number of keys that a delete collects before it deletes them.
const DELETED_AT_ONCE: usize = if cfg!(test) { 2 } else { 1024 };

/// The number of tombstones from which one pass inserts them all. The pass builds the bounds of up
/// to 64 blocks again, so it does not pay for fewer, unless those are all that a delete collects.
const MIN_BULK: usize = 64;

/// The number of versions of a key that a range skips one by one. Then it searches for the next.
const SKIPPED_VERSIONS: usize = if cfg!(test) { 2 } else { 16 };

/// Every version of every key, from the last compaction on. A clone takes constant time.
///
/// Invariants:
/// - a key has at most one version for each revision, and none is later than `revision`, except
///   while a `Write` is open;
/// - `changes` contains the key of every version from `compacted` on, in the order of the writes;
///   the entries before those are the changes that a compaction has not processed yet;
/// - a version that is not in `changes` is live and the oldest of its key.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct Store {
    /// The revision of the last change.
    pub(super) revision: i64,
    /// The oldest readable revision. It is -1 before the first compaction, so that one compaction
    /// at revision 0 succeeds, as in etcd.
    pub(super) compacted: i64,
    /// The versions by key and revision.
    pub(super) versions: Tree<BLOCK_SIZE>,
    pub(super) changes: Changes,
    pub(super) rewrites: Rewrites,
    pub(super) leases: Leases,
    pub(super) replies: Replies,
    /// Whether `changes` may contain compacted ones.
    pub(super) is_compacting: bool,
    pub(super) steps: Steps,
}

impl Default for Store {
    fn default() -> Self {
        Self {
            revision: 1,
            compacted: -1,
            versions: Tree::default(),
            changes: Changes::default(),
            rewrites: Rewrites::default(),
            leases: Leases::default(),
            replies: Replies::default(),
            is_compacting: false,
            steps: Steps::default(),
        }
    }
}

impl Store {
    /// Returns an empty store that compacts in these steps.
    pub fn with_steps(steps: Steps) -> Self {
        Self { steps, ..Self::default() }
    }

    /// Returns the revision of the last change, or 1 if there was none.
    pub fn revision(&self) -> i64 {
        self.revision
    }

    /// Returns the oldest readable revision, or -1 before the first compaction.
    pub fn compacted(&self) -> i64 {
        self.compacted
    }

    /// Returns the approximate memory use in bytes.
    pub fn size(&self) -> u64 {
        self.versions.size() + self.changes.size() + self.rewrites.size() + self.leases.size()
    }

    /// Returns the keys in the range that exist at a revision, in order.
    pub fn live<'a>(&'a self, keys: &'a Keys, at: i64) -> impl Iterator<Item = Version<'a>> {
        let (single, range) = match keys {
            Keys::One(key) => (self.find(key, at), None),
            _ => (None, Some(self.latest(keys, keys.first(), at))),
        };
        single.into_iter().chain(range.into_iter().flatten()).filter(Version::is_live)
    }

    /// Returns whether the key exists now.
    pub fn contains(&self, key: &[u8]) -> bool {
        self.find(key, i64::MAX).is_some_and(|version| version.is_live())
    }

    /// Returns the changes after one revision and up to another, in the order of the writes. A
    /// deleted key has version 0.
    ///
    /// # Errors
    /// Returns `Compacted` if changes after `after` may be missing.
    pub fn changes(&self, after: i64, until: i64) -> Result<impl Iterator<Item = KeyValue>, Error> {
        if after.saturating_add(1) < self.compacted {
            return Err(Error::Compacted);
        }
        Ok(self.events(after.saturating_add(1), until).map(|(_, event)| event))
    }

    /// Returns the events from one revision up to another, each with its index in its revision.
    pub(super) fn events(&self, from: i64, until: i64) -> impl Iterator<Item = (i64, KeyValue)> {
        let mut changes =
            self.changes.from(from).take_while(move |it| it.revision <= until).peekable();
        let mut rewrites = self.rewrites.starting_at(from, 0).peekable();
        let mut rewritten = None;
        core::iter::from_fn(move || {
            loop {
                let revision = changes.peek()?.revision;
                if let Some(event) = rewrites.next_if(|(_, event)| event.mod_revision == revision) {
                    rewritten = Some(revision);
                    return Some(event);
                }
                let change = changes.next()?;
                if rewritten != Some(revision)
                    && let Some(version) = self.find(&change.key, revision)
                {
                    return Some((change.index, version.to_kv()));
                }
            }
        })
    }

    /// Copies the events of the latest revision, before one of its versions is replaced.
    pub(super) fn begin_rewrite(&mut self, revision: i64) {
        if !self.rewrites.ends_at(revision) {
            for (_, event) in Vec::from_iter(self.events(revision, revision)) {
                self.rewrites.push(&event);
            }
        }
    }

    /// Inserts a version of the latest revision. Returns whether it has replaced one.
    pub(super) fn insert(&mut self, entry: NewEntry<'_>) -> bool {
        let NewEntry { name, revision, .. } = entry;
        let is_replaced = self.versions.insert(entry);
        if self.rewrites.ends_at(revision) {
            let event = self.find(name, revision).expect("It was just inserted.").to_kv();
            self.rewrites.push(&event);
        }
        is_replaced
    }

    /// Returns the number of versions of the keys in the range, at most `limit`.
    pub fn count_versions(&self, keys: &Keys, limit: usize) -> usize {
        let first = Position { name: keys.first(), revision: i64::MAX };
        self.versions.from(first).count_while(|name| keys.contains(name), limit)
    }

    /// Returns all versions of all keys: keys in order, and the latest version of each first.
    pub fn all_versions(&self) -> impl Iterator<Item = Version<'_>> {
        self.versions.from(Position::FIRST).map(Version::from)
    }

    /// Returns the version of a key at a revision, which may be a tombstone.
    pub(super) fn find(&self, key: &[u8], at: i64) -> Option<Version<'_>> {
        let entry = self.versions.from(Position { name: key, revision: at }).next()?;
        (entry.name == key).then(|| Version::from(entry))
    }

    /// Returns the version at a revision of every key in the range from `first` on.
    fn latest<'a>(&'a self, keys: &'a Keys, first: &[u8], at: i64) -> Latest<'a> {
        let entries = self.versions.from(Position { name: first, revision: at });
        Latest { entries, keys, at, last: None, max_skipped: self.steps.scans.skipped_versions }
    }

    /// Refuses leases that do not exist. 0 means no lease.
    pub fn check_lease(&self, lease: i64) -> Result<(), Error> {
        let exists = lease == 0 || self.leases.get(lease).is_some();
        if exists { Ok(()) } else { Err(Error::LeaseNotFound) }
    }

    /// Opens the next revision for writing. The caller must call `commit` or `undo` on the result.
    pub fn write(&mut self) -> Write<'_> {
        Write { store: self, changes: 0, leases_before: None, rewrites_before: None }
    }

    /// Makes `revision` the oldest readable one, and starts to remove versions that no readable
    /// revision needs.
    pub fn compact(&mut self, revision: i64) -> Result<(), Error> {
        if revision <= self.compacted {
            return Err(Error::Compacted);
        }
        if revision > self.revision {
            return Err(Error::FutureRevision);
        }
        self.compacted = revision;
        self.rewrites.remove_before(revision);
        self.is_compacting = true;
        self.remove_obsolete(self.steps.at_once);
        Ok(())
    }

    /// Continues a compaction, so that it also ends in a store without writes. These steps follow
    /// each other without a pause, so they are smaller than the first one.
    pub fn continue_compaction(&mut self) {
        self.remove_obsolete((self.steps.at_once / 4).max(1));
    }

    /// Processes up to `limit` changes before the oldest readable revision. Those at that revision
    /// stay, so that a watch can begin there, as in etcd. Each change made the previous version of
    /// its key obsolete, and also its own if it deleted the key.
    fn remove_obsolete(&mut self, limit: usize) {
        if !self.is_compacting {
            return;
        }
        let Self { compacted: until, versions, changes, .. } = self;
        let mut compacted = changes.from(0).take_while(|change| change.revision < *until);
        let mut next = None;
        for change in compacted.by_ref().take(limit) {
            next = Some((change.revision, change.index + 1));
            let changed = Position { name: &change.key, revision: change.revision };
            let mut entries = versions.from(changed).take_while(|entry| entry.name == change.key);
            let is_live = entries.next().is_some_and(|entry| Version::from(entry).is_live());
            let previous = entries.next().map(|entry| entry.revision);
            if let Some(revision) = previous {
                versions.remove(Position { revision, ..changed });
            }
            if !is_live {
                versions.remove(changed);
            }
        }
        self.is_compacting = compacted.next().is_some();
        drop(compacted);
        if let Some((revision, index)) = next {
            changes.remove_before(revision, index);
        }
    }
}

/// Iterates over the versions of keys at a revision, including tombstones.
struct Latest<'a> {
    entries: Entries<'a, BLOCK_SIZE>,
    keys: &'a Keys,
    at: i64,
    /// The key whose version was returned last.
    last: Option<&'a [u8]>,
    max_skipped: usize,
}

impl<'a> Iterator for Latest<'a> {
    type Item = Version<'a>;

    fn next(&mut self) -> Option<Version<'a>> {
        let mut skipped = 0;
        loop {
            let entry = self.entries.next().filter(|entry| self.keys.contains(entry.name))?;
            let is_older = self.last == Some(entry.name);
            if !is_older && entry.revision <= self.at {
                self.last = Some(entry.name);
                return Some(Version::from(entry));
            }
            skipped += 1;
            if skipped == self.max_skipped {
                // Revision 0 is after all versions of the key.
                let revision = if is_older { 0 } else { self.at };
                self.entries.seek(Position { name: entry.name, revision });
                skipped = 0;
            }
        }
    }
}

/// An open revision. All its changes are committed or undone together.
pub(super) struct Write<'a> {
    store: &'a mut Store,
    /// The number of changes.
    changes: i64,
    /// The leases before the first change of them.
    leases_before: Option<Leases>,
    /// The rewrites before this revision has changed a key twice.
    rewrites_before: Option<Rewrites>,
}

impl Write<'_> {
    /// Returns the revision that a read in the same transaction sees.
    pub fn revision(&self) -> i64 {
        self.store.revision + i64::from(self.changes > 0)
    }

    /// Returns the store, including the uncommitted changes.
    pub fn store(&self) -> &Store {
        self.store
    }

    /// Writes one key.
    pub fn put(&mut self, put: &Put) -> Result<PutReply, Error> {
        let revision = self.store.revision + 1;
        let (mut create_revision, mut version) = (revision, 1);
        let (mut kept_value, mut lease, mut prev_kv) = (None, put.lease, None);
        let mut previous_lease = 0;
        let latest = self.store.find(&put.key, i64::MAX);
        let is_rewrite = latest.is_some_and(|it| it.mod_revision == revision);
        match latest.filter(Version::is_live) {
            None if put.ignore_value || put.ignore_lease => return Err(Error::KeyNotFound),
            None => {}
            Some(previous) => {
                (create_revision, version) = (previous.create_revision, previous.version + 1);
                previous_lease = previous.lease;
                kept_value = put.ignore_value.then(|| previous.to_kv().value);
                if put.ignore_lease {
                    lease = previous.lease;
                }
                prev_kv = put.prev_kv.then(|| previous.to_kv());
            }
        }
        if is_rewrite {
            self.begin_rewrite();
        }
        let numbers = encode_numbers(create_revision, revision, version, lease, self.changes);
        self.move_key(&put.key, previous_lease, lease);
        self.insert(&put.key, &numbers, kept_value.as_ref().unwrap_or(&put.value));
        Ok(PutReply { revision, prev_kv })
    }

    /// Deletes keys.
    pub fn delete(&mut self, delete: &DeleteRange) -> DeleteRangeReply {
        let (mut deleted, mut prev_kvs) = (0, Vec::new());
        let mut first = delete.keys.first().clone();
        let at_once = self.store.steps.scans.deleted_at_once;
        loop {
            let latest = self.store.latest(&delete.keys, &first, i64::MAX);
            let live = latest.filter(Version::is_live).take(at_once);
            let found: Vec<_> = live.map(Version::to_kv).collect();
            for kv in &found {
                self.move_key(&kv.key, kv.lease, 0);
            }
            self.insert_tombstones(&found);
            deleted += found.len() as i64;
            let next = found.last().filter(|_| found.len() == at_once);
            let next = next.map(|kv| kv.key.clone());
            if delete.prev_kv {
                prev_kvs.extend(found);
            }
            match next {
                Some(key) => first = key,
                None => break,
            }
        }
        DeleteRangeReply { revision: self.revision(), deleted, prev_kvs }
    }

    /// Deletes a lease with its keys.
    pub fn revoke(&mut self, lease: Lease) {
        let at_once = self.store.steps.scans.deleted_at_once;
        loop {
            let keys: Vec<_> = self.store.leases.keys(lease.id).take(at_once).collect();
            if keys.is_empty() {
                return self.store.leases.remove(lease);
            }
            for key in keys {
                self.store.leases.move_key(&key, lease.id, 0);
                self.insert_tombstone(&key);
            }
        }
    }

    /// Moves a key from one lease to another. 0 means no lease.
    fn move_key(&mut self, key: &[u8], from: i64, to: i64) {
        if from != to {
            self.leases_before.get_or_insert_with(|| self.store.leases.clone());
            self.store.leases.move_key(key, from, to);
        }
    }

    /// Commits the changes, and returns the revision of the store. It is a new one only if there
    /// are changes.
    pub fn commit(self) -> i64 {
        self.store.revision = self.revision();
        let Steps { per_write, per_change, .. } = self.store.steps;
        self.store.remove_obsolete(per_write + per_change * self.changes as usize);
        self.store.revision
    }

    /// Reverts all changes.
    pub fn undo(self) {
        let revision = self.store.revision + 1;
        for change in self.store.changes.take_latest(revision) {
            self.store.versions.remove(Position { name: &change.key, revision });
        }
        if let Some(leases) = self.leases_before {
            self.store.leases = leases;
        }
        if let Some(rewrites) = self.rewrites_before {
            self.store.rewrites = rewrites;
        }
    }

    fn begin_rewrite(&mut self) {
        if self.rewrites_before.is_none() {
            self.rewrites_before = Some(self.store.rewrites.clone());
            self.store.begin_rewrite(self.store.revision + 1);
        }
    }

    /// Inserts the tombstones of pairs whose keys ascend.
    fn insert_tombstones(&mut self, pairs: &[KeyValue]) {
        let revision = self.store.revision + 1;
        // The tombstone of a key that this revision has written replaces that version.
        if pairs.iter().any(|kv| kv.mod_revision == revision) {
            self.begin_rewrite();
        }
        let min_bulk = MIN_BULK.min(self.store.steps.scans.deleted_at_once);
        if pairs.len() < min_bulk || self.rewrites_before.is_some() {
            return pairs.iter().for_each(|kv| self.insert_tombstone(&kv.key));
        }
        let mut numbers = Vec::with_capacity(pairs.len());
        for kv in pairs {
            numbers.push(encode_numbers(0, revision, 0, 0, self.changes));
            self.store.changes.push(revision, self.changes, &kv.key);
            self.changes += 1;
        }
        let tombstones = pairs.iter().zip(&numbers).map(|(kv, attributes)| NewEntry {
            name: &kv.key,
            revision,
            attributes,
            value: &[],
        });
        self.store.versions.insert_all(&Vec::from_iter(tombstones));
    }

    fn insert_tombstone(&mut self, key: &[u8]) {
        let numbers = encode_numbers(0, self.store.revision + 1, 0, 0, self.changes);
        self.insert(key, &numbers, &[]);
    }

    /// Inserts a version of a key. It replaces an earlier one of the same revision.
    fn insert(&mut self, key: &[u8], attributes: &[u8], value: &[u8]) {
        let revision = self.store.revision + 1;
        let entry = NewEntry { name: key, revision, attributes, value };
        let is_replaced = self.store.insert(entry);
        if !is_replaced {
            self.store.changes.push(revision, self.changes, key);
            self.changes += 1;
        }
    }
}
