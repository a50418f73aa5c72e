//! Recovery: reads and checks every frame, discards the remains of an unfinished write, and refuses
//! a log whose state no crash can explain.
//!
//! A segment is filled with zeros first, because in a growing file, or in space from `fallocate`, a
//! sync may have to commit metadata too. It gets its name once its predecessor is synced. Recovery
//! relies on two consequences:
//!
//! - **A.** Only the last segment can contain a torn write.
//! - **B.** A `.log` file has its full size and a valid header before its first frame.
//!
//! # Rules
//!
//! Recovery reads the segments in order, from the highest `.first` marker or from 1. No segment may
//! be missing, and the `first` of each must follow the last frame of the previous one. A `.next`
//! file beyond the successor of the last segment proves that segments are missing; the successor
//! keeps its blocks and is zeroed again, and any other `.next` file is removed. In each segment, at
//! the position where frame *s* is expected:
//!
//! 1. The file ends here, although its header says that it is longer: **refused** (B). Only 32 zero
//!    bytes prove the end of the frames.
//! 2. There are 32 zero bytes: the frames end here; see below.
//! 3. The header's checksum, sequence number or length is wrong: **refused**. No crash leaves a
//!    part of a header.
//! 4. The body's checksum is right: the frame is valid. Continue after it.
//! 5. The body's checksum is wrong, this is the last segment, and one of the body's sectors *after
//!    the header's own* reads as zeros: the frame may be torn; see below. The header's own sector
//!    did reach the disk, because the header did.
//! 6. Otherwise **refused**: all sectors reached the disk, so some of them are corrupted.
//!
//! If the segment is not the last one, everything after its frames must be zeros (A). In the last
//! segment, where frame *s* is zeros or torn at offset *e*:
//!
//! 7. A later position contains a valid header whose `durable` is above *s*: **refused**. Frame *s*
//!    had been synced.
//! 8. The header of *s* is zeros, but the rest of its sector is not: **refused**. A sector is lost
//!    completely or not at all.
//! 9. Otherwise the log ends at *e*. Any other bytes after it belong to unsynced writes. Recovery
//!    overwrites them with zeros, reports them, and syncs the segment before anything is appended.
//!
//! Before that sync, recovery rewrites all frames of the last segment. After a failed sync, the
//! page cache may hold them as clean pages that never reached the disk, and a power cut would lose
//! them.
//!
//! *Recovery discards no synced frame.* Suppose that frame *s* was synced and is found invalid. If
//! a frame that was appended after this sync reached the disk, its header proves that *s* was
//! durable (7). If not, *s* belongs to the last synced batch, and its bytes changed after the sync.
//! A change that leaves its header neither intact nor zeros is refused by rule 3. A header of zeros
//! with other bytes in its sector is refused by rule 8. A change of the body that leaves no sector
//! of zeros is refused by rule 6. Only the loss of complete sectors remains, which the log's
//! guarantees exclude.
//!
//! *Recovery accepts every crash.* After a crash, each sector of an unsynced write has its new or
//! its old content, and the old content after the synced frames is zeros. So every header is
//! complete or zeros (not 3). A body with a wrong checksum has lost a sector after that of its
//! header (5, not 6), and because of the mask no written sector reads as zeros. Unsynced frames
//! have a `durable` of at most the first unsynced frame (not 7). The sector of a lost header is
//! zeros from that header on (not 8).
//!
//! *A crash during recovery is harmless.* Recovery only turns sectors after *e* into zeros, just
//! like losing them would.
//!
//! *Flipped bytes after the end.* In the sector in which the log ends, they are refused (8). Later
//! ones cannot be distinguished from a torn write. No frame can be lost there, so they are cleared
//! and reported.

use std::fmt;
use std::fs::{self, OpenOptions};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use rustix::io::Errno;

use super::error::LogError;
use super::format::{
    FRAME_HEADER, FrameCodec, FrameHeader, Identity, MAX_FRAME, PAGE, SECTOR, SEGMENT_HEADER,
    SegmentHeader, frame_size,
};
use super::pages::{self, PageWriter};
use super::segment;
use crate::private;

/// The result of opening a log.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Opened {
    /// Whether the log is new.
    pub created: bool,
    /// The number of segments.
    pub segments: u64,
    /// The number of frames.
    pub frames: u64,
    /// The total size of their payloads in bytes.
    pub bytes: u64,
    /// The unfinished write that recovery discarded, if there was one.
    pub discarded: Option<UnfinishedWrite>,
}

