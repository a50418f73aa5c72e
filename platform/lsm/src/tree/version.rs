//! One version of a key, in a memtable or in a block.

use bytes::Bytes;
use storage::tree::{Entry, NewEntry, Position};

use crate::table::{Block, BlockBuilder};

/// The attributes of a memtable's entry that removes its key.
const TOMBSTONE: &[u8] = &[0];

/// A version that borrows its bytes.
#[derive(Clone, Copy)]
pub struct Version<'a>(Place<'a>);

#[derive(Clone, Copy)]
enum Place<'a> {
    Memtable(Entry<'a>),
    Block { key: &'a [u8], revision: i64, value: Option<&'a [u8]>, block: &'a Bytes },
}

impl<'a> Version<'a> {
    /// Returns its key.
    #[inline]
    pub fn key(&self) -> &'a [u8] {
        match self.0 {
            Place::Memtable(entry) => entry.name,
            Place::Block { key, .. } => key,
        }
    }

    /// Returns its revision.
    #[inline]
    pub fn revision(&self) -> i64 {
        match self.0 {
            Place::Memtable(entry) => entry.revision,
            Place::Block { revision, .. } => revision,
        }
    }

    /// Returns its value, unless it removes the key.
    #[inline]
    pub fn value(&self) -> Option<&'a [u8]> {
        match self.0 {
            Place::Memtable(entry) => entry.attributes.is_empty().then_some(entry.value),
            Place::Block { value, .. } => value,
        }
    }

    /// Returns its place in the order of all versions.
    #[inline]
    pub fn position(&self) -> Position<'a> {
        Position { name: self.key(), revision: self.revision() }
    }

    /// Returns a part of the key or the value without copying it. It keeps its block in memory.
    #[inline]
    pub fn share(&self, part: &[u8]) -> Bytes {
        match self.0 {
            Place::Memtable(entry) => entry.share(part),
            Place::Block { block, .. } => block.slice_ref(part),
        }
    }

    /// Returns the bytes that it counts in the size of a tree, in any layer.
    #[inline]
    pub(super) fn cost(&self) -> u64 {
        self.to_entry().cost()
    }

    #[inline]
    pub(super) fn to_entry(self) -> NewEntry<'a> {
        new_entry(self.position(), self.value())
    }

    #[inline]
    pub(super) fn in_memtable(entry: Entry<'a>) -> Version<'a> {
        Version(Place::Memtable(entry))
    }

    /// Returns a pair of a block. Its value begins with eight bytes: twice the revision, plus one
    /// for a removal.
    #[inline]
    pub(super) fn in_block(block: &'a Block, number: usize) -> Version<'a> {
        let (key, rest) = block.pair(number);
        let (head, value) = rest.split_first_chunk().expect("The seal shows who wrote the block.");
        let head = u64::from_le_bytes(*head);
        let value = (head & 1 == 0).then_some(value);
        let revision = (head >> 1).cast_signed();
        Version(Place::Block { key, revision, value, block: block.bytes() })
    }

    #[inline]
    pub(super) fn add_to(&self, block: &mut BlockBuilder) {
        let value = self.value();
        let head = self.revision().cast_unsigned() << 1 | u64::from(value.is_none());
        block.add(self.key(), &[&head.to_le_bytes(), value.unwrap_or_default()]);
    }
}

#[inline]
pub(super) fn new_entry<'a>(position: Position<'a>, value: Option<&'a [u8]>) -> NewEntry<'a> {
    let Position { name, revision } = position;
    let attributes = if value.is_some() { &[] } else { TOMBSTONE };
    NewEntry { name, revision, attributes, value: value.unwrap_or_default() }
}

/// Returns the position before all versions of a key.
#[inline]
pub(super) fn before(name: &[u8]) -> Position<'_> {
    Position { name, revision: i64::MAX }
}

/// Returns the position after all versions of a key.
#[inline]
pub(super) fn after(name: &[u8]) -> Position<'_> {
    Position { name, revision: -1 }
}
