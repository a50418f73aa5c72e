//! Translates the requests of FUSE into calls of the cache manager.
//!
//! One thread reads the requests. One that must wait for the network or the disk gets a thread of
//! its own, so there are at most as many as programs that wait.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::SystemTime;

use bytes::Bytes;
use coda::Venus;
use coda::object::{Access, Kind, Link, MAX_NAME_BYTES};
use coda::venus::{AttributeChange, Error, OpenMode, Replacement};
use coda::version::Id;
use coda::volume::MAX_OBJECTS;
use files::Files;
use fuser::{
    BsdFileFlags, Errno, FileAttr, FileHandle, FileType, Filesystem, FopenFlags, Generation,
    INodeNo, InitFlags, KernelConfig, LockOwner, OpenFlags, Owner, RenameFlags, ReplyAttr,
    ReplyCreate, ReplyData, ReplyDirectory, ReplyEmpty, ReplyEntry, ReplyOpen, ReplyStatfs,
    ReplyWrite, Request, TimeOrNow, WriteFlags,
};
use node::request_queue::lock;

use super::caller::Threads;
use super::client::{Client, Failed};
use super::descriptors::is_last_close;
use super::disk::Disk;
use super::posix::{self, BLOCK, TTL, errno, stat};
use super::replies::{confirm, describe, enter, forget_attributes};
use crate::remote::{now, to_time};

/// The kinds of handles of files. The cache manager counts the handles of each file.
const READER: FileHandle = FileHandle(0);
const WRITER: FileHandle = FileHandle(1);
const EXECUTOR: FileHandle = FileHandle(2);

/// The flag with which Linux opens a program that it executes.
const EXECUTES: i32 = 0x20;

/// The entries of an open folder, as they were when its listing began.
type Listing = Vec<(Id, FileType, Bytes)>;

/// The place that writes have reached when `close` returns.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum OnClose {
    Journal,
    Disk,
    /// The disk, and the servers unless the client is offline. `fsync` waits for them, too.
    Servers,
}

pub struct Mount {
    client: Arc<Client>,
    on_close: OnClose,
    threads: Threads,
    listings: Mutex<BTreeMap<u64, Listing>>,
    /// The files that are being executed, once for each handle.
    running: Arc<Mutex<Vec<INodeNo>>>,
    /// The attributes of removed objects, until the kernel forgets them. A pipe or a folder can be
    /// in use without a handle of ours.
    removed: Mutex<BTreeMap<u64, FileAttr>>,
}

impl Mount {
    pub fn new(client: Arc<Client>, on_close: OnClose) -> Mount {
        let (threads, listings, running, removed) = Default::default();
        Mount { client, on_close, threads, listings, running, removed }
    }

    /// Makes a call that may lack contents or room, and passes its result on.
    fn attempt<T>(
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
            Err(Error::NotCached(_) | Error::NoSpace) => {
                self.aside(move |it| finish(it, it.insist(id, call)))
            }
            result => finish(&self.client, result.map_err(Failed::Local)),
        }
    }

    /// Runs work on a new thread. If none can start, its dropped reply tells the kernel `EIO`.
    fn aside(&self, work: impl FnOnce(&Client) + Send + 'static) {
        let client = self.client.clone();
        _ = thread::Builder::new().spawn(move || work(&client));
    }

    fn make(&self, link: Link, kind: Kind, mode: u32, owner: Owner, reply: ReplyEntry) {
        self.client.with(|venus| {
            let created = venus.create(link, kind, access(mode, owner), now());
            enter(&self.client, venus, reply, created);
        });
    }

    fn id(&self, node: INodeNo) -> Id {
        self.client.nodes.id(node)
    }

    fn name(&self, parent: INodeNo, name: &OsStr) -> Link {
        Link::new(self.id(parent), name.as_bytes())
    }

    fn remove(&self, request: &Request, link: &Link, is_folder: bool) -> Result<(), Error> {
        let program = self.threads.program(request.pid());
        self.unname(link, |venus| {
            venus.note_unlink(link, &program, now())?;
            venus.remove(link, is_folder, now())
        })
    }

    /// Makes a call that may remove the object with a name, and keeps its attributes if it does.
    fn unname(
        &self,
        link: &Link,
        call: impl FnOnce(&mut Venus<Disk>) -> Result<(), Error>,
    ) -> Result<(), Error> {
        let last = self.client.with(|venus| {
            let last = venus.lookup(link)?.map(|id| stat(venus, id)).transpose()?;
            call(venus).map(|()| last.filter(|it| venus.names().get(Id(it.ino.0)).is_none()))
        })?;
        if let Some(last) = last {
            lock(&self.removed)
                .insert(self.client.nodes.node(Id(last.ino.0)).0, FileAttr { nlink: 0, ..last });
        }
        Ok(())
    }

    /// Makes everything durable, after some slow work.
    fn sync_after(
        &self,
        reply: ReplyEmpty,
        work: impl FnOnce(&Client) -> Result<(), Error> + Send + 'static,
    ) {
        let writes_through = self.on_close == OnClose::Servers;
        self.aside(move |client| {
            let synced = work(client).and_then(|()| client.sync_disk());
            if writes_through && synced.is_ok() {
                client.try_send_log();
            }
            confirm(reply, synced);
        });
    }

    fn sync(&self, reply: ReplyEmpty) {
        self.sync_after(reply, |_| Ok(()));
    }
}

