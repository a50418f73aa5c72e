//! Reads all keys and users of a running cluster.

use std::cell::RefCell;
use std::io;

use bytes::Bytes;
use dynamo_types::commands::{
    DATABASES, MAX_KEY_BYTES, SIBLINGS_CURSOR, describe_piece, measure_piece,
};
use dynamo_types::{Kind, Reply, Text};
use futures_util::future::try_join_all;
use node::Address;

use super::cluster::{
    CONNECTIONS, ask_if_allowed, connect, is_consistent, select, siblings, strings, unexpected,
};
use super::contents::Contents;
use super::file::{Destination, Label};
use super::login::{Link, Login, receive};
use super::users;

/// The attempts to read a large key that ends each time, after which a backup fails.
const FETCH_ATTEMPTS: usize = 10;

const SNAPSHOT: &[&[u8]] = &[b"DYNAMO.SNAPSHOT"];

const NO_SNAPSHOT: &str = "it does not show one moment, so data that has moved between keys may be \
    missing. Allow this user DYNAMO.SNAPSHOT";

const NO_SIBLINGS: &str = "it has no siblings. Allow this user DYNAMO.GET";

/// The concurrent values of a string.
enum Siblings {
    Values(Vec<Bytes>),
    /// They cannot be read, and the backup gets this warning.
    Missing(String),
}

pub async fn save(
    login: &Login,
    endpoint: &Address,
    file: &mut dyn Destination,
) -> io::Result<Contents> {
    let mut links = connect(login, endpoint, CONNECTIONS).await?;
    let mut contents = if !is_consistent(&mut links[0]).await? {
        let cluster = cluster_number(&mut links[0]).await?;
        Contents { cluster, ..save_by_scan(&mut links, false, file).await? }
    } else if let Some(page) = ask_if_allowed(&mut links[0], SNAPSHOT).await? {
        save_snapshot(&mut links[0], page, file).await?
    } else {
        let mut contents = save_by_scan(&mut links, true, file).await?;
        contents.warnings.push(NO_SNAPSHOT.into());
        contents
    };
    let users = users::read(&mut links[0], &mut contents.warnings).await?;
    contents.put_users(file, &users)?;
    Ok(contents)
}

/// Returns the number of the cluster, unless the user's rights hide it.
async fn cluster_number(link: &mut Link) -> io::Result<Option<String>> {
    let info = match ask_if_allowed(link, &[b"INFO", b"replication"]).await? {
        Some(Reply::Bulk(info)) => info,
        _ => return Ok(None),
    };
    let info = String::from_utf8_lossy(&info);
    Ok(info.lines().find_map(|line| line.strip_prefix("synod_cluster:")).map(String::from))
}

/// Saves the keys of one moment, given their first page.
async fn save_snapshot(
    link: &mut Link,
    mut page: Reply,
    file: &mut dyn Destination,
) -> io::Result<Contents> {
    let mut contents = Contents::default();
    loop {
        let Reply::Array(keys) = &page else { return Err(unexpected(&page)) };
        if keys.is_empty() {
            return Ok(contents);
        }
        for key in keys {
            let Reply::Array(parts) = key else { return Err(unexpected(key)) };
            let [Reply::Integer(database), Reply::Integer(expiry), Reply::Bulk(name), pieces] =
                &parts[..]
            else {
                return Err(unexpected(key));
            };
            let label =
                Label { database: *database as u8, expiry: *expiry as u64, name: name.clone() };
            contents.put_key(file, &label, &strings(pieces)?)?;
        }
        link.send(SNAPSHOT);
        page = receive(link).await?;
    }
}

