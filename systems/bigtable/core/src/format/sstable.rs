//! SSTables (§4), in the format of [`lsm::table`]. A pair is a row's key and its edits.
//!
//! A wide row has a block for each of its parts, with one pair. The index then repeats the row's
//! key, and the note of each entry says where its part starts. Other entries have no note.

use alloc::vec;
use alloc::vec::Vec;
use core::mem;
use core::ops::Range;

use bigtable_rows::{ByteRange, successor};
use bytes::Bytes;
pub use lsm::table::FOOTER_BYTES;
use lsm::table::{self, BlockBuilder, TableWriter};

use super::parts::{Note, Parts, Place, place_of};
use super::{Damaged, NEWEST_SEAL, SEAL};

/// A block whose structure is valid.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Block(pub(crate) table::Block);

/// Builds SSTables from rows in ascending order.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Builder {
    open: BlockBuilder,
    /// The blocks so far, each with its note.
    blocks: Vec<(table::Block, Vec<u8>)>,
    plain_bytes: u64,
}

/// A whole SSTable.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Built {
    /// The bytes of the file.
    pub bytes: Bytes,
    /// The smallest range that contains its rows.
    pub rows: ByteRange,
    /// The offset of its index.
    pub index: u64,
    /// Its blocks and its index by offset, for the cache.
    pub blocks: Vec<(u64, Block)>,
}

/// Returns the index of a whole SSTable.
pub fn index_of(file: &[u8]) -> Result<Block, Damaged> {
    let (rest, footer) = file.split_last_chunk().ok_or(Damaged)?;
    Block::within(rest, u64::from_le_bytes(*footer)..rest.len() as u64)
}

/// Returns all rows of a whole SSTable, each as its key and its edits.
pub fn rows_of(file: &[u8]) -> Result<Vec<(Bytes, Bytes)>, Damaged> {
    let (index, mut rows) = (index_of(file)?, Vec::new());
    let all = ByteRange::default();
    let mut numbers = index.blocks(&all);
    while !numbers.is_empty() {
        take_rows(file, &index, &mut numbers, &all, |key, strings| {
            rows.push((key, strings.concat().into()));
        })?;
    }
    Ok(rows)
}

/// Takes the first of some blocks of a whole file, or all that belong to one wide row. Visits their
/// rows within a range, each with its strings from the oldest on.
pub(crate) fn take_rows(
    file: &[u8],
    index: &Block,
    numbers: &mut Range<usize>,
    range: &ByteRange,
    mut visit: impl FnMut(Bytes, Vec<Bytes>),
) -> Result<(), Damaged> {
    let Some(number) = numbers.next() else { return Ok(()) };
    let open = |number| Block::within(file, index.place(number)?);
    let Some((key, parts)) = index.parts_of(number)? else {
        let block = open(number)?;
        for (key, edits) in block.rows(range).map(|number| block.shared(number)) {
            visit(key, vec![edits]);
        }
        return Ok(());
    };
    numbers.start = parts.end;
    if range.contains(&key) {
        let mut strings = vec![index.head(parts.start)?];
        for number in parts {
            strings.push(open(number)?.part()?);
        }
        visit(key, strings);
    }
    Ok(())
}

impl Block {
    /// Opens the sealed block that was read from this offset.
    pub fn open(offset: u64, sealed: &[u8]) -> Result<Block, Damaged> {
        table::Block::open(NEWEST_SEAL, offset, sealed).map(Block)
    }

    /// Opens the block at a place of a whole file.
    pub fn within(file: &[u8], place: Range<u64>) -> Result<Block, Damaged> {
        Block::open(place.start, file.get(place.start as usize..place.end as usize).ok_or(Damaged)?)
    }

    /// Returns the bytes that it takes in memory.
    pub fn size(&self) -> u64 {
        self.0.size()
    }

    /// Returns a pair, which shares the block's memory.
    pub fn shared(&self, number: usize) -> (Bytes, Bytes) {
        let (key, value) = self.0.pair(number);
        (self.0.bytes().slice_ref(key), self.0.bytes().slice_ref(value))
    }

    /// Returns the numbers of the pairs whose keys are in a range.
    pub fn rows(&self, range: &ByteRange) -> Range<usize> {
        let (block, count) = (&self.0, self.0.count());
        let start = block.count_before(&range.start);
        let end = match range.single_key() {
            Some(key) => start + usize::from(start < count && block.pair(start).0 == key),
            None => range.end.as_ref().map_or(count, |end| block.count_before(end)),
        };
        start..end
    }

    /// Returns the numbers of an index's blocks that may have keys in a range.
    pub fn blocks(&self, range: &ByteRange) -> Range<usize> {
        let Range { start, end } = self.rows(range);
        let last = match range.single_key() {
            Some(key) if start < end => self.end_of_key(start, key) - 1,
            _ => end,
        };
        start.max(1)..(last.max(1) + 1).min(self.0.count())
    }

