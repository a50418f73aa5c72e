//! The steps of a backup and of a restore, as a node runs them on the map. Each can be repeated.

use std::{fmt, io};

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use spanner_keys::changes::HISTORY_KEY;
use spanner_keys::{
    Lock, Page, Read, Refusal, Request, Response, Scan, Span, Timestamp, Transaction, View, Write,
};
use spanner_sql::{CATALOG_END, Map, RESTORE_KEY};

use super::format::Rows;

/// The key that holds the number of the running restore.
const RESTORE: Bytes = Bytes::from_static(RESTORE_KEY);

/// The key after it, which holds the number of the restore that has ended.
const RESTORED: Bytes = Bytes::from_static(b"\xff\xff\xff\xffrestored");

/// A restore removes this key, so that a continuous backup begins with a new base.
pub(super) const HISTORY: Bytes = Bytes::from_static(HISTORY_KEY);

/// The rows that one step of a backup asks for. The map returns fewer if they are large.
const PAGE_ROWS: u32 = 8192;

/// These steps use no schema, so no fence concerns them.
pub(super) const KNOWN: Timestamp = Timestamp(u64::MAX);

/// A step.
#[derive(Serialize, Deserialize)]
pub enum Step {
    /// Reads the first rows of a span: at this time, or else at the present one.
    Read(Option<Timestamp>, Span),
    /// Begins the restore with this number. It removes the rows of any earlier one, and ends it.
    Begin(u64),
    /// Writes rows of tables, which nobody sees yet.
    Load(u64, Rows),
    /// Writes the catalog, with which all tables appear at once.
    Publish(u64, Rows),
}

/// The time at which a step has read or committed, and what it has read.
pub type Outcome = Result<(Timestamp, Page), Failed>;

/// The reason why a step has failed.
#[derive(Serialize, Deserialize, Debug)]
pub enum Failed {
    /// A further attempt may succeed.
    ForNow(String),
    /// None will.
    ForGood(String),
}

impl Step {
    /// Runs the step. Those of a restore use the transaction.
    ///
    /// # Errors
    /// Fails if the map refuses a call, or if the cluster is not free for this restore.
    pub async fn run(self, map: &dyn Map, transaction: Transaction) -> Outcome {
        // `Begin` frees the rows of an earlier attempt, and `Publish` makes them removable.
        if matches!(self, Step::Load(..))
            && let Some(why) = map.lack_of_room()
        {
            return Err(Failed::ForGood(why));
        }
        let put = |rows: Rows| rows.into_iter().map(|(key, value)| Write::Put(key, value));
        let (owner, writes) = match self {
            Step::Read(at, span) => {
                let view = at.map_or(View::Strong, View::At);
                let (at, mut page) = read(map, view, scan(span, PAGE_ROWS)).await?;
                page.rows.retain(|(key, _)| *key < RESTORE);
                return Ok((at, page));
            }
            Step::Begin(number) => {
                let tables = Span { start: CATALOG_END.into(), end: Some(RESTORE) };
                let begun = Write::Put(RESTORE, encode(number));
                (None, vec![Write::Clear(tables), begun, Write::Delete(HISTORY)])
            }
            Step::Load(number, rows) => (Some(number), put(rows).collect()),
            Step::Publish(number, rows) => {
                // An earlier attempt may have committed without a response.
                let (at, page) = read(map, View::Strong, Read::Get(RESTORED)).await?;
                if page.rows == [(RESTORED, encode(number))] {
                    return Ok((at, Page::default()));
                }
                let ended = Write::Put(RESTORED, encode(number));
                let end = [
                    Write::Delete(RESTORE),
                    Write::Delete(HISTORY),
                    ended,
                    Write::Fence(Span::default()),
                ];
                (Some(number), put(rows).chain(end).collect())
            }
        };
        let committed = async {
            check(map, transaction, owner).await?;
            match map.call(Request::Commit { transaction, known: KNOWN, writes }).await? {
                Response::Committed(at) => Ok((at, Page::default())),
                _ => Err(unexpected()),
            }
        };
        committed.await.inspect_err(|_| map.abort(transaction.number))
    }
}

/// Checks, under locks, that the catalog is empty and that no other restore has begun.
async fn check(map: &dyn Map, transaction: Transaction, owner: Option<u64>) -> Result<(), Failed> {
    let view = View::Locked(transaction, Lock::Shared);
    let mut rest = Some(Span { start: Bytes::new(), end: Some(CATALOG_END.into()) });
    while let Some(span) = rest {
        let (_, page) = read(map, view, scan(span, 1)).await?;
        if !page.rows.is_empty() {
            return Err(Failed::ForGood("it has or had tables. Restore into a new cluster".into()));
        }
        rest = page.rest;
    }
    let (_, page) = read(map, view, Read::Get(RESTORE)).await?;
    match owner.is_none_or(|number| page.rows == [(RESTORE, encode(number))]) {
        true => Ok(()),
        false => Err(Failed::ForGood("another restore has begun there".into())),
    }
}

pub(super) async fn read(map: &dyn Map, view: View, read: Read) -> Outcome {
    match map.call(Request::Read { view, known: KNOWN, reads: vec![read] }).await? {
        Response::Read { at, mut pages } => {
            Ok((at.unwrap_or_default(), pages.pop().ok_or_else(unexpected)?))
        }
        _ => Err(unexpected()),
    }
}

fn scan(span: Span, limit: u32) -> Read {
    Read::Scan(Scan { span, is_reversed: false, limit, filter: None })
}

fn encode(number: u64) -> Bytes {
    Bytes::copy_from_slice(&number.to_be_bytes())
}

pub(super) fn unexpected() -> Failed {
    Failed::ForGood("the map has given a response to another kind of call".into())
}

impl fmt::Display for Failed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (Failed::ForNow(why) | Failed::ForGood(why)) = self;
        f.write_str(why)
    }
}

impl From<Failed> for io::Error {
    fn from(failed: Failed) -> io::Error {
        io::Error::other(failed.to_string())
    }
}

impl From<Refusal> for Failed {
    fn from(refusal: Refusal) -> Failed {
        match refusal {
            Refusal::Aborted(why) | Refusal::Unavailable(why) | Refusal::Unknown(why) => {
                Failed::ForNow(why)
            }
            Refusal::TooLarge(why) => Failed::ForGood(why),
            Refusal::TooOld(_) => Failed::ForGood(
                "the versions of the backup's time were collected: raise --version-retention"
                    .into(),
            ),
            Refusal::Fenced(_)
            | Refusal::Exists(_)
            | Refusal::Busy
            | Refusal::Deadlock
            | Refusal::Changed => unexpected(),
        }
    }
}
