//! Record marking, which frames messages in a stream (RFC 5531 §11).
//!
//! A record is one or more fragments. Each begins with four bytes: its length, and a bit that marks
//! the last one.

use alloc::vec::Vec;
use core::fmt::{self, Display};

use bytes::Bytes;

/// The size of a message in bytes: four times the largest read or write of NFS clients.
pub const MAX_RECORD: usize = 4 << 20;

/// The size of a reader's buffer in bytes. A fragment that lacks more is read into its record.
const BUFFER: usize = 16 << 10;

const LAST: u32 = 1 << 31;

/// Returns the bytes that precede a record of one fragment.
pub fn mark(length: usize) -> [u8; 4] {
    (LAST | length as u32).to_be_bytes()
}

/// The error of a record above a reader's limit, in bytes. The stream must be closed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct TooLarge(pub usize);

/// Cuts a stream into records. Its memory grows with the bytes that have arrived, never with a
/// length that they announce.
///
/// Call [`next_record`](Reader::next_record) until it returns nothing. Then read into
/// [`space`](Reader::space), and report the number of bytes to [`filled`](Reader::filled).
#[derive(Debug)]
pub struct Reader {
    limit: usize,
    /// The bytes in `start..end` have not been parsed.
    buffer: Vec<u8>,
    start: usize,
    end: usize,
    /// The first `length` bytes are the record so far.
    record: Vec<u8>,
    length: usize,
    /// The number of bytes that the fragment lacks.
    missing: usize,
    is_last: bool,
}

impl Reader {
    /// Creates a reader for records of at most `limit` bytes.
    pub fn new(limit: usize) -> Reader {
        let (buffer, record) = (alloc::vec![0; BUFFER], Vec::new());
        Reader { limit, buffer, start: 0, end: 0, record, length: 0, missing: 0, is_last: false }
    }

    /// Returns the next record, if all of it has arrived.
    ///
    /// # Errors
    /// Fails as soon as a mark announces too much.
    pub fn next_record(&mut self) -> Result<Option<Bytes>, TooLarge> {
        loop {
            let taken = self.missing.min(self.end - self.start);
            if taken > 0 {
                self.record.truncate(self.length);
                self.record.extend_from_slice(&self.buffer[self.start..self.start + taken]);
                self.start += taken;
                self.length += taken;
                self.missing -= taken;
            }
            if self.missing > 0 {
                return Ok(None);
            }
            if core::mem::take(&mut self.is_last) {
                self.length = 0;
                return Ok(Some(core::mem::take(&mut self.record).into()));
            }
            let Some(mark) = self.buffer[self.start..self.end].first_chunk() else {
                return Ok(None);
            };
            let mark = u32::from_be_bytes(*mark);
            if (mark & !LAST) as usize > self.limit - self.length {
                return Err(TooLarge(self.limit));
            }
            self.start += 4;
            (self.missing, self.is_last) = ((mark & !LAST) as usize, mark & LAST != 0);
        }
    }

    /// Returns the place for the next bytes of the stream. It is never empty.
    pub fn space(&mut self) -> &mut [u8] {
        if self.missing < BUFFER {
            self.buffer.copy_within(self.start..self.end, 0);
            (self.start, self.end) = (0, self.end - self.start);
            return &mut self.buffer[self.end..];
        }
        if self.record.len() == self.length {
            // The record grows to nine times what has arrived, so a large one moves at most twice.
            let more = self.missing.min(8 * self.length.max(BUFFER));
            self.record.resize(self.length + more, 0);
        }
        &mut self.record[self.length..]
    }

    /// Notes that the first `count` bytes of the space have been filled.
    pub fn filled(&mut self, count: usize) {
        if self.missing < BUFFER {
            self.end += count;
        } else {
            self.length += count;
            self.missing -= count;
        }
    }
}

impl Display for TooLarge {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "a message has at most {} bytes", self.0)
    }
}

impl core::error::Error for TooLarge {}
