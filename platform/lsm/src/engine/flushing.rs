//! Chooses the next flush and its files, and says when writers must wait. One flush runs at a time.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::cmp::Reverse;
use core::mem;

use super::{Engine, Event, Job, Notice, Outcome, Read, describe};
use crate::tree::{Flush, Retention, Tree};

/// Of the memtables with this share of the largest one, the one that is longest unchanged is
/// flushed. The halves that a sequential load leaves behind are among them.
const CANDIDATE_DIVISOR: u64 = 3;

/// The layers that a flush writes to its file.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
#[non_exhaustive]
pub enum Input {
    /// Only the memtable.
    Memtable,
    /// The memtable, and the files of similar size.
    SimilarFiles,
    /// The memtable and all files.
    AllFiles,
}

/// A flush that is due.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
#[non_exhaustive]
pub struct Plan<T> {
    /// Its tree.
    pub tree: T,
    /// Its layers. The owner may choose others.
    pub input: Input,
}

/// A tree whose memtables could be flushed.
#[derive(Clone, Copy, Debug)]
pub struct Candidate<T> {
    tree: T,
    bytes: u64,
    changed_at: u64,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct Flushing<T> {
    running: Option<Plan<T>>,
    /// The tree of the last merge, and whether no other flush has begun since.
    merged: Option<T>,
    is_last_merge: bool,
    /// Why the last flush has failed to write, and the tick before which none begins.
    failure: Option<files::Error>,
    pause_until: u64,
    is_congested: bool,
}

impl<T> Candidate<T> {
    /// Describes a tree by the size of its memtables, and the time of its last write on any clock.
    pub fn new(tree: T, bytes: u64, changed_at: u64) -> Candidate<T> {
        Candidate { tree, bytes, changed_at }
    }
}

impl<T> Flushing<T> {
    pub fn new() -> Flushing<T> {
        Flushing {
            running: None,
            merged: None,
            is_last_merge: false,
            failure: None,
            pause_until: 0,
            is_congested: false,
        }
    }
}

impl<T: Copy + Ord, W: Default, R: Read> Engine<T, W, R> {
    /// Takes the size of all memtables. Returns whether congestion begins or ends.
    pub fn review_congestion(&mut self, memory: u64) -> bool {
        let is_congested = memory > self.limits.congestion_bytes
            && self.flushing.failure != Some(files::Error::Full);
        let was_congested = mem::replace(&mut self.flushing.is_congested, is_congested);
        self.counts.stalls += u64::from(is_congested && !was_congested);
        is_congested != was_congested
    }

    /// Returns whether writers must wait.
    pub fn is_congested(&self) -> bool {
        self.flushing.is_congested
    }

    /// Returns whether they wait because the disk fails.
    pub fn is_stuck(&self) -> bool {
        self.is_congested() && self.flushing.failure.is_some()
    }

    /// Returns the tree that is being flushed.
    pub fn flushed_tree(&self) -> Option<T> {
        self.flushing.running.map(|plan| plan.tree)
    }

    /// Returns whether a flush may begin.
    pub fn may_flush(&self) -> bool {
        self.flushing.running.is_none() && self.now >= self.flushing.pause_until
    }

    /// Returns the flush that is due, given the size of all memtables, their trees, and the trees
    /// that are worth a merge in ascending order.
    ///
    /// Merges go first until the memory is urgent. While flushes fail, both kinds take turns,
    /// because a merge may free the disk, and a memtable may fit where a merge does not.
    pub fn next_flush(
        &self,
        memory: u64,
        candidates: impl Iterator<Item = Candidate<T>>,
        merges: impl Iterator<Item = T>,
    ) -> Option<Plan<T>> {
        let prefers_merge = match self.flushing.failure {
            Some(_) => !self.flushing.is_last_merge,
            None => memory <= self.limits.urgent_bytes,
        };
        if !self.may_flush() {
            None
        } else if memory <= self.limits.flush_bytes {
            self.next_merge(merges)
        } else if prefers_merge {
            self.next_merge(merges).or_else(|| choose_memtable(candidates))
        } else {
            choose_memtable(candidates).or_else(|| self.next_merge(merges))
        }
    }

