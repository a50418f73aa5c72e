//! Sorted entries, packed into one allocation.
//!
//! A block holds the heads of its entries one after the other, then their values, then the start of
//! each head, the end of the last head, the start of each value after that, and the number of
//! entries. A head is the length of the name, the name, the revision and the attributes. A search
//! thus reads adjacent memory, and no values. Starts and the number take 2 bytes each, or 4 in a
//! block of more than 64 KiB.

use alloc::vec::Vec;
use core::cmp::Ordering;
use core::fmt::{self, Debug};
use core::ops::Range;

use bytes::Bytes;

use super::numbers::{number_size, push_number, take_number};

/// A place in the order of all entries: by name, and for the same name the latest revision first.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Position<'a> {
    pub name: &'a [u8],
    pub revision: i64,
}

/// An entry of a block.
#[derive(Clone, Copy)]
pub struct Entry<'a> {
    pub name: &'a [u8],
    pub revision: i64,
    /// A few bytes that are read together with the name.
    pub attributes: &'a [u8],
    pub value: &'a [u8],
    block: &'a Bytes,
}

/// An entry to be written.
#[derive(Clone, Copy)]
pub struct NewEntry<'a> {
    pub name: &'a [u8],
    pub revision: i64,
    pub attributes: &'a [u8],
    pub value: &'a [u8],
}

/// Sorted entries in one allocation, which never change.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Block(Bytes);

/// Builds blocks of less than 64 KiB, entry by entry.
#[derive(Default)]
pub struct BlockWriter {
    /// The content and the starts of each region.
    content: [Vec<u8>; 2],
    starts: [Vec<u8>; 2],
    len: usize,
}

/// The entries of a block, ready to be read.
#[derive(Clone, Copy)]
pub struct View<'a> {
    bytes: &'a Bytes,
    pub len: usize,
    /// Where the starts begin, and the size of each.
    starts: usize,
    width: usize,
}

/// A part of a block to be built.
#[derive(Clone)]
pub enum Part<'a> {
    /// Entries of another block: their indices, their heads and their values.
    Old(View<'a>, Range<usize>, [&'a [u8]; 2]),
    /// A new entry.
    New(NewEntry<'a>),
}

/// The two regions of a block that hold its entries.
#[derive(Clone, Copy)]
enum Region {
    Heads = 0,
    Values = 1,
}

impl<'a> Position<'a> {
    /// The position of no entry, before all others.
    pub const FIRST: Self = Self { name: &[], revision: i64::MAX };

    /// Returns the next position. There is none in between.
    pub fn next(self) -> Self {
        Self { revision: self.revision - 1, ..self }
    }
}

impl Ord for Position<'_> {
    fn cmp(&self, other: &Self) -> Ordering {
        compare_names(self.name, other.name).then(other.revision.cmp(&self.revision))
    }
}

impl PartialOrd for Position<'_> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl<'a> Entry<'a> {
    /// Returns the position of the entry.
    pub fn position(&self) -> Position<'a> {
        Position { name: self.name, revision: self.revision }
    }

    /// Returns the number of bytes that the entry takes in a block, without its starts.
    pub fn size(&self) -> usize {
        NewEntry::from(*self).size()
    }

    /// Returns a part of the name or the value without copying it. It keeps the block in memory.
    pub fn share(&self, part: &[u8]) -> Bytes {
        self.block.slice_ref(part)
    }
}

impl Debug for Entry<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        (self.name, self.revision, self.attributes, self.value).fmt(f)
    }
}

impl<'a> From<Entry<'a>> for NewEntry<'a> {
    fn from(Entry { name, revision, attributes, value, .. }: Entry<'a>) -> Self {
        NewEntry { name, revision, attributes, value }
    }
}

impl<'a> NewEntry<'a> {
    /// Creates an entry that has only a position.
    pub fn bound(position: Position<'a>) -> Self {
        let Position { name, revision } = position;
        Self { name, revision, attributes: &[], value: &[] }
    }

