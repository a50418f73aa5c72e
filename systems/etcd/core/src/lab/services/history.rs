//! All changes of a run, without compaction. The checks compute their expectations from them.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use bytes::Bytes;

use super::interface::Tenure;
use crate::etcd::KeyValue;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct History {
    changes: Vec<KeyValue>,
    by_key: BTreeMap<Bytes, Vec<KeyValue>>,
}

impl History {
    /// Returns the highest revision that any node has had.
    pub fn revision(&self) -> i64 {
        self.changes.last().map_or(1, |kv| kv.mod_revision)
    }

    /// Adds the next change. None is missed, because clients compact only known revisions.
    pub fn push(&mut self, kv: &KeyValue) {
        self.changes.push(kv.clone());
        self.by_key.entry(kv.key.clone()).or_default().push(kv.clone());
    }

    pub fn changes(&self, revisions: RangeInclusive<i64>) -> impl Iterator<Item = &KeyValue> {
        let first = self.changes.partition_point(|kv| kv.mod_revision < *revisions.start());
        self.changes[first..].iter().take_while(move |kv| kv.mod_revision <= *revisions.end())
    }

    /// Returns the pair that a key had at a revision.
    pub fn get(&self, key: &Bytes, revision: i64) -> Option<&KeyValue> {
        let last = self.by_key.get(key)?.iter().rfind(|kv| kv.mod_revision <= revision);
        last.filter(|kv| kv.version > 0)
    }

    /// Returns whether a candidate's key still exists.
    pub fn lasts(&self, tenure: &Tenure) -> bool {
        self.get(&tenure.key, i64::MAX).is_some_and(|kv| kv.create_revision == tenure.token)
    }

    /// Returns the oldest key of a lock at a revision.
    pub fn holder(&self, name: &str, revision: i64) -> Option<&KeyValue> {
        let prefix = format!("{name}/");
        let keys = self.by_key.keys().filter(|key| key.starts_with(prefix.as_bytes()));
        keys.filter_map(|key| self.get(key, revision)).min_by_key(|kv| kv.create_revision)
    }
}
