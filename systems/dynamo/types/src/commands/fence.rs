//! The internal command that stores the fence of an abandoned write.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use bytes::Bytes;

use super::arguments::syntax_error;
use super::command::{Access, Command};
use crate::entry::{Field, Kind};
use crate::markers::{subject_of_field, subject_of_word};
use crate::reply::Reply;

pub(super) const NAME: &str = "fence write";

/// The most arguments that a fence remembers, so that it has about 8 KiB at most.
const MAX_ARGUMENTS: usize = 1_024;

pub(super) const INTERNAL: &[Command] = &[Command::key(NAME, 4, Access::Write, |edit, it| {
    let tag = it[0][..].try_into().map_err(|_| syntax_error())?;
    edit.fence(u64::from_be_bytes(tag), it[1].clone());
    Ok(Reply::ok())
})];

/// Returns the command that forbids the write with a tag to be executed. Given the commands of that
/// write, it also lets later writes void its versions.
pub fn fence(key: &Bytes, tag: u64, commands: Option<&[Vec<Bytes>]>) -> Vec<Bytes> {
    let mut subjects = BTreeSet::new();
    if let Some(commands) = commands {
        let arguments = commands.iter().flat_map(|words| words.iter().skip(2));
        subjects.extend(arguments.take(MAX_ARGUMENTS).map(|word| subject_of_word(word)));
        let unnamed = [Kind::String, Kind::Expiry].map(Field::first);
        subjects.extend(unnamed.iter().filter_map(subject_of_field));
    }
    let tag = Bytes::copy_from_slice(&tag.to_be_bytes());
    Vec::from([NAME.into(), key.clone(), tag, subjects.into_iter().flatten().collect()])
}
