//! The commands that go through all keys of a database. They see no snapshot: each partition
//! answers at its own time, from one replica.

use std::cell::{Cell, RefCell};
use std::hash::{BuildHasher, RandomState};
use std::ops::Range;

use bytes::Bytes;
use dynamo::connection::errors::{MAX_REPLY_BYTES, after_writes, reply_too_large};
use dynamo::key::{Key, Layout};
use dynamo::request::{Action, Answer};
use dynamo_types::commands::{CURSOR_SHIFT, Scan, is, matches, syntax_error, type_name};
use dynamo_types::{Kind, Reply};
use futures_util::future::try_join_all;
use futures_util::{StreamExt, TryStreamExt, stream};

use super::caller::{CONCURRENCY, Caller, unexpected};

const LAYOUT: Layout = Layout::SERVED;

/// The keys that one request lists at most. With the longest names, its answer has 16 MiB.
const PAGE: usize = 256;

/// The keys after which `SCAN` replies, whatever its `COUNT` is. Their names fit into a reply.
const MAX_SCANNED: usize = 4096 - PAGE;

/// Keys with their types, and the place at which to go on.
type Page = (Vec<(Bytes, Kind)>, Option<u64>);

pub async fn scan(caller: &Caller<'_>, arguments: &[Bytes]) -> Result<Reply, Reply> {
    let (start, scan) = (Scan::start(&arguments[0])?, Scan::parse(&arguments[1..], true)?);
    let Some(start) = start else { return Ok(Scan::reply(None, Vec::new())) };
    let (keys, next) = advance(caller, start, scan.count.min(MAX_SCANNED)).await?;
    let has_type = |kind| scan.kind.as_ref().is_none_or(|name| is(name, type_name(Some(kind))));
    let keys = keys.into_iter().filter(|(name, kind)| scan.matches(name) && has_type(*kind));
    Ok(Scan::reply(next, keys.map(|(name, _)| Reply::Bulk(name)).collect()))
}

pub async fn keys(caller: &Caller<'_>, pattern: &[u8]) -> Result<Reply, Reply> {
    let (found, bytes) = (RefCell::new(Vec::new()), Cell::new(0));
    visit(caller, caller.database, async |mut names: Vec<Bytes>| {
        names.retain(|name| matches(pattern, name));
        bytes.update(|bytes| bytes + super::decoder::size(&names));
        found.borrow_mut().extend(names);
        if bytes.get() > MAX_REPLY_BYTES { Err(reply_too_large()) } else { Ok(()) }
    })
    .await?;
    Ok(Reply::bulks(found.into_inner()))
}

pub async fn count(caller: &Caller<'_>) -> Result<Reply, Reply> {
    let counts = LAYOUT.partitions().map(|partition| async move {
        let action = Action::Count(LAYOUT.start(partition));
        match caller.request(caller.key(&Bytes::new()), action).await? {
            Answer::Count(count) => Ok(count as i64),
            _ => Err(unexpected()),
        }
    });
    let counts = stream::iter(counts).buffer_unordered(CONCURRENCY);
    counts.try_fold(0, async |sum, count| Ok(sum + count)).await.map(Reply::Integer)
}

/// Returns one of the next keys after a random place.
pub async fn random(caller: &Caller<'_>) -> Result<Reply, Reply> {
    let random = RandomState::new();
    let (mut keys, mut starts) = (Vec::new(), [random.hash_one(0), 0].into_iter());
    let mut next = None;
    while keys.len() < 16
        && let Some(from) = next.or_else(|| starts.next())
    {
        let page = advance(caller, from, 16).await?;
        keys.extend(page.0.into_iter().map(|(name, _)| name));
        next = page.1;
    }
    let index = (random.hash_one(1) as usize).checked_rem(keys.len());
    Ok(index.map(|index| keys.swap_remove(index)).into())
}

/// Deletes the keys of these databases one by one, so that each deletion merges as `DEL` does.
pub async fn flush(
    caller: &Caller<'_>,
    databases: Range<u8>,
    options: &[Bytes],
) -> Result<Reply, Reply> {
    if options.len() > 1 || options.iter().any(|it| !is(it, "sync") && !is(it, "async")) {
        return Err(syntax_error());
    }
    for database in databases {
        visit(caller, database, async |names: Vec<Bytes>| {
            let deletions = names.into_iter().map(|name| {
                caller.execute(Key::new(database, name.clone()), vec![vec!["del".into(), name]])
            });
            let deletions = stream::iter(deletions).buffer_unordered(CONCURRENCY);
            deletions.try_for_each(async |_| Ok(())).await
        })
        .await
        .map_err(after_writes)?;
    }
    Ok(Reply::ok())
}

/// Returns about `count` keys from a place on. It asks ever more partitions at once, so that a
/// sparse database takes few rounds.
async fn advance(caller: &Caller<'_>, start: u64, count: usize) -> Result<Page, Reply> {
    let (mut keys, mut from, mut width) = (Vec::new(), start, 1);
    loop {
        let following = |place: &u64| LAYOUT.partition_end(*place).checked_add(1);
        let places = Vec::from_iter(std::iter::successors(Some(from), following).take(width));
        let wanted = count.saturating_sub(keys.len()).clamp(1, PAGE);
        let pages = places.iter().map(|place| list(caller, caller.database, *place, wanted));
        for (place, (page, next)) in places.iter().zip(try_join_all(pages).await?) {
            keys.extend(page);
            let Some(next) = next else { return Ok((keys, None)) };
            let is_inside = Some(next) != following(place);
            // A short page inside a partition has passed keys of other databases, which count too.
            let is_enough = keys.len() >= count || is_inside && wanted < PAGE;
            if is_enough && next >> CURSOR_SHIFT > start >> CURSOR_SHIFT {
                return Ok((keys, Some(next)));
            }
            from = next;
            width = if is_inside { 1 } else { (width + 3).min(CONCURRENCY) };
            if is_inside {
                break;
            }
        }
    }
}

/// Passes the names of all keys to a function, page by page, for several partitions at once.
async fn visit(
    caller: &Caller<'_>,
    database: u8,
    take: impl AsyncFn(Vec<Bytes>) -> Result<(), Reply>,
) -> Result<(), Reply> {
    let take = &take;
    let partitions = LAYOUT.partitions().map(|partition| async move {
        let mut next = Some(LAYOUT.start(partition));
        while let Some(from) = next.filter(|place| LAYOUT.partition(*place) == partition) {
            let page = list(caller, database, from, PAGE).await?;
            take(page.0.into_iter().map(|(name, _)| name).collect()).await?;
            next = page.1;
        }
        Ok(())
    });
    stream::iter(partitions).buffer_unordered(CONCURRENCY).try_collect().await
}

async fn list(caller: &Caller<'_>, database: u8, from: u64, count: usize) -> Result<Page, Reply> {
    let action = Action::Keys { from, count: count as u32 };
    match caller.request(Key::new(database, Bytes::new()), action).await? {
        Answer::Keys(keys, next) if next.is_none_or(|next| next > from) => Ok((keys, next)),
        _ => Err(unexpected()),
    }
}