/// Saves each key as of its own moment.
async fn save_by_scan(
    links: &mut [Link],
    is_consistent: bool,
    file: &mut dyn Destination,
) -> io::Result<Contents> {
    let dump = if is_consistent { "DYNAMO.DUMP" } else { "DUMP" };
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
                    let values = match &pieces[..] {
                        [only] if !is_consistent && is_string(only) => {
                            fetch_values(link, &name).await?
                        }
                        _ => Siblings::Values(Vec::new()),
                    };
                    let (contents, file) = &mut *shared.borrow_mut();
                    contents.put_key(*file, &Label { database, expiry, name }, &pieces)?;
                    match values {
                        Siblings::Values(values) => contents.put_siblings(*file, &values)?,
                        Siblings::Missing(why) if contents.warnings.contains(&why) => {}
                        Siblings::Missing(why) => contents.warnings.push(why),
                    }
                }
                io::Result::Ok(())
            };
            try_join_all(links.iter_mut().map(copy)).await?;
            cursor = next;
        }
    }
    let (contents, _) = shared.into_inner();
    Ok(contents)
}

fn is_string(payload: &Bytes) -> bool {
    matches!(describe_piece(payload), Ok((Kind::String, _)))
}

async fn fetch_values(link: &mut Link, name: &[u8]) -> io::Result<Siblings> {
    match ask_if_allowed(link, &[b"DYNAMO.GET", name]).await {
        Ok(Some(reply)) => siblings(&reply).map(|(_, values)| Siblings::Values(values)),
        Ok(None) => Ok(Siblings::Missing(NO_SIBLINGS.into())),
        // The string was replaced meanwhile.
        Err(why) if why.to_string().starts_with("WRONGTYPE") => Ok(Siblings::Values(Vec::new())),
        Err(why) if why.to_string().starts_with("TOOLARGE") => fetch_each_value(link, name).await,
        Err(why) => Err(why),
    }
}

/// Reads siblings that do not fit into one message between nodes.
async fn fetch_each_value(link: &mut Link, name: &[u8]) -> io::Result<Siblings> {
    let unreadable = || {
        Siblings::Missing(format!(
            "it lacks the siblings of {}, which are too large together, and has the value that GET \
             returns. Allow this user DYNAMO.PIECE",
            Text(name)
        ))
    };
    for _ in 0..FETCH_ATTEMPTS {
        let mut values = Vec::new();
        let mut cursor = Bytes::from_static(SIBLINGS_CURSOR);
        loop {
            let Some(reply) = ask_if_allowed(link, &[b"DYNAMO.PIECE", name, &cursor]).await? else {
                return Ok(unreadable());
            };
            let mut words = strings(&reply)?.into_iter();
            match words.next() {
                Some(value) => values.push(value),
                // The string was replaced meanwhile.
                None if values.is_empty() => return Ok(Siblings::Values(values)),
                None => break,
            }
            let Some(next) = words.next() else { return Ok(Siblings::Values(values)) };
            cursor = next;
        }
    }
    Err(io::Error::other(format!("the siblings of {} keep changing: try again", Text(name))))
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
    let pieces = if is_large { fetch_pieces(link, name).await? } else { strings(value)? };
    Ok(((*time).max(0) as u64, pieces))
}

/// Returns whether one `RESTORE` cannot take a payload. An item takes at most 20 times as much of a
/// key as of a payload.
fn is_too_large_to_restore(payload: &Bytes) -> bool {
    payload.len() > MAX_KEY_BYTES / 20
        && measure_piece(payload).is_ok_and(|bytes| bytes > MAX_KEY_BYTES)
}

/// Returns the pieces of a large key of a leaderless cluster. As with a scan, they have all
/// elements that the key had all the time.
async fn fetch_pieces(link: &mut Link, name: &[u8]) -> io::Result<Vec<Bytes>> {
    let mut pieces = Vec::new();
    let mut cursor = Some(Bytes::new());
    while let Some(from) = cursor {
        link.send(&[b"DYNAMO.PIECE", name, &from]);
        let mut words = strings(&receive(link).await?)?.into_iter();
        pieces.extend(words.next());
        cursor = words.next();
    }
    Ok(pieces)
}
