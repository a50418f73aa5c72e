//! The changed keys since the last compaction, in the order of the writes.

use alloc::vec::Vec;
use core::hash::{Hash, Hasher};

use bytes::Bytes;

use crate::tree::{Entry, NewEntry, Numbers, Position, Tree, take_number};

/// The maximum size of a block in bytes.
const BLOCK_SIZE: usize = if cfg!(test) { 64 } else { 4096 };

/// The number of changes that are appended to the tree at once. Each time, that copies a block.
const APPENDED_AT_ONCE: usize = if cfg!(test) { 3 } else { 32 };

/// The changed keys since the last compaction. A clone takes constant time.
#[derive(Clone, Debug, Default)]
pub struct Changes {
    older: Tree<BLOCK_SIZE>,
    /// The latest changes, fewer than `APPENDED_AT_ONCE`.
    recent: Vec<Recent>,
}

#[derive(Clone, Debug)]
struct Recent {
    revision: i64,
    index: i64,
    key: Bytes,
}

/// A change of a key.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct Change<'a> {
    pub revision: i64,
    /// The number of changes with the same revision before this one.
    pub index: i64,
    pub key: &'a [u8],
}

impl Changes {
    /// Returns the approximate memory use in bytes.
    pub fn size(&self) -> u64 {
        let recent = self.recent.iter().map(|change| change.entry(&change.name()).cost());
        self.older.size() + recent.sum::<u64>()
    }

    /// Appends a change.
    pub fn push(&mut self, revision: i64, index: i64, key: Bytes) {
        self.extend([(revision, index, key)]);
    }

    /// Appends changes, each with its revision, its index and its key.
    pub fn extend(&mut self, changes: impl IntoIterator<Item = (i64, i64, Bytes)>) {
        let recent = |(revision, index, key)| Recent { revision, index, key };
        self.recent.extend(changes.into_iter().map(recent));
        if self.recent.len() < APPENDED_AT_ONCE {
            return;
        }
        let names: Vec<_> = self.recent.iter().map(|change| change.name()).collect();
        let entries = self.recent.iter().zip(&names).map(|(change, name)| change.entry(name));
        self.older.append(&entries.collect::<Vec<_>>());
        self.recent.clear();
        self.recent.shrink_to(APPENDED_AT_ONCE);
    }

    /// Returns the changes from a revision on.
    pub fn from(&self, revision: i64) -> impl Iterator<Item = Change<'_>> {
        let name = Numbers::from([revision, 0]);
        let older = self.older.from(Position { name: &name, revision: 0 }).map(Change::from);
        let first = self.recent.partition_point(|change| change.revision < revision);
        older.chain(self.recent[first..].iter().map(Change::from))
    }

    /// Removes and returns the key of the last change, which has this revision and index.
    pub fn pop(&mut self, revision: i64, index: i64) -> Option<Bytes> {
        if let Some(last) = self.recent.pop() {
            return Some(last.key);
        }
        let name = Numbers::from([revision, index]);
        let position = Position { name: &name, revision: 0 };
        let key = self.older.get(position).map(|entry| entry.share(entry.value));
        self.older.remove(position);
        key
    }

    /// Removes all changes before one.
    pub fn remove_before(&mut self, revision: i64, index: i64) {
        let name = Numbers::from([revision, index]);
        self.older.remove_before(Position { name: &name, revision: 0 });
        let is_before = |change: &Recent| (change.revision, change.index) < (revision, index);
        self.recent.drain(..self.recent.partition_point(is_before));
    }
}

impl Recent {
    fn name(&self) -> Numbers {
        Numbers::from([self.revision, self.index])
    }

    /// Returns the entry of the tree with this name.
    fn entry<'a>(&'a self, name: &'a Numbers) -> NewEntry<'a> {
        NewEntry { name, revision: 0, attributes: &[], value: &self.key }
    }
}

impl<'a> From<&'a Recent> for Change<'a> {
    fn from(change: &'a Recent) -> Self {
        Self { revision: change.revision, index: change.index, key: &change.key }
    }
}

impl<'a> From<Entry<'a>> for Change<'a> {
    fn from(entry: Entry<'a>) -> Self {
        let mut name = entry.name;
        let (revision, index) = (take_number(&mut name), take_number(&mut name));
        Self { revision, index, key: entry.value }
    }
}

impl PartialEq for Changes {
    fn eq(&self, other: &Self) -> bool {
        self.from(0).eq(other.from(0))
    }
}

impl Eq for Changes {}

impl Hash for Changes {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.from(0).for_each(|change| change.hash(state));
        state.write_u8(0xff);
    }
}
