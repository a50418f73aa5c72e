//! The contents of a state, as plain lists. They say what a read must return, and what a split or a
//! merge must keep, without the code that does either.

use std::collections::BTreeSet;

use bytes::Bytes;
use spanner_keys::{Lock, Page, Read, Span, Timestamp};

use super::audit::{Verdict, require};
use super::disk::Drive;
use super::script::keys_in;
use crate::Range;
use crate::names::CommitId;
use crate::range::{Change, Version};
use crate::spans::Keys;

/// A state, and the versions of all its layers. Those of a key begin with the latest.
pub(super) struct Contents<'a> {
    pub(super) range: &'a Range,
    pub(super) versions: Vec<Version>,
}

/// One thing that a state knows about a key.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Fact {
    Version(Timestamp, Option<Bytes>),
    Clear(Timestamp),
    Fence(Timestamp),
    PreparedChange(CommitId, Option<Bytes>),
    PreparedClear(CommitId),
    PreparedFence(CommitId),
    /// A lock of a transaction that was prepared at this time.
    Lock(CommitId, Timestamp, Lock),
    Vote {
        commit: CommitId,
        spans: Vec<Span>,
        is_polling: bool,
    },
}

impl<'a> Contents<'a> {
    pub(super) fn of(range: &'a Range, drive: &Drive) -> Contents<'a> {
        Contents { range, versions: drive.versions(range) }
    }

    /// Checks a page of rows. Returns the time of the latest commit after the horizon that it
    /// reflects.
    pub(super) fn check_page(
        &self,
        read: &Read,
        at: Timestamp,
        page: &Page,
    ) -> Result<Timestamp, &'static str> {
        let head = &self.range.head;
        let passed = passed(read, page).ok_or("a page leaves a gap, or passes nothing")?;
        require(head.span.covers(&passed), "a page passes the keys of another range")?;
        let scan = if let Read::Scan(scan) = read { Some(scan) } else { None };
        let is_filtered = scan.is_some_and(|it| it.filter.is_some());
        let clears = head.clears.iter().filter(|it| it.at <= at && it.span.overlaps(&passed));
        let mut newest = clears.clone().map(|it| it.at).max().unwrap_or_default();
        let mut rows = Vec::new();
        for versions in self.versions.chunk_by(|one, next| one.key == next.key) {
            let Some(Version { key, at, value }) = versions.iter().find(|it| it.at <= at) else {
                continue;
            };
            if !passed.contains(key) || (is_filtered && key[key.len() - 1].is_multiple_of(2)) {
                continue;
            }
            newest = newest.max(*at);
            if let Some(value) = value
                && !clears.clone().any(|it| *at < it.at && it.span.contains(key))
            {
                rows.push((key.clone(), value.clone()));
            }
        }
        if scan.is_some_and(|it| it.is_reversed) {
            rows.reverse();
        }
        require(rows == page.rows, "a page has other rows than the state")?;
        require(scan.is_none_or(|it| rows.len() <= it.limit as usize), "a page is too long")?;
        Ok(if newest > head.horizon { newest } else { Timestamp(0) })
    }

    /// Returns whether a commit after a time has removed a key.
    pub(super) fn is_removed_after(&self, key: &Bytes, time: Timestamp) -> bool {
        self.versions.iter().any(|it| it.key == *key && it.value.is_none() && it.at > time)
    }

    /// Checks that the times in the head bound all versions, and that garbage awaits a collection.
    pub(super) fn check_times(&self) -> Verdict {
        let head = &self.range.head;
        let newest = self.versions.iter().map(|it| it.at).max().unwrap_or_default();
        require(newest <= head.closed, "a version is after the safe time")?;
        require(newest <= head.changed, "a version is after the last change")?;
        let is_collected = head.changed <= head.horizon
            && head.sweep.is_none()
            && self.range.versions.is_only_memtable();
        let has_garbage = self.versions.array_windows().any(|[one, next]| one.key == next.key);
        require(!is_collected || !has_garbage, "no collection will drop an old version")
    }

    /// Returns all that the state knows about single keys.
    pub(super) fn facts(&self, drive: &Drive) -> BTreeSet<(Bytes, Fact)> {
        let range = self.range;
        let mut facts = BTreeSet::new();
        let mut add_span = |span: &Span, fact: Fact| {
            facts.extend(keys_in(span).map(|key| (key.clone(), fact.clone())));
        };
        range.head.clears.iter().for_each(|it| add_span(&it.span, Fact::Clear(it.at)));
        range.head.fences.iter().for_each(|it| add_span(&it.span, Fact::Fence(it.at)));
        for (&commit, prepared) in &range.prepared {
            for piece in &prepared.pieces {
                piece.clears.iter().for_each(|it| add_span(it, Fact::PreparedClear(commit)));
                piece.fences.iter().for_each(|it| add_span(it, Fact::PreparedFence(commit)));
            }
            for (target, mode) in &prepared.locks {
                if let Some(span) = target.to_span().intersect(range.span()) {
                    add_span(&span, Fact::Lock(commit, prepared.at, *mode));
                }
            }
        }
        for &commit in range.prepared.keys() {
            for Change { key, value, .. } in drive.prepared_changes(range, commit) {
                facts.insert((key, Fact::PreparedChange(commit, value)));
            }
        }
        for (&commit, vote) in &range.votes {
            let fact =
                Fact::Vote { commit, spans: vote.spans.clone(), is_polling: vote.is_polling };
            facts.insert((vote.key.clone(), fact));
        }
        for Version { key, at, value } in self.versions.iter().cloned() {
            facts.insert((key, Fact::Version(at, value)));
        }
        facts
    }
}

/// Returns the keys that a page has passed, or `None` if they are not the first ones of its read.
pub(super) fn passed(read: &Read, page: &Page) -> Option<Span> {
    let Some(rest) = &page.rest else { return Some(read.span()) };
    let is_reversed = matches!(read, Read::Scan(scan) if scan.is_reversed);
    match read.span().without(rest) {
        [Some(before), None] if !is_reversed => Some(before),
        [None, Some(after)] if is_reversed => Some(after),
        _ => None,
    }
}
