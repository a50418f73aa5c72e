//! The segments of a collector: appending, deleting the oldest, and recovery.
//!
//! Segments are files with rising numbers. Only the newest one grows, and a commit is synced before
//! the next one is written. So only the last commit of the newest segment can be torn, and only
//! if the file `synced` does not cover it. Anything else that is unreadable is damage, which costs
//! the damaged blocks and is reported. So is a segment that is missing, or shorter than that file
//! says. A start puts an empty file in place of a missing one. An operator ends the reports about a
//! segment by removing its file after such a start.

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use files::{Error, Files};

use crate::Mutant;
use crate::block::{self, Block, Place, Stored};
use crate::index::{Index, Segment, Steps};
use crate::synced::{self, Slots};

/// The size of a segment, unless the store is small. Recovery reads one at a time.
const SEGMENT_BYTES: u64 = 8 << 20;

/// The bounds of a store.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Bounds {
    /// The bytes of all segments. It must hold a segment and the largest block.
    pub disk_bytes: u64,
    /// The bytes of a segment, unless it has only one block.
    pub segment_bytes: u64,
    /// The bytes of the index, apart from the last commit.
    pub index_bytes: u64,
}

/// The writer of a collector's files. Its index has only what is durable.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Store {
    index: Index,
    synced: Slots,
    bounds: Bounds,
    mutant: Option<Mutant>,
    /// The bytes of a torn commit that recovery has discarded.
    pub discarded: u64,
    /// The same bytes if they may be acknowledged in a folder without records of syncs. That is so
    /// if the first bad block has its full length, or an intact one follows it. Reads then warn
    /// until the next restart.
    pub suspect: u64,
}

/// The reason why a store cannot be opened.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum OpenError {
    /// The disk has failed.
    Files(Error),
    /// The file with this name has another version of the format.
    Version(String, u32),
}

impl From<Error> for OpenError {
    fn from(error: Error) -> OpenError {
        OpenError::Files(error)
    }
}

/// Returns the name of a segment.
pub fn file_name(number: u64) -> String {
    format!("{number:016x}.spans")
}

fn number_of(name: &str) -> Option<u64> {
    let number = u64::from_str_radix(name.strip_suffix(".spans")?, 16).ok()?;
    (file_name(number) == name && number < u64::MAX / 2).then_some(number)
}

impl Bounds {
    /// Returns the bounds for a size on disk. A deletion frees at most a sixteenth of it. The index
    /// usually needs a hundredth, and reaches its bound only if spans have almost no content.
    pub fn for_disk(disk_bytes: u64) -> Bounds {
        let part = disk_bytes / 16;
        Bounds { disk_bytes, segment_bytes: part.min(SEGMENT_BYTES), index_bytes: part }
    }
}

impl Store {
    /// Reads all segments, discards a torn commit, and deletes what exceeds the bounds.
    ///
    /// # Errors
    /// Fails if the disk does, or if a segment has another version.
    pub fn open(
        files: &mut impl Files,
        bounds: Bounds,
        mutant: Option<Mutant>,
    ) -> Result<Store, OpenError> {
        Store::open_with_progress(files, bounds, mutant, |_, _| {})
    }

    /// Opens a store as [`Store::open`] does. Before each segment, `report` gets the number of
    /// segments that have been read, and that of all.
    ///
    /// # Errors
    /// Fails for the same reasons.
    pub fn open_with_progress(
        files: &mut impl Files,
        bounds: Bounds,
        mutant: Option<Mutant>,
        report: impl FnMut(usize, usize),
    ) -> Result<Store, OpenError> {
        Store::open_with_steps(files, bounds, Steps::default(), mutant, report)
    }

