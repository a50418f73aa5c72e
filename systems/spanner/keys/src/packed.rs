//! Sorted writes in one allocation, each stored as its difference from the one before.
//!
//! They pass from a session to the logs of all replicas as they are. A short index entry takes 8
//! bytes, because neighbours share the beginning of their keys and values, and an entry's value
//! ends like its key. Rows often end like the row before.
//!
//! ```text
//! write   = shared, literal, flags, [shared, literal]
//! shared  = the number of first bytes that the key or value copies from the one before
//! literal = a length, and that many bytes
//! flags   = HAS_VALUE + IS_INSERT + ENDS_LIKE_KEY + 8 × the last bytes that the value copies
//! ```
//!
//! Numbers have seven bits in each byte, the lowest first. Logs store this format.

use alloc::sync::Arc;
use alloc::vec::Vec;
use core::ops::Range;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

const HAS_VALUE: usize = 1;
const IS_INSERT: usize = 2;
/// The value copies its last bytes from its key. Otherwise it copies them from the value before.
const ENDS_LIKE_KEY: usize = 4;
const FLAG_BITS: u32 = 3;

/// Four bytes have 28 bits, which hold [`Packed::MAX_BYTES`] and the flags.
const MAX_NUMBER_BYTES: usize = 4;

/// A [`Packer`] copies at most this many bytes for each that it stores. So a block expands at most
/// eightfold. That bounds a restart's replay, because a checkpoint is due by the log's stored size.
const MAX_COPIES_PER_BYTE: usize = 7;

/// The write of one key, which borrows its bytes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct KeyWrite<'a> {
    /// The key.
    pub key: &'a [u8],
    /// Its new value, unless it is removed.
    pub value: Option<&'a [u8]>,
    /// Whether the commit fails if the key has a value.
    pub is_insert: bool,
}

/// The writes of at least one key, in ascending order. A clone shares them.
///
/// Invariant: the bytes are well formed, because decoding checks them.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(try_from = "Bytes", into = "Bytes")]
pub struct Packed {
    bytes: Bytes,
    summary: Arc<Summary>,
}

/// The facts about [`Packed`] writes that need no unpacking.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Summary {
    /// The first key.
    pub first: Bytes,
    /// The last key.
    pub last: Bytes,
    /// The number of writes.
    pub count: usize,
    /// The bytes of all keys.
    pub key_bytes: usize,
    /// The bytes of all values.
    pub value_bytes: usize,
    /// The bytes of the keys that get values, and of those values.
    pub set_bytes: usize,
    /// The bytes of the longest key.
    pub longest_key: usize,
    /// The bytes of the longest value.
    pub longest_value: usize,
    /// Whether a write is an insert.
    pub has_inserts: bool,
    /// Whether a write is a removal.
    pub has_removals: bool,
}

/// Makes [`Packed`] writes.
#[derive(Default)]
pub struct Packer {
    bytes: Vec<u8>,
    last_key: Vec<u8>,
    last_value: Vec<u8>,
    /// The bytes of keys and values that unpacking copies from earlier ones.
    copied: usize,
}

/// The writes of a [`Packed`] with whole keys and values, in two allocations.
pub struct Unpacked {
    bytes: Vec<u8>,
    places: Vec<Place>,
}

/// The place of an unpacked write. Its value follows its key.
#[derive(Clone, Copy)]
struct Place {
    key: u32,
    value: u32,
    end: u32,
    has_value: bool,
    is_insert: bool,
}

/// A write as it is stored.
struct Difference<'a> {
    key_shared: usize,
    key_rest: &'a [u8],
    flags: usize,
    value_shared: usize,
    value_middle: &'a [u8],
}

impl Packed {
    /// The most bytes of keys and values. It bounds the memory that a short message can claim.
    pub const MAX_BYTES: usize = 16 << 20;

