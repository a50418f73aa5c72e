//! Finds the watchers of a key.

use alloc::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;

use super::watch::WatcherId;
use crate::etcd::Keys;

/// A map from keys to their watchers. It has no order that could affect a run, so a server can use
/// a hash table with a random seed.
pub trait KeyTable: Default {
    /// Returns the watchers of a key.
    fn watchers(&self, key: &[u8]) -> Option<&BTreeSet<WatcherId>>;
    /// Returns the watchers of a key, which it adds if necessary.
    fn watchers_mut(&mut self, key: &Bytes) -> &mut BTreeSet<WatcherId>;
    /// Removes a key.
    fn remove_key(&mut self, key: &[u8]);
    /// Returns whether it has any key.
    fn has_keys(&self) -> bool;
}

/// The table of a process that must be hashed and compared.
pub type OrderedKeys = BTreeMap<Bytes, BTreeSet<WatcherId>>;

impl KeyTable for OrderedKeys {
    fn watchers(&self, key: &[u8]) -> Option<&BTreeSet<WatcherId>> {
        self.get(key)
    }

    fn watchers_mut(&mut self, key: &Bytes) -> &mut BTreeSet<WatcherId> {
        self.entry(key.clone()).or_default()
    }

    fn remove_key(&mut self, key: &[u8]) {
        self.remove(key);
    }

    fn has_keys(&self) -> bool {
        !self.is_empty()
    }
}

/// The watchers of each key. Most watchers have a single key or a prefix, which take one look-up
/// for each length. Others are compared one by one.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Interest<K> {
    keys: K,
    /// The watchers of prefixes, by length.
    prefixes: BTreeMap<usize, K>,
    ranges: BTreeMap<WatcherId, Keys>,
}

impl<K: KeyTable> Interest<K> {
    /// Returns whether nobody watches anything.
    pub fn is_empty(&self) -> bool {
        !self.keys.has_keys() && self.prefixes.is_empty() && self.ranges.is_empty()
    }

    /// Adds a watcher.
    pub fn insert(&mut self, keys: &Keys, watcher: WatcherId) {
        let watchers = match (keys, prefix(keys)) {
            (Keys::One(key), _) => self.keys.watchers_mut(key),
            (_, Some(prefix)) => {
                let same_length = self.prefixes.entry(prefix.len()).or_default();
                same_length.watchers_mut(prefix)
            }
            _ => {
                self.ranges.insert(watcher, keys.clone());
                return;
            }
        };
        watchers.insert(watcher);
    }

    /// Removes a watcher.
    pub fn remove(&mut self, keys: &Keys, watcher: WatcherId) {
        match (keys, prefix(keys)) {
            (Keys::One(key), _) => remove_from(&mut self.keys, key, watcher),
            (_, Some(prefix)) => {
                let Some(same_length) = self.prefixes.get_mut(&prefix.len()) else { return };
                remove_from(same_length, prefix, watcher);
                if !same_length.has_keys() {
                    self.prefixes.remove(&prefix.len());
                }
            }
            _ => _ = self.ranges.remove(&watcher),
        }
    }

    /// Returns the watchers of a key.
    pub fn find<'a>(&'a self, key: &'a [u8]) -> impl Iterator<Item = WatcherId> + 'a {
        let single = self.keys.watchers(key).into_iter().flatten();
        let prefixes = self.prefixes.range(..=key.len());
        let prefixes = prefixes.filter_map(|(length, table)| table.watchers(&key[..*length]));
        let ranges = self.ranges.iter().filter(|(_, keys)| keys.contains(key));
        single.chain(prefixes.flatten()).copied().chain(ranges.map(|(watcher, _)| *watcher))
    }
}

fn remove_from(all: &mut impl KeyTable, key: &Bytes, watcher: WatcherId) {
    let watchers = all.watchers_mut(key);
    watchers.remove(&watcher);
    if watchers.is_empty() {
        all.remove_key(key);
    }
}

/// Returns the prefix, if the range consists of exactly the keys that begin with one.
fn prefix(keys: &Keys) -> Option<&Bytes> {
    let Keys::Between(first, end) = keys else { return None };
    // The end is the prefix with its last byte increased, after dropping bytes of 0xff.
    let (last, rest) = end.split_last()?;
    let is_end = first.len() == end.len() && first.starts_with(rest);
    let is_next = is_end && first.last().is_some_and(|byte| byte.checked_add(1) == Some(*last));
    is_next.then_some(first)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn keys(first: &'static str, end: &'static str) -> Keys {
        Keys::new(first.into(), end.into())
    }

    #[test]
    fn every_watcher_of_a_key_is_found_once() {
        let all = [
            keys("a", ""),
            keys("a", "b"),
            keys("ab", "ac"),
            keys("a", "c"),
            keys("a\x7f", "b"),
            keys("b", "\0"),
            keys("\0", "\0"),
            keys("a", "ab"),
            keys("a", "a"),
        ];
        let mut interest = Interest::<OrderedKeys>::default();
        (0..).zip(&all).for_each(|(watcher, keys)| interest.insert(keys, (0, watcher)));
        for key in ["a", "ab", "abc", "ac", "a\x7f", "b", "bb", "", "c"] {
            let mut found: Vec<usize> =
                interest.find(key.as_bytes()).map(|id| id.1 as usize).collect();
            found.sort_unstable();
            let expected = (0..all.len()).filter(|&index| all[index].contains(key.as_bytes()));
            assert_eq!(found, expected.collect::<Vec<_>>(), "{key:?}");
        }
        (0..).zip(&all).for_each(|(watcher, keys)| interest.remove(keys, (0, watcher)));
        assert!(interest.is_empty());
    }
}
