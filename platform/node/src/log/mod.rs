//! The write-ahead log. Frames become durable in the order in which they were appended, each
//! completely or not at all. After a restart, a durable frame is read back unchanged or reported as
//! damaged.
//!
//! The log is a folder of segments of a fixed size, which are filled with zeros before use, so that
//! a sync writes data but no metadata. The log does not interpret its frames. `format.rs` has the
//! layout, and `recover.rs` the rules of recovery.
//!
//! [`Log::append`] fills a buffer, [`Log::write`] passes the buffer to the operating system, and
//! [`Log::sync`] makes it durable. After a failed write or sync the content of the disk is unknown.
//! A retry could report success for pages that the system has already dropped (Rebello et al., "Can
//! Applications Recover from fsync Failures?", 2020), so the log refuses all further operations.
//!
//! # Guarantees
//!
//! Each fault is followed by its result:
//!
//! - the process is killed at any point: all written frames are recovered.
//! - the machine loses power, also during recovery, and any subset of the sectors written since the
//!   last sync is lost: all synced frames are recovered, and a prefix of the others.
//! - any flipped byte, or any lost, duplicated, misplaced or outdated sector, in data that a later
//!   frame or the next segment proves to be durable; any flipped byte in the last synced batch:
//!   refused.
//! - a truncated file: refused if frames are missing, otherwise extended again.
//! - a missing, renamed or grown segment, or one of another node or cluster: refused by name.
//! - a failed write or sync: the process stops.
//!
//! These gaps remain:
//!
//! - If complete sectors of the *last* synced batch turn into zeros and nothing was written later,
//!   they look exactly like a torn unsynced write, and recovery discards them. A disk that
//!   acknowledges a flush without performing it can thus lose its last batch unnoticed. Every later
//!   frame closes this gap for all frames before it.
//! - The same holds if someone removes the last segment together with its prepared successor, or
//!   the whole directory.
//! - A 32-bit checksum misses one in 2^32 random corruptions, and it does not protect against an
//!   adversary who writes the disk.
//! - A disk that tears writes *within* 512 bytes causes an error. This is safe, but the node does
//!   not start without help.
//!
//! With direct I/O, each batch rewrites the last page of 4 KiB.

mod checkpoint;
pub mod damage;
mod error;
mod folder;
mod format;
#[cfg(feature = "fuzzing")]
mod fuzz;
mod pages;
mod recover;
mod repair;
mod rewrite;
mod segment;
mod stale;
mod wal_folder;
mod wal_note;

use std::fs::File;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Instant;

pub(crate) use checkpoint::incomplete_checkpoint_bytes;
pub use checkpoint::{PendingCheckpoint, write_checkpoint};
pub use error::LogError;
use folder::lock_both;
pub(crate) use folder::own_files;
pub use folder::{
    LOCK, create_dir, exists, file_of_later_version, has_log, lock, owner, quoted, segment_folder,
};
use format::{
    FRAME_HEADER, FrameCodec, PAGE, SEGMENT_HEADER, SegmentHeader, frame_size, new_header,
};
pub use format::{Identity, MAX_FRAME, VERSION};
#[cfg(feature = "fuzzing")]
pub use fuzz::fuzz;
use pages::PageWriter;
pub use recover::{Opened, UnfinishedWrite};
pub use repair::DamagedLog;
pub use rewrite::{convert_format_1, create_from_checkpoint};
pub use segment::SEGMENT;
use segment::SegmentPreparer;
pub(crate) use stale::StaleMark;
pub use stale::remove_stale_mark;
pub use wal_folder::{
    check_segments_have_data, check_wal_folder, set_segments_aside, use_wal_folder,
};
pub use wal_note::is_same;

use crate::gate::Gate;
use crate::health::Health;

/// The capacity in bytes that the write buffer keeps between writes: more than any usual batch, and
/// little compared to a frame of [`MAX_FRAME`].
const BUFFER_CAPACITY: usize = 4 << 20;

