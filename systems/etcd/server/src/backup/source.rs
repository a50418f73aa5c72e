//! The bytes of a backup. A file is read in pieces, because it can be far larger than its content.

use std::fs::File;
use std::io::{self, Read};
use std::os::unix::fs::{FileExt, FileTypeExt};

use bytes::Bytes;
use sha2::{Digest, Sha256};

/// The size of the SHA-256 at the end of a backup.
pub const DIGEST: u64 = 32;

/// The content before it is a multiple of this size, by which etcd's tools recognise the checksum.
const BLOCK: u64 = 512;

/// The number of bytes that are hashed at once.
const HASHED_AT_ONCE: u64 = 1 << 20;

/// The bytes of a backup.
pub enum Source {
    /// A file with its size.
    File(File, u64),
    Memory(Bytes),
}

/// The checksum at the end of a backup.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Trailer {
    Right,
    Wrong,
    Missing,
}

impl Source {
    /// Returns the bytes of a file or of a pipe.
    pub fn open(mut file: File) -> io::Result<Source> {
        let metadata = file.metadata()?;
        if metadata.is_file() {
            return Ok(Source::File(file, metadata.len()));
        }
        if !metadata.file_type().is_fifo() {
            return Err(io::Error::other("it is not a file"));
        }
        let mut bytes = Vec::new();
        file.read_to_end(&mut bytes)?;
        Ok(Source::Memory(bytes.into()))
    }

    pub fn size(&self) -> u64 {
        match self {
            Source::File(_, size) => *size,
            Source::Memory(bytes) => bytes.len() as u64,
        }
    }

    /// Returns `length` bytes from an offset on.
    pub fn read(&self, offset: u64, length: u64) -> Result<Bytes, String> {
        if offset.saturating_add(length) > self.size() {
            return Err("it is incomplete".into());
        }
        match self {
            Source::Memory(bytes) => Ok(bytes.slice(offset as usize..(offset + length) as usize)),
            Source::File(file, _) => {
                let mut bytes = Vec::new();
                bytes.try_reserve_exact(length as usize).map_err(|error| error.to_string())?;
                bytes.resize(length as usize, 0);
                file.read_exact_at(&mut bytes, offset).map_err(|error| error.to_string())?;
                Ok(bytes.into())
            }
        }
    }

    /// Checks the SHA-256 at the end. Also returns a secret that only a reader of the whole content
    /// can compute.
    pub fn check_trailer(&self) -> Result<(Trailer, [u64; 4]), String> {
        let has_trailer = self.size() % BLOCK == DIGEST;
        let size = self.size() - if has_trailer { DIGEST } else { 0 };
        let mut hasher = Sha256::new();
        for offset in (0..size).step_by(HASHED_AT_ONCE as usize) {
            hasher.update(self.read(offset, HASHED_AT_ONCE.min(size - offset))?);
        }
        // The checksum itself may be public. It does not reveal that of a longer content, unless
        // the suffix begins with the padding of SHA-256.
        let secret = hasher.clone().chain_update("the secret of tokens").finalize();
        let secret = std::array::from_fn(|at| u64::from_le_bytes(secret.as_chunks().0[at]));
        let trailer = match has_trailer {
            false => Trailer::Missing,
            true if hasher.finalize()[..] == self.read(size, DIGEST)? => Trailer::Right,
            true => Trailer::Wrong,
        };
        Ok((trailer, secret))
    }
}