impl Filesystem for Mount {
    fn init(&mut self, _: &Request, config: &mut KernelConfig) -> std::io::Result<()> {
        // An older kernel works without them.
        for wish in [
            InitFlags::FUSE_ATOMIC_O_TRUNC,
            InitFlags::FUSE_CACHE_SYMLINKS,
            InitFlags::FUSE_PARALLEL_DIROPS,
        ] {
            _ = config.add_capabilities(wish);
        }
        Ok(())
    }

    fn lookup(&self, _: &Request, parent: INodeNo, name: &OsStr, reply: ReplyEntry) {
        // The reply leaves under the lock, so that it is not older than an invalidation before it.
        self.client.with(|venus| match venus.lookup(&self.name(parent, name)).transpose() {
            Some(found) => enter(&self.client, venus, reply, found),
            None => reply.entry(&TTL, &posix::ABSENT, Generation(0)),
        });
    }

    fn getattr(&self, _: &Request, ino: INodeNo, _: Option<FileHandle>, reply: ReplyAttr) {
        let last = |error| lock(&self.removed).get(&ino.0).copied().ok_or(Failed::Local(error));
        self.client.with(|venus| describe(reply, stat(venus, self.id(ino)).or_else(last)));
    }

    fn forget(&self, _: &Request, ino: INodeNo, _: u64) {
        lock(&self.removed).remove(&ino.0);
    }

    fn setattr(
        &self,
        request: &Request,
        ino: INodeNo,
        mode: Option<u32>,
        owner: Option<u32>,
        group: Option<u32>,
        size: Option<u64>,
        accessed: Option<TimeOrNow>,
        modified: Option<TimeOrNow>,
        _: Option<SystemTime>,
        handle: Option<FileHandle>,
        _: Option<SystemTime>,
        _: Option<SystemTime>,
        _: Option<SystemTime>,
        _: Option<BsdFileFlags>,
        _: bool,
        reply: ReplyAttr,
    ) {
        let now = now();
        let time =
            |time| if let TimeOrNow::SpecificTime(time) = time { to_time(time) } else { now };
        let (mode, accessed, modified) =
            (mode.map(|it| it as u16), accessed.map(time), modified.map(time));
        let change = AttributeChange { mode, owner, group, accessed, modified };
        let resize = size.map(|size| (size, self.threads.program(request.pid())));
        let set = move |venus: &mut Venus<Disk>, id| {
            match resize {
                Some((size, program)) if handle == Some(WRITER) => {
                    venus.note_writer(id, &program);
                    venus.truncate(id, size, now)?;
                }
                Some((size, program)) => {
                    let empties = if size == 0 { libc::O_TRUNC } else { 0 };
                    program.open(venus, id, libc::O_WRONLY | empties)?;
                    let cut = venus.truncate(id, size, now);
                    venus.close(id, OpenMode::Write).and(cut)?;
                    venus.forget_pages(id);
                }
                None => {}
            }
            if size.is_none() || change != AttributeChange::default() {
                venus.set_attributes(id, change, now)?;
            }
            stat(venus, id)
        };
        self.attempt(ino, set, |_, result| describe(reply, result));
    }

