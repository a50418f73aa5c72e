//! Chunks without logged bytes. If one loses its last replica, a new chunk takes its place.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use super::table::{Chunk, Extent, Growth, Table};
use crate::chunk::ChunkId;

impl Table {
    /// Returns those of some chunks that have the bytes of a child.
    pub fn needed_parents(&self, ids: &BTreeSet<ChunkId>) -> impl Iterator<Item = ChunkId> {
        self.children(ids).filter(|(id, _)| self.written(*id) > 0).filter_map(|(_, it)| it.parent)
    }

    /// Frees those of some chunks from which no file reads. A late commit to one of them is
    /// refused, and a stream that may have pieces in one ends.
    pub(super) fn replace_empty(&mut self, mut ids: BTreeSet<ChunkId>) {
        ids.retain(|id| self.chunk(*id).is_some() && self.written(*id) == 0);
        let ids = &ids - &self.needed_parents(&ids).collect();
        if ids.is_empty() {
            return;
        }
        for (id, child) in Vec::from_iter(self.children(&ids)) {
            self.set_chunk(id, Some(Chunk { parent: None, ..child }));
            child.parent.into_iter().for_each(|parent| self.release(parent));
        }
        let uses = Vec::from_iter(self.all_extents().filter(|(_, it)| ids.contains(&it.chunk)));
        for (owner, extent) in &uses {
            let old = self.chunk(extent.chunk).expect("An extent keeps its chunk.");
            let chunk = self.allocate(old.replication, None);
            self.set_extent(owner.file, owner.start, Some(Extent { chunk, ..*extent }));
            self.release(extent.chunk);
        }
        for (owner, _) in uses.iter().filter(|(_, it)| it.growth == Growth::Streams) {
            if let Some(stream) = self.stream(owner.file) {
                self.cut(owner.file, stream.length);
            }
        }
    }

    fn children(&self, parents: &BTreeSet<ChunkId>) -> impl Iterator<Item = (ChunkId, Chunk)> {
        let younger = parents.first().into_iter().flat_map(|oldest| self.chunks(*oldest));
        younger.filter(|(_, chunk)| chunk.parent.is_some_and(|it| parents.contains(&it)))
    }
}
