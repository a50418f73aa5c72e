//! The nodes of the tree, and how writes split and merge them.
//!
//! A leaf is a block of entries. A small entry shares its block with others; a large one has a
//! block of its own, so that a write beside it does not copy it. An inner node holds nodes and,
//! between each two of them, a bound: entries up to and including the bound are on its left.
//!
//! `SIZE` is the maximum size of a block of several entries in bytes. Every write copies a block,
//! and every block costs about 80 bytes in addition to its entries.
//!
//! There is no minimum size. A node that a write has made small is merged with a neighbour if both
//! fit into one node.

use alloc::sync::Arc;
use alloc::vec::Vec;

use super::block::{Block, NewEntry, Part, Position, View};

#[cfg(test)]
mod tests;

/// The maximum number of nodes in an inner node. A write while a clone lives copies one inner node
/// on each level.
const MAX_NODES: usize = if cfg!(test) { 4 } else { 64 };

#[derive(Clone)]
pub enum Node<const SIZE: usize> {
    Leaf(Block),
    Inner(Arc<Inner<SIZE>>),
}

/// An inner node. It has one bound less than nodes.
#[derive(Clone)]
pub struct Inner<const SIZE: usize> {
    bounds: Block,
    nodes: Vec<Node<SIZE>>,
}

/// A leaf, and the way to the next one.
pub struct Leaf<'a, const SIZE: usize> {
    pub block: View<'a>,
    /// The leaves on its right with the same parent.
    pub siblings: &'a [Node<SIZE>],
    /// The block and the index of the bound after the parent.
    parent_bound: Option<(&'a Block, usize)>,
}

impl<'a, const SIZE: usize> Leaf<'a, SIZE> {
    /// Returns the last position that belongs to the parent, unless it has none on its right.
    pub fn parent_bound(&self) -> Option<Position<'a>> {
        let (bounds, index) = self.parent_bound?;
        Some(bounds.view().get(index)?.position())
    }
}

/// A node that a split has created, with the bound on its left.
pub struct Split<const SIZE: usize> {
    name: Vec<u8>,
    revision: i64,
    node: Node<SIZE>,
}

impl<const SIZE: usize> Split<SIZE> {
    /// Returns a leaf that follows another one.
    fn after(left: &Block, block: Block) -> Self {
        let Position { name, revision } = left.view().last().expect("The block is not empty.");
        Split { name: name.to_vec(), revision, node: Node::Leaf(block) }
    }
}

