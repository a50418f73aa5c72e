//! One record of a page, and its encoding. No file and no message has this encoding.

use core::cmp::Ordering;

use bytes::Bytes;

use super::word::{Sink, Word, take_number};
use crate::markers::hash;

/// The order of a push is this, plus or minus its stamp shifted by these bits.
pub(crate) const MIDDLE: u64 = 1 << 63;
pub(crate) const STAMP_SHIFT: u32 = 10;

/// The tail of a position that a serial push has made.
const PUSHED_TAIL: Word<'static> = Word::Text(&1u64.to_be_bytes());

/// The first number of a position: it is the next one of the same push.
const SAME_PUSH: u64 = 0;
/// Its distance and its stamp follow.
const EXPLICIT: u64 = 1;
/// Its distance, its stamp and its tail follow.
const EXPLICIT_WITH_TAIL: u64 = 2;
/// It begins a push whose stamp is that far away, plus what the number exceeds this one by.
const NEW_PUSH: u64 = 3;

/// The usual size of a distance between two orders, in bytes.
const DISTANCE_BYTES: usize = 2;

/// What the records of a map store.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Layout {
    /// A tail. The order is its hash, and the value is empty.
    Members,
    /// A tail and a value. The order is the hash of the tail.
    Pairs,
    /// The same, but each value is a score.
    Scores,
    /// A position of a list with its stamp, and a value.
    Positions,
    /// The distance from the previous order, a tail and a value.
    Ordered,
}

/// The place of a record. Records are sorted by their orders, and then by their tails.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Key<'a> {
    /// The part that decides most comparisons.
    pub order: u64,
    /// The rest.
    pub tail: &'a [u8],
}

/// A record in its page.
#[derive(Clone, Copy, Debug)]
pub struct Record<'a> {
    pub(super) parts: Parts<'a>,
    pub(super) layout: Layout,
    pub(super) page: &'a Bytes,
}

/// The stored parts of a record. Equal records have equal parts.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(super) struct Parts<'a> {
    pub numbers: Numbers,
    pub tail: Word<'a>,
    pub value: Word<'a>,
}

/// The parts that are stored relative to the previous record. Each is 0 if its layout lacks it.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Numbers {
    order: u64,
    stamp: u64,
}

/// Iterates over the rest of a page.
#[derive(Clone)]
pub(super) struct Cursor<'a> {
    pub layout: Layout,
    pub rest: &'a [u8],
    pub previous: Numbers,
}

impl Layout {
    pub(super) fn is_hashed(self) -> bool {
        matches!(self, Layout::Members | Layout::Pairs | Layout::Scores)
    }
}

impl<'a> Key<'a> {
    /// Returns the key with these parts.
    pub fn new(order: u64, tail: &'a [u8]) -> Key<'a> {
        Key { order, tail }
    }
}

impl Record<'_> {
    /// Returns the order of its key.
    pub fn order(&self) -> u64 {
        self.parts.with_key(self.layout, |key| key.order)
    }

    /// Returns the tail of its key.
    pub fn tail(&self) -> Bytes {
        match self.parts.tail {
            PUSHED_TAIL => Bytes::from_static(&const { 1u64.to_be_bytes() }),
            tail => tail.to_bytes(self.page),
        }
    }

    /// Returns its value.
    pub fn value(&self) -> Bytes {
        match self.layout {
            Layout::Scores => Bytes::copy_from_slice(&self.parts.value.to_score()),
            _ => self.parts.value.to_bytes(self.page),
        }
    }

    /// Returns the number of the write that has set an element of a list, or 0.
    pub(super) fn stamp(&self) -> u64 {
        self.parts.numbers.stamp
    }
}

