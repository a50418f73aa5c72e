//! Translates an export from OTLP's JSON to protobuf in one pass, without a tree in between.
//!
//! OTLP uses protobuf's mapping to JSON, except that IDs are hexadecimal. The names with
//! underscores and the names of enums are accepted too, because ignoring them would lose data. In a
//! text, each byte that is not Unicode becomes U+FFFD. An export with unknown fields and no spans,
//! such as one of logs, gets a warning in `partial_success`.
//!
//! JavaScript's SDK sends every whole number as an `intValue`, whatever its size. One that does not
//! fit becomes a double, or a text if it has all its digits and a double might lose some.

use std::fmt;

use base64::Engine;
use base64::prelude::{BASE64_STANDARD_NO_PAD, BASE64_URL_SAFE_NO_PAD};
use dapper::schema::{Field, Message, Type};
use dapper::wire::{Content, put_message};
use serde::de::{DeserializeSeed, Deserializer, Error, IgnoredAny, MapAccess, SeqAccess, Visitor};

/// The number that stands for an unknown field around the spans. It lets a batch warn of it.
const UNKNOWN_FIELD: u32 = 1000;

/// The numbers of two fields of the message `AnyValue`.
const STRING_VALUE: u32 = 1;
const DOUBLE_VALUE: u32 = 4;

/// Returns a message `ExportTraceServiceRequest`, or a sentence with the place of the mistake.
pub fn translate(json: &[u8]) -> Result<Vec<u8>, String> {
    let (mut reader, mut out) = (serde_json::Deserializer::from_slice(json), Vec::new());
    let field = (0, "the body", Type::One(Message::ExportTraceServiceRequest));
    let read = reader.deserialize_map(Writer { field, out: &mut out }).and_then(|()| reader.end());
    read.map(|()| out).map_err(|why| format!("The body is no export in OTLP's JSON: {why}."))
}

/// Appends the value of a field. The field 0 is the whole export.
struct Writer<'a> {
    field: Field,
    out: &'a mut Vec<u8>,
}

/// Finds the field of a key.
struct Key(Message);

impl Writer<'_> {
    fn put<E: Error>(self, content: Option<Content>) -> Result<(), E> {
        let content = content.ok_or_else(|| self.mismatch())?;
        content.put(self.field.0, self.out);
        Ok(())
    }

    fn put_integer<E: Error>(self, number: i128) -> Result<(), E> {
        let content = self.integer(number);
        if content.is_none() && self.field.2 == Type::Integer {
            Content::Bytes(number.to_string().as_bytes()).put(STRING_VALUE, self.out);
            return Ok(());
        }
        self.put(content)
    }

    fn put_float<E: Error>(self, number: f64) -> Result<(), E> {
        let content = self.float(number);
        if content.is_none() && self.field.2 == Type::Integer && number.fract() == 0.0 {
            Content::Fixed64(number.to_bits()).put(DOUBLE_VALUE, self.out);
            return Ok(());
        }
        self.put(content)
    }

    fn mismatch<E: Error>(&self) -> E {
        E::custom(format_args!("expected {}", self as &dyn serde::de::Expected))
    }

    fn integer(&self, number: i128) -> Option<Content<'static>> {
        Some(match self.field.2 {
            Type::Integer => Content::Varint(i64::try_from(number).ok()? as u64),
            Type::Count | Type::Enum(..) => Content::Varint(u32::try_from(number).ok()?.into()),
            Type::Flags => Content::Fixed32(number.try_into().ok()?),
            Type::Time => Content::Fixed64(number.try_into().ok()?),
            Type::Double => Content::Fixed64((number as f64).to_bits()),
            _ => return None,
        })
    }

    fn float(&self, number: f64) -> Option<Content<'static>> {
        match self.field.2 {
            Type::Double => Some(Content::Fixed64(number.to_bits())),
            _ => self.integer(number as i128).filter(|_| number.fract() == 0.0),
        }
    }
}

impl<'de> DeserializeSeed<'de> for Writer<'_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<(), D::Error> {
        match self.field.2 {
            Type::Text => deserializer.deserialize_option(self),
            _ => deserializer.deserialize_any(self),
        }
    }
}

