//! The stored formats of rows and keys. The map below them has the checksums.
//!
//! A row is a version byte and its values. Each value begins with a tag, so a replica can read a
//! row without its table's definition. A row may lack the columns that were added after it.
//! In place of a large value, it may have a [`Pointer`].

mod pointer;

use std::sync::Arc;

use num_bigint::BigInt;

pub use self::pointer::{Pointer, has_pointers, join_row, split_row};
use crate::numeric::MAX_SCALE;
use crate::value::lower_case;
use crate::varint::{put_escaped, put_number, skip_number, take_bytes, take_number};
use crate::{Error, Interval, Numeric, Result, Type, Value, error, jsonb};

/// The version that every release reads. A row has the earliest version that has all its tags.
const VERSION: u8 = 1;
/// The version that adds [`tag::JSONB`].
const VERSION_WITH_JSONB: u8 = 2;
/// The version that adds [`tag::CASELESS`].
const VERSION_WITH_CASELESS: u8 = 3;
/// The version that adds [`tag::POINTER`].
const VERSION_WITH_POINTERS: u8 = 4;
/// A stored `char(n)` has fewer spaces than this at its end.
const MAX_PADDING: i64 = 1 << 26;
/// A `char(n)` of at most this many bytes is padded on the stack.
const SHORT_TEXT_BYTES: usize = 64;
/// In a key, a value begins with this byte.
pub const PRESENT: u8 = 1;
/// In a key, NULL is this byte, so it sorts last.
pub const ABSENT: u8 = 2;

/// The first byte of a value in a row.
pub(crate) mod tag {
    pub const NULL: u8 = 0;
    pub const FALSE: u8 = 1;
    pub const TRUE: u8 = 2;
    pub const INT: u8 = 3;
    pub const FLOAT: u8 = 4;
    pub const TEXT: u8 = 5;
    pub const PADDED: u8 = 6;
    pub const BYTES: u8 = 7;
    pub const INTERVAL: u8 = 8;
    pub const NUMERIC: u8 = 9;
    pub const INFINITY: u8 = 10;
    pub const MINUS_INFINITY: u8 = 11;
    pub const NAN: u8 = 12;
    pub const ARRAY: u8 = 13;
    pub const JSONB: u8 = 14;
    pub const CASELESS: u8 = 15;
    /// It can be skipped, but not decoded.
    pub const POINTER: u8 = 16;
    /// No column holds a record, and no stored row has this tag: a replica ignores such a filter.
    pub const RECORD: u8 = 0xff;
}

/// Encodes a row.
pub fn encode_row(row: &[Value]) -> Vec<u8> {
    let size = |value: &Value| 5 + value.bytes().len();
    let mut out = Vec::with_capacity(1 + row.iter().map(size).sum::<usize>());
    out.push(version_of(row));
    row.iter().for_each(|value| encode_value(value, &mut out));
    out
}

/// Decodes the columns that are needed into their places, and leaves the others as they are.
pub fn decode_row(
    bytes: &[u8],
    is_needed: impl Fn(usize) -> bool,
    row: &mut [Value],
) -> Result<()> {
    decode_columns(bytes, is_needed, row).map(drop)
}

/// Decodes the needed columns into their places, and leaves the others as they are. A needed column
/// that the stored row lacks gets its `missing` value.
#[inline]
pub fn decode_row_or(
    bytes: &[u8],
    is_needed: impl Fn(usize) -> bool,
    missing: impl Fn(usize) -> Value,
    row: &mut [Value],
) -> Result<()> {
    let count = decode_columns(bytes, &is_needed, row)?;
    for (index, place) in row.iter_mut().enumerate().skip(count) {
        if is_needed(index) {
            *place = missing(index);
        }
    }
    Ok(())
}

