//! The calls of a continuous backup, and of a restore under another name. A node runs them on the
//! map, and each can be repeated.
//!
//! Each base and each poll ends at a *landmark*: a commit of its own, to a key that no backup has.
//! A cluster whose nodes have all returned to older directories keeps its history, but lacks the
//! last landmark.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use spanner_keys::changes::{Change, Cursor};
use spanner_keys::{
    Lock, Page, Read, Refusal, Request, Response, Span, Timestamp, Transaction, View, Write,
};
use spanner_sql::{Database, Error, Import, ImportPlace, Map, code};

use super::format::Rows;
use super::steps::{Failed, HISTORY, KNOWN, Step, read, unexpected};

const LANDMARK: Bytes = Bytes::from_static(b"\xff\xff\xff\xffseries end");

/// The ranges that are read at the same time. Each first renews its lease, and returns 256 KiB.
const PARALLEL_PAGES: usize = 16;

/// A call returns after this many rounds of pages, or once it has this many bytes.
const MAX_ROUNDS: usize = 16;
const ENOUGH_BYTES: usize = 1 << 20;

/// A call. A history is the number in [`HISTORY`], which the cluster must still have.
#[derive(Serialize, Deserialize)]
pub enum Call {
    /// Returns [`Reply::Present`]. A cluster without a history gets one.
    Present,
    /// Returns [`Reply::Present`], if the cluster has the landmark of this time.
    Advance {
        history: u64,
        after: Timestamp,
    },
    /// Returns [`Reply::Rows`], with the first rows of a span.
    Rows {
        history: u64,
        at: Timestamp,
        span: Span,
    },
    /// Returns [`Reply::Changes`], with some changes up to a time.
    Changes {
        history: u64,
        at: Timestamp,
        cursors: Vec<Cursor>,
    },
    /// Returns [`Reply::Place`].
    BeginImport(Import),
    /// Writes rows of the import with this schema.
    LoadImport(u32, Rows),
    EndImport(Import, ImportPlace),
    AbandonImport(u64),
}

/// The result of a call.
#[derive(Serialize, Deserialize)]
pub enum Reply {
    Present {
        history: u64,
        at: Timestamp,
    },
    Rows(Page),
    Changes {
        changes: Vec<Change>,
        rest: Vec<Cursor>,
    },
    /// The cluster no longer has the changes, for this reason.
    Gap(String),
    Place(ImportPlace),
    Done,
}

impl Call {
    pub async fn run(self, map: &dyn Map, database: &Database) -> Result<Reply, Failed> {
        match self {
            Call::Present => present(map, database).await,
            Call::Advance { history, after } => {
                confirm(map, history, advance(map, database, history, after).await).await
            }
            Call::Rows { history, at, span } => {
                let page = Step::Read(Some(at), span).run(map, database.begin()).await;
                confirm(map, history, page.map(|(_, page)| Reply::Rows(page))).await
            }
            Call::Changes { history, at, cursors } => {
                confirm(map, history, changes(map, at, cursors).await).await
            }
            Call::BeginImport(import) => Ok(Reply::Place(database.begin_import(&import).await?)),
            Call::LoadImport(schema, rows) => {
                if let Some(why) = map.lack_of_room() {
                    return Err(Failed::ForGood(why));
                }
                done(database.load_import(schema, rows).await)
            }
            Call::EndImport(import, place) => done(database.end_import(&import, &place).await),
            Call::AbandonImport(number) => done(database.abandon_import(number).await),
        }
    }
}

async fn present(map: &dyn Map, database: &Database) -> Result<Reply, Failed> {
    let (_, page) = read(map, View::Strong, Read::Get(HISTORY)).await?;
    if history_in(&page).is_none() {
        let transaction = database.begin();
        let begun = begin_history(map, transaction).await;
        map.abort(transaction.number);
        begun?;
    }
    let at = set_landmark(map, database.begin()).await?;
    let (_, page) = read(map, View::At(at), Read::Get(HISTORY)).await?;
    match history_in(&page) {
        Some(history) => Ok(Reply::Present { history, at }),
        None => Err(Failed::ForNow("a restore has begun there".into())),
    }
}

