//! How a read gets its blocks: from the cache, or by naming them for a later attempt.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;
use core::fmt::{self, Display};
use core::ops::Range;

use files::Files;

use super::file::{File, FileId};
use crate::table::{Block, Cache, Damaged};

/// The blocks of one fetch. It bounds their memory, however well they are compressed.
const MAX_FETCHED_BLOCKS: usize = 32;

/// A file, and the offset of a block in it.
pub type BlockId = (FileId, u64);

/// The blocks for which a read has waited. With them, each attempt comes further than the last,
/// whatever the cache evicts.
pub type Pins = BTreeMap<BlockId, Block>;

/// A read lacks blocks. Its [`Reader`] names them.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Missing;

/// One attempt's access to blocks.
pub struct Reader<'a> {
    cache: &'a Cache<FileId>,
    pins: &'a Pins,
    /// The bytes to read beyond a missing block, if the read goes on there.
    pub read_ahead: u64,
    fetches: Vec<Fetch>,
}

/// A read of adjacent blocks of a file. An attempt needs the first of them.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Fetch {
    file: FileId,
    places: Vec<Range<u64>>,
}

/// A file that cannot be read, and the reason.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Unreadable {
    /// The file.
    pub file: FileId,
    reason: String,
}

impl<'a> Reader<'a> {
    /// Begins an attempt.
    pub fn new(cache: &'a Cache<FileId>, pins: &'a Pins) -> Reader<'a> {
        Reader { cache, pins, read_ahead: 0, fetches: Vec::new() }
    }

    /// Returns the number of fetches that the attempt has asked for.
    pub fn misses(&self) -> usize {
        self.fetches.len()
    }

    /// Ends the attempt, and returns what it has lacked.
    pub fn into_fetches(self) -> Vec<Fetch> {
        self.fetches
    }

    pub(super) fn index(&mut self, file: &File) -> Result<&'a Block, Missing> {
        if let Some(index) = self.find((file.id, file.index.start)) {
            return Ok(index);
        }
        Err(self.ask(Fetch { file: file.id, places: vec![file.index.clone()] }))
    }

    /// Returns the block with a number in an index. If it is missing, some later ones are fetched
    /// with it, as long as the blocks before them end before a key.
    pub(super) fn block(
        &mut self,
        file: FileId,
        index: &Block,
        number: usize,
        end: &[u8],
    ) -> Result<&'a Block, Missing> {
        let first = place(index, number);
        if let Some(block) = self.find((file, first.start)) {
            return Ok(block);
        }
        let limit = first.end + self.read_ahead;
        let mut places = vec![first];
        for later in number + 1..index.count().min(number + MAX_FETCHED_BLOCKS) {
            let place = place(index, later);
            let is_needed = index.pair(later - 1).0 < end;
            if !is_needed || place.end > limit || self.cache.contains((file, place.start)) {
                break;
            }
            places.push(place);
        }
        Err(self.ask(Fetch { file, places }))
    }

    #[inline]
    fn find(&self, id: BlockId) -> Option<&'a Block> {
        self.cache.get(id).or_else(|| self.pins.get(&id))
    }

    fn ask(&mut self, fetch: Fetch) -> Missing {
        if self.fetches.iter().all(|known| known.first() != fetch.first()) {
            self.fetches.push(fetch);
        }
        Missing
    }
}

impl Fetch {
    /// Returns the block that the attempt needs.
    pub fn first(&self) -> BlockId {
        (self.file, self.places[0].start)
    }

    /// Reads the blocks. Those after the first are left out from a damaged one on.
    ///
    /// # Errors
    /// Fails if the first block cannot be read, or is damaged.
    pub fn run(&self, files: &impl Files) -> Result<Vec<(BlockId, Block)>, Unreadable> {
        let (file, start) = self.first();
        let end = self.places[self.places.len() - 1].end;
        let fail = |reason: String| Unreadable { file, reason };
        let bytes = match files.read(&file.name(), start, (end - start) as usize) {
            Ok(bytes) => bytes,
            Err(files::Error::Failed(reason)) => return Err(fail(reason)),
            Err(_) => return Err(fail("it is missing".into())),
        };
        let mut blocks = Vec::with_capacity(self.places.len());
        for place in &self.places {
            let sealed = bytes.get((place.start - start) as usize..(place.end - start) as usize);
            match Block::open(file.seal(), place.start, sealed.unwrap_or_default()) {
                Ok(block) => blocks.push(((file, place.start), block)),
                Err(Damaged) if blocks.is_empty() => {
                    return Err(fail(format!("at byte {start}, {Damaged}")));
                }
                Err(Damaged) => break,
            }
        }
        Ok(blocks)
    }
}

impl Display for Unreadable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the file {} cannot be read: {}", self.file, self.reason)
    }
}

fn place(index: &Block, number: usize) -> Range<u64> {
    index.entry(number).expect("The seal shows who wrote the index.").0
}