    /// Returns the position of the entry.
    pub fn position(&self) -> Position<'a> {
        Position { name: self.name, revision: self.revision }
    }

    /// Returns the number of bytes that the entry takes in a block, without its starts.
    pub fn size(&self) -> usize {
        self.region_size(Region::Heads) + self.region_size(Region::Values)
    }

    fn region_size(&self, region: Region) -> usize {
        match region {
            Region::Heads => {
                let sizes = number_size(self.name.len() as u64) + number_size(self.revision as u64);
                sizes + self.name.len() + self.attributes.len()
            }
            Region::Values => self.value.len(),
        }
    }

    #[inline(always)]
    fn write(&self, region: Region, bytes: &mut Vec<u8>) {
        match region {
            Region::Heads => {
                push_number(bytes, self.name.len() as i64);
                bytes.extend_from_slice(self.name);
                push_number(bytes, self.revision);
                bytes.extend_from_slice(self.attributes);
            }
            Region::Values => bytes.extend_from_slice(self.value),
        }
    }
}

impl Part<'_> {
    fn len(&self) -> usize {
        match self {
            Part::Old(_, range, _) => range.len(),
            Part::New(_) => 1,
        }
    }

    /// Returns the number of bytes that the entries take, without their starts.
    pub fn size(&self) -> usize {
        self.region_size(Region::Heads) + self.region_size(Region::Values)
    }

    fn region_size(&self, region: Region) -> usize {
        match self {
            Part::Old(_, _, content) => content[region as usize].len(),
            Part::New(entry) => entry.region_size(region),
        }
    }
}

impl BlockWriter {
    /// Returns the size of the block in bytes with one more entry of this size.
    pub fn size_with(&self, size: usize) -> usize {
        Block::size_with(self.len + 1, self.content[0].len() + self.content[1].len() + size)
    }

    #[inline]
    pub fn push(&mut self, entry: NewEntry<'_>) {
        for region in [Region::Heads, Region::Values] {
            let content = &mut self.content[region as usize];
            write_fixed(&mut self.starts[region as usize], 2, content.len());
            entry.write(region, content);
        }
        self.len += 1;
    }

    /// Returns the block unless it is empty, and begins the next one.
    pub fn take(&mut self) -> Option<Block> {
        let Self { content: [heads, values], starts: [head_starts, value_starts], len } = self;
        if *len == 0 {
            return None;
        }
        write_fixed(head_starts, 2, heads.len());
        write_fixed(value_starts, 2, core::mem::take(len));
        let bytes = [&heads[..], values, head_starts, value_starts].concat();
        self.content.iter_mut().chain(&mut self.starts).for_each(Vec::clear);
        Some(Block(bytes.into()))
    }
}

impl Block {
    /// Builds a block from parts, whose entries must be in order.
    pub fn build(parts: &[Part<'_>]) -> Self {
        let len: usize = parts.iter().map(Part::len).sum();
        match parts {
            _ if len == 0 => return Self::default(),
            [Part::Old(view, ..)] if view.len == len => return Self(view.bytes.clone()),
            _ => {}
        }
        let size = Self::size_of(parts);
        let width = width(size);
        let mut bytes = Vec::with_capacity(size);
        for region in [Region::Heads, Region::Values] {
            for part in parts {
                match part {
                    Part::Old(_, _, content) => bytes.extend_from_slice(content[region as usize]),
                    Part::New(entry) => entry.write(region, &mut bytes),
                }
            }
        }
        for region in [Region::Heads, Region::Values] {
            let mut begin = 0;
            for part in parts {
                match part {
                    Part::Old(view, range, _) => {
                        view.copy_starts(region, range, begin, width, &mut bytes);
                    }
                    Part::New(_) => write_fixed(&mut bytes, width, begin),
                }
                begin += part.region_size(region);
            }
            if let Region::Heads = region {
                write_fixed(&mut bytes, width, begin);
            }
        }
        write_fixed(&mut bytes, width, len);
        debug_assert_eq!(bytes.len(), size);
        Self(Bytes::from(bytes))
    }

    /// Returns the size in bytes of a block of these parts.
    pub fn size_of(parts: &[Part<'_>]) -> usize {
        let (mut len, mut size) = (0, 0);
        for part in parts {
            len += part.len();
            size += part.size();
        }
        Self::size_with(len, size)
    }

    /// Returns the size in bytes of a block of `len` entries that take `size` bytes.
    fn size_with(len: usize, size: usize) -> usize {
        let short = size + 2 * (2 * len + 2);
        if width(short) == 2 { short } else { size + 4 * (2 * len + 2) }
    }

    /// Returns the entries.
    pub fn view(&self) -> View<'_> {
        let (bytes, size, width) = (&self.0, self.0.len(), width(self.0.len()));
        let len = if size == 0 { 0 } else { read_fixed(bytes, size - width, width) };
        View { bytes, len, starts: size.saturating_sub(width * (2 * len + 2)), width }
    }

    /// Returns the entries for a search among the first `heads` bytes. It reads these ahead: the
    /// processor then waits for memory once, instead of at every step of the search.
    #[inline]
    pub fn view_for_search(&self, heads: usize) -> View<'_> {
        core::hint::black_box(self.touch(heads));
        self.view()
    }