    /// Packs writes, unless there are none.
    ///
    /// # Panics
    /// Panics as [`Packer::finish`] does.
    pub fn of<'a>(writes: impl IntoIterator<Item = KeyWrite<'a>>) -> Option<Packed> {
        let mut packer = Packer::default();
        writes.into_iter().for_each(|write| packer.push(write));
        packer.finish()
    }

    /// Returns what is known without unpacking.
    pub fn summary(&self) -> &Summary {
        &self.summary
    }

    /// Restores the keys and values.
    pub fn unpack(&self) -> Unpacked {
        let mut bytes = Vec::with_capacity(self.summary.key_bytes + self.summary.value_bytes);
        let mut places = Vec::with_capacity(self.summary.count);
        let mut last_key = 0;
        let mut last_value = 0..0;
        let mut rest = &self.bytes[..];
        while let Some(write) = Difference::take(&mut rest) {
            let key = bytes.len();
            bytes.extend_from_within(last_key..last_key + write.key_shared);
            bytes.extend_from_slice(write.key_rest);
            last_key = key;
            let value = bytes.len();
            if write.has(HAS_VALUE) {
                let tail_end = if write.has(ENDS_LIKE_KEY) { value } else { last_value.end };
                bytes.extend_from_within(last_value.start..last_value.start + write.value_shared);
                bytes.extend_from_slice(write.value_middle);
                bytes.extend_from_within(tail_end - write.value_tail()..tail_end);
                last_value = value..bytes.len();
            }
            places.push(Place {
                key: key as u32,
                value: value as u32,
                end: bytes.len() as u32,
                has_value: write.has(HAS_VALUE),
                is_insert: write.has(IS_INSERT),
            });
        }
        Unpacked { bytes, places }
    }
}

impl Packer {
    /// Adds a write.
    pub fn push(&mut self, KeyWrite { key, value, is_insert }: KeyWrite<'_>) {
        let key_shared = self.grant_copy(common_start(key, &self.last_key));
        put_number(key_shared, &mut self.bytes);
        put_literal(&key[key_shared..], &mut self.bytes);
        self.last_key.truncate(key_shared);
        self.last_key.extend_from_slice(&key[key_shared..]);
        let mut flags = if is_insert { IS_INSERT } else { 0 };
        let Some(value) = value else { return put_number(flags, &mut self.bytes) };
        let shared = self.grant_copy(common_start(value, &self.last_value));
        let rest = &value[shared..];
        let like_key = common_end(rest, key);
        let tail = self.grant_copy(common_end(rest, &self.last_value).max(like_key));
        if tail <= like_key {
            flags |= ENDS_LIKE_KEY;
        }
        put_number(tail << FLAG_BITS | flags | HAS_VALUE, &mut self.bytes);
        put_number(shared, &mut self.bytes);
        put_literal(&rest[..rest.len() - tail], &mut self.bytes);
        self.last_value.truncate(shared);
        self.last_value.extend_from_slice(rest);
    }

    /// Returns how many of some repeated bytes may be copied, and counts them. The rest is stored.
    fn grant_copy(&mut self, repeated: usize) -> usize {
        let granted = repeated.min(MAX_COPIES_PER_BYTE * self.bytes.len() - self.copied);
        self.copied += granted;
        granted
    }

    /// Returns the writes so far, unless there are none, and begins again.
    ///
    /// # Panics
    /// Panics unless their keys ascend, or if they have more than [`Packed::MAX_BYTES`].
    pub fn finish(&mut self) -> Option<Packed> {
        let Packer { bytes, .. } = core::mem::take(self);
        if bytes.is_empty() {
            return None;
        }
        let bytes = Bytes::from(bytes.into_boxed_slice());
        Some(Packed::try_from(bytes).expect("The keys ascend, and are within the limit."))
    }
}

impl Unpacked {
    /// Returns the writes in the order of their keys.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = KeyWrite<'_>> + Clone {
        self.places.iter().map(|place| KeyWrite {
            key: &self.bytes[place.key_bytes()],
            value: place.has_value.then(|| &self.bytes[place.value_bytes()]),
            is_insert: place.is_insert,
        })
    }

    /// Returns what `make` makes of each key, its value, and whether it is an insert. The keys and
    /// values share one allocation.
    pub fn into_shared<T>(
        self,
        mut make: impl FnMut(Bytes, Option<Bytes>, bool) -> T,
    ) -> impl Iterator<Item = T> {
        let bytes = Bytes::from(self.bytes);
        self.places.into_iter().map(move |place| {
            let value = place.has_value.then(|| bytes.slice(place.value_bytes()));
            make(bytes.slice(place.key_bytes()), value, place.is_insert)
        })
    }
}

impl TryFrom<Bytes> for Packed {
    type Error = &'static str;

