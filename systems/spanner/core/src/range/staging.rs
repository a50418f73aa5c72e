//! The writes of large commits, which wait in trees of their own and so can move to files.
//!
//! No read sees such a tree, and an abort drops it. A command never reads a file, so after the
//! decision the leader reads the tree, and logs its writes again with their timestamp; see
//! `leader/unstaging.rs`.
//!
//! A replica stages what a commit has beyond 1/16 of `--data-memory-bytes`, or beyond 1/64 while
//! its pieces cannot be packed. It does so under locks on spans. A node applies four pieces at a
//! time. If no replica can read the staged writes of a commit, their rows stay locked, and only a
//! backup helps.
//!
//! A takeover and `backup --data` apply the decided writes from file to file, or in memory if the
//! disk is full. They keep only the distinct integers of the rows of the last moments, to advance
//! the sequences.

use alloc::vec::Vec;
use core::ops::ControlFlow;

use bytes::Bytes;
use files::Files;
use lsm::table::Cache;
use lsm::tree::{Bounds, FileId, Pins, Position, Reader, Stream, Tree, Unreadable};
use spanner_keys::{Span, Timestamp};

use super::versions::{Entry, Version, bounds_of, position};
use super::{Change, Changes, Range, Writes};
use crate::names::CommitId;

/// The time of all staged versions. It is after the horizon 0, with which their flushes keep all.
const STAGED_AT: Timestamp = Timestamp(1);

/// The staged writes of one commit. Replicas agree on those from `start` on.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Staged {
    pub tree: Tree,
    /// The writes before this key are applied. The tree may still have some of them.
    pub start: Bytes,
}

/// The next staged writes of a commit.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Slice {
    pub changes: Vec<Change>,
    /// The first key after them, unless they are the last ones.
    pub rest: Option<Bytes>,
}

impl Staged {
    /// Returns the next writes of about `limit` bytes.
    pub fn read(&self, limit: usize, files: &impl Files) -> Result<Slice, Unreadable> {
        let mut slice = Slice::default();
        Stream::new(&self.tree, self.first()).run(files, slice.gather(limit))?;
        Ok(slice)
    }

    /// Returns the next writes of about `limit` bytes, unless that needs a file.
    pub fn read_from_memory(&self, limit: usize) -> Option<Slice> {
        let mut slice = Slice::default();
        let no_cache = Cache::default();
        let no_pins = Pins::new();
        let mut reader = Reader::new(&no_cache, &no_pins);
        self.tree.visit_versions(self.first(), None, &mut reader, slice.gather(limit)).ok()?;
        Some(slice)
    }

    /// Returns the writes within a span.
    pub(super) fn restricted(&self, span: &Span) -> Staged {
        Staged { tree: self.tree.restricted(&bounds_of(span)), start: self.start.clone() }
    }

    /// Returns its files, with the one that a flush is writing.
    fn file_ids(&self) -> impl Iterator<Item = FileId> {
        let sealed = self.tree.sealed().map(|(_, id, _)| id);
        self.tree.files().iter().map(|file| file.id()).chain(sealed)
    }

    fn first(&self) -> Position<'_> {
        position(&self.start, STAGED_AT)
    }

    /// Skips some applied writes. They leave its size too, or the range would count them twice.
    fn advance(&mut self, rest: &Bytes) {
        self.start = rest.clone();
        self.tree.memtable_mut().remove_before(position(rest, STAGED_AT));
        self.tree.cut_files(&[Bounds::new(rest.clone(), None)]);
    }
}

impl Slice {
    fn gather(&mut self, limit: usize) -> impl FnMut(Entry<'_>) -> ControlFlow<()> {
        let mut room = limit.max(1);
        move |entry| {
            let Version { key, value, .. } = Version::of(entry);
            if room == 0 {
                // A part of a block would keep the whole block in memory.
                self.rest = Some(Bytes::copy_from_slice(&key));
                return ControlFlow::Break(());
            }
            let change = Change { key, value, is_insert: false };
            room = room.saturating_sub(change.weight());
            self.changes.push(change);
            ControlFlow::Continue(())
        }
    }
}

impl Range {
    /// Returns whether some staged writes of a commit are in files.
    pub(crate) fn has_staged_files(&self, commit: CommitId) -> bool {
        self.staged.get(&commit).is_some_and(|staged| !staged.tree.files().is_empty())
    }

    /// Adds changes to a prepared transaction. They may arrive twice.
    pub(super) fn stage(&mut self, commit: CommitId, changes: &Changes) {
        let staged = self.staged.entry(commit).or_default();
        changes.write(staged.tree.memtable_mut(), STAGED_AT);
    }

    /// Applies the next staged writes of a commit.
    pub(super) fn unstage(
        &mut self,
        (commit, at): (CommitId, Timestamp),
        writes: &Writes,
        rest: Option<&Bytes>,
    ) {
        self.close(at);
        let Some(staged) = self.staged.get_mut(&commit) else { return };
        match rest {
            Some(rest) => {
                let mut files = Vec::from_iter(staged.file_ids());
                staged.advance(rest);
                files.retain(|file| staged.file_ids().all(|kept| kept != *file));
                self.dropped_files.append(&mut files);
            }
            None => self.drop_staged(commit),
        }
        self.head.outcomes.record(commit, Some(at));
        self.write(writes, at);
    }

    pub(super) fn drop_staged(&mut self, commit: CommitId) {
        if let Some(staged) = self.staged.remove(&commit) {
            self.dropped_files.extend(staged.file_ids());
        }
    }
}
