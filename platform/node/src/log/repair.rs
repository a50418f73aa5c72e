//! Replaces a damaged log by a checkpoint.
//!
//! With Raft and Zab, a node repairs a damaged log with the help of the others. The last frame of
//! every sync is a *summary* of about 100 bytes: the node's identity, its term, and the end of its
//! log. `raft/repair.rs` and `zab/repair.rs` explain why these are enough to keep all promises. A
//! repair has five steps:
//!
//! 1. The node searches the last segment for the frame with the highest sequence number. It must be
//!    an intact summary with only zeros after it, and no other file may show that the log was
//!    longer. Otherwise the node refuses to start.
//! 2. It links all files into a new directory `damaged-N`.
//! 3. It writes a checkpoint of everything before the damage, and of the summary. It discards a
//!    damaged checkpoint entirely.
//! 4. It creates an empty segment after the last one.
//! 5. It creates that segment's `.first` marker, and removes the older segments.
//!
//! *A crash during a repair is harmless.* Until the marker is durable, the summary is still the
//! last frame, because the search skips empty segments. The next start repeats the repair with the
//! same summary, unless the new checkpoint has replaced the only damaged file.

use std::fs::{self, File};
use std::path::{Path, PathBuf};

use super::checkpoint::{self, write_checkpoint};
use super::error::LogError;
use super::folder::lock_both;
use super::format::{
    FRAME_HEADER, FrameCodec, Identity, SEGMENT_HEADER, SegmentHeader, frame_size, new_header,
};
use super::recover::{self, check_header, is_zero};
use super::segment::{self, SEGMENT};
use crate::private;

/// A damaged log whose last frame is intact.
#[derive(Debug)]
pub struct DamagedLog {
    dir: PathBuf,
    /// The folder of the segments.
    wal: PathBuf,
    /// Keep the folders locked.
    _locks: Vec<File>,
    /// The header of the segment in which the log continues.
    next: SegmentHeader,
    last_frame: Vec<u8>,
}

impl DamagedLog {
    /// Finds the last frame of a log. Returns `None` if it is damaged, or if anything suggests that
    /// there were later ones.
    ///
    /// # Errors
    /// Fails if the folder is in use or cannot be read.
    pub fn open(dir: &Path, identity: Identity) -> Result<Option<DamagedLog>, LogError> {
        let (wal, _locks) = lock_both(dir)?;
        let highest = |suffix| segment::list_numbers(&wal, suffix).map(|mut all| all.pop());
        let Some(last) = highest(".log")? else { return Ok(None) };
        let Some((first, last_frame)) = read_end(&wal, identity, last) else { return Ok(None) };
        let was_longer = highest(".next")? > Some(last + 1)
            || highest(".first")? > Some(last)
            || checkpoint::latest(dir)? > Some(first);
        let next = new_header(identity, last + 1, first, SEGMENT);
        Ok((!was_longer).then(|| DamagedLog { dir: dir.to_owned(), wal, _locks, next, last_frame }))
    }

    /// Returns the payload of the last frame.
    pub fn last_frame(&self) -> &[u8] {
        &self.last_frame
    }

    /// Replaces all frames by those that `encode` appends, as for [`write_checkpoint`]. Returns the
    /// folder that keeps the old files.
    ///
    /// # Errors
    /// Fails if the disk does. The repair can then be repeated.
    pub fn replace(self, encode: impl FnMut(&mut Vec<u8>) -> bool) -> Result<PathBuf, LogError> {
        let DamagedLog { dir, wal, next, .. } = &self;
        let kept = keep_files(dir)?;
        if wal != dir {
            keep_files(wal)?; // A link cannot cross file systems.
        }
        write_checkpoint(dir, next.identity, next.first, encode)?;
        segment::create(wal, next)?;
        recover::remove_segments_before(wal, next.number)?;
        Ok(kept)
    }
}

/// Returns the sequence number after the last frame, and the payload of that frame.
fn read_end(dir: &Path, identity: Identity, number: u64) -> Option<(u64, Vec<u8>)> {
    let path = segment::log_path(dir, number);
    let mut bytes = recover::read(&path).ok()?;
    let header = check_header(&path, &bytes, identity, number, None).ok();
    let header = header.filter(|header| header.size == bytes.len() as u64)?;
    let frames = &mut bytes[SEGMENT_HEADER..];
    if is_zero(frames) {
        let before = read_end(dir, identity, number.checked_sub(1)?);
        return before.filter(|(next, _)| *next == header.first);
    }
    let codec = FrameCodec::new(&header);
    let chunks = frames.as_chunks().0.iter().enumerate();
    let headers = chunks.filter_map(|(index, chunk)| Some((index, codec.decode_header(chunk)?)));
    // A misdirected write can put the copy of an old frame after the latest one.
    let (index, frame) = headers.max_by_key(|(_, frame)| frame.sequence)?;
    let length = frame.length as usize;
    let (last, rest) = frames[index * FRAME_HEADER..].split_at_mut_checked(frame_size(length))?;
    let body = &mut last[FRAME_HEADER..];
    if !is_zero(rest) || crc32c::crc32c(body) != frame.body_checksum {
        return None;
    }
    codec.apply_mask(body);
    Some((frame.sequence.checked_add(1)?, body[..length].to_vec()))
}

/// Links the files of the log into a new folder. If other nodes are damaged too, they may hold the
/// last copy of some writes.
fn keep_files(dir: &Path) -> Result<PathBuf, LogError> {
    let mut folders = (1..).map(|number| dir.join(format!("damaged-{number}")));
    let kept = folders.find(|folder| !folder.exists()).expect("Some number is free.");
    private::create_dir(&kept).map_err(LogError::io("create", &kept))?;
    for suffix in [".log", ".checkpoint", ".first"] {
        for number in segment::list_numbers(dir, suffix)? {
            let name = format!("{number:016}{suffix}");
            let (old, new) = (dir.join(&name), kept.join(&name));
            fs::hard_link(&old, new).map_err(LogError::io("keep", &old))?;
        }
    }
    segment::sync_dir(&kept)?;
    segment::sync_dir(dir).map(|()| kept)
}
