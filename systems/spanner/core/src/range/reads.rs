//! Reads of the state at a time. The caller makes sure that no write up to that time is missing.
//!
//! A read may lack a block of a file. A scan then ends its page early if it has passed a key.

use alloc::vec::Vec;
use core::fmt::{self, Debug};
use core::hash::{Hash, Hasher};
use core::ops::ControlFlow;

use bytes::Bytes;
use lsm::tree::{Missing, Reader};
use spanner_keys::changes::TimeBounds;
use spanner_keys::{
    Filters, Page, Read, Reducer, Refusal, Scan, Span, Timestamp, feed, marks_replacement,
};

use super::versions::{Entry, LATEST, bounds_of, is_cleared, position, revision_of, time_of};
use super::{Range, Target};
use crate::settings::Settings;
use crate::spans::{Keys, between};

/// The limit of rows from which a scan is long. So many short rows fill about one block.
const LONG_SCAN: u32 = 64;

/// The scan with the program's language of filters. It is a function, so that the node is not
/// generic and is compiled once. All scanners of a run are the same.
#[derive(Clone, Copy)]
pub struct Scanner(for<'a> fn(&'a Range, Scanning<'a, '_>) -> Result<Seen, Missing>);

/// A key, and its latest version up to some time.
type KeyAt<'a> = (&'a [u8], Option<Entry<'a>>);

/// One page of a scan.
pub(super) struct Scanning<'a, 'b> {
    pub scan: &'a Scan,
    /// The part of the scan that lies in the range.
    pub span: Span,
    pub at: Timestamp,
    pub budget: &'b mut Budget,
    pub reader: &'b mut Reader<'a>,
}

/// What the reads of one request may still return and pass.
pub struct Budget {
    bytes: usize,
    versions: usize,
    /// The bytes that a long scan fetches after a block that it lacks.
    read_ahead: u64,
}

/// The result of one read.
pub struct Seen {
    pub page: Page,
    /// The keys on which the page depends.
    pub passed: Target,
    /// The latest commit that it reflects.
    pub newest: Timestamp,
}

impl Scanner {
    pub fn new<F: Filters>() -> Scanner {
        Scanner(|range, mut scanning| {
            let scan = scanning.scan;
            let program = scan.filter.as_deref();
            if !scan.is_reversed
                && let Some(mut reducer) = program.and_then(F::reducer)
            {
                let mut seen =
                    range.scan_forwards(&mut scanning, |_, value| reducer.keeps(value))?;
                if let Some(summary) = reducer.finish() {
                    let row = (Bytes::new(), summary);
                    scanning.budget.spend(Some(&row));
                    seen.page.rows.push(row);
                }
                return Ok(seen);
            }
            let mut filter = program.map(F::compile);
            let keeps = |entry: &Entry<'_>, value: &[u8]| match &mut filter {
                Some(passes) => passes(&entry.share(entry.key()), &entry.share(value)),
                None => true,
            };
            match scan.is_reversed {
                true => range.scan_backwards(&mut scanning, keeps),
                false => range.scan_forwards(&mut scanning, keeps),
            }
        })
    }
}

impl Budget {
    pub fn new(settings: &Settings) -> Budget {
        Budget {
            bytes: settings.groups.part_bytes.max(1),
            versions: settings.scan_versions.max(1),
            read_ahead: (settings.batches.blocks_ahead * settings.block_bytes) as u64,
        }
    }

    #[inline]
    pub fn is_spent(&self) -> bool {
        self.bytes == 0 || self.versions == 0
    }

    pub(super) fn versions(&self) -> usize {
        self.versions
    }

    #[inline]
    pub(super) fn spend(&mut self, row: Option<&(Bytes, Bytes)>) {
        self.versions = self.versions.saturating_sub(1);
        self.bytes =
            self.bytes.saturating_sub(row.map_or(0, |(key, value)| key.len() + value.len()));
    }
}

