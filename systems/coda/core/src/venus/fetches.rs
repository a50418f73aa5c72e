//! Downloads that take only what the cache lacks.
//!
//! A fetch first asks for the layout of a blob, which tells its holes and the sum of each piece.
//! It then asks for the recipe and the layers of one piece after another. The layers that an
//! earlier version of the file contains come from the cache, if that still has it.

use alloc::vec::Vec;

use files::Files;
use replica::Operation;

use super::appends::Filling;
use super::blocks::{self, Addition, Block, Blocks, Stored, WHOLE};
use super::eviction::MIN_STREAMED_BYTES;
use super::state::Record;
use super::{Error, Venus};
use crate::checksum::Sum;
use crate::interface::{Query, Reply};
use crate::layout::{Recipe, Summary, size_of};
use crate::object::{Blob, Contents, Piece};
use crate::server::{Request, Response};
use crate::spans::{self, Span};
use crate::version::{Id, VersionVector};

/// The part of a blob that a fetch brings into the cache.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Goal {
    /// No bytes, but the places of the holes.
    Layout,
    /// All that a program needs to open it: all of it, unless it is so large that it is streamed.
    Opening,
    /// All of it.
    Whole,
    /// The piece with this index.
    Piece(u32),
}

/// A download in progress. A driver alternates [`Venus::advance`] and [`Fetch::receive`].
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
#[must_use = "it must be passed to `end_fetch`"]
pub struct Fetch {
    object: Id,
    blob: Blob,
    goal: Goal,
    /// The layout so far, and the index at which it goes on.
    summaries: Vec<Summary>,
    next_page: Option<u32>,
    /// Whether the cache has refused the whole blob once.
    has_lacked_room: bool,
    /// The index of the last piece that it has begun.
    cursor: Option<u32>,
    arrival: Option<Arrival>,
}

/// The piece in progress.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Arrival {
    /// The piece as the servers know it.
    piece: Piece,
    recipe: Option<Recipe>,
    /// The number of its first layers that come from the cache, once that is decided.
    known: Option<usize>,
    /// The number of further layers that have arrived, and their bytes.
    layers: usize,
    bytes: Vec<u8>,
}

impl Fetch {
    /// Takes the response to the last request.
    ///
    /// # Errors
    /// Fails with [`Error::Lost`] if the servers no longer have the blob.
    pub fn receive(&mut self, response: Response) -> Result<(), Error> {
        match (response, &mut self.arrival) {
            (Response::Reply(Reply::Layout(more, next_page)), _) => {
                self.summaries.extend(more);
                self.next_page = next_page;
            }
            (Response::Reply(Reply::Recipe(recipe)), Some(it)) => it.recipe = Some(recipe),
            (Response::Piece(bytes), Some(arrival)) => {
                arrival.layers += 1;
                arrival.bytes.extend_from_slice(&bytes);
            }
            _ => return Err(Error::Lost),
        }
        Ok(())
    }
}

impl<F: Files> Venus<F> {
    /// Begins to fetch the blob of an object.
    pub fn begin_fetch(&mut self, object: Id, blob: Blob, goal: Goal) -> Fetch {
        *self.cache.fetching.entry(blob.id).or_default() += 1;
        Fetch {
            object,
            blob,
            goal,
            summaries: Vec::new(),
            next_page: Some(0),
            has_lacked_room: false,
            cursor: None,
            arrival: None,
        }
    }

    /// Ends a fetch, whether or not it is complete. The pieces that have arrived stay.
    pub fn end_fetch(&mut self, fetch: Fetch) {
        let blob = fetch.blob.id;
        let count = self.cache.fetching.remove(&blob).expect("A fetch ends once.");
        if count > 1 {
            self.cache.fetching.insert(blob, count - 1);
        }
        if self.is_cached(&fetch.blob) {
            self.set_predecessor(fetch.object, None);
        }
        self.release(blob);
    }

    /// Stores what has arrived. Returns the next request, or `None` at the goal.
    ///
    /// # Errors
    /// Fails if the bytes do not fit their checksum, or if the cache has no room. After
    /// [`Error::NoSpace`], the driver may make room and call again.
    pub fn advance(&mut self, fetch: &mut Fetch) -> Result<Option<Request>, Error> {
        let ask = |query| Ok(Some(Request::Call(Operation::Read(query))));
        if !self.cache.entries.contains_key(&fetch.blob.id) {
            // The file has moved on to another version, which the servers may not even have.
            if matches!(fetch.goal, Goal::Piece(_)) {
                return Ok(None);
            }
            if let Some(from) = fetch.next_page {
                return ask(Query::Layout(fetch.blob, from));
            }
            self.add_layout(fetch)?;
            fetch.cursor = None;
        }
        let volume = self.identity().ok_or(Error::Stale)?.volume;
        loop {
            let Some(mut arrival) = fetch.arrival.take() else {
                let Some(piece) = self.next_piece(fetch)? else { return Ok(None) };
                fetch.cursor = Some(piece.index);
                let bytes = Vec::new();
                fetch.arrival =
                    Some(Arrival { piece, recipe: None, known: None, layers: 0, bytes });
                return ask(Query::Recipe(piece));
            };
            let result = self.next_request(fetch, &mut arrival, volume);
            if !matches!(result, Ok(None)) {
                fetch.arrival = Some(arrival);
                return result;
            }
        }
    }

