//! Splits a text into tokens, as PostgreSQL's `scan.l` does.

use std::fmt::Write;
use std::ops::Range;

use spanner_values::{Error, Result, Type, error};

#[derive(Clone, PartialEq, Debug)]
pub(crate) enum Token<'a> {
    /// A keyword or a name, in the case of the text.
    Word(&'a str),
    Quoted(String),
    String(String),
    Number(&'a str),
    Parameter(usize),
    Operator(&'a str),
    Punctuation(&'a str),
    End,
}

pub(crate) struct Lexer<'a> {
    pub text: &'a str,
    pub offset: usize,
}

impl<'a> Lexer<'a> {
    /// Returns the next token and its bytes in the text.
    pub fn next(&mut self) -> Result<(Token<'a>, Range<usize>)> {
        self.skip_blanks()?;
        let start = self.offset;
        let token = match self.text.as_bytes()[start..] {
            [] => Token::End,
            [b'\'', ..] => Token::String(self.quoted('\'', false)?),
            [b'e' | b'E', b'\'', ..] => {
                self.offset += 1;
                Token::String(self.quoted('\'', true)?)
            }
            [b'u' | b'U', b'&', b'\'' | b'"', ..] => {
                return Err(Error::unsupported("a Unicode string"));
            }
            [b'"', b'"'] => return Err(self.invalid("zero-length delimited identifier")),
            [b'"', ..] => Token::Quoted(self.quoted('"', false)?),
            [b'0'..=b'9', ..] | [b'.', b'0'..=b'9', ..] => Token::Number(self.number()?),
            [b'$', b'0'..=b'9', ..] => {
                self.offset += 1;
                let number = self.take(|byte| byte.is_ascii_digit());
                let index = number.parse::<u16>().ok().and_then(|number| number.checked_sub(1));
                let missing = || error!(UNDEFINED_PARAMETER, "there is no parameter ${number}");
                Token::Parameter(index.ok_or_else(missing)?.into())
            }
            [b'$', ..] => Token::String(self.dollar_quoted()?),
            [first, ..] if is_letter(first) => Token::Word(
                self.take(|byte| is_letter(byte) || byte.is_ascii_digit() || byte == b'$'),
            ),
            [first, ..] if is_symbol(first) => Token::Operator(self.operator()),
            [b':', b':', ..] | [b'.', b'.', ..] => Token::Punctuation(self.advance(2)),
            _ => Token::Punctuation(self.advance(1)),
        };
        Ok((token, start..self.offset))
    }

    fn rest(&self) -> &'a str {
        &self.text[self.offset..]
    }

    fn advance(&mut self, bytes: usize) -> &'a str {
        self.offset += bytes;
        &self.text[self.offset - bytes..self.offset]
    }

    fn take(&mut self, is_part: impl Fn(u8) -> bool) -> &'a str {
        self.advance(self.rest().bytes().take_while(|byte| is_part(*byte)).count())
    }

    fn invalid(&self, message: &str) -> Error {
        error!(SYNTAX, "{message}").at(self.text[..self.offset].chars().count() as u32 + 1)
    }

    fn skip_blanks(&mut self) -> Result<()> {
        let mut depth = 0;
        loop {
            match self.text.as_bytes()[self.offset..] {
                [b'/', b'*', ..] => (depth, self.offset) = (depth + 1, self.offset + 2),
                [b'*', b'/', ..] if depth > 0 => {
                    (depth, self.offset) = (depth - 1, self.offset + 2)
                }
                [] if depth > 0 => return Err(self.invalid("unterminated /* comment")),
                [byte, ..] if depth > 0 || byte.is_ascii_whitespace() => self.offset += 1,
                [b'-', b'-', ..] => _ = self.take(|byte| byte != b'\n' && byte != b'\r'),
                _ => return Ok(()),
            }
        }
    }

    fn number(&mut self) -> Result<&'a str> {
        let start = self.offset;
        self.take(|byte| byte.is_ascii_digit());
        if self.rest().starts_with('.') && !self.rest().starts_with("..") {
            self.offset += 1;
            self.take(|byte| byte.is_ascii_digit());
        }
        if let [b'e' | b'E', b'0'..=b'9', ..] | [b'e' | b'E', b'+' | b'-', b'0'..=b'9', ..] =
            self.rest().as_bytes()
        {
            self.offset += 2;
            self.take(|byte| byte.is_ascii_digit());
        }
        if self.rest().bytes().next().is_some_and(is_letter) {
            return Err(self.invalid("trailing junk after numeric literal"));
        }
        Ok(&self.text[start..self.offset])
    }

    /// An operator ends before a comment, and with a sign only if it has an unusual character.
    fn operator(&mut self) -> &'a str {
        let bytes = self.rest().as_bytes();
        let ends = |at: &usize| {
            !bytes.get(*at).is_some_and(|byte| is_symbol(*byte))
                || matches!(bytes[*at..], [b'-', b'-', ..] | [b'/', b'*', ..])
        };
        let symbols = &self.rest()[..(1..63).find(ends).unwrap_or(63)];
        let is_unusual = symbols.contains(|it| "~!@#%^&|`?".contains(it));
        self.advance(
            if is_unusual { symbols } else { symbols.trim_end_matches(['+', '-']) }.len().max(1),
        )
    }

    fn quoted(&mut self, quote: char, has_escapes: bool) -> Result<String> {
        let mut bytes = Vec::new();
        self.offset += 1;
        loop {
            let is_plain = |byte| byte != quote as u8 && (byte != b'\\' || !has_escapes);
            bytes.extend(self.take(is_plain).bytes());
            match self.rest().as_bytes() {
                [] | [b'\\'] => return Err(self.invalid("unterminated quoted string")),
                [b'\\', ..] => self.escape(&mut bytes)?,
                [first, second, ..] if first == second => bytes.push(self.advance(2).as_bytes()[0]),
                _ => {
                    // A string continues after a line break.
                    self.offset += 1;
                    let after = self.rest().trim_ascii_start();
                    let gap = &self.rest()[..self.rest().len() - after.len()];
                    if quote == '"' || !gap.contains('\n') || !after.starts_with('\'') {
                        return Type::decode_utf8(&bytes).map(String::from);
                    }
                    self.offset += gap.len() + 1;
                }
            }
        }
    }

    fn escape(&mut self, bytes: &mut Vec<u8>) -> Result<()> {
        self.offset += 1;
        let first = self.rest().chars().next().unwrap_or_default();
        let (skipped, radix, most) = match first {
            '0'..='7' => (0, 8, 3),
            'x' if self.rest()[1..].starts_with(|it: char| it.is_ascii_hexdigit()) => (1, 16, 2),
            'u' => (1, 16, 4),
            'U' => (1, 16, 8),
            _ => {
                let plain = self.advance(first.len_utf8());
                bytes.extend(
                    "bfnrt".find(first).map_or(plain, |at| &"\x08\x0c\n\r\t"[at..=at]).bytes(),
                );
                return Ok(());
            }
        };
        self.offset += skipped;
        let count = self.rest().chars().take(most).take_while(|it| it.is_digit(radix)).count();
        let code = u32::from_str_radix(self.advance(count), radix).unwrap_or(0);
        match char::from_u32(code) {
            _ if most < 4 => bytes.push(code as u8),
            Some(it) if count == most => bytes.extend(it.to_string().bytes()),
            _ => return Err(self.invalid("invalid Unicode escape")),
        }
        Ok(())
    }

    fn dollar_quoted(&mut self) -> Result<String> {
        let length =
            self.rest().bytes().skip(1).take_while(|it| is_letter(*it) || it.is_ascii_digit());
        let tag = self.rest().get(..length.count() + 2).filter(|tag| tag.ends_with('$'));
        let tag =
            self.advance(tag.ok_or_else(|| self.invalid("syntax error at or near \"$\""))?.len());
        let end = self
            .rest()
            .find(tag)
            .ok_or_else(|| self.invalid("unterminated dollar-quoted string"))?;
        Ok(self.advance(end + tag.len())[..end].into())
    }
}

