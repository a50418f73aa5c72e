//! Damages a log on purpose, as a faulty disk would, for tests and fault injection. The node must
//! be down.

use std::fs::{self, OpenOptions};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use super::checkpoint;
use super::error::LogError;
use super::format::{FRAME_HEADER, FrameCodec, SEGMENT_HEADER, SegmentHeader, frame_size};
use super::segment::{list_numbers, log_path, sync_dir, write_zeros};

/// The location of a frame.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FrameLocation {
    /// The segment.
    pub file: PathBuf,
    /// The position of the frame's header in the file, in bytes.
    pub offset: usize,
    /// The size of header, payload and padding in bytes.
    pub size: usize,
}

/// Returns the locations of all frames of the log in `dir`, in order, up to the first invalid
/// header of each segment. A missing folder has no frames.
///
/// # Errors
/// Fails if the folder cannot be read.
pub fn locate_frames(dir: &Path) -> Result<Vec<FrameLocation>, LogError> {
    let mut locations = Vec::new();
    if !dir.exists() {
        return Ok(locations);
    }
    for number in list_numbers(dir, ".log")? {
        let file = log_path(dir, number);
        let bytes = fs::read(&file).map_err(LogError::io("read", &file))?;
        let header = bytes.first_chunk::<SEGMENT_HEADER>();
        let Some(Ok(header)) = header.map(SegmentHeader::decode) else { continue };
        let codec = FrameCodec::new(&header);
        let mut offset = SEGMENT_HEADER;
        let header_at = |at| bytes.get(at..).and_then(|rest| rest.first_chunk::<FRAME_HEADER>());
        while let Some(frame) = header_at(offset).and_then(|chunk| codec.decode_header(chunk)) {
            let size = frame_size(frame.length as usize);
            locations.push(FrameLocation { file: file.clone(), offset, size });
            offset += size;
        }
    }
    Ok(locations)
}

/// Flips one bit in the middle of a frame, so that the log can no longer be opened. `frame` is an
/// index from 0 that wraps around at the number of frames. Returns the frame's location, or `None`
/// if the log has no frames.
///
/// # Errors
/// Fails if the disk fails.
pub fn flip_bit(dir: &Path, frame: u64) -> Result<Option<FrameLocation>, LogError> {
    let mut frames = locate_frames(dir)?;
    let Some(index) = frame.checked_rem(frames.len() as u64) else { return Ok(None) };
    let location = frames.swap_remove(index as usize);
    flip(&location.file, (location.offset + location.size / 2) as u64)?;
    Ok(Some(location))
}

/// Flips one bit in the last frame, so that the log cannot be repaired.
///
/// # Errors
/// Fails if the disk fails.
pub fn flip_last_bit(dir: &Path) -> Result<Option<FrameLocation>, LogError> {
    flip_bit(dir, locate_frames(dir)?.len().saturating_sub(1) as u64)
}

/// Flips one bit in the middle of the latest checkpoint. Returns whether there is one.
///
/// # Errors
/// Fails if the disk fails.
pub fn flip_checkpoint_bit(dir: &Path) -> Result<bool, LogError> {
    let Some(next) = checkpoint::latest(dir)? else { return Ok(false) };
    let path = checkpoint::path(dir, next);
    let size = fs::metadata(&path).map_err(LogError::io("read", &path))?.len();
    flip(&path, size / 2).map(|()| true)
}

fn flip(path: &Path, at: u64) -> Result<(), LogError> {
    let flip = || {
        let (file, mut byte) = (OpenOptions::new().read(true).write(true).open(path)?, [0]);
        file.read_exact_at(&mut byte, at)?;
        file.write_all_at(&[byte[0] ^ 0x10], at)
    };
    flip().map_err(LogError::io("damage", path))
}

/// Clears a frame that later frames follow, as if the disk had acknowledged its
/// write and then dropped it. Returns whether the log has such a frame.
///
/// # Errors
/// Fails if the disk fails.
pub fn drop_write(dir: &Path) -> Result<bool, LogError> {
    /// The frames of one sync do not prove that each other are durable, so many more must follow.
    const FOLLOWING: usize = 20;
    let frames = locate_frames(dir)?;
    let Some(frame) = frames.iter().rev().nth(FOLLOWING) else { return Ok(false) };
    let file = OpenOptions::new().write(true).open(&frame.file);
    let cleared =
        file.and_then(|file| file.write_all_at(&vec![0; frame.size], frame.offset as u64));
    cleared.map(|()| true).map_err(LogError::io("damage", &frame.file))
}

/// Removes the last `count` frames, or all if there are fewer, as if they had never been written.
/// No checksum detects this. Removing all frames leaves an empty folder. Returns the number of
/// removed frames.
///
/// # Errors
/// Fails if the disk fails.
pub fn remove_last_frames(dir: &Path, count: u64) -> Result<u64, LogError> {
    let frames = locate_frames(dir)?;
    let left = frames.len().saturating_sub(usize::try_from(count).unwrap_or(usize::MAX));
    let removed = (frames.len() - left) as u64;
    let Some(first) = frames.get(left) else { return Ok(0) };
    // Prepared segments and marker files would reveal that there had been more frames.
    for entry in fs::read_dir(dir).map_err(LogError::io("list", dir))? {
        let path = entry.map_err(LogError::io("list", dir))?.path();
        let has_extension = |name: &str| path.extension().is_some_and(|found| found == name);
        if left == 0 || has_extension("next") || has_extension("log") && path > first.file {
            fs::remove_file(&path).map_err(LogError::io("remove", &path))?;
        }
    }
    if left > 0 {
        let clear = || {
            let file = OpenOptions::new().write(true).open(&first.file)?;
            let end = file.metadata()?.len();
            write_zeros(&file, first.offset as u64, end)
        };
        clear().map_err(LogError::io("clear", &first.file))?;
    }
    sync_dir(dir)?;
    Ok(removed)
}
