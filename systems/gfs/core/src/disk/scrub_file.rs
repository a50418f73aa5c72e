//! The file in which the scrub keeps its place.
//!
//! It has `SCRUB` and its format in three digits, the chunk, the offset, and a CRC-32C of those
//! 24 bytes. Numbers are little-endian. If the file is lost or torn, the scrub only begins again.

use alloc::vec::Vec;

use files::{Error, Files};
use serde::{Deserialize, Serialize};

use super::Format;
use crate::chunk::ChunkId;

/// The name of the file.
pub const SCRUB_FILE: &str = "scrub";

const MAGIC: [u8; 8] = *b"SCRUB001";
const SIZE: usize = 28;

/// The next byte that the scrub reads.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct ScrubPlace {
    pub(crate) chunk: ChunkId,
    pub(crate) offset: u64,
}

impl ScrubPlace {
    pub(super) fn save(self, files: &mut impl Files, format: Format) -> Result<(), Error> {
        let bytes = self.encode(format);
        match files.write(SCRUB_FILE, 0, &bytes) {
            Err(Error::Missing) => {
                files.create(SCRUB_FILE)?;
                files.sync_name(SCRUB_FILE)?;
                files.write(SCRUB_FILE, 0, &bytes)?;
            }
            written => written?,
        }
        files.sync(SCRUB_FILE)
    }

    pub(super) fn load(files: &impl Files, format: Format) -> Result<ScrubPlace, Error> {
        let bytes = match files.read(SCRUB_FILE, 0, SIZE) {
            Err(Error::Missing) => Vec::new(),
            read => read?,
        };
        let &[_, chunk, offset] = bytes.as_chunks().0 else { return Ok(ScrubPlace::default()) };
        let place =
            ScrubPlace { chunk: u64::from_le_bytes(chunk), offset: u64::from_le_bytes(offset) };
        Ok(if place.encode(format) == bytes { place } else { ScrubPlace::default() })
    }

    fn encode(self, format: Format) -> Vec<u8> {
        let mut bytes = [MAGIC, self.chunk.to_le_bytes(), self.offset.to_le_bytes()].concat();
        bytes.extend((format.checksum)(0, &bytes).to_le_bytes());
        bytes
    }
}
