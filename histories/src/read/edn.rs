//! Parses EDN maps, one per line: `{:process 0, :type :invoke, :f :put, :key "a", :value "x"}`.
//!
//! This covers all of EDN, and the further numbers that Clojure prints. The tag of an event
//! (`#jepsen.history.Op{...}`) is skipped.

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
    let mut scanner = Scanner { rest: untagged(line) };
    scanner.expect('{')?;
    let mut fields = Fields::default();
    while !scanner.accept('}') {
        let name = scanner.token().map_err(|error| match scanner.rest {
            "" => "the map is not closed; the file may be truncated".to_owned(),
            _ => format!("the keys of a map must be keywords: {error}"),
        })?;
        fields.add(name.strip_prefix(':').unwrap_or(name), scanner.value(0)?)?;
    }
    scanner.skip_blank();
    if !scanner.rest.is_empty() {
        return Err("unexpected text after the map".to_owned());
    }
    fields.finish()
}

/// Returns the text without the tag at its beginning, if there is one.
pub(super) fn untagged(text: &str) -> &str {
    let rest = text.strip_prefix('#').unwrap_or(text);
    let is_in_tag = |c: char| c.is_alphanumeric() || ".-_/*+!?$%&=<>".contains(c);
    match rest.starts_with(is_in_tag) && rest.len() < text.len() {
        true => rest.trim_start_matches(is_in_tag).trim_start(),
        false => text,
    }
}

/// Parses a text that consists of a single value.
pub(super) fn value(text: &str) -> Result<Value, String> {
    let mut scanner = Scanner { rest: text };
    let value = scanner.value(0)?;
    match scanner.rest.trim() {
        "" => Ok(value),
        rest => Err(format!("the value is followed by {rest:?}")),
    }
}

struct Scanner<'a> {
    rest: &'a str,
}

impl<'a> Scanner<'a> {
    /// The deepest nesting of collections, as for JSON. The stack must not overflow.
    const DEPTH: usize = 128;

    /// Skips white space, commas and comments.
    fn skip_blank(&mut self) {
        let blank = |byte: &u8| matches!(byte, b' ' | b',' | b'\t');
        let start = self.rest.bytes().position(|byte| !blank(&byte));
        self.rest = &self.rest[start.unwrap_or(self.rest.len())..];
        // Other white space is rare, and some of it takes several bytes.
        while self.rest.starts_with(|c: char| c.is_whitespace() || c == ';') {
            if self.rest.starts_with(';') {
                self.rest = self.rest.trim_start_matches(|c: char| c != '\n');
            }
            self.rest = self.rest.trim_start_matches(|c: char| c.is_whitespace() || c == ',');
        }
    }

    /// Returns where the current word or number ends.
    fn token_end(&self) -> usize {
        const DELIMITERS: &[u8] = b" ,\"[]{}()\t\r\n\x0b\x0c";
        let end = self.rest.bytes().position(|byte| DELIMITERS.contains(&byte) || !byte.is_ascii());
        let end = end.unwrap_or(self.rest.len());
        let is_delimiter = |c: char| c.is_whitespace() || ",\"[]{}()".contains(c);
        self.rest[end..].find(is_delimiter).map_or(self.rest.len(), |more| end + more)
    }

    /// Skips a character if it is the wanted one, and returns whether it was.
    fn accept(&mut self, wanted: char) -> bool {
        self.skip_blank();
        let rest = self.rest.strip_prefix(wanted);
        self.rest = rest.unwrap_or(self.rest);
        rest.is_some()
    }

    fn expect(&mut self, wanted: char) -> Result<(), String> {
        match self.accept(wanted) {
            true => Ok(()),
            false => Err(format!("expected {wanted:?} at {:?}", excerpt(self.rest))),
        }
    }

