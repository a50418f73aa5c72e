//! The reads of SKIP LOCKED in a serializable transaction.
//!
//! Such a query scans a snapshot, and locks only the rows that it returns. Its client may conclude
//! that there are no others, or none before those, and act on that. So the commit repeats the scans
//! with locks, around the rows that were returned or skipped, and fails if a result differs. A scan
//! that has stopped early counts only up to its last such row, so the workers of a queue conflict
//! neither with each other nor with the producers at its end.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::sync::atomic::Ordering::Relaxed;

use bytes::Bytes;
use spanner_keys::{Page, Read, Scan, Span, Timestamp};
use spanner_values::Result;

use super::cursor::{oid_of, prefix_span};
use super::errors::concurrent_update;
use super::locks::removal_lock;
use super::read_log::{ReadLog, passed_keys};
use super::runs::Found;
use super::transaction::{Mode, Transaction};
use crate::INDEX_PREFIX_BYTES;
use crate::catalog::{FIRST_OID, index_prefix};

/// The most bytes of keys that a transaction keeps: some 60,000 short ones. Further rows only make
/// the check stricter.
const MAX_KEY_BYTES: usize = 1 << 20;

/// The scans that have no locks yet.
#[derive(Default)]
pub(super) struct SkippingReads {
    /// Its time is that of the first scan.
    log: ReadLog,
    /// The keys of the rows that were returned or skipped.
    candidates: BTreeSet<Bytes>,
    key_bytes: usize,
    /// The tables that were scanned.
    tables: BTreeSet<u32>,
    /// Whether a query has run out of rows.
    pub is_exhausted: bool,
    /// Whether a result may depend on what a scan has read after its last candidate.
    needs_whole_scans: bool,
    /// Whether the transaction has since read other rows of those tables. They may be newer.
    has_other_reads: bool,
    /// Whether the session's last check has failed, so that each scan is locked at once.
    is_retry: bool,
}

impl SkippingReads {
    pub fn add(&mut self, reads: &[Read], pages: &[Page], time: Timestamp, limit: usize) {
        self.log.unlocked_at.get_or_insert(time);
        self.log.add(reads, pages, limit);
    }

    pub fn note_locked_reads(&mut self, reads: &[Read]) {
        let is_other = |read: &Read| match read {
            Read::Get(key) => self.has_scanned(key) && self.is_other_row(key),
            Read::Scan(scan) => self.has_scanned(&scan.span.start),
        };
        self.has_other_reads |= !self.log.is_empty() && reads.iter().any(is_other);
    }

    /// Returns whether a key belongs to a scanned table.
    fn has_scanned(&self, key: &[u8]) -> bool {
        self.tables.contains(&oid_of(key))
    }

    fn is_other_row(&self, key: &Bytes) -> bool {
        let table = oid_of(key);
        // The key lock of a row follows its key.
        let candidate = self.candidates.range::<Bytes, _>(..=key).next_back();
        table >= FIRST_OID
            && key.starts_with(&index_prefix(table, 0))
            && !candidate.is_some_and(|it| key.starts_with(it))
    }

    /// Returns whether an entry of a page is a candidate, or the index entry of one.
    fn is_candidate(&self, (key, value): &(Bytes, Bytes)) -> bool {
        self.candidates.contains(key) || self.candidates.contains(value)
    }

    /// Returns the first and the last candidate of each index, if the scans end at those.
    fn candidate_ranges(&self) -> BTreeMap<&[u8], RangeInclusive<&Bytes>> {
        let mut ranges = BTreeMap::new();
        let is_complete = self.log.spans.is_empty() && self.key_bytes < MAX_KEY_BYTES;
        if self.is_exhausted || self.needs_whole_scans || !is_complete {
            return ranges;
        }
        let entries = self.log.pages.iter().flat_map(|page| &page.rows);
        for (key, _) in entries.filter(|entry| self.is_candidate(entry)) {
            let range = ranges.entry(index_of(key)).or_insert(key..=key);
            *range = key.min(*range.start())..=key.max(*range.end());
        }
        ranges
    }

