//! The scan of [`spanner_keys::changes`], which returns all writes between two times.
//!
//! It reads nothing of a range without a later write, and no file without a later version. It
//! passes all keys of the other layers, so its cost is that of the memtable and the newest files.

use core::ops::ControlFlow;

use bytes::Bytes;
use lsm::tree::Missing;
use spanner_keys::changes::{TimeBounds, clear_row, pause_row, version_row};
use spanner_keys::{Page, Span, Timestamp};

use super::reads::Scanning;
use super::versions::{Entry, position, revision_of, time_of};
use super::{Range, Seen, Target};
use crate::spans::{Keys, between};

/// The unchanged keys that count as one version of a budget. Passing one copies nothing.
const PASSED_PER_VERSION: usize = 4;

impl Range {
    /// Returns whether a change after a time may have been collected.
    pub(super) fn may_lack_changes(&self, since: Timestamp) -> bool {
        since < self.head.horizon.min(self.head.changed)
    }

    /// Reads a page of changes. It may end among the versions of a key.
    pub(super) fn scan_changes<'a>(
        &'a self,
        mut scanning: Scanning<'a, '_>,
        bounds: TimeBounds,
    ) -> Result<Seen, Missing> {
        let since = bounds.since;
        let mut seen = Seen {
            page: Page::default(),
            passed: Target::Span(scanning.span.clone()),
            newest: Timestamp(0),
        };
        let mut last = None;
        if self.head.changed > since {
            last = self.add_versions(&mut scanning, bounds, &mut seen)?;
        }
        let Scanning { scan, span: mut finished, at, .. } = scanning;
        if let Some(last) = last {
            finished = between(&finished.start, last.key());
            seen.passed = Target::Span(finished.clone());
            if time_of(&last) > since {
                finished.end = Some(Bytes::copy_from_slice(last.key()));
                seen.page.rows.push(pause_row(time_of(&last)));
            }
        }
        let clears = self.head.clears.iter().filter(|it| since < it.at && it.at <= at);
        let parts = clears.filter_map(|it| Some(clear_row(it.span.intersect(&finished)?, it.at)));
        seen.page.rows.extend(parts);
        let [_, rest] = scan.span.without(&Span { start: Bytes::new(), end: finished.end });
        seen.page.rest = rest;
        Ok(seen)
    }

    /// Adds versions to a page. Returns the last one that it has passed, if more may follow.
    fn add_versions<'a>(
        &'a self,
        Scanning { scan, span, at, budget, reader }: &mut Scanning<'a, '_>,
        TimeBounds { since, passed }: TimeBounds,
        seen: &mut Seen,
    ) -> Result<Option<Entry<'a>>, Missing> {
        let from = position(&span.start, Timestamp(passed.0.saturating_sub(1)));
        let end = scan.span.end.as_deref();
        let mut last = None;
        let mut unchanged = 0_usize;
        let result = self.versions.visit_after(revision_of(since), from, end, reader, |entry| {
            let time = time_of(&entry);
            if since < time && time <= *at {
                let row = version_row(entry.share(entry.key()), time, entry.value());
                budget.spend(Some(&row));
                seen.page.rows.push(row);
                seen.newest = seen.newest.max(time);
            } else {
                unchanged += 1;
                if unchanged.is_multiple_of(PASSED_PER_VERSION) {
                    budget.spend(None);
                }
            }
            last = Some(entry);
            if budget.is_spent() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        });
        match result {
            Err(missing) if last.is_none() => Err(missing),
            Ok(()) if !budget.is_spent() => Ok(None),
            _ => Ok(last),
        }
    }
}
