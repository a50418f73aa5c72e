//! Splits an array of events into its elements: JSON's `[{...}, {...}]`, or EDN's `[{...} {...}]`
//! and `({...} {...})`. Each element is then parsed like a line.

use super::jepsen_log;
use crate::error::{ReadError, ReadErrorKind};

/// Returns whether the text is an array.
pub(super) fn is_array(text: &str) -> bool {
    let lines = text.lines().map(str::trim_start);
    let mut lines = lines.filter(|line| !line.is_empty() && !line.starts_with(';'));
    lines.next().is_some_and(|line| {
        line.starts_with('(') || line.starts_with('[') && !jepsen_log::is_log(line)
    })
}

/// Returns the elements of an array, each with the number of the line in which it begins. Errors if
/// the array is not closed, or if text follows it.
pub(super) fn elements(text: &str) -> Result<Vec<(u64, &str)>, ReadError> {
    let error = |what: &str| ReadError { line: 0, kind: ReadErrorKind::Syntax(what.to_owned()) };
    let mut elements = Vec::new();
    let (mut depth, mut line, mut has_begun) = (0, 1, false);
    // The start of the current element, and its line.
    let mut current: Option<(usize, u64)> = None;
    let mut bytes = text.bytes().enumerate();
    while let Some((at, byte)) = bytes.next() {
        let is_blank = matches!(byte, b' ' | b',' | b'\t' | b'\r' | b'\n' | b';');
        let closes = matches!(byte, b']' | b')' | b'}');
        if depth == 1
            && (is_blank || closes)
            // A tag and the value after it are one element, even with a blank between them.
            && let Some((from, number)) =
                current.take_if(|(from, _)| closes || !text[*from..].starts_with('#'))
        {
            elements.push((number, &text[from..at]));
        }
        match byte {
            b'\n' => line += 1,
            b';' => line += u64::from(bytes.any(|(_, byte)| byte == b'\n')),
            _ if is_blank => {}
            _ if depth == 0 && has_begun => return Err(error("unexpected text after the array")),
            _ if depth == 0 => (depth, has_begun) = (1, true),
            _ if closes => {
                depth -= 1;
                if depth == 1
                    && let Some((from, number)) = current.take()
                {
                    elements.push((number, &text[from..=at]));
                }
            }
            _ => {
                current = current.or(Some((at, line)));
                match byte {
                    b'[' | b'(' | b'{' => depth += 1,
                    b'"' => line += skip_string(&mut bytes),
                    b'\\' => drop(bytes.next()),
                    _ => {}
                }
            }
        }
    }
    match depth {
        0 => Ok(elements),
        _ => Err(error("the array is not closed; the file may be truncated")),
    }
}

/// Returns the length of the map or object at the beginning of a text, up to its last delimiter.
/// Returns `None` if the text does not begin with one, or if it is not closed.
pub(super) fn event_length(text: &str) -> Option<usize> {
    if !text.trim_start().starts_with(['{', '#']) {
        return None;
    }
    let mut depth = 0;
    let mut bytes = text.bytes().enumerate();
    while let Some((at, byte)) = bytes.next() {
        match byte {
            b'"' => drop(skip_string(&mut bytes)),
            b'\\' => drop(bytes.next()),
            b';' => drop(bytes.find(|&(_, byte)| byte == b'\n')),
            b'[' | b'(' | b'{' => depth += 1,
            b']' | b')' | b'}' if depth <= 1 => return Some(at + 1),
            b']' | b')' | b'}' => depth -= 1,
            _ => {}
        }
    }
    None
}

/// Skips the rest of a string and returns how many lines end in it.
fn skip_string(bytes: &mut impl Iterator<Item = (usize, u8)>) -> u64 {
    let mut lines = 0;
    while let Some((_, byte)) = bytes.next() {
        match byte {
            b'"' => break,
            b'\\' => drop(bytes.next()),
            _ => lines += u64::from(byte == b'\n'),
        }
    }
    lines
}

/// Rewrites an error whose `line` is the number of an element, so that its text says so.
pub(super) fn name_event(error: ReadError) -> ReadError {
    let number = error.line;
    let what = match error.kind {
        ReadErrorKind::UnknownFormat => "expected an EDN map or a JSON object".to_owned(),
        kind => ReadError { line: 0, kind }.to_string(),
    };
    let kind = ReadErrorKind::Syntax(format!("event {number} of the array: {what}"));
    ReadError { line: 0, kind }
}
