//! Converts protobuf to JSON. `prost` would stop at a hundred nested messages, and the response to
//! 128 nested transactions has 258.

use std::fmt::Write;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use prost::encoding::{WireType, decode_key, decode_varint};
use prost_reflect::{Kind, MessageDescriptor};

use super::super::nested::MAX_MESSAGE_DEPTH;

/// Returns a message as JSON, unless it is malformed.
pub fn decode(kind: &MessageDescriptor, message: &[u8]) -> Option<String> {
    let mut json = String::with_capacity(message.len() * 3 / 2);
    write_message(kind, message, MAX_MESSAGE_DEPTH, &mut json)?;
    Some(json)
}

/// A value in protobuf. The API has no types of a fixed size.
#[derive(Clone, Copy)]
enum Encoded<'a> {
    Number(u64),
    Bytes(&'a [u8]),
}

fn write_message(
    kind: &MessageDescriptor,
    message: &[u8],
    depth: usize,
    json: &mut String,
) -> Option<()> {
    let depth = depth.checked_sub(1)?;
    let mut values = split(message)?;
    values.sort_by_key(|(number, _)| *number);
    json.push('{');
    let fields = values.chunk_by(|one, other| one.0 == other.0);
    let known = fields.filter_map(|values| Some((kind.get_field(values[0].0)?, values)));
    for (index, (field, values)) in known.enumerate() {
        let (open, close, values) = match field.is_list() {
            true => ("[", "]", values),
            false => ("", "", &values[values.len() - 1..]),
        };
        json.extend([if index == 0 { "\"" } else { ",\"" }, field.name(), "\":", open]);
        for (index, (_, value)) in values.iter().enumerate() {
            json.push_str(if index == 0 { "" } else { "," });
            write_value(&field.kind(), *value, depth, json)?;
        }
        json.push_str(close);
    }
    json.push('}');
    Some(())
}

fn write_value(kind: &Kind, value: Encoded<'_>, depth: usize, json: &mut String) -> Option<()> {
    match (kind, value) {
        (Kind::Message(kind), Encoded::Bytes(bytes)) => write_message(kind, bytes, depth, json)?,
        (Kind::Bytes, Encoded::Bytes(bytes)) => {
            json.push('"');
            STANDARD.encode_string(bytes, json);
            json.push('"');
        }
        (Kind::String, Encoded::Bytes(bytes)) => {
            json.push_str(&serde_json::to_string(str::from_utf8(bytes).ok()?).ok()?);
        }
        (Kind::Enum(kind), Encoded::Number(number)) => match kind.get_value(number as i32) {
            Some(value) => json.extend(["\"", value.name(), "\""]),
            None => write!(json, "{}", number as i32).ok()?,
        },
        (Kind::Bool, Encoded::Number(number)) => write!(json, "{}", number != 0).ok()?,
        (Kind::Uint32, Encoded::Number(number)) => write!(json, "{}", number as u32).ok()?,
        (Kind::Int64, Encoded::Number(number)) => write!(json, "\"{}\"", number as i64).ok()?,
        (Kind::Uint64, Encoded::Number(number)) => write!(json, "\"{number}\"").ok()?,
        _ => return None,
    }
    Some(())
}

/// Returns the values of a message, each with the number of its field.
fn split(mut message: &[u8]) -> Option<Vec<(u32, Encoded<'_>)>> {
    let mut values = Vec::new();
    while !message.is_empty() {
        let (field, wire_type) = decode_key(&mut message).ok()?;
        let number = decode_varint(&mut message).ok()?;
        let value = match wire_type {
            WireType::Varint => Encoded::Number(number),
            WireType::LengthDelimited => {
                Encoded::Bytes(message.split_off(..usize::try_from(number).ok()?)?)
            }
            _ => return None,
        };
        values.push((field, value));
    }
    Some(values)
}