impl<const SIZE: usize> Node<SIZE> {
    /// Returns the leaf that holds a position.
    pub fn find(&self, position: Position<'_>) -> Leaf<'_, SIZE> {
        let (mut node, mut siblings, mut parent_bound, mut bound) = (self, &[][..], None, None);
        loop {
            match node {
                Self::Leaf(block) => {
                    return Leaf { block: block.view_for_search(SIZE / 8), siblings, parent_bound };
                }
                Self::Inner(inner) => {
                    let bounds = inner.bounds.view_for_search(SIZE / 2);
                    let index = bounds.count_before(position);
                    (node, siblings) = (&inner.nodes[index], &inner.nodes[index + 1..]);
                    parent_bound = bound;
                    bound = (index < bounds.len).then_some((&inner.bounds, index)).or(bound);
                }
            }
        }
    }

    /// Inserts an entry, or replaces the one at the same position. Returns the size of the replaced
    /// entry.
    pub fn insert(&mut self, entry: NewEntry<'_>) -> Option<usize> {
        let (replaced, splits) = self.insert_below(entry);
        self.raise(splits);
        replaced
    }

    /// Appends entries that come after all others. It fills each block with one copy.
    pub fn append(&mut self, mut entries: &[NewEntry<'_>]) {
        while !entries.is_empty() {
            let splits = self.append_below(&mut entries);
            self.raise(splits);
        }
    }

    /// Takes the first entries: those that fit into the last block, and into a few new ones.
    fn append_below(&mut self, entries: &mut &[NewEntry<'_>]) -> Vec<Split<SIZE>> {
        match self {
            Self::Leaf(block) => {
                *block = fill(block, entries, SIZE);
                let mut splits = Vec::new();
                // Both halves of the parent must have room after one split.
                while !entries.is_empty() && splits.len() < MAX_NODES / 2 {
                    let left = match splits.last() {
                        Some(Split { node: Self::Leaf(left), .. }) => left,
                        _ => &*block,
                    };
                    splits.push(Split::after(left, fill(&Block::default(), entries, SIZE)));
                }
                splits
            }
            Self::Inner(inner) => {
                let inner = Arc::make_mut(inner);
                let last = inner.nodes.len() - 1;
                let splits = inner.nodes[last].append_below(entries);
                inner.add(last, splits);
                inner.split().into_iter().collect()
            }
        }
    }

    /// Adds a level above the root if it was split.
    fn raise(&mut self, splits: Vec<Split<SIZE>>) {
        if !splits.is_empty() {
            let nodes = Vec::from([core::mem::take(self)]);
            let mut root = Inner { bounds: Block::default(), nodes };
            root.add(0, splits);
            *self = Self::Inner(Arc::new(root));
        }
    }

    fn insert_below(&mut self, entry: NewEntry<'_>) -> (Option<usize>, Vec<Split<SIZE>>) {
        match self {
            Self::Leaf(block) => {
                let at = block.view().replaced_by(entry.position());
                let replaced = (!at.is_empty()).then(|| block.view().part(at.clone()).size());
                let splits = insert_into_block(block, at.start, at.end, entry);
                (replaced, splits)
            }
            Self::Inner(inner) => {
                let inner = Arc::make_mut(inner);
                let index = inner.bounds.view().count_before(entry.position());
                let (replaced, splits) = inner.nodes[index].insert_below(entry);
                if splits.is_empty() {
                    return (replaced, splits);
                }
                let last = index + splits.len();
                inner.add(index, splits);
                inner.merge_around(last);
                (replaced, inner.split().into_iter().collect())
            }
        }
    }

    /// Removes the entry at a position. Returns its size if there was one.
    pub fn remove(&mut self, position: Position<'_>) -> Option<usize> {
        match self {
            Self::Leaf(block) => {
                let view = block.view();
                let at = view.replaced_by(position);
                let size = (!at.is_empty()).then(|| view.part(at.clone()).size());
                *block = Block::build(&[view.part_before(at.start), view.part_from(at.end)]);
                size
            }
            Self::Inner(inner) => {
                let inner = Arc::make_mut(inner);
                let index = inner.bounds.view().count_before(position);
                let removed = inner.nodes[index].remove(position);
                inner.merge_around(index);
                removed
            }
        }
    }

    /// Removes all entries before a position.
    pub fn remove_before(&mut self, position: Position<'_>) {
        match self {
            Self::Leaf(block) => {
                let view = block.view();
                *block = Block::build(&[view.part_from(view.count_before(position))]);
            }
            Self::Inner(inner) => {
                let inner = Arc::make_mut(inner);
                let index = inner.bounds.view().count_before(position);
                inner.bounds = Block::build(&[inner.bounds.view().part_from(index)]);
                inner.nodes.drain(..index);
                inner.nodes[0].remove_before(position);
                inner.merge_around(0);
            }
        }
    }

    /// Removes levels that have only one node. Call it on the root after a removal.
    pub fn lower(&mut self) {
        while let Self::Inner(inner) = self {
            match &inner.nodes[..] {
                [] => *self = Self::default(),
                [node] => {
                    let node = node.clone();
                    *self = node;
                }
                _ => return,
            }
        }
    }

    fn is_empty(&self) -> bool {
        match self {
            Self::Leaf(block) => block.len() == 0,
            Self::Inner(inner) => inner.nodes.is_empty(),
        }
    }

    fn is_small(&self) -> bool {
        match self {
            Self::Leaf(block) => block.size() < SIZE / 4,
            Self::Inner(inner) => inner.nodes.len() < MAX_NODES / 4,
        }
    }

    /// Returns a node with the content of two neighbours, if they fit into one.
    fn merge(&self, bound: Position<'_>, right: &Self) -> Option<Self> {
        match (self, right) {
            (Self::Leaf(left), Self::Leaf(right)) => {
                let parts = [left.view().part_from(0), right.view().part_from(0)];
                let fits = !holds_large_entry(left, SIZE)
                    && !holds_large_entry(right, SIZE)
                    && Block::size_of(&parts) <= SIZE;
                fits.then(|| Self::Leaf(Block::build(&parts)))
            }
            (Self::Inner(left), Self::Inner(right)) => {
                if left.nodes.len() + right.nodes.len() > MAX_NODES {
                    return None;
                }
                let bounds = Block::build(&[
                    left.bounds.view().part_from(0),
                    Part::New(NewEntry::bound(bound)),
                    right.bounds.view().part_from(0),
                ]);
                let nodes = left.nodes.iter().chain(&right.nodes).cloned().collect();
                Some(Self::Inner(Arc::new(Inner { bounds, nodes })))
            }
            _ => unreachable!("All leaves have the same depth."),
        }
    }
}

impl<const SIZE: usize> Default for Node<SIZE> {
    fn default() -> Self {
        Self::Leaf(Block::default())
    }
}

impl<const SIZE: usize> Inner<SIZE> {
    /// Adds nodes after the one with an index.
    fn add(&mut self, index: usize, splits: Vec<Split<SIZE>>) {
        if splits.is_empty() {
            return;
        }
        let old = self.bounds.view();
        let new = splits.iter().map(|Split { name, revision, .. }| {
            Part::New(NewEntry::bound(Position { name, revision: *revision }))
        });
        let parts = [old.part_before(index)].into_iter().chain(new).chain([old.part_from(index)]);
        self.bounds = Block::build(&parts.collect::<Vec<_>>());
        self.nodes.splice(index + 1..index + 1, splits.into_iter().map(|split| split.node));
    }

    /// Removes and returns the second half of the nodes if there are too many.
    fn split(&mut self) -> Option<Split<SIZE>> {
        if self.nodes.len() <= MAX_NODES {
            return None;
        }
        let middle = self.nodes.len() / 2;
        let nodes = self.nodes.split_off(middle);
        self.nodes.shrink_to_fit();
        let right = self.bounds.view().part_from(middle);
        let right = Self { bounds: Block::build(&[right]), nodes };
        let bound =
            self.bounds.view().get(middle - 1).expect("There is a bound between two nodes.");
        let (name, revision) = (bound.name.to_vec(), bound.revision);
        self.bounds = Block::build(&[self.bounds.view().part_before(middle - 1)]);
        Some(Split { name, revision, node: Node::Inner(Arc::new(right)) })
    }

    /// Removes a node if it is empty, or merges it with a neighbour if it is small.
    fn merge_around(&mut self, index: usize) {
        if self.nodes[index].is_empty() {
            self.nodes.remove(index);
            self.remove_bound(index.min(self.nodes.len().saturating_sub(1)));
        } else if self.nodes[index].is_small() && !self.merge_with_next(index) && index > 0 {
            self.merge_with_next(index - 1);
        }
    }

    fn merge_with_next(&mut self, index: usize) -> bool {
        let Some(bound) = self.bounds.view().get(index) else { return false };
        let (left, right) = (&self.nodes[index], &self.nodes[index + 1]);
        let Some(merged) = left.merge(bound.position(), right) else { return false };
        self.nodes[index] = merged;
        self.nodes.remove(index + 1);
        self.remove_bound(index);
        true
    }

    fn remove_bound(&mut self, index: usize) {
        if index < self.bounds.len() {
            self.bounds = Block::build(&[
                self.bounds.view().part_before(index),
                self.bounds.view().part_from(index + 1),
            ]);
        }
    }
}

/// Inserts an entry into a leaf in place of the entries from `begin` to `end`. Returns the blocks
/// that must follow the leaf because not all entries fit into it.
fn insert_into_block<const SIZE: usize>(
    block: &mut Block,
    begin: usize,
    end: usize,
    entry: NewEntry<'_>,
) -> Vec<Split<SIZE>> {
    let new = Part::New(entry);
    let view = block.view();
    let (before, after) = (view.part_before(begin), view.part_from(end));
    let is_beside_large = begin == end && holds_large_entry(block, SIZE);
    let parts = [before.clone(), new.clone(), after.clone()];
    if is_large(entry.size(), SIZE) || is_beside_large {
        let (first, rest) = build(&[&[before], &[new], &[after]]);
        *block = first;
        return rest;
    }
    if Block::size_of(&parts) <= SIZE {
        *block = Block::build(&parts);
        return Vec::new();
    }
    let middle = view.middle();
    let (first, rest) = if begin == block.len() {
        // Entries in ascending order fill their blocks.
        build(&[&[before], &[new]])
    } else if begin < middle {
        build(&[&[before, new, view.part(end..middle)], &[view.part_from(middle)]])
    } else {
        build(&[&[view.part_before(middle)], &[view.part(middle..begin), new, after]])
    };
    *block = first;
    rest
}

/// Builds a block from each list of parts that is not empty. Returns the first, and the others as
/// nodes that follow it.
fn build<const SIZE: usize>(blocks: &[&[Part<'_>]]) -> (Block, Vec<Split<SIZE>>) {
    let mut blocks = blocks.iter().map(|parts| Block::build(parts)).filter(|block| block.len() > 0);
    let first = blocks.next().unwrap_or_default();
    let mut last = first.clone();
    let splits =
        blocks.map(|block| Split::after(&core::mem::replace(&mut last, block.clone()), block));
    let splits = splits.collect();
    (first, splits)
}

/// Takes the first entries that fit, and returns the block with them at its end. An empty block
/// takes at least one.
fn fill(block: &Block, entries: &mut &[NewEntry<'_>], max_size: usize) -> Block {
    let old = block.view().part_from(0);
    let (mut len, mut size) = (block.len(), old.size());
    let mut has_large = holds_large_entry(block, max_size);
    let fitting = entries.iter().map(NewEntry::size).take_while(|entry| {
        (len, size) = (len + 1, size + entry);
        has_large |= is_large(*entry, max_size);
        len == 1 || (!has_large && Block::size_with(len, size) <= max_size)
    });
    let (taken, rest) = entries.split_at(fitting.count());
    *entries = rest;
    let parts: Vec<_> = [old].into_iter().chain(taken.iter().copied().map(Part::New)).collect();
    Block::build(&parts)
}

fn holds_large_entry(block: &Block, max_size: usize) -> bool {
    block.len() == 1 && is_large(block.view().part(0..1).size(), max_size)
}

/// Returns whether an entry of this size has a block of its own. Both halves of a full block with
/// smaller entries have room for another one.
fn is_large(size: usize, max_size: usize) -> bool {
    size >= max_size / 4
}
