//! The jobs that read and change files. Other threads run them, or the simulator does.

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::ops::ControlFlow;

use files::Files;

use crate::table::Block;
use crate::tree::{
    self, BlockId, Fetch, File, FileId, Flush, FlushError, Flushed, Position, Stream, Tree,
    Unreadable,
};

/// A job of the owner that only reads files.
pub trait Read {
    /// Its result.
    type Output;

    /// Returns the files that must stay until it has ended.
    fn files(&self) -> &[File];

    /// Returns whether it may take so long that other reads should overtake it.
    fn is_long(&self) -> bool {
        false
    }

    /// Reads the files.
    ///
    /// # Errors
    /// Fails if one cannot be read.
    fn run(&self, files: &impl Files) -> Result<Self::Output, Unreadable>;
}

/// Work on files.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Job<R> {
    /// Removes all files but these. It is the first job after a start, and is repeated if it fails.
    RemoveOrphans(BTreeSet<FileId>),
    /// Writes a file.
    Flush(Box<Flush>),
    /// Removes files, which have these lengths.
    Remove(BTreeMap<FileId, u64>),
    /// Reads blocks for the cache.
    Fetch(Fetch),
    /// Reads the parts that trees have of a suspect file.
    Reread(FileId, Vec<File>),
    /// Runs a read of the owner.
    Read(R),
}

/// The result of a job.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Outcome<O> {
    /// The files that should exist and do not.
    Missing(Vec<FileId>),
    /// The files that a removal has left, each with its error.
    NotRemoved(BTreeMap<FileId, files::Error>),
    /// The result of a flush, and the index of the new file with its offset.
    Flushed(Flushed, Option<(u64, Block)>),
    /// The blocks of a fetch.
    Fetched(Vec<(BlockId, Block)>),
    /// The result of the owner's read.
    Read(O),
    /// A reread has succeeded.
    Intact,
    /// A file cannot be read.
    Unreadable(Unreadable),
    /// The disk has failed in another way.
    Failed(files::Error),
}

impl<R: Read> Job<R> {
    /// Returns whether it writes or removes files.
    pub fn changes_files(&self) -> bool {
        matches!(self, Job::RemoveOrphans(_) | Job::Flush(_) | Job::Remove(_))
    }

    /// Runs it, and waits for the disk.
    pub fn run(&self, files: &mut impl Files) -> Outcome<R::Output> {
        match self {
            Job::RemoveOrphans(ids) => {
                tree::tidy(ids, files).map_or_else(Outcome::Failed, Outcome::Missing)
            }
            Job::Flush(flush) => match flush.run(files) {
                Ok((flushed, index)) => Outcome::Flushed(flushed, index),
                Err(FlushError::Read(unreadable)) => Outcome::Unreadable(unreadable),
                Err(FlushError::Write(error)) => Outcome::Failed(error),
            },
            Job::Remove(ids) => {
                let results = ids.keys().map(|id| (*id, tree::remove(&[*id], files)));
                Outcome::NotRemoved(results.filter_map(|(id, it)| Some((id, it.err()?))).collect())
            }
            Job::Fetch(it) => it.run(files).map_or_else(Outcome::Unreadable, Outcome::Fetched),
            Job::Reread(_, parts) => {
                reread(parts, files).map_or_else(Outcome::Unreadable, |()| Outcome::Intact)
            }
            Job::Read(read) => read.run(files).map_or_else(Outcome::Unreadable, Outcome::Read),
        }
    }
}

fn reread(parts: &[File], files: &impl Files) -> Result<(), Unreadable> {
    for tree in parts.iter().map(Tree::of_file) {
        Stream::new(&tree, Position::FIRST).run(files, |_| ControlFlow::Continue(()))?;
    }
    Ok(())
}
