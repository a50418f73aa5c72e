//! Turns the names of C into those of Rust.

use std::collections::BTreeSet;

const KEYWORDS: &str = "abstract as async await become box break const continue do dyn else enum \
    extern false final fn for gen if impl in let loop macro match mod move mut override priv pub \
    ref return static struct trait true try type typeof unsafe unsized use virtual where while \
    yield";

/// The names in one namespace of Rust. Two names of C may differ only in case, so the second one
/// gets an underscore.
#[derive(Default)]
pub struct Namespace(BTreeSet<String>);

impl Namespace {
    /// Returns a namespace in which these names are taken.
    pub fn without(taken: &[&str]) -> Namespace {
        Namespace(taken.iter().map(ToString::to_string).collect())
    }

    /// Takes this name, or a similar one, and returns it as Rust must spell it.
    pub fn take(&mut self, mut name: String) -> String {
        if !name.starts_with(|first: char| first.is_ascii_alphabetic()) {
            name.insert(0, '_');
        }
        let is_impossible = |name: &str| matches!(name, "_" | "self" | "Self" | "super" | "crate");
        while is_impossible(&name) || !self.0.insert(name.clone()) {
            name.push('_');
        }
        if KEYWORDS.split(' ').any(|keyword| keyword == name) { format!("r#{name}") } else { name }
    }
}

/// Returns `Read3args` for `READ3args`, and `NfsFh3` for `nfs_fh3`.
pub fn camel_case(name: &str) -> String {
    let capitalize = |word: &str| word[..1].to_ascii_uppercase() + &word[1..];
    snake_case(name).split('_').filter(|word| !word.is_empty()).map(capitalize).collect()
}

/// Returns `file_name` for `fileName` and for `FILE_NAME`.
pub fn snake_case(name: &str) -> String {
    let (mut snake, mut is_after_lower_case) = (String::new(), false);
    for character in name.chars() {
        if is_after_lower_case && character.is_ascii_uppercase() {
            snake.push('_');
        }
        is_after_lower_case = character.is_ascii_lowercase();
        snake.push(character.to_ascii_lowercase());
    }
    Vec::from_iter(snake.split('_').filter(|word| !word.is_empty())).join("_")
}

/// Returns `MAX_NAME` for `maxName`.
pub fn upper_case(name: &str) -> String {
    snake_case(name).to_ascii_uppercase()
}

/// Drops the first word of these names if all have the same, as the procedures of a program do.
pub fn without_common_prefix<'a>(names: &[&'a str]) -> Vec<&'a str> {
    let first = names.first().and_then(|name| name.split_once('_')).map(|(prefix, _)| prefix);
    let shorten = |name: &&'a str| {
        let (prefix, rest) = name.split_once('_')?;
        (Some(prefix) == first && rest.starts_with(char::is_alphabetic)).then_some(rest)
    };
    names.iter().map(shorten).collect::<Option<_>>().unwrap_or_else(|| names.into())
}
