//! Reads the merged view of a tablet's memtables and runs (§5.3).
//!
//! A read never waits. If the cache lacks a block, the read names it and stops, and the server
//! tries again when the block has arrived. So each row is read at one moment.

use alloc::collections::{BTreeMap, btree_map};
use alloc::vec;
use alloc::vec::Vec;
use core::ops::Range;
use core::{iter, slice};

use bigtable_rows::{ByteRange, Error, Matcher, Row, Schema, Selection};
use bytes::Bytes;
use lsm::table::Cache;

use super::BlockId;
use super::tablet::Tablet;
use super::wide_row::{self, Piece, StoredParts};
use crate::descriptor::{File, FileId};
use crate::format::Damaged;
use crate::format::edits::Folded;
use crate::format::sstable::{Block, FOOTER_BYTES};
use crate::memtable::Entry;
use crate::overview::Counters;

/// The reason why an operation has not ended.
pub enum Stop {
    /// It needs the blocks in [`Reader::missing`].
    Missing,
    Failed(Error),
}

impl From<Error> for Stop {
    fn from(error: Error) -> Stop {
        Stop::Failed(error)
    }
}

impl From<Damaged> for Stop {
    fn from(_: Damaged) -> Stop {
        let text = alloc::format!("An SSTable of the table cannot be read: {Damaged}.");
        Stop::Failed(Error::new(bigtable_rows::Code::DataLoss, text))
    }
}

/// One attempt's access to blocks.
pub struct Reader<'a> {
    pub cache: &'a Cache<FileId>,
    /// The blocks that earlier attempts have waited for. The cache may have evicted them.
    pub pinned: &'a BTreeMap<BlockId, Block>,
    pub counters: &'a mut Counters,
    pub is_reversed: bool,
    /// The bytes to read beyond a block that is missing.
    pub read_ahead: u64,
    /// The size of a block before compression.
    pub block_bytes: u64,
    /// A copy of [`Settings::max_batch`](crate::Settings::max_batch).
    pub max_batch: usize,
    /// The parts of wide rows that it has sought in SSTables.
    pub seeks: u64,
    /// The rows that it has found deleted or expired in ranges of several keys.
    pub deleted_rows: u64,
    /// Lists of adjacent blocks to read. The attempt needs the first block of each.
    pub missing: Vec<(FileId, Vec<Range<u64>>)>,
    /// The end in the log of the newest write that it has seen.
    pub seen: u64,
}

/// The cells that a request needs of each row.
#[derive(Clone, Copy)]
pub enum Need<'a> {
    All,
    /// The cells that decide the output of a filter with this seed.
    Output(&'a Matcher, u64),
    /// The cells that decide whether a filter with this seed has any output.
    Verdict(&'a Matcher, u64),
}

/// The rows of a range, from all layers of a tablet.
pub struct Rows<'a> {
    /// The newest layer is first.
    layers: Vec<Layer<'a>>,
    range: &'a ByteRange,
    pieces: Vec<Piece<'a>>,
    strings: Vec<Bytes>,
}

struct Layer<'a> {
    source: Source<'a>,
    dropped: &'a [ByteRange],
    head: Head<'a>,
}

enum Head<'a> {
    Unknown,
    InMemory(&'a Bytes, &'a Entry),
    InRun(Bytes, Piece<'a>),
    End,
}

enum Source<'a> {
    Memtable(btree_map::Range<'a, Bytes, Entry>),
    /// The only row that a memtable may have in the range. A range would take two searches.
    Row(Option<(&'a Bytes, &'a Entry)>),
    Run(RunCursor<'a>),
}

/// What is left of a run, of its open file, and of that file's open block.
struct RunCursor<'a> {
    files: slice::Iter<'a, File>,
    file: Option<(FileId, ByteRange, Block, Range<usize>)>,
    block: (Block, Range<usize>),
}

