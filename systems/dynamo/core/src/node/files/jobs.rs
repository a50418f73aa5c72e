//! All that a node does with files. Other threads run it, or the simulator does.

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;

use files::Files;
use lsm::table::Block;
use lsm::tree::{self, BlockId, Fetch, FileId, Flush, FlushError, Flushed, Unreadable};

use super::scans::{Scan, Scanned};
use crate::key::Partition;

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(crate) enum Job {
    /// Removes all files but these. It is the first job after a start.
    Tidy(BTreeSet<FileId>),
    Flush(Partition, Box<Flush>),
    Remove(Vec<FileId>),
    Fetch(Partition, Fetch),
    Scan(Box<Scan>),
}

pub(crate) enum Outcome {
    /// The files that should exist and do not.
    Tidied(Vec<FileId>),
    /// The result, and the index of the new file with its offset.
    Flushed(Flushed, Option<(u64, Block)>),
    Removed,
    Fetched(Vec<(BlockId, Block)>),
    Scanned(Scanned),
    Unreadable(Unreadable),
    Failed(files::Error),
}

impl Job {
    pub fn changes_files(&self) -> bool {
        matches!(self, Job::Tidy(_) | Job::Flush(..) | Job::Remove(_))
    }

    /// Returns the replica that a repair may patch at the end of this job.
    #[cfg(feature = "lab")]
    pub fn repaired_partition(&self) -> Option<Partition> {
        if let Job::Scan(scan) = self { scan.repaired_partition() } else { None }
    }

    pub fn run(&self, files: &mut impl Files) -> Outcome {
        match self {
            Job::Tidy(kept) => {
                tree::tidy(kept, files).map_or_else(Outcome::Failed, Outcome::Tidied)
            }
            Job::Flush(_, flush) => match flush.run(files) {
                Ok((flushed, index)) => Outcome::Flushed(flushed, index),
                Err(FlushError::Read(unreadable)) => Outcome::Unreadable(unreadable),
                Err(FlushError::Write(error)) => Outcome::Failed(error),
            },
            Job::Remove(ids) => {
                tree::remove(ids, files).map_or_else(Outcome::Failed, |()| Outcome::Removed)
            }
            Job::Fetch(_, fetch) => {
                fetch.run(files).map_or_else(Outcome::Unreadable, Outcome::Fetched)
            }
            Job::Scan(scan) => scan.run(files).map_or_else(Outcome::Unreadable, Outcome::Scanned),
        }
    }
}

/// Returns the reason for a failure as a phrase.
pub(super) fn describe(error: &files::Error) -> String {
    match error {
        files::Error::Missing => "their directory is missing".into(),
        files::Error::Full => "the disk is full".into(),
        files::Error::Failed(why) => why.clone(),
    }
}
