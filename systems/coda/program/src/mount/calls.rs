//! The state of a mounted file system, and the steps that several requests of FUSE share.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::sync::{Arc, Mutex};
use std::thread;

use bytes::Bytes;
use coda::Venus;
use coda::object::{Access, Kind, Link, Time};
use coda::venus::{Caller, Error, Lock, OpenMode, Replacement};
use coda::version::Id;
use fuser::{
    Errno, FileAttr, FileHandle, FileType, Generation, INodeNo, LockType, Mode, Owner, ReplyEmpty,
    ReplyEntry, Request, Whence, XattrFlags,
};
use node::request_queue::lock;

use super::caller::{Program, Threads};
use super::client::{Client, Failed};
use super::disk::Disk;
use super::handles::{Handles, Purpose, opener_of};
use super::locks::{self, Blocking, Locking};
use super::posix::{self, TTL, stat};
use super::replies::{confirm, enter};
use super::xattrs;
use crate::remote::now;

/// The entries of an open folder, as they were when its listing began.
pub type Listing = Vec<(Id, FileType, Bytes)>;

/// The place that writes have reached when a call returns.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Reach {
    Journal,
    Disk,
    /// The disk, and the servers unless the client is offline.
    Servers,
}

pub struct Mount {
    pub client: Arc<Client>,
    pub on_close: Reach,
    pub threads: Threads,
    pub listings: Mutex<BTreeMap<u64, Listing>>,
    /// The files that are being executed, once for each handle.
    pub running: Arc<Mutex<Vec<INodeNo>>>,
    /// The attributes of removed objects, until the kernel forgets them. A pipe or a folder can be
    /// in use without a handle of ours.
    pub removed: Arc<Mutex<BTreeMap<u64, FileAttr>>>,
    pub handles: Handles,
    /// Whether a handle that bypasses the kernel's pages can still be mapped, as from Linux 6.6.
    pub can_bypass_pages: bool,
}

impl Mount {
    pub fn new(client: Arc<Client>, on_close: Reach) -> Mount {
        let (threads, listings, running, removed, handles) = Default::default();
        Mount {
            client,
            on_close,
            threads,
            listings,
            running,
            removed,
            handles,
            can_bypass_pages: false,
        }
    }

    /// Makes a call that may lack contents or room, and passes its result on.
    pub fn attempt<T>(
        &self,
        node: INodeNo,
        call: impl Fn(&mut Venus<Disk>, Id) -> Result<T, Error> + Send + 'static,
        finish: impl FnOnce(&Client, Result<T, Failed>) + Send + 'static,
    ) {
        let id = self.id(node);
        // The node may pass to detached readers while the call waits.
        let client = self.client.clone();
        let call = move |venus: &mut Venus<Disk>| call(venus, client.nodes.id(node));
        match self.client.with(&call) {
            Err(error) if may_pass(&error) => self.aside(move |it| finish(it, it.insist(id, call))),
            result => finish(&self.client, result.map_err(Failed::Local)),
        }
    }

    /// Runs work on a new thread. If none can start, its dropped reply tells the kernel `EIO`.
    pub fn aside(&self, work: impl FnOnce(&Client) + Send + 'static) {
        let client = self.client.clone();
        _ = thread::Builder::new().spawn(move || work(&client));
    }

    /// Makes a call that takes a name. It first claims that name from the other clients.
    pub fn take_name(
        &self,
        link: Link,
        call: impl FnOnce(&Client, Result<Link, Errno>) + Send + 'static,
    ) {
        self.aside(move |client| {
            locks::with_name(client, &link, |claimed| call(client, claimed.map(|()| link.clone())));
        });
    }

    pub fn make(&self, link: Link, kind: Kind, mode: Mode, owner: Owner, reply: ReplyEntry) {
        self.take_name(link, move |client, link| match link {
            Ok(link) => client.with(|venus| {
                let created = venus.create(link, kind, access(mode, owner), now());
                enter(client, venus, reply, created, false);
            }),
            Err(error) => reply.error(error),
        });
    }

    pub fn id(&self, node: INodeNo) -> Id {
        self.client.nodes.id(node)
    }

    pub fn name(&self, parent: INodeNo, name: &OsStr) -> Link {
        Link::new(self.id(parent), name.as_bytes())
    }

