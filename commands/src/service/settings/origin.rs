//! The place of a setting, and the messages that lead a user there.

use std::fmt;

use clap::error::{ContextKind, ContextValue};

use crate::service::flag_file::Syntax;

/// Where a setting is written, and under which name.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Origin {
    /// A variable of the environment.
    Variable(String),
    /// A key in a configuration file.
    Key {
        /// The name of the file.
        file: String,
        /// The line, from 1.
        line: usize,
        /// The key as it is written.
        key: String,
        /// The language of the file.
        syntax: Syntax,
    },
    /// A flag on the command line, without its hyphens.
    Flag(String),
}

impl Origin {
    /// Returns the language of the setting's file, if it is in one.
    pub fn syntax(&self) -> Option<Syntax> {
        match self {
            Origin::Key { syntax, .. } => Some(*syntax),
            Origin::Variable(_) | Origin::Flag(_) => None,
        }
    }
}

impl fmt::Display for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Origin::Variable(name) => f.write_str(name),
            Origin::Key { file, line, key, .. } => write!(f, "{key} ({file}, line {line})"),
            Origin::Flag(name) => write!(f, "--{name}"),
        }
    }
}

/// Returns an error of clap as one line, with the origin of the flag that it is about.
pub fn explain<'o>(error: &clap::Error, origin_of: impl Fn(&str) -> Option<&'o Origin>) -> String {
    // The first paragraph says what is wrong; the others repeat the usage.
    let text = error.to_string();
    let why = text.split("\n\n").next().unwrap_or_default().trim_start_matches("error: ");
    let why = why.lines().map(str::trim).collect::<Vec<_>>().join(" ");
    let flag = match error.get(ContextKind::InvalidArg) {
        Some(ContextValue::String(flag)) => flag.split([' ', '=', '[']).next(),
        _ => None,
    };
    match flag.and_then(|flag| origin_of(flag.strip_prefix("--")?)) {
        Some(Origin::Flag(_)) | None => why,
        Some(origin) => format!("{origin}: {why}"),
    }
}

/// Returns the name that a misspelt one may mean: at most every fourth letter differs.
pub fn most_similar(name: &str, names: impl Iterator<Item = String>) -> Option<String> {
    let name = name.to_lowercase().replace('_', "-");
    let distances = names.map(|known| (strsim::damerau_levenshtein(&name, &known), known));
    distances.min().filter(|(distance, _)| *distance <= name.len() / 4).map(|(_, known)| known)
}

/// Returns the end of a sentence that suggests a name, if there is one.
pub fn suggest(name: Option<String>) -> String {
    name.map(|name| format!(". Did you mean {name}?")).unwrap_or_default()
}