    /// Returns the reads on which the results depend, without the candidates, their lock keys and
    /// their index entries.
    fn other_reads(&self) -> ReadLog {
        let ranges = self.candidate_ranges();
        let mut others = ReadLog { spans: self.log.spans.clone(), ..ReadLog::default() };
        // The rows of the index entries that a scan has read ahead.
        let mut unused_rows = BTreeSet::new();
        for (read, page) in self.log.reads.iter().zip(&self.log.pages) {
            let mut span = passed_keys(read, page);
            let mut filter = None;
            match read {
                Read::Get(key) if unused_rows.remove(key) => continue,
                Read::Get(_) => {}
                Read::Scan(scan) => {
                    filter.clone_from(&scan.filter);
                    if let Some(range) = ranges.get(index_of(&span.start)) {
                        span = until_last_candidate(span, scan.is_reversed, range);
                    }
                }
            }
            let (mut used, unused): (Vec<_>, Vec<_>) = page.rows.iter().partition(|(key, _)| {
                span.start <= *key && span.end.as_ref().is_none_or(|end| key < end)
            });
            unused_rows.extend(unused.into_iter().map(|(_, row_key)| row_key));
            used.sort();
            let mut add = |span: Span, rows: Vec<_>| {
                if span.end.as_ref().is_none_or(|end| span.start < *end) {
                    let limit = rows.len() as u32 + 1;
                    let scan = Scan { span, is_reversed: false, limit, filter: filter.clone() };
                    others.add(&[Read::Scan(scan)], &[Page { rows, rest: None }], usize::MAX);
                }
            };
            let Span { mut start, end } = span;
            let mut rows = Vec::new();
            for entry @ (key, _) in used {
                if self.is_candidate(entry) {
                    add(Span { start, end: Some(key.clone()) }, std::mem::take(&mut rows));
                    start = [&removal_lock(key)[..], &[0]].concat().into();
                } else {
                    rows.push(entry.clone());
                }
            }
            add(Span { start, end }, rows);
        }
        others
    }
}

impl Transaction {
    /// Notes that SKIP LOCKED reads a table. It `is_streamed` if it gets the rows of one index, in
    /// the order of their scan.
    pub fn note_skipping_scan(&mut self, table: u32, is_streamed: bool) {
        // The transaction's own rows can be candidates, and are not in the log.
        let has_own_rows = self.buffer.may_have_writes_in(&prefix_span(&table.to_be_bytes()));
        self.skipping.needs_whole_scans |= !is_streamed || has_own_rows;
        self.skipping.tables.insert(table);
    }

    /// Notes the keys of rows that SKIP LOCKED returns or skips.
    pub fn note_candidates(&mut self, keys: &[Bytes]) {
        if self.mode == Mode::Locking && self.skipping.key_bytes < MAX_KEY_BYTES {
            self.skipping.key_bytes += keys.iter().map(Bytes::len).sum::<usize>();
            self.skipping.candidates.extend(keys.iter().cloned());
        }
    }

    /// Notes that SKIP LOCKED returns rows, or has run out of them. After a failed check, the
    /// session locks its next scans at once, because its commit could lose the race forever.
    pub async fn end_candidates(&mut self, is_exhausted: bool) -> Result<()> {
        if self.mode != Mode::Locking {
            return Ok(());
        }
        self.skipping.is_exhausted |= is_exhausted;
        self.skipping.is_retry |= self.signal.has_missed_row.swap(false, Relaxed);
        if self.skipping.is_retry || is_exhausted && self.locks_until.is_some() {
            Box::pin(self.lock_skipping_reads()).await?;
        }
        Ok(())
    }

    /// Returns whether it may depend on the absence of rows that SKIP LOCKED has not found.
    pub(super) fn relies_on_skipping_reads(&self) -> bool {
        if self.skipping.log.is_empty() {
            return false;
        }
        let none = Found::default();
        let mut writes = self.buffer.writes_in(&Span::default(), &none);
        self.skipping.has_other_reads || self.buffer.has_runs() || writes.next().is_some()
    }

    /// Locks the scans of SKIP LOCKED. Fails if a row that was no candidate has changed.
    pub(super) async fn lock_skipping_reads(&mut self) -> Result<()> {
        let Some(time) = self.skipping.log.unlocked_at else { return Ok(()) };
        let others = self.skipping.other_reads();
        if self.skipping.is_exhausted {
            // Otherwise a query may still use the rows that it has read ahead.
            self.skipping.log = ReadLog::default();
        }
        let outcome = Box::pin(self.repeat_with_locks(others, time)).await;
        if outcome != Ok(true) {
            // The log may be gone, so no savepoint may save the transaction.
            self.give_up();
        }
        if outcome == Ok(false) {
            self.signal.has_missed_row.store(true, Relaxed);
        }
        if outcome? { Ok(()) } else { Err(concurrent_update()) }
    }
}

/// Returns the part of a scan's span up to the last candidate that it meets.
fn until_last_candidate(span: Span, is_reversed: bool, range: &RangeInclusive<&Bytes>) -> Span {
    if is_reversed {
        return Span { start: span.start.max(Bytes::clone(range.start())), end: span.end };
    }
    let last = Bytes::clone(range.end());
    Span { start: span.start, end: Some(span.end.map_or(last.clone(), |end| end.min(last))) }
}

fn index_of(key: &[u8]) -> &[u8] {
    &key[..key.len().min(INDEX_PREFIX_BYTES)]
}
