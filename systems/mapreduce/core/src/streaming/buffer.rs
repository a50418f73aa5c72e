//! The memory in which a map sorts its records.

use alloc::vec::Vec;
use core::cmp::Ordering;

use super::record::{Layout, MAX_HEADER, Record};

/// The maximum size of a buffer, so that offsets fit into 32 bits.
pub const MAX_CAPACITY: usize = 2047 << 20;

/// The memory for a record beside its bytes: its entry, and half of one for the stable sort.
const OVERHEAD: usize = size_of::<Entry>() * 3 / 2;

/// The number of records that are loaded into the processor's cache together.
const LOADED_AT_ONCE: usize = 32;

/// Encoded records with their partitions.
#[derive(Debug)]
pub struct SortBuffer {
    capacity: usize,
    bytes: Vec<u8>,
    entries: Vec<Entry>,
}

/// The place of a record, with enough of it that most comparisons need not read it.
#[derive(Clone, Copy, Debug)]
struct Entry {
    prefix: u64,
    offset: u32,
    partition: u16,
    /// The length of what it is sorted by, or 9 if the prefix does not have all of that.
    length: u16,
}

impl SortBuffer {
    /// Returns a buffer that uses at most this many bytes, or what one record needs.
    pub fn new(capacity: usize) -> SortBuffer {
        SortBuffer { capacity: capacity.min(MAX_CAPACITY), bytes: Vec::new(), entries: Vec::new() }
    }

    /// Returns whether a record can be added.
    #[inline]
    pub fn has_room(&self, record: &Record<'_>) -> bool {
        let used = self.bytes.len() + (self.entries.len() + 1) * OVERHEAD;
        used + MAX_HEADER + record.size() <= self.capacity || self.is_empty()
    }

    /// Returns whether it has no record.
    #[inline]
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// Adds a record.
    #[inline]
    pub fn push(&mut self, partition: u16, record: Record<'_>) {
        let (offset, length) = (self.bytes.len() as u32, record.order().len().min(9) as u16);
        self.entries.push(Entry { prefix: record.prefix(), offset, partition, length });
        record.encode(&mut self.bytes);
    }

    /// Sorts by partition and order. Records that compare equal keep their order.
    pub fn sort(&mut self) {
        let bytes = &self.bytes;
        self.entries.sort_by(|a, b| {
            let summary = |it: &Entry| {
                u128::from(it.partition) << 80 | u128::from(it.prefix) << 16 | u128::from(it.length)
            };
            match summary(a).cmp(&summary(b)) {
                Ordering::Equal if a.length > 8 => {
                    decode(bytes, a).0.order().cmp(decode(bytes, b).0.order())
                }
                decided => decided,
            }
        });
    }

    /// Passes each record to `take`, with its partition and its encoding.
    ///
    /// # Errors
    /// Stops at the first error of `take`.
    #[inline]
    pub fn each<E>(
        &self,
        take: impl FnMut(u16, Record<'_>, &[u8]) -> Result<(), E>,
    ) -> Result<(), E> {
        self.visit(&self.entries, take)
    }

    /// Returns the partitions of a sorted buffer that have records.
    pub fn partitions(&self) -> impl Iterator<Item = u16> {
        self.entries.chunk_by(|a, b| a.partition == b.partition).map(|run| run[0].partition)
    }

    /// Passes each record of one partition of a sorted buffer to `take`.
    ///
    /// # Errors
    /// Stops at the first error of `take`.
    #[inline]
    pub fn each_in<E>(
        &self,
        partition: u16,
        mut take: impl FnMut(Record<'_>) -> Result<(), E>,
    ) -> Result<(), E> {
        let start = self.entries.partition_point(|it| it.partition < partition);
        let end = self.entries.partition_point(|it| it.partition <= partition);
        self.visit(&self.entries[start..end], |_, record, _| take(record))
    }

    #[inline]
    fn visit<E>(
        &self,
        entries: &[Entry],
        mut take: impl FnMut(u16, Record<'_>, &[u8]) -> Result<(), E>,
    ) -> Result<(), E> {
        for entries in entries.chunks(LOADED_AT_ONCE) {
            // Sorted records are scattered. Independent loads wait for memory at the same time.
            let load = |sum, entry: &Entry| sum ^ self.bytes[entry.offset as usize];
            core::hint::black_box(entries.iter().fold(0, load));
            for entry in entries {
                let (record, encoded) = decode(&self.bytes, entry);
                take(entry.partition, record, encoded)?;
            }
        }
        Ok(())
    }

    /// Removes all records.
    pub fn clear(&mut self) {
        self.bytes.clear();
        self.entries.clear();
    }
}

#[inline]
fn decode<'a>(bytes: &'a [u8], entry: &Entry) -> (Record<'a>, &'a [u8]) {
    let bytes = &bytes[entry.offset as usize..];
    let layout = Layout::of(bytes).expect("The buffer has encoded a record there.");
    (layout.record(bytes), &bytes[..layout.size()])
}
