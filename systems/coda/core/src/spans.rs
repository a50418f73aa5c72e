//! Maps from ranges of a piece to the places that have their bytes.

use alloc::vec::Vec;
use core::ops::Range;

use serde::{Deserialize, Serialize};

/// The number of spans from which a piece is rewritten. Small writes at random places add two each,
/// so each then costs a 128th of a piece: 32 KiB.
pub const MAX_SPANS: usize = 256;

/// A range that is stored in one place.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Span {
    pub start: u32,
    pub end: u32,
    /// The place of its first byte.
    pub offset: u64,
    /// The write that has made it, where that matters.
    pub write: u64,
}

/// Disjoint spans in ascending order, none of them empty. The gaps are holes.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Spans(Vec<Span>);

impl Span {
    pub fn new(range: Range<u32>, offset: u64, write: u64) -> Span {
        Span { start: range.start, end: range.end, offset, write }
    }

    pub fn range(&self) -> Range<u32> {
        self.start..self.end
    }

    pub fn size(&self) -> u32 {
        self.end - self.start
    }

    /// Returns the place after its last byte.
    pub fn end_offset(&self) -> u64 {
        self.offset + u64::from(self.size())
    }

    fn clip(&self, range: Range<u32>) -> Option<Span> {
        let start = self.start.max(range.start);
        let end = self.end.min(range.end);
        let offset = self.offset + u64::from(start - self.start);
        (start < end).then_some(Span { start, end, offset, write: self.write })
    }

    /// Returns the first position whose byte is stored at or after a place.
    fn position_of(&self, offset: u64) -> u32 {
        self.start + offset.saturating_sub(self.offset).min(self.size().into()) as u32
    }
}

impl Spans {
    pub fn iter(&self) -> impl Iterator<Item = Span> {
        self.0.iter().copied()
    }

    pub fn count(&self) -> usize {
        self.0.len()
    }

    /// Returns the size of all spans together.
    pub fn size(&self) -> u32 {
        self.iter().map(|span| span.size()).sum()
    }

    /// Returns the parts of spans that are in a range.
    pub fn within(&self, range: Range<u32>) -> impl Iterator<Item = Span> {
        let first = self.0.partition_point(|span| span.end <= range.start);
        self.0[first..].iter().map_while(move |span| span.clip(range.clone()))
    }

    /// Returns the parts of spans that are stored before a place.
    pub fn stored_before(&self, offset: u64) -> impl Iterator<Item = Span> {
        self.iter().filter_map(move |span| span.clip(span.start..span.position_of(offset)))
    }

    /// Returns the parts of spans that are stored from a place on.
    pub fn stored_from(&self, offset: u64) -> impl Iterator<Item = Span> {
        self.iter().filter_map(move |span| span.clip(span.position_of(offset)..span.end))
    }

    /// Turns a range into a hole.
    pub fn erase(&mut self, range: Range<u32>) {
        if self.within(range.clone()).next().is_some() {
            *self = self.within(0..range.start).chain(self.within(range.end..u32::MAX)).collect();
        }
    }

    /// Adds a span, in place of those in its range.
    pub fn insert(&mut self, span: Span) {
        let before = self.within(0..span.start).chain([span]);
        *self = before.chain(self.within(span.end..u32::MAX)).collect();
    }
}

impl FromIterator<Span> for Spans {
    /// Takes disjoint spans in any order, and joins those that continue each other.
    fn from_iter<I: IntoIterator<Item = Span>>(spans: I) -> Spans {
        let mut all = Vec::from_iter(spans.into_iter().filter(|span| span.start < span.end));
        all.sort_unstable_by_key(|span| span.start);
        all.dedup_by(|next, last| {
            assert!(last.end <= next.start, "Spans do not overlap.");
            let continues = last.end == next.start
                && last.end_offset() == next.offset
                && last.write == next.write;
            if continues {
                last.end = next.end;
            }
            continues
        });
        all.shrink_to_fit();
        Spans(all)
    }
}

/// Returns the ranges of some spans, without the borders between neighbours.
pub fn ranges(spans: impl Iterator<Item = Span>) -> Vec<Range<u32>> {
    let joined = Spans::from_iter(spans.map(|it| Span::new(it.range(), it.start.into(), 0)));
    joined.iter().map(|span| span.range()).collect()
}
