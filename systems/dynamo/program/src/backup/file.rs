//! The records of a backup. Numbers are big-endian.
//!
//! | first byte | what follows | since format |
//! |---|---|---|
//! | a database | the time of expiry, the length of the name, the name, and our payload | 1 |
//! | 255 | a further piece of the last key | 3 |
//! | 254 | a user, as `ACL LIST` shows it | 3 |
//! | 253 | a sibling of the last key that `GET` does not show, the latest first | 4 |

use std::io::{self, Write};

use archive::{Format, Writer};
use bytes::{Buf, Bytes};
use commands::backup::Input;

/// Concurrent writes can make a key several times as large as the 32 MiB that a command may.
pub const FORMAT: Format = Format::new("dynamo", 4, 1 << 30);

const PIECE: u8 = 255;
const USER: u8 = 254;
const SIBLING: u8 = 253;

/// The place of a key, and its end.
#[derive(Clone)]
pub struct Label {
    pub database: u8,
    /// When it expires, in milliseconds since 1970, or 0.
    pub expiry: u64,
    pub name: Bytes,
}

/// What a backup has next.
pub enum Record {
    /// A key, with the first piece of its value.
    Key(Label, Bytes),
    Piece(Bytes),
    User(Bytes),
    Sibling(Bytes),
}

/// A file that takes keys and users.
pub trait Destination {
    /// Writes a key, given the pieces of its value. There is at least one.
    fn put_key(&mut self, label: &Label, pieces: &[Bytes]) -> io::Result<()>;

    /// Writes a user. Returns whether the file can hold it.
    fn put_user(&mut self, line: &[u8]) -> io::Result<bool>;

    /// Writes a sibling of the last key. Returns whether the file can hold it.
    fn put_sibling(&mut self, value: &[u8]) -> io::Result<bool>;
}

/// A backup in our own format.
pub struct Archive<'a, W: Write> {
    pub output: &'a mut Writer<W>,
}

impl<W: Write> Destination for Archive<'_, W> {
    fn put_key(&mut self, label: &Label, pieces: &[Bytes]) -> io::Result<()> {
        let Label { database, expiry, name } = label;
        let length = (name.len() as u32).to_be_bytes();
        let first = [&[*database][..], &expiry.to_be_bytes(), &length, name, &pieces[0]];
        self.output.append(&first.concat())?;
        pieces[1..].iter().try_for_each(|piece| self.append(PIECE, piece))
    }

    fn put_user(&mut self, line: &[u8]) -> io::Result<bool> {
        self.append(USER, line).map(|()| true)
    }

    fn put_sibling(&mut self, value: &[u8]) -> io::Result<bool> {
        self.append(SIBLING, value).map(|()| true)
    }
}

impl<W: Write> Archive<'_, W> {
    fn append(&mut self, code: u8, bytes: &[u8]) -> io::Result<()> {
        self.output.append(&[&[code], bytes].concat())
    }
}

impl Record {
    /// Returns the next record, or `None` at the end.
    pub fn read(input: &mut Input) -> io::Result<Option<Record>> {
        let Some(record) = input.next_record()? else { return Ok(None) };
        Record::decode(record.into()).map(Some).ok_or_else(archive::damaged)
    }

    fn decode(mut record: Bytes) -> Option<Record> {
        let database = match record.try_get_u8().ok()? {
            PIECE => return Some(Record::Piece(record)),
            USER => return Some(Record::User(record)),
            SIBLING => return Some(Record::Sibling(record)),
            database => database,
        };
        let expiry = record.try_get_u64().ok()?;
        let length = record.try_get_u32().ok()? as usize;
        if length > record.len() {
            return None;
        }
        Some(Record::Key(Label { database, expiry, name: record.split_to(length) }, record))
    }
}
