//! Hadoop's patterns of paths.

use std::io;

use glob::Pattern;

use crate::storage::{Entry, Location, Storage};

/// The maximum number of paths that the braces of one pattern stand for.
const MAX_ALTERNATIVES: usize = 10_000;

/// Whether a wildcard leads into hidden directories, such as the staging folder of another job.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Hidden {
    Avoided,
    Entered,
}

/// Returns the paths that exist and match a pattern, sorted.
pub fn expand(pattern: &str, hidden: Hidden, storage: &Storage) -> io::Result<Vec<Location>> {
    let mut found = Vec::new();
    for alternative in expand_braces(pattern).map_err(io::Error::other)? {
        let alternative = Location::parse(&alternative).map_err(io::Error::other)?;
        found.extend(matches(&alternative, hidden, storage)?);
    }
    found.sort();
    found.dedup();
    Ok(found)
}

/// Returns whether jobs skip a file with this name.
pub fn is_hidden(name: &str) -> bool {
    name.starts_with(['_', '.']) && name != ".."
}

/// Returns the paths that exist and match a pattern with `*`, `?` and `[...]`.
fn matches(pattern: &Location, hidden: Hidden, storage: &Storage) -> io::Result<Vec<Location>> {
    if storage.entry(pattern)?.is_some() {
        return Ok(vec![pattern.clone()]);
    }
    if !pattern.path.contains(['*', '?', '[']) {
        return Ok(Vec::new());
    }
    let name = Pattern::new(&pattern.name().replace("[^", "[!"));
    let name = name.map_err(|error| pattern.explain(io::Error::other(error.msg)))?;
    let mut found = Vec::new();
    for parent in matches(&pattern.parent(), hidden, storage)? {
        let is_wanted =
            hidden == Hidden::Entered || parent == pattern.parent() || !is_hidden(parent.name());
        if is_wanted && storage.entry(&parent)? == Some(Entry::Folder) {
            let names = storage.list(&parent)?.into_iter().filter(|it| name.matches(it));
            found.extend(names.map(|it| parent.join(it)));
        }
    }
    Ok(found)
}

/// Splits at the commas that are not within braces.
pub fn split_at_commas(text: &str) -> impl Iterator<Item = &str> {
    let mut depth = 0_usize;
    text.split(move |letter| {
        depth = (depth + usize::from(letter == '{')).saturating_sub(usize::from(letter == '}'));
        letter == ',' && depth == 0
    })
}

/// Returns the patterns that one with `{a,b}` stands for.
pub fn expand_braces(pattern: &str) -> Result<Vec<String>, String> {
    let mut open = vec![pattern.to_string()];
    let mut done = Vec::new();
    let mut count = 0;
    while let Some(text) = open.pop() {
        let innermost = text.find('}').and_then(|end| Some((text[..end].rfind('{')?, end)));
        let Some((start, end)) = innermost else {
            done.push(text);
            continue;
        };
        for choice in text[start + 1..end].split(',') {
            count += 1;
            if count > MAX_ALTERNATIVES {
                return Err(format!("a pattern has at most {MAX_ALTERNATIVES} alternatives"));
            }
            open.push([&text[..start], choice, &text[end + 1..]].concat());
        }
    }
    Ok(done)
}
