//! Finds the request that a line of a story describes, although few protocols have parsers.
//!
//! The requests that a subject offers and that its random runs draw serve as examples. A search
//! edits the most similar ones until one of them is displayed as the line says.
//!
//! Commas and spaces count next to unquoted text: `Put a=1,` stores the comma, and `Put a= prev` an
//! empty value.

mod edits;
mod forms;
mod line;
mod search;
mod wrappers;

pub use forms::{RequestForm, request_forms};
use model::NodeId;

use crate::any::{AnySubject, AnyValue, ValueKind};
use crate::tree::Tree;
use forms::{Example, examples};

/// Returns the request to a node that is displayed as the text. The text may leave out an end that
/// the clients derive from `fresh`, a number that no other request of the story has.
///
/// # Errors
/// There is no such request. The error lists the forms that the node accepts.
pub(super) fn compose(
    subject: &AnySubject,
    node: NodeId,
    text: &str,
    fresh: u64,
) -> Result<AnyValue, String> {
    let mut all: Vec<Example> = forms::drawn(subject, node, |_| fresh).collect();
    let mut completions = all.iter().filter(|example| begins_with_words(&example.line, text));
    let completion = completions.next().filter(|it| completions.all(|other| other.line == it.line));
    let completion = completion.map(|example| example.request.clone());
    all.extend(examples(subject, node));
    // A request that is written as its line has a parser, which knows best what is wrong.
    let has_parser = all.first().is_some_and(|it| it.request.tree() == Tree::Text(it.line.clone()));
    let unknown = || forms::describe_unknown(subject, node, text);
    if has_parser {
        let parsed = subject.read(ValueKind::Request, Tree::Text(text.to_string()));
        return parsed.or_else(|why| completion.ok_or_else(|| format!("{why}\n{}", unknown())));
    }
    let found = search::find(subject, node, &all, text).or(completion).ok_or_else(unknown)?;
    Ok(wrappers::without_hidden(subject, found))
}

/// Returns the request that is displayed exactly as the text, if it is an edit of an offered one.
pub(super) fn vary_offered(subject: &AnySubject, node: NodeId, text: &str) -> Option<AnyValue> {
    let parsed = subject.read(ValueKind::Request, Tree::Text(text.to_string())).ok();
    let offered = || Vec::from_iter(forms::offered(subject, node));
    parsed
        .filter(|it| it.to_string() == text)
        .or_else(|| search::find(subject, node, &offered(), text))
}

/// Returns whether a line begins with a text, without ending it inside a number.
pub(super) fn begins_with_words(line: &str, text: &str) -> bool {
    let is_digit = |c: char| c.is_ascii_digit();
    line.strip_prefix(text)
        .is_some_and(|rest| !(text.ends_with(is_digit) && rest.starts_with(is_digit)))
}
