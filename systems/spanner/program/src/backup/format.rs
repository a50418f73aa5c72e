//! The file of a backup: every key of the map with its value, as of one timestamp.
//!
//! ```text
//! "SYNODSQL"  version: u32  timestamp: u64
//! length: u32  checksum: u32  rows      any number of blocks
//! 0: u32       checksum: u32            the end
//! ```
//!
//! Numbers are little-endian, and the rows are pairs of byte strings in postcard's encoding. Each
//! checksum is the CRC-32C of the header and of all lengths and rows so far. So a block that is
//! missing, repeated or moved is noticed too.

use std::io::{self, ErrorKind, Read, Write};

use bytes::Bytes;
use crc32c::{crc32c, crc32c_append};
use spanner_keys::Timestamp;

/// The version of this format, and of the catalog and the rows in it.
pub const VERSION: u32 = 1;

const MAGIC: &[u8; 8] = b"SYNODSQL";

/// Keys with their values.
pub type Rows = Vec<(Bytes, Bytes)>;

/// Writes a backup.
pub struct Encoder<W> {
    file: W,
    checksum: u32,
}

/// Reads a backup.
pub struct Decoder<R> {
    file: R,
    checksum: u32,
    /// The time of the state.
    pub at: Timestamp,
}

impl<W: Write> Encoder<W> {
    /// Writes the header.
    pub fn new(mut file: W, at: Timestamp) -> io::Result<Encoder<W>> {
        let header = [&MAGIC[..], &VERSION.to_le_bytes(), &at.0.to_le_bytes()].concat();
        file.write_all(&header)?;
        Ok(Encoder { file, checksum: crc32c(&header) })
    }

    /// Writes a block.
    pub fn append(&mut self, rows: &Rows) -> io::Result<()> {
        self.write(&postcard::to_allocvec(rows).map_err(io::Error::other)?)
    }

    /// Writes the end.
    pub fn finish(mut self) -> io::Result<()> {
        self.write(&[])
    }

    fn write(&mut self, block: &[u8]) -> io::Result<()> {
        let length = u32::try_from(block.len()).map_err(io::Error::other)?.to_le_bytes();
        self.checksum = crc32c_append(crc32c_append(self.checksum, &length), block);
        self.file.write_all(&[length, self.checksum.to_le_bytes()].concat())?;
        self.file.write_all(block)
    }
}

impl<R: Read> Decoder<R> {
    /// Reads the header.
    pub fn new(mut file: R) -> io::Result<Decoder<R>> {
        if read_array(&mut file).ok() != Some(*MAGIC) {
            return Err(io::Error::other("it is not a backup of synod-spanner"));
        }
        let (version, at) = (read_array(&mut file)?, read_array(&mut file)?);
        let checksum = crc32c(&[&MAGIC[..], &version, &at].concat());
        match u32::from_le_bytes(version) {
            VERSION => Ok(Decoder { file, checksum, at: Timestamp(u64::from_le_bytes(at)) }),
            other => Err(io::Error::other(format!(
                "it has format {other}, and this program reads {VERSION}: use a newer Synod"
            ))),
        }
    }

    /// Returns the rows of the next block, or `None` at the end.
    pub fn next_block(&mut self) -> io::Result<Option<Rows>> {
        let (length, checksum) = (read_array(&mut self.file)?, read_array(&mut self.file)?);
        // The buffer grows with the bytes that exist, whatever a damaged length says.
        let mut block = Vec::new();
        self.file.by_ref().take(u32::from_le_bytes(length).into()).read_to_end(&mut block)?;
        self.checksum = crc32c_append(crc32c_append(self.checksum, &length), &block);
        match self.checksum == u32::from_le_bytes(checksum) {
            true if !block.is_empty() => {
                postcard::from_bytes(&block).map(Some).map_err(|_| damaged())
            }
            true if self.file.read(&mut [0])? == 0 => Ok(None),
            _ => Err(damaged()),
        }
    }
}

fn read_array<const N: usize>(file: &mut impl Read) -> io::Result<[u8; N]> {
    let mut bytes = [0; N];
    match file.read_exact(&mut bytes) {
        Err(error) if error.kind() == ErrorKind::UnexpectedEof => Err(damaged()),
        read => read.map(|()| bytes),
    }
}

fn damaged() -> io::Error {
    io::Error::other("it is incomplete or damaged: use another copy")
}
