//! Converts JSON to protobuf, by the rules of protobuf's JSON mapping.
//!
//! `serde_json` reads the scalars only. It stops at 128 levels, and 128 nested transactions have
//! three times as many.

use base64::Engine;
use base64::alphabet::{STANDARD, URL_SAFE};
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use prost::encoding::{WireType, encode_key, encode_varint};
use prost_reflect::{FieldDescriptor, Kind, MessageDescriptor};
use serde_json::Value;
use store::etcd::Error as StoreError;

use super::super::Error;
use super::super::nested::MAX_MESSAGE_DEPTH;

/// Returns the message that the first value of the JSON describes, and the text after that value.
pub fn encode<'a>(kind: &MessageDescriptor, json: &'a [u8]) -> Result<(Vec<u8>, &'a [u8]), String> {
    let mut reader = Reader(json);
    let message = reader.message(kind, MAX_MESSAGE_DEPTH)?;
    Ok((message, reader.0))
}

/// The text that is left to read.
struct Reader<'a>(&'a [u8]);

impl Reader<'_> {
    fn message(&mut self, kind: &MessageDescriptor, depth: usize) -> Result<Vec<u8>, String> {
        // Only transactions contain themselves.
        let too_deep = || Error::Refused(StoreError::TooManyOperations).to_string();
        let depth = depth.checked_sub(1).ok_or_else(too_deep)?;
        let (mut message, mut given) = (Vec::new(), Vec::new());
        self.list("{", "}", |reader| {
            let Value::String(name) = reader.scalar()? else {
                return Err("the name of a field must be a string".into());
            };
            reader.expect(":")?;
            let field =
                kind.get_field_by_name(&name).or_else(|| kind.get_field_by_json_name(&name));
            let Some(field) = field else { return reader.scalar().map(drop) };
            if reader.skip("null") {
                return Ok(());
            }
            // The fields of a `oneof` count as one.
            let first = field.containing_oneof().and_then(|oneof| oneof.fields().next());
            let number = first.as_ref().unwrap_or(&field).number();
            if given.contains(&number) {
                return Err(format!("the field {name:?} conflicts with an earlier one"));
            }
            given.push(number);
            match field.is_list() {
                true => reader.list("[", "]", |reader| reader.field(&field, depth, &mut message)),
                false => reader.field(&field, depth, &mut message),
            }
        })?;
        Ok(message)
    }

    /// Reads one value of a field, and appends it to a message.
    fn field(
        &mut self,
        field: &FieldDescriptor,
        depth: usize,
        message: &mut Vec<u8>,
    ) -> Result<(), String> {
        let encoded = match field.kind() {
            Kind::Message(kind) => Encoded::Bytes(self.message(&kind, depth)?),
            kind => convert(&kind, self.scalar()?).ok_or_else(|| {
                format!("the field {:?} must be {}", field.name(), describe(&kind))
            })?,
        };
        match encoded {
            Encoded::Number(number) => {
                encode_key(field.number(), WireType::Varint, message);
                encode_varint(number, message);
            }
            Encoded::Bytes(bytes) => {
                encode_key(field.number(), WireType::LengthDelimited, message);
                encode_varint(bytes.len() as u64, message);
                message.extend_from_slice(&bytes);
            }
            Encoded::Nothing => {}
        }
        Ok(())
    }

    /// Reads items between brackets, with commas between them.
    fn list(
        &mut self,
        open: &str,
        close: &str,
        mut item: impl FnMut(&mut Self) -> Result<(), String>,
    ) -> Result<(), String> {
        self.expect(open)?;
        if self.skip(close) {
            return Ok(());
        }
        loop {
            item(self)?;
            if !self.skip(",") {
                return self.expect(close);
            }
        }
    }

    fn scalar(&mut self) -> Result<Value, String> {
        let mut values = serde_json::Deserializer::from_slice(self.0).into_iter();
        let value = values.next().and_then(Result::ok).ok_or_else(|| self.missing("a value"))?;
        self.0 = &self.0[values.byte_offset()..];
        Ok(value)
    }

    /// Skips a token if it comes next, and returns whether it did.
    fn skip(&mut self, token: &str) -> bool {
        self.0 = self.0.trim_ascii_start();
        self.0.strip_prefix(token.as_bytes()).map(|rest| self.0 = rest).is_some()
    }

    fn expect(&mut self, token: &str) -> Result<(), String> {
        if self.skip(token) { Ok(()) } else { Err(self.missing(&format!("`{token}`"))) }
    }

    fn missing(&self, expected: &str) -> String {
        match String::from_utf8_lossy(&self.0[..self.0.len().min(20)]).as_ref() {
            "" => format!("the JSON ends where {expected} must follow"),
            found => format!("the JSON has {found:?} where {expected} must follow"),
        }
    }
}

