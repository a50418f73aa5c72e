//! Parses what Jepsen writes for people: `jepsen.log`, and `history.txt`, which has only the
//! events.
//!
//! ```text
//! INFO  jepsen.util - 3   :invoke :cas    [3 4]
//! 2024-05-01 10:00:00,123 INFO [jepsen worker 3] jepsen.util: 3   :invoke :cas    [3 4]
//! 3       :invoke :cas    [3 4]
//! ```
//!
//! An event has the process, the type, the function, the value, and after a tab the error, if there
//! is one. Lines of other loggers are skipped.

use super::edn;
use super::event::{Kind, Line};
use super::raw_event::{RawEvent, RawLine};
use super::value::Value;
use crate::clients::Client;

const LOG_LEVELS: [&str; 6] = ["TRACE", "DEBUG", "INFO", "WARN", "ERROR", "FATAL"];

/// The name of the logger that writes events, as old and new versions of Jepsen print it.
const LOGGERS: [&str; 2] = ["jepsen.util - ", "jepsen.util: "];

/// The number of words after which the error must begin if no tab marks it: those of a transaction
/// with 80 operations.
const MAX_VALUE_WORDS: usize = 256;

/// Returns whether the line looks like a line of a log or of `history.txt`.
pub(super) fn is_log(line: &str) -> bool {
    begins_with_level(line) || logged(line).is_some() || is_event(line)
}

/// Returns whether the line begins with a date and has a level, as in new versions of Jepsen.
pub(super) fn is_dated(line: &str) -> bool {
    line.starts_with(|c: char| c.is_ascii_digit())
        && line.split_whitespace().take(4).any(|word| LOG_LEVELS.contains(&word))
}

/// Parses a line.
pub fn event(line: &str) -> Result<Line, String> {
    raw_event(line).map(RawLine::into_line)
}

pub(super) fn raw_event(line: &str) -> Result<RawLine, String> {
    match logged(line) {
        Some(event) => parse(event),
        None if is_event(line) => parse(line),
        None if begins_with_level(line) => Ok(RawLine::Other),
        None => Err("not a line of a log".to_owned()),
    }
}

pub(super) fn raw_dated_event(line: &str) -> Result<RawLine, String> {
    match logged(line) {
        Some(event) if is_event(event) || has_keywords(event) => parse(event),
        None if is_event(line) && has_keywords(line) => parse(line),
        _ => Ok(RawLine::Other),
    }
}

/// Returns what the logger of events wrote.
fn logged(line: &str) -> Option<&str> {
    LOGGERS.iter().find_map(|logger| line.split_once(logger)).map(|(_, event)| event)
}

/// Returns whether the second word is the type of an event.
fn is_event(line: &str) -> bool {
    let (kind, _) = split_word(split_word(line).1);
    kind.strip_prefix(':').is_some_and(|kind| Kind::from_name(kind).is_some())
}

/// Returns whether the line has a number, a type and a keyword, like an event that may be misspelt.
fn has_keywords(line: &str) -> bool {
    let (process, rest) = split_word(line);
    let (kind, rest) = split_word(rest);
    let is_type = kind.starts_with(':') || Kind::from_name(kind).is_some();
    process.parse::<u64>().is_ok() && is_type && rest.starts_with(':')
}

fn parse(event: &str) -> Result<RawLine, String> {
    let (process, event) = split_word(event);
    let process = Client::named(process.strip_prefix(':').unwrap_or(process));
    if process.is_nemesis() {
        return Ok(RawLine::Nemesis);
    }
    let (kind, event) = split_word(event);
    let Some(kind) = kind.strip_prefix(':').and_then(Kind::from_name) else {
        return match process {
            // This logger also writes other messages, but none that begins with a number.
            Client::Named(_) if !kind.starts_with(':') => Ok(RawLine::Other),
            _ => Err(format!("there is no event type {kind:?}")),
        };
    };
    let (f, value) = split_word(event);
    let Some(f) = f.strip_prefix(':') else {
        return Err(format!("{f:?} is not a function"));
    };
    let (value, error) = value.split_once('\t').unwrap_or_else(|| split_error(kind, value));
    let value = Some(value.trim()).filter(|value| !value.is_empty()).map(edn::value).transpose()?;
    let error = match error.trim() {
        "" => Value::Nil,
        error => edn::value(error).unwrap_or_else(|_| Value::Text(error.into())),
    };
    Ok(RawLine::Event(RawEvent { process, kind, f: Some(f.into()), key: None, value, error }, None))
}

/// Splits a value from the error after it, in a line whose tabs have become spaces.
fn split_error(kind: Kind, text: &str) -> (&str, &str) {
    if matches!(kind, Kind::Invoke | Kind::Ok) || edn::value(text).is_ok() {
        return (text, "");
    }
    // Each attempt reads the text again, so a long line gets only some.
    let mut splits = text.match_indices(' ').take(MAX_VALUE_WORDS).map(|(at, _)| text.split_at(at));
    splits.find(|(value, _)| edn::value(value).is_ok()).unwrap_or((text, ""))
}

fn begins_with_level(line: &str) -> bool {
    LOG_LEVELS.contains(&split_word(line).0)
}

/// Returns the first word and the text after it.
fn split_word(text: &str) -> (&str, &str) {
    let text = text.trim();
    let end = text.find(char::is_whitespace).unwrap_or(text.len());
    (&text[..end], text[end..].trim_start())
}
