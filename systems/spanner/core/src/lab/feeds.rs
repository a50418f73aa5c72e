//! The reads of a feed: they return every value that was written within a span of time.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use serde::{Deserialize, Serialize};
use spanner_keys::{Page, Timestamp, feed};

use super::history::{History, Versions};
use super::script::{Id, Key, Outcome, decode};

/// The result of a read of a feed.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Feed {
    keys: Range<Key>,
    /// The timestamps of the commits that it must show.
    times: Range<u64>,
    values: BTreeSet<Value>,
    /// The keys with too many values, each with the first time that is left out.
    cuts: BTreeMap<Key, u64>,
    /// Whether it also claims that no commit has removed one of its keys.
    denies_removals: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
struct Value {
    key: Key,
    at: u64,
    writer: Id,
}

impl Feed {
    /// Returns an empty read of the commits after `since` and up to `at`.
    pub(super) fn new(keys: Range<Key>, since: Timestamp, at: Timestamp) -> Feed {
        let times = since.0 + 1..at.0.max(since.0) + 1;
        Feed { keys, times, values: BTreeSet::new(), cuts: BTreeMap::new(), denies_removals: false }
    }

    /// Returns the claim that no commit has written a key after `since` and up to `at`.
    pub(super) fn unchanged(key: Key, since: Timestamp, at: Timestamp) -> Feed {
        Feed { denies_removals: true, ..Feed::new(key..key + 1, since, at) }
    }

    pub(super) fn add(&mut self, page: &Page) -> Result<(), String> {
        for (key, row) in &page.rows {
            let malformed = || format!("a feed returns {row:?} for {key:?}");
            let key = decode(key).ok_or_else(malformed)?;
            let (Timestamp(at), value) = feed::decode(row).ok_or_else(malformed)?;
            let is_new = if value.is_empty() {
                let has_value = self.values.iter().any(|it| it.key == key);
                has_value && self.cuts.insert(key, at).is_none()
            } else {
                self.values.insert(Value { key, at, writer: decode(&value).ok_or_else(malformed)? })
            };
            if !is_new || !self.keys.contains(&key) || !self.times.contains(&at) {
                return Err(malformed());
            }
        }
        Ok(())
    }

    fn expected(&self, versions: &Versions) -> BTreeSet<Value> {
        let mut values = BTreeSet::new();
        for (&key, versions) in versions.range(self.keys.clone()) {
            let end = self.cuts.get(&key).copied().unwrap_or(self.times.end);
            for (&at, &(writer, value)) in versions.range(self.times.start..end) {
                if value.is_some() || self.denies_removals {
                    values.insert(Value { key, at, writer });
                }
            }
        }
        values
    }
}

/// Checks all reads of feeds. A commit with an unknown outcome may be in them at any time.
pub(super) fn check(history: &History, versions: &Versions) -> Result<(), String> {
    let is_known = |value: &&Value| {
        history.transactions.get(&value.writer).is_none_or(|it| it.outcome != Outcome::Unknown)
    };
    for (id, feed) in &history.feeds {
        let expected = feed.expected(versions);
        if let Some(value) = expected.symmetric_difference(&feed.values).find(is_known) {
            let verb = if expected.contains(value) { "lacks" } else { "invents" };
            let Value { key, at, writer } = value;
            return Err(format!("The feed of #{id} {verb} #{writer} in key {key} at {at}."));
        }
    }
    Ok(())
}