/// An unfinished write that recovery discarded. Nothing in it was durable.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnfinishedWrite {
    /// The segment.
    pub file: PathBuf,
    /// The position of the write in the file, in bytes.
    pub offset: u64,
    /// The number of bytes up to the last one that was not zero.
    pub bytes: u64,
    /// The sequence number of the first lost frame. The next frame gets the same number.
    pub sequence: u64,
}

impl fmt::Display for Opened {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.created {
            return write!(f, "a new log");
        }
        let Opened { frames, bytes, segments, .. } = self;
        write!(f, "{frames} frames of {bytes} bytes in {segments} segments")?;
        match &self.discarded {
            None => Ok(()),
            Some(write) => write!(
                f,
                "; discarded an unfinished write of {} bytes, starting with frame {}, at byte {} \
                 of {}",
                write.bytes,
                write.sequence,
                write.offset,
                write.file.display()
            ),
        }
    }
}

/// The state of a recovered log, from which appending continues.
pub(super) struct Recovered {
    /// The header of the last segment.
    pub header: SegmentHeader,
    /// Continues the last segment.
    pub writer: PageWriter,
    /// The position of the next frame in the last segment.
    pub end: usize,
    /// The sequence number of the next frame.
    pub next: u64,
    pub opened: Opened,
}

/// Reads the log in `dir`, which this process has locked. Returns `None` if there is no log yet.
/// `from` is the first frame after the latest checkpoint, if there is one; earlier frames are
/// checked, but not passed on. The others must have records of this `version`.
pub(super) fn recover(
    dir: &Path,
    identity: Identity,
    version: u32,
    from: Option<u64>,
    on_frame: &mut dyn FnMut(&[u8]) -> Result<(), String>,
) -> Result<Option<Recovered>, LogError> {
    let Some(numbers) = list_segments(dir)? else {
        return Ok(None);
    };
    if numbers.first().is_some_and(|first| *first > 1) && from.is_none() {
        return Err(LogError::Missing {
            file: dir.join("*.checkpoint"),
            evidence: "the first segments were removed after it had been written".into(),
        });
    }
    let mut opened = Opened { segments: numbers.len() as u64, ..Opened::default() };
    let mut next = None;
    for (index, number) in numbers.iter().enumerate() {
        let path = segment::log_path(dir, *number);
        let mut bytes = read(&path)?;
        let header = check_header(&path, &bytes, identity, *number, next)?;
        if index == 0 && from.is_some_and(|from| from < header.first) {
            let evidence = format!("the log begins with frame {}", header.first);
            return Err(LogError::Missing { file: dir.join("*.checkpoint"), evidence });
        }
        let codec = FrameCodec::new(&header);
        let (size, from) = (header.size as usize, from.unwrap_or(0));
        let mut reader = SegmentReader { path, codec, size, from };
        let mut sequence = header.first;
        let is_last = index + 1 == numbers.len();
        let other = || format!("it has format version {}, which a node converts", header.version);
        if is_last && header.version != version {
            return Err(LogError::refusal(&reader.path, other()));
        }
        let on_frame = &mut |frame: &[u8]| match header.version == version {
            true => on_frame(frame),
            false => Err(other()),
        };
        let end = reader.read_frames(&mut bytes, is_last, &mut sequence, &mut opened, on_frame)?;
        next = Some(sequence);
        if is_last && sequence < from {
            let expected = format!("frame {sequence}: it was durable before the checkpoint");
            return Err(reader.damaged(end, "no intact frame", &expected));
        }
        if is_last {
            reader.clear_tail(&bytes, end, sequence, &mut opened)?;
            let file = pages::open(OpenOptions::new().read(true).write(true), &reader.path);
            let writer = file
                .and_then(|file| PageWriter::new(file, end as u64))
                .map_err(LogError::io("open", &reader.path))?;
            return Ok(Some(Recovered { header, writer, end, next: sequence, opened }));
        }
        let expected = "zeros up to the end, because the log continues in the next segment";
        reader.check_zeros(&bytes, end, bytes.len(), expected)?;
    }
    Ok(None)
}

/// Makes the log start with segment `first`. The marker file is durable before any segment is
/// removed, so an interrupted removal can be completed.
pub(super) fn remove_segments_before(dir: &Path, first: u64) -> Result<(), LogError> {
    let marker = marker_path(dir, first);
    private::create(&marker).map_err(LogError::io("create", &marker))?;
    segment::sync_dir(dir)?;
    complete_removal(dir, first)
}

