//! Splits a line into tokens.

use std::fmt::{self, Display};

use crate::error::{Error, Place};

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Token {
    Word(String),
    Number(u64),
    /// A string, without its quotes.
    Quoted(String),
    Sign(char),
    End,
}

impl Display for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Token::Word(word) => write!(f, "`{word}`"),
            Token::Number(number) => write!(f, "`{number}`"),
            Token::Quoted(_) => f.write_str("a string"),
            Token::Sign(sign) => write!(f, "`{}`", sign.escape_debug()),
            Token::End => f.write_str("the end of the file"),
        }
    }
}

/// Returns the tokens of a line that has no comments.
pub fn split(line: &str, place: &Place) -> Result<Vec<Token>, Error> {
    let (mut tokens, mut rest) = (Vec::new(), line.trim_start());
    while let Some(first) = rest.chars().next() {
        let (word, after) = first_word(rest);
        let (token, after) = if first == '"' {
            let Some((text, after)) = rest[1..].split_once('"') else {
                return place.fail("this string has no closing quote");
            };
            (Token::Quoted(text.into()), after)
        } else if first.is_ascii_digit() {
            let Some(number) = number(word) else {
                return place.fail(format!("`{word}` is not a whole number of at most 64 bits"));
            };
            (Token::Number(number), after)
        } else if word.is_empty() {
            (Token::Sign(first), &rest[first.len_utf8()..])
        } else {
            (Token::Word(word.into()), after)
        };
        tokens.push(token);
        rest = after.trim_start();
    }
    Ok(tokens)
}

/// Splits a text after its first letters, digits and underscores.
pub fn first_word(text: &str) -> (&str, &str) {
    let end = text.find(|it: char| !it.is_ascii_alphanumeric() && it != '_');
    text.split_at(end.unwrap_or(text.len()))
}

fn number(word: &str) -> Option<u64> {
    let word = word.to_ascii_lowercase();
    let digits = word.trim_end_matches(['u', 'l']);
    match digits.strip_prefix("0x") {
        Some(hexadecimal) => u64::from_str_radix(hexadecimal, 16).ok(),
        None if digits.starts_with('0') => u64::from_str_radix(digits, 8).ok(),
        None => digits.parse().ok(),
    }
}