/// An open log. Dropping it loses the frames that were appended but not written.
///
/// Frames are numbered from 1. Three sequence numbers describe their state:
/// `durable <= written <= next`. Frames below `durable` survive any crash.
#[derive(Debug)]
pub struct Log {
    dir: PathBuf,
    /// The folder of the segments: `dir`, or the one that a file in it names.
    wal: PathBuf,
    /// It is dropped before the locks, because its thread writes into the folder.
    preparer: SegmentPreparer,
    /// Keep the folders locked.
    _locks: Vec<File>,
    locked_at: Instant,
    segment_size: u64,
    /// The segment that is being written, and its number.
    writer: PageWriter,
    segment: u64,
    /// The segment of the next appended frame: that of `writer`, or one that the next write
    /// creates.
    header: SegmentHeader,
    codec: FrameCodec,
    /// The position of the next appended frame in its segment.
    end: usize,
    /// The frames that are appended but not written.
    buffer: Vec<u8>,
    /// The positions in the buffer at which new segments start.
    new_segments: Vec<(usize, SegmentHeader)>,
    next: u64,
    written: u64,
    durable: u64,
    /// See [`Log::size`].
    size: u64,
    is_poisoned: bool,
    gate: Option<Arc<Gate>>,
    /// The node that waits with the log if the disk has no room for a segment.
    health: Option<Arc<Health>>,
}

impl Log {
    /// Opens the log in `dir`, or creates it, and passes the payload of every durable frame to
    /// `on_frame`, in order: first those of the latest checkpoint, then those of the log after it.
    /// Every frame that `on_frame` has received is durable when this function returns.
    ///
    /// # Errors
    /// Fails if the folder is in use or belongs to another node, if the log is damaged, if
    /// `on_frame` rejects a frame, or if the disk fails. The log is then unchanged, except that the
    /// remains of an unfinished write may have been cleared.
    pub fn open(
        dir: &Path,
        identity: Identity,
        on_frame: impl FnMut(&[u8]) -> Result<(), String>,
    ) -> Result<(Log, Opened), LogError> {
        Log::open_with(dir, identity, SEGMENT, on_frame)
    }

    /// Opens a log like [`Log::open`], and gives new segments a size of `segment_size` bytes.
    ///
    /// # Errors
    /// See [`Log::open`].
    pub fn open_with(
        dir: &Path,
        identity: Identity,
        segment_size: u64,
        mut on_frame: impl FnMut(&[u8]) -> Result<(), String>,
    ) -> Result<(Log, Opened), LogError> {
        let segment_size = segment_size.max(1).next_multiple_of(PAGE as u64);
        let ((wal, _locks), locked_at) = (lock_both(dir)?, Instant::now());
        let from = checkpoint::latest(dir)?;
        if let Some(next) = from {
            checkpoint::read(dir, identity, next, &mut on_frame)?;
        }
        checkpoint::remove_obsolete(dir)?;
        let mut recovered = recover::recover(&wal, identity, VERSION, from, &mut on_frame)?;
        let created = recovered.is_none();
        let missing = |evidence: &str| LogError::Missing {
            file: wal.join("*.log"),
            evidence: evidence.into(),
        };
        if created && (from.is_some() || exists(dir)?) {
            return Err(missing(&format!("{} shows that the node had a log", dir.display())));
        }
        if created {
            segment::create(&wal, &new_header(identity, 1, 1, segment_size))?;
            recovered = recover::recover(&wal, identity, VERSION, None, &mut on_frame)?;
        }
        let recovered = recovered.ok_or_else(|| missing("it has just been created"))?;
        let preparer = SegmentPreparer::start(&wal, recovered.header.number + 1, segment_size)
            .map_err(LogError::io("start a thread for", dir))?;
        let log = Log {
            dir: dir.to_owned(),
            wal,
            _locks,
            locked_at,
            preparer,
            segment_size,
            segment: recovered.header.number,
            writer: recovered.writer,
            codec: FrameCodec::new(&recovered.header),
            header: recovered.header,
            end: recovered.end,
            buffer: Vec::new(),
            new_segments: Vec::new(),
            next: recovered.next,
            written: recovered.next,
            durable: recovered.next,
            size: recovered.opened.bytes,
            is_poisoned: false,
            gate: None,
            health: None,
        };
        Ok((log, Opened { created, ..recovered.opened }))
    }

