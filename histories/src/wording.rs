//! Phrases that explanations share.

use crate::history::{History, Outcome};
use crate::model::Model;

/// Describes an operation: `read by client 3 (lines 4 to 7) returned 2`.
pub(crate) fn describe<M: Model>(
    model: &M,
    history: &History<M::Input, M::Output>,
    index: usize,
) -> String {
    let operation = &history.operations()[index];
    let input = model.describe_input(&operation.input);
    let client = history.clients().label(operation.process);
    let called = history.line(operation.called);
    match &operation.outcome {
        Outcome::Completed { output, at } => {
            let output = describe_output(model, &operation.input, output);
            match history.line(*at) {
                at if at == called => format!("{input} by client {client} (line {at}){output}"),
                at => format!("{input} by client {client} (lines {called} to {at}){output}"),
            }
        }
        Outcome::Failed | Outcome::Indefinite => {
            format!("{input} by client {client} (line {called}, no response)")
        }
    }
}

/// Describes an output, with a space before it. The text is empty if the model only states that the
/// operation returned.
pub(crate) fn describe_output<M: Model>(model: &M, input: &M::Input, output: &M::Output) -> String {
    match model.describe_output(input, output).as_str() {
        "returned" => String::new(),
        text => format!(" {text}"),
    }
}

/// Joins descriptions of outputs into a phrase that follows "could": `have returned 3 or 5`, `have
/// been refused`. Lists at most `max_listed` of them.
pub(crate) fn could_have(outputs: &[String], max_listed: usize) -> String {
    let more = outputs.len().saturating_sub(max_listed);
    let shown = &outputs[..outputs.len() - more];
    // "have returned 0 or 4" reads better than "have returned 0 or returned 4".
    let values: Option<Vec<&str>> =
        shown.iter().map(|output| output.strip_prefix("returned ")).collect();
    let list = match values {
        Some(values) => format!("returned {}", values.join(" or ")),
        None => {
            let participle = |output: &String| match output.strip_prefix("was ") {
                Some(passive) => format!("been {passive}"),
                None => output.clone(),
            };
            shown.iter().map(participle).collect::<Vec<_>>().join(" or ")
        }
    };
    match more {
        0 => format!("have {list}"),
        1 => format!("have {list} or 1 other output"),
        more => format!("have {list} or {more} other outputs"),
    }
}

/// Describes a number of things: `1 operation`, `2 operations`.
pub(crate) fn count(number: u64, singular: &str) -> String {
    match number {
        1 => format!("1 {singular}"),
        more => format!("{more} {singular}s"),
    }
}

/// Returns whether a word differs from a known one only in case and by one slip: a letter that is
/// missing, added or replaced, or two that are swapped.
pub(crate) fn is_misspelling(word: &str, known: &str) -> bool {
    let (word, known) = (word.as_bytes(), known.as_bytes());
    let is_same = |(a, b): &(&u8, &u8)| a.eq_ignore_ascii_case(b);
    let start = word.iter().zip(known).take_while(is_same).count();
    let (word, known) = (&word[start..], &known[start..]);
    let end = word.iter().rev().zip(known.iter().rev()).take_while(is_same).count();
    match (&word[..word.len() - end], &known[..known.len() - end]) {
        ([] | [_], [] | [_]) => true,
        ([a, b], [c, d]) => is_same(&(a, d)) && is_same(&(b, c)),
        _ => false,
    }
}