    /// Returns the place in the file of one of an index's blocks.
    pub fn place(&self, number: usize) -> Result<Range<u64>, Damaged> {
        Ok(self.0.entry(number)?.0)
    }

    /// Returns false if an index's Bloom filter shows that the file lacks a row.
    pub fn may_contain(&self, key: &[u8]) -> bool {
        self.0.may_contain(key)
    }

    /// Returns the key and all blocks of a wide row, if one of an index's blocks is a part of it.
    pub(crate) fn parts_of(&self, number: usize) -> Result<Option<(Bytes, Range<usize>)>, Damaged> {
        if !self.is_part(number) {
            return Ok(None);
        }
        let (key, _) = self.shared(number);
        let numbers = self.0.count_before(&key).max(1)..self.end_of_key(number, &key);
        if numbers.contains(&number) { Ok(Some((key, numbers))) } else { Err(Damaged) }
    }

    /// Returns whether one of an index's blocks is a part of a wide row.
    pub(crate) fn is_part(&self, number: usize) -> bool {
        self.0.entry(number).is_ok_and(|(_, note)| !note.is_empty())
    }

    /// Returns the one of a wide row's blocks in an index that reaches a place.
    pub(crate) fn part_at(&self, numbers: Range<usize>, place: Place<'_>) -> usize {
        let has_begun = |number| self.note(number).is_ok_and(|note| note.start <= place);
        self.0.partition_point(numbers.start + 1..numbers.end, has_begun) - 1
    }

    /// Returns an index's note on a part.
    pub(crate) fn note(&self, number: usize) -> Result<Note<'_>, Damaged> {
        Note::decode(self.0.entry(number)?.1)
    }

    /// Returns the head of a wide row, from an index's note on its first part.
    pub(crate) fn head(&self, number: usize) -> Result<Bytes, Damaged> {
        Ok(self.0.bytes().slice_ref(self.note(number)?.head))
    }

    /// Returns the edits of a block that is a part.
    pub(crate) fn part(&self) -> Result<Bytes, Damaged> {
        if self.0.count() == 1 { Ok(self.shared(0).1) } else { Err(Damaged) }
    }

    /// Returns the number of the first pair from `first` on that has another key.
    fn end_of_key(&self, first: usize, key: &[u8]) -> usize {
        let has_key = |number| self.0.pair(number).0 == key;
        self.0.partition_point(first + 1..self.0.count(), has_key)
    }
}

impl Builder {
    /// Adds a row, and ends its block if that has `block_bytes`.
    pub fn add(&mut self, key: &[u8], edits: &[u8], block_bytes: u64) {
        if self.open.size() == 0 {
            self.open.reserve(block_bytes as usize);
        }
        self.open.add(key, &[edits]);
        self.plain_bytes += (key.len() + edits.len() + 6) as u64;
        if self.open.size() as u64 >= block_bytes {
            self.end_block();
        }
    }

    /// Adds a wide row.
    pub(crate) fn add_parts(&mut self, key: &[u8], parts: Parts) {
        self.end_block();
        let mut head = &*parts.head;
        for (start, edits) in parts.list {
            let note = Note { start: place_of(&start), head: mem::take(&mut head) }.encode();
            self.open.add(key, &[&edits]);
            self.plain_bytes += (2 * key.len() + edits.len() + note.len()) as u64;
            self.blocks.push((self.open.end(), note));
        }
    }

    /// Returns the bytes so far, before compression.
    pub fn size(&self) -> u64 {
        self.plain_bytes
    }

    /// Returns the SSTable, unless it has no rows, and starts the next.
    pub fn finish(&mut self) -> Option<Built> {
        self.end_block();
        let Builder { blocks, .. } = mem::take(self);
        let start = Bytes::copy_from_slice(blocks.first()?.0.pair(0).0);
        let rows = ByteRange::new(start, successor(last_key(&blocks.last()?.0)));
        // The file gets its memory once: each growth would copy it to new pages. A row takes less
        // than two bytes of the Bloom filter.
        let room = |(block, note): &(table::Block, Vec<u8>)| {
            block.bytes().len() + last_key(block).len() + note.len() + 2 * block.count() + 64
        };
        let mut file = Vec::with_capacity(blocks.iter().map(room).sum::<usize>() + 64);
        let has_parts = blocks.iter().any(|(_, note)| !note.is_empty());
        let mut writer = TableWriter::new(if has_parts { NEWEST_SEAL } else { SEAL });
        let mut placed = Vec::with_capacity(blocks.len() + 1);
        for (block, note) in blocks {
            placed.push((writer.add(&block, &note, &mut file), Block(block)));
        }
        let (place, index) = writer.finish(&mut file);
        placed.push((place.start, Block(index)));
        Some(Built { bytes: file.into(), rows, index: place.start, blocks: placed })
    }

    fn end_block(&mut self) {
        if self.open.size() > 0 {
            self.blocks.push((self.open.end(), Vec::new()));
        }
    }
}

fn last_key(block: &table::Block) -> &[u8] {
    block.pair(block.count() - 1).0
}