    /// Returns the processes for which a read or a write counts: the one that has opened the
    /// handle, and the caller, which may have inherited it. Returns `None` if that does not matter.
    pub fn users(&self, request: &Request, node: INodeNo, handle: FileHandle) -> Option<[u32; 2]> {
        if !self.client.with(|venus| venus.awaits_reader(self.id(node))) {
            return None;
        }
        Some([opener_of(handle), self.threads.program(request.pid()).process().id])
    }

    /// Notes a read through a handle that can write.
    pub fn note_read(&self, request: &Request, node: INodeNo, handle: FileHandle) {
        if let Some(users) = self.users(request, node, handle) {
            let readers = self.client.lock().locks.table.readers_with(self.id(node), &users);
            self.client.with(|venus| venus.note_read_by(self.id(node), &readers));
        }
    }

    pub fn remove(&self, request: &Request, link: &Link, is_folder: bool) -> Result<(), Error> {
        let program = self.threads.program(request.pid());
        unname(&self.client, &self.removed, link, |venus| {
            venus.note_unlink(link, &program, now())?;
            venus.remove(link, is_folder, now())
        })
    }

    /// Renames an object. A rename that must not replace another one claims the new name.
    pub fn rename_link(
        &self,
        request: &Request,
        from: Link,
        to: Link,
        how: Replacement,
        reply: ReplyEmpty,
    ) {
        let (program, removed) = (self.threads.program(request.pid()), self.removed.clone());
        let finish = move |client: &Client, to: Result<Link, Errno>| match to {
            Ok(to) => {
                let rename = |venus: &mut Venus<Disk>| {
                    venus.note_rename(&from, &to, how, &program, now())?;
                    venus.rename(&from, &to, how, now())
                };
                confirm(reply, unname(client, &removed, &to, rename));
            }
            Err(error) => reply.error(error),
        };
        match how {
            Replacement::Refuse => self.take_name(to, finish),
            Replacement::Replace | Replacement::Exchange => finish(&self.client, Ok(to)),
        }
    }

    /// Makes everything durable on the disk or at the servers too, after some slow work.
    pub fn sync_after(
        &self,
        reach: Reach,
        reply: ReplyEmpty,
        work: impl FnOnce(&Client) -> Result<(), Error> + Send + 'static,
    ) {
        self.aside(move |client| {
            let synced = work(client).and_then(|()| client.sync_disk());
            if reach == Reach::Servers && synced.is_ok() {
                client.try_send_log();
            }
            confirm(reply, synced);
        });
    }

    pub fn sync(&self, reply: ReplyEmpty) {
        self.sync_after(Reach::Servers, reply, |_| Ok(()));
    }

    /// Returns the entries of a folder, unless it is removed.
    pub fn list(&self, node: INodeNo) -> Option<Listing> {
        let (names, id) = self.client.with(|venus| (venus.names().clone(), self.id(node)));
        let folder = names.get(id)?;
        let dots = [
            (&b"."[..], folder.id),
            (b"..", folder.links.first().map_or(Id::ROOT, |it| it.parent)),
        ];
        let entry = |(name, id)| {
            Some((id, posix::file_type(&names.get(id)?.kind), Bytes::copy_from_slice(name)))
        };
        Some(dots.into_iter().chain(names.entries(folder.id)).filter_map(entry).collect())
    }

    /// Replies with the node of the object that a call has found.
    pub fn enter(
        &self,
        reply: ReplyEntry,
        find: impl FnOnce(&mut Venus<Disk>) -> Result<Option<Id>, Error>,
    ) {
        // The reply leaves under the lock, so that it is not older than an invalidation before it.
        let mut shared = self.client.lock();
        let Some(found) = find(&mut shared.venus).transpose() else {
            return reply.entry(&TTL, &posix::ABSENT, Generation(0));
        };
        let is_locked = found.as_ref().is_ok_and(|id| shared.locks.table.is_held(*id));
        enter(&self.client, &mut shared.venus, reply, found, is_locked);
    }

    pub fn set_xattr(
        &self,
        node: INodeNo,
        name: &OsStr,
        value: Option<&[u8]>,
        flags: XattrFlags,
        reply: ReplyEmpty,
    ) {
        match self.client.with(|it| xattrs::set(it, self.id(node), name.as_bytes(), value, flags)) {
            Ok(()) => reply.ok(),
            Err(error) => reply.error(error),
        }
    }

