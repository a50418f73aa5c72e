//! Reads the text of JSON, as RFC 8259 defines it.

use std::sync::Arc;

use super::{Jsonb, MAX_JSON_DEPTH, too_deep};
use crate::size::check_size;
use crate::{Error, Numeric, Result, error};

/// A place in a text.
pub(crate) struct Reader<'a> {
    text: &'a str,
    offset: usize,
    /// The number of arrays and objects that are open.
    depth: usize,
    /// The bytes of memory of the tree so far.
    size: usize,
}

impl<'a> Reader<'a> {
    /// Reads a text that has nothing after its value.
    pub fn whole<T>(text: &'a str, read: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        let mut reader = Reader { text, offset: 0, depth: 0, size: 0 };
        let value = read(&mut reader)?;
        match reader.peek() {
            None => Ok(value),
            Some(_) => Err(reader.expected("the end of the input")),
        }
    }

    /// Reads a value as a tree.
    pub fn tree(&mut self) -> Result<Jsonb> {
        match self.peek() {
            Some(b'[') => {
                let mut elements = Vec::new();
                self.items(b']', |it| it.tree().map(|element| elements.push(element)))?;
                self.count(Jsonb::Null.size())?;
                Ok(Jsonb::Array(elements.into()))
            }
            Some(b'{') => {
                let mut members = Vec::new();
                self.items(b'}', |it| {
                    let key = it.key()?;
                    members.push((key.into(), it.tree()?));
                    Ok(())
                })?;
                self.count(Jsonb::Null.size())?;
                Ok(Jsonb::object(members))
            }
            _ => {
                let scalar = self.scalar()?;
                self.count(scalar.size())?;
                Ok(scalar)
            }
        }
    }