/// Returns the path of the marker file that says that the log starts with segment `first`.
fn marker_path(dir: &Path, first: u64) -> PathBuf {
    dir.join(format!("{first:016}.first"))
}

/// Removes the segments and markers before segment `first`. A crash may have interrupted this.
fn complete_removal(dir: &Path, first: u64) -> Result<(), LogError> {
    let obsolete = |numbers: Vec<u64>| numbers.into_iter().filter(move |number| *number < first);
    let segments = obsolete(segment::list_numbers(dir, ".log")?).map(|n| segment::log_path(dir, n));
    let markers = obsolete(segment::list_numbers(dir, ".first")?).map(|n| marker_path(dir, n));
    for path in segments.chain(markers) {
        segment::remove_gradually(&path)?;
    }
    Ok(())
}

/// Returns the numbers of all segments, after checking that none is missing, or `None` if there is
/// no log.
fn list_segments(dir: &Path) -> Result<Option<Vec<u64>>, LogError> {
    let marker = segment::list_numbers(dir, ".first")?.pop();
    let first = marker.unwrap_or(1);
    complete_removal(dir, first)?;
    let numbers = segment::list_numbers(dir, ".log")?;
    let missing = |number, evidence: String| {
        Err(LogError::Missing { file: segment::log_path(dir, number), evidence })
    };
    for (expected, found) in (first..).zip(&numbers) {
        if expected != *found {
            return missing(expected, format!("segment {found} exists"));
        }
    }
    let next = first + numbers.len() as u64;
    if numbers.is_empty() && marker.is_some() {
        return missing(first, "a marker file says that the log starts with it".into());
    }
    for prepared in segment::list_numbers(dir, ".next")? {
        if prepared > next {
            return missing(next, format!("segment {prepared} was prepared to follow it"));
        }
        // Prepared files never contain frames. The next one keeps its blocks, which a full disk
        // might not give back, and the log prepares it again in the background.
        if prepared == next {
            continue;
        }
        let path = segment::next_path(dir, prepared);
        fs::remove_file(&path).map_err(LogError::io("remove", &path))?;
    }
    Ok((!numbers.is_empty()).then_some(numbers))
}

pub(super) fn read(path: &Path) -> Result<Vec<u8>, LogError> {
    let limit = (SEGMENT_HEADER + frame_size(MAX_FRAME)).next_multiple_of(PAGE) as u64;
    let length = fs::metadata(path).map_err(LogError::io("read", path))?.len();
    if length > limit {
        return Err(damaged(path, limit, format!("{length} bytes"), format!("at most {limit}")));
    }
    fs::read(path).map_err(|error| match Errno::from_io_error(&error) {
        Some(Errno::IO) => damaged(path, 0, "an unreadable sector".into(), "a segment".into()),
        _ => LogError::io("read", path)(error),
    })
}

pub(super) fn check_header(
    path: &Path,
    bytes: &[u8],
    identity: Identity,
    number: u64,
    next: Option<u64>,
) -> Result<SegmentHeader, LogError> {
    let Some(sector) = bytes.first_chunk() else {
        let expected = format!("a header of {SEGMENT_HEADER} bytes");
        return Err(damaged(path, bytes.len() as u64, "the end of the file".into(), expected));
    };
    let header = SegmentHeader::decode(sector)
        .map_err(|bad| damaged(path, 0, bad.to_string(), "a segment header".into()))?;
    if header.identity != identity {
        return Err(LogError::wrong_owner(path, header.identity, identity));
    }
    let found = format!("the header of segment {} from frame {}", header.number, header.first);
    if header.number != number {
        let expected = format!("segment {number} (was a file renamed?)");
        return Err(damaged(path, 0, found, expected));
    }
    if let Some(next) = next.filter(|next| *next != header.first) {
        let expected = format!("frame {next}, which follows the previous segment");
        return Err(damaged(path, 0, found, expected));
    }
    if bytes.len() as u64 > header.size {
        let found = format!("{} more bytes", bytes.len() as u64 - header.size);
        return Err(damaged(path, header.size, found, "the end of the file".into()));
    }
    Ok(header)
}

fn damaged(path: &Path, offset: u64, found: String, expected: String) -> LogError {
    LogError::Damaged { file: path.to_owned(), offset, found, expected }
}

