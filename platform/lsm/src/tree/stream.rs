//! A pass over a tree on a thread that may wait for the disk.

use alloc::vec::Vec;
use core::mem;
use core::ops::ControlFlow;

use files::Files;
use storage::tree::Position;

use super::layers::Tree;
use super::reader::{Pins, Reader, Unreadable};
use super::version::Version;
use crate::table::Cache;

/// The bytes that it reads from a file at a time.
const READ_AHEAD: u64 = 128 << 10;

/// All versions of a tree from a position on. It holds the index and one read of each file, and
/// bypasses the cache.
pub struct Stream<'a> {
    tree: &'a Tree,
    /// The next position.
    key: Vec<u8>,
    revision: i64,
    blocks: Pins,
}

impl<'a> Stream<'a> {
    /// Begins at a position.
    pub fn new(tree: &'a Tree, from: Position<'_>) -> Stream<'a> {
        Stream { tree, key: from.name.to_vec(), revision: from.revision, blocks: Pins::new() }
    }

    /// Goes on at a position. It keeps the indexes, and the blocks that it has read ahead.
    pub fn seek(&mut self, to: Position<'_>) {
        self.key = to.name.to_vec();
        self.revision = to.revision;
    }

    /// Visits the next versions. Returns whether `visit` has ended that, and not the tree.
    ///
    /// # Errors
    /// Fails if a file cannot be read.
    pub fn run(
        &mut self,
        files: &impl Files,
        mut visit: impl FnMut(Version<'_>) -> ControlFlow<()>,
    ) -> Result<bool, Unreadable> {
        let no_cache = Cache::default();
        loop {
            let mut reader = Reader::new(&no_cache, &self.blocks);
            reader.read_ahead = READ_AHEAD;
            let key = mem::take(&mut self.key);
            let from = Position { name: &key, revision: self.revision };
            let mut next = from;
            let mut is_paused = false;
            let result = self.tree.visit_versions(from, None, &mut reader, |version| {
                next = version.position().next();
                let flow = visit(version);
                is_paused = flow.is_break();
                flow
            });
            self.key = next.name.to_vec();
            self.revision = next.revision;
            if result.is_ok() {
                return Ok(is_paused);
            }
            for fetch in reader.into_fetches() {
                // The pass has left the earlier blocks of the file behind. The index is after all.
                let (file, offset) = fetch.first();
                self.blocks.retain(|(of, at), _| *of != file || *at > offset);
                self.blocks.extend(fetch.run(files)?);
            }
        }
    }
}

impl Tree {
    /// Returns the same versions in one memtable.
    ///
    /// # Errors
    /// Fails if a file cannot be read.
    pub fn load(&self, files: &impl Files) -> Result<Tree, Unreadable> {
        let mut loaded = Tree::default();
        Stream::new(self, Position::FIRST).run(files, |version| {
            loaded.memtable_mut().add([(version.position(), version.value())].into_iter());
            ControlFlow::Continue(())
        })?;
        Ok(loaded)
    }
}
