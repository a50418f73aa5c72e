//! The configurations, which turn tokens into lexemes.

use std::collections::HashSet;
use std::sync::LazyLock;

use rust_stemmers::{Algorithm, Stemmer};

use super::tokens::{Kind, Token, tokens};
use crate::value::lower_case;
use crate::{Error, Result, error};

/// The words that Snowball's English does not index.
const STOP_WORDS: &str = "\
    a about above after again against all am an and any are as at be because been before being \
    below between both but by can did do does doing don down during each few for from further had \
    has have having he her here hers herself him himself his how i if in into is it its itself \
    just me more most my myself no nor not now of off on once only or other our ours ourselves out \
    over own s same she should so some such t than that the their theirs them themselves then \
    there these they this those through to too under until up very was we were what when where \
    which while who whom why will with you your yours yourself yourselves";

/// PostgreSQL's other configurations.
const MISSING: &str = "\
    arabic armenian basque catalan danish dutch finnish french german greek hindi hungarian \
    indonesian irish italian lithuanian nepali norwegian portuguese romanian russian serbian \
    spanish swedish tamil turkish yiddish";

/// A longer token is no word of a language, and keeps its ending.
const MAX_STEMMED_BYTES: usize = 1000;

/// A configuration. Its number is its OID in PostgreSQL 15, which rows store.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Configuration {
    Simple = 3748,
    English = 13_166,
}

impl Configuration {
    const ALL: [Configuration; 2] = [Configuration::Simple, Configuration::English];

    /// Returns the configuration with a name in SQL. Fails if only PostgreSQL has it.
    pub fn find(text: &str) -> Result<Option<Configuration>> {
        let identifier = |part: &str| match part.trim().strip_prefix('"') {
            Some(quoted) => quoted.strip_suffix('"').unwrap_or(part).to_string(),
            None => part.trim().to_ascii_lowercase(),
        };
        let name = match text.split_once('.') {
            Some((schema, name)) if identifier(schema) == "pg_catalog" => identifier(name),
            _ => identifier(text),
        };
        if MISSING.split(' ').any(|it| it == name) {
            let error = Error::unsupported(format!("the text search configuration \"{name}\""));
            return Err(error.with_hint("Use \"simple\" or \"english\"."));
        }
        Ok(Self::ALL.into_iter().find(|it| it.name() == name))
    }

    /// Parses a `regconfig`.
    pub fn parse(text: &str) -> Result<Configuration> {
        if let Ok(oid) = text.parse() {
            return Self::with_oid(oid);
        }
        let missing =
            || error!(UNDEFINED_OBJECT, "text search configuration \"{text}\" does not exist");
        Self::find(text)?.ok_or_else(missing)
    }

    pub fn with_oid(oid: i64) -> Result<Configuration> {
        let found = Self::ALL.into_iter().find(|it| *it as i64 == oid);
        found.ok_or_else(|| Error::unsupported(format!("the text search configuration {oid}")))
    }

    pub fn name(self) -> &'static str {
        match self {
            Configuration::Simple => "simple",
            Configuration::English => "english",
        }
    }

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
