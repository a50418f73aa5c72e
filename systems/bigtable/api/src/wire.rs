//! Reads and writes protobuf, with the errors of Google's API.

use bigtable_rows::{Error, limits};
use bytes::Bytes;
use grpc::prefix::{PREFIX_BYTES, with_length};
use grpc::protobuf::{Content, OpenMessage, take_field};

/// Two bytes hold the lengths from 128 to 16,383, so values of a usual size never move.
const USUAL_LENGTH: usize = 128;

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
    pub number: u32,
    whole: &'a Bytes,
    content: Content<'a>,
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
        let (number, content) = take_field(&mut self.rest).ok_or_else(malformed)?;
        // No message has a field with a number that large.
        let number = u32::try_from(number).unwrap_or(u32::MAX);
        Ok(Some(Field { number, whole: self.whole, content }))
    }

    /// Returns the last occurrence of a field, and skips all other fields.
    pub fn find(mut self, number: u32) -> Result<Option<Field<'a>>, Error> {
        let mut found = None;
        while let Some(field) = self.next()? {
            found = if field.number == number { Some(field) } else { found };
        }
        Ok(found)
    }

    /// Returns the message in a field that must be set.
    pub fn required(self, number: u32, name: &str) -> Result<Reader<'a>, Error> {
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
        let Content::Fixed64(bits) = self.content else { return Err(malformed()) };
        Ok(f64::from_bits(bits))
    }

    pub fn message(self) -> Result<Reader<'a>, Error> {
        let Content::Bytes(rest) = self.content else { return Err(malformed()) };
        Ok(Reader { whole: self.whole, rest })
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

    pub fn int(&mut self, number: u32, value: i64) {
        Content::Varint(value as u64).put(number, &mut self.0);
    }

    pub fn double(&mut self, number: u32, value: f64) {
        Content::Fixed64(value.to_bits()).put(number, &mut self.0);
    }

    pub fn bytes(&mut self, number: u32, value: &[u8]) {
        Content::Bytes(value).put(number, &mut self.0);
    }

    pub fn text(&mut self, number: u32, value: &str) {
        self.bytes(number, value.as_bytes());
    }

    /// Writes a field whose content `write` writes.
    pub fn message(&mut self, number: u32, write: impl FnOnce(&mut Writer)) {
        let message = OpenMessage::begin(number, USUAL_LENGTH, &mut self.0);
        write(self);
        message.end(&mut self.0);
    }

    /// Writes fields that are encoded already.
    pub fn raw(&mut self, fields: &[u8]) {
        self.0.extend_from_slice(fields);
    }

    /// Writes those fields of a message whose numbers are chosen.
    pub fn copy_fields(
        &mut self,
        mut message: Reader,
        is_chosen: impl Fn(u32) -> bool,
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
    pub fn finish(self) -> Vec<u8> {
        with_length(self.0)
    }
}

/// Returns a small message with its prefix.
pub fn encode(write: impl FnOnce(&mut Writer)) -> Vec<u8> {
    let mut writer = Writer::new(120);
    write(&mut writer);
    writer.finish()
}