fn is_letter(byte: u8) -> bool {
    byte.is_ascii_alphabetic() || byte == b'_' || byte >= 0x80
}

fn is_symbol(byte: u8) -> bool {
    b"+-*/<>=~!@#%^&|`?".contains(&byte)
}

/// A statement whose literals have become parameters, so that similar statements share a plan.
#[derive(Debug, Default)]
pub struct Template {
    /// The statement, and then a comment with the types of the literals.
    pub text: String,
    /// The type and the text of each literal.
    pub literals: Vec<(Type, String)>,
}

/// Returns the template of a short SELECT, INSERT, UPDATE or DELETE.
///
/// Literals stay after BY and DISTINCT, where a number can name a column. The template does not
/// parse if a literal cannot be a parameter, as in `date '2000-01-01'`.
pub fn template(text: &str) -> Option<Template> {
    /// Parsing is a small part of the cost of a longer statement.
    const MAX_BYTES: usize = 2048;
    let is_one_of = |word: &str, all: &[&str]| all.iter().any(|it| it.eq_ignore_ascii_case(word));
    let mut lexer = Lexer { text, offset: 0 };
    let (Token::Word(first), _) = lexer.next().ok()? else { return None };
    if text.len() > MAX_BYTES || !is_one_of(first, &["select", "insert", "update", "delete"]) {
        return None;
    }
    let mut template =
        Template { text: String::with_capacity(text.len() + 32), literals: Vec::new() };
    let (mut copied, mut keeps_literals) = (0, false);
    loop {
        let (token, span) = lexer.next().ok()?;
        let literal = match token {
            Token::End => break,
            Token::Parameter(_) => return None,
            Token::Word(word) => {
                keeps_literals |= is_one_of(word, &["by", "distinct"]);
                continue;
            }
            _ if keeps_literals => continue,
            // The type of a larger number can depend on a sign before it.
            Token::Number(digits) if digits.parse::<i32>().is_ok() => (Type::Int4, digits.into()),
            Token::Number(digits) if digits.contains('.') => (Type::Numeric, digits.into()),
            Token::Number(digits) if digits.parse::<i64>().is_ok_and(|it| it > 1 << 31) => {
                (Type::Int8, digits.into())
            }
            Token::String(string) => (Type::Unknown, string),
            _ => continue,
        };
        template.literals.push(literal);
        let _ =
            write!(template.text, "{} ${} ", &text[copied..span.start], template.literals.len());
        copied = span.end;
    }
    template.text.extend([&text[copied..], "\n--"]);
    template
        .text
        .extend(template.literals.iter().map(|it| (b'd' as i16 + it.0.size()) as u8 as char));
    Some(template)
}

