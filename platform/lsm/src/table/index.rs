//! The index of a table with its Bloom filter, and the writer that makes both.

use alloc::vec;
use alloc::vec::Vec;
use core::ops::Range;

use xxhash_rust::xxh3::xxh3_64;

use super::block::{Block, BlockBuilder};
use super::numbers::{Decoder, put_number};
use super::sealed::{Damaged, Seal};

/// The bytes after the index.
pub const FOOTER_BYTES: u64 = 8;

/// With 10 bits for each key and 7 probes, a filter passes 0.8 % of the absent keys.
const BITS_PER_KEY: usize = 10;
const PROBES: u64 = 7;

/// Writes the blocks of one table in their order. It keeps no block, so a table can be streamed.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct TableWriter {
    seal: Seal,
    /// The bytes so far.
    length: u64,
    /// The hash of each key.
    hashes: Vec<u64>,
    /// The pairs of the index after the first.
    entries: Vec<(Vec<u8>, Vec<u8>)>,
}

impl TableWriter {
    /// Begins a table.
    pub fn new(seal: Seal) -> TableWriter {
        TableWriter { seal, length: 0, hashes: Vec::new(), entries: Vec::new() }
    }

    /// Appends a block to the bytes of the file, and returns its offset. The index keeps the note.
    ///
    /// # Panics
    /// Panics if the block is empty.
    pub fn add(&mut self, block: &Block, note: &[u8], out: &mut Vec<u8>) -> u64 {
        assert!(block.count() > 0, "The index names each block by its last key.");
        for number in 0..block.count() {
            let hash = xxh3_64(block.pair(number).0);
            if self.hashes.last() != Some(&hash) {
                self.hashes.push(hash);
            }
        }
        let place = self.append(block, out);
        let mut value = Vec::new();
        put_number(&mut value, place.start);
        put_number(&mut value, place.end - place.start);
        value.extend_from_slice(note);
        self.entries.push((block.pair(block.count() - 1).0.to_vec(), value));
        place.start
    }

    /// Appends the index and the footer. Returns the index with its place.
    pub fn finish(mut self, out: &mut Vec<u8>) -> (Range<u64>, Block) {
        let mut filter = vec![0; (self.hashes.len() * BITS_PER_KEY).div_ceil(8)];
        for hash in &self.hashes {
            for (byte, bit) in probes(*hash, filter.len()) {
                filter[byte] |= bit;
            }
        }
        let mut pairs = BlockBuilder::default();
        pairs.add(&[], &[&filter]);
        for (key, value) in &self.entries {
            pairs.add(key, &[value]);
        }
        let index = pairs.end();
        let place = self.append(&index, out);
        out.extend(place.start.to_le_bytes());
        (place, index)
    }

    fn append(&mut self, block: &Block, out: &mut Vec<u8>) -> Range<u64> {
        let offset = self.length;
        let before = out.len();
        self.seal.close(offset, block.bytes(), out);
        self.length += (out.len() - before) as u64;
        offset..self.length
    }
}

/// The methods of a block that is an index.
impl Block {
    /// Returns the place in the file, and the note, of one of an index's blocks. The first has the
    /// number 1.
    ///
    /// # Errors
    /// Fails if this is no index.
    #[inline]
    pub fn entry(&self, number: usize) -> Result<(Range<u64>, &[u8]), Damaged> {
        let mut decoder = Decoder(self.pair(number).1);
        let offset = decoder.number().ok_or(Damaged)?;
        let length = decoder.number().ok_or(Damaged)?;
        Ok((offset..offset.checked_add(length).ok_or(Damaged)?, decoder.0))
    }

    /// Returns false if an index's Bloom filter shows that the file lacks a key.
    pub fn may_contain(&self, key: &[u8]) -> bool {
        let filter = if self.count() == 0 { &[] } else { self.pair(0).1 };
        filter.is_empty()
            || probes(xxh3_64(key), filter.len()).all(|(byte, bit)| filter[byte] & bit != 0)
    }
}

/// Returns the bits of a key in a filter of `length` bytes, by double hashing.
fn probes(hash: u64, length: usize) -> impl Iterator<Item = (usize, u8)> {
    (0..PROBES).map(move |probe| {
        let mixed = hash.wrapping_add(probe.wrapping_mul(hash.rotate_left(32)));
        let bit = ((u128::from(mixed) * (length as u128 * 8)) >> 64) as usize;
        (bit / 8, 1 << (bit % 8))
    })
}
