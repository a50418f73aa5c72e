//! The stored formats of a `jsonb`. In both, a value begins with the tag of its kind.

use std::sync::Arc;

use num_bigint::BigInt;

use super::{Jsonb, MAX_JSON_DEPTH};
use crate::Numeric;
use crate::numeric::MAX_SCALE;
use crate::varint::{put_bytes, put_escaped, put_number, take_bytes, take_number};

/// In a key, this stands for a whole document that is an empty array.
const EMPTY_DOCUMENT: u8 = 0;
pub(super) const NULL: u8 = 1;
pub(super) const STRING: u8 = 2;
pub(super) const NUMBER: u8 = 3;
pub(super) const BOOL: u8 = 4;
pub(super) const ARRAY: u8 = 5;
pub(super) const OBJECT: u8 = 6;

/// Appends bytes that have the order of the documents. No key is a prefix of another.
pub(crate) fn encode_key(document: &Jsonb, key: &mut Vec<u8>) {
    if document.is_empty_array() {
        key.push(EMPTY_DOCUMENT);
    } else {
        encode_key_part(document, key);
    }
}

/// Appends a document as a row holds it.
pub(crate) fn encode(value: &Jsonb, out: &mut Vec<u8>) {
    out.push(value.rank());
    match value {
        Jsonb::Null => {}
        Jsonb::String(text) => put_bytes(text.as_bytes(), out),
        Jsonb::Number(number) => {
            let Numeric::Finite(digits, scale) = &**number else {
                unreachable!("A number of JSON is finite.")
            };
            put_number(*scale, out);
            put_bytes(&digits.to_signed_bytes_be(), out);
        }
        Jsonb::Bool(truth) => out.push(u8::from(*truth)),
        Jsonb::Array(elements) => {
            put_number(elements.len() as i64, out);
            elements.iter().for_each(|element| encode(element, out));
        }
        Jsonb::Object(members) => {
            put_number(members.len() as i64, out);
            for (key, value) in members.iter() {
                put_bytes(key.as_bytes(), out);
                encode(value, out);
            }
        }
    }
}

/// Reads a value that lies within this many others.
pub(crate) fn decode(rest: &mut &[u8], depth: usize) -> Option<Jsonb> {
    let text = |rest: &mut &[u8]| str::from_utf8(take_bytes(rest)?).ok().map(Arc::<str>::from);
    Some(match *rest.split_off_first()? {
        NULL => Jsonb::Null,
        STRING => Jsonb::String(text(rest)?),
        NUMBER => {
            let scale @ 0..=MAX_SCALE = take_number(rest)? else { return None };
            let digits = BigInt::from_signed_bytes_be(take_bytes(rest)?);
            Jsonb::Number(Arc::new(Numeric::Finite(digits, scale)))
        }
        BOOL => Jsonb::Bool(*rest.split_off_first()? != 0),
        ARRAY if depth < MAX_JSON_DEPTH => {
            let mut elements = Vec::new();
            for _ in 0..take_number(rest)? {
                elements.push(decode(rest, depth + 1)?);
            }
            Jsonb::Array(elements.into())
        }
        OBJECT if depth < MAX_JSON_DEPTH => {
            let mut members = Vec::new();
            for _ in 0..take_number(rest)? {
                members.push((text(rest)?, decode(rest, depth + 1)?));
            }
            Jsonb::Object(members.into())
        }
        _ => return None,
    })
}

fn encode_key_part(value: &Jsonb, key: &mut Vec<u8>) {
    key.push(value.rank());
    match value {
        Jsonb::Null => {}
        Jsonb::String(text) => put_escaped(text.as_bytes(), key),
        Jsonb::Number(number) => key.extend(number.key()),
        Jsonb::Bool(truth) => key.push(u8::from(*truth)),
        Jsonb::Array(elements) => {
            key.extend((elements.len() as u32).to_be_bytes());
            elements.iter().for_each(|element| encode_key_part(element, key));
        }
        Jsonb::Object(members) => {
            key.extend((members.len() as u32).to_be_bytes());
            for (name, value) in members.iter() {
                put_escaped(name.as_bytes(), key);
                encode_key_part(value, key);
            }
        }
    }
}
