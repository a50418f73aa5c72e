//! The format of a block, which is the unit of a segment and of a backup.
//!
//! | bytes | content, with numbers in little-endian order |
//! |---|---|
//! | 4 | `span` |
//! | 4 | the version |
//! | 8 | the number of the segment |
//! | 8 | the offset of the block in it |
//! | 8 | the offset of the first block of its commit; everything before that had been synced |
//! | 4 | the length of the body |
//! | 4 | the CRC-32C of the body |
//! | 4 | the CRC-32C of the 40 bytes above. Every version keeps this field and the first two |
//! | any | the body: a [`Summary`] in postcard, then an export of OTLP in LZ4 |
//!
//! In version 2, spans may have [marks](crate::otlp::Marks), and the summary has a key for parts.
//! A block without marks is still written in version 1. Releases up to 9 read only that version, so
//! they can open and back up a store until it gets its first marked span.

use alloc::string::String;
use alloc::vec::Vec;

use crc32c::crc32c;
use serde::{Deserialize, Serialize};

use crate::limits::MAX_BLOCK_BYTES;

/// The latest version of the format.
pub const VERSION: u32 = 2;

/// The version of a block in which no span has marks.
const UNMARKED_VERSION: u32 = 1;

/// The size of a header.
pub const HEADER_BYTES: usize = 44;

const MAGIC: &[u8] = b"span";

/// What the index needs to know of a block.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Summary {
    /// The [keys](crate::index::Key) of its spans, sorted and each once.
    pub keys: Vec<u32>,
    /// The names of their services.
    pub services: Vec<String>,
    /// The number of spans.
    pub spans: u32,
    /// The first and the last start of a span.
    pub starts: (u64, u64),
    /// The uncompressed bytes.
    pub size: u32,
}

/// A block that has no place yet.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Block {
    /// The summary, which the body has too.
    pub summary: Summary,
    version: u32,
    body: Vec<u8>,
    checksum: u32,
}

/// The place of a block.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Place {
    /// The number of the segment.
    pub segment: u64,
    /// The offset of the block.
    pub offset: u64,
    /// The offset of the first block of its commit.
    pub commit: u64,
}

/// A valid header.
#[derive(Clone, Copy, Debug)]
pub struct Header {
    /// Where the block was written.
    pub place: Place,
    /// The bytes of the body.
    pub length: usize,
    checksum: u32,
}

/// The reason why bytes are no block.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Unreadable {
    /// They are torn or damaged.
    Damaged,
    /// They have this unknown version.
    Version(u32),
}

/// A block that has been read, and whose checksums are right.
#[derive(Clone, Debug)]
pub struct Stored<'a> {
    /// Where it was written.
    pub place: Place,
    /// Its summary.
    pub summary: Summary,
    /// Its header and its body.
    pub bytes: &'a [u8],
    compressed: &'a [u8],
}

impl Block {
    /// Compresses an export.
    pub fn new(mut summary: Summary, export: &[u8]) -> Block {
        summary.size = export.len() as u32;
        let mut body = postcard::to_vec(&summary).expect("A summary has an encoding.");
        body.extend_from_slice(&lz4_flex::block::compress(export));
        Block { summary, version: VERSION, checksum: crc32c(&body), body }
    }

    /// Compresses an export in which no span has marks.
    pub(crate) fn unmarked(summary: Summary, export: &[u8]) -> Block {
        Block { version: UNMARKED_VERSION, ..Block::new(summary, export) }
    }

    /// Returns the bytes that it takes in a segment.
    pub fn length(&self) -> u64 {
        (HEADER_BYTES + self.body.len()) as u64
    }

    /// Appends the header and the body.
    pub fn write(&self, place: Place, out: &mut Vec<u8>) {
        let start = out.len();
        out.extend_from_slice(MAGIC);
        out.extend(self.version.to_le_bytes());
        out.extend(
            [place.segment, place.offset, place.commit].map(u64::to_le_bytes).as_flattened(),
        );
        out.extend([self.body.len() as u32, self.checksum].map(u32::to_le_bytes).as_flattened());
        out.extend(crc32c(&out[start..]).to_le_bytes());
        out.extend_from_slice(&self.body);
    }
}

