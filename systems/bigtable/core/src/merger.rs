//! Merges memtables and runs into SSTables, one file at a time and on another thread.
//!
//! [`lsm::tree::Flush`] waits for a local disk, picks versions and writes one file. A merger pauses
//! while GFS brings a file, folds the edits of each row, and writes a run of many files.

use alloc::collections::VecDeque;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::ops::{Bound, Range};

use bigtable_rows::{ByteRange, Schema};
use bytes::Bytes;

use crate::descriptor::{File, Run};
use crate::format::Damaged;
use crate::format::edits::Folded;
use crate::format::parts::{EDIT_BYTES, Parts};
use crate::format::sstable::{self, Block, Builder, Built};
use crate::memtable::Memtable;

/// The rows that a source takes from its memtable at once.
pub const BATCH: usize = 256;

/// The blocks from which a row is cut into parts. With blocks of 32 KiB, a narrower row has at most
/// 128 KiB or 2,048 cells.
const WIDE_BLOCKS: u64 = 4;

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Merger {
    /// The newest source is first.
    pub sources: Vec<Source>,
    pub schema: Schema,
    pub micros: i64,
    pub keeps_deletions: bool,
    pub block_bytes: u64,
    pub file_bytes: u64,
    /// The rows that a source takes from its memtable at once.
    pub batch: usize,
    /// The size from which a row gets a file of its own, so that METADATA knows its size.
    pub large_row_bytes: u64,
    pub builder: Builder,
    /// The size of the large row that is alone in the builder.
    pub large_row: Option<u64>,
    /// The size of the large row that is alone in the output.
    pub output_row: Option<u64>,
    /// The file that the last step has finished.
    pub output: Option<Built>,
    pub state: State,
}

/// Why the last step has ended.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum State {
    Ready,
    /// The source with this index needs its next file.
    Needs(usize),
    Finished,
    Damaged,
}

/// An input of a compaction.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Source {
    pub dropped: Vec<ByteRange>,
    /// The files that it has not opened.
    pub files: VecDeque<File>,
    /// The bytes of the first of them, once they are read.
    pub arrived: Option<Bytes>,
    /// The open file: its bytes, its index, its remaining blocks, and the rows that count.
    open: (Bytes, Block, Range<usize>, ByteRange),
    /// A memtable, and the last row that was taken from it.
    memtable: Option<(Arc<Memtable>, Bytes)>,
    /// The next rows, each with its strings from the oldest on.
    rows: VecDeque<(Bytes, Vec<Bytes>)>,
}

impl Source {
    pub fn of_memtable(memtable: Arc<Memtable>) -> Source {
        let dropped = memtable.dropped.clone();
        Source { dropped, memtable: Some((memtable, Bytes::new())), ..Source::default() }
    }

    pub fn of_run(run: &Run) -> Source {
        Source {
            dropped: run.dropped.clone(),
            files: run.files.clone().into(),
            ..Source::default()
        }
    }

    /// Finds the next rows. Returns false if that needs another file.
    fn refill(&mut self, batch: usize) -> Result<bool, Damaged> {
        if let Some((memtable, last)) = self.memtable.as_mut().filter(|_| self.rows.is_empty()) {
            let rest = memtable.rows.range::<[u8], _>((Bound::Excluded(&**last), Bound::Unbounded));
            self.rows.extend(
                rest.take(batch)
                    .map(|(key, it)| (key.clone(), it.all_strings().cloned().collect())),
            );
            self.rows.back().into_iter().for_each(|(key, _)| *last = key.clone());
        }
        while self.rows.is_empty() {
            let (bytes, index, blocks, range) = &mut self.open;
            if blocks.start < blocks.end {
                let add = |key, strings| self.rows.push_back((key, strings));
                sstable::take_rows(bytes, index, blocks, range, add)?;
                continue;
            }
            self.open = Default::default();
            let Some(bytes) = self.arrived.take() else { return Ok(self.files.is_empty()) };
            let (file, index) =
                (self.files.pop_front().ok_or(Damaged)?, sstable::index_of(&bytes)?);
            self.open = (bytes, index.clone(), index.blocks(&file.rows), file.rows);
        }
        Ok(true)
    }
}

impl Merger {
    /// Merges until a file is full, a source needs its next file, or all rows are merged.
    pub fn run(&mut self) {
        self.state = self.merge().unwrap_or(State::Damaged);
    }

    fn merge(&mut self) -> Result<State, Damaged> {
        let (mut strings, mut edits) = (Vec::new(), Vec::new());
        self.output_row = self.large_row.take();
        while self.output_row.is_none() && self.builder.size() < self.file_bytes {
            for (index, source) in self.sources.iter_mut().enumerate() {
                if !source.refill(self.batch)? {
                    return Ok(State::Needs(index));
                }
            }
            let heads = self.sources.iter().filter_map(|source| source.rows.front());
            let Some(key) = heads.map(|(key, _)| key).min().cloned() else {
                self.output = self.builder.finish();
                return Ok(State::Finished);
            };
            let mut is_dropped = false;
            for source in &mut self.sources {
                let row = source.rows.pop_front_if(|(found, _)| *found == key);
                strings.extend(row.filter(|_| !is_dropped).into_iter().flat_map(|it| it.1).rev());
                is_dropped |= source.dropped.iter().any(|range| range.contains(&key));
            }
            let schema = &self.schema;
            let mut folded = Folded::new(&strings, |id, _| schema.family_by_id(id).is_some())?;
            folded.collect_garbage(schema, self.micros);
            folded.encode(self.keeps_deletions, &mut edits);
            let size = (edits.len() + EDIT_BYTES * folded.count()) as u64;
            if size >= self.large_row_bytes {
                self.output = self.builder.finish();
                self.large_row = Some(size);
                self.add(&key, &folded, &mut edits);
                return Ok(State::Ready);
            }
            self.add(&key, &folded, &mut edits);
            strings.clear();
            edits.clear();
        }
        self.output = self.builder.finish();
        Ok(State::Ready)
    }

    /// Adds a row with these edits to the open file, in parts if it is wide.
    fn add(&mut self, key: &[u8], folded: &Folded<'_>, edits: &mut Vec<u8>) {
        let size = edits.len() + EDIT_BYTES * folded.count_edits(self.keeps_deletions);
        if size as u64 >= WIDE_BLOCKS * self.block_bytes {
            // The parts are another copy of the row, so this one frees its memory first.
            *edits = Vec::new();
            self.builder.add_parts(key, Parts::new(folded, self.keeps_deletions, self.block_bytes));
        } else if !edits.is_empty() {
            self.builder.add(key, edits, self.block_bytes);
        }
    }
}
