//! The block cache (§6). It holds decompressed blocks, and indexes with their Bloom filters.

use alloc::collections::{BTreeMap, VecDeque};

use crate::descriptor::FileId;
use crate::format::sstable::Block;

/// A file, and the offset of a block in it.
pub type BlockId = (FileId, u64);

/// A cache that evicts in the order of insertion, but gives a block that was used again a second
/// chance. So a long scan or a compaction does not evict the blocks of frequent reads.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Cache {
    /// Each block, and the number of its uses since it entered the queue.
    blocks: BTreeMap<BlockId, (Block, u8)>,
    queue: VecDeque<BlockId>,
    pub bytes: u64,
}

impl Cache {
    pub fn get(&mut self, id: BlockId) -> Option<Block> {
        let (block, uses) = self.blocks.get_mut(&id)?;
        *uses = uses.saturating_add(1);
        Some(block.clone())
    }

    pub fn contains(&self, id: BlockId) -> bool {
        self.blocks.contains_key(&id)
    }

    pub fn insert(&mut self, id: BlockId, block: Block, capacity: u64) {
        if block.size() > capacity || self.contains(id) {
            return;
        }
        self.bytes += block.size();
        while self.bytes > capacity
            && let Some(oldest) = self.queue.pop_front()
        {
            match self.blocks.get_mut(&oldest) {
                Some((_, uses @ 2..)) => {
                    *uses = 1;
                    self.queue.push_back(oldest);
                }
                _ => self.bytes -= self.blocks.remove(&oldest).map_or(0, |it| it.0.size()),
            }
        }
        self.blocks.insert(id, (block, 0));
        self.queue.push_back(id);
    }

    /// Evicts the blocks of files that a compaction has replaced.
    pub fn forget(&mut self, files: impl Iterator<Item = FileId>) {
        for file in files {
            while let Some((&id, _)) = self.blocks.range((file, 0)..=(file, u64::MAX)).next() {
                self.bytes -= self.blocks.remove(&id).map_or(0, |it| it.0.size());
            }
        }
        if self.queue.len() > 2 * self.blocks.len() {
            self.queue.retain(|id| self.blocks.contains_key(id));
        }
    }
}
