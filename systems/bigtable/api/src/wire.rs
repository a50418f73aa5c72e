//! The wire format of protobuf.
//!
//! Messages are read straight into the types of `bigtable-rows`. Generated code would skip fields
//! that it does not know, and allocate for any number of elements before a limit could apply.

use bigtable_rows::{Error, limits};
use bytes::Bytes;

/// The bytes before a message of gRPC: a flag for compression, and the length.
pub const PREFIX_BYTES: usize = 5;

/// The fields of a message that have not been read yet.
#[derive(Clone, Copy)]
pub struct Reader<'a> {
    /// The outermost message. Values are slices of it, not copies.
    whole: &'a Bytes,
    rest: &'a [u8],
}

/// One occurrence of a field.
#[derive(Clone, Copy)]
pub struct Field<'a> {
    pub number: u64,
    content: Content<'a>,
}

#[derive(Clone, Copy)]
enum Content<'a> {
    Varint(u64),
    Fixed(&'a [u8]),
    Delimited(Reader<'a>),
}

impl<'a> Reader<'a> {
    pub fn new(whole: &'a Bytes) -> Reader<'a> {
        Reader { whole, rest: whole }
    }

    /// Returns the bytes that are left.
    pub fn size(&self) -> usize {
        self.rest.len()
    }

    pub fn next(&mut self) -> Result<Option<Field<'a>>, Error> {
        if self.rest.is_empty() {
            return Ok(None);
        }
        let tag = self.varint()?;
        let content = match tag & 7 {
            0 => Content::Varint(self.varint()?),
            1 => Content::Fixed(self.take(8)?),
            2 => {
                let length = self.varint()?;
                Content::Delimited(Reader { whole: self.whole, rest: self.take(length)? })
            }
            5 => Content::Fixed(self.take(4)?),
            _ => return Err(malformed()),
        };
        Ok(Some(Field { number: tag >> 3, content }))
    }

    /// Returns the last occurrence of a field, and skips all other fields.
    pub fn find(mut self, number: u64) -> Result<Option<Field<'a>>, Error> {
        let mut found = None;
        while let Some(field) = self.next()? {
            found = if field.number == number { Some(field) } else { found };
        }
        Ok(found)
    }

    /// Returns the message in a field that must be set.
    pub fn required(self, number: u64, name: &str) -> Result<Reader<'a>, Error> {
        let missing = || Error::invalid(format!("The request needs the field {name}."));
        self.find(number)?.ok_or_else(missing)?.message()
    }

    /// Returns the next occurrence of the only field of the message `name`, which has the number 1.
    pub fn next_of(&mut self, name: &str) -> Result<Option<Field<'a>>, Error> {
        match self.next()? {
            Some(field) if field.number != 1 => Err(field.unsupported(name)),
            field => Ok(field),
        }
    }

    fn varint(&mut self) -> Result<u64, Error> {
        let mut value = 0;
        for (index, byte) in self.rest.iter().take(10).enumerate() {
            value |= u64::from(byte & 0x7f) << (7 * index);
            if *byte < 0x80 {
                self.rest = &self.rest[index + 1..];
                return Ok(value);
            }
        }
        Err(malformed())
    }

    fn take(&mut self, length: u64) -> Result<&'a [u8], Error> {
        let length = usize::try_from(length).map_err(|_| malformed())?;
        self.rest.split_off(..length).ok_or_else(malformed)
    }
}

impl<'a> Field<'a> {
    /// Returns an `int64`, an `int32` or an enum.
    pub fn int(self) -> Result<i64, Error> {
        let Content::Varint(value) = self.content else { return Err(malformed()) };
        Ok(value as i64)
    }

    /// Returns a number that must not be negative.
    pub fn count<T: TryFrom<i64>>(self, name: &str) -> Result<T, Error> {
        let refuse = |_| Error::invalid(format!("{name} is negative or too large."));
        T::try_from(self.int()?).map_err(refuse)
    }

    pub fn flag(self) -> Result<bool, Error> {
        Ok(self.int()? != 0)
    }

    pub fn double(self) -> Result<f64, Error> {
        let Content::Fixed(bytes) = self.content else { return Err(malformed()) };
        Ok(f64::from_le_bytes(bytes.try_into().map_err(|_| malformed())?))
    }