pub(super) fn is_zero(bytes: &[u8]) -> bool {
    // A comparison of slices takes many bytes at a time, also in a build without optimisation.
    static ZEROS: [u8; SECTOR] = [0; SECTOR];
    bytes.chunks(SECTOR).all(|block| block == &ZEROS[..block.len()])
}

/// Returns the position of the last byte that is not zero. Most of a new segment follows it.
fn last_nonzero(bytes: &[u8]) -> Option<usize> {
    let (index, block) = bytes.chunks(SECTOR).enumerate().rfind(|(_, block)| !is_zero(block))?;
    block.iter().rposition(|byte| *byte != 0).map(|at| index * SECTOR + at)
}

/// Reads one segment.
struct SegmentReader {
    path: PathBuf,
    codec: FrameCodec,
    /// The size of the file in bytes, according to its header.
    size: usize,
    /// The first frame to pass on.
    from: u64,
}

impl SegmentReader {
    fn damaged(&self, offset: usize, found: impl Into<String>, expected: &str) -> LogError {
        damaged(&self.path, offset as u64, found.into(), expected.to_owned())
    }

    /// Passes the payload of every intact frame to `on_frame`, and returns the end of the last one.
    /// Increments `sequence` for each frame. Unmasks the bodies in place.
    fn read_frames(
        &mut self,
        bytes: &mut [u8],
        is_last: bool,
        sequence: &mut u64,
        opened: &mut Opened,
        on_frame: &mut dyn FnMut(&[u8]) -> Result<(), String>,
    ) -> Result<usize, LogError> {
        let mut offset = SEGMENT_HEADER;
        while offset + FRAME_HEADER <= self.size {
            let Some(header) = self.read_header(bytes, offset, *sequence)? else {
                return Ok(offset);
            };
            let end = offset + frame_size(header.length as usize);
            let body = &mut bytes[offset + FRAME_HEADER..end];
            if crc32c::crc32c(body) != header.body_checksum {
                if is_last && has_lost_sector(&bytes[..end], offset) {
                    return Ok(offset);
                }
                let found = format!("frame {sequence} with a wrong checksum of its body");
                return Err(self.damaged(offset, found, "an intact frame"));
            }
            self.codec.apply_mask(body);
            if *sequence >= self.from {
                on_frame(&body[..header.length as usize]).map_err(|reason| LogError::Rejected {
                    file: self.path.clone(),
                    offset: offset as u64,
                    sequence: *sequence,
                    reason,
                })?;
            }
            opened.frames += 1;
            opened.bytes += u64::from(header.length);
            *sequence += 1;
            offset = end;
        }
        Ok(offset)
    }

    /// Returns the header of frame `sequence`, which starts at `offset`, or `None` if zeros mark
    /// the end of the frames.
    fn read_header(
        &self,
        bytes: &[u8],
        offset: usize,
        sequence: u64,
    ) -> Result<Option<FrameHeader>, LogError> {
        // The file had its full size before the first frame, so a crash cannot have shortened it.
        // Only zeros at the position of the next frame prove that no frame was truncated.
        let truncated = "more bytes: the file was truncated within its frames";
        let Some(chunk) = bytes.get(offset..).and_then(<[u8]>::first_chunk) else {
            return Err(self.damaged(bytes.len(), "the end of the file", truncated));
        };
        if is_zero(chunk) {
            return Ok(None);
        }
        // A header lies within one sector, so a torn write leaves it complete or all zeros.
        let Some(header) = self.codec.decode_header(chunk) else {
            let found = "32 bytes that are neither zeros nor a valid frame header";
            return Err(self.damaged(offset, found, &format!("frame {sequence} or zeros")));
        };
        if header.sequence != sequence || header.durable > sequence {
            let FrameHeader { sequence: found, durable, .. } = header;
            let found = format!("frame {found}, written when frames before {durable} were durable");
            return Err(self.damaged(offset, found, &format!("frame {sequence}")));
        }
        let length = header.length as usize;
        if length > MAX_FRAME || offset + frame_size(length) > self.size {
            let found = format!("frame {sequence} of {length} bytes");
            return Err(self.damaged(offset, found, "a frame that fits into its segment"));
        }
        if offset + frame_size(length) > bytes.len() {
            return Err(self.damaged(bytes.len(), "the end of the file", truncated));
        }
        Ok(Some(header))
    }