impl<'de> Visitor<'de> for Writer<'_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kind = match self.field.2 {
            Type::Text => "a string",
            Type::Bytes => "a string in Base64",
            Type::Id => "a string of hexadecimal digits",
            Type::Boolean => "true or false",
            Type::Integer => "an integer of 64 bits",
            Type::Count | Type::Flags | Type::Enum(..) => "an unsigned integer of 32 bits",
            Type::Time => "nanoseconds since 1970",
            Type::Double => "a number",
            Type::One(_) => "an object",
            Type::Many(_) => "an array of objects",
        };
        write!(f, "{kind} for {}", self.field.1)
    }

    fn visit_unit<E: Error>(self) -> Result<(), E> {
        Ok(())
    }

    fn visit_none<E: Error>(self) -> Result<(), E> {
        Ok(())
    }

    /// Reads a text as bytes. JavaScript's SDK cuts long texts, also between two surrogates, and
    /// a string of Rust cannot hold the half that remains.
    fn visit_some<D: Deserializer<'de>>(self, text: D) -> Result<(), D::Error> {
        text.deserialize_bytes(self)
    }

    fn visit_bytes<E: Error>(self, text: &[u8]) -> Result<(), E> {
        self.put(Some(Content::Bytes(String::from_utf8_lossy(text).as_bytes())))
    }

    fn visit_bool<E: Error>(self, value: bool) -> Result<(), E> {
        let content = (self.field.2 == Type::Boolean).then_some(Content::Varint(value.into()));
        self.put(content)
    }

    fn visit_i64<E: Error>(self, number: i64) -> Result<(), E> {
        self.put_integer(number.into())
    }

    fn visit_u64<E: Error>(self, number: u64) -> Result<(), E> {
        self.put_integer(number.into())
    }

    fn visit_f64<E: Error>(self, number: f64) -> Result<(), E> {
        self.put_float(number)
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<(), E> {
        let content = match self.field.2 {
            Type::Id => return self.put(from_hex(text).as_deref().map(Content::Bytes)),
            Type::Bytes => return self.put(from_base64(text).as_deref().map(Content::Bytes)),
            Type::Enum(prefix, names) if text.starts_with(prefix) => {
                let is_named = |name: &&str| name.eq_ignore_ascii_case(&text[prefix.len()..]);
                names.iter().position(is_named).map(|number| Content::Varint(number as u64))
            }
            _ => match (text.parse(), text.parse()) {
                (Ok(integer), _) => return self.put_integer(integer),
                (_, Ok(float)) => return self.put_float(float),
                _ => None,
            },
        };
        self.put(content)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut array: A) -> Result<(), A::Error> {
        let (number, name, Type::Many(message)) = self.field else { return Err(self.mismatch()) };
        let field = (number, name, Type::One(message));
        while array.next_element_seed(Writer { field, out: self.out })?.is_some() {}
        Ok(())
    }

    fn visit_map<A: MapAccess<'de>>(self, mut object: A) -> Result<(), A::Error> {
        let (number, _, Type::One(message)) = self.field else { return Err(self.mismatch()) };
        let mut write = |out: &mut Vec<u8>| {
            while let Some(field) = object.next_key_seed(Key(message))? {
                match field {
                    Some(field) => object.next_value_seed(Writer { field, out })?,
                    None => {
                        object.next_value::<IgnoredAny>()?;
                        if holds_spans(message) {
                            Content::Varint(0).put(UNKNOWN_FIELD, out);
                        }
                    }
                }
            }
            Ok(())
        };
        if number == 0 { write(self.out) } else { put_message(number, self.out, write) }
    }
}

impl<'de> DeserializeSeed<'de> for Key {
    type Value = Option<Field>;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Self::Value, D::Error> {
        deserializer.deserialize_str(self)
    }
}

impl Visitor<'_> for Key {
    type Value = Option<Field>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the name of a field")
    }

    fn visit_str<E: Error>(self, key: &str) -> Result<Option<Field>, E> {
        let letters = |name| str::bytes(name).filter(|it| *it != b'_').map(|it| it | 32);
        let fields = self.0.fields().iter();
        let exact = fields.clone().find(|field| field.1 == key);
        let similar = || fields.clone().find(|field| letters(field.1).eq(letters(key)));
        Ok(exact.or_else(similar).copied())
    }
}

fn holds_spans(message: Message) -> bool {
    use Message::{ExportTraceServiceRequest, ResourceSpans, ScopeSpans};
    matches!(message, ExportTraceServiceRequest | ResourceSpans | ScopeSpans)
}

fn from_hex(text: &str) -> Option<Vec<u8>> {
    let (pairs, []) = text.as_bytes().as_chunks::<2>() else { return None };
    let digit = |byte: u8| char::from(byte).to_digit(16).map(|it| it as u8);
    pairs.iter().map(|&[high, low]| Some(digit(high)? << 4 | digit(low)?)).collect()
}

fn from_base64(text: &str) -> Option<Vec<u8>> {
    let text = text.trim_end_matches('=');
    BASE64_STANDARD_NO_PAD.decode(text).or_else(|_| BASE64_URL_SAFE_NO_PAD.decode(text)).ok()
}
