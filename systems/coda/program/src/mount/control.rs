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
use coda::trash::{self, Removed};
use coda::venus::Error;
use serde::{Deserialize, Serialize};

use super::client::Client;
use super::locks;
use super::repairs::{self, Choice};
use super::status::{Status, size};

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
    RepairTree(Bytes, Choice),
    ListRemoved(Bytes),
    Undelete {
        path: Bytes,
        target: Bytes,
    },
}

#[derive(Serialize, Deserialize)]
pub enum Answer {
    Status(Box<Status>),
    Done(String),
    Removed(Vec<Removed>),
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
        Order::Sync(patience) => sync(client, patience)?,
        Order::Hoard(paths) => hoard(client, paths)?,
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
        Order::Repair(path, choice) => repairs::repair(client, &path, choice)?,
        Order::RepairTree(path, choice) => repairs::repair_tree(client, &path, choice)?,
        Order::ListRemoved(path) => {
            let mut all = repairs::list_removed(client, &path)?;
            all.retain(|it| trash::is_within(&it.place.path, &path));
            all.sort_by_key(|it| it.place.version);
            return Ok(Answer::Removed(all));
        }
        Order::Undelete { path, target } => repairs::undelete(client, &path, &target)
            .map_err(|why| format!("cannot restore /{}: {why}", String::from_utf8_lossy(&path)))?,
        Order::SetDisconnected(is_disconnected) => {
            locks::settle(client);
            client.with(|it| it.set_disconnected(is_disconnected)).map_err(|it| it.to_string())?;
            client.notify();
            "disconnected until `synod-coda reconnect`".into()
        }
    };
    client.sync_disk().map(|()| Answer::Done(done)).map_err(|error| error.to_string())
}

fn sync(client: &Client, patience: Duration) -> Result<String, String> {
    client.sync_disk().map_err(|error| error.to_string())?;
    let exchange = || client.send_log(patience).and_then(|()| client.catch_up(patience));
    let exchanged = exchange().and_then(|()| {
        repairs::resolve_git(client);
        if client.lock().resolved.is_empty() { Ok(()) } else { exchange() }
    });
    exchanged.map_err(|why| format!("cannot sync with the servers: {why}"))?;
    locks::settle(client);
    client.fill_hoard().map_err(|why| {
        format!("the servers have every change, but the hoard is incomplete: {why}")
    })?;
    Ok(match client.with(|venus| venus.names().totals().conflicts) {
        0 => "in sync with the servers".into(),
        count => format!("in sync with the servers. Conflicts: {count}; `status` lists them"),
    })
}

fn hoard(client: &Client, paths: Vec<Bytes>) -> Result<String, String> {
    let add = || client.with(|it| it.set_hoard(it.hoard().iter().chain(&paths).cloned().collect()));
    let added = add().or_else(|error| {
        // Sparse files may fit after all.
        if error == Error::TooLarge {
            client.find_holes(&paths.iter().cloned().collect());
        }
        add()
    });
    added.map_err(|error| format!("cannot hoard that: {error}"))?;
    let filled = client.fill_hoard().or_else(|failed| {
        client.catch_up(HOARD_PATIENCE).map_or(Err(failed), |()| client.fill_hoard())
    });
    let (files, bytes) = filled
        .map_err(|why| format!("the paths are noted, but some files are not cached yet: {why}"))?;
    Ok(format!("the hoard is complete: {files} files, {}", size(bytes)))
}
