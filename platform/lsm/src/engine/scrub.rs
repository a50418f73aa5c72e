//! Paces the scrub. It passes the trees one by one, in steps that are reads of the owner.
//!
//! It reads through the operating system's cache, so it sees a block on the disk only once that has
//! evicted it.

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::mem;
use core::ops::ControlFlow;

use files::Files;

use super::{Engine, Read};
use crate::tree::{File, Position, Retention, Stream, Tree, Unreadable};

/// A position that owns its key.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Place {
    key: Vec<u8>,
    revision: i64,
}

/// A read of a tree's versions that tests the checksums of its files, and measures its garbage.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Check {
    tree: Tree,
    retention: Retention,
    from: Option<Place>,
    limit: u64,
}

/// The result of a step of the scrub, or of all steps in a tree.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
#[non_exhaustive]
pub struct Checked {
    /// The bytes that it has read.
    pub bytes: u64,
    /// Those among them that no read needs.
    pub garbage: u64,
    /// The place at which the tree goes on.
    pub next: Option<Place>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct Scrub<T> {
    /// The trees that are left, and the progress in the first of them.
    trees: VecDeque<T>,
    progress: Checked,
    is_reading: bool,
    /// The bytes that it has read ahead of its rate.
    pub debt: u64,
    /// The tick before which no further scrub begins.
    next_start: u64,
}

impl Place {
    /// Copies a position.
    pub fn new(position: Position<'_>) -> Place {
        Place { key: position.name.to_vec(), revision: position.revision }
    }

    /// Returns the position.
    pub fn position(&self) -> Position<'_> {
        Position { name: &self.key, revision: self.revision }
    }
}

impl Check {
    /// Creates the check of about `limit` bytes of versions, from a place or from the beginning.
    pub fn new(tree: Tree, retention: Retention, from: Option<Place>, limit: u64) -> Check {
        Check { tree, retention, from, limit }
    }
}

impl Read for Check {
    type Output = Checked;

    fn files(&self) -> &[File] {
        self.tree.files()
    }

    fn run(&self, files: &impl Files) -> Result<Checked, Unreadable> {
        let from = self.from.as_ref().map_or(Position::FIRST, Place::position);
        let mut checked = Checked::default();
        let mut collector = self.retention.collector(true);
        Stream::new(&self.tree, from).run(files, |version| {
            if checked.bytes >= self.limit.max(1) {
                checked.next = Some(Place::new(version.position()));
                return ControlFlow::Break(());
            }
            let value_bytes = version.value().map_or(0, <[u8]>::len);
            let bytes = (size_of::<i64>() + version.key().len() + value_bytes) as u64;
            checked.bytes += bytes;
            if !collector.keeps(&version) {
                checked.garbage += bytes;
            }
            ControlFlow::Continue(())
        })?;
        Ok(checked)
    }
}

impl<T> Scrub<T> {
    pub fn new() -> Scrub<T> {
        let progress = Checked::default();
        Scrub { trees: VecDeque::new(), progress, is_reading: false, debt: 0, next_start: 0 }
    }
}

impl<T: Copy + Ord, W: Default, R: Read> Engine<T, W, R> {
    /// Begins a scrub of the trees with files, if one is due. `choose` returns a number below its
    /// argument, for the first tree: a node that restarts often must also reach the last ones.
    pub fn plan_scrub(&mut self, trees: impl Iterator<Item = T>, choose: impl FnOnce(u32) -> u32) {
        let scrub = &mut self.scrub;
        if !scrub.trees.is_empty() || self.now < scrub.next_start {
            return;
        }
        scrub.next_start = self.now.saturating_add(self.limits.scrub_period);
        scrub.trees.extend(trees);
        if scrub.trees.len() > 1 {
            scrub.trees.rotate_left(choose(scrub.trees.len() as u32) as usize);
        }
    }

    /// Begins a step if one is due. Returns its tree, and its place unless it is the first there.
    pub fn begin_scrub_step(&mut self) -> Option<(T, Option<Place>)> {
        let scrub = &mut self.scrub;
        if scrub.is_reading || scrub.debt >= self.limits.scrub_bytes.max(1) {
            return None;
        }
        let tree = *scrub.trees.front()?;
        scrub.is_reading = true;
        Some((tree, scrub.progress.next.take()))
    }

    /// Ends a step. Returns a tree that it has finished, with the sums of its steps.
    pub fn end_scrub_step(&mut self, step: Checked) -> Option<(T, Checked)> {
        self.counts.scrubbed_bytes += step.bytes;
        let scrub = &mut self.scrub;
        assert!(mem::take(&mut scrub.is_reading), "A step ends once.");
        scrub.debt += step.bytes;
        scrub.progress.bytes += step.bytes;
        scrub.progress.garbage += step.garbage;
        scrub.progress.next = step.next;
        if scrub.progress.next.is_some() {
            return None;
        }
        Some((scrub.trees.pop_front()?, mem::take(&mut scrub.progress)))
    }

    /// Ends a step whose tree is gone or cannot be read. The scrub continues with the next tree.
    pub fn skip_scrub_step(&mut self) {
        self.end_scrub_step(Checked::default());
    }
}
