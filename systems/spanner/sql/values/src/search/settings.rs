//! The settings of text search and of `pg_trgm`.

use super::Configuration;
use crate::{Result, fail};

const CONFIGURATION: &str = "default_text_search_config";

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
