//! The events of the revisions that have changed some key more than once.
//!
//! The store has one version of a key for each revision, which is all that a read sees. A watcher
//! also gets the versions that the same transaction has replaced. Such transactions are rare, so
//! each keeps a copy of all its events here. Checksums do not cover that copy.
//!
//! A part of the state carries each event as a change of revision -1, with the event in postcard's
//! format in place of the key.

use alloc::vec::Vec;

use storage::tree::{NewEntry, Numbers, Position, Tree};

use super::change_list::ChangeList;
use super::reply::KeyValue;

/// The maximum size of a block in bytes.
const BLOCK_SIZE: usize = 4096;

/// The revision that marks a change in a part as an event.
const EVENT_MARK: i64 = -1;

/// The events by revision and index. A clone takes constant time.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Rewrites {
    events: Tree<BLOCK_SIZE>,
    /// The revision of the last event, or 0.
    last_revision: i64,
    /// The number of events of that revision.
    last_count: i64,
}

impl Rewrites {
    /// Returns the approximate memory use in bytes.
    pub fn size(&self) -> u64 {
        self.events.size()
    }

    /// Returns whether there are no events.
    pub fn is_empty(&self) -> bool {
        self.last_count == 0
    }

    /// Returns whether the last event has this revision.
    pub fn ends_at(&self, revision: i64) -> bool {
        self.last_revision == revision
    }

    /// Appends an event.
    pub fn push(&mut self, event: &KeyValue) {
        if !self.ends_at(event.mod_revision) {
            self.last_revision = event.mod_revision;
            self.last_count = 0;
        }
        let name = Numbers::from([self.last_revision, self.last_count]);
        let value = &encode(&(self.last_count, event));
        self.events.insert(NewEntry { value, ..NewEntry::bound(position(&name)) });
        self.last_count += 1;
    }

    /// Appends the events of a part. Only a faulty node sends a malformed one, which is ignored.
    pub fn extend(&mut self, list: &ChangeList) {
        for (_, _, bytes) in list.iter() {
            if let Ok(event) = postcard::from_bytes(bytes) {
                self.push(&event);
            }
        }
    }

    /// Returns the events from a revision and an index on, each with its index.
    pub fn starting_at(&self, revision: i64, index: i64) -> impl Iterator<Item = (i64, KeyValue)> {
        let entries = self.events.from(position(&Numbers::from([revision, index])));
        entries.map(|entry| postcard::from_bytes(entry.value).expect("`push` has encoded it."))
    }

    /// Removes the events before a revision.
    pub fn remove_before(&mut self, revision: i64) {
        if self.last_revision < revision {
            *self = Rewrites::default();
        } else {
            self.events.remove_before(position(&Numbers::from([revision, 0])));
        }
    }
}

/// Appends an event to the list of a part.
pub fn add_to_list(list: &mut ChangeList, index: i64, event: &KeyValue) {
    list.push(EVENT_MARK, index, &encode(event));
}

/// Returns whether the list of a part has events instead of changes.
pub fn are_in_list(list: &ChangeList) -> bool {
    list.iter().next().is_some_and(|(revision, _, _)| revision == EVENT_MARK)
}

fn encode(value: &impl serde::Serialize) -> Vec<u8> {
    postcard::to_vec(value).expect("Every sequence has a known length.")
}

fn position(name: &Numbers) -> Position<'_> {
    Position { name, revision: 0 }
}
