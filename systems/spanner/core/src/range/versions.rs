//! The versions of a range's keys, as its log and its tree have them.

use alloc::vec::Vec;

use bytes::Bytes;
pub use lsm::tree::Version as Entry;
use lsm::tree::{Bounds, Memtable, Position};
use serde::{Deserialize, Serialize};
use spanner_keys::{Span, Timestamp};

use super::{Change, Mark};
use crate::spans::Keys;

/// A version in a message or a record.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Version {
    pub key: Bytes,
    pub at: Timestamp,
    pub value: Option<Bytes>,
}

impl Version {
    pub fn of(entry: Entry<'_>) -> Version {
        let value = entry.value().map(|value| entry.share(value));
        Version { key: entry.share(entry.key()), at: time_of(&entry), value }
    }

    pub fn weight(&self) -> usize {
        size_of::<Timestamp>() + self.key.len() + self.value.as_ref().map_or(0, Bytes::len)
    }
}

/// Adds the changes of a commit. A version of the same key and time is replaced.
pub fn write(memtable: &mut Memtable, changes: &[Change], at: Timestamp) {
    memtable.add(changes.iter().map(|it| (position(&it.key, at), it.value.as_deref())));
}

pub fn import(memtable: &mut Memtable, versions: &[Version]) {
    memtable.add(versions.iter().map(|it| (position(&it.key, it.at), it.value.as_deref())));
}

/// Returns all versions after a time.
pub fn after(memtable: &Memtable, time: Timestamp) -> Vec<Version> {
    let all = memtable.versions(Position::FIRST);
    all.filter(|entry| time_of(entry) > time).map(Version::of).collect()
}

#[inline]
pub fn time_of(entry: &Entry<'_>) -> Timestamp {
    Timestamp(entry.revision().cast_unsigned())
}

#[inline]
pub fn revision_of(at: Timestamp) -> i64 {
    i64::try_from(at.0).unwrap_or(i64::MAX)
}

#[inline]
pub fn position(name: &[u8], at: Timestamp) -> Position<'_> {
    Position { name, revision: revision_of(at) }
}

pub fn bounds_of(span: &Span) -> Bounds {
    Bounds::new(span.start.clone(), span.end.clone())
}

/// Returns whether a clear up to a time has deleted a version.
#[inline]
pub fn is_cleared(entry: &Entry<'_>, clears: &[Mark], at: Timestamp) -> bool {
    clears.iter().any(|it| time_of(entry) < it.at && it.at <= at && it.span.contains(entry.key()))
}
