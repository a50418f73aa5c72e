//! The length that every current replica of a chunk has at least.
//!
//! It follows from the extents of all files, so checkpoints do not store it.

use storage::tree::{NewEntry, Position, Tree};

use crate::chunk::ChunkId;

/// The size of a block of the map in bytes.
const BLOCK: usize = 2048;

/// The number of extents for each chunk and each count of written bytes above 0. That count is the
/// revision of an entry, so the largest comes first.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct ChunkLengths(Tree<BLOCK>);

impl ChunkLengths {
    /// Returns the most bytes that any extent has in a chunk.
    pub fn get(&self, chunk: ChunkId) -> u64 {
        let name = &chunk.to_be_bytes();
        match self.0.from(Position { name, revision: i64::MAX }).next() {
            Some(entry) if entry.name == name => entry.revision as u64,
            _ => 0,
        }
    }

    pub fn add(&mut self, chunk: ChunkId, written: u64) {
        self.change(chunk, written, 1);
    }

    pub fn remove(&mut self, chunk: ChunkId, written: u64) {
        self.change(chunk, written, -1);
    }

    fn change(&mut self, chunk: ChunkId, written: u64, difference: i32) {
        if written == 0 {
            return;
        }
        let name = &chunk.to_be_bytes();
        let revision = written as i64;
        let stored = self.0.get(Position { name, revision }).and_then(|it| it.value.first_chunk());
        let before = stored.map_or(0, |bytes| u32::from_le_bytes(*bytes));
        let count = before.checked_add_signed(difference).expect("Every extent is counted once.");
        if count == 0 {
            self.0.remove(Position { name, revision });
        } else {
            let value = &count.to_le_bytes();
            self.0.insert(NewEntry { name, revision, attributes: &[], value });
        }
    }
}
