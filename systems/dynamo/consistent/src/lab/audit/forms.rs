//! The forms of commands that the specification has: those that the simulated clients draw.

use bytes::Bytes;

use crate::lab::commands::{FIELD_WRITES, FIELDS, FILLER, MIXTURE, READS, REFUSED, WRITES};
use crate::lab::engine;
use crate::lab::mixed::{FOLLOWED_FIELDS, FORMS, SWEEPING_FORMS};
use crate::{Action, Batch};

/// The forms that clients send without a table. D is the number of a database.
const OTHERS: &[&str] = &[
    "select D",
    "swapdb D D",
    "flushdb",
    "ping",
    "echo V",
    "publish V V",
    "set S V nx",
    "del K",
    "lrange L V -1",
    "rpush L V V V",
];

const TABLES: &[&[&str]] = &[
    OTHERS,
    READS,
    WRITES,
    FORMS,
    SWEEPING_FORMS,
    FIELD_WRITES,
    FIELDS,
    FOLLOWED_FIELDS,
    MIXTURE,
    FILLER,
];

/// Returns whether the specification has all commands of a batch, also those in its scripts.
pub fn is_specified(batch: &Batch) -> bool {
    batch.actions.iter().all(|action| match action {
        Action::Command(words) => is_known(words),
        Action::Script(words, _) => engine::calls(words).into_iter().flatten().all(is_known),
        Action::Version(_) => true,
    })
}

fn is_known(words: &[Bytes]) -> bool {
    TABLES.iter().chain(REFUSED).copied().flatten().any(|form| has_form(words, form))
}

fn has_form(words: &[Bytes], form: &str) -> bool {
    let fits = |(part, word): (&str, &Bytes)| match part {
        "D" => dynamo_types::commands::database(word).is_ok(),
        "S" | "L" | "K" | "V" | "W" | "T" => true,
        _ => word == part,
    };
    form.split(' ').zip(words).all(fits) && form.split(' ').count() == words.len()
}
