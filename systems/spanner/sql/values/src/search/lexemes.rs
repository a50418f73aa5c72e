//! Turns tokens into lexemes, as a configuration says.

use std::collections::HashSet;
use std::sync::LazyLock;

use rust_stemmers::{Algorithm, Stemmer};

use super::Configuration;
use super::tokens::{Kind, Token, tokens};
use crate::Result;
use crate::value::lower_case;

/// The words that Snowball's English does not index.
const STOP_WORDS: &str = "\
    a about above after again against all am an and any are as at be because been before being \
    below between both but by can did do does doing don down during each few for from further had \
    has have having he her here hers herself him himself his how i if in into is it its itself \
    just me more most my myself no nor not now of off on once only or other our ours ourselves out \
    over own s same she should so some such t than that the their theirs them themselves then \
    there these they this those through to too under until up very was we were what when where \
    which while who whom why will with you your yours yourself yourselves";

/// A longer token is no word of a language, and keeps its ending.
const MAX_STEMMED_BYTES: usize = 1000;

impl Configuration {
    /// Returns an item for each position of a text: its lexeme, or `None` for a stop word.
    pub fn lexemes(self, text: &str) -> impl Iterator<Item = Result<Option<String>>> {
        let words = tokens(text).filter(|it| it.as_ref().map_or(true, |it| it.kind.has_position()));
        words.map(move |token| Ok(self.lexeme(token?)))
    }

    pub(super) fn lexeme(self, token: Token) -> Option<String> {
        static STOPS: LazyLock<HashSet<&str>> = LazyLock::new(|| STOP_WORDS.split(' ').collect());
        let word = String::from_iter(lower_case(token.text));
        let is_of_language = self == Configuration::English
            && matches!(token.kind, Kind::Word | Kind::Compound)
            && !word.contains(|it: char| it.is_ascii_digit())
            && token.text.len() <= MAX_STEMMED_BYTES;
        if !is_of_language {
            Some(word)
        } else if STOPS.contains(&*word) {
            None
        } else {
            Some(Stemmer::create(Algorithm::English).stem(&word).into_owned())
        }
    }
}
