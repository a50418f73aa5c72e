//! `DYNAMO.SNAPSHOT`: all keys of a consistent cluster at one moment, page by page.
//!
//! The first call clones the state. Each call returns some keys, each as its database, its expiry
//! or 0, its name and its pieces. An empty page ends the snapshot, and so does the end of the
//! connection. Until then the node keeps the old value of each key that changes.
//!
//! `SYNC` sends the same keys as an RDB file, for `redis-cli --rdb`.

use std::{mem, thread};

use bytes::Bytes;
use dynamo_consistent::{Action, Batch, Call, Response, Store};
use dynamo_types::Reply;
use dynamo_types::commands::rdb::FileWriter;
use dynamo_types::commands::{DATABASES, error, is};
use tokio::sync::mpsc::{self, Receiver, Sender};

use super::acl::user::random_digits;
use super::caller::Caller;
use super::errors::unexpected;

/// The size at which a page is full. A key is never split.
pub const PAGE_BYTES: usize = 1 << 20;

/// The pages that a thread encodes.
pub type Pages = Receiver<Vec<Reply>>;

/// The parts of the response to `SYNC`.
pub type File = Receiver<Vec<u8>>;

/// The length of the random text that stands before and after a file of unknown size.
const MARK_DIGITS: usize = 40;

const NO_REPLICAS: &str = "a Redis cannot be a replica of this cluster. `redis-cli --rdb FILE` \
    saves all keys.";

/// Returns the next page of a connection's snapshot, or the first one of a new snapshot.
pub async fn next_page(caller: &Caller<'_>, open: &mut Option<Pages>) -> Result<Reply, Reply> {
    let pages = match open {
        Some(pages) => pages,
        None => open.insert(begin(caller, encode).await?),
    };
    let page = pages.recv().await.ok_or_else(unexpected)?;
    if page.is_empty() {
        *open = None;
    }
    Ok(Reply::Array(page))
}

/// Executes `REPLCONF`, which precedes `SYNC`.
pub fn configure(arguments: &[Bytes], wants_only_file: &mut bool) -> Result<Reply, Reply> {
    for option in arguments.chunks(2) {
        match option {
            [name, value] if is(name, "rdb-only") => *wants_only_file = value == "1",
            [name, _] if is(name, "capa") => {}
            _ => return Err(error(NO_REPLICAS)),
        }
    }
    Ok(Reply::ok())
}

/// Executes `SYNC`, and returns the bytes of its response.
pub async fn sync(caller: &Caller<'_>, wants_only_file: bool) -> Result<File, Reply> {
    if !wants_only_file {
        return Err(error(NO_REPLICAS));
    }
    begin(caller, encode_file).await
}

/// Clones the state, and lets a thread encode it.
async fn begin<Part: Send + 'static>(
    caller: &Caller<'_>,
    encode: fn(&Store, &Sender<Part>) -> Option<()>,
) -> Result<Receiver<Part>, Reply> {
    // After a linearizable read, this node has applied all acknowledged writes.
    caller.send(Batch::new(0, vec![Action::Version(Bytes::new())])).await?;
    let Response::Snapshot(store) = caller.call(Call::Snapshot, 0, false).await? else {
        return Err(unexpected());
    };
    store.check_loaded()?;
    let (sender, pages) = mpsc::channel(1);
    let thread = thread::Builder::new().name("snapshot".into());
    let started = thread.spawn(move || encode(&store, &sender));
    started.map_err(|why| error(format!("This node cannot start a thread: {why}.")))?;
    Ok(pages)
}

/// Sends all pages. Returns `None` if their connection has ended.
fn encode(store: &Store, pages: &Sender<Vec<Reply>>) -> Option<()> {
    let mut page = Vec::new();
    let mut bytes = 0;
    for (database, name, value) in store.values().filter(|(database, ..)| *database < DATABASES) {
        if bytes >= PAGE_BYTES {
            pages.blocking_send(mem::take(&mut page)).ok()?;
            bytes = 0;
        }
        let key = Reply::Array(vec![
            Reply::Integer(database.into()),
            Reply::Integer(value.expiry().unwrap_or(0) as i64),
            Reply::Bulk(name),
            Reply::bulks(value.dump_in_pieces(store.time())),
        ]);
        bytes += key.bytes();
        page.push(key);
    }
    if !page.is_empty() {
        pages.blocking_send(page).ok()?;
    }
    pages.blocking_send(Vec::new()).ok()
}

/// Sends the response to `SYNC`. Without its last mark, the client takes the file for incomplete.
fn encode_file(store: &Store, parts: &Sender<Vec<u8>>) -> Option<()> {
    let mark = random_digits(MARK_DIGITS);
    let mut part = format!("$EOF:{mark}\r\n").into_bytes();
    let mut writer = FileWriter::default();
    for (database, name, value) in store.values().filter(|(database, ..)| *database < DATABASES) {
        if part.len() >= PAGE_BYTES {
            parts.blocking_send(mem::take(&mut part)).ok()?;
        }
        let pieces = value.dump_in_pieces(store.time());
        // A key that has expired has none.
        if !pieces.is_empty() {
            part.extend(writer.key(database, &name, value.expiry(), &pieces).ok()?);
        }
    }
    part.extend(writer.finish());
    part.extend(mark.as_bytes());
    parts.blocking_send(part).ok()
}

#[cfg(all(test, feature = "lab"))]
mod tests {
    use dynamo_consistent::lab::run_alone;

    use super::*;
    use crate::redis::ENGINE;

    #[test]
    fn a_key_that_awaits_its_sweep_does_not_end_the_file() {
        let mut store = Store::default();
        for (now, line) in [(1, "set brief 1 px 1"), (5, "set lasting 1")] {
            let words = line.split(' ').map(Bytes::from).collect();
            run_alone(&mut store, Batch::new(0, vec![Action::Command(words)]), now, ENGINE);
        }
        let (sender, _parts) = mpsc::channel(1);
        assert_eq!(encode_file(&store, &sender), Some(()));
    }
}
