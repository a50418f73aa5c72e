//! The layers of a tree, and the changes of them that read no file.

use alloc::vec::Vec;
use core::{iter, mem};

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::bounds::Bounds;
use super::file::{File, FileId};
use super::memtable::Memtable;
use super::retention::Retention;

/// The parts into which the search for the middle divides a memtable.
const MEMTABLE_PARTS: u64 = 256;

/// A merge of all layers is due when this share of the versions may be garbage.
const GARBAGE_DIVISOR: u64 = 4;

/// Versions of keys. A clone takes time only for each file.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Tree {
    memtable: Memtable,
    pub(super) sealed: Option<Sealed>,
    /// The oldest is first.
    pub(super) files: Vec<File>,
}

/// A memtable that is being written to a file.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct Sealed {
    pub id: FileId,
    /// The keys for which that file counts. A split narrows them.
    pub keys: Bounds,
    pub memtable: Memtable,
}

/// The result of a flush.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Flushed {
    pub(super) id: FileId,
    pub(super) replaced: Vec<FileId>,
    /// The new file, unless no version was left.
    pub(super) file: Option<File>,
}

impl Flushed {
    /// Returns the number of the seal.
    pub fn id(&self) -> FileId {
        self.id
    }

    /// Returns the new file, unless no version was left.
    pub fn file(&self) -> Option<&File> {
        self.file.as_ref()
    }
}

impl Tree {
    /// Creates a tree that has only one file.
    pub fn of_file(file: &File) -> Tree {
        Tree { files: Vec::from([file.clone()]), ..Tree::default() }
    }

    /// Returns the size of its versions as a memtable counts it. That is an upper bound if it
    /// shares a file.
    pub fn size(&self) -> u64 {
        self.memory() + self.files.iter().map(|file| file.share).sum::<u64>()
    }

    /// Returns the size of its memtables.
    pub fn memory(&self) -> u64 {
        self.memtables().map(Memtable::size).sum()
    }

    /// Returns whether it has neither a file nor a sealed memtable.
    #[inline]
    pub fn is_only_memtable(&self) -> bool {
        self.sealed.is_none() && self.files.is_empty()
    }

    /// Returns the memtable that takes the writes.
    pub fn memtable(&self) -> &Memtable {
        &self.memtable
    }

    /// Returns that memtable for a write.
    pub fn memtable_mut(&mut self) -> &mut Memtable {
        &mut self.memtable
    }

    /// Returns the sealed memtable, with the arguments of its [`seal`](Tree::seal).
    pub fn sealed(&self) -> Option<(&Memtable, FileId, &Bounds)> {
        self.sealed.as_ref().map(|sealed| (&sealed.memtable, sealed.id, &sealed.keys))
    }

    /// Returns its files, the oldest first.
    #[inline]
    pub fn files(&self) -> &[File] {
        &self.files
    }

    /// Restores the files of a checkpoint.
    pub fn set_files(&mut self, files: Vec<File>) {
        self.files = files;
    }

    /// Begins a new memtable, so that a flush can write the last one to this file. It joins one
    /// whose flush has failed. `keys` must have all versions of the tree.
    pub fn seal(&mut self, id: FileId, keys: Bounds) {
        let mut memtable = mem::take(&mut self.memtable);
        if let Some(mut earlier) = self.sealed.take() {
            earlier.memtable.absorb(&memtable);
            memtable = earlier.memtable;
        }
        self.sealed = Some(Sealed { id, keys, memtable });
    }

    /// Replaces the inputs of a flush by its file. Returns the keys for which that counts, or
    /// `None` if the tree has no such seal.
    ///
    /// # Panics
    /// Panics if the tree has a file that is newer than a replaced one.
    pub fn finish_flush(&mut self, flushed: &Flushed) -> Option<Bounds> {
        let Sealed { keys, .. } = self.sealed.take_if(|sealed| sealed.id == flushed.id)?;
        let is_replaced = |file: &File| flushed.replaced.contains(&file.id);
        let kept = self.files.iter().take_while(|file| !is_replaced(file)).count();
        assert!(self.files[kept..].iter().all(is_replaced), "A flush takes the newest files.");
        self.files.truncate(kept);
        self.files.extend(flushed.file.as_ref().and_then(|file| file.restricted(&keys)));
        Some(keys)
    }

    /// Returns the versions within an interval. It shares the blocks in memory, and the files.
    pub fn restricted(&self, keys: &Bounds) -> Tree {
        let sealed = self.sealed.as_ref().and_then(|sealed| {
            let own = sealed.keys.intersect(keys)?;
            Some(Sealed { id: sealed.id, keys: own, memtable: sealed.memtable.restricted(keys) })
        });
        let files = self.files.iter().filter_map(|file| file.restricted(keys)).collect();
        Tree { memtable: self.memtable.restricted(keys), sealed, files }
    }

    /// Cuts its files down to their parts within some intervals. A file may become several parts.
    pub fn cut_files(&mut self, kept: &[Bounds]) {
        for file in mem::take(&mut self.files) {
            self.files.extend(kept.iter().filter_map(|keys| file.restricted(keys)));
        }
    }

    /// Returns a key that divides the size about evenly, unless one key has most of it.
    pub fn middle(&self) -> Option<Bytes> {
        let in_memory = self.memtables().flat_map(|memtable| memtable.parts(MEMTABLE_PARTS));
        let mut parts = Vec::from_iter(in_memory.chain(self.files.iter().flat_map(File::parts)));
        parts.sort_unstable();
        let (first, _) = *parts.first()?;
        let whole = self.size();
        let mut passed = 0;
        for (key, size) in parts {
            passed += size;
            if 2 * passed > whole && key != first {
                return Some(Bytes::copy_from_slice(key));
            }
        }
        None
    }

    /// Removes versions that no read needs from the memtable, for whole keys from `start` on and
    /// about `limit` versions. Returns the key at which to continue.
    pub fn collect(&mut self, start: &[u8], retention: &Retention, limit: usize) -> Option<Bytes> {
        let collector = retention.collector(self.is_only_memtable());
        self.memtable.collect(start, collector, limit)
    }

    /// Returns whether a merge of all layers may free much: each version above the oldest file may
    /// hide one, and a file may mostly belong to other trees.
    pub fn is_worth_merging(&self) -> bool {
        let Some((oldest, newer)) = self.files.split_first() else { return false };
        let in_memory: u64 = self.memtables().map(Memtable::count).sum();
        let in_files: u64 = newer.iter().map(|file| file.scaled(file.contents.count)).sum();
        let garbage = in_memory + in_files + oldest.scaled(oldest.contents.stale);
        let is_sparse = |file: &File| GARBAGE_DIVISOR * file.share < file.contents.size;
        GARBAGE_DIVISOR * garbage >= oldest.scaled(oldest.contents.count)
            || self.files.iter().any(is_sparse)
    }

    /// Returns its memtables, the newest first.
    #[inline]
    pub(super) fn memtables(&self) -> impl Iterator<Item = &Memtable> {
        iter::once(&self.memtable).chain(self.sealed.as_ref().map(|sealed| &sealed.memtable))
    }
}