/// A value in protobuf.
enum Encoded {
    Number(u64),
    Bytes(Vec<u8>),
    Nothing,
}

/// Converts a scalar, unless it is not of this kind.
fn convert(kind: &Kind, value: Value) -> Option<Encoded> {
    Some(match (kind, value) {
        (Kind::String, Value::String(text)) => Encoded::Bytes(text.into_bytes()),
        (Kind::Bytes, Value::String(text)) => Encoded::Bytes(decode_base64(text)?),
        (Kind::Bool, Value::Bool(is_set)) => Encoded::Number(is_set.into()),
        // As in etcd, an unknown name is ignored like an unknown field.
        (Kind::Enum(kind), Value::String(name)) => match kind.get_value_by_name(&name) {
            Some(value) => Encoded::Number(value.number() as u64),
            None => Encoded::Nothing,
        },
        (Kind::Enum(_), value) => Encoded::Number(i32::try_from(integer(&value)?).ok()? as u64),
        (Kind::Int64, value) => Encoded::Number(i64::try_from(integer(&value)?).ok()? as u64),
        (Kind::Uint64, value) => Encoded::Number(u64::try_from(integer(&value)?).ok()?),
        _ => return None,
    })
}

fn describe(kind: &Kind) -> &'static str {
    match kind {
        Kind::String => "a string",
        Kind::Bytes => "a string in base64",
        Kind::Bool => "true or false",
        Kind::Enum(_) => "the name or the number of a value",
        _ => "an integer of 64 bits",
    }
}

/// Returns the integer in a number or a string. It may have a fraction and an exponent: `1.5e3`.
fn integer(value: &Value) -> Option<i128> {
    let text = match value {
        Value::String(text) => text.clone(),
        // A larger float may have lost digits.
        Value::Number(n) if n.is_f64() && n.as_f64()?.abs() >= (1_u64 << 53) as f64 => return None,
        Value::Number(number) => number.to_string(),
        _ => return None,
    };
    let (mantissa, exponent) = text.split_once(['e', 'E']).unwrap_or((&text, "0"));
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    let digits: i128 = [whole, fraction].concat().parse().ok()?;
    let exponent = exponent.parse::<i32>().ok()?.checked_sub(fraction.len() as i32)?;
    let scale = 10_i128.checked_pow(exponent.unsigned_abs())?;
    match exponent {
        0.. => digits.checked_mul(scale),
        _ => (digits % scale == 0).then_some(digits / scale),
    }
}

/// Decodes either alphabet, with or without padding and line breaks.
fn decode_base64(text: String) -> Option<Vec<u8>> {
    let mut text = text.into_bytes();
    if text.contains(&b'\n') || text.contains(&b'\r') {
        text.retain(|byte| !matches!(byte, b'\n' | b'\r'));
    }
    let padding = match text.len() % 4 {
        0 => DecodePaddingMode::RequireCanonical,
        _ => DecodePaddingMode::RequireNone,
    };
    let rules = GeneralPurposeConfig::new().with_decode_allow_trailing_bits(true);
    let is_for_urls = text.contains(&b'-') || text.contains(&b'_');
    let alphabet = if is_for_urls { &URL_SAFE } else { &STANDARD };
    GeneralPurpose::new(alphabet, rules.with_decode_padding_mode(padding)).decode(text).ok()
}
