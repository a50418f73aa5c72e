//! The byte layout of the log: segment headers and frames.
//!
//! A segment has 8 MiB, or more if a single frame needs it, and a frame at most 64 MiB. All numbers
//! are little-endian. A sector has 512 bytes.
//!
//! ```text
//! segment header, one sector
//!  0        8        12     14     16        24       32       40      48      56      508   512
//! +--------+--------+------+------+---------+--------+--------+-------+-------+-------+-----+
//! |SYNODWAL|version |node  |engine|cluster  |number  |first   |size   |salt   |zeros  |crc  |
//! |        |u32 = 2 |u16   |u16   |u64      |u64     |u64     |u64    |u64    |       |u32  |
//! +--------+--------+------+------+---------+--------+--------+-------+-------+-------+-----+
//!  first: sequence number of the first frame    size: file size in bytes
//!  salt: random for each segment
//!  engine: as in the hello of a peer; see peers/format.rs
//!  crc: CRC32C of bytes 0..508
//!
//! frame, aligned to 32 bytes
//!  0      4      8        12     16         24        32                              32 + n
//! +------+------+--------+------+----------+---------+------------------+-------------+
//! |crc   |body  |length  |FRAM  |sequence  |durable  |payload           |zeros to the |
//! |u32   |u32   |u32     |      |u64       |u64      |`length` bytes    |next 32      |
//! +------+------+--------+------+----------+---------+------------------+-------------+
//!  body: CRC32C of the n bytes after the header, as stored (padded and masked)
//!  crc: CRC32C of header bytes 4..32, with the segment header's crc as initial value
//!  durable: frames with lower sequence numbers were durable when this one was appended
//! ```
//!
//! Frames are numbered from 1 across all segments. The rest of the file after the last frame is
//! zeros.
//!
//! Three decisions keep the rules of recovery short:
//!
//! - **A frame header never spans two sectors**, because 32 divides 512. After a torn write it is
//!   complete or all zeros. Any other content is damage. Its own checksum keeps recovery from
//!   following a corrupted length, and lets it search for later headers at multiples of 32.
//! - **Bodies are masked**: XORed with 512 bytes that are generated from the segment's salt
//!   (splitmix64). So a sector that reads as zeros was lost, whatever its payload. The mask is not
//!   encryption.
//! - **Every checksum depends on the salt.** A frame of another segment, of another node or of an
//!   earlier log in the same directory is invalid, and bytes that a client chose cannot pass for a
//!   header.
//!
//! The header's version does not cover the records inside the frames. Records are enums in
//! postcard's encoding, so a new kind of record or command is a new last variant, and all earlier
//! bytes keep their meaning. A program that meets an unknown variant refuses to start.

use std::fmt;
use std::hash::{BuildHasher, Hasher, RandomState};

use crate::engine::Engine;

/// The largest payload in bytes. One step saves at most the content of one client request or of one
/// peer's Append, and both are far below this limit. It exists to bound the memory of recovery,
/// which reads a whole segment at once. A frame that is too large for a regular segment gets a
/// segment of its own size.
pub const MAX_FRAME: usize = 64 << 20;

/// The sizes of segments are multiples of a page, in bytes.
pub(super) const PAGE: usize = 4096;

/// The size in bytes of a block that a disk writes completely or not at all. All rules about torn
/// writes assume this size; larger atomic blocks are fine, too.
pub(super) const SECTOR: usize = 512;

/// The size of a segment's header in bytes: a sector of its own.
pub(super) const SEGMENT_HEADER: usize = SECTOR;

/// The size of a frame's header in bytes, and the alignment of frames. Because 32 divides the
/// sector size, a header never spans two sectors: after a crash it is either complete or all zeros.
pub(super) const FRAME_HEADER: usize = 32;

const MAGIC: [u8; 8] = *b"SYNODWAL";
/// The version of segments, checkpoints, frames and records. Version 2 added the time of commands.
pub const VERSION: u32 = 2;
const FRAME_MAGIC: u32 = u32::from_le_bytes(*b"FRAM");

/// The owner of a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Identity {
    /// The cluster's random number.
    pub cluster: u64,
    /// The node's number in the cluster.
    pub node: u16,
    /// The system and the protocol whose records the log holds.
    pub engine: Engine,
}

impl fmt::Display for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Identity { cluster, node, engine: Engine { protocol, .. } } = self;
        write!(f, "n{node} of cluster {cluster:016x}, whose order is that of {protocol}")
    }
}

/// The header at the start of every segment. It is synced before the segment gets its final name,
/// so a crash cannot leave an invalid one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct SegmentHeader {
    /// The version of the records. Headers and frames are the same in all versions so far.
    pub version: u32,
    pub identity: Identity,
    /// The segment's number. Segments are numbered from 1 without gaps.
    pub number: u64,
    /// The sequence number of the first frame.
    pub first: u64,
    /// The size of the file in bytes, including this header.
    pub size: u64,
    /// A random number that distinguishes the frames of this segment from all other bytes.
    pub salt: u64,
}