    pub(crate) fn open_with_steps(
        files: &mut impl Files,
        bounds: Bounds,
        steps: Steps,
        mutant: Option<Mutant>,
        mut report: impl FnMut(usize, usize),
    ) -> Result<Store, OpenError> {
        let mut synced = read_slots(files)?;
        let numbers = find_segments(files, &mut synced)?;
        let index = Index { steps, ..Index::default() };
        let mut store = Store { index, synced, bounds, mutant, discarded: 0, suspect: 0 };
        for (at, &number) in numbers.iter().enumerate() {
            report(at, numbers.len());
            let segment = store.recover(files, number, at + 1 == numbers.len())?;
            match at {
                0 => store.index.active = segment,
                _ => store.index.push(segment),
            }
        }
        // A killed process leaves bytes and names that a power cut could still undo.
        let name = file_name(store.index.active.number);
        files.sync(&name)?;
        files.sync_name(&name)?;
        store.make_room(files, 0)?;
        for segment in store.index.segments() {
            ignore_full(store.synced.write(files, segment))?;
        }
        ignore_full(synced::sync(files))?;
        Ok(store)
    }

    /// Returns the index.
    pub fn index(&self) -> &Index {
        &self.index
    }

    pub(crate) fn mutant(&self) -> Option<Mutant> {
        self.mutant
    }

    /// Makes blocks durable, with two syncs for each segment that they reach.
    ///
    /// # Errors
    /// After [`Error::Full`], the store is intact, and may have some of the blocks. After any other
    /// error, it must be opened again.
    pub fn append(&mut self, files: &mut impl Files, mut blocks: &[Block]) -> Result<(), Error> {
        while let Some(first) = blocks.first() {
            let (used, limit) = (self.index.active.totals.bytes, self.bounds.segment_bytes);
            if used > 0 && used + first.length() > limit {
                self.begin_segment(files)?;
            }
            let mut end = self.index.active.totals.bytes;
            let fitting = blocks.iter().take_while(|block| {
                end += block.length();
                end <= limit
            });
            let (now, later) = blocks.split_at(fitting.count().max(1));
            self.commit(files, now)?;
            blocks = later;
        }
        Ok(())
    }

    fn commit(&mut self, files: &mut impl Files, blocks: &[Block]) -> Result<(), Error> {
        let (segment, commit) = (self.index.active.number, self.index.active.totals.bytes);
        let length: u64 = blocks.iter().map(Block::length).sum();
        let (name, mut bytes) = (file_name(segment), Vec::with_capacity(length as usize));
        for block in blocks {
            block.write(Place { segment, offset: commit + bytes.len() as u64, commit }, &mut bytes);
        }
        if self.mutant != Some(Mutant::DeletesLate) {
            self.make_room(files, length)?;
        }
        if let Err(error) = files.write(&name, commit, &bytes) {
            // The remains would look like damage once this segment is sealed.
            let undone = files.truncate(&name, commit).and_then(|()| files.sync(&name));
            return Err(undone.map_or_else(|why| Error::Failed(format!("{why:?}")), |()| error));
        }
        if self.mutant != Some(Mutant::SkipsSync) {
            files.sync(&name)?;
        }
        for block in blocks {
            self.index.active.add(&block.summary, block.length(), self.index.steps);
        }
        let end = commit + bytes.len() as u64;
        assert_eq!(self.index.active.totals.bytes, end, "The index ends where the segment does.");
        if self.mutant != Some(Mutant::SkipsSync) {
            self.synced.write(files, &self.index.active)?;
            synced::sync(files)?;
        }
        self.make_room(files, 0)
    }

    fn begin_segment(&mut self, files: &mut impl Files) -> Result<(), Error> {
        let number = self.index.active.number + 1;
        files.create(&file_name(number))?;
        if self.mutant != Some(Mutant::ForgetsName) {
            files.sync_name(&file_name(number))?;
        }
        self.index.push(Segment::new(number));
        Ok(())
    }