    fn try_from(bytes: Bytes) -> Result<Packed, &'static str> {
        let summary = summarize(&bytes).ok_or("The packed writes are malformed.")?;
        Ok(Packed { bytes, summary: Arc::new(summary) })
    }
}

impl From<Packed> for Bytes {
    fn from(packed: Packed) -> Bytes {
        packed.bytes
    }
}

impl Place {
    #[inline]
    fn key_bytes(self) -> Range<usize> {
        self.key as usize..self.value as usize
    }

    #[inline]
    fn value_bytes(self) -> Range<usize> {
        self.value as usize..self.end as usize
    }
}

impl<'a> Difference<'a> {
    /// Takes the next write, unless the bytes end before or within it.
    #[inline]
    fn take(bytes: &mut &'a [u8]) -> Option<Difference<'a>> {
        let key_shared = take_number(bytes)?;
        let key_rest = take_literal(bytes)?;
        let flags = take_number(bytes)?;
        let mut write =
            Difference { key_shared, key_rest, flags, value_shared: 0, value_middle: &[] };
        if write.has(HAS_VALUE) {
            write.value_shared = take_number(bytes)?;
            write.value_middle = take_literal(bytes)?;
        }
        Some(write)
    }

    #[inline]
    fn has(&self, flag: usize) -> bool {
        self.flags & flag != 0
    }

    #[inline]
    fn value_tail(&self) -> usize {
        self.flags >> FLAG_BITS
    }
}

/// Returns the summary of packed writes, unless they are malformed.
fn summarize(mut bytes: &[u8]) -> Option<Summary> {
    let mut summary = Summary::default();
    let mut key: Vec<u8> = Vec::new();
    let mut value_bytes = 0;
    while !bytes.is_empty() || summary.count == 0 {
        let write = Difference::take(&mut bytes)?;
        let ascends = write.key_rest > key.get(write.key_shared..)?;
        if summary.count == 0 {
            summary.first = Bytes::copy_from_slice(write.key_rest);
        } else if !ascends {
            return None;
        }
        key.truncate(write.key_shared);
        key.extend_from_slice(write.key_rest);
        if write.has(HAS_VALUE) {
            let tail_source = if write.has(ENDS_LIKE_KEY) { key.len() } else { value_bytes };
            if write.value_shared > value_bytes || write.value_tail() > tail_source {
                return None;
            }
            value_bytes = write.value_shared + write.value_middle.len() + write.value_tail();
            summary.value_bytes += value_bytes;
            summary.set_bytes += key.len() + value_bytes;
            summary.longest_value = summary.longest_value.max(value_bytes);
        }
        summary.count += 1;
        summary.key_bytes += key.len();
        summary.longest_key = summary.longest_key.max(key.len());
        summary.has_inserts |= write.has(IS_INSERT);
        summary.has_removals |= !write.has(HAS_VALUE);
        if summary.key_bytes + summary.value_bytes > Packed::MAX_BYTES {
            return None;
        }
    }
    summary.last = key.into();
    Some(summary)
}

fn common_start(one: &[u8], other: &[u8]) -> usize {
    one.iter().zip(other).take_while(|(a, b)| a == b).count()
}

fn common_end(one: &[u8], other: &[u8]) -> usize {
    one.iter().rev().zip(other.iter().rev()).take_while(|(a, b)| a == b).count()
}

#[inline]
fn put_number(mut number: usize, out: &mut Vec<u8>) {
    while number >= 0x80 {
        out.push(number as u8 | 0x80);
        number >>= 7;
    }
    out.push(number as u8);
}

#[inline]
fn put_literal(literal: &[u8], out: &mut Vec<u8>) {
    put_number(literal.len(), out);
    out.extend_from_slice(literal);
}

#[inline]
fn take_number(bytes: &mut &[u8]) -> Option<usize> {
    let mut number = 0;
    for place in 0..MAX_NUMBER_BYTES {
        let byte = *bytes.split_off_first()?;
        number |= usize::from(byte & 0x7f) << (7 * place);
        if byte < 0x80 {
            return Some(number);
        }
    }
    None
}

#[inline]
fn take_literal<'a>(bytes: &mut &'a [u8]) -> Option<&'a [u8]> {
    let length = take_number(bytes)?;
    bytes.split_off(..length)
}
