//! The arithmetic of spans of keys.

use alloc::vec::Vec;
use core::fmt::{self, Display};

use bytes::Bytes;
use spanner_keys::Span;

/// The approximate bytes that a key or a span takes in a list, besides its own.
pub const ITEM_BYTES: usize = 48;

/// The operations on a span.
pub trait Keys {
    fn is_empty(&self) -> bool;
    /// Returns whether the span has keys after this one, or this one itself.
    fn ends_after(&self, key: &[u8]) -> bool;
    fn contains(&self, key: &[u8]) -> bool;
    /// Returns whether two spans that are not empty share a key.
    fn overlaps(&self, other: &Span) -> bool;
    fn covers(&self, other: &Span) -> bool;
    /// Returns the keys of both, if there are any.
    fn intersect(&self, other: &Span) -> Option<Span>;
    /// Extends the span so that it covers another.
    fn widen(&mut self, other: &Span);
    /// Returns the parts before and after another span.
    fn without(&self, other: &Span) -> [Option<Span>; 2];
    fn weight(&self) -> usize;
}

/// Prints the beginning of a key.
pub struct Key<'a>(pub &'a [u8]);

/// Prints a span.
pub struct Shown<'a>(pub &'a Span);

impl Keys for Span {
    fn is_empty(&self) -> bool {
        !self.ends_after(&self.start)
    }

    fn ends_after(&self, key: &[u8]) -> bool {
        self.end.as_deref().is_none_or(|end| key < end)
    }

    fn contains(&self, key: &[u8]) -> bool {
        *self.start <= *key && self.ends_after(key)
    }

    fn overlaps(&self, other: &Span) -> bool {
        self.ends_after(&other.start) && other.ends_after(&self.start)
    }

    fn covers(&self, other: &Span) -> bool {
        self.start <= other.start && !ends_before(self, other)
    }

    fn intersect(&self, other: &Span) -> Option<Span> {
        let end = if ends_before(self, other) { &self.end } else { &other.end };
        let start = (&self.start).max(&other.start);
        let has_keys = end.as_ref().is_none_or(|end| start < end);
        has_keys.then(|| Span { start: start.clone(), end: end.clone() })
    }

    fn widen(&mut self, other: &Span) {
        if other.start < self.start {
            self.start = other.start.clone();
        }
        if ends_before(self, other) {
            self.end.clone_from(&other.end);
        }
    }

    fn without(&self, other: &Span) -> [Option<Span>; 2] {
        let before = Span { start: Bytes::new(), end: Some(other.start.clone()) };
        let after = other.end.clone().map(|start| Span { start, end: None });
        [self.intersect(&before), after.and_then(|after| self.intersect(&after))]
    }

    fn weight(&self) -> usize {
        ITEM_BYTES + self.start.len() + self.end.as_ref().map_or(0, Bytes::len)
    }
}

/// Returns the span from one key up to and including another.
pub fn between(first: &Bytes, last: &[u8]) -> Span {
    Span { start: first.clone(), end: Some([last, &[0]].concat().into()) }
}

/// Extends a span, or begins one.
pub fn widen(hull: &mut Option<Span>, other: &Span) {
    match hull {
        Some(hull) => hull.widen(other),
        None => *hull = Some(other.clone()),
    }
}

/// Returns the parts of spans that are inside another.
pub fn clip(spans: &[Span], bounds: &Span) -> Vec<Span> {
    spans.iter().filter_map(|span| span.intersect(bounds)).collect()
}

fn ends_before(one: &Span, other: &Span) -> bool {
    one.end.as_ref().is_some_and(|end| other.ends_after(end))
}

impl Display for Key<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        const SHOWN: usize = 24;
        let more = if self.0.len() > SHOWN { "…" } else { "" };
        write!(f, "{}{more}", self.0[..self.0.len().min(SHOWN)].escape_ascii())
    }
}

impl Display for Shown<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "[{}..{})", Key(&self.0.start), Key(self.0.end.as_deref().unwrap_or_default()))
    }
}