    /// Appends one frame to the write buffer, without I/O, and returns its sequence number.
    /// `encode` must append the payload to the vector and must not change its other bytes.
    ///
    /// # Errors
    /// Fails if the payload is larger than [`MAX_FRAME`]. The log is then unchanged.
    pub fn append(&mut self, encode: impl FnOnce(&mut Vec<u8>)) -> Result<u64, LogError> {
        let start = self.buffer.len();
        self.buffer.resize(start + FRAME_HEADER, 0);
        encode(&mut self.buffer);
        let length = self.buffer.len().checked_sub(start + FRAME_HEADER);
        let length = length.expect("`encode` only appends.");
        if length > MAX_FRAME {
            self.buffer.truncate(start);
            return Err(LogError::TooLarge { bytes: length });
        }
        self.buffer.resize(start + frame_size(length), 0);
        if self.end + frame_size(length) > self.header.size as usize {
            self.start_segment(start, length);
        }
        let frame = &mut self.buffer[start..];
        self.codec.encode(frame, length as u32, self.next, self.durable);
        self.end += frame_size(length);
        self.next += 1;
        Ok(self.next - 1)
    }

    /// Writes all appended frames, usually with a single system call. They then
    /// survive a crash of the process, but not a crash of the machine.
    ///
    /// # Errors
    /// Fails if the operating system does. The log is then unusable, and the process should stop.
    pub fn write(&mut self) -> Result<(), LogError> {
        self.check_poisoned()?;
        self.is_poisoned = true;
        let mut from = 0;
        for index in 0..self.new_segments.len() {
            let (to, header) = self.new_segments[index].clone();
            self.write_buffer(from, to)?;
            self.switch_to(header)?;
            from = to;
        }
        self.write_buffer(from, self.buffer.len())?;
        self.new_segments.clear();
        self.buffer.clear();
        self.buffer.shrink_to(BUFFER_CAPACITY);
        self.written = self.next;
        self.is_poisoned = false;
        Ok(())
    }

    /// Makes all written frames durable, with a single sync. Does nothing if they are durable.
    ///
    /// # Errors
    /// Fails if the operating system does. The log is then unusable, and the process should stop.
    pub fn sync(&mut self) -> Result<(), LogError> {
        self.check_poisoned()?;
        if self.durable < self.written {
            self.is_poisoned = true;
            self.sync_file()?;
            self.durable = self.written;
            self.is_poisoned = false;
        }
        Ok(())
    }

    /// Returns the time at which this process locked the folder.
    pub fn locked_at(&self) -> Instant {
        self.locked_at
    }

    /// Lets a test stall syncs, or make them fail.
    pub fn set_gate(&mut self, gate: Arc<Gate>) {
        self.gate = Some(gate);
    }

    /// Returns the injected faults of the node, if a test has started it.
    pub fn gate(&self) -> Option<Arc<Gate>> {
        self.gate.clone()
    }

    /// Makes a write wait for room instead of failing, until the node stops.
    pub(crate) fn wait_for_room(&mut self, health: Arc<Health>) {
        self.health = Some(health);
    }

    /// Returns the owner of the log.
    pub(crate) fn identity(&self) -> Identity {
        self.header.identity
    }

    /// Returns the directory of the segments.
    pub(crate) fn wal_dir(&self) -> &Path {
        &self.wal
    }

    /// Returns the data directory.
    pub(crate) fn dir(&self) -> &Path {
        &self.dir
    }