    /// Reads a byte of each cache line of the first `bytes`, and of the last one.
    #[inline]
    pub fn touch(&self, bytes: usize) -> u8 {
        const CACHE_LINE: usize = 64;
        let lines = self.0[..bytes.min(self.0.len())].iter().step_by(CACHE_LINE);
        lines.fold(self.0.last().copied().unwrap_or_default(), |all, byte| all | byte)
    }

    /// Iterates over the entries.
    pub fn entries(&self) -> impl Iterator<Item = Entry<'_>> {
        let view = self.view();
        (0..).map_while(move |index| view.get(index))
    }

    /// Returns whether the only entry of the block [`is_large`].
    pub fn holds_large_entry(&self, max_size: usize) -> bool {
        self.len() == 1 && is_large(self.view().part(0..1).size(), max_size)
    }

    /// Returns the number of entries.
    pub fn len(&self) -> usize {
        self.view().len
    }

    /// Returns the size of the block in bytes.
    pub fn size(&self) -> usize {
        self.0.len()
    }
}

impl<'a> View<'a> {
    /// Returns the entries with some indices, as a part of another block.
    pub fn part(self, range: Range<usize>) -> Part<'a> {
        let regions = [Region::Heads, Region::Values];
        let content = regions.map(|region| &self.bytes[self.span(region, &range)]);
        Part::Old(self, range, content)
    }

    /// Returns the entries before an index, as a part of another block.
    pub fn part_before(self, end: usize) -> Part<'a> {
        self.part(0..end)
    }

    /// Returns the entries from an index on, as a part of another block.
    pub fn part_from(self, begin: usize) -> Part<'a> {
        self.part(begin..self.len)
    }

    /// Returns the entry with an index, if there is one.
    #[inline]
    pub fn get(&self, index: usize) -> Option<Entry<'a>> {
        if index >= self.len {
            return None;
        }
        let (position, attributes) = self.head(index);
        let value = &self.bytes[self.span(Region::Values, &(index..index + 1))];
        let Position { name, revision } = position;
        Some(Entry { name, revision, attributes, value, block: self.bytes })
    }

    /// Returns the position of the entry with an index.
    #[inline]
    pub fn position(&self, index: usize) -> Position<'a> {
        self.head(index).0
    }

    /// Returns the position of the last entry, if there is one.
    pub fn last(&self) -> Option<Position<'a>> {
        Some(self.position(self.len.checked_sub(1)?))
    }

    /// Returns the number of entries before a position.
    pub fn count_before(&self, position: Position<'_>) -> usize {
        // Many entries arrive in ascending order.
        if self.len == 0 || self.compare(self.len - 1, position).is_lt() {
            return self.len;
        }
        self.search(0..self.len - 1, position)
    }

    /// Returns the first of `indices` whose entry is not before a position, or `indices.end`.
    #[inline]
    pub fn search(&self, indices: Range<usize>, position: Position<'_>) -> usize {
        let is_before = |offset| self.compare(indices.start + offset, position).is_lt();
        indices.start + partition_point(indices.len(), is_before)
    }

    /// Returns the indices of the entries that a new entry replaces: that with the same position,
    /// or none between its neighbours.
    pub fn replaced_by(&self, position: Position<'_>) -> Range<usize> {
        let index = self.count_before(position);
        let is_same = index < self.len && self.compare(index, position).is_eq();
        index..index + usize::from(is_same)
    }

    /// Returns the index at which a split leaves halves of similar size. Neither is empty if there
    /// are several entries.
    pub fn middle(&self) -> usize {
        let size = |end| self.part_before(end).size() + 2 * self.width * end;
        let total = size(self.len);
        partition_point(self.len, |index| size(index) + size(index + 1) < total)
    }

    /// Returns the position and the attributes of an entry.
    #[inline(always)]
    fn head(&self, index: usize) -> (Position<'a>, &'a [u8]) {
        let mut rest = &self.bytes[self.span(Region::Heads, &(index..index + 1))];
        let name_len = take_number(&mut rest) as usize;
        let (name, mut rest) = rest.split_at(name_len);
        let revision = take_number(&mut rest);
        (Position { name, revision }, rest)
    }

    /// Compares the position of an entry with another. It reads the revision only if it must.
    #[inline(always)]
    fn compare(&self, index: usize, position: Position<'_>) -> Ordering {
        let mut rest = &self.bytes[self.start(index)..];
        let name_len = take_number(&mut rest) as usize;
        let (name, mut rest) = rest.split_at(name_len);
        match compare_names(name, position.name) {
            Ordering::Equal => position.revision.cmp(&take_number(&mut rest)),
            different => different,
        }
    }

    /// Returns where some entries lie in a region.
    #[inline(always)]
    fn span(&self, region: Region, range: &Range<usize>) -> Range<usize> {
        if range.is_empty() {
            return 0..0;
        }
        match region {
            Region::Heads => self.start(range.start)..self.start(range.end),
            Region::Values => {
                let (heads_end, first) = (self.start(self.len), self.len + 1);
                let begin = heads_end + self.start(first + range.start);
                match range.end == self.len {
                    true => begin..self.starts,
                    false => begin..heads_end + self.start(first + range.end),
                }
            }
        }
    }

    /// Appends the starts of some entries to a block in which the first of them starts at `begin`.
    fn copy_starts(
        &self,
        region: Region,
        range: &Range<usize>,
        begin: usize,
        width: usize,
        to: &mut Vec<u8>,
    ) {
        if range.is_empty() {
            return;
        }
        let first = match region {
            Region::Heads => 0,
            Region::Values => self.len + 1,
        };
        let range = first + range.start..first + range.end;
        let old_begin = self.start(range.start);
        if (self.width, width) != (2, 2) {
            return range.for_each(|index| {
                write_fixed(to, width, self.start(index) - old_begin + begin);
            });
        }
        // Almost all blocks are small, and every write comes here.
        let copied = to.len();
        to.extend_from_slice(&self.bytes[self.starts + 2 * range.start..][..2 * range.len()]);
        let shift = (begin as u16).wrapping_sub(old_begin as u16);
        if shift != 0 {
            for start in to[copied..].as_chunks_mut::<2>().0 {
                *start = u16::from_le_bytes(*start).wrapping_add(shift).to_le_bytes();
            }
        }
    }

    /// Returns the start or end with an index.
    #[inline(always)]
    fn start(&self, index: usize) -> usize {
        read_fixed(self.bytes, self.starts + self.width * index, self.width)
    }
}