/// Finds the offsets of a row's first columns, for [`decode_column`].
#[inline]
pub fn locate_columns(bytes: &[u8], offsets: &mut [usize]) -> Result<()> {
    let mut rest = values_of(bytes)?;
    let Some((last, others)) = offsets.split_last_mut() else { return Ok(()) };
    for offset in others {
        *offset = bytes.len() - rest.len();
        if !rest.is_empty() {
            skip_value(&mut rest).ok_or_else(corrupt)?;
        }
    }
    *last = bytes.len() - rest.len();
    Ok(())
}

/// Decodes the column at an offset of a row. A column that the row lacks is NULL.
#[inline]
pub fn decode_column(bytes: &[u8], offset: usize, place: &mut Value) -> Result<()> {
    match bytes.get(offset..) {
        None | Some([]) => *place = Value::Null,
        Some(mut rest) => decode_into(&mut rest, place).ok_or_else(corrupt)?,
    }
    Ok(())
}

/// Appends a value, such that keys have the order of their values and none is a prefix of another.
pub fn encode_key(value: &Value, key: &mut Vec<u8>) {
    key.push(if value.is_null() { ABSENT } else { PRESENT });
    match value {
        Value::Null => {}
        Value::Text(_) | Value::Bytes(_) => put_escaped(value.bytes(), key),
        Value::Padded(text) => put_escaped(text.trim_end_matches(' ').as_bytes(), key),
        Value::Caseless(text) => put_escaped(String::from_iter(lower_case(text)).as_bytes(), key),
        Value::Bool(truth) => key.push(u8::from(*truth)),
        Value::Int(number) => {
            // The first byte has the sign and the number of bytes that follow.
            let size = 8 - (if *number < 0 { !number } else { *number }).leading_zeros() as u8 / 8;
            key.push(if *number < 0 { 0x7f - size } else { 0x80 + size });
            key.extend_from_slice(&number.to_be_bytes()[8 - usize::from(size)..]);
        }
        Value::Float(number) => key.extend(Value::float_key(*number).to_be_bytes()),
        Value::Numeric(number) => key.extend(number.key()),
        Value::Interval(interval) => key.extend((interval.span() ^ i128::MIN).to_be_bytes()),
        Value::Array(elements) => {
            elements.iter().for_each(|element| encode_key(element, key));
            key.push(0);
        }
        Value::Jsonb(document) => jsonb::stored::encode_key(document, key),
        Value::Record(record) => record.fields().iter().for_each(|field| encode_key(field, key)),
    }
}

/// Takes the first value from a key, if it is a boolean, an integer, a date, a timestamp, a UUID
/// or a text.
pub fn decode_key(key: &mut &[u8], ty: Type) -> Option<Value> {
    if *key.split_off_first()? == ABSENT {
        return Some(Value::Null);
    }
    Some(match ty {
        Type::Bool => Value::Bool(*key.split_off_first()? == 1),
        Type::Int2 | Type::Int4 | Type::Int8 | Type::Date | Type::Timestamp | Type::TimestampTz => {
            let first = *key.split_off_first()?;
            let (sign, size) = if first < 0x80 { (-1, 0x7f - first) } else { (0, first - 0x80) };
            let bytes = key.split_off(..usize::from(size))?;
            Value::Int(bytes.iter().fold(sign, |number, byte| number << 8 | i64::from(*byte)))
        }
        Type::Text | Type::Varchar => {
            // No text has a zero, so none is escaped.
            let text = key.split_off(..key.iter().position(|byte| *byte == 0)?)?;
            *key = key.strip_prefix(&[0, 0])?;
            str::from_utf8(text).ok()?.into()
        }
        Type::Uuid => {
            let mut bytes = [0; 16];
            for byte in &mut bytes {
                *byte = *key.split_off_first()?;
                if *byte == 0 {
                    *key = key.strip_prefix(&[0xff])?;
                }
            }
            *key = key.strip_prefix(&[0, 0])?;
            Value::Bytes(bytes[..].into())
        }
        _ => return None,
    })
}