    fn readlink(&self, _: &Request, ino: INodeNo, reply: ReplyData) {
        match self.client.with(|venus| venus.names().get(self.id(ino))).map(|it| it.kind) {
            Some(Kind::Symlink(target)) => reply.data(&target),
            Some(_) => reply.error(Errno::EINVAL),
            None => reply.error(Errno::ESTALE),
        }
    }

    fn mknod(
        &self,
        _: &Request,
        parent: INodeNo,
        name: &OsStr,
        mode: u32,
        _: u32,
        device: u32,
        owner: Owner,
        reply: ReplyEntry,
    ) {
        match posix::kind(mode, device) {
            Some(kind) => self.make(self.name(parent, name), kind, mode, owner, reply),
            None => reply.error(Errno::EINVAL),
        }
    }

    fn mkdir(
        &self,
        _: &Request,
        parent: INodeNo,
        name: &OsStr,
        mode: u32,
        _: u32,
        owner: Owner,
        reply: ReplyEntry,
    ) {
        self.make(self.name(parent, name), Kind::Folder, mode, owner, reply);
    }

    fn symlink(
        &self,
        _: &Request,
        parent: INodeNo,
        name: &OsStr,
        target: &Path,
        owner: Owner,
        reply: ReplyEntry,
    ) {
        let kind = Kind::Symlink(Bytes::copy_from_slice(target.as_os_str().as_bytes()));
        self.make(self.name(parent, name), kind, 0o777, owner, reply);
    }

    fn unlink(&self, request: &Request, parent: INodeNo, name: &OsStr, reply: ReplyEmpty) {
        confirm(reply, self.remove(request, &self.name(parent, name), false));
    }

    fn rmdir(&self, request: &Request, parent: INodeNo, name: &OsStr, reply: ReplyEmpty) {
        confirm(reply, self.remove(request, &self.name(parent, name), true));
    }

    fn rename(
        &self,
        request: &Request,
        parent: INodeNo,
        name: &OsStr,
        new_parent: INodeNo,
        new_name: &OsStr,
        flags: RenameFlags,
        _: Option<Owner>,
        reply: ReplyEmpty,
    ) {
        let how = match flags.bits() {
            0 => Replacement::Replace,
            1 => Replacement::Refuse,
            2 => Replacement::Exchange,
            _ => return reply.error(Errno::EINVAL),
        };
        let (from, to) = (self.name(parent, name), self.name(new_parent, new_name));
        let program = self.threads.program(request.pid());
        let rename = |venus: &mut Venus<Disk>| {
            venus.note_rename(&from, &to, how, &program, now())?;
            venus.rename(&from, &to, how, now())
        };
        confirm(reply, self.unname(&to, rename));
    }

    fn link(&self, _: &Request, ino: INodeNo, parent: INodeNo, name: &OsStr, reply: ReplyEntry) {
        self.client.with(|venus| {
            // The node of detached readers has a spare id, and cannot get a name.
            let id = self.id(ino);
            let linked = venus.link(id, self.name(parent, name), now());
            enter(&self.client, venus, reply, linked.map(|()| id));
        });
    }

    fn open(&self, request: &Request, ino: INodeNo, flags: OpenFlags, _: bool, reply: ReplyOpen) {
        let mode = posix::open_mode(flags.0);
        // Without write access, the kernel notices a running program only after the truncation.
        let only_truncates = flags.0 & (libc::O_ACCMODE | libc::O_TRUNC) == libc::O_TRUNC;
        if only_truncates && lock(&self.running).contains(&ino) {
            return reply.error(Errno::ETXTBSY);
        }
        let running = self.running.clone();
        let handle = match mode {
            OpenMode::Read if flags.0 & EXECUTES != 0 => EXECUTOR,
            OpenMode::Read => READER,
            _ => WRITER,
        };
        let program = self.threads.program(request.pid());
        let open = move |venus: &mut Venus<Disk>, id| program.open(venus, id, flags.0);
        self.attempt(ino, open, move |client, result| match result {
            Ok(is_rewritten) => {
                let mut flags = FopenFlags::empty();
                flags.set(FopenFlags::FOPEN_KEEP_CACHE, !is_rewritten);
                flags.set(FopenFlags::FOPEN_NOFLUSH, mode == OpenMode::Read);
                forget_attributes(client, ino, is_rewritten);
                lock(&running).extend((handle == EXECUTOR).then_some(ino));
                reply.opened(handle, flags);
            }
            Err(failed) => reply.error(errno(failed)),
        });
    }

