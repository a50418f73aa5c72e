//! The store as a list of versions in the order of their writes, which is how etcd's files keep it.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::iter;

use replica::Machine;

use super::Etcd;
use super::auth::Auth;
use super::command::{Command, Compact};
use super::keys::Keys;
use super::leases::Lease;
use super::reply::KeyValue;
use super::store::Store;
use super::version::{Version, encode_numbers};
use storage::tree::{NewEntry, Position};

/// The revisions that a cluster skips after it has lost writes: 115 days of 100,000 writes a
/// second. After 9,000 such jumps, a revision still fits into a number of JavaScript.
pub const SKIPPED_REVISIONS: i64 = 1_000_000_000_000;

/// The number of compacted versions that are sorted at once, at least. Each has a [`Place`] of 32
/// bytes, and the buffer holds twice as many: 32 MiB.
const SORTED_AT_ONCE: usize = if cfg!(test) { 2 } else { 1 << 19 };

/// A large store sorts one version at once for this many of its bytes. The buffer then takes an
/// eighth of the store's size, and the number of scans does not grow with the store.
const BYTES_PER_SORTED: u64 = 512;

/// The place of a version in the order of the writes: its revision, its index in it, and its key.
type Place<'a> = (i64, i64, &'a [u8]);

impl Etcd {
    /// Returns a store with these versions of keys, which may be in any order. Each has its index
    /// among the changes of its revision. `compacted` is the oldest readable revision, and `leases`
    /// has the times of the leases in seconds, by id.
    pub fn from_history(
        mut versions: Vec<(i64, KeyValue)>,
        compacted: i64,
        leases: BTreeMap<i64, i64>,
    ) -> Etcd {
        versions.sort_by_key(|(index, kv)| (kv.mod_revision, *index));
        let mut etcd = Etcd { store: Store { compacted, ..Store::default() }, ..Etcd::default() };
        // A compaction may have removed all changes of the last revisions.
        etcd.skip_to_revision(compacted);
        for (id, ttl) in leases {
            etcd.store.leases.insert(Lease { id, ttl, expires_at: ttl.saturating_mul(1000) });
        }
        versions.iter().for_each(|(index, kv)| etcd.extend_history(*index, kv));
        etcd
    }

    /// Adds a version of a key that was written after all others. `index` is the number of changes
    /// before it in its revision.
    pub fn extend_history(&mut self, index: i64, kv: &KeyValue) {
        let KeyValue { create_revision, mod_revision, version, .. } = *kv;
        self.skip_to_revision(mod_revision);
        let (store, name, value) = (&mut self.store, &kv.key, &kv.value);
        let previous = store.find(name, i64::MAX).map(|found| (found.mod_revision, found.lease));
        let lease = store.leases.get(kv.lease).map_or(0, |lease| lease.id);
        store.leases.move_key(name, previous.map_or(0, |(_, lease)| lease), lease);
        let is_compacted = mod_revision < store.compacted;
        if let Some((revision, _)) = previous.filter(|_| is_compacted) {
            store.versions.remove(Position { name, revision });
        }
        if version == 0 && is_compacted {
            return; // No readable revision needs it.
        }
        let created = if version == 0 { 0 } else { create_revision };
        // An old version names its lease even if that has ended.
        let attributes = &encode_numbers(created, mod_revision, version, kv.lease, index);
        let entry = NewEntry { name, revision: mod_revision, attributes, value };
        if !is_compacted && previous.is_some_and(|(revision, _)| revision == mod_revision) {
            store.begin_rewrite(mod_revision);
        }
        let is_replaced = store.insert(entry);
        if !is_compacted && !is_replaced {
            store.changes.push(mod_revision, index, name);
        }
    }

    /// Raises the revision to this one without a change of any key. It never decreases.
    pub fn skip_to_revision(&mut self, revision: i64) {
        self.store.revision = self.store.revision.max(revision);
    }

    /// Raises the revision to this one, and compacts all before it. A client that remembers an
    /// earlier revision then reads all keys again.
    pub fn restart_history_at(&mut self, revision: i64) {
        self.skip_to_revision(revision);
        self.apply(Command::Compact(Compact { revision }), 0);
    }

    /// Returns the same store with these users and roles.
    #[must_use]
    pub fn with_auth(self, auth: Auth) -> Etcd {
        Etcd { auth, ..self }
    }

