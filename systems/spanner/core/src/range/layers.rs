//! Each replica drops old versions by itself, and moves the others to files.
//!
//! The log raises only the horizon. So replicas differ in their garbage, and in the clears up to
//! the horizon, each of which stays until its versions are gone. No command depends on either.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::iter;

use lsm::engine::{OwnedPosition, Verification};
use lsm::tree::{Bounds, File, FileId, Flushed, Retention, Tree};
use serde::{Deserialize, Serialize};
use spanner_keys::Span;

use super::versions::{bounds_of, revision_of};
use super::{Head, Mark, Range};
use crate::names::CommitId;
use crate::spans::Keys;

/// One of the trees of a replica. The variants are in the order of its parts.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default, Serialize, Deserialize,
)]
pub enum TreeId {
    #[default]
    Versions,
    Staged(CommitId),
}

impl Range {
    /// Returns its trees, in ascending order.
    pub(crate) fn trees(&self) -> impl Iterator<Item = (TreeId, &Tree)> {
        let staged = self.staged.iter().map(|(commit, it)| (TreeId::Staged(*commit), &it.tree));
        iter::once((TreeId::Versions, &self.versions)).chain(staged)
    }

    /// Returns one of its trees.
    pub(crate) fn tree(&self, id: TreeId) -> &Tree {
        match id {
            TreeId::Versions => &self.versions,
            TreeId::Staged(commit) => &self.staged[&commit].tree,
        }
    }

    /// Returns the versions that reads may still need.
    pub(crate) fn retention(&self) -> Retention {
        let clears = self.head.clears.iter().map(|it| (bounds_of(&it.span), revision_of(it.at)));
        Retention::new(revision_of(self.head.horizon), clears)
    }

    /// Returns the verification of about `limit` bytes of its versions.
    pub(crate) fn check(&self, from: Option<OwnedPosition>, limit: u64) -> Box<Verification> {
        Box::new(Verification::new(self.versions.clone(), self.retention(), from, limit))
    }

    /// Lets a sweep over the memtable begin.
    pub(crate) fn begin_sweep(&mut self) {
        self.head.sweep = Some(self.head.span.start.clone());
    }

    /// Continues the sweep for about this many versions.
    pub(crate) fn sweep(&mut self, limit: usize) {
        let Some(from) = self.head.sweep.take() else { return };
        self.head.sweep = self.versions.collect(&from, &self.retention(), limit);
        if self.head.sweep.is_none() && self.versions.is_only_memtable() {
            let horizon = self.head.horizon;
            self.head.clears.retain(|clear| clear.at > horizon);
        }
    }

    /// Returns whether its files may have so much garbage that they should be merged.
    pub(crate) fn is_worth_merging(&self) -> bool {
        let has_cleared = self.head.clears.iter().any(|clear| clear.at <= self.head.horizon);
        !self.versions.is_only_memtable() && (has_cleared || self.versions.is_worth_merging())
    }

    /// Seals the memtable of a tree for the flush to this file.
    pub(crate) fn seal(&mut self, tree: TreeId, id: FileId) {
        let keys = bounds_of(&self.head.span);
        if let Some(tree) = self.tree_mut(tree) {
            tree.seal(id, keys);
        }
    }

    /// Takes the result of a flush that has dropped all versions of some clears.
    pub(crate) fn finish_flush(&mut self, flushed: &Flushed, purged: &[(Bounds, i64)]) {
        for staged in self.staged.values_mut() {
            staged.tree.finish_flush(flushed);
        }
        let Some(flushed_keys) = self.versions.finish_flush(flushed) else { return };
        let covers = |keys: &Bounds, clear: &Mark| {
            Span { start: keys.start.clone(), end: keys.end.clone() }.covers(&clear.span)
        };
        // A merge since the seal may have brought a clear back, together with its versions.
        self.head.clears.retain(|clear| {
            let is_purged = |(keys, at): &_| *at == revision_of(clear.at) && covers(keys, clear);
            !(covers(&flushed_keys, clear) && purged.iter().any(is_purged))
        });
        if self.versions.is_only_memtable() {
            // The removals in the memtable hide nothing any more.
            self.begin_sweep();
        }
    }

    /// Returns its files.
    pub(crate) fn files(&self) -> impl Iterator<Item = &File> {
        self.trees().flat_map(|(_, tree)| tree.files())
    }

    pub(crate) fn file_ids(&self) -> impl Iterator<Item = FileId> {
        self.files().map(File::id)
    }

    pub(super) fn tree_mut(&mut self, id: TreeId) -> Option<&mut Tree> {
        match id {
            TreeId::Versions => Some(&mut self.versions),
            TreeId::Staged(commit) => self.staged.get_mut(&commit).map(|it| &mut it.tree),
        }
    }

    /// Returns the head without what replicas decide by themselves.
    pub(super) fn common_head(&self) -> Head {
        let recent = self.head.clears.iter().filter(|clear| clear.at > self.head.horizon);
        Head { sweep: None, clears: Vec::from_iter(recent.cloned()), ..self.head.clone() }
    }
}
