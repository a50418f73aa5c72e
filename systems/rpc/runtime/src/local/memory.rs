//! Memory that one process writes and another reads. All unsafe code of the crate is here.
//!
//! The writer seals its memory before it passes it on. Nobody can then change its size, so no
//! access ends in SIGBUS. Nobody can map it for writing again, so the writer may trust it. The
//! reader trusts nothing: it makes no reference to the bytes, and only copies them out.
#![expect(unsafe_code, reason = "Rust has no safe form of shared memory or of SCM_RIGHTS")]

use std::fs::File;
use std::io;
use std::mem::{size_of, zeroed};
use std::os::fd::{AsRawFd, FromRawFd, OwnedFd, RawFd};
use std::os::unix::net::UnixStream;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::{ptr, slice};

use bytes::Bytes;
use memmap2::{MmapOptions, MmapRaw};
use rpc::record::MAX_RECORD;

/// The number of words before the message.
const WORDS: usize = 8;

/// The offsets of the message and of the area that is lent, and the size of the memory. A page
/// takes no memory until it is used.
const MESSAGE: usize = 4 * WORDS;
const LOAN: usize = 4096 + MAX_RECORD;
const SIZE: usize = LOAN + MAX_RECORD;

/// The memory that this process writes.
pub struct Outbox(Lender);

/// The right to lend an outbox's second area, to one borrower at a time.
#[derive(Clone)]
pub struct Lender(Arc<(MmapRaw, AtomicBool)>);

/// The first bytes of that area.
struct Loan(Lender, usize);

/// The memory that the other process writes.
pub struct Inbox(MmapRaw);

impl Outbox {
    /// Creates an outbox, and passes it to the other end of the socket.
    pub fn share(socket: &UnixStream) -> io::Result<Outbox> {
        let flags = libc::MFD_CLOEXEC | libc::MFD_ALLOW_SEALING;
        // SAFETY: The name ends with a zero, and nothing else owns the new descriptor.
        let file =
            unsafe { File::from_raw_fd(check(libc::memfd_create(c"lrpc".as_ptr(), flags))?) };
        file.set_len(SIZE as u64)?;
        let memory = MmapOptions::new().len(SIZE).map_raw(&file)?;
        let seals =
            libc::F_SEAL_SHRINK | libc::F_SEAL_GROW | libc::F_SEAL_FUTURE_WRITE | libc::F_SEAL_SEAL;
        // SAFETY: The command takes a number.
        check(unsafe { libc::fcntl(file.as_raw_fd(), libc::F_ADD_SEALS, seals) })?;
        send_file(socket, file.as_raw_fd())?;
        Ok(Outbox(Lender(Arc::new((memory, AtomicBool::new(false))))))
    }

    pub fn store(&self, word: usize, value: u32) {
        word_of(&self.0.0.0, word).store(value, Ordering::Relaxed);
    }

    /// Copies bytes into the message.
    pub fn write(&mut self, offset: usize, bytes: &[u8]) {
        assert!(offset + bytes.len() <= MAX_RECORD, "The size of a message has been checked.");
        // SAFETY: The range is inside the message, to which no reference exists.
        unsafe { self.0.at(MESSAGE + offset).copy_from_nonoverlapping(bytes.as_ptr(), bytes.len()) }
    }

    /// Returns the offset of bytes in the area that is lent, if they are there.
    pub fn find(&self, bytes: &[u8]) -> Option<usize> {
        let offset = bytes.as_ptr().addr().checked_sub(self.0.at(LOAN).addr())?;
        (offset < MAX_RECORD).then_some(offset)
    }

    pub fn lender(&self) -> &Lender {
        &self.0
    }
}

impl Lender {
    /// Returns bytes in the shared memory that `fill` has written, or returns `fill` if the area is
    /// too small or in use.
    pub fn lend<F: FnOnce(&mut [u8])>(&self, length: usize, fill: F) -> Result<Bytes, F> {
        if length > MAX_RECORD || self.0.1.swap(true, Ordering::Acquire) {
            return Err(fill);
        }
        let loan = Loan(self.clone(), length);
        // SAFETY: The range is inside the area, and the flag shows that no other loan exists.
        fill(unsafe { slice::from_raw_parts_mut(self.at(LOAN), length) });
        Ok(Bytes::from_owner(loan))
    }

    fn at(&self, offset: usize) -> *mut u8 {
        self.0.0.as_mut_ptr().wrapping_add(offset)
    }
}

impl AsRef<[u8]> for Loan {
    fn as_ref(&self) -> &[u8] {
        // SAFETY: The loan keeps the mapping, and the flag and the seals exclude all writers.
        unsafe { slice::from_raw_parts(self.0.at(LOAN), self.1) }
    }
}

impl Drop for Loan {
    fn drop(&mut self) {
        self.0.0.1.store(false, Ordering::Release);
    }
}

impl Inbox {
    /// Receives the other side's outbox, and checks that reading it cannot fail.
    pub fn receive(socket: &UnixStream) -> io::Result<Inbox> {
        let file = File::from(receive_file(socket)?);
        // SAFETY: The first command takes nothing, and the second fills a struct of numbers.
        let (seals, system) = unsafe {
            let mut system: libc::statfs = zeroed();
            let seals = check(libc::fcntl(file.as_raw_fd(), libc::F_GET_SEALS))?;
            check(libc::fstatfs(file.as_raw_fd(), &raw mut system))?;
            (seals, system)
        };
        // The size is read after the seal. Huge pages could run out, and raise SIGBUS too.
        if seals & libc::F_SEAL_SHRINK == 0
            || i128::from(system.f_type) != i128::from(libc::TMPFS_MAGIC)
            || file.metadata()?.len() != SIZE as u64
        {
            return Err(io::Error::other("the other side's memory is not sealed at its size"));
        }
        MmapOptions::new().len(SIZE).map_raw_read_only(&file).map(Inbox)
    }

