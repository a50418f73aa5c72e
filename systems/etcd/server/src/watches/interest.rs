//! Finds the watchers of a key.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use bytes::Bytes;
use store::etcd::Keys;

/// The watchers of each key, whose names are of type `W`. Most watchers have a single key or a
/// prefix, which take one look-up for each length. Others are compared one by one.
#[derive(Debug)]
pub struct Interest<W> {
    keys: HashMap<Bytes, BTreeSet<W>>,
    /// The watchers of prefixes, by length.
    prefixes: BTreeMap<usize, HashMap<Bytes, BTreeSet<W>>>,
    ranges: BTreeMap<W, Keys>,
}

impl<W: Copy + Ord> Interest<W> {
    pub fn new() -> Interest<W> {
        Interest { keys: HashMap::new(), prefixes: BTreeMap::new(), ranges: BTreeMap::new() }
    }

    /// Returns whether nobody watches anything.
    pub fn is_empty(&self) -> bool {
        self.keys.is_empty() && self.prefixes.is_empty() && self.ranges.is_empty()
    }

    /// Adds a watcher.
    pub fn insert(&mut self, keys: &Keys, watcher: W) {
        let watchers = match (keys, prefix(keys)) {
            (Keys::One(key), _) => self.keys.entry(key.clone()).or_default(),
            (_, Some(prefix)) => {
                let same_length = self.prefixes.entry(prefix.len()).or_default();
                same_length.entry(prefix.clone()).or_default()
            }
            _ => {
                self.ranges.insert(watcher, keys.clone());
                return;
            }
        };
        watchers.insert(watcher);
    }

    /// Removes a watcher.
    pub fn remove(&mut self, keys: &Keys, watcher: W) {
        match (keys, prefix(keys)) {
            (Keys::One(key), _) => remove_from(&mut self.keys, key, watcher),
            (_, Some(prefix)) => {
                let Some(same_length) = self.prefixes.get_mut(&prefix.len()) else { return };
                remove_from(same_length, prefix, watcher);
                if same_length.is_empty() {
                    self.prefixes.remove(&prefix.len());
                }
            }
            _ => _ = self.ranges.remove(&watcher),
        }
    }

    /// Returns the watchers of a key.
    pub fn find<'a>(&'a self, key: &'a [u8]) -> impl Iterator<Item = W> + 'a {
        let single = self.keys.get(key).into_iter().flatten();
        let prefixes = self.prefixes.range(..=key.len());
        let prefixes = prefixes.filter_map(|(length, watchers)| watchers.get(&key[..*length]));
        let ranges = self.ranges.iter().filter(|(_, keys)| keys.contains(key));
        single.chain(prefixes.flatten()).copied().chain(ranges.map(|(watcher, _)| *watcher))
    }
}

fn remove_from<W: Ord>(all: &mut HashMap<Bytes, BTreeSet<W>>, key: &Bytes, watcher: W) {
    let Some(watchers) = all.get_mut(key) else { return };
    watchers.remove(&watcher);
    if watchers.is_empty() {
        all.remove(key);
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
        let mut interest = Interest::new();
        all.iter().enumerate().for_each(|(watcher, keys)| interest.insert(keys, watcher));
        for key in ["a", "ab", "abc", "ac", "a\x7f", "b", "bb", "", "c"] {
            let mut found: Vec<usize> = interest.find(key.as_bytes()).collect();
            found.sort_unstable();
            let expected = (0..all.len()).filter(|&index| all[index].contains(key.as_bytes()));
            assert_eq!(found, expected.collect::<Vec<_>>(), "{key:?}");
        }
        all.iter().enumerate().for_each(|(watcher, keys)| interest.remove(keys, watcher));
        assert!(interest.is_empty());
    }
}
