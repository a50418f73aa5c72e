//! The socket in the cache through which commands reach a mount. The folder is private, so only its
//! owner and root can connect.

use std::fs::File;
use std::io::{self, Write};
use std::os::fd::AsRawFd;
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::Path;
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use bytes::Bytes;
use coda::conflict::Side;
use coda::venus::{Invalidations, Keep};
use coda::version::Id;
use serde::{Deserialize, Serialize};

use super::client::Client;
use super::status::{Status, size};
use super::threads::invalidate;
use crate::remote::now;

/// The maximum size of a request or a response.
const MAX_FRAME: u32 = 256 << 20;

/// The time for which `hoard` waits for servers that fail.
const HOARD_PATIENCE: Duration = Duration::from_secs(5);

/// A command. Its paths begin at the root of the volume.
#[derive(Serialize, Deserialize)]
pub enum Order {
    Status,
    /// Sends the log and pulls. It gives up on servers that still fail after this time.
    Sync(Duration),
    Hoard(Vec<Bytes>),
    Unhoard(Vec<Bytes>),
    Repair(Bytes, Choice),
    SetDisconnected(bool),
}

/// The side of a conflict that a user keeps.
#[derive(Clone, Copy, Serialize, Deserialize, clap::ValueEnum)]
pub enum Choice {
    /// The change that this client has made
    Mine,
    /// The change of the other client
    Theirs,
    /// The change that reached the servers first
    Earlier,
    /// The change that reached them second
    Later,
    /// Everything as it is now, for example after a merge by hand
    Both,
    /// The entries of both, where two directories were given one name
    Merged,
}

#[derive(Serialize, Deserialize)]
pub enum Answer {
    Status(Box<Status>),
    Done(String),
}

/// Opens the socket, and answers on other threads.
pub fn listen(client: Arc<Client>) -> io::Result<()> {
    let listener = at_socket(client.disk.root(), |path| {
        // The lock of the cache is ours, so an old socket is that of a process that has ended.
        _ = std::fs::remove_file(path);
        UnixListener::bind(path)
    })?;
    thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let client = client.clone();
            _ = thread::Builder::new().spawn(move || {
                let order = login::decode(&mut stream, MAX_FRAME)?;
                stream.write_all(&login::encode(&obey(&client, order)))
            });
        }
    });
    Ok(())
}

/// Sends a command to the mount that uses a cache.
pub fn send(cache: &Path, order: &Order) -> io::Result<Result<Answer, String>> {
    let mut stream = at_socket(cache, |path| UnixStream::connect(path))?;
    stream.write_all(&login::encode(order))?;
    login::decode(&mut stream, MAX_FRAME)
}

/// Names the socket through a descriptor of its folder, because its path may have only 107 bytes.
fn at_socket<T>(cache: &Path, call: impl FnOnce(&Path) -> io::Result<T>) -> io::Result<T> {
    let folder = File::open(cache)?;
    call(Path::new(&format!("/proc/self/fd/{}/control", folder.as_raw_fd())))
}

fn obey(client: &Client, order: Order) -> Result<Answer, String> {
    let done = match order {
        Order::Status => return Ok(Answer::Status(Status::of(client).into())),
        Order::Sync(patience) => {
            client.sync_disk().map_err(|error| error.to_string())?;
            let exchanged = client.send_log(patience).and_then(|()| client.catch_up(patience));
            exchanged.map_err(|why| format!("cannot sync with the servers: {why}"))?;
            client.fill_hoard().map_err(|why| {
                format!("the servers have every change, but the hoard is incomplete: {why}")
            })?;
            match client.with(|venus| venus.names().totals().conflicts) {
                0 => "in sync with the servers".into(),
                count => {
                    format!("in sync with the servers. Conflicts: {count}; `status` lists them")
                }
            }
        }
        Order::Hoard(paths) => {
            let added =
                client.with(|it| it.set_hoard(it.hoard().iter().cloned().chain(paths).collect()));
            added.map_err(|error| format!("cannot hoard that: {error}"))?;
            let filled = client.fill_hoard().or_else(|failed| {
                client.catch_up(HOARD_PATIENCE).map_or(Err(failed), |()| client.fill_hoard())
            });
            let (files, bytes) = filled.map_err(|why| {
                format!("the paths are noted, but some files are not cached yet: {why}")
            })?;
            format!("the hoard is complete: {files} files, {}", size(bytes))
        }
        Order::Unhoard(paths) => client.with(|venus| {
            let mut hoard = venus.hoard().clone();
            match paths.iter().find(|path| !hoard.remove(*path)) {
                Some(path) => Err(format!(
                    "/{} is not hoarded: `status` lists the paths that are",
                    String::from_utf8_lossy(path)
                )),
                None => venus
                    .set_hoard(hoard)
                    .map(|()| "no longer hoarded".into())
                    .map_err(|it| it.to_string()),
            }
        })?,
        Order::Repair(path, choice) => repair(client, &path, choice)?,
        Order::SetDisconnected(is_disconnected) => {
            client.with(|it| it.set_disconnected(is_disconnected)).map_err(|it| it.to_string())?;
            client.notify();
            "disconnected until `synod-coda reconnect`".into()
        }
    };
    client.sync_disk().map(|()| Answer::Done(done)).map_err(|error| error.to_string())
}

fn repair(client: &Client, path: &[u8], choice: Choice) -> Result<String, String> {
    let mut changed = Invalidations::default();
    let repaired = client.with(|venus| {
        let conflicts = venus.conflicts_at(path);
        let Some(&(first, _)) = conflicts.first() else {
            return Err("it has no conflict: `synod-coda status` lists them".to_string());
        };
        if conflicts.iter().any(|(id, _): &(Id, _)| *id != first) {
            return Err("it has several conflict copies: name one of them".into());
        }
        let own = venus.identity().map(|it| it.client).unwrap_or_default();
        for (id, conflict) in &conflicts {
            let keep = match (choice, conflict.side_of(own)) {
                (Choice::Both, _) => Keep::Both,
                (Choice::Merged, _) => Keep::Merged,
                (Choice::Earlier, _) | (Choice::Theirs, Some(Side::Later)) => {
                    Keep::Only(Side::Earlier)
                }
                (Choice::Later, _) | (Choice::Theirs, Some(Side::Earlier)) => {
                    Keep::Only(Side::Later)
                }
                (Choice::Mine, Some(side)) => Keep::Only(side),
                (_, None) => {
                    return Err("neither side is only this client's: keep earlier or later".into());
                }
            };
            // The repair of one conflict may remove the object, or another of its conflicts.
            if venus.names().get(*id).is_some_and(|it| it.conflicts.contains(conflict)) {
                let more = venus.repair(*id, conflict, keep, now()).map_err(|it| it.to_string())?;
                changed.objects.extend(more.objects);
                changed.links.extend(more.links);
            }
        }
        Ok("repaired".into())
    });
    invalidate(client, &changed);
    repaired.map_err(|why| format!("cannot repair /{}: {why}", String::from_utf8_lossy(path)))
}