    /// Keeps a replaced version of a file for the fetch of the next one, in place of the last.
    pub(super) fn set_predecessor(&mut self, object: Id, contents: Option<Contents>) {
        let former = match contents {
            Some(contents) => self.cache.predecessors.insert(object, contents),
            None => self.cache.predecessors.remove(&object),
        };
        former.and_then(|it| it.blob()).into_iter().for_each(|blob| self.release(blob.id));
    }

    /// Returns the next request for a piece, or else stores it.
    fn next_request(
        &mut self,
        fetch: &Fetch,
        arrival: &mut Arrival,
        volume: u64,
    ) -> Result<Option<Request>, Error> {
        let Some(recipe) = arrival.recipe.clone() else {
            return Ok(Some(Request::Call(Operation::Read(Query::Recipe(arrival.piece)))));
        };
        let earlier = self.earlier_block(fetch, arrival.piece.index)?;
        let mut known = *arrival.known.get_or_insert_with(|| {
            let is_known = |id| earlier.as_ref().is_some_and(|(_, version)| version.contains(id));
            recipe.layers.iter().take_while(|layer| is_known(layer.piece.blob.id)).count()
        });
        loop {
            if let Some(layer) = recipe.layers.get(known + arrival.layers) {
                return Ok(Some(Request::DownloadLayer(volume, *layer)));
            }
            let earlier = earlier.as_ref().map(|(block, _)| block);
            if self.add_piece(fetch, arrival, &recipe, earlier)? {
                return Ok(None);
            }
            if known == 0 {
                return Err(Error::Disk("the servers have other bytes than were written".into()));
            }
            // The earlier version has left the cache meanwhile, or had other bytes after all.
            known = 0;
            arrival.known = Some(0);
            arrival.layers = 0;
            arrival.bytes.clear();
        }
    }

    /// Adds a blob whose pieces are absent, unless an earlier version has them.
    fn add_layout(&mut self, fetch: &Fetch) -> Result<(), Error> {
        let mut blocks = Blocks::default();
        for it in &fetch.summaries {
            blocks.insert(it.index, Block::absent(it.sum, it.bytes));
        }
        let stored = Stored { blob: fetch.blob, object: fetch.object, delta: None, blocks };
        if !stored.fits_checksum() {
            return Err(Error::Disk("the servers have other bytes than were written".into()));
        }
        let Some((earlier, version)) = self.earlier_version(fetch)? else {
            return self.record(Record::Added(Addition { stored, base: None }));
        };
        self.cache.touch(earlier);
        let (old, count) = (&self.cache.entries[&earlier].stored.blocks, fetch.blob.piece_count());
        let mut changed = Blocks::default();
        for (index, _) in old.from(0).take_while(|(index, _)| *index < count) {
            if stored.blocks.get(index).is_none() {
                changed.insert(index, Block::hole());
            }
        }
        for it in &fetch.summaries {
            let is_same =
                |block: &Block| block.sum.is_some() && (it.sum.is_none() || it.sum == block.sum);
            if !version.contains(it.writer) || !old.get(it.index).is_some_and(is_same) {
                changed.insert(it.index, Block::absent(it.sum, it.bytes));
            }
        }
        let joined = Stored { blocks: old.clone().overlaid(count, changed.clone()), ..stored };
        self.record(Record::Added(if joined.fits_checksum() {
            Addition { stored: Stored { blocks: changed, ..stored }, base: Some((earlier, count)) }
        } else {
            Addition { stored, base: None }
        }))
    }

    /// Returns the next piece that the goal needs.
    fn next_piece(&mut self, fetch: &mut Fetch) -> Result<Option<Piece>, Error> {
        let is_admitted = match fetch.goal {
            Goal::Layout => false,
            Goal::Piece(_) => fetch.cursor.is_none(),
            Goal::Opening | Goal::Whole => fetch.cursor.is_some() || self.admit(fetch)?,
        };
        let entry = self.cache.entries.get_mut(&fetch.blob.id).ok_or(Error::Stale)?;
        let mut absent =
            entry.stored.blocks.from(fetch.cursor.unwrap_or(0)).filter(|it| it.1.is_absent());
        let index = match fetch.goal {
            _ if !is_admitted => None,
            Goal::Piece(index) => {
                entry.stored.blocks.get(index).is_some_and(Block::is_absent).then_some(index)
            }
            _ => absent.next().map(|(index, _)| index),
        };
        drop(absent);
        let Some(index) = index else { return Ok(None) };
        if !entry.needed.contains(&index) {
            entry.needed = [index; 2];
        }
        Ok(Some(Piece { blob: self.source(&self.cache.entries[&fetch.blob.id]), index }))
    }