    /// Begins the flush of a tree that the owner has just sealed. Returns it, for mutants.
    ///
    /// # Panics
    /// Panics if no flush [may begin](Engine::may_flush), or if the tree has no seal.
    pub fn begin_flush(&mut self, plan: Plan<T>, tree: &Tree, retention: Retention) -> &mut Flush {
        assert!(self.may_flush(), "One flush runs at a time, and pauses after a failure.");
        let merged = self.files_to_merge(plan.input, tree, &retention);
        let flush = tree.flush(merged, retention, self.limits.block_bytes);
        assert!(!self.files.contains_key(&flush.id()), "A flush overwrites no file.");
        self.flushing.running = Some(plan);
        self.flushing.is_last_merge = plan.input == Input::AllFiles;
        if plan.input == Input::AllFiles {
            self.flushing.merged = Some(plan.tree);
        }
        match self.changes.push_back_mut(Job::Flush(Box::new(flush))) {
            Job::Flush(flush) => flush,
            _ => unreachable!("It is the job that was added."),
        }
    }

    pub(super) fn end_flush(
        &mut self,
        flush: &Flush,
        outcome: Outcome<R::Output>,
    ) -> (Option<Notice>, Event<T, W, R>) {
        let plan = self.flushing.running.take().expect("A flush ends once.");
        let mut event = Event::FlushFailed;
        let notice = match outcome {
            Outcome::Flushed(flushed, index) => {
                self.flushing.failure = None;
                if let Some((file, (offset, index))) = flushed.file().zip(index) {
                    self.files.insert(file.id(), file.length());
                    self.cache.insert((file.id(), offset), index, self.limits.cache_bytes);
                    self.counts.flushed_bytes += file.length();
                }
                let retention = flush.whole_retention().cloned();
                return (None, Event::Flushed(plan.tree, flushed, retention));
            }
            Outcome::Failed(error) => {
                self.flushing.pause_until = self.now + self.limits.flush_pause;
                if plan.input == Input::AllFiles {
                    event = Event::MergePostponed(flush.id());
                }
                let notice = Notice::Unwritable(describe(&error));
                self.flushing.failure.replace(error).is_none().then_some(notice)
            }
            _ => outcome.notice(),
        };
        // It may have left a part of its file, which no record names. The log needs the room.
        self.remove(Vec::from([flush.id()]));
        (notice, event)
    }

    /// Returns the next merge in a round over the trees, so that a failing one delays no other.
    fn next_merge(&self, mut trees: impl Iterator<Item = T>) -> Option<Plan<T>> {
        let first = trees.next()?;
        let later = [first].into_iter().chain(trees).find(|it| Some(*it) > self.flushing.merged);
        Some(Plan { tree: later.unwrap_or(first), input: Input::AllFiles })
    }

    /// Returns the number of a tree's newest files that join its memtable.
    fn files_to_merge(&self, input: Input, tree: &Tree, retention: &Retention) -> usize {
        let files = tree.files();
        let sound = files.iter().rev().take_while(|file| !self.is_suspect(file.id())).count();
        let mut count = match input {
            Input::Memtable => 0,
            Input::SimilarFiles => tree.files_to_merge().min(self.limits.similar_files).min(sound),
            Input::AllFiles if retention.deletions.is_empty() => sound,
            // A flush reads no deleted versions, so it may get past the damage.
            Input::AllFiles => files.len(),
        };
        // The owner may have cut a file into parts. A flush replaces all of them, or none.
        while (1..files.len()).contains(&count)
            && files[files.len() - count].id() == files[files.len() - count - 1].id()
        {
            count -= 1;
        }
        count
    }
}

fn choose_memtable<T>(candidates: impl Iterator<Item = Candidate<T>>) -> Option<Plan<T>> {
    let candidates = Vec::from_iter(candidates.filter(|it| it.bytes > 0));
    let largest = candidates.iter().map(|it| it.bytes).max()?;
    let large = candidates.into_iter().filter(|it| CANDIDATE_DIVISOR * it.bytes >= largest);
    let chosen = large.min_by_key(|it| (it.changed_at, Reverse(it.bytes)))?;
    Some(Plan { tree: chosen.tree, input: Input::SimilarFiles })
}
