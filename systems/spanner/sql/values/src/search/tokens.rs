//! Splits a text into the tokens of PostgreSQL's default parser.
//!
//! Each rule takes an offset, and returns the end of its longest match. The first rule that matches
//! wins. A hyphenated word and a URL come whole, and then again in their parts.

use std::collections::VecDeque;

use super::vector::MAX_LEXEME_BYTES;
use super::{Steps, is_letter, is_letter_or_digit, is_mark, is_space};
use crate::Result;

/// The `@` signs of one token that are tried as those of an e-mail address.
const MAX_AT_SIGNS: usize = 16;

#[derive(Clone, Copy, PartialEq, Debug)]
pub(super) enum Kind {
    /// Letters, perhaps with digits.
    Word,
    /// Words with hyphens between them.
    Compound,
    Number,
    Host,
    Email,
    Url,
    /// The path of a file or of a URL.
    Path,
    Tag,
    /// An entity such as `&amp;`, or a protocol such as `http://`.
    Markup,
    Blank,
}

#[derive(Clone, Copy)]
pub(super) struct Token<'a> {
    pub kind: Kind,
    pub text: &'a str,
}

/// The kind and the end of a token.
type Match = (Kind, usize);

/// What the last character of a file's path was.
#[derive(Clone, Copy, PartialEq)]
enum PathState {
    Name,
    Slash,
    Tilde,
    FirstDot,
    DotAfterSlash,
    DotAfterName,
    TwoDots,
}

#[derive(Default)]
struct Tokens<'a> {
    text: &'a str,
    next: usize,
    /// The parts of the last token, if that is a URL.
    parts: VecDeque<Token<'a>>,
    /// The rest of the last compound, which may have millions of parts.
    compound: &'a str,
    /// Whether it is within `<script>` or `<style>`, whose text is blank.
    is_in_script: bool,
    steps: Steps,
}

impl Kind {
    /// Returns whether such a token is a lexeme or a stop word.
    pub fn has_position(self) -> bool {
        !matches!(self, Kind::Tag | Kind::Markup | Kind::Blank)
    }
}

/// Returns the tokens of a text, without the words that are too long.
pub(super) fn tokens(text: &str) -> impl Iterator<Item = Result<Token<'_>>> {
    let mut all = Tokens { text, ..Tokens::default() };
    std::iter::from_fn(move || all.next_token().transpose())
}