    fn create(
        &self,
        _: &Request,
        parent: INodeNo,
        name: &OsStr,
        mode: u32,
        _: u32,
        flags: i32,
        _: bool,
        owner: Owner,
        reply: ReplyCreate,
    ) {
        let create = |venus: &mut Venus<Disk>| {
            let id =
                venus.create(self.name(parent, name), Kind::File, access(mode, owner), now())?;
            venus.open(id, OpenMode::Write, now()).and_then(|_| stat(venus, id))
        };
        match self.client.with(create) {
            Ok(it) => reply.created(&TTL, &it, Generation(0), WRITER, FopenFlags::FOPEN_KEEP_CACHE),
            // Another client has just created it. This error makes the kernel look again.
            Err(Error::Exists) if flags & libc::O_EXCL == 0 => reply.error(Errno::ESTALE),
            Err(error) => reply.error(errno(error)),
        }
    }

    fn read(
        &self,
        _: &Request,
        ino: INodeNo,
        handle: FileHandle,
        offset: u64,
        size: u32,
        _: OpenFlags,
        _: Option<LockOwner>,
        reply: ReplyData,
    ) {
        if handle == WRITER {
            self.client.with(|venus| venus.note_read_by_writer(self.id(ino)));
        }
        match self.client.with(|venus| venus.read(self.id(ino), offset, size as usize)) {
            Ok(bytes) => reply.data(&bytes),
            Err(error) => reply.error(errno(error)),
        }
    }

    fn write(
        &self,
        _: &Request,
        ino: INodeNo,
        _: FileHandle,
        offset: u64,
        bytes: &[u8],
        how: WriteFlags,
        flags: OpenFlags,
        _: Option<LockOwner>,
        reply: ReplyWrite,
    ) {
        // The kernel appends at the size that it remembers, which may be that of an older version.
        let appends = flags.0 & libc::O_APPEND != 0 && !how.contains(WriteFlags::FUSE_WRITE_CACHE);
        let (id, at, length) = (self.id(ino), (!appends).then_some(offset), bytes.len() as u32);
        let write = move |venus: &mut Venus<Disk>, bytes: &[u8]| {
            venus
                .write(id, at, bytes, now())
                .map(|at| (at != offset).then(|| venus.forget_pages(id)))
        };
        let finish = move |result: Result<_, Failed>| match result {
            Ok(_) => reply.written(length),
            Err(failed) => reply.error(errno(failed)),
        };
        match self.client.with(|venus| write(venus, bytes)) {
            Err(Error::NotCached(_) | Error::NoSpace) => {
                let bytes = bytes.to_vec();
                self.aside(move |client| finish(client.insist(id, |venus| write(venus, &bytes))));
            }
            result => finish(result.map_err(Failed::Local)),
        }
    }

    fn flush(
        &self,
        request: &Request,
        ino: INodeNo,
        handle: FileHandle,
        _: LockOwner,
        reply: ReplyEmpty,
    ) {
        if handle != WRITER {
            return reply.ok();
        }
        let (id, thread) = (self.id(ino), request.pid());
        let flushed = self.client.with(|venus| venus.flush(id));
        if flushed.is_err() || self.on_close == OnClose::Journal {
            return confirm(reply, flushed);
        }
        // The kernel does not wait for the release, so the last close must store a truncation.
        self.sync_after(reply, move |client| {
            if client.with(|venus| venus.is_emptied(id)) && is_last_close(id, thread) {
                client.with(|venus| venus.store(id))?;
            }
            Ok(())
        });
    }

