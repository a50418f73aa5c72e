//! Ranges of byte strings and of timestamps, and sets of rows.

use alloc::vec;
use alloc::vec::Vec;
use core::fmt::{self, Display};
use core::ops::Bound;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::row::Short;

/// Returns the smallest string after `key`. With it, every range can be half-open.
pub fn successor(key: &[u8]) -> Bytes {
    [key, &[0]].concat().into()
}

/// A half-open range of row keys, qualifiers or values. The default contains every string.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct ByteRange {
    /// The first string in the range.
    pub start: Bytes,
    /// The first string after the range, or none if the range has no end.
    pub end: Option<Bytes>,
}

impl ByteRange {
    /// Returns the range from `start` up to, and without, `end`.
    pub fn new(start: impl Into<Bytes>, end: impl Into<Bytes>) -> ByteRange {
        ByteRange { start: start.into(), end: Some(end.into()) }
    }

    /// Returns the range that contains only `key`.
    pub fn single(key: &[u8]) -> ByteRange {
        let end = successor(key);
        ByteRange { start: end.slice(..key.len()), end: Some(end) }
    }

    /// Returns the range of the strings that start with `prefix`.
    pub fn prefix(prefix: &[u8]) -> ByteRange {
        let last = prefix.iter().rposition(|byte| *byte != 0xff);
        let end = last.map(|last| [&prefix[..last], &[prefix[last] + 1]].concat().into());
        ByteRange { start: Bytes::copy_from_slice(prefix), end }
    }

    /// Returns the only string of the range, if it has exactly one. A Bloom filter can then help.
    pub fn single_key(&self) -> Option<&Bytes> {
        let (last, rest) = self.end.as_ref()?.split_last()?;
        (*last == 0 && *rest == *self.start).then_some(&self.start)
    }

    /// Returns whether the range contains `key`.
    pub fn contains(&self, key: &[u8]) -> bool {
        *self.start <= *key && self.ends_after(key)
    }

    /// Returns whether the range contains nothing.
    pub fn is_empty(&self) -> bool {
        !self.ends_after(&self.start)
    }

    /// Returns the strings that are in both ranges.
    pub fn intersection(&self, other: &ByteRange) -> ByteRange {
        let end = self.end.iter().chain(&other.end).min().cloned();
        ByteRange { start: (&self.start).max(&other.start).clone(), end }
    }

    /// Returns the bounds for `BTreeMap::range`. They are never inverted, so that does not panic.
    pub fn bounds(&self) -> (Bound<&[u8]>, Bound<&[u8]>) {
        let end = self.end.as_ref().map(|end| &**end.max(&self.start));
        (Bound::Included(&self.start), end.map_or(Bound::Unbounded, Bound::Excluded))
    }

    fn ends_after(&self, key: &[u8]) -> bool {
        self.end.as_deref().is_none_or(|end| key < end)
    }
}

impl Display for ByteRange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.single_key() {
            Some(key) => write!(f, "{}", Short(key)),
            None => {
                let end = self.end.as_deref().unwrap_or_default();
                write!(f, "{}..{}", Short(&self.start), Short(end))
            }
        }
    }
}

/// A set of row keys, as sorted ranges that do not overlap. None of them is empty.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct RowSet(Vec<ByteRange>);

impl RowSet {
    /// Returns the set of all keys.
    pub fn all() -> RowSet {
        RowSet(vec![ByteRange::default()])
    }

    /// Returns the ranges in ascending order.
    pub fn ranges(&self) -> &[ByteRange] {
        &self.0
    }

    /// Returns whether the set contains no key.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns whether the set contains `key`.
    pub fn contains(&self, key: &[u8]) -> bool {
        self.ending_after(key).first().is_some_and(|range| range.contains(key))
    }

    /// Returns the keys of the set that are in `within`, such as those of one tablet.
    pub fn intersection(&self, within: &ByteRange) -> RowSet {
        let parts = self.ending_after(&within.start).iter().map(|range| range.intersection(within));
        RowSet(parts.take_while(|part| !part.is_empty()).collect())
    }

    /// Removes the `count` ranges that a scan reads first, and returns them.
    pub fn take_first(&mut self, count: usize, is_reversed: bool) -> RowSet {
        let count = count.min(self.0.len());
        let start = if is_reversed { self.0.len() - count } else { 0 };
        RowSet(self.0.drain(start..start + count).collect())
    }

    fn ending_after(&self, key: &[u8]) -> &[ByteRange] {
        &self.0[self.0.partition_point(|range| !range.ends_after(key))..]
    }
}

impl From<ByteRange> for RowSet {
    fn from(range: ByteRange) -> RowSet {
        RowSet::from_iter([range])
    }
}

impl FromIterator<ByteRange> for RowSet {
    /// Returns the union of ranges in any order.
    fn from_iter<I: IntoIterator<Item = ByteRange>>(ranges: I) -> RowSet {
        union(ranges.into_iter().collect())
    }
}

fn union(mut ranges: Vec<ByteRange>) -> RowSet {
    ranges.retain(|range| !range.is_empty());
    ranges.sort_by(|a, b| a.start.cmp(&b.start));
    ranges.dedup_by(|next, last| {
        let overlaps = last.ends_after(&next.start);
        if overlaps {
            last.end = last.end.take().zip(next.end.take()).map(|(a, b)| a.max(b));
        }
        overlaps
    });
    let are_disjoint = ranges.is_sorted_by(|last, next| !last.ends_after(&next.start));
    assert!(are_disjoint, "A read visits each key once.");
    RowSet(ranges)
}

/// A half-open range of timestamps, in microseconds. The default contains every timestamp.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct TimeRange {
    /// The first timestamp in the range.
    pub start: i64,
    /// The first timestamp after the range, or none if the range has no end.
    pub end: Option<i64>,
}

impl TimeRange {
    /// Returns the range from `start` up to, and without, `end`.
    pub fn new(start: i64, end: i64) -> TimeRange {
        TimeRange { start, end: Some(end) }
    }

    /// Returns whether the range contains `timestamp`.
    pub fn contains(&self, timestamp: i64) -> bool {
        self.start <= timestamp && self.end.is_none_or(|end| timestamp < end)
    }
}
