//! Checkpoints: files that replace the beginning of the log.
//!
//! A checkpoint has a header and frames like a segment, in a file that grows. Its last frame is
//! empty, so a file without one is incomplete. It is written under another name and renamed once it
//! is durable.
//!
//! The node clones its state, and another thread writes it:
//!
//! 1. `begin_checkpoint` notes the next frame *s* and the current segment *N*. All frames before
//!    *s* are durable, and the state includes them.
//! 2. The thread writes `s.incomplete`: a header like that of a segment, then frames with the
//!    records of the state, then an empty frame. It bypasses the page cache and syncs after every
//!    256 KiB, so that the syncs of the log do not wait long.
//! 3. Once the file is durable, it is renamed to `s.checkpoint`, and the directory is synced.
//! 4. The thread creates `N.first`, syncs the directory, and only then removes the segments before
//!    *N*. The next start completes an interrupted removal. Older checkpoints are removed last.
//!    Files are freed in steps, again for the syncs of the log.
//!
//! A node writes no checkpoint while it receives a state, because the received parts exist only in
//! the log.
//!
//! Recovery reads the latest checkpoint, then the frames from *s* on. With Raft and Zab, it
//! executes committed commands as it reads them. A missing first segment is an error unless a
//! checkpoint replaces it. A log that ends before *s* is damaged, and so is a checkpoint without
//! any segment.

use std::fs;
use std::io::Read;
use std::panic::resume_unwind;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{self, SyncSender};
use std::thread;

use super::error::LogError;
use super::format::{
    FRAME_HEADER, FrameCodec, Identity, MAX_FRAME, SEGMENT_HEADER, SegmentHeader, frame_size,
    new_header,
};
use super::pages::{self, PageReader, PageWriter};
use super::{recover, segment};
use crate::private;

/// The suffix of a checkpoint, whose name is the number of the first frame that it does not
/// include.
const SUFFIX: &str = ".checkpoint";

/// The number of frames that wait for recovery at most. Most have 256 KiB, so these hold one read
/// from the disk.
const FRAMES_AHEAD: usize = 4;

/// A checkpoint that has begun, but is not written yet.
#[derive(Debug)]
pub struct PendingCheckpoint {
    pub(super) dir: PathBuf,
    /// The folder of the segments.
    pub(super) wal: PathBuf,
    pub(super) identity: Identity,
    /// The first frame that it does not include.
    pub(super) next: u64,
    /// The first segment that may contain that frame.
    pub(super) segment: u64,
}

impl PendingCheckpoint {
    /// Writes the checkpoint as [`write_checkpoint`] does, and then removes the files that it
    /// replaces.
    ///
    /// # Errors
    /// Fails if the disk does.
    pub fn write(self, encode: impl FnMut(&mut Vec<u8>) -> bool) -> Result<(), LogError> {
        write_checkpoint(&self.dir, self.identity, self.next, encode)?;
        recover::remove_segments_before(&self.wal, self.segment)?;
        obsolete(&self.dir)?.try_for_each(|path| segment::remove_gradually(&path))
    }
}

/// Returns the sequence number of the first frame after the latest checkpoint, if there is one.
pub(super) fn latest(dir: &Path) -> Result<Option<u64>, LogError> {
    Ok(segment::list_numbers(dir, SUFFIX)?.pop())
}

/// Returns the size so far of the checkpoint that is being written.
pub(crate) fn incomplete_checkpoint_bytes(dir: &Path) -> u64 {
    let files = segment::list_files(dir, &[".incomplete"]);
    files.iter().flat_map(fs::metadata).map(|file| file.len()).sum()
}

/// Removes obsolete files at once, while the log is not in use. Removing them in steps would delay
/// a restart by a sync for each MiB.
pub(super) fn remove_obsolete(dir: &Path) -> Result<(), LogError> {
    obsolete(dir)?
        .try_for_each(|path| fs::remove_file(&path).map_err(LogError::io("remove", &path)))
}

/// Returns the checkpoints before the latest one, and incomplete ones.
fn obsolete(dir: &Path) -> Result<impl Iterator<Item = PathBuf>, LogError> {
    let mut numbers = segment::list_numbers(dir, SUFFIX)?;
    numbers.pop();
    let incomplete = segment::list_numbers(dir, ".incomplete")?;
    let paths = numbers.into_iter().map(|number| path(dir, number));
    Ok(paths.chain(incomplete.into_iter().map(|number| incomplete_path(dir, number))))
}

pub(super) fn path(dir: &Path, next: u64) -> PathBuf {
    dir.join(format!("{next:016}{SUFFIX}"))
}

fn incomplete_path(dir: &Path, next: u64) -> PathBuf {
    dir.join(format!("{next:016}.incomplete"))
}

