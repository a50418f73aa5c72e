//! A flush merges a sealed memtable with the newest files into one file.
//!
//! It takes each further file that is at most twice as large as all before it together. So the
//! sizes of a tree's files fall geometrically, and both their number and the rewrites of a version
//! grow with the logarithm of the tree's size over a memtable's.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::ops::ControlFlow;

use bytes::Bytes;
use files::Files;
use storage::tree::Position;

use super::bounds::Bounds;
use super::file::{File, FileId, Summary};
use super::layers::{Flushed, Tree};
use super::reader::Unreadable;
use super::retention::Retention;
use super::stream::Stream;
use super::version::Version;
use crate::table::{Block, BlockBuilder, TableWriter};

/// The factor by which a file that stays is larger than all newer layers together, at least.
const GROWTH: u64 = 2;

/// The bytes that are written at a time.
const WRITE_BYTES: usize = 512 << 10;

/// The work of writing one file. Nothing names that file until the owner logs the result. So after
/// a failure or a crash, the owner removes it and seals again.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Flush {
    id: FileId,
    inputs: Tree,
    /// Whether no older file stays.
    is_whole: bool,
    retention: Retention,
    block_bytes: usize,
    pub(crate) write_bytes: usize,
    syncs: bool,
}

/// The reason why a flush has failed.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum FlushError {
    /// One of its inputs is lost.
    Read(Unreadable),
    /// The disk does not take the new file.
    Write(files::Error),
}

/// The new file, from the first byte that is not written yet.
struct Output {
    table: TableWriter,
    block: BlockBuilder,
    summary: Summary,
    bytes: Vec<u8>,
}

impl Tree {
    /// Returns the number of files that the next flush should merge.
    pub fn files_to_merge(&self) -> usize {
        let mut newer = self.memory();
        let mut count = 0;
        for file in self.files.iter().rev() {
            if file.share > GROWTH * newer {
                break;
            }
            newer += file.share;
            count += 1;
        }
        count
    }

    /// Returns the flush of the sealed memtable together with this many files.
    ///
    /// # Panics
    /// Panics if no memtable is sealed, or if the tree has fewer files.
    pub fn flush(&self, merged: usize, retention: Retention, block_bytes: usize) -> Flush {
        let sealed = self.sealed.clone().expect("A flush follows a seal.");
        let id = sealed.id;
        let kept = self.files.len().checked_sub(merged).expect("It merges files that exist.");
        let mut inputs = Tree::default();
        inputs.sealed = Some(sealed);
        inputs.files = self.files[kept..].to_vec();
        Flush {
            id,
            inputs,
            is_whole: kept == 0,
            retention,
            block_bytes,
            write_bytes: WRITE_BYTES,
            syncs: true,
        }
    }
}

impl Flush {
    /// Returns the number of its file.
    pub fn id(&self) -> FileId {
        self.id
    }

    /// Returns the rule by which it drops versions, if it merges all layers. No version of the
    /// deletions in that rule is left afterwards.
    pub fn whole_retention(&self) -> Option<&Retention> {
        self.is_whole.then_some(&self.retention)
    }

    /// Makes it drop removals as if it merged all layers. That is a bug for the simulator to find.
    pub fn pretend_to_be_whole(&mut self) {
        self.is_whole = true;
    }

    /// Makes it return before the bytes of its file are durable. That is such a bug too.
    pub fn skip_sync(&mut self) {
        self.syncs = false;
    }

    /// Writes the file, and makes it durable. Also returns its index with the offset.
    ///
    /// # Errors
    /// Fails if the disk does. A part of the file may be left.
    pub fn run(
        &self,
        files: &mut impl Files,
    ) -> Result<(Flushed, Option<(u64, Block)>), FlushError> {
        let name = self.id.name();
        let mut output = Output {
            table: TableWriter::new(self.id.seal()),
            block: BlockBuilder::default(),
            summary: Summary::default(),
            bytes: Vec::new(),
        };
        let mut collector = self.retention.collector(self.is_whole);
        let mut written = 0;
        for section in self.sections() {
            let mut stream = Stream::new(&section, Position::FIRST);
            while stream.run(files, |version| {
                if collector.keeps(&version) {
                    output.add(&version, self.block_bytes);
                }
                match output.bytes.len() < self.write_bytes {
                    true => ControlFlow::Continue(()),
                    false => ControlFlow::Break(()),
                }
            })? {
                append(files, &name, &mut written, &mut output.bytes)?;
            }
        }
        let replaced = self.inputs.files.iter().map(File::id).collect();
        if output.summary.is_empty() {
            return Ok((Flushed { id: self.id, replaced, file: None }, None));
        }
        output.end_block();
        let (place, index) = output.table.finish(&mut output.bytes);
        append(files, &name, &mut written, &mut output.bytes)?;
        if self.syncs {
            files.sync(&name)?;
        }
        files.sync_name(&name)?;
        let offset = place.start;
        let file = Some(output.summary.into_file(self.id, place));
        Ok((Flushed { id: self.id, replaced, file }, Some((offset, index))))
    }

    /// Divides its inputs into ascending intervals, each without the files whose versions there are
    /// all deleted. Those are not read, so they may be large or damaged.
    fn sections(&self) -> impl Iterator<Item = Tree> {
        let deletions = &self.retention.deletions;
        let mut cuts = BTreeSet::from([Bytes::new()]);
        for (keys, revision) in deletions {
            if self.inputs.files.iter().any(|file| file.newest() < *revision) {
                cuts.insert(keys.start.clone());
                cuts.extend(keys.end.clone());
            }
        }
        let starts = Vec::from_iter(cuts);
        (0..starts.len()).map(move |place| {
            let start = &starts[place];
            let mut section = match starts.len() {
                1 => self.inputs.clone(),
                _ => {
                    let end = starts.get(place + 1).cloned();
                    self.inputs.restricted(&Bounds::new(start.clone(), end))
                }
            };
            for (_, revision) in deletions.iter().filter(|(keys, _)| keys.contains(start)) {
                section.files.retain(|file| file.newest() >= *revision);
            }
            section
        })
    }
}

impl Output {
    #[inline]
    fn add(&mut self, version: &Version<'_>, block_bytes: usize) {
        if self.block.size() == 0 {
            self.block.reserve(block_bytes);
        }
        self.summary.add(version);
        version.add_to(&mut self.block);
        if self.block.size() >= block_bytes {
            self.end_block();
        }
    }

    fn end_block(&mut self) {
        let block = self.block.end();
        if let Some(last) = block.count().checked_sub(1) {
            let note = Version::in_block(&block, last).revision().to_le_bytes();
            self.table.add(&block, &note, &mut self.bytes);
        }
    }
}

/// Moves bytes to the end of a file of this length. The first bytes create it.
fn append(
    files: &mut impl Files,
    name: &str,
    length: &mut u64,
    bytes: &mut Vec<u8>,
) -> Result<(), files::Error> {
    if *length == 0 {
        files.create(name)?;
    }
    files.write(name, *length, bytes)?;
    *length += bytes.len() as u64;
    bytes.clear();
    Ok(())
}

impl From<Unreadable> for FlushError {
    fn from(unreadable: Unreadable) -> FlushError {
        FlushError::Read(unreadable)
    }
}

impl From<files::Error> for FlushError {
    fn from(error: files::Error) -> FlushError {
        FlushError::Write(error)
    }
}
