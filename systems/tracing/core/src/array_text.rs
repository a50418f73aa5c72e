//! Compares an array with its JSON, as Jaeger's API shows it. People copy that into a search.
//!
//! This file parses decimal numbers, and computes nothing with them. IEEE 754 fixes the result, so
//! it is the same on every machine.

use alloc::format;
use alloc::string::{String, ToString};

use crate::otlp::Value;
use crate::wire::repeated;

/// Returns whether a text is the JSON of a flat array without bytes.
pub fn is_spelled(array: &[u8], text: &str) -> bool {
    let Some(mut rest) = text.strip_prefix('[') else { return false };
    let mut separator = "";
    for element in repeated(array, 1) {
        let element = Value::of(element);
        match rest.strip_prefix(separator).and_then(|text| strip_element(text, element)) {
            Some(after) => rest = after,
            None => return false,
        }
        separator = ",";
    }
    rest == "]"
}

/// Returns the rest of a text that begins with this element.
fn strip_element<'a>(text: &'a str, element: Value) -> Option<&'a str> {
    let expected = match element {
        Value::Empty => "null".into(),
        Value::Text(bytes) => quote(&String::from_utf8_lossy(bytes)),
        Value::Integer(number) => number.to_string(),
        Value::Boolean(value) => value.to_string(),
        Value::Double(bits) => {
            let (number, rest) = text.split_at(text.find([',', ']'])?);
            return (number.parse::<f64>().ok()?.to_bits() == bits).then_some(rest);
        }
        Value::Array(_) | Value::Map(_) | Value::Bytes(_) => return None,
    };
    text.strip_prefix(expected.as_str())
}

/// Returns a text as a string of JSON.
fn quote(text: &str) -> String {
    let mut quoted = String::from('"');
    for character in text.chars() {
        match character {
            '"' | '\\' => quoted.extend(['\\', character]),
            '\u{8}' => quoted.push_str(r"\b"),
            '\u{c}' => quoted.push_str(r"\f"),
            '\n' => quoted.push_str(r"\n"),
            '\r' => quoted.push_str(r"\r"),
            '\t' => quoted.push_str(r"\t"),
            '\0'..='\u{1f}' => {
                let escape = format!("\\u{:04x}", u32::from(character));
                quoted.push_str(&escape);
            }
            _ => quoted.push(character),
        }
    }
    quoted.push('"');
    quoted
}
