//! The keys of one database. A small key is one record of a page: its name, its version, its usage
//! and its packed value.

use alloc::vec::Vec;
use core::fmt::{self, Debug};
use core::hash::{Hash, Hasher};
use core::mem::take;
use core::ops::Range;

use bytes::{Buf, BufMut, Bytes};
use dynamo_types::Tree;
use dynamo_types::compact::{Compact, Key, Layout, Pages};
use dynamo_types::eviction::Usage;
use model::Fingerprint;

/// The size of a version and a usage.
const HEAD_BYTES: usize = 2 * size_of::<u64>();

const IS_SEPARATE: &str = "A value that is not packed is separate.";

/// The name of a key. Keys are ordered by their hashes, which are the cursors of `SCAN`.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct Name {
    pub hash: u64,
    pub bytes: Bytes,
}

/// The value of a key.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Slot {
    pub value: Compact,
    /// The number of the write that has last changed it.
    pub version: u64,
    pub usage: Usage,
}

/// An ordered map from names to slots.
///
/// Invariant: `separate` has exactly the keys whose records end after the usage. Whether a value of
/// middling size is there depends on the history, and means nothing.
#[derive(Clone)]
pub struct Slots {
    records: Pages,
    /// The values that are too large to be packed.
    separate: Tree<Name, Compact>,
    buffer: Buffer,
}

/// The last record that was written. It saves each write an allocation, and a clone lacks it.
#[derive(Default)]
struct Buffer(Vec<u8>);

impl Name {
    pub fn new(bytes: Bytes) -> Name {
        Name { hash: key_of(&bytes).order, bytes }
    }

    /// Returns a name that keeps no page and no request in memory.
    pub(super) fn copy_of(key: Key<'_>) -> Name {
        Name { hash: key.order, bytes: Bytes::copy_from_slice(key.tail) }
    }

    pub fn key(&self) -> Key<'_> {
        Key::new(self.hash, &self.bytes)
    }
}

impl Slot {
    pub fn is_alive(&self, now: u64) -> bool {
        self.value.expiry().is_none_or(|expiry| expiry >= now)
    }
}

impl Slots {
    pub fn len(&self) -> usize {
        self.records.len()
    }

    pub fn is_empty(&self) -> bool {
        self.records.is_empty()
    }

    /// Returns a key. That allocates nothing, because the slot shares the memory of the map.
    pub fn get(&self, key: Key<'_>) -> Option<Slot> {
        let record = self.records.get(key)?.value();
        Some(decode(record, || self.find_separate(key).map(|(_, value)| value.clone())))
    }

    /// Returns a key that nothing in the map shares, so that a large value changes in place. The
    /// caller must [give it back](Slots::give_back) or remove it next.
    pub fn lend(&mut self, key: Key<'_>) -> Option<Slot> {
        let record = self.records.get(key)?.value();
        Some(decode(record, || self.separate_mut(key).map(take)))
    }

    /// Makes the next searches for the keys with these hashes quicker.
    pub fn prefetch(&self, hashes: impl IntoIterator<Item = u64>) {
        self.records.prefetch(hashes);
    }

    /// Returns the number of keys whose hashes are below this one.
    pub fn rank(&self, hash: u64) -> usize {
        self.records.rank(|key| key.order < hash)
    }

    /// Iterates over the keys with these ranks, as far as there are any.
    pub fn range(&self, ranks: Range<usize>) -> impl Iterator<Item = (Name, Slot)> {
        self.records.range(ranks).map(|record| {
            let name = Name::new(record.tail());
            let slot = decode(record.value(), || self.separate.get(&name).cloned());
            (name, slot)
        })
    }

    pub fn iter(&self) -> impl Iterator<Item = (Name, Slot)> {
        self.range(0..usize::MAX)
    }

    /// Sets a key, and returns its earlier slot.
    pub fn insert(&mut self, key: Key<'_>, slot: Slot) -> Option<Slot> {
        let separate = self.encode(slot);
        let old = self.records.insert(key, &self.buffer.0);
        let old = old.map(|record| decode(record, || self.separate.remove(&Name::copy_of(key))));
        if let Some(value) = separate {
            self.separate.insert(Name::copy_of(key), value);
        }
        old
    }

    /// Sets a key that was lent. A record that keeps its size usually changes in place.
    pub fn give_back(&mut self, key: Key<'_>, slot: Slot) {
        let separate = self.encode(slot);
        let was_separate = if self.records.overwrite(key, &self.buffer.0) {
            separate.is_some()
        } else {
            self.records.insert(key, &self.buffer.0).is_some_and(|old| old.len() == HEAD_BYTES)
        };
        match (was_separate, separate) {
            (true, Some(value)) => *self.separate_mut(key).expect(IS_SEPARATE) = value,
            (false, Some(value)) => _ = self.separate.insert(Name::copy_of(key), value),
            (true, None) => _ = self.separate.remove(&Name::copy_of(key)),
            (false, None) => {}
        }
    }

    pub fn remove(&mut self, key: Key<'_>) -> Option<Slot> {
        let record = self.records.remove(key)?;
        Some(decode(record, || self.separate.remove(&Name::copy_of(key))))
    }

    /// Returns whether it keeps a separate value that belongs to no record.
    #[cfg(feature = "lab")]
    pub fn has_leak(&self) -> bool {
        let is_separate = |name: &Name| {
            self.records.get(name.key()).is_some_and(|record| record.value().len() == HEAD_BYTES)
        };
        !self.separate.iter().all(|(name, _)| is_separate(name))
    }

    /// Puts the record of a slot into the buffer. Returns the value, unless that is packed.
    fn encode(&mut self, Slot { value, version, usage }: Slot) -> Option<Compact> {
        self.buffer.0.clear();
        self.buffer.0.put_u64(version);
        self.buffer.0.put_u64(usage.to_bits());
        if value.pack(&mut self.buffer.0) { None } else { Some(value) }
    }

    fn find_separate(&self, key: Key<'_>) -> Option<&(Name, Compact)> {
        self.separate.find(|name| name.key() < key).filter(|(name, _)| name.key() == key)
    }

    fn separate_mut(&mut self, key: Key<'_>) -> Option<&mut Compact> {
        let name = self.find_separate(key)?.0.clone();
        self.separate.get_mut(&name)
    }
}

/// Returns the place of a name. It borrows the bytes, because their first clone would allocate.
pub fn key_of(name: &[u8]) -> Key<'_> {
    let mut hasher = Fingerprint::default();
    hasher.write(name);
    Key::new(hasher.finish(), name)
}

/// Returns the slot of a record. It calls a function for a value that is not in there.
fn decode(mut record: Bytes, separate: impl FnOnce() -> Option<Compact>) -> Slot {
    let version = record.get_u64();
    let usage = Usage::from_bits(record.get_u64());
    let value =
        if record.is_empty() { separate().expect(IS_SEPARATE) } else { Compact::unpack(record) };
    Slot { value, version, usage }
}

impl Default for Slots {
    fn default() -> Slots {
        Slots {
            records: Pages::new(Layout::Pairs),
            separate: Tree::default(),
            buffer: Buffer::default(),
        }
    }
}

impl Clone for Buffer {
    fn clone(&self) -> Buffer {
        Buffer::default()
    }
}

impl PartialEq for Slots {
    fn eq(&self, other: &Slots) -> bool {
        self.iter().eq(other.iter())
    }
}

impl Eq for Slots {}

impl Hash for Slots {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.iter().for_each(|key| key.hash(state));
    }
}

impl Debug for Slots {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.iter()).finish()
    }
}
