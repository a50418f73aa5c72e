//! Which commands of a transaction share a request, and which of a pipeline run at the same time.

use alloc::collections::BTreeSet;

use bytes::Bytes;
use dynamo_types::commands::Command;

/// The keys of consecutive commands that run at the same time.
#[derive(Default)]
pub struct Overlap(BTreeSet<Bytes>);

impl Overlap {
    /// Adds a command unless it blocks, or has several keys, or that of another one. Returns
    /// whether it has.
    pub fn admit(&mut self, command: &Command, words: &[Bytes]) -> bool {
        command.timeout.is_none()
            && command.only_key(words).is_some_and(|key| self.0.insert(key.clone()))
    }
}

/// Returns the key on which a transaction is atomic, given the [`Command::only_key`] of each of
/// its commands.
pub fn common_key<'a>(mut keys: impl Iterator<Item = Option<&'a Bytes>>) -> Option<&'a Bytes> {
    let first = keys.next()??;
    keys.all(|key| key == Some(first)).then_some(first)
}