    /// Parses a word or a number.
    fn token(&mut self) -> Result<&'a str, String> {
        let (token, rest) = self.rest.split_at(self.token_end());
        if token.is_empty() {
            return Err(format!("expected a value at {:?}", excerpt(rest)));
        }
        self.rest = rest;
        Ok(token)
    }

    fn value(&mut self, depth: usize) -> Result<Value, String> {
        if depth > Self::DEPTH {
            return Err("collections are nested too deeply".to_owned());
        }
        self.skip_blank();
        let first = self.rest.bytes().next();
        if let Some(opening @ (b'"' | b'[' | b'(' | b'{' | b'#' | b'\\')) = first {
            self.rest = &self.rest[1..];
            return match opening {
                b'"' => self.text(),
                b'[' => self.values(']', depth).map(Value::List),
                b'(' => self.values(')', depth).map(Value::List),
                b'{' => self.map(depth),
                b'#' => self.tagged(depth),
                _ => self.character(),
            };
        }
        let token = self.token()?;
        if let Some(name) = token.strip_prefix(':') {
            return Ok(Value::Keyword(name.into()));
        }
        Ok(number::parse(token).unwrap_or_else(|| match token {
            "nil" => Value::Nil,
            "true" => Value::Bool(true),
            "false" => Value::Bool(false),
            _ => Value::Symbol(token.into()),
        }))
    }

    /// Parses the rest of a collection, after its opening delimiter.
    fn values(&mut self, close: char, depth: usize) -> Result<Vec<Value>, String> {
        let mut values = Vec::new();
        while !self.accept(close) {
            match self.rest.strip_prefix("#_") {
                Some(discarded) => {
                    self.rest = discarded;
                    self.value(depth + 1)?;
                }
                None => values.push(self.value(depth + 1)?),
            }
        }
        Ok(values)
    }

    /// Parses the rest of a map, after its brace.
    fn map(&mut self, depth: usize) -> Result<Value, String> {
        let mut values = self.values('}', depth)?.into_iter();
        if values.len() % 2 == 1 {
            return Err("a map has a key without a value".to_owned());
        }
        let mut entries = Vec::with_capacity(values.len() / 2);
        entries.extend(std::iter::from_fn(|| values.next().zip(values.next())));
        Value::map(entries)
    }

    /// Parses what follows a `#`: a set, a number such as `##Inf`, or a tag and its value.
    fn tagged(&mut self, depth: usize) -> Result<Value, String> {
        if let Some(elements) = self.rest.strip_prefix('{') {
            self.rest = elements;
            return self.values('}', depth).map(Value::Set);
        }
        if let Some(discarded) = self.rest.strip_prefix('_') {
            self.rest = discarded;
            return self.value(depth + 1).and_then(|_| self.value(depth + 1));
        }
        let (tag, rest) = self.rest.split_at(self.token_end());
        self.rest = rest;
        Ok(match tag.bytes().next() {
            Some(b'#') => Value::Number(format!("#{tag}").into()),
            Some(b'\'') => Value::Symbol(format!("#{tag}").into()),
            _ => Value::Tagged(tag.into(), Box::new(self.value(depth + 1)?)),
        })
    }

    /// Parses the rest of a character such as `\a`, `\]` or `\newline`, after its backslash.
    fn character(&mut self) -> Result<Value, String> {
        let first = self.rest.chars().next().ok_or("a backslash has no character")?;
        let (name, rest) = self.rest.split_at(self.token_end().max(first.len_utf8()));
        self.rest = rest;
        Ok(Value::Symbol(format!("\\{name}").into()))
    }

    /// Parses the rest of a string, after its opening quote.
    fn text(&mut self) -> Result<Value, String> {
        let mut text = String::new();
        loop {
            let special = self.rest.find(['"', '\\']).ok_or("a string is not closed")?;
            text.push_str(&self.rest[..special]);
            let is_quote = self.rest[special..].starts_with('"');
            self.rest = &self.rest[special + 1..];
            if is_quote {
                return Ok(Value::Text(text.into()));
            }
            text.push(self.escape()?);
        }
    }

    /// Parses an escape sequence, after its backslash.
    fn escape(&mut self) -> Result<char, String> {
        let mut rest = self.rest.chars();
        let character = match rest.next() {
            Some('n') => '\n',
            Some('t') => '\t',
            Some('r') => '\r',
            Some('b') => '\u{8}',
            Some('f') => '\u{c}',
            Some(literal @ ('"' | '\\')) => literal,
            Some('u') => return self.unicode_escape(),
            _ => return Err("a string has an unknown escape".to_owned()),
        };
        self.rest = rest.as_str();
        Ok(character)
    }

    /// Parses `uXXXX`. A character beyond U+FFFF takes two such escapes, as in Java.
    fn unicode_escape(&mut self) -> Result<char, String> {
        let unit = |text: &str| u16::from_str_radix(text.strip_prefix('u')?.get(..4)?, 16).ok();
        let second = self.rest.get(5..).and_then(|rest| unit(rest.strip_prefix('\\')?));
        let units = unit(self.rest).map(|first| [first].into_iter().chain(second));
        let character = units.and_then(|units| char::decode_utf16(units).next()?.ok());
        let character = character.ok_or("a string has an invalid \\u escape")?;
        self.rest = &self.rest[6 * character.len_utf16() - 1..];
        Ok(character)
    }
}

/// Returns the beginning of a text, for an error.
fn excerpt(text: &str) -> String {
    text.chars().take(20).collect()
}
