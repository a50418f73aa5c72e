//! The scans of changes: they return each write between two times exactly once.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use serde::{Deserialize, Serialize};
use spanner_keys::changes::{Change, Cursor, Edit};
use spanner_keys::{Page, Read, Timestamp};

use super::history::{History, Versions};
use super::script::{Id, Key, Outcome, decode, encode, span};
use crate::spans::Keys;

/// A scan of changes, and what it has returned.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Follower {
    keys: Range<Key>,
    /// The timestamps of the commits that it must show.
    times: Range<u64>,
    cursor: Option<Cursor>,
    changes: Vec<Change>,
}

/// For a key and a time, the writer of the new value, or `None` for a removal.
type Writes = BTreeMap<(Key, u64), Option<Id>>;

impl Follower {
    /// Begins a scan of the commits after `since` and up to `at`.
    pub(super) fn new(keys: Range<Key>, since: Timestamp, at: Timestamp) -> Follower {
        let cursor = Some(Cursor::new(span(&keys), since));
        Follower { keys, times: since.0 + 1..at.0.max(since.0) + 1, cursor, changes: Vec::new() }
    }

    /// Returns its next read, unless it has ended.
    pub(super) fn read(&self) -> Option<Read> {
        self.cursor.as_ref().map(Cursor::read)
    }

    pub(super) fn add(&mut self, page: &Page) -> Result<(), String> {
        let cursor = self.cursor.take().expect("Only a read has a page.");
        self.cursor = cursor.advance(page.clone(), &mut self.changes)?;
        Ok(())
    }

    /// Returns the effect of its changes. A version outranks a clear of the same time.
    fn writes(&self) -> Result<Writes, String> {
        let mut writes = Writes::new();
        let mut cleared = BTreeSet::new();
        for change @ Change { at: Timestamp(at), edit } in &self.changes {
            let invalid = || format!("repeats or invents {change:?}");
            let mut add = |key: &[u8], writer| {
                let key = decode(key).filter(|key| self.keys.contains(key));
                key.is_some_and(|key| writes.insert((key, *at), writer).is_none())
            };
            let is_new = match edit {
                Edit::Put(key, value) => add(key, Some(decode(value).ok_or_else(invalid)?)),
                Edit::Delete(key) => add(key, None),
                Edit::Clear(keys) => {
                    let mut inside = self.keys.clone().filter(|key| keys.contains(&encode(*key)));
                    span(&self.keys).covers(keys) && inside.all(|key| cleared.insert((key, *at)))
                }
            };
            if !is_new || !self.times.contains(at) {
                return Err(invalid());
            }
        }
        for place in cleared {
            writes.entry(place).or_insert(None);
        }
        Ok(writes)
    }

    /// Compares it with the known commits. One with an unknown outcome may be in it at any time.
    fn check(&self, history: &History, versions: &Versions) -> Result<(), String> {
        let mut writes = self.writes()?;
        for (&key, versions) in versions.range(self.keys.clone()) {
            for (&at, &(writer, value)) in versions.range(self.times.clone()) {
                if writes.remove(&(key, at)) != Some(value) {
                    return Err(format!("lacks #{writer} in key {key} at {at}"));
                }
            }
        }
        for ((key, at), value) in writes {
            let mut unknown =
                history.transactions.iter().filter(|it| it.1.outcome == Outcome::Unknown);
            if !unknown.any(|(id, it)| it.script.writes(*id).get(&key) == Some(&value)) {
                return Err(format!("invents a write of key {key} at {at}"));
            }
        }
        Ok(())
    }
}

/// Checks all scans of changes.
pub(super) fn check(history: &History, versions: &Versions) -> Result<(), String> {
    history.followers.iter().try_for_each(|(id, follower)| {
        follower
            .check(history, versions)
            .map_err(|why| format!("The scan of changes of #{id} {why}."))
    })
}
