//! The sizes of the holes in files, which `du` shows. No read depends on them.
//!
//! A hole is the padding of an extent, or a gap that a write has skipped within its chunk.

use core::ops::Range;

use gfs_names::FileId;
use storage::tree::{NewEntry, Position, Tree};

/// The bytes that one bit of [`Gaps`] stands for.
const CELL: u64 = 1 << 20;

/// The size of a block of the map in bytes.
const BLOCK: usize = 2048;

/// The cells of a chunk that writes have skipped. It covers the first 128.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) struct Gaps(pub u128);

/// The bytes in holes for each file that has any. It follows from the extents, so checkpoints do
/// not store it.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct HoleSizes(Tree<BLOCK>);

impl Gaps {
    /// Returns the gaps after a write to a chunk that had so many bytes.
    pub fn after_write(self, written: u64, write: Range<u64>) -> Gaps {
        let first = write.start / CELL;
        let skipped = cells_before(first) & !cells_before(written.div_ceil(CELL));
        let filled = cells_before(write.end.div_ceil(CELL)) & !cells_before(first);
        Gaps((self.0 | skipped) & !filled)
    }

    /// Returns the bytes in the gaps before an offset.
    pub fn size_before(self, end: u64) -> u64 {
        u64::from((self.0 & cells_before(end / CELL)).count_ones()) * CELL
    }
}

impl HoleSizes {
    pub fn get(&self, file: FileId) -> u64 {
        let entry = self.0.get(Position { name: &file.to_be_bytes(), revision: 0 });
        entry.and_then(|it| it.value.first_chunk()).map_or(0, |bytes| u64::from_le_bytes(*bytes))
    }

    /// Notes that the holes of one extent have changed their size.
    pub fn replace(&mut self, file: FileId, old: u64, new: u64) {
        if old == new {
            return;
        }
        let others = self.get(file).checked_sub(old).expect("Every extent is counted.");
        let name = &file.to_be_bytes();
        if others + new == 0 {
            self.0.remove(Position { name, revision: 0 });
        } else {
            let value = &(others + new).to_le_bytes();
            self.0.insert(NewEntry { name, revision: 0, attributes: &[], value });
        }
    }
}

/// Returns the bits of the cells before one.
fn cells_before(cell: u64) -> u128 {
    if cell < u64::from(u128::BITS) { (1 << cell) - 1 } else { u128::MAX }
}
