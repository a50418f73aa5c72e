//! Versions in memory. A clone takes constant time.

use alloc::vec;
use alloc::vec::Vec;

use bytes::Bytes;
use storage::tree::{Entries, NewEntry, Position, Tree};

use super::bounds::Bounds;
use super::retention::Collector;
use super::version::{Version, after, before, new_entry};

/// The bytes of a block in memory: some fifteen short rows.
const BLOCK: usize = 2048;

/// The number of versions from which ascending ones are added in one pass.
const MANY: usize = 32;

/// The halvings after which the search for the last keys of an interval is content with an earlier
/// start. They tell keys apart by 32 bytes after their common beginning.
const MAX_HALVINGS: usize = 256;

/// The recent versions of a tree.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Memtable {
    entries: Tree<BLOCK>,
    /// The versions that were added and not removed. A replaced one may count twice.
    count: u64,
}

pub(super) type MemtableCursor<'a> = Entries<'a, BLOCK>;

impl Memtable {
    /// Returns its approximate memory in bytes.
    pub fn size(&self) -> u64 {
        self.entries.size()
    }

    /// Returns the versions from a position on.
    pub fn versions(&self, from: Position<'_>) -> impl Iterator<Item = Version<'_>> + use<'_> {
        self.cursor(from).map(Version::in_memtable)
    }

    /// Adds versions, each with its value unless it is a removal. One at the same position is
    /// replaced.
    pub fn add<'a, I>(&mut self, versions: I)
    where
        I: ExactSizeIterator<Item = (Position<'a>, Option<&'a [u8]>)> + Clone,
    {
        self.count += versions.len() as u64;
        let ascends = || versions.clone().is_sorted_by(|one, next| one.0 < next.0);
        let is_run = versions.len() >= MANY && ascends();
        let entries = versions.map(|(position, value)| new_entry(position, value));
        if is_run {
            self.add_run(&Vec::from_iter(entries));
        } else {
            entries.for_each(|entry| _ = self.entries.insert(entry));
        }
    }

    /// Removes all versions before a position.
    pub fn remove_before(&mut self, position: Position<'_>) {
        let before = self.entries.count();
        self.entries.remove_before(position);
        self.count -= (before - self.entries.count()) as u64;
    }

    /// Removes a version.
    pub fn remove(&mut self, position: Position<'_>) {
        self.count -= u64::from(self.entries.remove(position));
    }

    /// Adds ascending versions. They become whole blocks unless another version lies among them.
    fn add_run(&mut self, run: &[NewEntry<'_>]) {
        let [first, .., last] = run else { unreachable!("A run has many versions.") };
        let next = self.cursor(first.position()).next();
        if next.is_none_or(|next| next.position() > last.position()) {
            self.entries.insert_all(run);
        } else {
            run.iter().for_each(|entry| _ = self.entries.insert(*entry));
        }
    }

    pub(super) fn count(&self) -> u64 {
        self.count
    }

    #[inline]
    pub(super) fn cursor(&self, from: Position<'_>) -> MemtableCursor<'_> {
        self.entries.from(from)
    }

    /// Returns the latest version of a key up to a revision.
    #[inline]
    pub(super) fn get(&self, position: Position<'_>) -> Option<Version<'_>> {
        self.versions(position).next().filter(|version| version.key() == position.name)
    }

    /// Adds the versions of a newer memtable.
    pub(super) fn absorb(&mut self, newer: &Memtable) {
        for version in newer.versions(Position::FIRST) {
            self.count += u64::from(!self.entries.insert(version.to_entry()));
        }
    }

    /// Returns the versions within an interval. It shares their blocks.
    pub(super) fn restricted(&self, keys: &Bounds) -> Memtable {
        let entries = self.entries.between(before(&keys.start), keys.end.as_deref().map(before));
        Memtable { count: entries.count() as u64, entries }
    }

    /// Divides the versions into about this many parts of whole keys. Returns the first key and the
    /// size of each.
    pub(super) fn parts(&self, count: u64) -> Vec<(&[u8], u64)> {
        let step = self.size() / count;
        let mut parts: Vec<(&[u8], u64)> = Vec::new();
        let mut previous = None;
        for version in self.versions(Position::FIRST) {
            let key = version.key();
            match parts.last_mut() {
                Some((_, size)) if *size <= step || previous == Some(key) => {
                    *size += version.cost();
                }
                _ => parts.push((key, version.cost())),
            }
            previous = Some(key);
        }
        parts
    }

    /// Removes the versions that no read needs, for whole keys from `start` on and about `limit`
    /// versions. Returns the key at which to continue.
    pub(super) fn collect(
        &mut self,
        start: &[u8],
        mut collector: Collector<'_>,
        limit: usize,
    ) -> Option<Bytes> {
        let mut doomed: Vec<(Vec<u8>, Vec<i64>)> = Vec::new();
        let mut previous = None;
        let mut next = None;
        for (count, version) in self.versions(before(start)).enumerate() {
            let key = version.key();
            if count >= limit.max(1) && previous != Some(key) {
                next = Some(Bytes::copy_from_slice(key));
                break;
            }
            previous = Some(key);
            if collector.keeps(&version) {
                continue;
            }
            match doomed.last_mut() {
                Some((name, revisions)) if name == key => revisions.push(version.revision()),
                _ => doomed.push((key.to_vec(), vec![version.revision()])),
            }
        }
        for (name, revisions) in &doomed {
            for &revision in revisions {
                self.remove(Position { name, revision });
            }
        }
        next
    }

    /// Returns a key from which an interval has at least one key and about `count` versions at
    /// most, or `None` if it has no key. A cursor cannot go backwards, so this halves the space of
    /// keys.
    pub(super) fn tail_of(&self, keys: &Bounds, count: usize) -> Option<&[u8]> {
        let first = |from: Position<'_>| {
            self.cursor(from).next().map(|entry| entry.name).filter(|name| keys.ends_after(name))
        };
        let mut low = first(before(&keys.start))?;
        let mut high = keys.end.as_deref().map_or(vec![u8::MAX; 8], <[u8]>::to_vec);
        for _ in 0..MAX_HALVINGS {
            let rest = self.cursor(before(low));
            if rest.count_while(|name| keys.ends_after(name), count + 1) <= count {
                break;
            }
            let Some(second) = first(after(low)) else { break };
            let middle = midpoint(second, &high);
            low = match first(before(&middle)) {
                Some(later) => later.max(second),
                None => {
                    high = middle;
                    second
                }
            };
        }
        Some(low)
    }
}

/// Returns the mean of two keys, read as fractions.
fn midpoint(one: &[u8], other: &[u8]) -> Vec<u8> {
    let digit = |key: &[u8], index: usize| u16::from(key.get(index).copied().unwrap_or(0));
    let mut mean = vec![0; one.len().max(other.len()) + 1];
    let mut carry = 0;
    for (index, byte) in mean.iter_mut().enumerate().rev() {
        let sum = digit(one, index) + digit(other, index) + carry;
        *byte = sum as u8;
        carry = sum >> 8;
    }
    for byte in &mut mean {
        let value = carry << 8 | u16::from(*byte);
        *byte = (value / 2) as u8;
        carry = value % 2;
    }
    mean
}
