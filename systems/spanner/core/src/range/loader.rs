//! How the survivor of a lost majority reads and writes its files before it starts.
//!
//! It removes no file that its log names, so a takeover that fails has changed nothing. The next
//! start removes the files that the log then lacks.

use alloc::string::String;
use alloc::vec::Vec;
use core::iter;

use bytes::Bytes;
use files::Files;
use lsm::tree::{FileId, Flush, Flushed, Position, Tree};
use spanner_keys::Timestamp;

use super::versions::{self, LATEST, Portion, Version, bounds_of, keep_all, position, revision_of};
use super::{Change, Changes, Range, Writes};
use crate::names::CommitId;
use crate::settings::Settings;

/// Returns a tree's versions of about some bytes from a position on, or says why it cannot.
pub type Read = fn(&[u8], &Tree, Position<'_>, usize) -> Result<Portion, String>;

/// Runs a flush, unless the disk fails.
pub type Write = fn(&[u8], &Flush) -> Option<Flushed>;

/// Functions that wait for the disk, and the place of their files.
#[derive(Clone)]
pub struct Loader {
    pub place: Bytes,
    pub read: Read,
    pub write: Write,
}

/// Reads and changes the versions of ranges in portions, so that they need not fit into memory.
pub struct Rewriter {
    loader: Loader,
    portion_bytes: usize,
    memtable_bytes: u64,
    block_bytes: usize,
    /// A start that has written no file, and the number of this rewriter's files so far.
    boot: u32,
    seals: u32,
    /// Whether the disk has failed to take a file. All further versions then stay in memory.
    has_failed: bool,
}

impl Loader {
    /// Returns the loader of a node without a directory.
    pub fn none() -> Loader {
        Loader {
            place: Bytes::new(),
            read: |_, _, _, _| Err("this node has no directory".into()),
            write: |_, _| None,
        }
    }
}

impl Rewriter {
    /// Creates a rewriter whose files belong to a start that will write no other.
    pub fn new(loader: Loader, settings: &Settings, boot: u32) -> Rewriter {
        Rewriter {
            loader,
            portion_bytes: settings.groups.part_bytes,
            memtable_bytes: settings.memtable_bytes(),
            block_bytes: settings.block_bytes,
            boot,
            seals: 0,
            has_failed: false,
        }
    }

    /// Returns the versions of a tree from a key on. They end with the first error.
    pub(super) fn versions(
        &self,
        tree: Tree,
        start: Bytes,
    ) -> impl Iterator<Item = Result<Version, String>> + use<> {
        let loader = self.loader.clone();
        let limit = self.portion_bytes;
        let mut next = Some((start, LATEST));
        let mut versions = Vec::new().into_iter();
        iter::from_fn(move || {
            if let Some(version) = versions.next() {
                return Some(Ok(version));
            }
            let (key, at) = next.take()?;
            let portion = match tree.is_only_memtable() {
                true => Ok(Portion::of_memtable(tree.memtable(), position(&key, at), limit)),
                false => (loader.read)(&loader.place, &tree, position(&key, at), limit),
            };
            match portion {
                Ok(portion) => {
                    next = portion.next;
                    versions = portion.versions.into_iter();
                    versions.next().map(Ok)
                }
                Err(why) => Some(Err(why)),
            }
        })
    }

    /// Returns the versions of a range that are after a time.
    pub(super) fn versions_after(
        &self,
        range: &Range,
        time: Timestamp,
    ) -> impl Iterator<Item = Result<Version, String>> + use<> {
        let (recent, _) = divide(&range.versions, time);
        let is_old = move |version: &Version| version.at <= time;
        self.versions(recent, Bytes::new()).filter(move |it| !it.as_ref().is_ok_and(is_old))
    }

    /// Applies all staged writes of a commit.
    pub(super) fn unstage(
        &mut self,
        range: &mut Range,
        commit: CommitId,
        at: Timestamp,
    ) -> Result<(), String> {
        let Some(staged) = range.staged.get(&commit).cloned() else { return Ok(()) };
        let had_files = range.has_staged_files(commit);
        for version in self.versions(staged.tree, staged.start) {
            let Version { key, value, .. } = version?;
            let changes = Changes::Listed(Vec::from([Change { key, value, is_insert: false }]));
            range.write(&Writes { changes, ..Writes::default() }, at);
            self.flush_above(self.memtable_bytes, range);
        }
        range.unstage((commit, at), &Writes::default(), None);
        if had_files {
            self.flush_above(0, range);
        }
        Ok(())
    }

    /// Removes the versions of a range that are after a time.
    pub(super) fn undo_after(&mut self, range: &mut Range, time: Timestamp) -> Result<(), String> {
        let (recent, old) = divide(&range.versions, time);
        let had_files = !recent.files().is_empty();
        range.versions = old;
        for version in self.versions(recent, Bytes::new()) {
            let version = version?;
            if version.at <= time {
                versions::import(range.versions.memtable_mut(), &[version]);
                self.flush_above(self.memtable_bytes, range);
            }
        }
        if had_files {
            self.flush_above(0, range);
        }
        range.begin_sweep();
        Ok(())
    }

    /// Moves the memtable of a range to a new file if it is larger than a limit.
    fn flush_above(&mut self, limit: u64, range: &mut Range) {
        let tree = &mut range.versions;
        if self.has_failed || tree.memory() <= limit {
            return;
        }
        self.seals += 1;
        tree.seal(file_of(self.boot, self.seals), bounds_of(&range.head.span));
        let flush = tree.flush(0, keep_all(), self.block_bytes);
        match (self.loader.write)(&self.loader.place, &flush) {
            Some(flushed) => _ = tree.finish_flush(&flushed),
            None => self.has_failed = true,
        }
    }
}

/// Returns the file of a seal, given the number of its start and its own number since then.
pub fn file_of(boot: u32, seal: u32) -> FileId {
    FileId(u64::from(boot) << u32::BITS | u64::from(seal))
}

/// Runs a flush, or leaves no part of its file.
pub fn write_file(flush: &Flush, files: &mut impl Files) -> Option<Flushed> {
    // A takeover that was refused may have left a file with this number.
    lsm::tree::remove(&[flush.id()], files).ok()?;
    let Ok((flushed, _)) = flush.run(files) else {
        // The checkpoint needs the room. The next start removes the file if this fails too.
        _ = lsm::tree::remove(&[flush.id()], files);
        return None;
    };
    Some(flushed)
}

/// Divides a tree into the layers that may have versions after a time, and the other files.
fn divide(tree: &Tree, time: Timestamp) -> (Tree, Tree) {
    let files = tree.files().iter().cloned();
    let (recent_files, old_files) = files.partition(|file| file.newest() > revision_of(time));
    let mut recent = tree.clone();
    recent.set_files(recent_files);
    let mut old = Tree::default();
    old.set_files(old_files);
    (recent, old)
}