/// Returns the parts of a text between its semicolons, without comments, and with a new parameter
/// for each constant.
pub fn normalize_statements(text: &str) -> Vec<String> {
    let mut lexer = Lexer { text, offset: 0 };
    let tokens = std::iter::from_fn(|| lexer.next().ok().filter(|it| it.0 != Token::End));
    let tokens = Vec::from_iter(tokens);
    let parts = tokens.split(|(_, span)| &text[span.clone()] == ";").filter(|it| !it.is_empty());
    let normalize = |part: &[(Token, Range<usize>)]| {
        let number =
            |it: &(Token, Range<usize>)| text[it.1.clone()].strip_prefix('$')?.parse().ok();
        let mut parameters: u64 = part.iter().filter_map(number).max().unwrap_or(0);
        let mut normal = String::new();
        let mut end = usize::MAX;
        for (token, span) in part {
            if span.start > end {
                normal.push(' ');
            }
            end = span.end;
            if let Token::String(_) | Token::Number(_) = token {
                parameters = parameters.saturating_add(1);
                let _ = write!(normal, "${parameters}");
            } else {
                normal += &text[span.clone()];
            }
        }
        normal
    };
    parts.map(normalize).collect()
}

/// Returns a statement without its comments, and with `?` for each constant, because those may be
/// secrets. It ends with `…` where the text is cut or invalid.
pub fn mask_constants(text: &str) -> String {
    let mut lexer = Lexer { text, offset: 0 };
    let mut masked = String::new();
    loop {
        let end = lexer.offset;
        let Ok((token, span)) = lexer.next() else { return masked + " …" };
        let shown = match token {
            Token::End => return masked,
            Token::String(_) | Token::Number(_) => "?",
            _ => &text[span.clone()],
        };
        if span.start > end && !masked.is_empty() {
            masked.push(' ');
        }
        masked += shown;
    }
}
