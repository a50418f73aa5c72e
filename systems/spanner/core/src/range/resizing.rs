//! Splits and merges of the state.

use alloc::sync::Arc;
use alloc::vec::Vec;

use bytes::Bytes;
use spanner_keys::{Span, Timestamp};

use super::versions::bounds_of;
use super::{Head, Mark, Prepared, Range, RangePart, Writes};
use crate::names::RangeId;
use crate::spans::{Keys, clip};

impl Range {
    /// Returns a key that divides the bytes about evenly, unless one key has most of them.
    pub(crate) fn middle(&self) -> Option<Bytes> {
        let (_, largest) = self.trees().max_by_key(|(_, tree)| tree.size())?;
        let middle = if self.prepared_bytes > largest.size() {
            let pieces = self.prepared.values().flat_map(|prepared| &prepared.pieces);
            let mut pieces =
                Vec::from_iter(pieces.map(|it| &it.changes).filter(|it| !it.is_empty()));
            pieces.sort_by_key(|changes| changes.ends());
            let changes = pieces.get(pieces.len() / 2)?.list();
            Some(Bytes::copy_from_slice(&changes[changes.len() / 2].key))
        } else {
            largest.middle()
        };
        middle.filter(|key| *key > self.head.span.start)
    }

    /// Keeps the keys before `key`, and returns the range with the others.
    pub(super) fn split_off(&mut self, key: &Bytes, id: RangeId, closed: Timestamp) -> Range {
        let span = &self.head.span;
        assert!(span.contains(key) && *key != span.start, "Both halves of a split have keys.");
        self.close(closed);
        self.head.generation += 1;
        let Span { start, end } = self.head.span.clone();
        let mut right = self.restricted(Span { start: key.clone(), end });
        let dropped_files = core::mem::take(&mut self.dropped_files);
        *self = Range { dropped_files, ..self.restricted(Span { start, end: Some(key.clone()) }) };
        self.head.next = Some(id);
        // The leader has stopped serving these keys, so its lease on them ends here.
        right.head.lease = right.head.closed;
        right
    }

    /// Adds the frozen range that begins at the end of this one. It has no prepared transactions.
    pub(super) fn absorb(&mut self, parts: &[RangePart]) {
        for part in parts {
            let RangePart::Head(other) = part else {
                self.take_part(part);
                continue;
            };
            let (head, other) = (&mut self.head, Head::clone(other));
            assert!(other.is_frozen, "Only a range that has ended is absorbed.");
            assert!(head.span.end == Some(other.span.start), "Only neighbours merge.");
            (head.span.end, head.next) = (other.span.end, other.next);
            head.generation = head.generation.max(other.generation) + 1;
            head.closed = head.closed.max(other.closed);
            head.horizon = head.horizon.max(other.horizon);
            head.changed = head.changed.max(other.changed);
            head.clears.extend(other.clears);
            head.fences.extend(other.fences);
            head.outcomes.add(other.outcomes);
        }
        self.restart_collection();
    }

    /// Returns the state of the keys in a span.
    fn restricted(&self, span: Span) -> Range {
        let marks = |marks: &[Mark]| {
            let clipped = |it: &Mark| Some(Mark { span: it.span.intersect(&span)?, at: it.at });
            marks.iter().filter_map(clipped).collect()
        };
        let (clears, fences) = (marks(&self.head.clears), marks(&self.head.fences));
        let mut range = Range {
            versions: self.versions.restricted(&bounds_of(&span)),
            head: Head { span: span.clone(), clears, fences, ..self.head.clone() },
            ..Range::default()
        };
        for (commit, prepared) in &self.prepared {
            let mut locks = prepared.locks.clone();
            locks.retain(|(target, _)| target.overlaps(&span));
            let vote = self.votes.get(commit).filter(|vote| span.contains(&vote.key));
            // Every write has a lock.
            if !locks.is_empty() || vote.is_some() {
                range.votes.extend(vote.map(|vote| (*commit, vote.clone())));
                let pieces = prepared.pieces.iter().map(|it| restricted(it, &span)).collect();
                let anchor = prepared.anchor.clone();
                range.add_prepared(*commit, Prepared { locks, pieces, anchor, ..*prepared });
                range
                    .staged
                    .extend(self.staged.get(commit).map(|it| (*commit, it.restricted(&span))));
            }
        }
        range
    }
}

fn restricted(writes: &Arc<Writes>, span: &Span) -> Arc<Writes> {
    if writes.changes.lies_within(span) && writes.clears.is_empty() && writes.fences.is_empty() {
        return writes.clone();
    }
    let changes = writes.changes.restricted(span);
    Arc::new(Writes {
        changes,
        clears: clip(&writes.clears, span),
        fences: clip(&writes.fences, span),
    })
}
