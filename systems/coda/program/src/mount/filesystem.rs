//! Translates the requests of FUSE into calls of the cache manager.
//!
//! One thread reads the requests. One that must wait for the network or the disk gets a thread of
//! its own, so there are at most as many as programs that wait.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;

use bytes::Bytes;
use coda::Venus;
use coda::object::{Kind, Link, MAX_NAME_BYTES};
use coda::venus::{AttributeChange, Caller, Error, OpenMode, Replacement};
use coda::volume::MAX_OBJECTS;
use files::Files;
use fuser::{
    Errno, FallocateFlags, FileHandle, FileType, Filesystem, FopenFlags, Generation, INodeNo,
    InitFlags, KernelConfig, LockOwner, LockType, Mode, OpenFlags, Owner, RenameFlags, ReplyAttr,
    ReplyCreate, ReplyData, ReplyDirectory, ReplyEmpty, ReplyEntry, ReplyLock, ReplyLseek,
    ReplyOpen, ReplyStatfs, ReplyWrite, ReplyXattr, Request, RequestId, SecurityContext, SetAttr,
    TimeOrNow, Whence, WriteFlags, XattrFlags,
};
use node::request_queue::lock;

use super::calls::{Listing, Mount, Reach, access, edit, may_pass, resize, seek};
use super::client::{Client, Failed};
use super::descriptors::is_last_close;
use super::disk::Disk;
use super::handles::Purpose;
use super::locks::Blocking;
use super::posix::{self, BLOCK, TTL, errno, stat};
use super::replies::{confirm, describe, enter, forget_attributes};
use super::{locks, privileges, xattrs};
use crate::remote::{now, to_time};

impl Filesystem for Mount {
    fn init(&mut self, _: &Request, config: &mut KernelConfig) -> std::io::Result<()> {
        // An older kernel works without them.
        for wish in [
            InitFlags::FUSE_ATOMIC_O_TRUNC,
            InitFlags::FUSE_CACHE_SYMLINKS,
            InitFlags::FUSE_PARALLEL_DIROPS,
            InitFlags::FUSE_POSIX_LOCKS,
            InitFlags::FUSE_FLOCK_LOCKS,
            InitFlags::FUSE_HANDLE_KILLPRIV_V2,
        ] {
            _ = config.add_capabilities(wish);
        }
        self.can_bypass_pages =
            config.add_capabilities(InitFlags::FUSE_DIRECT_IO_ALLOW_MMAP).is_ok();
        // The parts of a large direct append must arrive in turn, because each goes to the end.
        config.remove_capabilities(InitFlags::FUSE_ASYNC_DIO);
        Ok(())
    }

