//! The stored formats of rows and keys. The map below them has the checksums.
//!
//! A row is a version byte and its values. Each value begins with a tag, so a replica can read a
//! row without its table's definition. A row may lack the columns that were added after it.

use num_bigint::BigInt;

use crate::varint::{put_escaped, put_number, take_bytes, take_number};
use crate::{Interval, Numeric, Result, Value, error, json};

/// The version of a row without a `jsonb`, which every release reads.
const VERSION: u8 = 1;
/// The version of any other row. It adds the tag [`JSONB`].
const VERSION_WITH_JSONB: u8 = 2;
const JSONB: u8 = 14;
/// No column holds a record, and nothing reads this tag. So a replica ignores a filter with one.
const RECORD: u8 = 0xff;
/// In a key, a value begins with this byte.
pub const PRESENT: u8 = 1;
/// In a key, NULL is this byte, so it sorts last.
pub const ABSENT: u8 = 2;

/// Encodes a row.
pub fn encode_row(row: &[Value]) -> Vec<u8> {
    let size = |value: &Value| 5 + value.bytes().len();
    let mut out = Vec::with_capacity(1 + row.iter().map(size).sum::<usize>());
    out.push(if row.iter().any(has_jsonb) { VERSION_WITH_JSONB } else { VERSION });
    row.iter().for_each(|value| encode_value(value, &mut out));
    out
}

/// Decodes the columns that are needed into their places, and leaves the others as they are.
pub fn decode_row(
    bytes: &[u8],
    is_needed: impl Fn(usize) -> bool,
    row: &mut [Value],
) -> Result<()> {
    let corrupt = || error!(DATA_CORRUPTED, "a stored row has an unknown format");
    let Some((&(VERSION | VERSION_WITH_JSONB), mut rest)) = bytes.split_first() else {
        return Err(corrupt());
    };
    for (index, place) in row.iter_mut().enumerate() {
        if rest.is_empty() {
            break;
        }
        let is_needed = is_needed(index);
        let value = decode_value(&mut rest, is_needed, true).ok_or_else(corrupt)?;
        if is_needed {
            *place = value;
        }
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
        Value::Jsonb(document) => json::stored::encode_key(document, key),
        Value::Record(record) => record.fields().iter().for_each(|field| encode_key(field, key)),
    }
}

fn has_jsonb(value: &Value) -> bool {
    matches!(value, Value::Jsonb(_)) || value.elements().iter().any(has_jsonb)
}

fn encode_value(value: &Value, out: &mut Vec<u8>) {
    let mut put = |tag: u8, numbers: &[i64], bytes: &[u8]| {
        out.push(tag);
        numbers.iter().for_each(|number| put_number(*number, out));
        out.extend_from_slice(bytes);
    };
    match value {
        Value::Null => put(0, &[], &[]),
        Value::Bool(truth) => put(1 + u8::from(*truth), &[], &[]),
        Value::Int(number) => put(3, &[*number], &[]),
        Value::Float(number) => put(4, &[], &number.to_be_bytes()),
        Value::Text(text) => put(5, &[text.len() as i64], text.as_bytes()),
        Value::Padded(text) => {
            let kept = text.trim_end_matches(' ');
            put(6, &[(text.len() - kept.len()) as i64, kept.len() as i64], kept.as_bytes());
        }
        Value::Bytes(bytes) => put(7, &[bytes.len() as i64], bytes),
        Value::Interval(it) => put(8, &[it.months.into(), it.days.into(), it.micros], &[]),
        Value::Numeric(number) => match &**number {
            Numeric::Finite(digits, scale) => {
                let bytes = digits.to_signed_bytes_be();
                put(9, &[*scale, bytes.len() as i64], &bytes);
            }
            Numeric::Infinite(is_negative) => put(10 + u8::from(*is_negative), &[], &[]),
            Numeric::NaN => put(12, &[], &[]),
        },
        Value::Array(elements) => {
            put(13, &[elements.len() as i64], &[]);
            elements.iter().for_each(|element| encode_value(element, out));
        }
        Value::Jsonb(document) => {
            let mut bytes = Vec::new();
            json::stored::encode(document, &mut bytes);
            put(JSONB, &[bytes.len() as i64], &bytes);
        }
        Value::Record(_) => put(RECORD, &[], &[]),
    }
}

/// Reads a value. It returns NULL in place of a string that is not needed.
fn decode_value(rest: &mut &[u8], is_needed: bool, may_be_array: bool) -> Option<Value> {
    Some(match *rest.split_off_first()? {
        0 => Value::Null,
        tag @ (1 | 2) => Value::Bool(tag == 2),
        3 => Value::Int(take_number(rest)?),
        4 => Value::Float(f64::from_be_bytes(rest.split_off(..8)?.try_into().ok()?)),
        tag @ (5..=7 | 9) => {
            let extra = if tag == 6 || tag == 9 { take_number(rest)? } else { 0 };
            let bytes = take_bytes(rest)?;
            match (tag, extra) {
                _ if !is_needed => Value::Null,
                (5, _) => str::from_utf8(bytes).ok()?.into(),
                (6, 0..0x400_0000) => {
                    let text = [str::from_utf8(bytes).ok()?, &" ".repeat(extra as usize)].concat();
                    Value::Padded(text.into())
                }
                (7, _) => Value::Bytes(bytes.into()),
                (9, 0..0x4000) => {
                    Numeric::Finite(BigInt::from_signed_bytes_be(bytes), extra).into()
                }
                _ => return None,
            }
        }
        8 => {
            let (months, days, micros) =
                (take_number(rest)?, take_number(rest)?, take_number(rest)?);
            Interval::new(months.into(), days.into(), micros.into()).ok()?.into()
        }
        tag @ (10 | 11) => Numeric::Infinite(tag == 11).into(),
        12 => Numeric::NaN.into(),
        13 if may_be_array => {
            let elements = (0..take_number(rest)?).map(|_| decode_value(rest, is_needed, false));
            elements.collect::<Option<Vec<_>>>()?.into()
        }
        JSONB if is_needed => json::stored::decode(&mut take_bytes(rest)?, 0)?.into(),
        JSONB => take_bytes(rest).map(|_| Value::Null)?,
        _ => return None,
    })
}
