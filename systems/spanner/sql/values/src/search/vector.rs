//! The type `tsvector`.
//!
//! Its bytes are a stored format, and have PostgreSQL's order of vectors. They begin with the size
//! that PostgreSQL would store and the number of lexemes, in four bytes each. Each lexeme follows
//! in order: a byte that is 1 if it has no positions, its text, and a zero. Then come the number of
//! its positions less one in a byte, and each position with its weight in two. The bits of both
//! are flipped.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use super::Configuration;
use crate::{Result, Type, Value, error, fail};

/// PostgreSQL's limits.
pub(super) const MAX_LEXEME_BYTES: usize = 2046;
pub(super) const LAST_PLACE: u16 = 16_383;
const MAX_POSITIONS: usize = 256;
const MAX_VECTOR_BYTES: usize = (1 << 20) - 1;

const HEADER_BYTES: usize = 8;

/// The letter of each weight, from the lowest.
pub(crate) const WEIGHTS: [char; 4] = ['D', 'C', 'B', 'A'];

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct Position {
    /// The number of the word in its document, from 1.
    pub place: u16,
    /// An index of [`WEIGHTS`].
    pub weight: u8,
}

/// A lexeme of a stored vector.
#[derive(Clone, Copy)]
pub(crate) struct Lexeme<'a> {
    pub word: &'a str,
    positions: &'a [[u8; 2]],
}

/// A vector that is being made or changed. The positions may be in any order.
#[derive(Default)]
pub(crate) struct Vector(pub BTreeMap<String, Vec<Position>>);

impl Position {
    pub fn at(place: usize) -> Position {
        Position { place: place.min(LAST_PLACE.into()) as u16, weight: 0 }
    }
}

impl Lexeme<'_> {
    pub fn positions(&self) -> impl ExactSizeIterator<Item = Position> {
        let numbers = self.positions.iter().map(|it| !u16::from_be_bytes(*it));
        numbers.map(|it| Position { place: it >> 2, weight: it as u8 & 3 })
    }
}

/// Returns the lexemes of a value in their order.
pub(crate) fn lexemes(value: &Value) -> Vec<Lexeme<'_>> {
    let mut rest = value.bytes().get(HEADER_BYTES..).unwrap_or_default();
    let next = || {
        let has_positions = *rest.split_off_first()? == 0;
        let word = take_word(&mut rest)?;
        let count = if has_positions { usize::from(!*rest.split_off_first()?) + 1 } else { 0 };
        Some(Lexeme { word, positions: rest.split_off(..2 * count)?.as_chunks().0 })
    };
    std::iter::from_fn(next).collect()
}

/// Returns the weight with a letter.
pub(crate) fn weight_of(letter: char) -> Option<u8> {
    WEIGHTS.iter().position(|it| *it == letter.to_ascii_uppercase()).map(|it| it as u8)
}

impl Vector {
    pub fn of(value: &Value) -> Vector {
        Vector(lexemes(value).iter().map(|it| (it.word.into(), it.positions().collect())).collect())
    }

    /// Returns the vector of some texts. It leaves `gap` positions after each that has a lexeme.
    pub fn of_texts<'a>(
        configuration: Configuration,
        texts: impl IntoIterator<Item = &'a str>,
        gap: usize,
    ) -> Result<Vector> {
        let mut vector = Vector::default();
        let mut place = 0;
        for text in texts {
            let mut has_lexeme = false;
            for lexeme in configuration.lexemes(text) {
                place += 1;
                let Some(word) = lexeme? else { continue };
                has_lexeme = true;
                let positions = vector.0.entry(word).or_default();
                if positions.len() < MAX_POSITIONS - 1 {
                    positions.push(Position::at(place));
                }
                // Each lexeme has at least a byte, and a position with its count.
                check_bytes(5 * vector.0.len())?;
            }
            place += if has_lexeme { gap } else { 0 };
        }
        Ok(vector)
    }

    /// Adds the lexemes of a document that follows its own.
    pub fn append(&mut self, other: Vector) {
        let last = self.0.values().flatten().map(|it| it.place).max().unwrap_or(0);
        for (word, positions) in other.0 {
            let own = self.0.entry(word).or_default();
            for Position { place, weight } in positions {
                if own.last().is_none_or(|it| it.place < LAST_PLACE) {
                    own.push(Position { weight, ..Position::at((last + place).into()) });
                }
            }
        }
    }

    pub fn into_value(self) -> Result<Value> {
        let mut bytes = vec![0; HEADER_BYTES];
        let count = self.0.len();
        let mut size = 0;
        for (word, mut positions) in self.0 {
            check_word(&word)?;
            positions.sort_by_key(|it| (it.place, !it.weight));
            positions.dedup_by_key(|it| it.place);
            positions.truncate(MAX_POSITIONS);
            bytes.push(positions.is_empty().into());
            bytes.extend(word.bytes().chain([0]));
            size += word.len();
            if !positions.is_empty() {
                bytes.push(!((positions.len() - 1) as u8));
                let numbers = positions.iter().map(|it| !(it.place << 2 | u16::from(it.weight)));
                bytes.extend(numbers.flat_map(u16::to_be_bytes));
                size = size.next_multiple_of(2) + 2 + 2 * positions.len();
            }
        }
        check_bytes(size)?;
        let header = [size + 4 * count, count].map(|it| (it as u32).to_be_bytes());
        bytes[..HEADER_BYTES].copy_from_slice(header.as_flattened());
        Ok(bytes.into())
    }
}

