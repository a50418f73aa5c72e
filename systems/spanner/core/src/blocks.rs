//! The cached blocks of a node's files, and the reads of files that have not begun.

use alloc::collections::btree_map::Entry;
use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::vec::Vec;

use lsm::table::Cache;
use lsm::tree::{BlockId, Fetch, FileId};

use crate::message::RangeId;
use crate::work::Job;

/// The blocks that one attempt of a request asks for at most.
pub const MAX_MISSES: usize = 64;

/// The blocks that a request keeps while it waits for more, if it can go on without them.
pub const MAX_PINS: usize = 256;

/// The block cache and the fetches, which the leaders and the gateway share.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Blocks {
    pub cache: Cache<FileId>,
    /// The jobs that only read, and that no thread has taken.
    pub jobs: VecDeque<Job>,
    /// The first block of each unfinished fetch, with the ranges whose leaders wait for it.
    awaited: BTreeMap<BlockId, BTreeSet<RangeId>>,
}

impl Blocks {
    /// Fetches blocks into the cache, and for the leader of a range if one waits.
    pub fn fetch(&mut self, fetches: Vec<Fetch>, waiter: Option<RangeId>) {
        for fetch in fetches {
            let entry = self.awaited.entry(fetch.first());
            if matches!(entry, Entry::Vacant(_)) {
                self.jobs.push_back(Job::Fetch(fetch));
            }
            entry.or_default().extend(waiter);
        }
    }

    /// Ends a fetch, and returns the ranges that have waited for it.
    pub fn end_fetch(&mut self, fetch: &Fetch) -> BTreeSet<RangeId> {
        self.awaited.remove(&fetch.first()).unwrap_or_default()
    }
}
