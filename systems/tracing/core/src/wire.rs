//! The wire format of protobuf. Fields are slices of their message, so reading allocates nothing.

use alloc::vec::Vec;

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

/// Returns the fields of a message.
pub fn fields(message: &[u8]) -> Fields<'_> {
    Fields { rest: message }
}

/// Returns the occurrences of a field that holds texts, bytes or messages.
pub fn repeated(message: &[u8], wanted: u32) -> impl Iterator<Item = &[u8]> {
    fields(message).filter(move |(number, _)| *number == wanted).map(|(_, it)| it.bytes())
}

/// Returns the last occurrence of a field, which is the one that counts, or its default.
pub fn last(message: &[u8], wanted: u32) -> Content<'_> {
    let found = fields(message).filter(|(number, _)| *number == wanted).last();
    found.map_or(Content::Varint(0), |(_, content)| content)
}

impl<'a> Content<'a> {
    /// Returns the number, or 0 for bytes.
    pub fn number(self) -> u64 {
        match self {
            Content::Varint(number) | Content::Fixed64(number) => number,
            Content::Fixed32(number) => number.into(),
            Content::Bytes(_) => 0,
        }
    }

    /// Returns the bytes, or none for a number.
    pub fn bytes(self) -> &'a [u8] {
        if let Content::Bytes(bytes) = self { bytes } else { &[] }
    }

    /// Appends this content as the field with a number.
    pub fn put(self, number: u32, out: &mut Vec<u8>) {
        let tag = u64::from(number) << 3;
        match self {
            Content::Varint(value) => [tag, value].into_iter().for_each(|it| put_varint(it, out)),
            Content::Fixed64(value) => {
                put_varint(tag | 1, out);
                out.extend_from_slice(&value.to_le_bytes());
            }
            Content::Fixed32(value) => {
                put_varint(tag | 5, out);
                out.extend_from_slice(&value.to_le_bytes());
            }
            Content::Bytes(bytes) => {
                put_varint(tag | 2, out);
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
        let (tag, rest) = varint(self.rest)?;
        let number = u32::try_from(tag >> 3).ok().filter(|number| *number > 0)?;
        let (content, rest) = match tag & 7 {
            0 => varint(rest).map(|(value, rest)| (Content::Varint(value), rest))?,
            1 => {
                let (bytes, rest) = rest.split_first_chunk()?;
                (Content::Fixed64(u64::from_le_bytes(*bytes)), rest)
            }
            2 => {
                let (length, rest) = varint(rest)?;
                let (bytes, rest) = rest.split_at_checked(usize::try_from(length).ok()?)?;
                (Content::Bytes(bytes), rest)
            }
            5 => {
                let (bytes, rest) = rest.split_first_chunk()?;
                (Content::Fixed32(u32::from_le_bytes(*bytes)), rest)
            }
            _ => return None,
        };
        self.rest = rest;
        Some((number, content))
    }
}

/// Appends a message that `write` appends, as the field with a number. Returns what `write` does.
pub fn put_message<T>(number: u32, out: &mut Vec<u8>, write: impl FnOnce(&mut Vec<u8>) -> T) -> T {
    put_varint(u64::from(number) << 3 | 2, out);
    out.push(0);
    let start = out.len();
    let result = write(out);
    match out.len() - start {
        length @ 0..128 => out[start - 1] = length as u8,
        length => {
            let mut prefix = Vec::new();
            put_varint(length as u64, &mut prefix);
            out.splice(start - 1..start, prefix);
        }
    }
    result
}

#[inline]
fn varint(bytes: &[u8]) -> Option<(u64, &[u8])> {
    if let [small @ 0..128, rest @ ..] = bytes {
        return Some(((*small).into(), rest));
    }
    let length = bytes.iter().take(10).position(|byte| *byte < 128)? + 1;
    let value = bytes[..length].iter().rev().fold(0, |sum, it| sum << 7 | u64::from(it & 127));
    Some((value, &bytes[length..]))
}

fn put_varint(mut value: u64, out: &mut Vec<u8>) {
    while value >= 128 {
        out.push(value as u8 | 128);
        value >>= 7;
    }
    out.push(value as u8);
}
