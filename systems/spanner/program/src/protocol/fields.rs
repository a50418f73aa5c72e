//! The fields of a message: big-endian integers, and strings that end with a zero.

use std::fmt::{self, Display};
use std::io::Write;

/// The reason why a message cannot be decoded.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Malformed {
    /// Its fields do not match its length.
    Layout,
    /// A string is not UTF-8.
    Encoding,
    /// A format is neither text nor binary.
    Format(i16),
    /// No message has this tag.
    Tag(u8),
}

impl Malformed {
    /// Returns the SQLSTATE that PostgreSQL has for it.
    pub fn code(self) -> &'static str {
        match self {
            Malformed::Layout | Malformed::Tag(_) => "08P01",
            Malformed::Encoding => "22021",
            Malformed::Format(_) => "22023",
        }
    }
}

impl Display for Malformed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Malformed::Layout => f.write_str("invalid message format"),
            Malformed::Encoding => f.write_str("invalid byte sequence for encoding \"UTF8\""),
            Malformed::Format(code) => write!(f, "unsupported format code: {code}"),
            Malformed::Tag(tag) => write!(f, "invalid frontend message type {tag}"),
        }
    }
}

/// The part of a body that is not read yet. Each method fails if that is too short for its field.
#[derive(Clone, Copy, Debug)]
pub struct Reader<'a>(pub &'a [u8]);

impl<'a> Reader<'a> {
    /// Reads so many bytes.
    pub fn bytes(&mut self, count: usize) -> Result<&'a [u8], Malformed> {
        self.0.split_off(..count).ok_or(Malformed::Layout)
    }

    /// Reads one byte.
    pub fn byte(&mut self) -> Result<u8, Malformed> {
        self.array().map(u8::from_be_bytes)
    }

    /// Reads the number of the items that follow.
    pub fn count(&mut self) -> Result<usize, Malformed> {
        self.array().map(u16::from_be_bytes).map(usize::from)
    }

    /// Reads an integer of 32 bits.
    pub fn int(&mut self) -> Result<i32, Malformed> {
        self.array().map(i32::from_be_bytes)
    }

    /// Reads a string and its zero.
    pub fn text(&mut self) -> Result<&'a str, Malformed> {
        let text = std::ffi::CStr::from_bytes_until_nul(self.0).map_err(|_| Malformed::Layout)?;
        self.bytes(text.count_bytes() + 1)?;
        text.to_str().map_err(|_| Malformed::Encoding)
    }

    /// Reads a value after its length. The length -1 stands for NULL.
    pub fn value(&mut self) -> Result<Option<&'a [u8]>, Malformed> {
        match self.int()? {
            -1 => Ok(None),
            length => self.bytes(length.try_into().map_err(|_| Malformed::Layout)?).map(Some),
        }
    }

    /// Returns `decoded` if the whole body is read.
    pub fn finish<T>(self, decoded: T) -> Result<T, Malformed> {
        if self.0.is_empty() { Ok(decoded) } else { Err(Malformed::Layout) }
    }

    fn array<const N: usize>(&mut self) -> Result<[u8; N], Malformed> {
        self.bytes(N)?.try_into().map_err(|_| Malformed::Layout)
    }
}

/// A message that is being appended to a buffer. Dropping it fills in its length.
pub struct Writer<'a> {
    buffer: &'a mut Vec<u8>,
    /// The place of the length.
    start: usize,
}

impl<'a> Writer<'a> {
    /// Begins a message.
    pub fn new(buffer: &'a mut Vec<u8>, tag: u8) -> Writer<'a> {
        buffer.push(tag);
        Writer::untagged(buffer)
    }

    /// Begins the first packet of a connection.
    pub fn untagged(buffer: &'a mut Vec<u8>) -> Writer<'a> {
        let start = buffer.len();
        buffer.extend_from_slice(&[0; 4]);
        Writer { buffer, start }
    }

    /// Appends bytes as they are.
    pub fn bytes(&mut self, bytes: &[u8]) -> &mut Self {
        self.buffer.extend_from_slice(bytes);
        self
    }

    /// Appends the number of the items that follow, which must fit into 16 bits.
    pub fn count(&mut self, count: usize) -> &mut Self {
        self.bytes(&(count as u16).to_be_bytes())
    }

    /// Appends an integer of 32 bits.
    pub fn int(&mut self, number: i32) -> &mut Self {
        self.bytes(&number.to_be_bytes())
    }

    /// Appends a string and a zero. A zero within it would begin another field, so it becomes `?`.
    pub fn text(&mut self, text: impl Display) -> &mut Self {
        let start = self.buffer.len();
        write!(self.buffer, "{text}").expect("Writing to a vector cannot fail.");
        self.buffer[start..].iter_mut().filter(|byte| **byte == 0).for_each(|byte| *byte = b'?');
        self.bytes(&[0])
    }

    /// Appends NULL, or the length and the bytes of a value.
    pub fn value(&mut self, value: Option<&[u8]>) -> &mut Self {
        match value {
            Some(value) => self.int(value.len() as i32).bytes(value),
            None => self.int(-1),
        }
    }
}

impl Drop for Writer<'_> {
    fn drop(&mut self) {
        let length = (self.buffer.len() - self.start) as u32;
        self.buffer[self.start..self.start + 4].copy_from_slice(&length.to_be_bytes());
    }
}