    /// Checks a value, and returns its text. A `json` may hold escapes that no `text` can hold,
    /// such as `\u0000`, and only the functions that read its strings refuse them.
    pub fn skip(&mut self, reads_strings: bool) -> Result<&'a str> {
        let first = self.peek();
        let start = self.offset;
        match first {
            Some(b'[') => self.items(b']', |it| it.skip(reads_strings).map(drop))?,
            Some(b'{') => self.items(b'}', |it| {
                it.skip_string(reads_strings)?;
                it.expect(b':')?;
                it.skip(reads_strings).map(drop)
            })?,
            Some(b'"') => self.skip_string(reads_strings)?,
            _ => _ = self.word()?,
        }
        Ok(&self.text[start..self.offset])
    }

    /// Reads the array or the object that begins at the next token.
    pub fn items(
        &mut self,
        close: u8,
        mut read_item: impl FnMut(&mut Self) -> Result<()>,
    ) -> Result<()> {
        self.peek();
        self.offset += 1;
        self.depth += 1;
        if self.depth > MAX_JSON_DEPTH {
            return Err(too_deep());
        }
        if !self.eat(close) {
            read_item(self)?;
            while self.eat(b',') {
                read_item(self)?;
            }
            self.expect(close)?;
        }
        self.depth -= 1;
        Ok(())
    }

    /// Reads the key of a member, and the colon after it.
    pub fn key(&mut self) -> Result<String> {
        let key = self.string()?;
        self.expect(b':')?;
        Ok(key)
    }

    /// Reads a string, and replaces its escapes.
    pub fn string(&mut self) -> Result<String> {
        let mut text = String::new();
        self.expect(b'"')?;
        loop {
            text += self.plain_characters();
            let Some(unit) = self.escape()? else { return Ok(text) };
            text.push(self.character(unit)?);
        }
    }

    fn skip_string(&mut self, reads_strings: bool) -> Result<()> {
        self.expect(b'"')?;
        loop {
            self.plain_characters();
            let Some(unit) = self.escape()? else { return Ok(()) };
            if reads_strings {
                self.character(unit)?;
            }
        }
    }

    fn plain_characters(&mut self) -> &'a str {
        self.take(|byte| byte >= b' ' && byte != b'"' && byte != b'\\')
    }

    /// Reads an escape as a unit of UTF-16. Returns `None` after the quote that ends the string.
    fn escape(&mut self) -> Result<Option<u16>> {
        let (unit, length) = match self.text.as_bytes()[self.offset..] {
            [b'"', ..] => (None, 1),
            [b'\\', same @ (b'"' | b'\\' | b'/'), ..] => (Some(same.into()), 2),
            [b'\\', b'b', ..] => (Some(0x08), 2),
            [b'\\', b'f', ..] => (Some(0x0c), 2),
            [b'\\', b'n', ..] => (Some(b'\n'.into()), 2),
            [b'\\', b'r', ..] => (Some(b'\r'.into()), 2),
            [b'\\', b't', ..] => (Some(b'\t'.into()), 2),
            [b'\\', b'u', a, b, c, d, ..] if [a, b, c, d].iter().all(u8::is_ascii_hexdigit) => {
                let digits = &self.text[self.offset + 2..self.offset + 6];
                (u16::from_str_radix(digits, 16).ok(), 6)
            }
            _ => return Err(self.expected("a character, a valid escape or the string's end")),
        };
        self.offset += length;
        Ok(unit)
    }

    /// Returns the character that begins with a unit. A surrogate needs a second escape.
    fn character(&mut self, unit: u16) -> Result<char> {
        if unit == 0 {
            return Err(error!(UNTRANSLATABLE, "unsupported Unicode escape sequence")
                .with_detail("\\u0000 cannot be converted to text."));
        } else if let Some(single) = char::from_u32(unit.into()) {
            return Ok(single);
        }
        let units = [unit, self.escape()?.unwrap_or(0)];
        let pair = char::decode_utf16(units).next().and_then(Result::ok);
        pair.ok_or_else(|| self.expected("a high surrogate and a low one"))
    }

    fn scalar(&mut self) -> Result<Jsonb> {
        if self.peek() == Some(b'"') {
            return Ok(Jsonb::String(self.string()?.into()));
        }
        Ok(match self.word()? {
            "null" => Jsonb::Null,
            "true" => Jsonb::Bool(true),
            "false" => Jsonb::Bool(false),
            digits => {
                let overflow = || error!(OUT_OF_RANGE, "value overflows numeric format");
                Jsonb::Number(Arc::new(Numeric::parse(digits).ok_or_else(overflow)??))
            }
        })
    }

    /// Reads a number, `true`, `false` or `null`.
    fn word(&mut self) -> Result<&'a str> {
        let word = self.take(|byte| byte.is_ascii_alphanumeric() || b"+-.".contains(&byte));
        if matches!(word, "null" | "true" | "false") || is_number(word) {
            return Ok(word);
        }
        self.offset -= word.len();
        Err(self.expected("a value"))
    }

    fn count(&mut self, bytes: usize) -> Result<()> {
        self.size += bytes;
        check_size(self.size)
    }

    /// Skips white space, and returns the next byte.
    pub fn peek(&mut self) -> Option<u8> {
        self.take(|byte| matches!(byte, b' ' | b'\t' | b'\n' | b'\r'));
        self.text.as_bytes().get(self.offset).copied()
    }

    fn eat(&mut self, byte: u8) -> bool {
        let is_next = self.peek() == Some(byte);
        self.offset += usize::from(is_next);
        is_next
    }

    fn expect(&mut self, byte: u8) -> Result<()> {
        if self.eat(byte) { Ok(()) } else { Err(self.expected(&format!("'{}'", byte as char))) }
    }

    fn take(&mut self, is_part: impl Fn(u8) -> bool) -> &'a str {
        let start = self.offset;
        self.offset += self.text.as_bytes()[start..].iter().take_while(|it| is_part(**it)).count();
        &self.text[start..self.offset]
    }

    fn expected(&self, wanted: &str) -> Error {
        error!(INVALID_TEXT, "invalid input syntax for type json")
            .with_detail(format!("Expected {wanted} after {} bytes.", self.offset))
    }
}

/// Returns whether a text is a number of JSON.
pub(crate) fn is_number(text: &str) -> bool {
    let is_digits = |part: &str| !part.is_empty() && part.bytes().all(|it| it.is_ascii_digit());
    let unsigned = text.strip_prefix('-').unwrap_or(text);
    let (mantissa, exponent) = unsigned.split_once(['e', 'E']).unwrap_or((unsigned, "0"));
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, "0"));
    is_digits(whole)
        && (whole == "0" || !whole.starts_with('0'))
        && is_digits(fraction)
        && is_digits(exponent.strip_prefix(['+', '-']).unwrap_or(exponent))
}