impl<'a> Rows<'a> {
    pub fn new(tablet: &'a Tablet, range: &'a ByteRange, reader: &mut Reader<'_>) -> Rows<'a> {
        let memtables = tablet.memtables().map(|memtable| {
            reader.seen = reader.seen.max(memtable.dropped_at);
            let source = match range.single_key() {
                Some(key) => Source::Row(memtable.rows.get_key_value(key)),
                None => Source::Memtable(memtable.rows.range::<[u8], _>(range.bounds())),
            };
            (source, &memtable.dropped)
        });
        let runs = tablet.descriptor.runs.iter().rev().map(|run| {
            let ends_before =
                |it: &File| it.rows.end.as_ref().is_some_and(|end| *end <= range.start);
            let rest = &run.files[run.files.partition_point(ends_before)..];
            let count =
                rest.partition_point(|it| range.end.as_ref().is_none_or(|end| it.rows.start < end));
            let cursor =
                RunCursor { files: rest[..count].iter(), file: None, block: Default::default() };
            (Source::Run(cursor), &run.dropped)
        });
        let mut layers = Vec::with_capacity(tablet.descriptor.runs.len() + 2);
        for (source, dropped) in memtables.chain(runs) {
            layers.push(Layer { source, dropped, head: Head::Unknown });
            if dropped.iter().any(|it| it.intersection(range) == *range) {
                break;
            }
        }
        Rows { layers, range, pieces: Vec::new(), strings: Vec::new() }
    }

    /// Returns the next row, which may have no cells. It may lack cells that are not needed.
    pub fn next(
        &mut self,
        reader: &mut Reader<'_>,
        (schema, now): (&Schema, i64),
        need: Need<'_>,
    ) -> Result<Option<Row>, Stop> {
        // Every layer is asked, so that all missing blocks are read at once.
        let mut result = Ok(());
        for layer in self.layers.iter_mut().filter(|it| matches!(it.head, Head::Unknown)) {
            result = result.and(layer.advance(self.range, reader));
        }
        result?;
        let keys = self.layers.iter().filter_map(Layer::key);
        let Some(key) = if reader.is_reversed { keys.max() } else { keys.min() }.cloned() else {
            return Ok(None);
        };
        let mut is_dropped = false;
        self.pieces.clear();
        for layer in &mut self.layers {
            if layer.key() == Some(&key) {
                match core::mem::replace(&mut layer.head, Head::Unknown) {
                    Head::InMemory(_, entry) if !is_dropped => {
                        reader.seen = reader.seen.max(entry.logged_at);
                        self.pieces.extend(entry.strings.iter().rev().cloned().map(Piece::Whole));
                        let layers = entry.layers.iter().rev();
                        self.pieces.extend(layers.map(|(parts, _)| Piece::InMemory(parts)));
                    }
                    Head::InRun(_, piece) if !is_dropped => self.pieces.push(piece),
                    _ => {}
                }
            }
            is_dropped |= layer.dropped.iter().any(|range| range.contains(&key));
        }
        self.assemble(key, reader, (schema, now), need).map(Some)
    }

    /// Returns the row that consists of the pieces.
    fn assemble(
        &mut self,
        key: Bytes,
        reader: &mut Reader<'_>,
        (schema, now): (&Schema, i64),
        need: Need<'_>,
    ) -> Result<Row, Stop> {
        if self.pieces.iter().any(|piece| !matches!(piece, Piece::Whole(_))) {
            let selection = need.select(&key);
            if let Some(row) = wide_row::select(&mut self.pieces, selection, (schema, now), reader)?
            {
                return Ok(row);
            }
        }
        self.strings.clear();
        let mut result = Ok(());
        for piece in self.pieces.drain(..) {
            result = result.and(piece.load(&mut self.strings, reader));
        }
        result?;
        let mut is_whole = true;
        let folded = Folded::new(&self.strings, |family, qualifier| {
            let needs = |it: &Matcher| {
                let Some((name, _)) = schema.family_by_id(family) else { return false };
                let is_needed = it.needs(name, qualifier);
                is_whole &= is_needed;
                is_needed
            };
            need.matcher().is_none_or(needs)
        })?;
        let row = schema.assemble(key, folded.into_cells(), now);
        if is_whole && row.cells.is_empty() && self.range.single_key().is_none() {
            reader.deleted_rows += 1;
        }
        Ok(row)
    }
}

impl<'a> Need<'a> {
    fn matcher(self) -> Option<&'a Matcher> {
        match self {
            Need::All => None,
            Need::Output(matcher, _) | Need::Verdict(matcher, _) => Some(matcher),
        }
    }

    fn select(self, key: &Bytes) -> Option<Selection<'a>> {
        match self {
            Need::All => None,
            Need::Output(matcher, seed) => Some(matcher.select(key.clone(), seed)),
            Need::Verdict(matcher, seed) => Some(matcher.select(key.clone(), seed).for_predicate()),
        }
    }
}