/// Returns whether an entry of this size has a block of its own. Both halves of a full block with
/// smaller entries have room for another one.
pub fn is_large(size: usize, max_size: usize) -> bool {
    size >= max_size / 4
}

/// Compares two names, eight bytes at a time. For usual names, this is faster than a call of
/// `memcmp`.
#[inline(always)]
pub fn compare_names(mut one: &[u8], mut other: &[u8]) -> Ordering {
    while let Some((first, rest)) = one.split_first_chunk()
        && let Some((other_first, other_rest)) = other.split_first_chunk()
    {
        if first != other_first {
            return u64::from_be_bytes(*first).cmp(&u64::from_be_bytes(*other_first));
        }
        (one, other) = (rest, other_rest);
    }
    one.iter().cmp(other)
}

/// Returns the first index below `len` for which a condition no longer holds, or `len`.
#[inline]
fn partition_point(len: usize, holds: impl Fn(usize) -> bool) -> usize {
    let (mut low, mut high) = (0, len);
    while low < high {
        let middle = low.midpoint(high);
        match holds(middle) {
            true => low = middle + 1,
            false => high = middle,
        }
    }
    low
}

/// Returns the number of bytes of each start in a block of this size.
fn width(size: usize) -> usize {
    if size <= usize::from(u16::MAX) { 2 } else { 4 }
}

#[inline(always)]
fn write_fixed(bytes: &mut Vec<u8>, width: usize, number: usize) {
    match width {
        2 => bytes.extend_from_slice(&(number as u16).to_le_bytes()),
        _ => bytes.extend_from_slice(&(number as u32).to_le_bytes()),
    }
}

#[inline(always)]
fn read_fixed(bytes: &[u8], at: usize, width: usize) -> usize {
    const IN_BOUNDS: &str = "A block contains its starts.";
    match width {
        2 => u16::from_le_bytes(*bytes[at..].first_chunk().expect(IN_BOUNDS)).into(),
        _ => u32::from_le_bytes(*bytes[at..].first_chunk().expect(IN_BOUNDS)) as usize,
    }
}
