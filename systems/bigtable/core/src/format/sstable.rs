//! SSTables (§4), in the format of [`lsm::table`]. A pair is a row's key and its edits.

use alloc::vec::Vec;
use core::mem;
use core::ops::Range;

use bigtable_rows::{ByteRange, successor};
use bytes::Bytes;
pub use lsm::table::FOOTER_BYTES;
use lsm::table::{self, BlockBuilder, TableWriter};

use super::{Damaged, SEAL};

/// A block whose structure is valid.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Block(pub(crate) table::Block);

/// Builds SSTables from rows in ascending order.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Builder {
    open: BlockBuilder,
    blocks: Vec<table::Block>,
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
    for number in index.blocks(&ByteRange::default()) {
        let block = Block::within(file, index.place(number)?)?;
        rows.extend((0..block.0.count()).map(|number| block.shared(number)));
    }
    Ok(rows)
}

impl Block {
    /// Opens the sealed block that was read from this offset.
    pub fn open(offset: u64, sealed: &[u8]) -> Result<Block, Damaged> {
        table::Block::open(SEAL, offset, sealed).map(Block)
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
        let last = if range.single_key().is_some() { start } else { end };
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

    /// Returns the bytes so far, before compression.
    pub fn size(&self) -> u64 {
        self.plain_bytes
    }

    /// Returns the SSTable, unless it has no rows, and starts the next.
    pub fn finish(&mut self) -> Option<Built> {
        self.end_block();
        let Builder { blocks, .. } = mem::take(self);
        let start = Bytes::copy_from_slice(blocks.first()?.pair(0).0);
        let rows = ByteRange::new(start, successor(last_key(blocks.last()?)));
        // The file gets its memory once: each growth would copy it to new pages. A row takes less
        // than two bytes of the Bloom filter.
        let room = |it: &table::Block| it.bytes().len() + last_key(it).len() + 2 * it.count() + 64;
        let mut file = Vec::with_capacity(blocks.iter().map(room).sum::<usize>() + 64);
        let mut writer = TableWriter::new(SEAL);
        let mut placed = Vec::with_capacity(blocks.len() + 1);
        for block in blocks {
            placed.push((writer.add(&block, &[], &mut file), Block(block)));
        }
        let (place, index) = writer.finish(&mut file);
        placed.push((place.start, Block(index)));
        Some(Built { bytes: file.into(), rows, index: place.start, blocks: placed })
    }

    fn end_block(&mut self) {
        if self.open.size() > 0 {
            self.blocks.push(self.open.end());
        }
    }
}

fn last_key(block: &table::Block) -> &[u8] {
    block.pair(block.count() - 1).0
}
