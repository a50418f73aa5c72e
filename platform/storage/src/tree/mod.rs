//! An ordered map whose clones share its nodes (a persistent B+tree).
//!
//! A clone takes constant time. A write first copies the block of its entry and the nodes above it,
//! as far as a clone shares them; so neither sees the writes of the other. The tree needs few
//! allocations, because a block holds about ten entries of 300 bytes. Replies share the bytes of a
//! block instead of copying them.
//!
//! Entries are ordered by name; of several with the same name, the latest revision comes first.
//!
//! Dropping a clone frees the nodes that no other clone has. That takes time if there are many, so
//! a thread that must not wait passes the clone to another one.

mod block;
mod bounds;
mod entry;
mod node;
mod numbers;
mod run;
mod view;

use alloc::vec::Vec;
use core::fmt::{self, Debug};
use core::hash::{Hash, Hasher};

use node::{Leaf, Node};

pub use bounds::shared_len;
pub use entry::{Entry, NewEntry, Position};
pub use numbers::{Numbers, push_number, take_number};
pub use run::{Run, RunWriter};

/// The number of searches that are prefetched together. A core waits for about that many cache
/// lines at once.
const PREFETCHED_AT_ONCE: usize = 32;

/// The approximate memory of an entry in bytes, in addition to its content: 6 for its row,
/// and its share of a block's costs.
const ENTRY_COST: usize = 16;

/// An ordered map from names and revisions to values, with clones in constant time. Its blocks have
/// at most `SIZE` bytes; only a large entry has a larger one.
/// An allocation for each entry would take far more memory, and blocks below 4 KiB slow puts.
#[derive(Clone, Default)]
pub struct Tree<const SIZE: usize> {
    root: Node<SIZE>,
    len: usize,
    size: usize,
}

/// Iterates over entries in order.
pub struct Entries<'a, const SIZE: usize> {
    root: &'a Node<SIZE>,
    leaf: Leaf<'a, SIZE>,
    index: usize,
}

impl<const SIZE: usize> Tree<SIZE> {
    /// Returns the approximate memory use in bytes. It depends only on the entries.
    pub fn size(&self) -> u64 {
        (self.size + ENTRY_COST * self.len) as u64
    }