    /// Takes a lock, or else removes those of its owner from its range.
    pub fn set_lock(
        &self,
        request: &Request,
        node: INodeNo,
        lock: Lock,
        kind: LockType,
        blocking: Blocking,
        reply: ReplyEmpty,
    ) {
        if locks::mode(kind).is_none() {
            let range = [lock.first, lock.last];
            locks::unlock(&self.client, node, |all, file, now| {
                all.unlock(file, lock.owner, range, now)
            });
            return reply.ok();
        }
        let id = request.request_id();
        let mut locking = Locking { node, lock, blocking, id, overwriter: None };
        if Purpose::of(FileHandle(lock.handle)) == Purpose::Write {
            locking.overwriter = Some(self.threads.program(request.pid()));
        }
        if locks::try_lock(&self.client, &locking) {
            return reply.ok();
        }
        // An interrupt may arrive before the other thread has started.
        self.client.lock().locks.is_interrupted.insert(id, false);
        self.aside(move |client| {
            let result = locks::lock(client, locking);
            client.lock().locks.is_interrupted.remove(&id);
            match result {
                Ok(()) => reply.ok(),
                Err(error) => reply.error(error),
            }
        });
    }
}

/// Returns whether a call may succeed after a download, or after the log has been sent.
pub fn may_pass(error: &Error) -> bool {
    matches!(error, Error::NotCached(_) | Error::NotFetched(_) | Error::NotHeld | Error::NoSpace)
}

/// Changes an open file for its [users](Mount::users), if they are known.
pub fn edit<T>(
    venus: &mut Venus<Disk>,
    id: Id,
    users: Option<[u32; 2]>,
    change: impl FnOnce(&mut Venus<Disk>) -> T,
) -> T {
    match users {
        Some(users) => venus.edit_for(id, &users, change),
        None => change(venus),
    }
}

/// Gives a file a size. Without a handle that can write, it opens the file for that.
pub fn resize(
    venus: &mut Venus<Disk>,
    id: Id,
    size: u64,
    program: Program,
    handle: Option<FileHandle>,
    now: Time,
) -> Result<(), Error> {
    let caller = program.process().id;
    if let Some(handle) = handle.filter(|it| Purpose::of(*it).writes()) {
        venus.note_writer(id, &program);
        return venus.edit_for(id, &[opener_of(handle), caller], |it| it.truncate(id, size, now));
    }
    let empties = if size == 0 { libc::O_TRUNC } else { 0 };
    program.open(venus, id, libc::O_WRONLY | empties)?;
    let cut = venus.edit_for(id, &[caller], |it| it.truncate(id, size, now));
    venus.close(id, OpenMode::Write).and(cut)?;
    venus.forget_pages(id);
    Ok(())
}

/// Returns the next offset of a file that has data, or the next one in a hole.
pub fn seek(venus: &Venus<Disk>, id: Id, mut offset: u64, whence: Whence) -> Result<u64, Errno> {
    let size = venus.attributes(id).map_or(0, |it| it.contents.size);
    if offset >= size {
        return Err(Errno::ENXIO);
    }
    let next = |offset| venus.next_run(id, offset).map_err(posix::errno);
    if whence == Whence::Data {
        return next(offset)?.map(|run| run.start).ok_or(Errno::ENXIO);
    }
    while let Some(run) = next(offset)?.filter(|run| run.start == offset) {
        offset = run.end;
    }
    Ok(offset)
}

/// Returns the access of a new object. The kernel has applied the umask.
pub fn access(mode: Mode, owner: Owner) -> Access {
    Access { mode: mode.bits(), owner: owner.uid, group: owner.gid }
}

/// Makes a call that may remove the object with a name, and keeps its attributes if it does.
fn unname(
    client: &Client,
    removed: &Mutex<BTreeMap<u64, FileAttr>>,
    link: &Link,
    call: impl FnOnce(&mut Venus<Disk>) -> Result<(), Error>,
) -> Result<(), Error> {
    let last = client.with(|venus| {
        let last = venus.lookup(link)?.map(|id| stat(venus, id)).transpose()?;
        call(venus).map(|()| last.filter(|it| venus.names().get(Id(it.ino.0)).is_none()))
    })?;
    if let Some(last) = last {
        lock(removed).insert(client.nodes.node(Id(last.ino.0)).0, FileAttr { nlink: 0, ..last });
    }
    Ok(())
}
