//! The stand-in for a value that is stored outside its row.

use super::{VERSION_WITH_POINTERS, corrupt, skip_value, tag, values_of};
use crate::Result;
use crate::varint::{put_bytes, put_number, take_bytes, take_number};

/// The place of an encoded value, which is cut into chunks.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Pointer<'a> {
    /// The name of the chunks. No other value has it.
    pub id: &'a [u8],
    /// The number of the chunks.
    pub chunks: u32,
    /// Their size together.
    pub bytes: usize,
}

impl<'a> Pointer<'a> {
    /// Returns the pointer that an encoded value is, if it is one.
    pub fn of(value: &'a [u8]) -> Option<Pointer<'a>> {
        Pointer::take(&mut value.strip_prefix(&[tag::POINTER])?)
    }

    /// Encodes a pointer as a value of a row.
    pub fn encode(id: &[u8], chunks: u32, bytes: usize) -> Vec<u8> {
        let mut out = vec![tag::POINTER];
        put_bytes(id, &mut out);
        put_number(chunks.into(), &mut out);
        put_number(bytes as i64, &mut out);
        out
    }

    /// Reads a pointer after its tag.
    pub(super) fn take(rest: &mut &'a [u8]) -> Option<Pointer<'a>> {
        let id = take_bytes(rest)?;
        let chunks = take_number(rest)?.try_into().ok()?;
        let bytes = take_number(rest)?.try_into().ok()?;
        Some(Pointer { id, chunks, bytes })
    }
}

/// Returns false if a stored row has no pointer. It reads only the version.
#[inline]
pub fn has_pointers(row: &[u8]) -> bool {
    row.first() == Some(&VERSION_WITH_POINTERS)
}

/// Returns the encoded values of a stored row.
pub fn split_row(row: &[u8]) -> Result<Vec<&[u8]>> {
    let mut rest = values_of(row)?;
    let mut values = Vec::new();
    while !rest.is_empty() {
        let start = rest;
        skip_value(&mut rest).ok_or_else(corrupt)?;
        values.push(&start[..start.len() - rest.len()]);
    }
    Ok(values)
}

/// Returns the row with some encoded values, in the version that may have pointers.
pub fn join_row(values: &[impl AsRef<[u8]>]) -> Vec<u8> {
    let mut row = vec![VERSION_WITH_POINTERS];
    values.iter().for_each(|value| row.extend_from_slice(value.as_ref()));
    row
}