    /// Returns the id of each lease with the time for which it was granted, in seconds. The ids
    /// ascend as unsigned numbers.
    pub fn granted_leases(&self) -> impl Iterator<Item = (i64, i64)> {
        self.store.leases.from(0).map(|lease| (lease.id, lease.ttl))
    }

    /// Returns the versions that a readable revision needs, in the order of their writes. Each has
    /// an index, which ascends strictly within a revision. A deleted key has version 0.
    pub fn history(&self) -> impl Iterator<Item = (i64, KeyValue)> {
        let store = &self.store;
        let old = store.compacted_places();
        let old = old
            .filter_map(|(revision, index, key)| Some((index, store.find(key, revision)?.to_kv())));
        let recent = store.events(store.compacted.max(0), i64::MAX);
        let mut last = (0, 0_i64);
        old.chain(recent).map(move |(index, version)| {
            // A key that a transaction has changed twice shares its index with the next change.
            let lowest = if version.mod_revision == last.0 { last.1.saturating_add(1) } else { 0 };
            last = (version.mod_revision, index.max(lowest));
            (last.1, version)
        })
    }
}

impl Store {
    /// Returns the places of the versions before the compacted revision that are visible at it, in
    /// order. No list of changes has them, so each batch takes a scan of all keys.
    fn compacted_places(&self) -> impl Iterator<Item = Place<'_>> {
        let limit = SORTED_AT_ONCE.max((self.size() / BYTES_PER_SORTED) as usize);
        let (mut after, mut has_more) = (None, self.compacted > 0);
        let batches = iter::from_fn(move || {
            let batch = has_more.then(|| self.first_places(after, limit))?;
            (after, has_more) = (batch.last().copied(), batch.len() == limit);
            Some(batch)
        });
        batches.flatten()
    }

    /// Returns the first `limit` of those places after this one.
    fn first_places<'a>(&'a self, after: Option<Place<'a>>, limit: usize) -> Vec<Place<'a>> {
        static ALL: Keys = Keys::From(bytes::Bytes::new());
        let old = self.live(&ALL, self.compacted).filter(|it| it.mod_revision < self.compacted);
        let places = old.map(|Version { mod_revision, index, key, .. }| (mod_revision, index, key));
        let mut first = Vec::new();
        for place in places.filter(|place| Some(*place) > after) {
            if first.len() == 2 * limit {
                first.select_nth_unstable(limit);
                first.truncate(limit);
            }
            first.push(place);
        }
        first.sort_unstable();
        first.truncate(limit);
        first.shrink_to_fit();
        first
    }
}

#[cfg(test)]
mod tests {
    use alloc::{format, vec};

    use bytes::Bytes;

    use super::*;
    use crate::etcd::{AuthChange, Command, Compact, Put};
    use replica::Machine;

    #[test]
    fn compacted_versions_are_in_order_across_batches() {
        let mut etcd = Etcd::default();
        for number in 0..40_u8 {
            etcd.apply(
                Command::Put(Put::new(vec![1 + number % 23 * 7 % 23].into(), "v".into())),
                0,
            );
        }
        etcd.apply(Command::Compact(Compact { revision: 38 }), 0);
        assert!(etcd.is_compacting());
        // The 23 keys have their versions at revision 38 from the last 23 revisions up to it.
        let revisions = etcd.history().map(|(_, kv)| kv.mod_revision);
        assert_eq!(Vec::from_iter(revisions), Vec::from_iter(16..=41));
    }

    #[test]
    fn only_one_part_has_the_users_and_roles() {
        let mut etcd = Etcd::default();
        for number in 0..20 {
            etcd.apply(Command::Put(Put::new(format!("{number}").into(), "v".into())), 0);
        }
        etcd.apply(Command::Auth(AuthChange::AddRole { name: "r".repeat(1000) }), 0);
        let (mut copy, mut next, mut large) = (Etcd::default(), Some(Bytes::new()), 0);
        while let Some(place) = next {
            let part;
            (part, next) = etcd.part_of_size(&place, 1);
            large += usize::from(postcard::to_vec(&part).unwrap().len() > 1000);
            copy.add_part(part);
        }
        assert_eq!((large, copy), (1, etcd));
    }
}