impl<'a> Parts<'a> {
    pub fn new(layout: Layout, key: Key<'a>, value: &'a [u8], stamp: u64) -> Parts<'a> {
        let numbers = match layout {
            Layout::Positions => Numbers { order: key.order, stamp },
            Layout::Ordered => Numbers { order: key.order, stamp: 0 },
            _ => Numbers::default(),
        };
        let value = match layout {
            Layout::Members => Word::EMPTY,
            Layout::Scores => Word::of_score(value),
            _ => Word::of(value),
        };
        Parts { numbers, tail: Word::of(key.tail), value }
    }

    pub fn with_key<T>(&self, layout: Layout, read: impl FnOnce(Key<'_>) -> T) -> T {
        self.tail.with_text(|tail| {
            let order = if layout.is_hashed() { hash(tail) } else { self.numbers.order };
            read(Key { order, tail })
        })
    }

    /// Returns whether it has the key of another record.
    #[inline]
    pub fn has_key_of(&self, other: &Parts<'_>) -> bool {
        self.numbers.order == other.numbers.order && self.tail.is(other.tail)
    }

    pub fn compare_tails(&self, other: &Parts<'_>) -> Ordering {
        self.tail.with_text(|own| other.tail.with_text(|other| own.cmp(other)))
    }

    /// Returns about its size in a page. It does not depend on its neighbours.
    pub fn weight(&self, layout: Layout) -> usize {
        let mut weight = if layout.is_hashed() { 0 } else { DISTANCE_BYTES };
        if layout != Layout::Positions || self.tail != PUSHED_TAIL {
            weight.put_word(self.tail);
        }
        if layout != Layout::Members {
            weight.put_word(self.value);
        }
        weight
    }

    /// Appends it to a page, given the numbers of the record before it.
    pub fn write(&self, layout: Layout, previous: Numbers, out: &mut impl Sink) {
        match layout {
            Layout::Positions => self.write_position(previous, out),
            Layout::Ordered => {
                out.put_number(self.numbers.order - previous.order);
                out.put_word(self.tail);
            }
            _ => out.put_word(self.tail),
        }
        if layout != Layout::Members {
            out.put_word(self.value);
        }
    }

    fn write_position(&self, previous: Numbers, out: &mut impl Sink) {
        let Numbers { order, stamp } = self.numbers;
        let distance = order - previous.order;
        let pushes = (order >> STAMP_SHIFT) - (previous.order >> STAMP_SHIFT);
        if self.tail != PUSHED_TAIL {
            [EXPLICIT_WITH_TAIL, distance, stamp].into_iter().for_each(|it| out.put_number(it));
            out.put_word(self.tail);
        } else if distance == 1 && stamp == previous.stamp {
            out.put_number(SAME_PUSH);
        } else if self.numbers == previous.after_pushes(pushes) {
            out.put_number(NEW_PUSH + pushes);
        } else {
            [EXPLICIT, distance, stamp].into_iter().for_each(|it| out.put_number(it));
        }
    }
}

impl Numbers {
    /// Returns the numbers of the first element of a push whose stamp is so far away.
    fn after_pushes(self, pushes: u64) -> Numbers {
        let order = ((self.order >> STAMP_SHIFT) + pushes) << STAMP_SHIFT;
        Numbers { order, stamp: order.abs_diff(MIDDLE) >> STAMP_SHIFT }
    }
}

impl<'a> Cursor<'a> {
    /// Reads a position into `previous`, and returns its tail.
    #[inline]
    fn take_position(&mut self) -> Word<'a> {
        let code = take_number(&mut self.rest);
        match code {
            SAME_PUSH => self.previous.order += 1,
            EXPLICIT | EXPLICIT_WITH_TAIL => {
                self.previous.order += take_number(&mut self.rest);
                self.previous.stamp = take_number(&mut self.rest);
            }
            _ => self.previous = self.previous.after_pushes(code - NEW_PUSH),
        }
        if code == EXPLICIT_WITH_TAIL { Word::take(&mut self.rest) } else { PUSHED_TAIL }
    }
}

impl<'a> Iterator for Cursor<'a> {
    type Item = Parts<'a>;

    #[inline(always)] // A search calls it for each record of a page.
    fn next(&mut self) -> Option<Parts<'a>> {
        if self.rest.is_empty() {
            return None;
        }
        let tail = match self.layout {
            Layout::Positions => self.take_position(),
            Layout::Ordered => {
                self.previous.order += take_number(&mut self.rest);
                Word::take(&mut self.rest)
            }
            _ => Word::take(&mut self.rest),
        };
        let value = match self.layout {
            Layout::Members => Word::EMPTY,
            _ => Word::take(&mut self.rest),
        };
        Some(Parts { numbers: self.previous, tail, value })
    }
}
