//! What `backup` and `restore` both ask of a node.

use std::io;
use std::time::Duration;

use bytes::Bytes;
use dynamo_types::Reply;
use dynamo_types::commands::DATABASES;
use futures_util::future::try_join_all;
use node::Address;

use super::login::{Link, Login, receive};

/// The number of connections. Their writes share the syncs of the nodes.
pub const CONNECTIONS: usize = 32;

/// The time after which an endpoint that has not accepted the connections counts as failed.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// Opens this many connections.
pub async fn connect(login: &Login, address: &Address, count: usize) -> io::Result<Vec<Link>> {
    let links = try_join_all((0..count).map(|_| login.connect(address)));
    tokio::time::timeout(CONNECT_TIMEOUT, links).await?
}

pub async fn select(link: &mut Link, database: u8) -> io::Result<()> {
    link.send(&[b"SELECT", database.to_string().as_bytes()]);
    receive(link).await.map(drop)
}

/// Returns whether the cluster is consistent. Only then does it have streams.
pub async fn is_consistent(link: &mut Link) -> io::Result<bool> {
    link.send(&[b"DYNAMO.DUMP", b"synod-probe"]);
    match receive(link).await {
        Err(why) if why.to_string().starts_with("ERR ") => Ok(false),
        reply => reply.map(|_| true),
    }
}

/// Returns whether any database of the cluster has a key.
pub async fn has_keys(login: &Login, address: &Address) -> io::Result<bool> {
    let link = &mut connect(login, address, 1).await?[0];
    for database in 0..DATABASES {
        select(link, database).await?;
        link.send(&[b"DBSIZE"]);
        if receive(link).await? != Reply::Integer(0) {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Returns the reply to a command, unless the user may not run it.
pub async fn ask_if_allowed(link: &mut Link, words: &[&[u8]]) -> io::Result<Option<Reply>> {
    link.send(words);
    match receive(link).await {
        Err(why) if why.to_string().starts_with("NOPERM") => Ok(None),
        reply => reply.map(Some),
    }
}

/// Returns the context and the values in a reply to `DYNAMO.GET`.
pub fn siblings(reply: &Reply) -> io::Result<(Bytes, Vec<Bytes>)> {
    let Reply::Array(parts) = reply else { return Err(unexpected(reply)) };
    let [Reply::Bulk(context), values] = &parts[..] else { return Err(unexpected(reply)) };
    Ok((context.clone(), strings(values)?))
}

/// Returns the strings of a reply that has none, one or several.
pub fn strings(reply: &Reply) -> io::Result<Vec<Bytes>> {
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

pub fn unexpected(reply: &Reply) -> io::Error {
    io::Error::other(format!("it has replied {reply}"))
}
