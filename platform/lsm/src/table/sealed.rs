//! Sealed bytes have a version, a byte that says whether they are compressed, their own position,
//! their content, and a CRC-32C of all that.

use alloc::vec::Vec;
use core::fmt::{self, Display};

use bytes::Bytes;

use super::numbers::{Decoder, put_number};

/// The most by which LZ4 shrinks its input. A larger claim is damage, and allocates nothing.
const MAX_RATIO: u64 = 256;

/// The most bytes that a seal adds.
const SEAL_BYTES: usize = 26;

/// Bytes that have a wrong checksum, another version or an impossible structure.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Damaged;

impl Display for Damaged {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("it is damaged, or a newer release has written it")
    }
}

/// The seal of one file.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Seal {
    /// The version that it writes. It also opens all earlier ones.
    version: u8,
    /// A number that changes all positions, so that a block of another file does not fit.
    salt: u64,
}

impl Seal {
    /// Creates a seal. The first version is 1.
    pub const fn new(version: u8, salt: u64) -> Seal {
        Seal { version, salt }
    }

    /// Appends sealed content. It is compressed if that saves an eighth.
    pub fn close(self, position: u64, content: &[u8], out: &mut Vec<u8>) {
        let start = out.len();
        let packed = compress(content);
        let stored = packed.as_deref().unwrap_or(content);
        out.reserve(stored.len() + SEAL_BYTES);
        out.extend([self.version, u8::from(packed.is_some())]);
        put_number(out, position ^ self.salt);
        put_number(out, content.len() as u64);
        out.extend_from_slice(stored);
        let checksum = crc32c::crc32c(&out[start..]);
        out.extend(checksum.to_le_bytes());
    }

    /// Returns the position and a copy of the content of sealed bytes.
    ///
    /// # Errors
    /// Fails if they have changed, or have a later version.
    pub fn open(self, sealed: &[u8]) -> Result<(u64, Bytes), Damaged> {
        let (body, checksum) = sealed.split_last_chunk().ok_or(Damaged)?;
        let [version, is_packed @ (0 | 1), rest @ ..] = body else { return Err(Damaged) };
        let is_known = (1..=self.version).contains(version);
        if !is_known || crc32c::crc32c(body) != u32::from_le_bytes(*checksum) {
            return Err(Damaged);
        }
        let mut decoder = Decoder(rest);
        let position = decoder.number().ok_or(Damaged)?;
        let length = decoder.number().ok_or(Damaged)?;
        let content = match is_packed {
            0 => decoder.0.to_vec(),
            _ if length / MAX_RATIO > decoder.0.len() as u64 => return Err(Damaged),
            _ => lz4_flex::block::decompress(decoder.0, length as usize).map_err(|_| Damaged)?,
        };
        if content.len() as u64 != length {
            return Err(Damaged);
        }
        Ok((position ^ self.salt, content.into()))
    }
}

fn compress(content: &[u8]) -> Option<Vec<u8>> {
    if !is_worth_compressing(content) {
        return None;
    }
    let packed = lz4_flex::block::compress(content);
    (packed.len() < content.len() - content.len() / 8).then_some(packed)
}

/// Tries a sample of long content, so that random values cost little time.
fn is_worth_compressing(content: &[u8]) -> bool {
    const SAMPLE: usize = 8 << 10;
    match content.len() {
        ..64 => false,
        length if length < 3 * SAMPLE => true,
        length => {
            lz4_flex::block::compress(&content[length / 2..][..SAMPLE]).len() < SAMPLE - SAMPLE / 16
        }
    }
}
