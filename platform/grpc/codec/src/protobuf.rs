//! The wire format of protobuf. Fields are slices of their message, so reading allocates nothing.
//!
//! Prefer `prost`, as etcd does. This module serves those that cannot use its generated types:
//!
//! - Tracing stores a span's bytes as they came, with unknown fields, and searches them in place.
//! - Bigtable reads straight into its rows. It refuses unknown fields, which `prost` skips, and
//!   limits a repeated field before it allocates for it. Administration refuses them too, so even
//!   its rare messages gain nothing from `prost`.
//! - Every program exports spans, and would wait for the macros of `prost` to compile.

use alloc::vec::Vec;

// The wire types, which are the last three bits of a field's tag.
const VARINT: u64 = 0;
const FIXED64: u64 = 1;
const BYTES: u64 = 2;
const FIXED32: u64 = 5;

/// The content of one occurrence of a field.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Content<'a> {
    /// A number of variable length.
    Varint(u64),
    /// A number of eight bytes.
    Fixed64(u64),
    /// A number of four bytes.
    Fixed32(u32),
    /// A text, bytes or a message.
    Bytes(&'a [u8]),
}

/// Iterates over the numbers and the contents of a message's fields, up to a malformed one.
#[derive(Clone, Copy, Debug)]
pub struct Fields<'a> {
    /// What has not been read. If the iterator leaves anything, the message is malformed.
    pub rest: &'a [u8],
}

/// A nested message whose length is not known yet.
#[must_use]
pub struct OpenMessage {
    /// The offset of its first field.
    start: usize,
    /// The bytes before that offset that are reserved for the length.
    reserved: usize,
}

/// Returns the fields of a message.
#[inline]
pub fn fields(message: &[u8]) -> Fields<'_> {
    Fields { rest: message }
}

/// Returns the occurrences of a field that holds texts, bytes or messages.
#[inline]
pub fn repeated(message: &[u8], wanted: u32) -> impl Iterator<Item = &[u8]> {
    fields(message).filter(move |(number, _)| *number == wanted).map(|(_, it)| it.bytes())
}

/// Returns the last occurrence of a field, which is the one that counts, or its default.
#[inline]
pub fn last(message: &[u8], wanted: u32) -> Content<'_> {
    let found = fields(message).filter(|(number, _)| *number == wanted).last();
    found.map_or(Content::Varint(0), |(_, content)| content)
}

impl<'a> Content<'a> {
    /// Returns the number, or 0 for bytes.
    #[inline]
    pub fn number(self) -> u64 {
        match self {
            Content::Varint(number) | Content::Fixed64(number) => number,
            Content::Fixed32(number) => number.into(),
            Content::Bytes(_) => 0,
        }
    }

    /// Returns the bytes, or none for a number.
    #[inline]
    pub fn bytes(self) -> &'a [u8] {
        if let Content::Bytes(bytes) = self { bytes } else { &[] }
    }

    /// Appends this content as the field with a number.
    #[inline]
    pub fn put(self, number: u32, out: &mut Vec<u8>) {
        let tag = u64::from(number) << 3;
        match self {
            Content::Varint(value) => {
                put_varint(tag | VARINT, out);
                put_varint(value, out);
            }
            Content::Fixed64(value) => {
                put_varint(tag | FIXED64, out);
                out.extend_from_slice(&value.to_le_bytes());
            }
            Content::Fixed32(value) => {
                put_varint(tag | FIXED32, out);
                out.extend_from_slice(&value.to_le_bytes());
            }
            Content::Bytes(bytes) => {
                put_varint(tag | BYTES, out);
                put_varint(bytes.len() as u64, out);
                out.extend_from_slice(bytes);
            }
        }
    }
}

