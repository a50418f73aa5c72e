//! Text search, as chapter 12 of PostgreSQL's manual describes it.
//!
//! A text is split into *tokens*. A configuration turns some of them into *lexemes*, which are
//! words in a normal form. A `tsvector` has the lexemes of a document with their positions, and a
//! `tsquery` is a condition on those. Both are [`crate::Value::Bytes`].
//!
//! Indexes and generated columns store lexemes, so the lexemes of a text must never change.

pub(crate) mod headline;
pub(crate) mod input;
mod lexemes;
pub(crate) mod matching;
pub(crate) mod query;
pub(crate) mod rank;
mod tokens;
pub(crate) mod trigrams;
pub(crate) mod vector;

use std::cell::Cell;
use std::sync::LazyLock;

use regex_automata::meta::Regex;

pub(crate) use crate::search_settings::{Configuration, Similarity};
use crate::{Result, fail};

/// The steps of one call. A function cannot be cancelled, and this many take about a second.
const MAX_STEPS: usize = 1 << 28;

/// Counts the work of a call whose cost can be quadratic.
#[derive(Default)]
pub(crate) struct Steps(Cell<usize>);

impl Steps {
    fn add(&self, count: usize) {
        self.0.set(self.0.get().saturating_add(count));
    }

    /// Adds steps, and fails if there are too many.
    fn take(&self, count: usize) -> Result<()> {
        self.add(count);
        if self.0.get() > MAX_STEPS {
            fail!(TOO_COMPLEX, "a function of text search needs more than {MAX_STEPS} steps");
        }
        Ok(())
    }
}

/// Returns whether the C library takes a character for a letter, as it does with foreign digits.
fn is_letter(it: char) -> bool {
    static DIGITS: LazyLock<Regex> = LazyLock::new(|| class(r"\p{Nd}"));
    it.is_alphabetic() || !it.is_ascii() && it.is_numeric() && is_in(&DIGITS, it)
}

fn is_letter_or_digit(it: char) -> bool {
    it.is_ascii_digit() || is_letter(it)
}

/// Returns whether a character combines with the one before it.
fn is_mark(it: char) -> bool {
    static MARKS: LazyLock<Regex> = LazyLock::new(|| class(r"\p{M}"));
    !it.is_ascii() && is_in(&MARKS, it)
}

/// Returns whether the C library takes a character for a space, which must allow a line break.
fn is_space(it: char) -> bool {
    it.is_whitespace() && !matches!(it, '\u{85}' | '\u{a0}' | '\u{2007}' | '\u{202f}')
}

fn class(pattern: &str) -> Regex {
    Regex::new(pattern).expect("The class exists.")
}

fn is_in(class: &Regex, it: char) -> bool {
    class.is_match(it.encode_utf8(&mut [0; 4]).as_bytes())
}