/// Writes a checkpoint that includes all frames before `next`, and returns its size in bytes. Each
/// call of `encode` appends a payload to the vector and returns true, or returns false at the end.
///
/// # Errors
/// Fails if the disk does. The log does not depend on the incomplete file.
pub fn write_checkpoint(
    dir: &Path,
    identity: Identity,
    next: u64,
    mut encode: impl FnMut(&mut Vec<u8>) -> bool,
) -> Result<u64, LogError> {
    let incomplete = incomplete_path(dir, next);
    // Its number distinguishes it from segments, which are numbered from 1.
    let header = new_header(identity, 0, next, 0);
    let codec = FrameCodec::new(&header);
    let mut write = || {
        let mut options = private::options();
        let file = pages::open(options.write(true).create(true).truncate(true), &incomplete)?;
        let mut file = PageWriter::new(file, 0)?;
        let (mut buffer, mut written) = (header.encode().to_vec(), 0);
        let (mut sequence, mut has_more) = (1, true);
        while has_more {
            let start = buffer.len();
            buffer.resize(start + FRAME_HEADER, 0);
            has_more = encode(&mut buffer);
            let length = buffer.len() - start - FRAME_HEADER;
            if length > MAX_FRAME {
                // Recovery would refuse such a frame, so it must not replace the log.
                return Err(std::io::Error::other(LogError::TooLarge { bytes: length }));
            }
            buffer.resize(start + frame_size(length), 0);
            codec.encode(&mut buffer[start..], length as u32, sequence, 0);
            sequence += 1;
            // A part of the state has about the size of one step, and must not wait for the next.
            if buffer.len() >= segment::BYTES_PER_SYNC / 2 || !has_more {
                file.write(&buffer)?;
                file.sync()?;
                written += buffer.len() as u64;
                buffer.clear();
            }
        }
        file.finish()?;
        fs::rename(&incomplete, path(dir, next))?;
        Ok(written)
    };
    // The log may need the space of an incomplete file. The next start would remove it too.
    let written = write().inspect_err(|_| _ = fs::remove_file(&incomplete));
    let written = written.map_err(LogError::io("write", &incomplete))?;
    segment::sync_dir(dir)?;
    Ok(written)
}

/// Passes the payloads of the checkpoint before frame `next` to `on_frame`, in order. Another
/// thread reads and checks the next frames meanwhile.
pub(super) fn read(
    dir: &Path,
    identity: Identity,
    next: u64,
    on_frame: &mut dyn FnMut(&[u8]) -> Result<(), String>,
) -> Result<(), LogError> {
    let path = &path(dir, next);
    thread::scope(|scope| {
        let (sender, frames) = mpsc::sync_channel(FRAMES_AHEAD);
        let reader = thread::Builder::new().name("read-ahead".into());
        let reader = reader.spawn_scoped(scope, move || read_frames(path, identity, next, &sender));
        let reader = reader.map_err(LogError::io("start a thread for", path))?;
        for (sequence, (offset, payload)) in (1..).zip(frames) {
            let rejected =
                |reason| LogError::Rejected { file: path.clone(), offset, sequence, reason };
            on_frame(&payload).map_err(rejected)?;
        }
        reader.join().unwrap_or_else(|panic| resume_unwind(panic))
    })
}

/// Sends the offset and the payload of each frame, until the receiver is gone.
fn read_frames(
    path: &Path,
    identity: Identity,
    next: u64,
    frames: &SyncSender<(u64, Vec<u8>)>,
) -> Result<(), LogError> {
    let damaged = |offset: u64, found: &str, expected: &str| LogError::Damaged {
        file: path.to_owned(),
        offset,
        found: found.to_string(),
        expected: expected.to_string(),
    };
    let mut file = PageReader::open(path).map_err(LogError::io("open", path))?;
    let mut bytes = [0; SEGMENT_HEADER];
    let read = file.read_exact(&mut bytes);
    read.map_err(|_| damaged(0, "the end of the file", "a header"))?;
    let header = SegmentHeader::decode(&bytes);
    let header =
        header.map_err(|bad| damaged(0, &bad.to_string(), "the header of a checkpoint"))?;
    if header.identity != identity {
        return Err(LogError::wrong_owner(path, header.identity, identity));
    }
    if (header.number, header.first) != (0, next) {
        return Err(damaged(0, "the header of another file", "that of this checkpoint"));
    }
    let codec = FrameCodec::new(&header);
    let mut offset = SEGMENT_HEADER as u64;
    for sequence in 1.. {
        let expected = "the next frame of the checkpoint";
        let mut chunk = [0; FRAME_HEADER];
        let read = file.read_exact(&mut chunk);
        read.map_err(|_| damaged(offset, "the end of the file", expected))?;
        let frame = codec.decode_header(&chunk);
        let frame = frame.filter(|frame| frame.sequence == sequence);
        let frame = frame.filter(|frame| frame.length as usize <= MAX_FRAME);
        let frame = frame.ok_or_else(|| damaged(offset, "an invalid frame header", expected))?;
        let mut body = vec![0; frame_size(frame.length as usize) - FRAME_HEADER];
        let read = file.read_exact(&mut body);
        read.map_err(|_| damaged(offset, "the end of the file", expected))?;
        if crc32c::crc32c(&body) != frame.body_checksum {
            return Err(damaged(offset, "a frame with a wrong checksum of its body", expected));
        }
        codec.apply_mask(&mut body);
        body.truncate(frame.length as usize);
        if body.is_empty() || frames.send((offset, body)).is_err() {
            return Ok(());
        }
        offset += frame_size(frame.length as usize) as u64;
    }
    unreachable!("The loop ends with the last frame or an error.")
}
