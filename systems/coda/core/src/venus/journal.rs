//! The file from which the cache manager recovers: a header, a snapshot and records.
//!
//! | bytes | content |
//! |---|---|
//! | 8 | `synodcj` and the version of the format |
//! | 8, 4 | the *durable length*, and the CRC-32C of the header before it |
//! | 4, 4, n | for each record: its length, the CRC-32C of its offset and its bytes, and these |
//!
//! Records up to the durable length are synced, and so are the contents that they name. Damage
//! there is an error. A power cut may tear a later record, and the journal then ends before it.

use alloc::format;
use alloc::vec::Vec;

use files::Files;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::Error;
use crate::rows::encode;

/// The version of the cache's files. Format 1 lacks the record of a truncation. In formats 1 and 2,
/// a blob is the beginning of one file. Format 4 adds the bases of `packed-refs`, git's disputed
/// references, and packs.
pub const FORMAT: u8 = 4;

/// The name of the journal in the directory of a cache.
pub const NAME: &str = "journal";

const NEW_NAME: &str = "journal.new";

const MAGIC: &[u8; 7] = b"synodcj";

const HEADER_BYTES: usize = 20;

/// The size of one read at recovery.
const READ_BYTES: usize = 16 << 20;

/// The end of the journal.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Journal {
    pub length: u64,
    pub durable: u64,
    /// The length after the last compaction.
    pub compacted: u64,
}

impl Journal {
    /// Replaces the journal by one with these records, atomically.
    pub fn create(files: &mut impl Files, records: &[impl Serialize]) -> Result<Journal, Error> {
        let mut frames = Vec::new();
        for record in records {
            frames.extend(frame((HEADER_BYTES + frames.len()) as u64, record)?);
        }
        let length = (HEADER_BYTES + frames.len()) as u64;
        files.create(NEW_NAME)?;
        files.write(NEW_NAME, 0, &header(FORMAT, length))?;
        files.write(NEW_NAME, HEADER_BYTES as u64, &frames)?;
        files.sync(NEW_NAME)?;
        files.rename(NEW_NAME, NAME)?;
        files.sync_name(NAME)?;
        Ok(Journal { length, durable: length, compacted: length })
    }

    /// Appends a record, without a sync. After an error, the next record takes its place.
    pub fn append(&mut self, files: &mut impl Files, record: &impl Serialize) -> Result<(), Error> {
        let frame = frame(self.length, record)?;
        files.write(NAME, self.length, &frame)?;
        self.length += frame.len() as u64;
        Ok(())
    }
}

/// Makes the records up to a length durable. Their contents must be durable already.
pub fn sync(files: &mut impl Files, length: u64) -> Result<(), Error> {
    files.sync(NAME)?;
    files.write(NAME, 0, &header(FORMAT, length))?;
    Ok(files.sync(NAME)?)
}

/// Returns the whole records, each with whether it is within the durable length.
pub fn read<T: DeserializeOwned>(files: &impl Files) -> Result<Vec<(T, bool)>, Error> {
    let mut bytes = Vec::new();
    loop {
        match files.read(NAME, bytes.len() as u64, READ_BYTES)? {
            more if more.is_empty() => break,
            more => bytes.extend(more),
        }
    }
    let damage = |at: usize| Error::Disk(format!("the journal is damaged at byte {at}"));
    let format = match bytes.strip_prefix(MAGIC) {
        Some([format @ 1..=FORMAT, ..]) => *format,
        Some([other, ..]) => {
            return Err(Error::Disk(format!(
                "the cache has the format {other}, and this program reads {FORMAT}"
            )));
        }
        _ => return Err(damage(0)),
    };
    let durable = bytes[8..].first_chunk().map(|it| u64::from_le_bytes(*it));
    let durable = durable.filter(|it| bytes.starts_with(&header(format, *it))).ok_or(damage(8))?;
    let (mut records, mut at) = (Vec::new(), HEADER_BYTES);
    while let Some(body) = unframe(&bytes[at..], at as u64) {
        let record = postcard::from_bytes(body).map_err(|_| damage(at))?;
        at += 8 + body.len();
        records.push((record, at as u64 <= durable));
    }
    if (at as u64) < durable { Err(damage(at)) } else { Ok(records) }
}

fn header(format: u8, durable: u64) -> Vec<u8> {
    let mut header = [&MAGIC[..], &[format], &durable.to_le_bytes()].concat();
    header.extend(crc32c::crc32c(&header).to_le_bytes());
    header
}

fn frame(offset: u64, record: &impl Serialize) -> Result<Vec<u8>, Error> {
    let body = encode(record);
    let length = u32::try_from(body.len()).map_err(|_| Error::NoSpace)?;
    Ok([&length.to_le_bytes()[..], &checksum(offset, &body), &body].concat())
}

fn unframe(bytes: &[u8], offset: u64) -> Option<&[u8]> {
    let (length, rest) = bytes.split_first_chunk()?;
    let (expected, rest) = rest.split_first_chunk()?;
    let body = rest.get(..u32::from_le_bytes(*length) as usize)?;
    (!body.is_empty() && checksum(offset, body) == *expected).then_some(body)
}

fn checksum(offset: u64, body: &[u8]) -> [u8; 4] {
    crc32c::crc32c_append(crc32c::crc32c(&offset.to_le_bytes()), body).to_le_bytes()
}