    /// Makes room for all of a blob. Returns false if it is streamed instead.
    fn admit(&mut self, fetch: &mut Fetch) -> Result<bool, Error> {
        let blocks = &self.cache.entries[&fetch.blob.id].stored.blocks;
        let (size, missing) =
            (blocks.size(), blocks.values().map(|it| u64::from(it.missing)).sum());
        if missing == 0 {
            return Ok(true);
        }
        let may_stream = fetch.goal == Goal::Opening && fetch.blob.size > MIN_STREAMED_BYTES;
        if !may_stream && size > self.settings.limit {
            return Err(Error::TooLarge);
        }
        if !may_stream || size <= self.capacity()? / 2 {
            match self.make_room(missing) {
                Err(Error::NoSpace) if may_stream && fetch.has_lacked_room => {}
                room => return room.map(|()| true).inspect_err(|_| fetch.has_lacked_room = true),
            }
        }
        self.cache.streamed.insert(fetch.blob.id);
        Ok(false)
    }

    /// Stores a piece whose layers have arrived. Returns false if it does not fit its sum.
    fn add_piece(
        &mut self,
        fetch: &Fetch,
        arrival: &Arrival,
        recipe: &Recipe,
        earlier: Option<&Block>,
    ) -> Result<bool, Error> {
        let (blob, index) = (fetch.blob.id, arrival.piece.index);
        let known = size_of(&recipe.layers[..arrival.known.unwrap_or(0)]);
        let mut block = Block::hole();
        if let Some(earlier) = earlier {
            let spans =
                recipe.spans.stored_before(known).flat_map(|it| earlier.spans.within(it.range()));
            block.spans = spans.map(|span| Span { write: 0, ..span }).collect();
            block.file = earlier.file;
        } else if known > 0 {
            return Ok(false);
        }
        let (mut sum, mut bytes) = (block.sum_of(&self.files, index, WHOLE)?, Vec::new());
        for span in recipe.spans.stored_from(known) {
            let place = (span.offset - known) as usize..(span.end_offset() - known) as usize;
            let Some(part) = arrival.bytes.get(place) else { return Ok(false) };
            sum = sum ^ Sum::of(blocks::start_of(index) + u64::from(span.start), part);
            bytes.extend_from_slice(part);
        }
        let stored = &self.cache.entries[&blob].stored;
        if !fits(stored, index, sum) {
            return Ok(false);
        }
        block.sum = Some(sum);
        let ranges = spans::ranges(recipe.spans.stored_from(known));
        let filling =
            Filling { ranges: &ranges, bytes: &bytes, write: 0, budget: self.budget(Some(blob)) };
        let block = self.fill(block, &filling)?;
        let file = block.file;
        file.into_iter().for_each(|file| self.cache.note_download(file));
        let recorded = self.record(Record::Fetched { blob, index, block });
        self.cache.release(file);
        recorded.map(|()| true)
    }

    /// Returns a version in the cache from which the blob descends, with the writes in it.
    fn earlier_version(&mut self, fetch: &Fetch) -> Result<Option<(Id, VersionVector)>, Error> {
        let Some(current) = self.names().get(fetch.object) else { return Ok(None) };
        let (old, new) = if current.contents.blob() == Some(fetch.blob) {
            (self.cache.predecessors.get(&fetch.object).cloned(), Some(current.contents))
        } else {
            (Some(current.contents), self.progress.awaited_contents(fetch.object))
        };
        let Some((old, new)) = old.zip(new) else { return Ok(None) };
        match old.blob() {
            Some(blob)
                if new.blob() == Some(fetch.blob)
                    && new.version.descends_from(&old.version)
                    && self.is_intact(blob)? =>
            {
                Ok(Some((blob.id, old.version)))
            }
            _ => Ok(None),
        }
    }

    /// Returns the block of such a version, if the cache has it.
    fn earlier_block(
        &mut self,
        fetch: &Fetch,
        index: u32,
    ) -> Result<Option<(Block, VersionVector)>, Error> {
        let Some((blob, version)) = self.earlier_version(fetch)? else { return Ok(None) };
        let block = self.cache.entries[&blob].stored.blocks.get(index).filter(|it| !it.is_absent());
        Ok(block.map(|block| (block.clone(), version)))
    }
}

/// Returns whether a piece may have a sum. Those of a plain blob can only be checked together.
fn fits(stored: &Stored, index: u32, sum: Sum) -> bool {
    let Some(block) = stored.blocks.get(index) else { return false };
    if let Some(expected) = block.sum {
        return sum == expected;
    }
    let mut others = stored.blocks.from(0).filter(|(other, _)| *other != index);
    let total = others.try_fold(sum, |total, (_, block)| Some(total ^ block.sum?));
    total.is_none_or(|total| total == Sum::from_checksum(stored.blob.size, stored.blob.checksum))
}