    fn lookup(&self, _: &Request, parent: INodeNo, name: &OsStr, reply: ReplyEntry) {
        self.enter(reply, |venus| venus.lookup(&self.name(parent, name)));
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
        wanted: SetAttr,
        handle: Option<FileHandle>,
        clears_set_id: bool,
        reply: ReplyAttr,
    ) {
        let SetAttr { size, uid: owner, gid: group, .. } = wanted;
        if (size.is_some() || owner.is_some() || group.is_some())
            && let Err(error) = privileges::revoke(&self.client, ino, clears_set_id)
        {
            return reply.error(errno(error));
        }
        let now = now();
        let time =
            |time| if let TimeOrNow::SpecificTime(time) = time { to_time(time) } else { now };
        let change = AttributeChange {
            mode: wanted.mode.map(|it| it.bits()),
            owner,
            group,
            accessed: wanted.atime.map(time),
            modified: wanted.mtime.map(time),
        };
        let resizer = size.map(|size| (size, self.threads.program(request.pid())));
        let set = move |venus: &mut Venus<Disk>, id| {
            if let Some((size, program)) = resizer {
                resize(venus, id, size, program, handle, now)?;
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
        file_type: FileType,
        mode: Mode,
        _: Mode,
        device: u32,
        owner: Owner,
        _: &[SecurityContext<'_>],
        reply: ReplyEntry,
    ) {
        match posix::kind(file_type, device) {
            Some(kind) => self.make(self.name(parent, name), kind, mode, owner, reply),
            None => reply.error(Errno::EINVAL),
        }
    }

    fn mkdir(
        &self,
        _: &Request,
        parent: INodeNo,
        name: &OsStr,
        mode: Mode,
        _: Mode,
        owner: Owner,
        _: &[SecurityContext<'_>],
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
        _: &[SecurityContext<'_>],
        reply: ReplyEntry,
    ) {
        let kind = Kind::Symlink(Bytes::copy_from_slice(target.as_os_str().as_bytes()));
        self.make(self.name(parent, name), kind, Mode::from_bits_truncate(0o777), owner, reply);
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
        self.rename_link(request, from, to, how, reply);
    }

    fn link(&self, _: &Request, ino: INodeNo, parent: INodeNo, name: &OsStr, reply: ReplyEntry) {
        // The node of detached readers has a spare id, and cannot get a name.
        let id = self.id(ino);
        self.take_name(self.name(parent, name), move |client, link| match link {
            Ok(link) => client.with(|venus| {
                let linked = venus.link(id, link, now());
                enter(client, venus, reply, linked.map(|()| id), true);
            }),
            Err(error) => reply.error(error),
        });
    }

    fn open(
        &self,
        request: &Request,
        ino: INodeNo,
        flags: OpenFlags,
        clears_set_id: bool,
        reply: ReplyOpen,
    ) {
        let mode = posix::open_mode(flags.0);
        // Without write access, the kernel notices a running program only after the truncation.
        let only_truncates = flags.0 & (libc::O_ACCMODE | libc::O_TRUNC) == libc::O_TRUNC;
        if only_truncates && lock(&self.running).contains(&ino) {
            return reply.error(Errno::ETXTBSY);
        }
        if flags.0 & libc::O_TRUNC != 0
            && let Err(error) = privileges::revoke(&self.client, ino, clears_set_id)
        {
            return reply.error(errno(error));
        }
        let running = self.running.clone();
        let can_bypass_pages = self.can_bypass_pages;
        let purpose = Purpose::of_flags(flags.0);
        let program = self.threads.program(request.pid());
        let handle = self.handles.next(purpose, program.process().id);
        let open = move |venus: &mut Venus<Disk>, id| program.open(venus, id, flags.0);
        self.attempt(ino, open, move |client, result| match result {
            Ok(is_rewritten) => {
                let mut flags = FopenFlags::empty();
                flags.set(FopenFlags::FOPEN_KEEP_CACHE, !is_rewritten);
                let id = client.nodes.id(ino);
                let shared = client.lock();
                let is_direct = can_bypass_pages && shared.venus.bypasses_pages(id, mode);
                // A flush also ends the locks of its process.
                let is_locked = shared.locks.table.is_locked(id);
                drop(shared);
                flags.set(FopenFlags::FOPEN_DIRECT_IO, is_direct);
                flags.set(FopenFlags::FOPEN_NOFLUSH, mode == OpenMode::Read && !is_locked);
                forget_attributes(client, ino, is_rewritten);
                lock(&running).extend((purpose == Purpose::Execute).then_some(ino));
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
        mode: Mode,
        _: Mode,
        flags: OpenFlags,
        _: bool,
        owner: Owner,
        _: &[SecurityContext<'_>],
        reply: ReplyCreate,
    ) {
        // No process has missed a version of a new file, so its opener is not looked up.
        let handle = self.handles.next(Purpose::of_flags(flags.0 | libc::O_TRUNC), 0);
        let is_exclusive = flags.0 & libc::O_EXCL != 0;
        let create = move |venus: &mut Venus<Disk>, link| {
            let id = venus.create(link, Kind::File, access(mode, owner), now())?;
            venus.open(id, OpenMode::Write, now()).and_then(|_| stat(venus, id))
        };
        let finish = move |client: &Client, link: Result<Link, Errno>| {
            let caching = FopenFlags::FOPEN_KEEP_CACHE;
            match link.and_then(|link| client.with(|venus| create(venus, link)).map_err(errno)) {
                Ok(it) => reply.created(&TTL, &it, Generation(0), handle, caching),
                // Another client has just created it. This error makes the kernel look again.
                Err(Errno::EEXIST) if !is_exclusive => reply.error(Errno::ESTALE),
                Err(error) => reply.error(error),
            }
        };
        let link = self.name(parent, name);
        if is_exclusive { self.take_name(link, finish) } else { finish(&self.client, Ok(link)) }
    }

    fn read(
        &self,
        request: &Request,
        ino: INodeNo,
        handle: FileHandle,
        offset: u64,
        size: u32,
        _: OpenFlags,
        _: Option<LockOwner>,
        reply: ReplyData,
    ) {
        if Purpose::of(handle).writes() {
            self.note_read(request, ino, handle);
        }
        match self.client.with(|venus| venus.read(self.id(ino), offset, size as usize)) {
            Ok(bytes) => reply.data(&bytes),
            Err(Error::NotFetched(_)) => self.aside(move |client| {
                match client.read_streamed(client.nodes.id(ino), offset, size as usize) {
                    Ok(bytes) => reply.data(&bytes),
                    Err(failed) => reply.error(errno(failed)),
                }
            }),
            Err(error) => reply.error(errno(error)),
        }
    }

    fn write(
        &self,
        request: &Request,
        ino: INodeNo,
        handle: FileHandle,
        offset: u64,
        bytes: &[u8],
        how: WriteFlags,
        flags: OpenFlags,
        _: Option<LockOwner>,
        reply: ReplyWrite,
    ) {
        let is_mapped = how.contains(WriteFlags::FUSE_WRITE_CACHE);
        let clears_set_id = how.contains(WriteFlags::FUSE_WRITE_KILL_SUIDGID);
        if !is_mapped && let Err(error) = privileges::revoke(&self.client, ino, clears_set_id) {
            return reply.error(errno(error));
        }
        // The kernel appends at the size that it remembers, which may be that of an older version.
        let appends = flags.0 & libc::O_APPEND != 0 && !is_mapped;
        let (id, at, length) = (self.id(ino), (!appends).then_some(offset), bytes.len() as u32);
        // The kernel does not know which process has changed a mapped page.
        let users = if is_mapped { None } else { self.users(request, ino, handle) };
        let write = move |venus: &mut Venus<Disk>, bytes: &[u8]| {
            edit(venus, id, users, |it| it.write(id, at, bytes, now()))
                .map(|at| (at != offset).then(|| venus.forget_pages(id)))
        };
        let finish = move |result: Result<_, Failed>| match result {
            Ok(_) => reply.written(length),
            Err(failed) => reply.error(errno(failed)),
        };
        match self.client.with(|venus| write(venus, bytes)) {
            Err(error) if may_pass(&error) => {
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
        owner: LockOwner,
        reply: ReplyEmpty,
    ) {
        let id = self.id(ino);
        let thread = request.pid();
        let writes = Purpose::of(handle).writes();
        let flushed = if writes { self.client.with(|venus| venus.flush(id)) } else { Ok(()) };
        locks::unlock(&self.client, ino, |all, it, now| {
            all.unlock(it, owner.0, [0, u64::MAX], now)
        });
        if !writes || flushed.is_err() || self.on_close == Reach::Journal {
            return confirm(reply, flushed);
        }
        // The kernel does not wait for the release, so the last close must store a truncation.
        self.sync_after(self.on_close, reply, move |client| {
            if client.with(|venus| venus.is_emptied(id))
                && is_last_close(client.disk.root(), id, thread)
            {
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
        let mode = if Purpose::of(handle).writes() { OpenMode::Write } else { OpenMode::Read };
        if Purpose::of(handle) == Purpose::Execute {
            let mut running = lock(&self.running);
            _ = running.iter().position(|it| *it == ino).map(|index| running.swap_remove(index));
        }
        locks::unlock(&self.client, ino, |all, file, now| all.close(file, handle.0, now));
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
            let Some(entries) = self.list(ino) else { return reply.error(Errno::ENOENT) };
            *listing = entries;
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

    fn setxattr(
        &self,
        _: &Request,
        ino: INodeNo,
        name: &OsStr,
        value: &[u8],
        flags: XattrFlags,
        _: u32,
        _: bool,
        reply: ReplyEmpty,
    ) {
        self.set_xattr(ino, name, Some(value), flags, reply);
    }

    fn removexattr(&self, _: &Request, ino: INodeNo, name: &OsStr, reply: ReplyEmpty) {
        self.set_xattr(ino, name, None, XattrFlags::XATTR_REPLACE, reply);
    }

    fn getxattr(&self, _: &Request, ino: INodeNo, name: &OsStr, room: u32, reply: ReplyXattr) {
        let value = self.client.with(|venus| xattrs::get(venus, self.id(ino), name.as_bytes()));
        xattrs::respond(reply, room, value);
    }

    fn listxattr(&self, request: &Request, ino: INodeNo, room: u32, reply: ReplyXattr) {
        let names = self.client.with(|venus| xattrs::list(venus, self.id(ino), request.uid()));
        xattrs::respond(reply, room, names);
    }

    fn getlk(
        &self,
        _: &Request,
        ino: INodeNo,
        handle: FileHandle,
        owner: LockOwner,
        first: u64,
        last: u64,
        kind: LockType,
        reply: ReplyLock,
    ) {
        let lock = locks::describe(handle, owner, [first, last], kind, 0);
        self.aside(move |client| locks::report_blocker(client, ino, lock, reply));
    }

    fn setlk(
        &self,
        request: &Request,
        ino: INodeNo,
        handle: FileHandle,
        owner: LockOwner,
        first: u64,
        last: u64,
        kind: LockType,
        process: u32,
        waits: bool,
        reply: ReplyEmpty,
    ) {
        let lock = locks::describe(handle, owner, [first, last], kind, process);
        let blocking = if waits { Blocking::Fcntl } else { Blocking::Never };
        self.set_lock(request, ino, lock, kind, blocking, reply);
    }

    fn flock(
        &self,
        request: &Request,
        ino: INodeNo,
        handle: FileHandle,
        owner: LockOwner,
        kind: LockType,
        process: u32,
        waits: bool,
        reply: ReplyEmpty,
    ) {
        let lock = locks::describe(handle, owner, [0, i64::MAX as u64], kind, process);
        let blocking = if waits { Blocking::Flock } else { Blocking::Never };
        self.set_lock(request, ino, lock, kind, blocking, reply);
    }

    fn interrupt(&self, _: &Request, request: RequestId) -> Result<(), Errno> {
        locks::interrupt(&self.client, request);
        Ok(())
    }

    /// Punches holes. It reserves no room, so `posix_fallocate` falls back to writes.
    fn fallocate(
        &self,
        request: &Request,
        ino: INodeNo,
        handle: FileHandle,
        offset: u64,
        length: u64,
        mode: FallocateFlags,
        reply: ReplyEmpty,
    ) {
        if mode != FallocateFlags::FALLOC_FL_PUNCH_HOLE | FallocateFlags::FALLOC_FL_KEEP_SIZE {
            return reply.error(Errno::EOPNOTSUPP);
        }
        // This request does not say whether its process may keep the bits.
        if let Err(error) = privileges::revoke(&self.client, ino, request.uid() != Some(0)) {
            return reply.error(errno(error));
        }
        let end = offset.saturating_add(length);
        let users = self.users(request, ino, handle);
        let punch = move |venus: &mut Venus<Disk>, id| {
            edit(venus, id, users, |it| it.punch_hole(id, offset..end, now()))
        };
        self.attempt(ino, punch, |_, result| confirm(reply, result));
    }

    fn lseek(
        &self,
        _: &Request,
        ino: INodeNo,
        _: FileHandle,
        offset: u64,
        whence: Whence,
        reply: ReplyLseek,
    ) {
        match self.client.with(|venus| seek(venus, self.id(ino), offset, whence)) {
            Ok(offset) => reply.offset(offset),
            Err(error) => reply.error(error),
        }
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
