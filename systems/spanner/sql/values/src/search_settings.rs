//! The settings of text search and of `pg_trgm`.

use crate::{Error, Result, error, fail};

const CONFIGURATION: &str = "default_text_search_config";

/// PostgreSQL's other configurations.
const MISSING: &str = "\
    arabic armenian basque catalan danish dutch finnish french german greek hindi hungarian \
    indonesian irish italian lithuanian nepali norwegian portuguese romanian russian serbian \
    spanish swedish tamil turkish yiddish";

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
}

/// The measures of `pg_trgm`, each of which has a threshold.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Similarity {
    /// That of two whole texts.
    Whole,
    /// That of a text and the most similar part of another.
    Word,
    /// The same for a part that consists of whole words.
    StrictWord,
}

const THRESHOLDS: [(&str, f64); 3] = [
    ("pg_trgm.similarity_threshold", 0.3),
    ("pg_trgm.word_similarity_threshold", 0.6),
    ("pg_trgm.strict_word_similarity_threshold", 0.5),
];

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct SearchSettings {
    pub configuration: Configuration,
    /// The bits of the threshold of each [`Similarity`].
    thresholds: [u64; 3],
}

impl Default for SearchSettings {
    fn default() -> SearchSettings {
        let thresholds = THRESHOLDS.map(|(_, default)| default.to_bits());
        SearchSettings { configuration: Configuration::English, thresholds }
    }
}

impl SearchSettings {
    pub fn threshold(&self, similarity: Similarity) -> f64 {
        f64::from_bits(self.thresholds[similarity as usize])
    }

    /// Changes a setting whose name is in lower case.
    pub fn set(&mut self, name: &str, value: &str) -> Result<()> {
        let threshold = THRESHOLDS.iter().position(|it| it.0 == name);
        match (threshold, value.trim().parse::<f64>()) {
            (Some(place), Ok(number @ 0.0..=1.0)) => self.thresholds[place] = number.to_bits(),
            (None, _) if name != CONFIGURATION => {
                fail!(UNDEFINED_OBJECT, "unrecognized configuration parameter \"{name}\"")
            }
            (None, _) if let Some(found) = Configuration::find(value)? => {
                self.configuration = found;
            }
            _ => fail!(INVALID_PARAMETER, "invalid value for parameter \"{name}\": \"{value}\""),
        }
        Ok(())
    }

    pub fn show(&self, name: &str) -> Option<String> {
        if name == CONFIGURATION {
            return Some(format!("pg_catalog.{}", self.configuration.name()));
        }
        let place = THRESHOLDS.iter().position(|it| it.0 == name)?;
        Some(f64::from_bits(self.thresholds[place]).to_string())
    }
}