impl<'a> Tokens<'a> {
    fn next_token(&mut self) -> Result<Option<Token<'a>>> {
        loop {
            self.steps.take(1)?;
            let token = match self.parts.pop_front() {
                Some(part) => part,
                None if !self.compound.is_empty() => self.part_of_compound(),
                None if self.next == self.text.len() => return Ok(None),
                None => self.advance(),
            };
            if token.text.len() <= MAX_LEXEME_BYTES {
                return Ok(Some(token));
            }
        }
    }

    fn part_of_compound(&mut self) -> Token<'a> {
        let (kind, end) = match self.compound.find('-') {
            Some(0) => (Kind::Blank, 1),
            hyphen => (Kind::Word, hyphen.unwrap_or(self.compound.len())),
        };
        let (text, rest) = self.compound.split_at(end);
        self.compound = rest;
        Token { kind, text }
    }

    fn advance(&mut self) -> Token<'a> {
        let start = self.next;
        let (kind, end) = self.token(start).unwrap_or_else(|| (Kind::Blank, self.blank(start)));
        let text = &self.text[start..end];
        self.next = end;
        match kind {
            Kind::Url => {
                let (host, path) = text.split_at(text.find('/').expect("A URL has a path."));
                self.parts.push_back(Token { kind: Kind::Host, text: host });
                self.parts.push_back(Token { kind: Kind::Path, text: path });
            }
            Kind::Compound => {
                // A hyphen after it is no sign of a number.
                if self.byte(end) == b'-' && self.skip(end + 1, is_in_word) > end + 1 {
                    self.next += 1;
                }
                self.compound = &self.text[start..self.next];
            }
            _ => {}
        }
        Token { kind, text }
    }

    /// Returns the token at an offset, unless that is blank.
    fn token(&mut self, at: usize) -> Option<Match> {
        let path = |state| Some((Kind::Path, self.path(at + 1, state)?));
        match self.byte(at) {
            b'<' => Some((Kind::Tag, self.tag(at + 1)?)),
            _ if self.is_in_script => None,
            b'0'..=b'9' => self.after_digit(at),
            b'-' | b'+' => self.signed_number(at + 1),
            b'&' => Some((Kind::Markup, self.entity(at + 1)?)),
            b'~' => path(PathState::Tilde),
            b'/' => path(PathState::Slash),
            b'.' => path(PathState::FirstDot),
            _ if self.text[at..].starts_with(is_letter) => self.after_letter(at),
            _ => None,
        }
    }

    fn blank(&self, at: usize) -> usize {
        let is_blank = |it: char| {
            it != '<' && (self.is_in_script || !"-+&/".contains(it) && !is_letter_or_digit(it))
        };
        self.skip(self.text.ceil_char_boundary(at + 1), is_blank)
    }

    fn after_letter(&self, at: usize) -> Option<Match> {
        let end = self.skip(at, |it| it.is_ascii_alphabetic());
        if end > at && self.text[end..].starts_with("://") {
            return Some((Kind::Markup, end + "://".len()));
        }
        self.address(at).or_else(|| self.word(at))
    }

    fn after_digit(&self, at: usize) -> Option<Match> {
        let end = self.digits(at)?;
        if let Some(end) = self.exponent(end) {
            return Some((Kind::Number, end));
        } else if let Some(address) = self.address(at) {
            return Some(address);
        } else if let Some(mut end) = self.fraction(end) {
            if let Some(end) = self.exponent(end) {
                return Some((Kind::Number, end));
            }
            // The number of a version has further parts.
            while let Some(further) = self.fraction(end) {
                end = further;
            }
            return Some((Kind::Number, end));
        } else if self.skip(end, is_in_word) > end {
            return self.word(at);
        }
        self.file(end, false).or(Some((Kind::Number, end)))
    }

    fn signed_number(&self, at: usize) -> Option<Match> {
        let whole = self.digits(at)?;
        let end = self.fraction(whole).unwrap_or(whole);
        if self.fraction(end).is_some() {
            // A version has no sign.
            return Some((Kind::Blank, at));
        }
        Some((Kind::Number, self.exponent(end).unwrap_or(end)))
    }

    fn fraction(&self, at: usize) -> Option<usize> {
        if self.byte(at) == b'.' { self.digits(at + 1) } else { None }
    }

    fn exponent(&self, at: usize) -> Option<usize> {
        match (self.byte(at), self.byte(at + 1)) {
            (b'e' | b'E', b'+' | b'-') => self.digits(at + 2),
            (b'e' | b'E', _) => self.digits(at + 1),
            _ => None,
        }
    }

    /// Matches a word, and the path, the address or the compound that it may begin.
    fn word(&self, at: usize) -> Option<Match> {
        let end = self.skip(at, is_in_word);
        let word = &self.text[at..end];
        let has_digit = word.contains(|it: char| it.is_ascii_digit());
        if has_digit && let Some(email) = self.email(end, 0) {
            return Some(email);
        } else if (has_digit || word.is_ascii())
            && let Some(file) = self.file(end, true)
        {
            return Some(file);
        }
        let mut last = end;
        while self.byte(last) == b'-' {
            let after_digits = self.digits(last + 1).unwrap_or(last + 1);
            let is_letter = |it| is_letter(it) || after_digits > last + 1 && is_mark(it);
            if !self.text[after_digits..].starts_with(is_letter) {
                break;
            }
            last = self.skip(after_digits, is_in_word);
        }
        Some((if last > end { Kind::Compound } else { Kind::Word }, last))
    }

    /// Matches a host, a URL or an e-mail address.
    fn address(&self, at: usize) -> Option<Match> {
        let (kind, end) = self.host(at, 0)?;
        if kind == Kind::Host && self.byte(end) == b'/' {
            let is_in_url = |it: char| it.is_ascii_graphic() && !"\"<>\\^`{|}".contains(it);
            let last = self.skip(end + 1, is_in_url);
            if last > end + 1 {
                return Some((Kind::Url, last));
            }
        }
        Some((kind, end))
    }

    /// Matches a host or an e-mail address. The last label of a host has two letters or more.
    fn host(&self, at: usize, at_signs: usize) -> Option<Match> {
        let label = |at| self.skip(at, |it| it.is_ascii_alphanumeric());
        let mut end = label(at);
        if end == at {
            return None;
        }
        let mut host = None;
        while b".-_".contains(&self.byte(end)) && self.byte(end + 1).is_ascii_alphanumeric() {
            let start = end + 1;
            end = label(start);
            let is_alphabetic = self.text[start..end].bytes().all(|it| it.is_ascii_alphabetic());
            if self.byte(start - 1) == b'.' && end - start >= 2 && is_alphabetic {
                host = Some(end);
            }
        }
        if let Some(email) = self.email(end, at_signs) {
            return Some(email);
        }
        let end = host?;
        let port = if self.byte(end) == b':' { self.digits(end + 1) } else { None };
        Some((Kind::Host, port.unwrap_or(end)))
    }

    /// Matches the part of an e-mail address that begins with `@`.
    fn email(&self, at: usize, at_signs: usize) -> Option<Match> {
        if self.byte(at) != b'@' || at_signs == MAX_AT_SIGNS {
            return None;
        }
        let is_number = self.digits(at + 1).is_some_and(|end| self.exponent(end).is_some());
        match self.host(at + 1, at_signs + 1)? {
            (Kind::Host, end) if !is_number => Some((Kind::Email, end)),
            _ => None,
        }
    }

    /// Matches the rest of a path after its first name.
    fn file(&self, at: usize, may_have_extension: bool) -> Option<Match> {
        let state = match self.byte(at) {
            b'/' => PathState::Slash,
            b'.' if may_have_extension => PathState::DotAfterName,
            _ => return None,
        };
        Some((Kind::Path, self.path(at + 1, state)?))
    }

    fn path(&self, mut at: usize, mut state: PathState) -> Option<usize> {
        use PathState::*;
        let mut end = None;
        loop {
            let next = self.byte(at);
            let ends_dots = || matches!(next, 0 | b'/') || self.text[at..].starts_with(is_space);
            if state == Name || state == TwoDots && ends_dots() {
                end = Some(at);
            }
            state = match (state, next) {
                (FirstDot | DotAfterSlash, b'.') => TwoDots,
                (Slash, b'.') => DotAfterSlash,
                (Name, b'.') => DotAfterName,
                (Slash, b'~') => Tilde,
                (Name | Tilde | FirstDot | DotAfterSlash | TwoDots, b'/') => Slash,
                (FirstDot | TwoDots, _) => return end,
                (Name, b'-') | (_, b'_') => Name,
                _ if next.is_ascii_alphanumeric() => Name,
                _ => return end,
            };
            at += 1;
        }
    }

    /// Matches the rest of an entity after its `&`.
    fn entity(&self, at: usize) -> Option<usize> {
        let end = match (self.byte(at), self.byte(at + 1)) {
            (b'#', b'x' | b'X') if self.byte(at + 2).is_ascii_hexdigit() => {
                self.skip(at + 2, |it| it.is_ascii_hexdigit())
            }
            (b'#', _) => self.digits(at + 1)?,
            _ => self.xml_name(at)?,
        };
        (self.byte(end) == b';').then_some(end + 1)
    }

    fn xml_name(&self, at: usize) -> Option<usize> {
        let first = self.byte(at);
        let is_name = first.is_ascii_alphabetic() || b":_".contains(&first);
        is_name.then(|| self.skip(at, |it| is_letter_or_digit(it) || ":_.-".contains(it)))
    }

    /// Matches the rest of a tag or a comment after its `<`.
    fn tag(&mut self, at: usize) -> Option<usize> {
        let end = match &self.text.as_bytes()[at..] {
            [b'!', b'-', b'-', rest @ ..] => {
                let length = rest.windows(3).position(|it| it == b"-->");
                self.steps.add(length.unwrap_or(rest.len()));
                return Some(at + "!--".len() + length? + "-->".len());
            }
            [b'!', b'd' | b'D', ..] | [b'?', b'x', ..] => return self.attributes(at + 2),
            [b'/', first, ..] if first.is_ascii_alphabetic() => self.xml_name(at + 1)?,
            _ => self.xml_name(at)?,
        };
        if self.text[end..].starts_with("/>") {
            return Some(end + "/>".len());
        } else if !self.text[end..].starts_with(|it| it == '>' || is_space(it)) {
            return None;
        }
        match &*self.text[at..end].to_ascii_lowercase() {
            "script" | "style" => self.is_in_script = true,
            "/script" | "/style" => self.is_in_script = false,
            _ => {}
        }
        self.attributes(end)
    }

    fn attributes(&self, mut at: usize) -> Option<usize> {
        let is_plain =
            |it: char| it.is_ascii_alphanumeric() || "=-_#/:.&?%~".contains(it) || is_space(it);
        loop {
            at = self.skip(at, is_plain);
            let quote = match self.byte(at) {
                b'>' => return Some(at + 1),
                quote @ (b'"' | b'\'') => quote,
                _ => return None,
            };
            at += 1;
            while self.byte(at) != quote {
                if at >= self.text.len() {
                    return None;
                }
                at += if self.byte(at) == b'\\' { 2 } else { 1 };
            }
            at += 1;
        }
    }

    fn digits(&self, at: usize) -> Option<usize> {
        self.byte(at).is_ascii_digit().then(|| self.skip(at, |it| it.is_ascii_digit()))
    }

    /// Returns the end of the characters that pass a test.
    fn skip(&self, at: usize, test: impl Fn(char) -> bool) -> usize {
        let rest = &self.text[at..];
        let length = rest.find(|it| !test(it)).unwrap_or(rest.len());
        self.steps.add(length);
        at + length
    }

    /// Returns a byte, or zero after the end.
    fn byte(&self, at: usize) -> u8 {
        self.steps.add(1);
        self.text.as_bytes().get(at).copied().unwrap_or(0)
    }
}

fn is_in_word(it: char) -> bool {
    is_letter_or_digit(it) || is_mark(it)
}
