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
pub struct OwnedPosition {
    key: Vec<u8>,
    revision: i64,
}

/// A read of a tree's versions that tests the checksums of its files, and measures its garbage.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Verification {
    tree: Tree,
    retention: Retention,
    from: Option<OwnedPosition>,
    limit: u64,
}

/// The result of a step of the scrub, or of all steps in a tree.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Verified {
    /// The bytes that it has read.
    pub bytes: u64,
    /// Those among them that no read needs.
    pub garbage: u64,
    /// The position at which the tree goes on.
    pub next: Option<OwnedPosition>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Scrub<T> {
    /// The trees that are left, and the progress in the first of them.
    trees: VecDeque<T>,
    progress: Verified,
    is_reading: bool,
    /// The bytes that it has read ahead of its rate.
    pub debt: u64,
    /// The tick before which no further scrub begins.
    next_start: u64,
}

impl OwnedPosition {
    /// Copies a position.
    pub fn new(position: Position<'_>) -> OwnedPosition {
        OwnedPosition { key: position.name.to_vec(), revision: position.revision }
    }

    /// Returns the position.
    pub fn position(&self) -> Position<'_> {
        Position { name: &self.key, revision: self.revision }
    }
}

impl Verification {
    /// Creates the read of about `limit` bytes of versions, from a position or the beginning.
    pub fn new(
        tree: Tree,
        retention: Retention,
        from: Option<OwnedPosition>,
        limit: u64,
    ) -> Verification {
        Verification { tree, retention, from, limit }
    }
}

impl Read for Verification {
    type Output = Verified;

    fn files(&self) -> &[File] {
        self.tree.files()
    }

    fn run(&self, files: &impl Files) -> Result<Verified, Unreadable> {
        let from = self.from.as_ref().map_or(Position::FIRST, OwnedPosition::position);
        let mut verified = Verified::default();
        let mut collector = self.retention.collector(true);
        Stream::new(&self.tree, from).run(files, |version| {
            if verified.bytes >= self.limit.max(1) {
                verified.next = Some(OwnedPosition::new(version.position()));
                return ControlFlow::Break(());
            }
            let value_bytes = version.value().map_or(0, <[u8]>::len);
            let bytes = (size_of::<i64>() + version.key().len() + value_bytes) as u64;
            verified.bytes += bytes;
            if !collector.keeps(&version) {
                verified.garbage += bytes;
            }
            ControlFlow::Continue(())
        })?;
        Ok(verified)
    }
}

impl<T: Copy + Ord + Default, W: Default, R: Read> Engine<T, W, R> {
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

    /// Begins a step if one is due. Returns its tree, and its position after the first step.
    pub fn begin_scrub_step(&mut self) -> Option<(T, Option<OwnedPosition>)> {
        let scrub = &mut self.scrub;
        if scrub.is_reading || scrub.debt >= self.limits.scrub_bytes.max(1) {
            return None;
        }
        let tree = *scrub.trees.front()?;
        scrub.is_reading = true;
        Some((tree, scrub.progress.next.take()))
    }

    /// Ends a step. Returns a tree that it has finished, with the sums of its steps.
    pub fn end_scrub_step(&mut self, step: Verified) -> Option<(T, Verified)> {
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
        self.end_scrub_step(Verified::default());
    }
}
