//! The format of a backup: `synodcb` and its version, and records that each have a length and a
//! CRC-32C. All objects come first, then the pieces of their blobs in the same order.

use std::io::{self, ErrorKind, Read, Write};

use bytes::Bytes;
use coda::object::Object;
use serde::{Deserialize, Serialize};

use crate::wire::SERVICE;

/// The version of the format.
pub const FORMAT: u8 = 1;

pub const MAGIC: &[u8; 7] = b"synodcb";

#[derive(Serialize, Deserialize)]
pub enum Record {
    Object(Box<Object>),
    /// The end of the objects, and of the pieces.
    End,
    Piece(Bytes),
}

pub fn write_header(file: &mut impl Write) -> io::Result<()> {
    file.write_all(MAGIC).and_then(|()| file.write_all(&[FORMAT]))
}

pub fn write(file: &mut impl Write, record: &Record) -> io::Result<()> {
    let bytes = postcard::to_allocvec(record).map_err(io::Error::other)?;
    file.write_all(&login::encode(&(crc32c::crc32c(&bytes).to_le_bytes(), Bytes::from(bytes))))
}

/// Reads the header and all objects.
pub fn read_objects(file: &mut impl Read) -> io::Result<Vec<Object>> {
    let mut header = [0; 8];
    match file.read_exact(&mut header).ok().and(header.strip_prefix(MAGIC)) {
        Some([FORMAT]) => {}
        Some(_) => return Err(io::Error::other("a later version of synod-coda has written it")),
        None => return Err(io::Error::other("it is no backup of synod-coda")),
    }
    let mut objects = Vec::new();
    loop {
        match read(file)? {
            Record::Object(object) if object.is_valid() => objects.push(*object),
            Record::End => return Ok(objects),
            _ => return Err(damage()),
        }
    }
}

pub fn read(file: &mut impl Read) -> io::Result<Record> {
    let (checksum, bytes): ([u8; 4], Bytes) =
        login::decode(file, SERVICE.max_frame).map_err(|error| {
            if matches!(error.kind(), ErrorKind::UnexpectedEof | ErrorKind::InvalidData) {
                damage()
            } else {
                error
            }
        })?;
    let record = postcard::from_bytes(&bytes).ok();
    record.filter(|_| crc32c::crc32c(&bytes).to_le_bytes() == checksum).ok_or_else(damage)
}

pub fn damage() -> io::Error {
    io::Error::other("the backup is damaged or incomplete")
}
