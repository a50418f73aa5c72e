//! Reads of one file.

use core::ops::Range;

use storage::tree::Position;

use super::bounds::Bounds;
use super::file::File;
use super::reader::{Missing, Reader};
use super::version::{Version, before};
use crate::table::Block;

/// The number of the first block in an index.
const FIRST_BLOCK: usize = 1;

/// The versions of a file from a position on.
pub(super) struct FileCursor<'a> {
    file: &'a File,
    index: &'a Block,
    /// The key before which it ends.
    end: &'a [u8],
    /// The open block with its number in the index, and its remaining pairs.
    number: usize,
    block: &'a Block,
    pairs: Range<usize>,
}

impl<'a> FileCursor<'a> {
    /// Opens a file for the versions from a position on and before a key, unless it has none.
    pub fn open(
        file: &'a File,
        from: Position<'_>,
        end: Option<&'a [u8]>,
        reader: &mut Reader<'a>,
    ) -> Result<Option<FileCursor<'a>>, Missing> {
        let end = end.map_or(file.end(), |end| end.min(file.end()));
        let from = from.max(before(&file.keys.start));
        if from.name >= end {
            return Ok(None);
        }
        let index = reader.index(file)?;
        let Some(number) = block_of(index, FIRST_BLOCK, from) else { return Ok(None) };
        let block = reader.block(file.id, index, number, end)?;
        let mut cursor = FileCursor { file, index, end, number, block, pairs: 0..0 };
        cursor.enter(number, block);
        cursor.seek_in_block(from);
        Ok(Some(cursor))
    }

    #[inline]
    pub fn next(&mut self, reader: &mut Reader<'a>) -> Result<Option<Version<'a>>, Missing> {
        if self.pairs.is_empty() && self.has_later_blocks() {
            let number = self.number + 1;
            self.enter(number, reader.block(self.file.id, self.index, number, self.end)?);
        }
        Ok(self.pairs.next().map(|number| Version::in_block(self.block, number)))
    }

    /// Moves to a position after the last version that it has returned.
    pub fn seek(&mut self, to: Position<'_>, reader: &mut Reader<'a>) -> Result<(), Missing> {
        if last_position(self.index, self.number) < to && self.has_later_blocks() {
            let Some(number) = block_of(self.index, self.number + 1, to) else {
                self.number = self.index.count() - 1;
                self.pairs = 0..0;
                return Ok(());
            };
            self.enter(number, reader.block(self.file.id, self.index, number, self.end)?);
        }
        self.seek_in_block(to);
        Ok(())
    }

    fn has_later_blocks(&self) -> bool {
        self.number + 1 < self.index.count() && self.index.pair(self.number).0 < self.end
    }

    fn enter(&mut self, number: usize, block: &'a Block) {
        let is_inside = self.index.pair(number).0 < self.end;
        self.number = number;
        self.block = block;
        self.pairs = 0..if is_inside { block.count() } else { block.count_before(self.end) };
    }

    fn seek_in_block(&mut self, to: Position<'_>) {
        let is_before = |number| Version::in_block(self.block, number).position() < to;
        self.pairs.start = self.block.partition_point(self.pairs.clone(), is_before);
    }
}

impl File {
    /// Returns the latest version of a key up to a revision.
    pub(super) fn get<'a>(
        &'a self,
        position: Position<'_>,
        reader: &mut Reader<'a>,
    ) -> Result<Option<Version<'a>>, Missing> {
        if !self.keys.contains(position.name) {
            return Ok(None);
        }
        let index = reader.index(self)?;
        if !index.may_contain(position.name) {
            return Ok(None);
        }
        let Some(number) = block_of(index, FIRST_BLOCK, position) else { return Ok(None) };
        let block = reader.block(self.id, index, number, &[])?;
        let is_before = |number| Version::in_block(block, number).position() < position;
        let found = Version::in_block(block, block.partition_point(0..block.count(), is_before));
        Ok((found.key() == position.name).then_some(found))
    }

    /// Does what [`Memtable::tail_of`](super::Memtable::tail_of) does, within one block.
    pub(super) fn tail_of<'a>(
        &'a self,
        keys: &Bounds,
        count: usize,
        reader: &mut Reader<'a>,
    ) -> Result<Option<&'a [u8]>, Missing> {
        let Some(keys) = self.keys.intersect(keys) else { return Ok(None) };
        let end = keys.end.as_deref().unwrap_or(self.end());
        let index = reader.index(self)?;
        let last = block_of(index, FIRST_BLOCK, before(end)).unwrap_or(index.count() - 1);
        // The block in which the interval ends may begin after it.
        for number in (FIRST_BLOCK..=last).rev().take(2) {
            let block = reader.block(self.id, index, number, &[])?;
            let before_end = block.count_before(end);
            if before_end > 0 {
                let earliest = before_end.saturating_sub(count.max(1));
                let first = block.count_before(&keys.start).max(earliest);
                return Ok((first < before_end).then(|| block.pair(first).0));
            }
        }
        Ok(None)
    }

    fn end(&self) -> &[u8] {
        self.keys.end.as_deref().expect("A file has a last key.")
    }
}

/// Returns the first block from a number on that has a position or a later one.
fn block_of(index: &Block, from: usize, position: Position<'_>) -> Option<usize> {
    let is_before = |number| match index.pair(number).0.cmp(position.name) {
        core::cmp::Ordering::Equal => last_position(index, number) < position,
        order => order.is_lt(),
    };
    let number = index.partition_point(from..index.count(), is_before);
    (number < index.count()).then_some(number)
}

/// Returns the last position of a block. The note in the index is its revision.
fn last_position(index: &Block, number: usize) -> Position<'_> {
    let note = index.entry(number).ok().and_then(|(_, note)| note.try_into().ok());
    let revision = i64::from_le_bytes(note.expect("The seal shows who wrote the index."));
    Position { name: index.pair(number).0, revision }
}
