//! An RDB file: a heading, keys and other records that each begin with a code, and a checksum.

use alloc::format;
use alloc::vec::Vec;

use bytes::Bytes;
use crc::{Digest, Table};

use super::decoder::{Decoder, Source};
use super::encoder::{Encoder, put_length, put_string};
use super::format::{
    CHECKSUM, Fault, MAGIC, MAX_VERSION, PREVIEW_HASHES, VALKEY_MAGIC, VALKEY_VERSION, VERSION,
};
use super::values;
use crate::commands::dump::{Cutter, Value, malformed};
use crate::reply::Reply;

// The codes of the records that are no keys.
const MODULE_DATA_OF_KEY: u8 = 243;
const SLOT_SIZES: u8 = 244;
const FUNCTIONS: u8 = 245;
const MODULE_SETTINGS: u8 = 247;
const IDLE_TIME: u8 = 248;
const FREQUENCY: u8 = 249;
const SETTING: u8 = 250;
const DATABASE_SIZES: u8 = 251;
const EXPIRY: u8 = 252;
const EXPIRY_IN_SECONDS: u8 = 253;
const DATABASE: u8 = 254;
const END: u8 = 255;

/// The first version whose files end with a checksum.
const CHECKED_VERSION: u16 = 5;

/// What a file has next.
#[derive(Debug)]
pub enum Event {
    /// A key, with the first piece of its value as our own payload.
    Key {
        /// Its database.
        database: u64,
        /// Its name.
        name: Bytes,
        /// When it expires, in milliseconds since 1970.
        expiry: Option<u64>,
        /// The piece.
        piece: Bytes,
    },
    /// A further piece of the last key.
    Piece(Bytes),
    /// A library of Redis' functions, which is skipped.
    Functions,
    /// A key whose type cannot be read. The fault follows.
    Foreign {
        /// Its database.
        database: u64,
        /// Its name.
        name: Bytes,
    },
}

/// Makes the bytes of a file that Redis 7.0 loads, or Redis 7.4 if any field expires.
pub struct FileWriter {
    digest: Digest<'static, u64, Table<16>>,
    /// The bytes that no call has returned yet.
    unwritten: Vec<u8>,
    database: Option<u8>,
}

/// A source, and the checksum of its bytes so far.
struct Summed<'a, S> {
    source: &'a mut S,
    digest: Digest<'static, u64, Table<16>>,
}

/// Reads a file up to its checksum, and passes what it has to `emit`. It holds one string, one
/// piece, and the pending entries of one group in memory.
///
/// # Errors
/// Fails if the file is damaged, or has what cannot be restored, or if `emit` fails. The earlier
/// events may be wrong then.
pub fn read_file<S: Source>(
    source: &mut S,
    mut emit: impl FnMut(Event) -> Result<(), S::Error>,
) -> Result<(), S::Error> {
    let source = Summed { source, digest: CHECKSUM.digest() };
    let mut input = Decoder { source, budget: u64::MAX };
    let version = parse_heading(&input.array::<9>()?)?;
    let mut database = 0;
    let mut expiry = None;
    loop {
        match input.byte()? {
            END => break,
            DATABASE => database = input.length()?,
            // A time before 1970 has passed too.
            EXPIRY => expiry = Some((input.time()? as i64).max(0) as u64),
            EXPIRY_IN_SECONDS => {
                expiry = Some(u64::from(u32::from_le_bytes(input.array()?)) * 1_000)
            }
            SETTING => _ = [input.string()?, input.string()?],
            DATABASE_SIZES => _ = [input.length()?, input.length()?],
            SLOT_SIZES => _ = [input.length()?, input.length()?, input.length()?],
            IDLE_TIME => _ = input.length()?,
            FREQUENCY => _ = input.byte()?,
            MODULE_SETTINGS | MODULE_DATA_OF_KEY => return Err(Fault::Module.into()),
            FUNCTIONS => {
                input.string()?;
                emit(Event::Functions)?;
            }
            code if PREVIEW_HASHES.contains(&code) && version != VALKEY_VERSION => {
                return Err(Fault::FieldExpiry.into());
            }
            code => read_key(&mut input, code, database, expiry.take(), &mut emit)?,
        }
    }
    if version >= CHECKED_VERSION {
        let expected = input.source.digest.clone().finalize();
        // Redis writes 0 if it is told not to compute the checksum.
        if ![0, expected].contains(&u64::from_le_bytes(input.array()?)) {
            return Err(Fault::Damaged.into());
        }
    }
    Ok(())
}