impl Layer<'_> {
    fn key(&self) -> Option<&Bytes> {
        match &self.head {
            Head::InMemory(key, _) => Some(key),
            Head::InRun(key, _) => Some(key),
            Head::Unknown | Head::End => None,
        }
    }

    fn advance(&mut self, range: &ByteRange, reader: &mut Reader<'_>) -> Result<(), Stop> {
        self.head = match &mut self.source {
            Source::Memtable(rows) => {
                reader.step(rows).map_or(Head::End, |(key, entry)| Head::InMemory(key, entry))
            }
            Source::Row(row) => row.take().map_or(Head::End, |it| Head::InMemory(it.0, it.1)),
            Source::Run(cursor) => {
                cursor.next(range, reader)?.map_or(Head::End, |it| Head::InRun(it.0, it.1))
            }
        };
        Ok(())
    }
}

impl RunCursor<'_> {
    fn next(
        &mut self,
        range: &ByteRange,
        reader: &mut Reader<'_>,
    ) -> Result<Option<(Bytes, Piece<'static>)>, Stop> {
        loop {
            if let Some(number) = reader.step(&mut self.block.1) {
                let (key, edits) = self.block.0.shared(number);
                return Ok(Some((key, Piece::Whole(edits))));
            }
            if let Some((id, rows, index, blocks)) = &mut self.file
                && let Some(number) = reader.step(blocks)
            {
                if let Some((key, parts)) = index.parts_of(number)? {
                    let mut scan_end = parts.end;
                    if reader.is_reversed {
                        blocks.end = parts.start;
                    } else {
                        blocks.start = parts.end;
                        scan_end = scan_end.max(blocks.end);
                    }
                    if !rows.contains(&key) {
                        continue;
                    }
                    let parts = StoredParts::new(*id, index.clone(), parts, scan_end);
                    return Ok(Some((key, Piece::InFile(parts))));
                }
                let (mut rest, is_reversed) = (blocks.clone(), reader.is_reversed);
                let later =
                    iter::from_fn(|| if is_reversed { rest.next_back() } else { rest.next() });
                let block = reader.block(*id, index, number, later, reader.read_ahead)?;
                self.block = (block.clone(), block.rows(rows));
                continue;
            }
            let Some(file) = reader.step(&mut self.files) else { return Ok(None) };
            let (index, rows) = (reader.index(file)?, range.intersection(&file.rows));
            if rows.single_key().is_some_and(|key| !index.may_contain(key)) {
                reader.counters.bloom_skips += 1;
                continue;
            }
            let blocks = index.blocks(&rows);
            self.file = Some((file.id, rows, index, blocks));
        }
    }
}

impl Reader<'_> {
    fn step<I: DoubleEndedIterator>(&self, items: &mut I) -> Option<I::Item> {
        if self.is_reversed { items.next_back() } else { items.next() }
    }

    fn find(&mut self, id: BlockId) -> Option<Block> {
        if let Some(block) = self.pinned.get(&id) {
            return Some(block.clone());
        }
        let block = self.cache.get(id)?;
        self.counters.cache_hits += 1;
        Some(Block(block.clone()))
    }

    fn index(&mut self, file: &File) -> Result<Block, Stop> {
        self.find((file.id, file.index)).ok_or_else(|| {
            let place = file.index..file.length.saturating_sub(FOOTER_BYTES).max(file.index);
            self.missing.push((file.id, vec![place]));
            Stop::Missing
        })
    }

    /// Returns a block of a file. If it is missing, `ahead` bytes of `later` ones are read with it.
    pub fn block(
        &mut self,
        file: FileId,
        index: &Block,
        number: usize,
        later: impl Iterator<Item = usize>,
        ahead: u64,
    ) -> Result<Block, Stop> {
        let place = index.place(number)?;
        if let Some(block) = self.find((file, place.start)) {
            return Ok(block);
        }
        let (mut places, mut spare) = (vec![place], ahead);
        for number in later {
            let place = index.place(number)?;
            // A row of which the cache has every other part would take a request for each.
            let is_needless = self.cache.contains((file, place.start)) && !index.is_part(number);
            if place.end - place.start > spare || is_needless {
                break;
            }
            spare -= place.end - place.start;
            places.push(place);
        }
        self.missing.push((file, places));
        Err(Stop::Missing)
    }
}
