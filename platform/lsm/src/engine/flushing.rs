//! Chooses the next flush and its files, and says when writers must wait. One flush runs at a time.

use alloc::boxed::Box;
use alloc::vec::Vec;
use alloc::{format, vec};

use super::{Engine, Event, Job, Outcome, Read, describe};
use crate::tree::{Flush, Retention, Tree};

/// The layers that a flush writes to its file.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Input {
    /// Only the memtable.
    Memtable,
    /// The memtable, and the files of similar size.
    SimilarFiles,
    /// The memtable, and all files that are newer than every suspect one.
    SoundFiles,
    /// The memtable and all files. A flush reads no deleted versions, so it may get past damage.
    AllFiles,
}

/// A flush that is due.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Plan<T> {
    /// Its tree.
    pub tree: T,
    /// Its layers. The owner may choose others.
    pub input: Input,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Flushing<T> {
    running: Option<T>,
    /// The tree of the last merge, and whether no other flush has begun since.
    merged: Option<T>,
    was_merge: bool,
    /// Why the last flush has failed to write, and the tick before which none begins.
    failure: Option<files::Error>,
    pause_until: u64,
    is_short_of_memory: bool,
    is_congested: bool,
}

impl<T: Copy + Ord + Default, W: Default, R: Read> Engine<T, W, R> {
    /// Decides whether writers must wait, given the size of all memtables.
    pub fn review_congestion(&mut self, memory: u64) {
        let flushing = &mut self.flushing;
        flushing.is_short_of_memory = memory > self.limits.congestion_bytes;
        let is_full = flushing.failure == Some(files::Error::Full);
        let is_congested = flushing.is_short_of_memory && !is_full;
        self.counts.stalls += u64::from(is_congested && !flushing.is_congested);
        flushing.is_congested = is_congested;
    }

    /// Returns whether the memtables are too large. That is congestion, unless the disk is full.
    pub fn is_short_of_memory(&self) -> bool {
        self.flushing.is_short_of_memory
    }

    /// Returns whether writers must wait.
    pub fn is_congested(&self) -> bool {
        self.flushing.is_congested
    }

    /// Returns whether writers wait because the disk fails.
    pub fn is_stuck(&self) -> bool {
        self.is_congested() && self.flushing.failure.is_some()
    }

    /// Returns the tree that is being flushed.
    pub fn flushing_tree(&self) -> Option<T> {
        self.flushing.running
    }

    /// Returns whether a flush may begin.
    pub fn may_flush(&self) -> bool {
        self.flushing.running.is_none() && self.now >= self.flushing.pause_until
    }

    /// Returns the flush that is due, given the size of all memtables. `to_shrink` returns the
    /// tree whose memtable should go first. `merge_after` returns the next tree that is worth a
    /// merge, in the order of their names; given `None`, it returns the first.
    ///
    /// Merges go first until the memory is urgent. While flushes fail, both kinds take turns,
    /// because a merge may free the disk, and a memtable may fit where a merge does not.
    pub fn next_flush(
        &self,
        memory: u64,
        to_shrink: impl Fn() -> Option<T>,
        merge_after: impl Fn(Option<T>) -> Option<T>,
    ) -> Option<Plan<T>> {
        // Merges go round the trees, so that a failing one delays no other.
        let next_merge = || {
            let tree = merge_after(self.flushing.merged).or_else(|| merge_after(None))?;
            Some(Plan { tree, input: Input::AllFiles })
        };
        let next_memtable = || Some(Plan { tree: to_shrink()?, input: Input::SimilarFiles });
        let prefers_merge = match self.flushing.failure {
            Some(_) => !self.flushing.was_merge,
            None => memory <= self.limits.urgent_bytes,
        };
        if !self.may_flush() {
            None
        } else if memory <= self.limits.flush_bytes {
            next_merge()
        } else if prefers_merge {
            next_merge().or_else(next_memtable)
        } else {
            next_memtable().or_else(next_merge)
        }
    }

    /// Begins the flush of a tree that the owner has just sealed. Returns it, for mutants.
    ///
    /// # Panics
    /// Panics if no flush [may begin](Engine::may_flush), or if the tree has no seal.
    pub fn begin_flush(&mut self, plan: Plan<T>, tree: &Tree, retention: Retention) -> &mut Flush {
        assert!(self.may_flush(), "One flush runs at a time, and pauses after a failure.");
        let merged = self.files_to_merge(plan.input, tree);
        let mut flush = tree.flush(merged, retention, self.limits.block_bytes);
        flush.write_bytes = self.limits.write_bytes.unwrap_or(flush.write_bytes);
        assert!(!self.files.contains_key(&flush.id()), "A flush overwrites no file.");
        self.flushing.running = Some(plan.tree);
        self.flushing.was_merge = matches!(plan.input, Input::SoundFiles | Input::AllFiles);
        if self.flushing.was_merge {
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
    ) -> Vec<Event<T, W, R>> {
        let tree = self.flushing.running.take().expect("A flush ends once.");
        let mut postponed_merge = None;
        let mut events = Vec::new();
        match outcome {
            Outcome::Flushed(flushed, index) => {
                self.flushing.failure = None;
                if let Some((file, (offset, index))) = flushed.file().zip(index) {
                    self.files.insert(file.id(), file.length());
                    self.cache.insert((file.id(), offset), index, self.limits.cache_bytes);
                    self.counts.flushed_bytes += file.length();
                }
                let retention = flush.whole_retention().cloned();
                return vec![Event::Flushed { tree, flushed, retention }];
            }
            Outcome::Failed(error) => {
                self.flushing.pause_until = self.now + self.limits.flush_pause;
                postponed_merge = self.flushing.was_merge.then_some(flush.id());
                if self.flushing.failure.is_none() {
                    let why = describe(&error);
                    let rest = "Its contents stay in the log and in memory";
                    let text = format!("A data file cannot be written: {why}. {rest}.");
                    events.push(Event::Warning(text));
                }
                self.flushing.failure = Some(error);
            }
            _ => events.push(outcome.into_failure()),
        }
        // It may have left a part of its file, which no record names. The log needs the room.
        self.remove(vec![flush.id()]);
        events.push(Event::FlushFailed { postponed_merge });
        events
    }

    /// Returns the number of a tree's newest files that join its memtable.
    fn files_to_merge(&self, input: Input, tree: &Tree) -> usize {
        let files = tree.files();
        let sound = files.iter().rev().take_while(|file| !self.is_suspect(file.id())).count();
        let mut count = match input {
            Input::Memtable => 0,
            Input::SimilarFiles => tree.files_to_merge().min(self.limits.similar_files).min(sound),
            Input::SoundFiles => sound,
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