/// Returns the header of a new file.
pub(super) fn new_header(identity: Identity, number: u64, first: u64, size: u64) -> SegmentHeader {
    // The operating system's random numbers seed the standard library's hasher.
    let salt = RandomState::new().build_hasher().finish();
    SegmentHeader { version: VERSION, identity, number, first, size, salt }
}

/// The reason why a sector is not a valid segment header.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum BadHeader {
    Magic,
    Checksum,
    Version(u32),
    Order(u16),
}

impl SegmentHeader {
    pub fn encode(&self) -> [u8; SEGMENT_HEADER] {
        let mut bytes = [0; SEGMENT_HEADER];
        bytes[..8].copy_from_slice(&MAGIC);
        bytes[8..12].copy_from_slice(&self.version.to_le_bytes());
        bytes[12..14].copy_from_slice(&self.identity.node.to_le_bytes());
        bytes[14..16].copy_from_slice(&self.identity.engine.number().to_le_bytes());
        bytes[16..24].copy_from_slice(&self.identity.cluster.to_le_bytes());
        bytes[24..32].copy_from_slice(&self.number.to_le_bytes());
        bytes[32..40].copy_from_slice(&self.first.to_le_bytes());
        bytes[40..48].copy_from_slice(&self.size.to_le_bytes());
        bytes[48..56].copy_from_slice(&self.salt.to_le_bytes());
        let sum = crc32c::crc32c(&bytes[..SEGMENT_HEADER - 4]);
        bytes[SEGMENT_HEADER - 4..].copy_from_slice(&sum.to_le_bytes());
        bytes
    }

    pub fn decode(bytes: &[u8; SEGMENT_HEADER]) -> Result<SegmentHeader, BadHeader> {
        if bytes[..8] != MAGIC {
            return Err(BadHeader::Magic);
        }
        // Every version keeps the magic number, version and checksum at the same offsets. A
        // corrupted version field is therefore not mistaken for the file of a newer program.
        if crc32c::crc32c(&bytes[..SEGMENT_HEADER - 4]) != u32_at(bytes, SEGMENT_HEADER - 4) {
            return Err(BadHeader::Checksum);
        }
        let version = u32_at(bytes, 8);
        if !(1..=VERSION).contains(&version) {
            return Err(BadHeader::Version(version));
        }
        let order = u16::from_le_bytes([bytes[14], bytes[15]]);
        Ok(SegmentHeader {
            version,
            identity: Identity {
                cluster: u64_at(bytes, 16),
                node: u16::from_le_bytes([bytes[12], bytes[13]]),
                engine: Engine::from_number(order).ok_or(BadHeader::Order(order))?,
            },
            number: u64_at(bytes, 24),
            first: u64_at(bytes, 32),
            size: u64_at(bytes, 40),
            salt: u64_at(bytes, 48),
        })
    }
}

impl fmt::Display for BadHeader {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            BadHeader::Magic => write!(f, "no segment header (the first 8 bytes are not SYNODWAL)"),
            BadHeader::Checksum => write!(f, "a segment header with a wrong checksum"),
            BadHeader::Version(v) => {
                write!(f, "format version {v} (this program supports {VERSION})")
            }
            BadHeader::Order(number) => {
                write!(f, "the records of a protocol that this program does not know ({number})")
            }
        }
    }
}

/// The header of a frame, with a valid checksum.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct FrameHeader {
    /// The size of the payload in bytes, without padding.
    pub length: u32,
    /// The CRC32C of the body as stored: padded and masked.
    pub body_checksum: u32,
    pub sequence: u64,
    /// All frames with lower sequence numbers than this were durable when the frame was appended.
    pub durable: u64,
}

/// Returns the size in bytes of a frame with a payload of `length` bytes: header, payload and
/// padding.
pub(super) const fn frame_size(length: usize) -> usize {
    FRAME_HEADER + length.next_multiple_of(FRAME_HEADER)
}

/// Encodes and decodes the frames of one segment. A frame of another segment has a wrong checksum.
///
/// Bodies are masked with a pattern that makes them look random. No sector of a body is therefore
/// stored as zeros: one that reads as zeros was lost. One flipped byte cannot turn a sector into
/// zeros either.
#[derive(Clone, Debug)]
pub(super) struct FrameCodec {
    /// The initial value of the checksums.
    seed: u32,
    mask: [u64; SECTOR / 8],
}

impl FrameCodec {
    pub fn new(header: &SegmentHeader) -> FrameCodec {
        let seed = u32_at(&header.encode(), SEGMENT_HEADER - 4);
        let mut state = header.salt;
        let mask = std::array::from_fn(|_| splitmix64(&mut state));
        FrameCodec { seed, mask }
    }