    /// Deletes the oldest segments until these further bytes fit. Each deletion is durable before
    /// the next step, so a power cut leaves no gap, and never more than the bound.
    fn make_room(&mut self, files: &mut impl Files, needed: u64) -> Result<(), Error> {
        while let Some(newest) = self.index.sealed.len().checked_sub(1) {
            let (totals, bounds) = (self.index.totals(), self.bounds);
            if totals.bytes + needed <= bounds.disk_bytes && totals.memory <= bounds.index_bytes {
                break;
            }
            let at = if self.mutant == Some(Mutant::DeletesNewest) { newest } else { 0 };
            let number = self.index.sealed[at].number;
            self.synced.prepare_deletion(files, number)?;
            let name = file_name(number);
            match files.remove(&name) {
                // An operator may have made room by hand.
                Ok(()) | Err(Error::Missing) => files.sync_name(&name)?,
                Err(error) => return Err(error),
            }
            self.index.remove(at);
        }
        let oldest = self.index.segments().next().expect("There is an active segment.");
        ignore_full(self.synced.erase_stale(files, oldest.number))
    }

    fn recover(
        &mut self,
        files: &mut impl Files,
        number: u64,
        is_newest: bool,
    ) -> Result<Segment, OpenError> {
        let name = file_name(number);
        let bytes = files.read(&name, 0, usize::MAX)?;
        let blocks = block::scan(&bytes, number, 0);
        let blocks = blocks.map_err(|version| OpenError::Version(name.clone(), version))?;
        let recorded = self.synced.get(number).map_or(0, |record| record.end);
        let mut end = recorded.max(bytes.len() as u64);
        if is_newest && self.mutant != Some(Mutant::KeepsTornWrite) {
            let intact = end_of_last_commit(&blocks).max(recorded);
            let torn = bytes.get(intact as usize..).unwrap_or_default();
            self.discarded = torn.len() as u64;
            let has_later = blocks.last().is_some_and(|last| last.place.offset > intact);
            if has_later || block::looks_whole(torn, number, intact) {
                self.suspect = self.discarded;
            }
            if !torn.is_empty() {
                files.truncate(&name, intact)?;
            }
            end = intact;
        }
        let mut segment = Segment::new(number);
        for block in blocks.iter().filter(|block| block.place.offset < end) {
            segment.skip_to(block.place.offset);
            segment.add(&block.summary, block.bytes.len() as u64, self.index.steps);
        }
        segment.skip_to(end);
        Ok(segment)
    }
}

fn read_slots(files: &impl Files) -> Result<Slots, OpenError> {
    let synced = Slots::read(files)?;
    if let Some(later) = synced.records().find(|record| record.version != synced::VERSION) {
        return Err(OpenError::Version(synced::FILE.into(), later.version));
    }
    Ok(synced)
}

/// Returns the numbers of the segments that have files.
pub(crate) fn list_segments(files: &impl Files) -> Result<BTreeSet<u64>, Error> {
    Ok(files.list()?.iter().filter_map(|name| number_of(name)).collect())
}

/// Returns the numbers of all segments in ascending order, and at least one. Each then has a file.
fn find_segments(files: &mut impl Files, synced: &mut Slots) -> Result<Vec<u64>, Error> {
    let mut numbers = list_segments(files)?;
    let oldest = numbers.first().copied();
    let is_lost = |segment| !numbers.contains(&segment) && synced.expects(segment, oldest);
    for record in Vec::from_iter(synced.records().filter(|record| is_lost(record.segment))) {
        if record.is_reported || record.end == 0 {
            // The number may be used again.
            ignore_full(synced.erase(files, record.segment))?;
        } else {
            let name = file_name(record.segment);
            files.create(&name)?;
            files.sync_name(&name)?;
            numbers.insert(record.segment);
        }
    }
    if numbers.is_empty() {
        files.create(&file_name(1))?;
        numbers.insert(1);
    }
    Ok(Vec::from_iter(numbers))
}

/// Lets a store open on a full disk, where it still serves reads.
fn ignore_full(result: Result<(), Error>) -> Result<(), Error> {
    if result == Err(Error::Full) { Ok(()) } else { result }
}

/// Returns the first gap in the last commit of which a block is intact, or else its end.
fn end_of_last_commit(blocks: &[Stored]) -> u64 {
    let start = blocks.last().map_or(0, |last| last.place.commit.min(last.place.offset));
    blocks.iter().fold(start, |end, block| match block.place.offset == end {
        true => end + block.bytes.len() as u64,
        false => end,
    })
}
