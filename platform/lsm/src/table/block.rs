//! A block is a list of pairs, sorted by key, followed by their offsets and their number.

use alloc::vec::Vec;
use core::mem;
use core::ops::Range;

use bytes::Bytes;

use super::numbers::{Decoder, put_bytes, put_number};
use super::sealed::{Damaged, Seal};

/// The bytes of an offset, and of the number of pairs.
const OFFSET_BYTES: usize = 4;

/// The memory of a cached block beside its bytes.
const BLOCK_COST: u64 = 128;

/// A block whose structure is valid.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Block {
    bytes: Bytes,
    count: usize,
}

/// Builds blocks from pairs in ascending order.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct BlockBuilder {
    bytes: Vec<u8>,
    offsets: Vec<u32>,
}

impl Block {
    /// Opens the sealed block that was read from this offset.
    ///
    /// # Errors
    /// Fails if the bytes have changed, or belong to another place.
    pub fn open(seal: Seal, offset: u64, sealed: &[u8]) -> Result<Block, Damaged> {
        let (position, bytes) = seal.open(sealed)?;
        let (rest, count) = bytes.split_last_chunk().ok_or(Damaged)?;
        let count = u32::from_le_bytes(*count) as usize;
        if position != offset || count > rest.len() / OFFSET_BYTES {
            return Err(Damaged);
        }
        let block = Block { bytes, count };
        if (0..count).any(|number| block.decode(number).is_none()) {
            return Err(Damaged);
        }
        Ok(block)
    }

    /// Returns the bytes that it takes in memory.
    pub fn size(&self) -> u64 {
        self.bytes.len() as u64 + BLOCK_COST
    }

    /// Returns the number of its pairs.
    #[inline]
    pub fn count(&self) -> usize {
        self.count
    }

    /// Returns its content, of which all keys and values are parts.
    #[inline]
    pub fn bytes(&self) -> &Bytes {
        &self.bytes
    }

    /// Returns the key and the value of a pair.
    ///
    /// # Panics
    /// Panics if it has fewer pairs.
    #[inline]
    pub fn pair(&self, number: usize) -> (&[u8], &[u8]) {
        self.decode(number).expect("Every pair was checked when the block was opened.")
    }

    /// Returns the first of some pairs that fails a test. No later one may pass it.
    #[inline]
    pub fn partition_point(
        &self,
        numbers: Range<usize>,
        is_before: impl Fn(usize) -> bool,
    ) -> usize {
        assert!(numbers.end <= self.count, "A search stays within its block.");
        let Range { start: mut low, end: mut high } = numbers;
        while low < high {
            let middle = (low + high) / 2;
            if is_before(middle) {
                low = middle + 1;
            } else {
                high = middle;
            }
        }
        low
    }

    /// Returns the number of pairs before a key.
    pub fn count_before(&self, key: &[u8]) -> usize {
        self.partition_point(0..self.count, |number| self.pair(number).0 < key)
    }

    #[inline]
    fn decode(&self, number: usize) -> Option<(&[u8], &[u8])> {
        let end = self.bytes.len() - OFFSET_BYTES * (self.count + 1);
        let (pairs, offsets) = self.bytes.split_at(end);
        let offset = u32::from_le_bytes(*offsets[OFFSET_BYTES * number..].first_chunk()?);
        let mut decoder = Decoder(pairs.get(offset as usize..)?);
        Some((decoder.bytes()?, decoder.bytes()?))
    }
}

impl BlockBuilder {
    /// Returns the bytes of the pairs so far.
    #[inline]
    pub fn size(&self) -> usize {
        self.bytes.len()
    }

    /// Makes room for a block of about this size.
    pub fn reserve(&mut self, bytes: usize) {
        self.bytes.reserve(bytes + bytes / 8);
    }

    /// Adds a pair whose value consists of these parts.
    #[inline]
    pub fn add(&mut self, key: &[u8], value: &[&[u8]]) {
        self.offsets.push(self.bytes.len() as u32);
        put_bytes(&mut self.bytes, key);
        put_number(&mut self.bytes, value.iter().map(|part| part.len() as u64).sum());
        for part in value {
            self.bytes.extend_from_slice(part);
        }
    }

    /// Returns the pairs as a block, and starts the next.
    pub fn end(&mut self) -> Block {
        let BlockBuilder { mut bytes, offsets } = mem::take(self);
        let count = offsets.len();
        bytes.reserve_exact(OFFSET_BYTES * (count + 1));
        for number in offsets.into_iter().chain([count as u32]) {
            bytes.extend(number.to_le_bytes());
        }
        Block { bytes: bytes.into_boxed_slice().into(), count }
    }
}
