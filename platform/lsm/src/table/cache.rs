//! The block cache. It holds decompressed blocks, and indexes with their Bloom filters.

use alloc::collections::{BTreeMap, VecDeque};
use core::hash::{Hash, Hasher};
use core::sync::atomic::{AtomicU8, Ordering};

use super::block::Block;

/// The uses from which a block gets a second chance. The first is that for which it was read.
const FREQUENT_USES: u8 = 2;

/// A cache that evicts in the order of insertion, but gives a block that was used again a second
/// chance. So a long scan or a compaction does not evict the blocks of frequent reads.
///
/// `F` names a file, and a block is known by that and its offset.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Cache<F> {
    blocks: BTreeMap<(F, u64), (Block, Uses)>,
    queue: VecDeque<(F, u64)>,
    bytes: u64,
}

/// The uses of a block since it entered the queue. A read counts them while it borrows blocks.
#[derive(Debug, Default)]
struct Uses(AtomicU8);

impl<F> Default for Cache<F> {
    fn default() -> Self {
        Cache { blocks: BTreeMap::new(), queue: VecDeque::new(), bytes: 0 }
    }
}

impl<F: Copy + Ord> Cache<F> {
    /// Returns the memory of its blocks.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Returns a block, and counts that as a use.
    pub fn get(&self, id: (F, u64)) -> Option<&Block> {
        let (block, uses) = self.blocks.get(&id)?;
        uses.set(uses.get().saturating_add(1));
        Some(block)
    }

    /// Returns whether it has a block.
    pub fn contains(&self, id: (F, u64)) -> bool {
        self.blocks.contains_key(&id)
    }

    /// Adds a block, and evicts others until all fit into `capacity` bytes.
    pub fn insert(&mut self, id: (F, u64), block: Block, capacity: u64) {
        if block.size() > capacity || self.contains(id) {
            return;
        }
        self.bytes += block.size();
        while self.bytes > capacity
            && let Some(oldest) = self.queue.pop_front()
        {
            match self.blocks.get(&oldest) {
                Some((_, uses)) if uses.get() >= FREQUENT_USES => {
                    uses.set(FREQUENT_USES - 1);
                    self.queue.push_back(oldest);
                }
                _ => self.remove(oldest),
            }
        }
        self.blocks.insert(id, (block, Uses::default()));
        self.queue.push_back(id);
    }

    /// Evicts the blocks of files that a compaction has replaced.
    pub fn forget(&mut self, files: impl Iterator<Item = F>) {
        for file in files {
            while let Some((&id, _)) = self.blocks.range((file, 0)..=(file, u64::MAX)).next() {
                self.remove(id);
            }
        }
        if self.queue.len() > 2 * self.blocks.len() {
            self.queue.retain(|id| self.blocks.contains_key(id));
        }
    }

    fn remove(&mut self, id: (F, u64)) {
        if let Some((block, _)) = self.blocks.remove(&id) {
            self.bytes -= block.size();
        }
    }
}

impl Uses {
    #[inline]
    fn get(&self) -> u8 {
        self.0.load(Ordering::Relaxed)
    }

    #[inline]
    fn set(&self, count: u8) {
        self.0.store(count, Ordering::Relaxed);
    }
}

impl Clone for Uses {
    fn clone(&self) -> Uses {
        Uses(AtomicU8::new(self.get()))
    }
}

impl PartialEq for Uses {
    fn eq(&self, other: &Uses) -> bool {
        self.get() == other.get()
    }
}

impl Eq for Uses {}

impl Hash for Uses {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.get().hash(state);
    }
}