fn version_of(values: &[Value]) -> u8 {
    let version = |value: &Value| match value {
        Value::Jsonb(_) => VERSION_WITH_JSONB,
        Value::Caseless(_) => VERSION_WITH_CASELESS,
        Value::Array(elements) => version_of(elements),
        _ => VERSION,
    };
    values.iter().map(version).fold(VERSION, u8::max)
}

pub(crate) fn encode_value(value: &Value, out: &mut Vec<u8>) {
    let mut put = |tag: u8, numbers: &[i64], bytes: &[u8]| {
        out.push(tag);
        numbers.iter().for_each(|number| put_number(*number, out));
        out.extend_from_slice(bytes);
    };
    match value {
        Value::Null => put(tag::NULL, &[], &[]),
        Value::Bool(false) => put(tag::FALSE, &[], &[]),
        Value::Bool(true) => put(tag::TRUE, &[], &[]),
        Value::Int(number) => put(tag::INT, &[*number], &[]),
        Value::Float(number) => put(tag::FLOAT, &[], &number.to_be_bytes()),
        Value::Text(text) => put(tag::TEXT, &[text.len() as i64], text.as_bytes()),
        Value::Padded(text) => {
            let kept = text.trim_end_matches(' ');
            put(
                tag::PADDED,
                &[(text.len() - kept.len()) as i64, kept.len() as i64],
                kept.as_bytes(),
            );
        }
        Value::Caseless(text) => put(tag::CASELESS, &[text.len() as i64], text.as_bytes()),
        Value::Bytes(bytes) => put(tag::BYTES, &[bytes.len() as i64], bytes),
        Value::Interval(it) => {
            put(tag::INTERVAL, &[it.months.into(), it.days.into(), it.micros], &[])
        }
        Value::Numeric(number) => match &**number {
            Numeric::Finite(digits, scale) => {
                let bytes = digits.to_signed_bytes_be();
                put(tag::NUMERIC, &[*scale, bytes.len() as i64], &bytes);
            }
            Numeric::Infinite(false) => put(tag::INFINITY, &[], &[]),
            Numeric::Infinite(true) => put(tag::MINUS_INFINITY, &[], &[]),
            Numeric::NaN => put(tag::NAN, &[], &[]),
        },
        Value::Array(elements) => {
            put(tag::ARRAY, &[elements.len() as i64], &[]);
            elements.iter().for_each(|element| encode_value(element, out));
        }
        Value::Jsonb(document) => {
            let mut bytes = Vec::new();
            jsonb::stored::encode(document, &mut bytes);
            put(tag::JSONB, &[bytes.len() as i64], &bytes);
        }
        Value::Record(_) => put(tag::RECORD, &[], &[]),
    }
}

#[cold]
fn corrupt() -> Error {
    error!(DATA_CORRUPTED, "a stored row has an unknown format")
}

/// Returns the bytes of a row after its version.
#[inline]
fn values_of(bytes: &[u8]) -> Result<&[u8]> {
    match bytes {
        [VERSION..=VERSION_WITH_POINTERS, rest @ ..] => Ok(rest),
        _ => Err(corrupt()),
    }
}

/// Decodes the needed columns, and returns the number of places for which the row has a value.
fn decode_columns(
    bytes: &[u8],
    is_needed: impl Fn(usize) -> bool,
    row: &mut [Value],
) -> Result<usize> {
    let mut rest = values_of(bytes)?;
    for (index, place) in row.iter_mut().enumerate() {
        if rest.is_empty() {
            return Ok(index);
        } else if is_needed(index) {
            decode_into(&mut rest, place).ok_or_else(corrupt)?;
        } else {
            skip_value(&mut rest).ok_or_else(corrupt)?;
        }
    }
    Ok(row.len())
}

