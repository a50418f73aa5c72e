//! Finds the request that a line of a story describes, although protocols have no parsers.
//!
//! The requests that random runs draw serve as examples. An example of the same form is edited, one
//! number or string at a time, until it is displayed as the line says. Nodes are never edited, so a
//! request names only nodes that a client could name.

use model::NodeId;

use crate::any::{AnySubject, AnyValue, ValueKind};
use crate::tree::Tree;

/// How many examples of each sort are drawn. The rarest forms occur once in a few hundred requests.
const EXAMPLES: u64 = 1024;

/// How many examples of the right form are edited, the most similar first.
const ATTEMPTS: usize = 16;

/// Returns the request to a node that is displayed as the text. The text may leave out an end that
/// the clients derive from `fresh`, a number that no other request of the story has.
pub(super) fn compose(
    subject: &AnySubject,
    node: NodeId,
    text: &str,
    fresh: u64,
) -> Option<AnyValue> {
    let draw = |(seed, count)| subject.request(seed, node, count);
    let shown = |request: AnyValue| (request.to_string(), request);
    let mut examples: Vec<_> =
        (0..EXAMPLES).map(|seed| (seed, fresh)).filter_map(draw).map(shown).collect();
    let mut completions = examples.iter().filter(|(line, _)| begins_with_words(line, text));
    let completion =
        completions.next().filter(|(first, _)| completions.all(|(line, _)| line == first));
    let completion = completion.map(|(_, request)| request.clone());
    let others = (0..EXAMPLES).zip(0..).filter_map(draw).chain(subject.requests(node));
    examples.extend(others.map(shown));
    let wanted = words(text);
    let mut similar: Vec<_> = examples
        .iter()
        .filter_map(|(line, request)| Some((differences(&words(line), &wanted)?.len(), request)))
        .collect();
    similar.sort_by_key(|(differences, _)| *differences);
    let mut attempts = similar.into_iter().take(ATTEMPTS);
    attempts.find_map(|(_, example)| edit(subject, example.clone(), &wanted)).or(completion)
}

/// Returns whether a line begins with a text, without ending it inside a number.
pub(super) fn begins_with_words(line: &str, text: &str) -> bool {
    let is_digit = |c: char| c.is_ascii_digit();
    line.strip_prefix(text)
        .is_some_and(|rest| !(text.ends_with(is_digit) && rest.starts_with(is_digit)))
}

/// Splits a line into words and the single characters between them.
fn words(line: &str) -> Vec<&str> {
    let pieces = line.split_inclusive(|c: char| !c.is_alphanumeric());
    let parts = pieces.flat_map(|piece| {
        let (word, separator) =
            piece.split_at(piece.trim_end_matches(|c: char| !c.is_alphanumeric()).len());
        [word, separator]
    });
    parts.filter(|part| !part.is_empty()).collect()
}

/// Returns the positions of the words that differ, if both lines have the same form.
fn differences(line: &[&str], wanted: &[&str]) -> Option<Vec<usize>> {
    let is_word = |part: &str| part.starts_with(char::is_alphanumeric);
    let is_alike = |(a, b): (&&str, &&str)| a == b || is_word(a) && is_word(b);
    let has_same_form = line.len() == wanted.len() && line.iter().zip(wanted).all(is_alike);
    has_same_form.then(|| (0..line.len()).filter(|&at| line[at] != wanted[at]).collect())
}

/// Edits a request until it is displayed as wanted. Every edit must leave fewer differences.
fn edit(subject: &AnySubject, request: AnyValue, wanted: &[&str]) -> Option<AnyValue> {
    let line = request.to_string();
    let line = words(&line);
    let different = differences(&line, wanted)?;
    let Some(&first) = different.first() else {
        return Some(request);
    };
    let mut tree = request.tree();
    let closer = (0..leaves(&mut tree).len()).find_map(|leaf| {
        let mut tree = tree.clone();
        replace(leaves(&mut tree).swap_remove(leaf), line[first], wanted[first])?;
        let edited = subject.read(ValueKind::Request, tree).ok()?;
        let left = differences(&words(&edited.to_string()), wanted)?;
        (left.len() < different.len()).then_some(edited)
    })?;
    edit(subject, closer, wanted)
}

/// Replaces a word in a number or a string. Returns `None` if the leaf does not show that word.
fn replace(leaf: &mut Tree, old: &str, new: &str) -> Option<()> {
    let number = |word: &str| word.trim_matches(char::is_alphabetic).parse::<u64>().ok();
    let replaced = |text: &str| text.contains(old).then(|| text.replacen(old, new, 1));
    *leaf = match &*leaf {
        Tree::Number(value) if *value == number(old)?.into() => Tree::Number(number(new)?.into()),
        Tree::Signed(value) if value.unsigned_abs() == number(old)?.into() => {
            Tree::Signed(i128::from(number(new)?) * if *value < 0 { -1 } else { 1 })
        }
        Tree::Char(value) if old.parse() == Ok(*value) => Tree::Char(new.parse().ok()?),
        Tree::Text(text) => Tree::Text(replaced(text)?),
        Tree::Bytes(bytes) => Tree::Bytes(replaced(str::from_utf8(bytes).ok()?)?.into_bytes()),
        _ => return None,
    };
    Some(())
}

/// Returns the parts of a tree that have no parts themselves, except for nodes.
fn leaves(tree: &mut Tree) -> Vec<&mut Tree> {
    match tree {
        Tree::Wrapped("NodeId" | "NodeSet", _) => Vec::new(),
        Tree::Option(Some(inner)) | Tree::Wrapped(_, inner) | Tree::Variant(_, _, inner) => {
            leaves(inner)
        }
        Tree::List(parts) | Tree::Row(parts) => parts.iter_mut().flat_map(leaves).collect(),
        Tree::Fields(fields) => fields.iter_mut().flat_map(|(_, field)| leaves(field)).collect(),
        Tree::Map(entries) => {
            entries.iter_mut().flat_map(|(key, value)| [key, value]).flat_map(leaves).collect()
        }
        leaf => vec![leaf],
    }
}