pub(crate) fn output(value: &Value) -> String {
    let mut text = String::new();
    for lexeme in lexemes(value) {
        text.extend((!text.is_empty()).then_some(' '));
        write_word(lexeme.word, &mut text);
        for (index, Position { place, weight }) in lexeme.positions().enumerate() {
            _ = write!(text, "{}{place}", if index == 0 { ':' } else { ',' });
            text.extend((weight > 0).then_some(WEIGHTS[usize::from(weight)]));
        }
    }
    text
}

pub(crate) fn write_binary(value: &Value, out: &mut Vec<u8>) {
    let all = lexemes(value);
    out.extend((all.len() as u32).to_be_bytes());
    for lexeme in all {
        out.extend(lexeme.word.bytes().chain([0]));
        out.extend((lexeme.positions.len() as u16).to_be_bytes());
        let numbers = lexeme.positions().map(|it| u16::from(it.weight) << 14 | it.place);
        out.extend(numbers.flat_map(u16::to_be_bytes));
    }
}

pub(crate) fn parse_binary(mut rest: &[u8]) -> Result<Value> {
    let mut read = || {
        let mut vector = Vector::default();
        for _ in 0..u32::from_be_bytes(take(&mut rest)?) {
            let positions = vector.0.entry(take_word(&mut rest)?.into()).or_default();
            for _ in 0..u16::from_be_bytes(take(&mut rest)?) {
                let number = u16::from_be_bytes(take(&mut rest)?);
                let place = Some(number & LAST_PLACE).filter(|it| *it > 0)?;
                positions.push(Position { place, weight: (number >> 14) as u8 });
            }
        }
        rest.is_empty().then_some(vector)
    };
    read().ok_or_else(|| error!(INVALID_BINARY, "incorrect binary data format"))?.into_value()
}

pub(super) fn check_word(word: &str) -> Result<()> {
    if word.len() > MAX_LEXEME_BYTES {
        fail!(LIMIT_EXCEEDED, "a lexeme may have at most {MAX_LEXEME_BYTES} bytes");
    }
    Ok(())
}

/// Appends a word in quotes.
pub(super) fn write_word(word: &str, text: &mut String) {
    _ = write!(text, "'{}'", word.replace('\\', "\\\\").replace('\'', "''"));
}

/// Reads a word that ends with a zero, and is not empty.
pub(super) fn take_word<'a>(rest: &mut &'a [u8]) -> Option<&'a str> {
    let word = rest.split_off(..rest.iter().position(|it| *it == 0)?)?;
    rest.split_off_first();
    str::from_utf8(word).ok().filter(|it| !it.is_empty())
}

pub(super) fn take<const N: usize>(rest: &mut &[u8]) -> Option<[u8; N]> {
    rest.split_off(..N)?.try_into().ok()
}

fn check_bytes(size: usize) -> Result<()> {
    if size > MAX_VECTOR_BYTES {
        fail!(LIMIT_EXCEEDED, "a {} may have at most {MAX_VECTOR_BYTES} bytes", Type::TsVector);
    }
    Ok(())
}
