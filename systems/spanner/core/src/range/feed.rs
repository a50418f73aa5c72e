//! The scan of [`spanner_keys::feed`], which returns all versions between two times.

use alloc::vec::Vec;
use core::ops::ControlFlow;

use lsm::tree::{Missing, Reader};
use spanner_keys::changes::TimeBounds;
use spanner_keys::{Page, Read, Refusal, Timestamp, feed};

use super::reads::Scanning;
use super::versions::{Entry, position, revision_of, time_of};
use super::{Range, Seen, Target};
use crate::spans::{Keys, between};

impl Range {
    /// Returns the refusal of a scan of the feed, or of changes, that may miss collected versions.
    pub(crate) fn feed_refusal(&self, read: &Read) -> Option<(Refusal, Timestamp)> {
        let horizon = self.head.horizon;
        let is_too_old = match TimeBounds::of(read) {
            Some(bounds) => self.may_lack_changes(bounds.since),
            None => feed::since(read)? < horizon,
        };
        is_too_old.then_some((Refusal::TooOld(horizon), Timestamp(0)))
    }

    /// Reads a page with the versions after a time.
    pub(super) fn scan_feed<'a>(
        &'a self,
        Scanning { scan, mut span, at, budget, reader }: Scanning<'a, '_>,
        since: Timestamp,
    ) -> Result<Seen, Missing> {
        let mut rows = Vec::new();
        let mut newest = Timestamp(0);
        let mut keys = Vec::new();
        let within = (&*span.start, scan.span.end.as_deref());
        self.versions.visit_keys(within, revision_of(at), reader, |key, latest| {
            keys.push((key, latest.is_some_and(|it| time_of(it) > since)));
            match keys.len() < budget.versions() {
                true => ControlFlow::Continue(()),
                false => ControlFlow::Break(()),
            }
        })?;
        for (key, has_news) in keys {
            let values = if has_news { self.values(key, (since, at), reader)? } else { Vec::new() };
            for (place, entry) in values.iter().rev().enumerate() {
                let is_left_out = place > 0 && budget.is_spent();
                let value = if is_left_out { &[] } else { entry.value().unwrap_or_default() };
                rows.push((entry.share(entry.key()), feed::encode(time_of(entry), value)));
                if is_left_out {
                    break;
                }
                budget.spend(rows.last());
                newest = newest.max(time_of(entry));
            }
            budget.spend(None);
            if budget.is_spent() {
                span = between(&span.start, key);
                break;
            }
        }
        let [_, rest] = scan.span.without(&span);
        Ok(Seen { page: Page { rows, rest }, passed: Target::Span(span), newest })
    }

    /// Returns the versions of a key between two times that have values, the latest first.
    fn values<'a>(
        &'a self,
        key: &[u8],
        (since, at): (Timestamp, Timestamp),
        reader: &mut Reader<'a>,
    ) -> Result<Vec<Entry<'a>>, Missing> {
        let mut values = Vec::new();
        self.versions.visit_versions(position(key, at), None, reader, |entry| {
            if entry.key() != key || time_of(&entry) <= since {
                return ControlFlow::Break(());
            }
            if entry.value().is_some() {
                values.push(entry);
            }
            ControlFlow::Continue(())
        })?;
        Ok(values)
    }
}
