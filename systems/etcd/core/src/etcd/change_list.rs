//! The changes in a part of the state.
//!
//! On disk and in messages, they are a list of revisions, indices and keys. In memory, all keys
//! share one buffer, so a restart needs no allocation for each.

use alloc::borrow::Cow;
use alloc::vec::Vec;
use core::ops::Range;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// Changes of keys, each with its revision and its index within that revision.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct ChangeList {
    changes: Vec<(i64, i64, Range<usize>)>,
    keys: Vec<u8>,
}

/// A change that borrows its key.
#[derive(Serialize, Deserialize)]
struct Item<'a>(i64, i64, #[serde(borrow, with = "serde_bytes")] Cow<'a, [u8]>);

impl ChangeList {
    pub fn push(&mut self, revision: i64, index: i64, key: &[u8]) {
        let start = self.keys.len();
        self.keys.extend_from_slice(key);
        self.changes.push((revision, index, start..self.keys.len()));
    }

    pub fn iter(&self) -> impl ExactSizeIterator<Item = (i64, i64, &[u8])> + Clone {
        let changes = self.changes.iter().cloned();
        changes.map(|(revision, index, key)| (revision, index, &self.keys[key]))
    }
}

impl Serialize for ChangeList {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let items = self.iter().map(|(revision, index, key)| Item(revision, index, key.into()));
        serializer.collect_seq(items)
    }
}

impl<'de> Deserialize<'de> for ChangeList {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut list = ChangeList::default();
        for Item(revision, index, key) in Vec::deserialize(deserializer)? {
            list.push(revision, index, &key);
        }
        Ok(list)
    }
}