impl Default for FileWriter {
    fn default() -> FileWriter {
        let unwritten = [MAGIC, format!("{VERSION:04}").as_bytes()].concat();
        FileWriter { digest: CHECKSUM.digest(), unwritten, database: None }
    }
}

impl FileWriter {
    /// Returns the bytes of a key, given the pieces of its value. Redis refuses a file that has a
    /// key twice. `expiry` has milliseconds since 1970.
    ///
    /// # Errors
    /// Fails if a piece is damaged.
    pub fn key(
        &mut self,
        database: u8,
        name: &[u8],
        expiry: Option<u64>,
        pieces: &[Bytes],
    ) -> Result<Vec<u8>, Reply> {
        let (first, rest) = pieces.split_first().ok_or_else(malformed)?;
        let mut value = Value::decode(first)?;
        for piece in rest {
            let next = Value::decode(piece)?;
            if next.kind != value.kind {
                return Err(malformed());
            }
            value.append(next);
        }
        let encoder = Encoder::of(&value);
        let mut out = core::mem::take(&mut self.unwritten);
        if self.database.replace(database) != Some(database) {
            out.push(DATABASE);
            put_length(&mut out, database.into());
        }
        if let Some(time) = expiry {
            out.push(EXPIRY);
            out.extend(time.to_le_bytes());
        }
        out.push(encoder.code());
        put_string(&mut out, name);
        encoder.finish(&mut out);
        self.digest.update(&out);
        Ok(out)
    }

    /// Returns the last bytes.
    pub fn finish(mut self) -> Vec<u8> {
        self.unwritten.push(END);
        self.digest.update(&self.unwritten);
        self.unwritten.extend(self.digest.finalize().to_le_bytes());
        self.unwritten
    }
}

impl<S: Source> Source for Summed<'_, S> {
    type Error = S::Error;

    fn fill(&mut self, buffer: &mut [u8]) -> Result<(), S::Error> {
        self.source.fill(buffer)?;
        self.digest.update(buffer);
        Ok(())
    }
}

/// Returns the version of a file.
fn parse_heading(heading: &[u8]) -> Result<u16, Fault> {
    let is_valkey = heading.starts_with(VALKEY_MAGIC);
    let digits = heading.strip_prefix(if is_valkey { VALKEY_MAGIC } else { MAGIC });
    match digits.and_then(|digits| str::from_utf8(digits).ok()?.parse().ok()) {
        Some(version @ 1..=MAX_VERSION) if !is_valkey => Ok(version),
        Some(VALKEY_VERSION) if is_valkey => Ok(VALKEY_VERSION),
        Some(0) | None => Err(Fault::Damaged),
        Some(version) => Err(Fault::Version(version)),
    }
}

/// Reads a key. Like Redis, it skips a collection that is empty.
fn read_key<S: Source>(
    input: &mut Decoder<S>,
    code: u8,
    database: u64,
    expiry: Option<u64>,
    emit: &mut impl FnMut(Event) -> Result<(), S::Error>,
) -> Result<(), S::Error> {
    let kind = values::kind_of(code);
    if matches!(kind, Err(Fault::Module | Fault::Type))
        && let Ok(name) = input.string()
    {
        emit(Event::Foreign { database, name })?;
    }
    let kind = kind?;
    let mut name = Some(input.string()?);
    let mut pass_on = |piece: Option<Bytes>| {
        let Some(piece) = piece else { return Ok(()) };
        emit(match name.take() {
            Some(name) => Event::Key { database, name, expiry, piece },
            None => Event::Piece(piece),
        })
    };
    let mut cutter = Cutter::default();
    values::read(input, code, &mut |item, time| pass_on(cutter.push(kind, item, time)))?;
    pass_on(cutter.finish())
}
