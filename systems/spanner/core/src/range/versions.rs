//! The versions of a range's keys, as its log and its tree have them.

use alloc::vec::Vec;
use core::iter;
use core::ops::ControlFlow;

use bytes::Bytes;
use files::Files;
pub use lsm::tree::Version as Entry;
use lsm::tree::{Bounds, Memtable, Position, Retention, Stream, Tree, Unreadable};
use serde::{Deserialize, Serialize};
use spanner_keys::{Span, Timestamp};

use super::Mark;
use crate::spans::Keys;

/// A version in a message or a record.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Version {
    pub key: Bytes,
    pub at: Timestamp,
    pub value: Option<Bytes>,
}

/// Consecutive versions of a limited size.
pub struct Portion {
    room: usize,
    pub versions: Vec<Version>,
    /// The first version that has no room.
    pub next: Option<(Bytes, Timestamp)>,
}

/// The time with which a position is before all versions of its key.
pub const LATEST: Timestamp = Timestamp(u64::MAX);

impl Version {
    pub fn of(entry: Entry<'_>) -> Version {
        let value = entry.value().map(|value| entry.share(value));
        Version { key: entry.share(entry.key()), at: time_of(&entry), value }
    }

    pub fn weight(&self) -> usize {
        size_of::<Timestamp>() + self.key.len() + self.value.as_ref().map_or(0, Bytes::len)
    }
}

impl Portion {
    /// Returns a memtable's versions of about `limit` bytes from a position on.
    pub fn of_memtable(memtable: &Memtable, from: Position<'_>, limit: usize) -> Portion {
        let mut portion = Portion::new(limit);
        _ = memtable.versions(from).try_for_each(|entry| portion.add(entry));
        portion
    }

    /// Returns the versions of all layers of about `limit` bytes from a position on.
    pub fn of_tree(
        tree: &Tree,
        from: Position<'_>,
        limit: usize,
        files: &impl Files,
    ) -> Result<Portion, Unreadable> {
        let mut portion = Portion::new(limit);
        Stream::new(tree, from).run(files, |entry| portion.add(entry))?;
        Ok(portion)
    }

    fn new(limit: usize) -> Portion {
        Portion { room: limit.max(1), versions: Vec::new(), next: None }
    }

    fn add(&mut self, entry: Entry<'_>) -> ControlFlow<()> {
        let version = Version::of(entry);
        if self.room == 0 {
            self.next = Some((version.key, version.at));
            return ControlFlow::Break(());
        }
        self.room = self.room.saturating_sub(version.weight());
        self.versions.push(version);
        ControlFlow::Continue(())
    }
}

/// Returns the rule of a flush that drops no version.
pub fn keep_all() -> Retention {
    Retention::new(0, iter::empty())
}

pub fn import(memtable: &mut Memtable, versions: &[Version]) {
    memtable.add(versions.iter().map(|it| (position(&it.key, it.at), it.value.as_deref())));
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