impl Range {
    /// Reads a key, or a page of a scan. Returns `None` if the read begins in another range.
    pub(crate) fn read<'a>(
        &'a self,
        read: &'a Read,
        (at, scanner): (Timestamp, Scanner),
        budget: &mut Budget,
        reader: &mut Reader<'a>,
    ) -> Result<Option<Seen>, Missing> {
        let mut seen = match read {
            Read::Get(key) if self.head.span.contains(key) => {
                let entry = self.versions.get(position(key, at), reader)?;
                let value = entry.and_then(|it| Some(it.share(self.visible_value(&it, at)?)));
                let rows = Vec::from_iter(value.map(|value| (key.clone(), value)));
                budget.spend(rows.first());
                // The collection may have dropped a removal up to the horizon.
                let newest = entry.as_ref().map_or(self.head.horizon, time_of);
                Seen { page: Page { rows, rest: None }, passed: Target::Key(key.clone()), newest }
            }
            Read::Get(_) => return Ok(None),
            Read::Scan(scan) => {
                let Some(span) = scan.span.intersect(&self.head.span) else { return Ok(None) };
                let is_first = match scan.is_reversed {
                    true => span.end == scan.span.end,
                    false => span.start == scan.span.start,
                };
                let is_long = scan.limit >= LONG_SCAN || scan.filter.is_some();
                reader.read_ahead = if is_long { budget.read_ahead } else { 0 };
                let scanning = Scanning { scan, span, at, budget, reader };
                match feed::since(read) {
                    _ if !is_first => return Ok(None),
                    Some(since) => self.scan_feed(scanning, since)?,
                    None if let Some(bounds) = TimeBounds::of(read) => {
                        self.scan_changes(scanning, bounds)?
                    }
                    None if scan.limit == 0 && !scan.is_reversed => {
                        let [_, rest] = scan.span.without(&scanning.span);
                        let page = Page { rows: Vec::new(), rest };
                        Seen { page, passed: Target::Span(scanning.span), newest: Timestamp(0) }
                    }
                    None => (scanner.0)(self, scanning)?,
                }
            }
        };
        let clears =
            self.head.clears.iter().filter(|it| it.at <= at && seen.passed.overlaps(&it.span));
        seen.newest = clears.map(|clear| clear.at).fold(seen.newest, Ord::max);
        Ok(Some(seen))
    }

    /// Returns the time of a key's latest version if it has a value.
    pub(crate) fn written_at<'a>(
        &'a self,
        key: &[u8],
        reader: &mut Reader<'a>,
    ) -> Result<Option<Timestamp>, Missing> {
        let latest = Timestamp(u64::MAX);
        let entry = self.versions.get(position(key, latest), reader)?;
        Ok(entry.filter(|it| self.visible_value(it, latest).is_some()).as_ref().map(time_of))
    }

    /// Returns whether a row has been [replaced](spanner_keys::View::Lasting) after a time.
    pub(crate) fn is_replaced<'a>(
        &'a self,
        row: &[u8],
        since: Timestamp,
        reader: &mut Reader<'a>,
    ) -> Result<bool, Missing> {
        let mut is_replaced = false;
        self.versions.visit_after(
            revision_of(since),
            position(row, LATEST),
            None,
            reader,
            |it| {
                if !marks_replacement(it.key(), row) {
                    return ControlFlow::Break(());
                }
                is_replaced |= it.value().is_none() && time_of(&it) > since;
                ControlFlow::Continue(())
            },
        )?;
        Ok(is_replaced)
    }

    /// Returns whether it has any version from one key to another, even a removal.
    pub(crate) fn has_versions<'a>(
        &'a self,
        [first, last]: [&[u8]; 2],
        reader: &mut Reader<'a>,
    ) -> Result<bool, Missing> {
        let mut is_found = false;
        self.versions.visit_versions(
            position(first, Timestamp(u64::MAX)),
            None,
            reader,
            |next| {
                is_found = next.key() <= last;
                ControlFlow::Break(())
            },
        )?;
        Ok(is_found)
    }

    /// Returns the latest fence after `known` and up to `at` whose span passes a test.
    pub(crate) fn fence(
        &self,
        known: Timestamp,
        at: Timestamp,
        is_touched: impl Fn(&Span) -> bool,
    ) -> Option<Timestamp> {
        let unknown = self.head.fences.iter().filter(|it| known < it.at && it.at <= at);
        unknown.filter(|fence| is_touched(&fence.span)).map(|fence| fence.at).max()
    }

    /// Returns why a read must be refused, and the time of the commit that this reveals.
    pub(crate) fn refusal(
        &self,
        passed: &Target,
        known: Timestamp,
        at: Timestamp,
    ) -> Option<(Refusal, Timestamp)> {
        if at < self.head.horizon {
            return Some((Refusal::TooOld(self.head.horizon), Timestamp(0)));
        }
        self.fence(known, at, |span| passed.overlaps(span)).map(|at| (Refusal::Fenced(at), at))
    }

    /// Returns whether any replica with this state may serve a read at a time (§4.1.3).
    pub(crate) fn is_safe(&self, at: Timestamp) -> bool {
        at <= self.head.closed && self.prepared.values().all(|prepared| at < prepared.at)
    }

    /// Returns the value of a version, unless it is a removal or is cleared at a time.
    #[inline]
    pub(super) fn visible_value<'a>(&self, entry: &Entry<'a>, at: Timestamp) -> Option<&'a [u8]> {
        let value = entry.value()?;
        if is_cleared(entry, &self.head.clears, at) { None } else { Some(value) }
    }

    fn scan_forwards<'a>(
        &'a self,
        Scanning { scan, span, at, budget, reader }: &mut Scanning<'a, '_>,
        mut keeps: impl FnMut(&Entry<'_>, &[u8]) -> bool,
    ) -> Result<Seen, Missing> {
        let scan: &'a Scan = scan;
        let mut rows = Vec::new();
        let mut newest = Timestamp(0);
        let mut last = None;
        let mut is_full = false;
        // A range has only its own keys, so a scan up to its end compares none.
        let end = if span.end == self.head.span.end { None } else { scan.span.end.as_deref() };
        let limit = scan.limit.max(1) as usize;
        let keys = (&*span.start, end);
        let result = self.versions.visit_keys(
            keys,
            revision_of(*at),
            reader,
            #[inline(always)]
            |key, entry| {
                if let Some(entry) = entry {
                    newest = newest.max(time_of(entry));
                    if let Some(value) = self.visible_value(entry, *at)
                        && keeps(entry, value)
                    {
                        budget.bytes = budget.bytes.saturating_sub(key.len() + value.len());
                        rows.push((entry.share(entry.key()), entry.share(value)));
                    }
                }
                budget.spend(None);
                last = Some(key);
                is_full = rows.len() >= limit || budget.is_spent();
                if is_full { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
            },
        );
        let passed = match (result, last) {
            (Err(missing), None) => return Err(missing),
            (result, Some(last)) if is_full || result.is_err() => between(&span.start, last),
            _ => span.clone(),
        };
        let [_, rest] = scan.span.without(&passed);
        Ok(Seen { page: Page { rows, rest }, passed: Target::Span(passed), newest })
    }

    fn scan_backwards<'a>(
        &'a self,
        Scanning { scan, span, at, budget, reader }: &mut Scanning<'a, '_>,
        mut keeps: impl FnMut(&Entry<'_>, &[u8]) -> bool,
    ) -> Result<Seen, Missing> {
        let scan: &'a Scan = scan;
        let limit = scan.limit.max(1) as usize;
        let needed = if scan.filter.is_some() { usize::MAX } else { limit.saturating_mul(8) };
        let mut rows = Vec::new();
        let mut newest = Timestamp(0);
        // The last key that it has passed.
        let mut first: Option<&[u8]> = None;
        let mut passed = span.clone();
        reader.read_ahead = 0;
        'steps: loop {
            let end = first.or(scan.span.end.as_deref());
            let keys = match self.tail(&span.start, end, budget.versions.min(needed), *at, reader) {
                Ok(keys) if keys.is_empty() => {
                    first = None;
                    break;
                }
                Ok(keys) => keys,
                Err(missing) if first.is_none() => return Err(missing),
                Err(_) => break,
            };
            for (key, entry) in keys.into_iter().rev() {
                let mut row = None;
                if let Some(entry) = &entry {
                    newest = newest.max(time_of(entry));
                    let value = self.visible_value(entry, *at).filter(|value| keeps(entry, value));
                    row = value.map(|value| (entry.share(entry.key()), entry.share(value)));
                }
                budget.spend(row.as_ref());
                rows.extend(row);
                first = Some(key);
                if rows.len() >= limit || budget.is_spent() {
                    break 'steps;
                }
            }
        }
        if let Some(first) = first {
            passed.start = Bytes::copy_from_slice(first);
        }
        let [rest, _] = scan.span.without(&passed);
        Ok(Seen { page: Page { rows, rest }, passed: Target::Span(passed), newest })
    }

    /// Returns the last keys between two, with about `count` versions, each with its latest version
    /// up to a time. It returns none only if there is none.
    fn tail<'a>(
        &'a self,
        start: &Bytes,
        end: Option<&'a [u8]>,
        count: usize,
        at: Timestamp,
        reader: &mut Reader<'a>,
    ) -> Result<Vec<KeyAt<'a>>, Missing> {
        let rest = Span { start: start.clone(), end: end.map(Bytes::copy_from_slice) };
        let mut keys = Vec::new();
        if let Some(tail) = self.versions.tail_of(&bounds_of(&rest), count, reader)? {
            self.versions.visit_keys((tail, end), revision_of(at), reader, |key, entry| {
                keys.push((key, entry.copied()));
                ControlFlow::Continue(())
            })?;
        }
        Ok(keys)
    }
}

impl PartialEq for Scanner {
    fn eq(&self, _: &Scanner) -> bool {
        true
    }
}

impl Eq for Scanner {}

impl Hash for Scanner {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

impl Debug for Scanner {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Scanner")
    }
}