async fn advance(
    map: &dyn Map,
    database: &Database,
    history: u64,
    after: Timestamp,
) -> Result<Reply, Failed> {
    let at = set_landmark(map, database.begin()).await?;
    let cursor = Cursor::new(Read::Get(LANDMARK).span(), Timestamp(after.0.saturating_sub(1)));
    Ok(match changes(map, at, vec![cursor]).await? {
        Reply::Changes { changes, .. } if changes.iter().any(|it| it.at == after) => {
            Reply::Present { history, at }
        }
        Reply::Changes { .. } => Reply::Gap("the cluster has returned to older directories".into()),
        gap => gap,
    })
}

async fn set_landmark(map: &dyn Map, transaction: Transaction) -> Result<Timestamp, Failed> {
    let writes = vec![Write::Put(LANDMARK, Bytes::new())];
    let committed = map.call(Request::Commit { transaction, known: KNOWN, writes }).await;
    match committed.inspect_err(|_| map.abort(transaction.number))? {
        Response::Committed(at) => Ok(at),
        _ => Err(unexpected()),
    }
}

async fn begin_history(map: &dyn Map, transaction: Transaction) -> Result<(), Failed> {
    let (_, page) =
        read(map, View::Locked(transaction, Lock::Exclusive), Read::Get(HISTORY)).await?;
    if history_in(&page).is_none() {
        let writes = vec![Write::Put(HISTORY, Bytes::copy_from_slice(&map.random().to_be_bytes()))];
        map.call(Request::Commit { transaction, known: KNOWN, writes }).await?;
    }
    Ok(())
}

/// Returns a result if the history has lasted until after it. A read at the result's own time could
/// miss a takeover.
async fn confirm(
    map: &dyn Map,
    history: u64,
    result: Result<Reply, Failed>,
) -> Result<Reply, Failed> {
    let (_, page) = read(map, View::Strong, Read::Get(HISTORY)).await?;
    if history_in(&page) != Some(history) {
        let why = "the cluster is another one, or has been restored or forced since";
        return Ok(Reply::Gap(why.into()));
    }
    result
}

fn history_in(page: &Page) -> Option<u64> {
    let (_, value) = page.rows.first()?;
    value[..].try_into().ok().map(u64::from_be_bytes)
}

async fn changes(map: &dyn Map, at: Timestamp, mut cursors: Vec<Cursor>) -> Result<Reply, Failed> {
    let mut changes = Vec::new();
    let mut bytes = 0;
    for _ in 0..MAX_ROUNDS {
        divide_last(map, &mut cursors).await?;
        let view = View::At(at);
        let reads = cursors.iter().map(Cursor::read).collect();
        let pages = match map.call(Request::Read { view, known: KNOWN, reads }).await {
            Ok(Response::Read { pages, .. }) => pages,
            Ok(_) => return Err(unexpected()),
            Err(Refusal::TooOld(_)) => {
                let why = "the cluster has collected the versions: raise --version-retention";
                return Ok(Reply::Gap(why.into()));
            }
            Err(refusal) => return Err(refusal.into()),
        };
        for (cursor, page) in std::mem::take(&mut cursors).into_iter().zip(pages) {
            bytes += page.rows.iter().map(|(key, value)| key.len() + value.len()).sum::<usize>();
            cursors.extend(
                cursor.advance(page, &mut changes).map_err(|it| Failed::ForGood(it.into()))?,
            );
        }
        if cursors.is_empty() || bytes >= ENOUGH_BYTES {
            break;
        }
    }
    Ok(Reply::Changes { changes, rest: cursors })
}

/// Divides the last cursor at the starts of ranges, until there are enough cursors for a round.
async fn divide_last(map: &dyn Map, cursors: &mut Vec<Cursor>) -> Result<(), Failed> {
    let Some(mut last) = cursors.pop() else { return Ok(()) };
    if let Response::RangeStarts(keys) = map.call(Request::RangeStarts(last.span().clone())).await?
    {
        for key in keys.into_iter().take(PARALLEL_PAGES.saturating_sub(cursors.len() + 1)) {
            let later = last.split_off(key);
            cursors.push(std::mem::replace(&mut last, later));
        }
    }
    cursors.push(last);
    Ok(())
}

fn done(result: Result<(), Error>) -> Result<Reply, Failed> {
    result.map(|()| Reply::Done).map_err(Failed::from)
}

impl From<Error> for Failed {
    fn from(error: Error) -> Failed {
        match error.code {
            code::SERIALIZATION
            | code::DEADLOCK
            | code::CANCELED
            | code::CANNOT_CONNECT
            | code::COMPLETION_UNKNOWN => Failed::ForNow(error.message.clone()),
            _ => Failed::ForGood(error.message.clone()),
        }
    }
}