    /// Checks that a crash can have left the bytes after `end` in the last segment, clears them,
    /// and makes everything that was read durable.
    fn clear_tail(
        &self,
        bytes: &[u8],
        end: usize,
        sequence: u64,
        opened: &mut Opened,
    ) -> Result<(), LogError> {
        self.check_was_not_durable(bytes, end, sequence)?;
        let is_header_lost = bytes.get(end..end + FRAME_HEADER).is_none_or(is_zero);
        if is_header_lost {
            // A crash that lost the header also lost the rest of its sector.
            let sector_end = end.next_multiple_of(SECTOR).min(bytes.len());
            self.check_zeros(bytes, end, sector_end, "zeros up to the end of the sector")?;
        }
        let mut options = OpenOptions::new();
        let opening = options.read(true).write(true).open(&self.path);
        let file = opening.map_err(LogError::io("open", &self.path))?;
        let mut rewrite = || {
            // After a failed sync, the operating system may have dropped the changed pages or
            // marked them as written, so a further sync alone would not write them. Writing the
            // frames again makes the pages dirty. Only the last segment can hold frames without a
            // successful sync.
            let mut frames = vec![0; end];
            file.read_exact_at(&mut frames, 0)?;
            file.write_all_at(&frames, 0)?;
            if let Some(last) = last_nonzero(&bytes[end.min(bytes.len())..]) {
                let zeros = vec![0; last + 1];
                opened.discarded = Some(UnfinishedWrite {
                    file: self.path.clone(),
                    offset: end as u64,
                    bytes: zeros.len() as u64,
                    sequence,
                });
                file.write_all_at(&zeros, end as u64)?;
            }
            if bytes.len() < self.size {
                segment::write_zeros(&file, bytes.len() as u64, self.size as u64)?;
            }
            // The previous process may have written frames without syncing them. The caller has
            // received them, so they must be durable from now on.
            file.sync_all()
        };
        rewrite().map_err(LogError::io("rewrite", &self.path))?;
        segment::sync_dir(self.path.parent().unwrap_or(Path::new(".")))
    }

    /// Fails if a later frame proves that the invalid frame `sequence` at `end` was durable. It
    /// checks only headers, which have their own checksum, so it takes linear time for any content.
    fn check_was_not_durable(
        &self,
        bytes: &[u8],
        end: usize,
        sequence: u64,
    ) -> Result<(), LogError> {
        let rest = bytes.get(end..).unwrap_or_default();
        // No header consists of zeros.
        let candidates = last_nonzero(rest).map_or(0, |last| last / FRAME_HEADER + 1);
        for (index, chunk) in rest.as_chunks().0.iter().take(candidates).enumerate().skip(1) {
            let Some(later) = self.codec.decode_header(chunk) else {
                continue;
            };
            if later.durable > sequence {
                let at = end + index * FRAME_HEADER;
                let expected = format!(
                    "frame {sequence}: it was durable when frame {} at byte {at} was written",
                    later.sequence
                );
                return Err(self.damaged(end, "no intact frame", &expected));
            }
        }
        Ok(())
    }

    /// Fails if `from..to` contains a byte that is not zero.
    fn check_zeros(
        &self,
        bytes: &[u8],
        from: usize,
        to: usize,
        expected: &str,
    ) -> Result<(), LogError> {
        let range = bytes.get(from..to).unwrap_or_default();
        match range.iter().position(|byte| *byte != 0) {
            None => Ok(()),
            Some(at) => {
                let found = format!("the byte {:#04x}", range[at]);
                Err(self.damaged(from + at, found, expected))
            }
        }
    }
}

/// Returns whether the frame from `start` to the end of `bytes` has lost a sector, which then reads
/// as zeros. Does not check the sector of the header: the header has reached the disk, so its
/// sector has, too.
fn has_lost_sector(bytes: &[u8], start: usize) -> bool {
    let second_sector = (start + FRAME_HEADER).next_multiple_of(SECTOR);
    bytes.get(second_sector..).is_some_and(|rest| rest.chunks(SECTOR).any(is_zero))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_nonzero_byte_is_found_at_every_position() {
        let mut bytes = vec![0; 2 * SECTOR + 7];
        assert_eq!(last_nonzero(&bytes), None);
        for at in 0..bytes.len() {
            bytes[at] = 1;
            assert_eq!(last_nonzero(&bytes), Some(at));
        }
    }
}
