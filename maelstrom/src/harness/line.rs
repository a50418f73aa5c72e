//! Lines that nodes read and write, and how their text is shown to people.

use std::fmt::Write;

use serde::Deserialize;
use serde_json::{Value as Json, json};

use crate::Message;

/// Begins a string that stands for a number. `serde_json` rounds integers beyond 64 bits and some
/// fractions, so that different identifiers would be equal, and a message would change in transit.
/// Unicode reserves this character for the internal use of programs.
const NUMBER_MARK: char = '\u{fdd0}';

/// How many characters of a node's output a message shows.
const MAX_SHOWN: usize = 300;

/// The fields that Maelstrom allows in a line.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Envelope {
    src: String,
    dest: String,
    body: Json,
    #[serde(rename = "id")]
    _id: Option<i64>,
}

/// Parses a line of a node. Only messages for clients and services need a type.
///
/// # Errors
/// Why the line is not a message.
pub(super) fn parse(line: &str) -> Result<Message, String> {
    if !line.trim_start().starts_with('{') {
        return Err("it is not a JSON object".into());
    }
    let Envelope { src, dest, body, .. } = serde_json::from_str(&mark_numbers(line))
        // The original line gives the right column.
        .map_err(|error| serde_json::from_str::<Envelope>(line).err().unwrap_or(error))
        .map_err(|error| shorten(&error.to_string()))?;
    match body {
        Json::Object(_) => Ok(Message { src, dest, body }),
        _ => Err("the body is not an object".into()),
    }
}

/// Returns the line for a message, with its number in the network.
pub(super) fn format(id: u64, Message { src, dest, body }: &Message) -> String {
    let (src, dest) = (json!(src), json!(dest));
    restore_numbers(&format!("{{\"id\":{id},\"src\":{src},\"dest\":{dest},\"body\":{body}}}\n"))
}

/// Returns a value as JSON, shortened if it is long.
pub(super) fn quote(value: &Json) -> String {
    shorten(&value.to_string())
}

/// Returns text that may quote JSON of a node as one line that is safe for a terminal.
pub(super) fn printable(text: &str) -> String {
    escape(&restore_numbers(text))
}

/// Escapes the characters that control a terminal or the direction of text, except tabs.
pub(super) fn escape(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for c in text.chars() {
        let is_layout = matches!(c, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}' | '\u{feff}');
        if is_layout || c.is_control() && c != '\t' {
            escaped.extend(c.escape_default());
        } else {
            escaped.push(c);
        }
    }
    escaped
}

/// Cuts off the end of a long text.
pub(super) fn shorten(text: &str) -> String {
    match text.char_indices().nth(MAX_SHOWN) {
        None => text.to_string(),
        Some((end, _)) => format!("{}...", &text[..end]),
    }
}

/// Turns each number that is not an integer of 64 bits into a marked string.
fn mark_numbers(line: &str) -> String {
    let bytes = line.as_bytes();
    let mut marked = String::with_capacity(line.len());
    let (mut at, mut copied, mut is_in_string) = (0, 0, false);
    while let Some(&byte) = bytes.get(at) {
        let begin = at;
        at += 1;
        match byte {
            b'"' => is_in_string = !is_in_string,
            b'\\' if is_in_string => at += 1,
            b'-' | b'0'..=b'9' if !is_in_string => {
                let is_part = |byte: &&u8| byte.is_ascii_digit() || b"+-.eE".contains(byte);
                at += bytes[at..].iter().take_while(is_part).count();
                if let Some(number) = inexact_number(&line[begin..at]) {
                    let _ = write!(marked, "{}\"{NUMBER_MARK}{number}\"", &line[copied..begin]);
                    copied = at;
                }
            }
            _ => {}
        }
    }
    marked + &line[copied..]
}

/// Returns the one spelling of a number that `serde_json` may round, or `None` for all other text.
fn inexact_number(text: &str) -> Option<String> {
    if text.parse::<i64>().is_ok() || serde_json::from_str::<Json>(text).ok()?.is_u64() {
        return None;
    }
    match text.contains(['.', 'e', 'E']) {
        true => text.parse::<f64>().ok().map(|number| format!("{number:?}")),
        false => Some(text.to_string()),
    }
}

/// Turns marked strings back into numbers.
fn restore_numbers(text: &str) -> String {
    let mut parts = text.split(NUMBER_MARK);
    let mut restored = parts.next().unwrap_or_default().to_string();
    for part in parts {
        match part.split_once('"') {
            Some((number, rest)) if restored.ends_with('"') && inexact_number(number).is_some() => {
                restored.pop();
                restored.extend([number, rest]);
            }
            _ => {
                restored.push(NUMBER_MARK);
                restored.push_str(part);
            }
        }
    }
    restored
}

#[cfg(test)]
mod tests {
    use super::*;

    fn body(text: &str) -> Json {
        let line = format!(r#"{{"src":"n0","dest":"n1","body":{{"x":{text}}}}}"#);
        parse(&line).expect("The line is a message.").body
    }

    #[test]
    fn numbers_arrive_unchanged() {
        let list =
            r#"[340282366920938463463374607431768211455,-1,1766721493.2345679,"1.50\"2.50"]"#;
        let message = Message { src: "n0".into(), dest: "n1".into(), body: body(list) };
        let line = format!(r#"{{"id":7,"src":"n0","dest":"n1","body":{{"x":{list}}}}}"#);
        assert_eq!(format(7, &message), line + "\n");
        assert_ne!(body("100000000000000000000"), body("100000000000000000001"));
        assert_ne!(body("1.0"), body("1"));
        assert_ne!(body("1.5"), body("\"1.5\""));
        assert_eq!(body("1.50"), body("15e-1"));
    }

    #[test]
    fn a_line_has_exactly_the_fields_of_a_message() {
        let cases = [
            ("", "not a JSON object"),
            (r#"["n0","n1",{},1]"#, "not a JSON object"),
            (r#"{"src":"n0","dest":"n1","body":{},"time":1}"#, "unknown field `time`"),
            (r#"{"src":"n0","body":{}}"#, "missing field `dest`"),
            (r#"{"src":"n0","dest":"n1","body":{"x":01.5}}"#, "invalid number"),
        ];
        for (line, words) in cases {
            assert!(parse(line).is_err_and(|why| why.contains(words)), "{line}: {:?}", parse(line));
        }
        assert!(parse(r#"{"id":3,"src":"n0","dest":"n1","body":{}}"#).is_ok());
    }

    #[test]
    fn control_characters_are_escaped() {
        assert_eq!(escape("é\t\x1b[2J\r\u{9b}\u{202e}"), "é\t\\u{1b}[2J\\r\\u{9b}\\u{202e}");
    }
}