    /// Returns the number of bytes of all frames that the log had when it was opened, and of those
    /// written since.
    pub fn size(&self) -> u64 {
        self.size
    }

    /// Returns the sequence number of the next frame.
    pub fn next(&self) -> u64 {
        self.next
    }

    /// Returns the lowest sequence number that is not durable.
    pub fn durable(&self) -> u64 {
        self.durable
    }

    /// Returns the number of bytes that are appended but not written, including headers and
    /// padding.
    pub fn buffered(&self) -> usize {
        self.buffer.len()
    }

    /// Begins a checkpoint that replaces all frames so far, without I/O. Another thread can write
    /// it while the log goes on.
    ///
    /// # Panics
    /// Panics unless all frames are durable.
    pub fn begin_checkpoint(&self) -> PendingCheckpoint {
        assert!(self.durable == self.next, "The log must reach the end of its checkpoint.");
        let (dir, wal, identity) = (self.dir.clone(), self.wal.clone(), self.header.identity);
        PendingCheckpoint { dir, wal, identity, next: self.next, segment: self.segment }
    }

    fn check_poisoned(&self) -> Result<(), LogError> {
        if self.is_poisoned { Err(LogError::Poisoned) } else { Ok(()) }
    }

    fn path(&self) -> PathBuf {
        segment::log_path(&self.wal, self.segment)
    }

    /// Makes the frame at `start` of the buffer the first one of a new segment that it fits into.
    fn start_segment(&mut self, start: usize, length: usize) {
        let needed = (SEGMENT_HEADER + frame_size(length)).next_multiple_of(PAGE) as u64;
        let SegmentHeader { identity, number, .. } = self.header;
        let size = self.segment_size.max(needed);
        self.header = new_header(identity, number + 1, self.next, size);
        self.codec = FrameCodec::new(&self.header);
        self.end = SEGMENT_HEADER;
        self.new_segments.push((start, self.header.clone()));
    }

    /// Writes a part of the buffer to the current segment.
    fn write_buffer(&mut self, from: usize, to: usize) -> Result<(), LogError> {
        let part = &self.buffer[from..to];
        let written = self.writer.write(part);
        written.map_err(|source| LogError::io("write", &self.path())(source))?;
        self.size += part.len() as u64;
        Ok(())
    }

    /// Continues in a new segment. The old one is synced first, so only the last segment of a log
    /// can contain a torn write.
    fn switch_to(&mut self, header: SegmentHeader) -> Result<(), LogError> {
        self.sync_file()?;
        // The disk may have been full when the thread tried.
        let prepared = self.preparer.take().and_then(|file| segment::extend(file, header.size));
        let file = prepared.or_else(|_| self.prepare_when_room(&header))?;
        segment::activate(&self.wal, &file, &header)?;
        self.preparer.request(header.number + 1);
        self.segment = header.number;
        let writer = PageWriter::new(file, SEGMENT_HEADER as u64);
        self.writer = writer.map_err(|source| LogError::io("read", &self.path())(source))?;
        Ok(())
    }

    /// Prepares a segment. A retry is safe here: the file has no frames, and is written anew.
    fn prepare_when_room(&self, header: &SegmentHeader) -> Result<File, LogError> {
        loop {
            let prepared = segment::prepare(&self.wal, header.number, header.size)
                .map_err(LogError::io("prepare a segment in", &self.wal));
            let Some(health) = &self.health else { return prepared };
            match prepared {
                Err(error) if error.is_disk_full() && health.pause_log() => {}
                Err(error) => return Err(error),
                Ok(file) => {
                    health.resume_log();
                    return Ok(file);
                }
            }
        }
    }

    fn sync_file(&self) -> Result<(), LogError> {
        let synced =
            self.gate.as_deref().map_or(Ok(()), Gate::pass).and_then(|()| self.writer.sync());
        synced.map_err(|source| LogError::io("sync", &self.path())(source))
    }
}
