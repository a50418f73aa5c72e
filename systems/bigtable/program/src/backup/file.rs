//! The file of a backup: a line with its format, and entries up to [`Entry::End`].
//!
//! An entry is its length in four bytes, its encoding in postcard, and the CRC-32C of all lengths
//! and encodings so far. So an entry that is missing or out of place shows, too. Numbers are
//! little-endian.

use std::io::{self, BufRead, ErrorKind, Read, Write};

use bigtable_rows::{Name, Row, Schema};
use bytes::Bytes;
use crc32c::crc32c_append;
use serde::{Deserialize, Serialize};

/// The version of this format.
pub const FORMAT: u64 = 1;

const HEADING: &str = "Synod bigtable backup ";

/// A part of a backup.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Entry {
    /// Begins a table, whose tablets started at `splits`.
    Table { name: Name, schema: Schema, splits: Vec<Bytes> },
    /// The next rows of that table.
    Rows(Vec<Row>),
    /// Ends the file.
    End,
}

pub struct Writer<W> {
    output: W,
    checksum: u32,
}

pub struct Reader<R> {
    input: R,
    checksum: u32,
}

impl<W: Write> Writer<W> {
    pub fn new(mut output: W) -> io::Result<Writer<W>> {
        writeln!(output, "{HEADING}{FORMAT}")?;
        Ok(Writer { output, checksum: 0 })
    }

    pub fn add(&mut self, entry: &Entry) -> io::Result<()> {
        let mut bytes = postcard::to_extend(entry, vec![0; 4]).map_err(io::Error::other)?;
        let length = u32::try_from(bytes.len() - 4).map_err(io::Error::other)?;
        bytes[..4].copy_from_slice(&length.to_le_bytes());
        self.checksum = crc32c_append(self.checksum, &bytes);
        bytes.extend(self.checksum.to_le_bytes());
        self.output.write_all(&bytes)
    }

    pub fn end(mut self) -> io::Result<W> {
        self.add(&Entry::End).map(|()| self.output)
    }
}

impl<R: BufRead> Reader<R> {
    pub fn new(mut input: R) -> io::Result<Reader<R>> {
        let mut line = Vec::new();
        (&mut input).take(64).read_until(b'\n', &mut line)?;
        match line.strip_prefix(HEADING.as_bytes()) {
            Some(format) if format == format!("{FORMAT}\n").as_bytes() => {
                Ok(Reader { input, checksum: 0 })
            }
            Some(_) => Err(invalid("it has another format, which needs a newer release")),
            None => Err(invalid("it is not a backup of Bigtable")),
        }
    }

    /// Returns the next entry. Nothing follows [`Entry::End`].
    pub fn next(&mut self) -> io::Result<Entry> {
        let length = self.word()?;
        // The memory grows with the bytes that exist, whatever the length claims.
        let mut body = Vec::new();
        (&mut self.input).take(u32::from_le_bytes(length).into()).read_to_end(&mut body)?;
        self.checksum = crc32c_append(crc32c_append(self.checksum, &length), &body);
        if self.word()? != self.checksum.to_le_bytes() {
            return Err(damaged());
        }
        match postcard::from_bytes(&body) {
            Ok(Entry::End) if !self.input.fill_buf()?.is_empty() => Err(damaged()),
            entry => entry.map_err(|_| damaged()),
        }
    }

    fn word(&mut self) -> io::Result<[u8; 4]> {
        let mut word = [0; 4];
        match self.input.read_exact(&mut word) {
            Err(error) if error.kind() == ErrorKind::UnexpectedEof => Err(damaged()),
            read => read.map(|()| word),
        }
    }
}

fn damaged() -> io::Error {
    invalid("it is damaged or incomplete. Use another backup")
}

fn invalid(why: &str) -> io::Error {
    io::Error::new(ErrorKind::InvalidData, why)
}