impl<'a> Iterator for Fields<'a> {
    type Item = (u32, Content<'a>);

    #[inline]
    fn next(&mut self) -> Option<(u32, Content<'a>)> {
        let mut rest = self.rest;
        let (number, content) = take_field(&mut rest)?;
        let number = u32::try_from(number).ok().filter(|number| *number > 0)?;
        self.rest = rest;
        Some((number, content))
    }
}

/// Removes the first field from a message, and returns its number, which may be invalid, and its
/// content. Returns `None` if the bytes do not begin with a field.
#[inline]
pub fn take_field<'a>(rest: &mut &'a [u8]) -> Option<(u64, Content<'a>)> {
    let tag = take_varint(rest)?;
    let content = match tag & 7 {
        VARINT => Content::Varint(take_varint(rest)?),
        FIXED64 => Content::Fixed64(u64::from_le_bytes(rest.split_off(..8)?.try_into().ok()?)),
        FIXED32 => Content::Fixed32(u32::from_le_bytes(rest.split_off(..4)?.try_into().ok()?)),
        BYTES => {
            let length = usize::try_from(take_varint(rest)?).ok()?;
            Content::Bytes(rest.split_off(..length)?)
        }
        _ => return None,
    };
    Some((tag >> 3, content))
}

/// Appends a message that `write` appends, as the field with a number. Returns what `write` does.
pub fn put_message<T>(number: u32, out: &mut Vec<u8>, write: impl FnOnce(&mut Vec<u8>) -> T) -> T {
    let message = OpenMessage::begin(number, 0, out);
    let result = write(out);
    message.end(out);
    result
}

impl OpenMessage {
    /// Begins the field with a number. Its content need not move at the end if its length takes as
    /// many bytes as `usual_length` does.
    #[inline]
    pub fn begin(number: u32, usual_length: usize, out: &mut Vec<u8>) -> OpenMessage {
        put_varint(u64::from(number) << 3 | BYTES, out);
        put_varint(usual_length as u64, out);
        OpenMessage { start: out.len(), reserved: varint_bytes(usual_length) }
    }

    /// Ends the message after all that was appended, and writes its length.
    #[inline]
    pub fn end(self, out: &mut Vec<u8>) {
        let content = self.start..out.len();
        let length = content.len();
        let first = self.start - self.reserved;
        let start = first + varint_bytes(length);
        if start != self.start {
            out.resize(content.end.max(start + length), 0);
            out.copy_within(content, start);
            out.truncate(start + length);
        }
        for (index, byte) in out[first..start].iter_mut().enumerate() {
            *byte = (length >> (7 * index)) as u8 | 128;
        }
        out[start - 1] &= 127;
    }
}

/// Removes a number of variable length from the front of the bytes.
#[inline]
pub fn take_varint(rest: &mut &[u8]) -> Option<u64> {
    if let [small @ 0..128, after @ ..] = *rest {
        *rest = after;
        return Some((*small).into());
    }
    let last = rest.iter().take(10).position(|byte| *byte < 128)?;
    Some(rest.split_off(..=last)?.iter().rev().fold(0, |sum, it| sum << 7 | u64::from(it & 127)))
}

/// Appends a number of variable length.
#[inline]
pub fn put_varint(mut value: u64, out: &mut Vec<u8>) {
    while value >= 128 {
        out.push(value as u8 | 128);
        value >>= 7;
    }
    out.push(value as u8);
}

#[inline]
fn varint_bytes(value: usize) -> usize {
    value.max(1).ilog2() as usize / 7 + 1
}

#[cfg(test)]
mod tests {
    use alloc::vec;

    use super::*;

    #[test]
    fn a_nested_message_has_the_same_bytes_whatever_length_was_expected() {
        let lengths = [0, 1, 127, 128, 16_383, 16_384];
        for length in lengths {
            let content = Vec::from_iter((0..length).map(|index| index as u8));
            let mut expected = vec![];
            Content::Bytes(&content).put(300, &mut expected);
            assert_eq!(last(&expected, 300).bytes(), content);
            for usual_length in lengths {
                let mut out = vec![];
                let message = OpenMessage::begin(300, usual_length, &mut out);
                out.extend(&content);
                message.end(&mut out);
                assert_eq!(out, expected);
            }
        }
    }
}
