//! The scan of changes, from which a continuous backup follows the whole map.
//!
//! It returns all that the commits between two times have written within a span. It is a read at
//! the later time, so it waits for the same prepared transactions, and any leader can continue it.
//! It fails with [`Refusal::TooOld`](crate::Refusal::TooOld) if a change may have been collected.
//! A call with such a scan has no other kind of read.

use alloc::vec::Vec;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::{Page, Read, Scan, Span, Timestamp};

/// The key with the number of the cluster's history, which the first follower chooses at random.
/// It is after all keys of a backup. A takeover empties its value, because it may lose commits.
pub const HISTORY_KEY: &[u8] = b"\xff\xff\xff\xffseries";

/// The beginning of a filter that is no program for [`Filters`](crate::Filters).
const FILTER: &[u8] = b"\xff\xffchanges";

/// The first bytes of the values of a page. A time follows, and then a value or the end of a span.
const PUT: u8 = 0;
const DELETE: u8 = 1;
const CLEAR: u8 = 2;
const CLEAR_TO_END: u8 = 3;
const PAUSE: u8 = 4;

/// The time with which a cursor has passed no version of its first key.
const NONE_PASSED: Timestamp = Timestamp(u64::MAX);

/// One write of a commit. Repositories store its encoding, so the variants keep their order.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Edit {
    /// Sets the value of a key.
    Put(Bytes, Bytes),
    /// Removes a key.
    Delete(Bytes),
    /// Removes the values that earlier commits have set within a span.
    Clear(Span),
}

/// An edit with the time of its commit.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Change {
    /// The time.
    pub at: Timestamp,
    /// The edit.
    pub edit: Edit,
}

/// The part of a scan of changes that is still to be read.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Cursor {
    span: Span,
    bounds: TimeBounds,
}

/// The versions that a scan of changes leaves out.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct TimeBounds {
    /// It leaves out those up to this time.
    pub since: Timestamp,
    /// Of its first key, it leaves out those from this time on, which earlier pages had.
    pub passed: Timestamp,
}

impl Cursor {
    /// Returns the start of the scan of the changes after a time.
    pub fn new(span: Span, since: Timestamp) -> Cursor {
        Cursor { span, bounds: TimeBounds { since, passed: NONE_PASSED } }
    }

    /// Returns the keys that are left.
    pub fn span(&self) -> &Span {
        &self.span
    }

    /// Keeps the keys before an inner one, and returns the cursor of the others.
    pub fn split_off(&mut self, key: Bytes) -> Cursor {
        let end = self.span.end.replace(key.clone());
        Cursor::new(Span { start: key, end }, self.bounds.since)
    }

    /// Returns the read of the next page. All pages need a view without locks, of the same time.
    pub fn read(&self) -> Read {
        let TimeBounds { since, passed } = self.bounds;
        let filter = [FILTER, &since.0.to_be_bytes(), &passed.0.to_be_bytes()].concat().into();
        let span = self.span.clone();
        Read::Scan(Scan { span, is_reversed: false, limit: u32::MAX, filter: Some(filter) })
    }

    /// Appends the changes of that page, and returns the cursor after it.
    ///
    /// # Errors
    /// Fails if the page is the result of another read.
    pub fn advance(
        &self,
        page: Page,
        changes: &mut Vec<Change>,
    ) -> Result<Option<Cursor>, &'static str> {
        const INVALID: &str = "a page of changes has an invalid row";
        let mut bounds = TimeBounds { since: self.bounds.since, passed: NONE_PASSED };
        for (key, row) in page.rows {
            let (tag, rest) = row.split_first().ok_or(INVALID)?;
            let (time, rest) = rest.split_first_chunk().ok_or(INVALID)?;
            let at = Timestamp(u64::from_be_bytes(*time));
            let edit = match *tag {
                PUT => Edit::Put(key, row.slice_ref(rest)),
                DELETE => Edit::Delete(key),
                CLEAR => Edit::Clear(Span { start: key, end: Some(row.slice_ref(rest)) }),
                CLEAR_TO_END => Edit::Clear(Span { start: key, end: None }),
                PAUSE => {
                    bounds.passed = at;
                    continue;
                }
                _ => return Err(INVALID),
            };
            changes.push(Change { at, edit });
        }
        Ok(page.rest.map(|span| Cursor { span, bounds }))
    }
}

impl TimeBounds {
    /// Returns the bounds of a read, if it is a scan of changes.
    pub fn of(read: &Read) -> Option<TimeBounds> {
        let Read::Scan(scan) = read else { return None };
        let (since, passed) = scan.filter.as_ref()?.strip_prefix(FILTER)?.split_first_chunk()?;
        Some(TimeBounds {
            since: Timestamp(u64::from_be_bytes(*since)),
            passed: Timestamp(u64::from_be_bytes(passed.try_into().ok()?)),
        })
    }
}

/// Returns the row of a version, which is a removal if it has no value.
pub fn version_row(key: Bytes, at: Timestamp, value: Option<&[u8]>) -> (Bytes, Bytes) {
    match value {
        Some(value) => row(key, PUT, at, value),
        None => row(key, DELETE, at, &[]),
    }
}

/// Returns the row of a clear.
pub fn clear_row(span: Span, at: Timestamp) -> (Bytes, Bytes) {
    match span.end {
        Some(end) => row(span.start, CLEAR, at, &end),
        None => row(span.start, CLEAR_TO_END, at, &[]),
    }
}

/// Returns the row which says that a page has passed only the versions of its last key from this
/// time on. The page's rest then begins with that key.
pub fn pause_row(at: Timestamp) -> (Bytes, Bytes) {
    row(Bytes::new(), PAUSE, at, &[])
}

fn row(key: Bytes, tag: u8, at: Timestamp, rest: &[u8]) -> (Bytes, Bytes) {
    (key, [&[tag][..], &at.0.to_be_bytes(), rest].concat().into())
}