    fn release(
        &self,
        _: &Request,
        ino: INodeNo,
        handle: FileHandle,
        _: OpenFlags,
        _: Option<LockOwner>,
        _: bool,
        reply: ReplyEmpty,
    ) {
        let mode = if handle == WRITER { OpenMode::Write } else { OpenMode::Read };
        if handle == EXECUTOR {
            let mut running = lock(&self.running);
            _ = running.iter().position(|it| *it == ino).map(|index| running.swap_remove(index));
        }
        let closed = self.client.with(|venus| {
            let id = self.id(ino);
            let closed = venus.close(id, mode);
            if id.is_spare() && venus.attributes(id).is_none() {
                self.client.nodes.remove(id);
            }
            closed
        });
        confirm(
            reply,
            closed.map(|is_rewritten| forget_attributes(&self.client, ino, is_rewritten)),
        );
    }

    fn fsync(&self, _: &Request, ino: INodeNo, _: FileHandle, _: bool, reply: ReplyEmpty) {
        match self.client.with(|venus| venus.store(self.id(ino))) {
            Ok(_) => self.sync(reply),
            Err(error) => reply.error(errno(error)),
        }
    }

    fn opendir(&self, _: &Request, _: INodeNo, _: OpenFlags, reply: ReplyOpen) {
        let mut listings = lock(&self.listings);
        let handle = listings.last_key_value().map_or(0, |(last, _)| last + 1);
        listings.insert(handle, Listing::new());
        reply.opened(FileHandle(handle), FopenFlags::empty());
    }

    fn readdir(
        &self,
        _: &Request,
        ino: INodeNo,
        handle: FileHandle,
        offset: u64,
        mut reply: ReplyDirectory,
    ) {
        let mut listings = lock(&self.listings);
        let listing = listings.entry(handle.0).or_default();
        if offset == 0 || listing.is_empty() {
            let (names, id) = self.client.with(|venus| (venus.names().clone(), self.id(ino)));
            let Some(folder) = names.get(id) else { return reply.error(Errno::ENOENT) };
            let dots = [
                (&b"."[..], folder.id),
                (b"..", folder.links.first().map_or(Id::ROOT, |it| it.parent)),
            ];
            let entry = |(name, id)| {
                Some((id, posix::file_type(&names.get(id)?.kind), Bytes::copy_from_slice(name)))
            };
            *listing = dots.into_iter().chain(names.entries(folder.id)).filter_map(entry).collect();
        }
        for (index, (id, kind, name)) in listing.iter().enumerate().skip(offset as usize) {
            if reply.add(INodeNo(id.0), index as u64 + 1, *kind, OsStr::from_bytes(name)) {
                break;
            }
        }
        reply.ok();
    }

    fn releasedir(
        &self,
        _: &Request,
        _: INodeNo,
        handle: FileHandle,
        _: OpenFlags,
        reply: ReplyEmpty,
    ) {
        lock(&self.listings).remove(&handle.0);
        reply.ok();
    }

    fn fsyncdir(&self, _: &Request, _: INodeNo, _: FileHandle, _: bool, reply: ReplyEmpty) {
        self.sync(reply);
    }

    /// Reports the bytes of the volume as used, and the room for one more file as free.
    fn statfs(&self, _: &Request, _: INodeNo, reply: ReplyStatfs) {
        let (totals, limit) = self.client.with(|venus| (venus.names().totals(), venus.limit()));
        let free = limit.min(self.client.disk.space().unwrap_or_default().free) / u64::from(BLOCK);
        let (blocks, objects) = (
            totals.bytes.div_ceil(BLOCK.into()) + free,
            MAX_OBJECTS.saturating_sub(totals.objects),
        );
        reply.statfs(blocks, free, free, MAX_OBJECTS, objects, BLOCK, MAX_NAME_BYTES as u32, BLOCK);
    }
}

/// Returns the access of a new object. The kernel has applied the umask.
fn access(mode: u32, owner: Owner) -> Access {
    Access { mode: mode as u16, owner: owner.uid, group: owner.gid }
}