    pub fn message(self) -> Result<Reader<'a>, Error> {
        let Content::Delimited(reader) = self.content else { return Err(malformed()) };
        Ok(reader)
    }

    pub fn slice(self) -> Result<&'a [u8], Error> {
        Ok(self.message()?.rest)
    }

    pub fn bytes(self) -> Result<Bytes, Error> {
        self.message().map(|reader| reader.whole.slice_ref(reader.rest))
    }

    pub fn text(self) -> Result<&'a str, Error> {
        str::from_utf8(self.slice()?).map_err(|_| Error::invalid("A string is not valid UTF-8."))
    }

    /// Returns the refusal of this field of the message `name`.
    pub fn unsupported(self, name: &str) -> Error {
        let number = self.number;
        Error::unimplemented(format!("Field {number} of {name} is not supported. Leave it unset."))
    }
}

/// Appends an element of a repeated field, unless there are too many.
pub fn push<T>(list: &mut Vec<T>, element: T, limit: usize, what: &str) -> Result<(), Error> {
    limits::check(list.len() + 1, limit, what).map(|()| list.push(element))
}

pub fn malformed() -> Error {
    Error::invalid("The message is not valid protobuf of the method's type.")
}

/// A message of gRPC that is being written. Every call writes its field, even with a default value.
pub struct Writer(Vec<u8>);

impl Writer {
    /// Starts a message that is expected to take `capacity` bytes.
    pub fn new(capacity: usize) -> Writer {
        let mut bytes = Vec::with_capacity(PREFIX_BYTES + capacity);
        bytes.extend([0; PREFIX_BYTES]);
        Writer(bytes)
    }

    /// Returns the bytes of the fields so far.
    pub fn size(&self) -> usize {
        self.0.len() - PREFIX_BYTES
    }

    pub fn int(&mut self, number: u64, value: i64) {
        self.varint(number << 3);
        self.varint(value as u64);
    }

    pub fn double(&mut self, number: u64, value: f64) {
        self.varint(number << 3 | 1);
        self.0.extend(value.to_le_bytes());
    }

    pub fn bytes(&mut self, number: u64, value: &[u8]) {
        self.varint(number << 3 | 2);
        self.varint(value.len() as u64);
        self.0.extend_from_slice(value);
    }

    pub fn text(&mut self, number: u64, value: &str) {
        self.bytes(number, value.as_bytes());
    }

    /// Writes a field whose content `write` writes.
    pub fn message(&mut self, number: u64, write: impl FnOnce(&mut Writer)) {
        self.varint(number << 3 | 2);
        // Two bytes hold the lengths from 128 to 16,383, so values of a usual size never move.
        self.0.extend([0; 2]);
        let start = self.0.len();
        write(self);
        self.insert_length(start);
    }

    /// Writes fields that are encoded already.
    pub fn raw(&mut self, fields: &[u8]) {
        self.0.extend_from_slice(fields);
    }

    /// Writes those fields of a message whose numbers are chosen.
    pub fn copy_fields(
        &mut self,
        mut message: Reader,
        is_chosen: impl Fn(u64) -> bool,
    ) -> Result<(), Error> {
        loop {
            let before = message.rest;
            let Some(field) = message.next()? else { return Ok(()) };
            if is_chosen(field.number) {
                self.raw(&before[..before.len() - message.rest.len()]);
            }
        }
    }

    /// Returns the fields without the prefix.
    pub fn into_fields(self) -> Bytes {
        Bytes::from(self.0).slice(PREFIX_BYTES..)
    }

    /// Returns the message with its prefix.
    pub fn finish(mut self) -> Vec<u8> {
        let length = u32::try_from(self.size()).unwrap_or(u32::MAX);
        self.0[1..PREFIX_BYTES].copy_from_slice(&length.to_be_bytes());
        self.0
    }

    fn insert_length(&mut self, start: usize) {
        match self.0.len() - start {
            length @ ..0x80 => {
                self.0.remove(start - 1);
                self.0[start - 2] = length as u8;
            }
            length @ ..0x4000 => {
                self.0[start - 2] = length as u8 | 0x80;
                self.0[start - 1] = (length >> 7) as u8;
            }
            length => {
                let mut digits = Writer(Vec::new());
                digits.varint(length as u64);
                self.0.splice(start - 2..start, digits.0);
            }
        }
    }

    fn varint(&mut self, mut value: u64) {
        while value >= 0x80 {
            self.0.push(value as u8 | 0x80);
            value >>= 7;
        }
        self.0.push(value as u8);
    }
}

/// Returns a small message with its prefix.
pub fn encode(write: impl FnOnce(&mut Writer)) -> Vec<u8> {
    let mut writer = Writer::new(120);
    write(&mut writer);
    writer.finish()
}
