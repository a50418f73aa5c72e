//! The internal commands that carry a script to the coordinator of its key.
//!
//! Nobody knows the commands of a script before it has run. So every function that judges a request
//! by its commands assumes the worst of these: that they act on the absence of data, renew an
//! expiry, increment, reset several fields, and give the key any type.

use alloc::vec::Vec;

use bytes::Bytes;

use super::arguments::{Outcome, unknown_command};
use super::command::{Access, Command};
use crate::edit::Edit;

const WRITING: &str = "run script";
const READING: &str = "run reading script";

pub(super) const INTERNAL: &[Command] = &[
    Command::key(WRITING, -2, Access::Write, lacks_engine),
    Command::key(READING, -2, Access::Read, lacks_engine),
];

/// Returns the command that runs a script on a key. Only the engine reads its further words.
pub fn script(key: &Bytes, may_write: bool, words: impl IntoIterator<Item = Bytes>) -> Vec<Bytes> {
    let name = if may_write { WRITING } else { READING };
    [name.into(), key.clone()].into_iter().chain(words).collect()
}

/// Returns whether a command runs a script.
pub fn is_script(words: &[Bytes]) -> bool {
    matches!(words, [name, _, ..] if name == WRITING || name == READING)
}

/// Returns whether a command runs a script that may change its key.
pub fn is_writing_script(words: &[Bytes]) -> bool {
    matches!(words, [name, _, ..] if name == WRITING)
}

/// Replies for a node without an engine.
fn lacks_engine(_: &mut Edit, _: &[Bytes]) -> Outcome {
    Err(unknown_command())
}
