//! Reads all keys and users of a running cluster.

use std::cell::RefCell;
use std::io;

use archive::Format;
use bytes::Bytes;
use dynamo_types::Reply;
use dynamo_types::commands::{DATABASES, MAX_KEY_BYTES, measure_piece};
use futures_util::future::try_join_all;
use node::Address;

use super::cluster::{CONNECTIONS, ask_if_known, connect, is_consistent, select, unexpected};
use super::contents::Contents;
use super::file::{Destination, FORMAT, Label, PLAIN_FORMAT};
use super::login::{Link, Login, receive};

/// The attempts to read a large key that ends each time, after which a backup fails.
const FETCH_ATTEMPTS: usize = 10;

/// Returns the oldest format that holds all that the cluster of an endpoint may have.
pub async fn choose_format(login: &Login, endpoint: &Address) -> io::Result<Format> {
    let link = &mut connect(login, endpoint, 1).await?[0];
    let is_plain = !is_consistent(link).await? && users(link).await?.is_empty();
    Ok(if is_plain { PLAIN_FORMAT } else { FORMAT })
}

pub async fn save(
    login: &Login,
    endpoint: &Address,
    file: &mut dyn Destination,
) -> io::Result<Contents> {
    let mut links = connect(login, endpoint, CONNECTIONS).await?;
    let dump = if is_consistent(&mut links[0]).await? { "DYNAMO.DUMP" } else { "DUMP" };
    let shared = RefCell::new((Contents::default(), file));
    for database in 0..DATABASES {
        try_join_all(links.iter_mut().map(|link| select(link, database))).await?;
        let mut cursor = Some(Bytes::from("0"));
        while let Some(from) = cursor {
            let (names, next) = scan(&mut links[0], &from).await?;
            let names = RefCell::new(names);
            let copy = async |link: &mut Link| {
                while let Some(name) = { names.borrow_mut().pop() } {
                    let (expiry, pieces) = fetch(link, dump, &name).await?;
                    let (contents, file) = &mut *shared.borrow_mut();
                    contents.put_key(*file, &Label { database, expiry, name }, &pieces)?;
                }
                io::Result::Ok(())
            };
            try_join_all(links.iter_mut().map(copy)).await?;
            cursor = next;
        }
    }
    let (mut contents, file) = shared.into_inner();
    contents.put_users(file, &users(&mut links[0]).await?)?;
    Ok(contents)
}

/// Returns the next names, and the cursor after them unless they are the last.
async fn scan(link: &mut Link, cursor: &[u8]) -> io::Result<(Vec<Bytes>, Option<Bytes>)> {
    link.send(&[b"SCAN", cursor, b"COUNT", b"1000"]);
    let reply = receive(link).await?;
    let Reply::Array(parts) = &reply else { return Err(unexpected(&reply)) };
    let [Reply::Bulk(next), names] = &parts[..] else { return Err(unexpected(&reply)) };
    Ok((strings(names)?, (next != "0").then(|| next.clone())))
}

/// Returns the expiry of a key and its pieces. It has none if it has ended since the scan.
async fn fetch(link: &mut Link, dump: &str, name: &[u8]) -> io::Result<(u64, Vec<Bytes>)> {
    for _ in 1..FETCH_ATTEMPTS {
        match try_fetch(link, dump, name).await {
            // The key was deleted or replaced between two pieces.
            Err(why) if why.to_string().starts_with("WRONGTYPE") => {}
            result => return result,
        }
    }
    try_fetch(link, dump, name).await
}

async fn try_fetch(link: &mut Link, dump: &str, name: &[u8]) -> io::Result<(u64, Vec<Bytes>)> {
    let commands: [&[&[u8]]; 4] =
        [&[b"MULTI"], &[b"PEXPIRETIME", name], &[dump.as_bytes(), name], &[b"EXEC"]];
    commands.iter().for_each(|words| link.send(words));
    for _ in 1..commands.len() {
        receive(link).await?;
    }
    let reply = receive(link).await?;
    let Reply::Array(parts) = &reply else { return Err(unexpected(&reply)) };
    let [Reply::Integer(time), value] = &parts[..] else { return Err(unexpected(&reply)) };
    let is_large = match value {
        Reply::Error(why) => why.starts_with("TOOLARGE"),
        Reply::Bulk(whole) => is_too_large_to_restore(whole),
        _ => false,
    };
    let pieces = if is_large { fetch_pieces(link, name).await? } else { None };
    Ok(((*time).max(0) as u64, pieces.map_or_else(|| strings(value), Ok)?))
}

/// Returns whether one `RESTORE` cannot take a payload. An item takes at most 20 times as much of a
/// key as of a payload.
fn is_too_large_to_restore(payload: &Bytes) -> bool {
    payload.len() > MAX_KEY_BYTES / 20
        && measure_piece(payload).is_ok_and(|bytes| bytes > MAX_KEY_BYTES)
}

/// Returns the pieces of a large key of a leaderless cluster, unless its release lacks the command.
/// As with a scan, they have all elements that the key had all the time.
async fn fetch_pieces(link: &mut Link, name: &[u8]) -> io::Result<Option<Vec<Bytes>>> {
    let mut pieces = Vec::new();
    let mut cursor = Some(Bytes::new());
    while let Some(from) = cursor {
        let Some(reply) = ask_if_known(link, &[b"DYNAMO.PIECE", name, &from]).await? else {
            return Ok(None);
        };
        let mut words = strings(&reply)?.into_iter();
        pieces.extend(words.next());
        cursor = words.next();
    }
    Ok(Some(pieces))
}

/// Returns the lines of the users. `default` is left out, because a restore must not change the
/// password with which it has logged in.
async fn users(link: &mut Link) -> io::Result<Vec<Bytes>> {
    let mut lines = strings(&ask_if_known(link, &[b"ACL", b"LIST"]).await?.unwrap_or(Reply::Null))?;
    lines.retain(|line| !line.starts_with(b"user default "));
    Ok(lines)
}

/// Returns the strings of a reply that has none, one or several.
fn strings(reply: &Reply) -> io::Result<Vec<Bytes>> {
    let string = |reply: &Reply| match reply {
        Reply::Bulk(bytes) => Ok(bytes.clone()),
        other => Err(unexpected(other)),
    };
    match reply {
        Reply::Null => Ok(Vec::new()),
        Reply::Array(items) => items.iter().map(string).collect(),
        one => Ok(vec![string(one)?]),
    }
}