    /// Returns the entries from a position on.
    pub fn from(&self, position: Position<'_>) -> Entries<'_, SIZE> {
        let leaf = self.root.find(position);
        Entries { root: &self.root, index: leaf.block.count_before(position), leaf }
    }

    /// Returns the entry at a position.
    pub fn get(&self, position: Position<'_>) -> Option<Entry<'_>> {
        let block = self.root.find(position).block;
        block.get(block.replaced_by(position).next()?)
    }

    /// Loads the blocks with the latest entries of some names into the processor's cache: as much
    /// as a search needs, and what an insertion needs if it `will_write`.
    pub fn prefetch<'a>(&self, names: impl Iterator<Item = &'a [u8]>, will_write: bool) {
        let names = Vec::from_iter(names.take(PREFETCHED_AT_ONCE));
        if names.len() > 1 {
            self.root.prefetch(&names, will_write);
        }
    }

    /// Inserts an entry. Returns whether it replaces one at the same position.
    pub fn insert(&mut self, entry: NewEntry<'_>) -> bool {
        self.size += entry.size();
        let replaced = self.root.insert(entry);
        match replaced {
            Some(size) => self.size -= size,
            None => self.len += 1,
        }
        replaced.is_some()
    }

    /// Inserts entries in one pass, which is faster if they are many and close to each other. They
    /// must ascend, and the tree must have none of their positions.
    pub fn insert_all(&mut self, entries: &[NewEntry<'_>]) {
        debug_assert!(entries.is_sorted_by(|one, next| one.position() < next.position()));
        debug_assert!(entries.iter().all(|entry| self.get(entry.position()).is_none()));
        self.size += entries.iter().map(NewEntry::size).sum::<usize>();
        self.len += entries.len();
        self.root.insert_all(entries);
    }

    /// Inserts entries. This is much faster if they come after all others.
    pub fn extend(&mut self, run: Run<SIZE>) {
        let first = run.entries().next();
        if first.is_some_and(|first| self.from(first.position()).next().is_some()) {
            return run.entries().for_each(|entry| _ = self.insert(entry.into()));
        }
        self.size += run.blocks.iter().map(|block| block.view().part_from(0).size()).sum::<usize>();
        self.len += run.len();
        self.root.append(run.blocks);
    }

    /// Removes the entry at a position. Returns whether there was one.
    pub fn remove(&mut self, position: Position<'_>) -> bool {
        let removed = self.root.remove(position);
        self.root.lower();
        if let Some(size) = removed {
            self.size -= size;
            self.len -= 1;
        }
        removed.is_some()
    }

    /// Removes all entries before a position.
    pub fn remove_before(&mut self, position: Position<'_>) {
        let removed = self.from(Position::FIRST).take_while(|entry| entry.position() < position);
        let (len, size) = removed.fold((0, 0), |(len, size), entry| (len + 1, size + entry.size()));
        self.root.remove_before(position);
        self.root.lower();
        self.len -= len;
        self.size -= size;
    }

    /// Returns the entries from one position up to another. It shares all blocks but those at its
    /// ends, and takes a step for each block, not for each entry.
    #[must_use]
    pub fn between(&self, start: Position<'_>, end: Option<Position<'_>>) -> Self {
        let mut root = self.root.clone();
        root.remove_before(start);
        root.lower();
        if let Some(end) = end {
            root.remove_from(end);
            root.lower();
        }
        let (mut len, mut size) = (0, 0);
        root.visit_blocks(&mut |block| {
            len += block.len();
            size += block.view().part_from(0).size();
        });
        Tree { root, len, size }
    }

    /// Returns the number of entries.
    pub fn count(&self) -> usize {
        self.len
    }
}

impl NewEntry<'_> {
    /// Returns the approximate memory of the entry in a tree, in bytes.
    pub fn cost(&self) -> u64 {
        (self.size() + ENTRY_COST) as u64
    }
}

impl<'a, const SIZE: usize> Entries<'a, SIZE> {
    /// Counts entries, at most `limit`, until a condition on their names no longer holds. It must
    /// hold for no later name either, so the last name of a block decides for the whole block.
    pub fn count_while(mut self, holds: impl Fn(&[u8]) -> bool, limit: usize) -> usize {
        let mut count = 0;
        while count < limit && self.next().is_some_and(|entry| holds(entry.name)) {
            count += 1;
            if self.leaf.block.last().is_some_and(|last| holds(last.name)) {
                count += self.leaf.block.len - self.index;
                self.index = self.leaf.block.len;
            }
        }
        count.min(limit)
    }

    /// Moves to a position after the current one.
    pub fn seek(&mut self, position: Position<'_>) {
        if self.leaf.block.last().is_none_or(|last| last < position) {
            self.leaf = self.root.find(position);
        }
        self.index = self.leaf.block.count_before(position);
    }
}

impl<'a, const SIZE: usize> Iterator for Entries<'a, SIZE> {
    type Item = Entry<'a>;

    fn next(&mut self) -> Option<Entry<'a>> {
        loop {
            if let Some(entry) = self.leaf.block.get(self.index) {
                self.index += 1;
                return Some(entry);
            }
            match self.leaf.siblings {
                [Node::Leaf(next), siblings @ ..] => {
                    (self.leaf.block, self.leaf.siblings) = (next.view(), siblings);
                    self.index = 0;
                }
                _ => self.seek(self.leaf.parent_bound()?.next()),
            }
        }
    }
}

impl<const SIZE: usize> PartialEq for Tree<SIZE> {
    fn eq(&self, other: &Self) -> bool {
        let (entries, others) = (self.from(Position::FIRST), other.from(Position::FIRST));
        self.len == other.len
            && entries.zip(others).all(|(entry, other)| {
                entry.position() == other.position()
                    && (entry.attributes, entry.value) == (other.attributes, other.value)
            })
    }
}

impl<const SIZE: usize> Eq for Tree<SIZE> {}

impl<const SIZE: usize> Hash for Tree<SIZE> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_usize(self.len);
        for entry in self.from(Position::FIRST) {
            (entry.name, entry.revision, entry.attributes, entry.value).hash(state);
        }
    }
}

impl<const SIZE: usize> Debug for Tree<SIZE> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.from(Position::FIRST)).finish()
    }
}
