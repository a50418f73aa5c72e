//! Parses JSON lines, our own format: one event per object, one object per line.
//!
//! ```json
//! {"process": 0, "type": "invoke", "f": "write", "value": 3}
//! {"process": 1, "type": "invoke", "f": "cas", "value": [3, 4]}
//! {"process": 0, "type": "ok", "f": "write"}
//! {"process": 1, "type": "info", "f": "cas", "error": "timeout"}
//! ```
//!
//! | field     | meaning |
//! |-----------|---------|
//! | `process` | the client: a whole number from 0, or a name; see [`super::complete`] if absent |
//! | `type`    | `invoke`, `ok`, `fail` or `info` |
//! | `f`       | the function, as listed in `read/notations`; only `invoke` needs it |
//! | `key`     | for kv and revisions |
//! | `value`   | the argument or the response |
//! | `error`   | why the operation failed; anything but `null` |
//! | `time`    | optional, and only for a warning if it goes back |
//!
//! Other fields are ignored, unless they look like a misspelling of one of these.

use std::fmt;

use serde::de::{DeserializeSeed, Deserializer, Error, MapAccess, SeqAccess, Visitor};

use super::event::Line;
use super::fields::Fields;
use super::number;
use super::raw_event::RawLine;
use super::value::Value;

/// Parses a line.
pub fn event(line: &str) -> Result<Line, String> {
    raw_event(line).map(RawLine::into_line)
}

pub(super) fn raw_event(line: &str) -> Result<RawLine, String> {
    let mut json = serde_json::Deserializer::from_str(line);
    let reader = EventReader(ValueReader { unsearched: line, skipped: 0 });
    let fields = json.deserialize_map(reader).and_then(|fields| json.end().map(|()| fields));
    fields.map_err(|error| format!("not a JSON object: {error}"))??.finish()
}

/// Reads the fields of an event. Unlike a map of `serde_json`, it notices if one is repeated.
struct EventReader<'a>(ValueReader<'a>);

impl<'de> Visitor<'de> for EventReader<'_> {
    type Value = Result<Fields, String>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a map")
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut map: A) -> Result<Self::Value, A::Error> {
        let (mut fields, mut added) = (Fields::default(), Ok(()));
        while let Some(name) = map.next_key::<String>()? {
            added = added.and(fields.add(&name, map.next_value_seed(&mut self.0)?));
        }
        Ok(added.map(|()| fields))
    }
}

/// Reads the values of a line. `serde_json` rounds large integers and some floats, which would make
/// different numbers equal, so these are looked up in the text.
struct ValueReader<'a> {
    /// The text after the last number that was looked up.
    unsearched: &'a str,
    /// How many numbers of that text have been read.
    skipped: usize,
}

impl<'a> ValueReader<'a> {
    /// Returns the text of the next number in the unsearched text, which is valid JSON up to there.
    fn next_number(&mut self) -> &'a str {
        let (mut is_in_string, mut is_escaped) = (false, false);
        let start = self.unsearched.bytes().position(|byte| {
            is_in_string ^= byte == b'"' && !is_escaped;
            is_escaped = byte == b'\\' && !is_escaped;
            !is_in_string && matches!(byte, b'-' | b'0'..=b'9')
        });
        let text = &self.unsearched[start.unwrap_or(self.unsearched.len())..];
        let is_in_number = |c: char| matches!(c, '0'..='9' | '-' | '+' | '.' | 'e' | 'E');
        self.unsearched = text.trim_start_matches(is_in_number);
        &text[..text.len() - self.unsearched.len()]
    }
}

impl<'de> DeserializeSeed<'de> for &mut ValueReader<'_> {
    type Value = Value;

    fn deserialize<D: Deserializer<'de>>(self, json: D) -> Result<Value, D::Error> {
        json.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for &mut ValueReader<'_> {
    type Value = Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a value")
    }

    fn visit_unit<E>(self) -> Result<Value, E> {
        Ok(Value::Nil)
    }

    fn visit_bool<E>(self, value: bool) -> Result<Value, E> {
        Ok(Value::Bool(value))
    }

    fn visit_i64<E>(self, number: i64) -> Result<Value, E> {
        self.skipped += 1;
        Ok(Value::Int(number))
    }

    fn visit_u64<E>(self, number: u64) -> Result<Value, E> {
        self.skipped += 1;
        Ok(number.try_into().map_or_else(|_| Value::Number(number.to_string().into()), Value::Int))
    }

    fn visit_f64<E: Error>(self, _: f64) -> Result<Value, E> {
        for _ in 0..std::mem::take(&mut self.skipped) {
            self.next_number();
        }
        number::parse(self.next_number()).ok_or_else(|| E::custom("invalid number"))
    }

    fn visit_str<E>(self, text: &str) -> Result<Value, E> {
        Ok(Value::Text(text.into()))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut array: A) -> Result<Value, A::Error> {
        let mut list = Vec::new();
        while let Some(element) = array.next_element_seed(&mut *self)? {
            list.push(element);
        }
        Ok(Value::List(list))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut object: A) -> Result<Value, A::Error> {
        let mut entries = Vec::new();
        while let Some(key) = object.next_key_seed(&mut *self)? {
            entries.push((key, object.next_value_seed(&mut *self)?));
        }
        Value::map(entries).map_err(A::Error::custom)
    }
}