impl Header {
    /// Reads the header with which bytes begin.
    ///
    /// # Errors
    /// Fails if it is damaged, or has an unknown version.
    pub fn read(bytes: &[u8]) -> Result<Header, Unreadable> {
        let head = bytes.get(..HEADER_BYTES).filter(|head| head.starts_with(MAGIC));
        let head = head.ok_or(Unreadable::Damaged)?;
        let word = |at: usize| u32::from_le_bytes([0, 1, 2, 3].map(|byte| head[at + byte]));
        let number = |at| u64::from(word(at)) | u64::from(word(at + 4)) << 32;
        if crc32c(&head[..40]) != word(40) {
            return Err(Unreadable::Damaged);
        }
        if !(UNMARKED_VERSION..=VERSION).contains(&word(4)) {
            return Err(Unreadable::Version(word(4)));
        }
        let place = Place { segment: number(8), offset: number(16), commit: number(24) };
        let header = Header { place, length: word(32) as usize, checksum: word(36) };
        // The summary repeats at most what the export has.
        (header.length <= 3 * MAX_BLOCK_BYTES).then_some(header).ok_or(Unreadable::Damaged)
    }
}

impl<'a> Stored<'a> {
    /// Reads the block with which bytes begin.
    ///
    /// # Errors
    /// Fails if it is damaged, or has an unknown version.
    pub fn read(bytes: &'a [u8]) -> Result<Stored<'a>, Unreadable> {
        let Header { place, length, checksum } = Header::read(bytes)?;
        let bytes = bytes.get(..HEADER_BYTES + length).ok_or(Unreadable::Damaged)?;
        let body = Some(&bytes[HEADER_BYTES..]).filter(|body| crc32c(body) == checksum);
        let parts = body.and_then(|body| postcard::take_from_bytes(body).ok());
        let (summary, compressed) = parts.ok_or(Unreadable::Damaged)?;
        Ok(Stored { place, summary, bytes, compressed })
    }

    /// Returns its body, which is the same in every copy of the block.
    pub fn body(&self) -> &[u8] {
        &self.bytes[HEADER_BYTES..]
    }

    /// Returns the export, unless the body is no valid LZ4.
    pub fn export(&self) -> Option<Vec<u8>> {
        let size = Some(self.summary.size as usize).filter(|size| *size <= MAX_BLOCK_BYTES)?;
        lz4_flex::block::decompress(self.compressed, size).ok()
    }
}

/// Returns the intact blocks in bytes that stand at an offset of a segment. After damage, it
/// continues with the next header that names its own place.
///
/// # Errors
/// Returns the version of a block that has an unknown one.
pub fn scan(bytes: &[u8], segment: u64, offset: u64) -> Result<Vec<Stored<'_>>, u32> {
    let (mut found, mut at) = (Vec::new(), 0);
    while at < bytes.len() {
        let here = (segment, offset + at as u64);
        match Stored::read(&bytes[at..]) {
            Ok(block) if (block.place.segment, block.place.offset) == here => {
                at += block.bytes.len();
                found.push(block);
            }
            // Elsewhere, such a header may be a part of somebody's span.
            Err(Unreadable::Version(version)) if at == end_of(&found, offset) => {
                return Err(version);
            }
            _ => at += 1,
        }
    }
    Ok(found)
}

fn end_of(blocks: &[Stored], offset: u64) -> usize {
    blocks.last().map_or(0, |last| (last.place.offset - offset) as usize + last.bytes.len())
}

/// Returns whether unreadable bytes at this place look like a block that was written to its end.
pub(crate) fn looks_whole(bytes: &[u8], segment: u64, offset: u64) -> bool {
    let Some((header, body)) = bytes.split_at_checked(HEADER_BYTES) else { return false };
    let place = [segment, offset].map(u64::to_le_bytes).concat();
    match Header::read(header) {
        Ok(header) => header.length <= body.len(),
        Err(_) => header.starts_with(MAGIC) || header[8..].starts_with(&place),
    }
}