/// Passes over a value. It builds none of the common kinds.
#[inline(always)]
fn skip_value(rest: &mut &[u8]) -> Option<()> {
    match *rest.split_off_first()? {
        tag::INT => skip_number(rest),
        tag::TEXT | tag::BYTES | tag::JSONB | tag::CASELESS => take_bytes(rest).map(drop),
        tag::POINTER => Pointer::take(rest).map(drop),
        tag::PADDED | tag::NUMERIC => {
            skip_number(rest)?;
            take_bytes(rest).map(drop)
        }
        tag::NULL | tag::FALSE | tag::TRUE => Some(()),
        other => decode_value(other, rest, true).map(drop),
    }
}

/// Reads a value into a place. An integer or a `numeric` reuses the one that is there.
#[inline(always)]
fn decode_into(rest: &mut &[u8], place: &mut Value) -> Option<()> {
    match (*rest.split_off_first()?, place) {
        (tag::INT, Value::Int(number)) => *number = take_number(rest)?,
        (tag::INT, place) => *place = Value::Int(take_number(rest)?),
        (tag::NUMERIC, Value::Numeric(shared)) => match Arc::get_mut(shared) {
            Some(number) => *number = take_numeric(rest)?,
            None => *shared = Arc::new(take_numeric(rest)?),
        },
        (other, place) => *place = decode_value(other, rest, true)?,
    }
    Some(())
}

/// Reads the value after a tag.
pub(crate) fn decode_value(tag: u8, rest: &mut &[u8], may_be_array: bool) -> Option<Value> {
    Some(match tag {
        tag::NULL => Value::Null,
        tag::FALSE => Value::Bool(false),
        tag::TRUE => Value::Bool(true),
        tag::INT => Value::Int(take_number(rest)?),
        tag::FLOAT => Value::Float(f64::from_be_bytes(rest.split_off(..8)?.try_into().ok()?)),
        tag::TEXT => str::from_utf8(take_bytes(rest)?).ok()?.into(),
        tag::CASELESS => Value::Caseless(str::from_utf8(take_bytes(rest)?).ok()?.into()),
        tag::BYTES => Value::Bytes(take_bytes(rest)?.into()),
        tag::JSONB => jsonb::stored::decode(&mut take_bytes(rest)?, 0)?.into(),
        tag::PADDED => Value::Padded(take_padded(rest)?),
        tag::NUMERIC => take_numeric(rest)?.into(),
        tag::INFINITY => Numeric::Infinite(false).into(),
        tag::MINUS_INFINITY => Numeric::Infinite(true).into(),
        tag::NAN => Numeric::NaN.into(),
        tag::INTERVAL => {
            let months = take_number(rest)?;
            let days = take_number(rest)?;
            let micros = take_number(rest)?;
            Interval::new(months.into(), days.into(), micros.into()).ok()?.into()
        }
        tag::ARRAY if may_be_array => {
            let elements = (0..take_number(rest)?)
                .map(|_| decode_value(*rest.split_off_first()?, rest, false));
            elements.collect::<Option<Vec<_>>>()?.into()
        }
        _ => return None,
    })
}

fn take_padded(rest: &mut &[u8]) -> Option<Arc<str>> {
    let padding @ 0..MAX_PADDING = take_number(rest)? else { return None };
    let text = take_bytes(rest)?;
    let mut short = [b' '; SHORT_TEXT_BYTES];
    let Some(padded) = short.get_mut(..text.len() + padding as usize) else {
        return Some([str::from_utf8(text).ok()?, &" ".repeat(padding as usize)].concat().into());
    };
    padded[..text.len()].copy_from_slice(text);
    Some(str::from_utf8(padded).ok()?.into())
}

fn take_numeric(rest: &mut &[u8]) -> Option<Numeric> {
    let scale @ 0..=MAX_SCALE = take_number(rest)? else { return None };
    let digits = match take_bytes(rest)? {
        [first, others @ ..] if others.len() < size_of::<i64>() => {
            let high = i64::from(first.cast_signed());
            others.iter().fold(high, |sum, byte| sum << 8 | i64::from(*byte)).into()
        }
        bytes => BigInt::from_signed_bytes_be(bytes),
    };
    Some(Numeric::Finite(digits, scale))
}
