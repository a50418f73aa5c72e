//! Sends the numbers of a statement as parameters, as drivers do.

use bytes::Bytes;

const INT8_OID: u32 = 20;
const INT4_OID: u32 = 23;

/// Returns a text with a parameter for each of its numbers, and those numbers.
pub fn extract(text: &str) -> (String, Vec<i64>) {
    let mut template = String::new();
    let mut values = Vec::new();
    for word in text.split_inclusive([' ', ',', '(', ')']) {
        let digits = word.trim_end_matches([' ', ',', '(', ')']);
        if let Ok(value) = digits.parse() {
            values.push(value);
            template += &format!("${}{}", values.len(), &word[digits.len()..]);
        } else {
            template += word;
        }
    }
    (template, values)
}

/// Returns the format and the bytes of a value, for the type that the session has described.
pub fn encode(value: i64, oid: u32, is_binary: bool) -> (i16, Option<Bytes>) {
    let (format, bytes) = match oid {
        INT4_OID if is_binary => (1, (value as i32).to_be_bytes().to_vec()),
        INT8_OID if is_binary => (1, value.to_be_bytes().to_vec()),
        _ => (0, value.to_string().into_bytes()),
    };
    (format, Some(bytes.into()))
}