    pub fn load(&self, word: usize) -> u32 {
        word_of(&self.0, word).load(Ordering::Relaxed)
    }

    /// Copies out a message of `length` bytes, with `count` bytes from `offset` of the lent area
    /// inserted at `position`. Returns nothing if these numbers are nonsense.
    pub fn read(&self, [length, position, offset, count]: [usize; 4]) -> Option<Bytes> {
        let fits = |first: usize| first.checked_add(count).is_some_and(|end| end <= MAX_RECORD);
        if !fits(length) || !fits(offset) || position > length {
            return None;
        }
        let mut copy = Vec::<u8>::with_capacity(length + count);
        let rest = (MESSAGE + position, length - position);
        for (start, count) in [(MESSAGE, position), (LOAN + offset, count), rest] {
            // SAFETY: The range is inside the mapping, and fits into the capacity. If the other
            // process writes meanwhile, the copy holds a mixture, and only the copy is parsed.
            unsafe {
                let end = copy.as_mut_ptr().add(copy.len());
                ptr::copy_nonoverlapping(self.0.as_ptr().add(start), end, count);
                copy.set_len(copy.len() + count);
            }
        }
        Some(copy.into())
    }
}

/// Sends one byte if there is room. A closed socket raises no SIGPIPE.
pub fn wake(socket: &UnixStream) {
    let flags = libc::MSG_DONTWAIT | libc::MSG_NOSIGNAL;
    // SAFETY: The buffer has one byte.
    unsafe { libc::send(socket.as_raw_fd(), [0u8].as_ptr().cast(), 1, flags) };
}

/// Returns whether the other side has closed the socket, or has died.
pub fn is_closed(socket: &UnixStream) -> bool {
    let mut poll = libc::pollfd { fd: socket.as_raw_fd(), events: libc::POLLRDHUP, revents: 0 };
    // SAFETY: The array has one element.
    unsafe { libc::poll(&raw mut poll, 1, 0) > 0 }
}

fn word_of(memory: &MmapRaw, word: usize) -> &AtomicU32 {
    assert!(word < WORDS);
    // SAFETY: The word is aligned and inside the mapping, and this process accesses it only
    // atomically. A relaxed load is allowed in read-only memory.
    unsafe { &*memory.as_ptr().cast::<AtomicU32>().add(word) }
}

/// The control message that carries one descriptor. Its padding has room for a second one.
#[repr(C)]
struct Rights {
    header: libc::cmsghdr,
    files: [RawFd; 2],
}

/// Calls `sendmsg` or `recvmsg` with one byte and these rights.
fn transfer(rights: &mut Rights, call: impl Fn(&mut libc::msghdr) -> isize) -> io::Result<()> {
    let mut byte = 0u8;
    let mut vector = libc::iovec { iov_base: (&raw mut byte).cast(), iov_len: 1 };
    // SAFETY: Zeros are an empty message.
    let mut message: libc::msghdr = unsafe { zeroed() };
    (message.msg_iov, message.msg_iovlen) = (&raw mut vector, 1);
    message.msg_control = ptr::from_mut(rights).cast();
    message.msg_controllen = size_of::<Rights>() as _;
    check(call(&mut message) as i32).map(drop)
}

pub(super) fn send_file(socket: &UnixStream, file: RawFd) -> io::Result<()> {
    // SAFETY: The header consists of numbers.
    let mut rights = Rights { header: unsafe { zeroed() }, files: [file, 0] };
    (rights.header.cmsg_level, rights.header.cmsg_type) = (libc::SOL_SOCKET, libc::SCM_RIGHTS);
    rights.header.cmsg_len = (size_of::<libc::cmsghdr>() + size_of::<RawFd>()) as _;
    // SAFETY: The message points to buffers that outlive the call.
    transfer(&mut rights, |it| unsafe { libc::sendmsg(socket.as_raw_fd(), it, libc::MSG_NOSIGNAL) })
}

pub(super) fn receive_file(socket: &UnixStream) -> io::Result<OwnedFd> {
    // SAFETY: The header consists of numbers.
    let mut rights = Rights { header: unsafe { zeroed() }, files: [-1; 2] };
    let flags = libc::MSG_CMSG_CLOEXEC;
    // SAFETY: The message points to buffers that outlive the call.
    transfer(&mut rights, |it| unsafe { libc::recvmsg(socket.as_raw_fd(), it, flags) })?;
    let has_files = rights.header.cmsg_type == libc::SCM_RIGHTS;
    // SAFETY: The kernel has created these descriptors for this call. A second one is closed.
    let own = |file| (has_files && file >= 0).then(|| unsafe { OwnedFd::from_raw_fd(file) });
    let [first, _] = rights.files.map(own);
    first.ok_or_else(|| io::Error::other("the other side has passed no memory"))
}

fn check(result: i32) -> io::Result<i32> {
    if result < 0 { Err(io::Error::last_os_error()) } else { Ok(result) }
}