    /// Masks a body, or unmasks a masked one: both are the same operation.
    ///
    /// # Panics
    /// Panics if the body is not padded to the alignment of frames.
    pub fn apply_mask(&self, body: &mut [u8]) {
        assert!(body.len().is_multiple_of(FRAME_HEADER), "A body is padded.");
        for sector in body.chunks_mut(SECTOR) {
            for (word, mask) in sector.as_chunks_mut().0.iter_mut().zip(&self.mask) {
                *word = (u64::from_le_bytes(*word) ^ mask).to_le_bytes();
            }
        }
    }

    /// Masks the padded body of `frame` and writes its header.
    pub fn encode(&self, frame: &mut [u8], length: u32, sequence: u64, durable: u64) {
        let (header, body) = frame.split_at_mut(FRAME_HEADER);
        self.apply_mask(body);
        header[4..8].copy_from_slice(&crc32c::crc32c(body).to_le_bytes());
        header[8..12].copy_from_slice(&length.to_le_bytes());
        header[12..16].copy_from_slice(&FRAME_MAGIC.to_le_bytes());
        header[16..24].copy_from_slice(&sequence.to_le_bytes());
        header[24..32].copy_from_slice(&durable.to_le_bytes());
        let sum = crc32c::crc32c_append(self.seed, &header[4..]);
        header[..4].copy_from_slice(&sum.to_le_bytes());
    }

    /// Returns the frame header in `chunk`, if it is intact and belongs to this segment.
    pub fn decode_header(&self, chunk: &[u8; FRAME_HEADER]) -> Option<FrameHeader> {
        if u32_at(chunk, 12) != FRAME_MAGIC {
            return None;
        }
        if crc32c::crc32c_append(self.seed, &chunk[4..]) != u32_at(chunk, 0) {
            return None;
        }
        Some(FrameHeader {
            length: u32_at(chunk, 8),
            body_checksum: u32_at(chunk, 4),
            sequence: u64_at(chunk, 16),
            durable: u64_at(chunk, 24),
        })
    }
}

fn u32_at(bytes: &[u8], at: usize) -> u32 {
    u32::from_le_bytes(std::array::from_fn(|i| bytes[at + i]))
}

fn u64_at(bytes: &[u8], at: usize) -> u64 {
    u64::from_le_bytes(std::array::from_fn(|i| bytes[at + i]))
}

/// A pseudorandom number generator (Steele, Lea and Flood, "Fast Splittable Pseudorandom Number
/// Generators", 2014). The mask only has to differ from zeros; it is not encryption.
fn splitmix64(state: &mut u64) -> u64 {
    *state = state.wrapping_add(0x9e37_79b9_7f4a_7c15);
    let mut z = *state;
    z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    z ^ (z >> 31)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn header() -> SegmentHeader {
        let identity =
            Identity { cluster: 0xfeed, node: 3, engine: Engine::new(2, crate::Protocol::Own) };
        SegmentHeader { version: VERSION, identity, number: 7, first: 41, size: 8192, salt: 9 }
    }

    #[test]
    fn a_segment_header_survives_encoding_and_detects_flipped_bits() {
        let bytes = header().encode();
        assert_eq!(SegmentHeader::decode(&bytes), Ok(header()));
        for at in 0..bytes.len() * 8 {
            let mut flipped = bytes;
            flipped[at / 8] ^= 1 << (at % 8);
            assert!(SegmentHeader::decode(&flipped).is_err(), "bit {at} was not detected");
        }
    }

    #[test]
    fn a_frame_is_valid_only_in_its_own_segment() {
        let codec = FrameCodec::new(&header());
        let mut frame = vec![0; frame_size(5)];
        frame[FRAME_HEADER..FRAME_HEADER + 5].copy_from_slice(b"hello");
        codec.encode(&mut frame, 5, 41, 40);
        let chunk = frame.first_chunk().expect("A frame has a header.");
        let found = codec.decode_header(chunk).expect("The frame is valid.");
        assert_eq!((found.length, found.sequence, found.durable), (5, 41, 40));
        assert_eq!(found.body_checksum, crc32c::crc32c(&frame[FRAME_HEADER..]));
        for other in
            [SegmentHeader { number: 8, ..header() }, SegmentHeader { salt: 10, ..header() }]
        {
            assert_eq!(FrameCodec::new(&other).decode_header(chunk), None);
        }
    }

    #[test]
    fn zeros_are_not_stored_as_zeros() {
        let mut body = vec![0; 4 * SECTOR];
        FrameCodec::new(&header()).apply_mask(&mut body);
        assert!(body.chunks(8).all(|word| word.iter().any(|byte| *byte != 0)));
    }
}
