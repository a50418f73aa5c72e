//! Finds the blocks of a replica's files that cannot be read, and the places that each may have.

use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::ops::{ControlFlow, RangeInclusive};

use files::Files;
use lsm::table::{Block, Cache};
use lsm::tree::{BlockId, Bounds, Pins, Reader, Tree, Version};
use serde::{Deserialize, Serialize};

use super::rows;

/// A block that cannot be read, with its first and its last place. An index has those of its file.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Hole {
    pub(crate) block: BlockId,
    pub(crate) first: u64,
    pub(crate) last: u64,
}

/// A read of all blocks at some places, layer by layer.
pub(crate) struct Inspection {
    first: u64,
    /// The place up to which it has read all layers.
    pub last: u64,
    /// The size of the rows after which it ends in a layer.
    max_bytes: usize,
    /// Each hole, with the reason.
    pub holes: Vec<(Hole, String)>,
    /// The size of the blocks that it has read, without compression.
    pub bytes: u64,
}

impl Hole {
    pub(crate) fn contains(&self, place: u64) -> bool {
        (self.first..=self.last).contains(&place)
    }
}

impl Inspection {
    /// Reads a tree, and visits its rows from the oldest layer on. It may visit some beyond the
    /// place at which it ends. The `condemned` blocks count as unreadable.
    pub fn run(
        tree: &Tree,
        places: RangeInclusive<u64>,
        max_bytes: usize,
        condemned: &[BlockId],
        files: &impl Files,
        mut visit: impl FnMut(&Version<'_>),
    ) -> Inspection {
        let (first, last) = places.into_inner();
        let mut inspection = Inspection { first, last, max_bytes, holes: Vec::new(), bytes: 0 };
        let mut memtables = tree.clone();
        memtables.set_files(Vec::new());
        for layer in tree.files().iter().map(Tree::of_file).chain([memtables]) {
            inspection.read_layer(&layer, condemned, files, &mut visit);
        }
        inspection
    }

    /// Reads one block at a time, so that a bad sector fails only its own.
    fn read_layer(
        &mut self,
        layer: &Tree,
        condemned: &[BlockId],
        files: &impl Files,
        visit: &mut impl FnMut(&Version<'_>),
    ) {
        let no_cache = Cache::default();
        let mut from = self.first.to_be_bytes().to_vec();
        let mut pins = Pins::new();
        let mut index = None;
        let mut bytes = 0;
        loop {
            let end = rows::bounds(self.first, self.last).end;
            let mut reader = Reader::new(&no_cache, &pins);
            let mut visited = None;
            _ = layer.visit_versions(rows::position(&from), end.as_deref(), &mut reader, |row| {
                let place = rows::place_of(row.key());
                if place > self.last {
                    return ControlFlow::Break(());
                }
                bytes += row.key().len() + row.value().map_or(0, <[u8]>::len);
                if bytes >= self.max_bytes {
                    self.last = place;
                }
                visit(&row);
                visited = Some(row.key());
                ControlFlow::Continue(())
            });
            if let Some(name) = visited {
                from = rows::after(name);
            }
            let Some(fetch) = reader.into_fetches().pop() else { return };
            let block = fetch.first();
            let result = match condemned.contains(&block) {
                true => Err(alloc::format!("a part of the file {} was given up", block.0)),
                false => fetch.run(files).map_err(|why| why.to_string()),
            };
            match result {
                Ok(blocks) => {
                    self.bytes += blocks.iter().map(|(_, block)| block.size()).sum::<u64>();
                    // The index is the first block that a read asks for.
                    let kept = *index.get_or_insert(block);
                    pins.retain(|id, _| *id == kept);
                    pins.extend(blocks);
                }
                Err(why) => {
                    let (hole, last_name) = locate(layer, index.map(|id| &pins[&id]), block);
                    self.holes.push((hole, why));
                    let Some(name) = last_name else { return };
                    from = rows::after(name);
                }
            }
        }
    }
}

/// Returns the hole of a block in a tree of one file, and the block's last row unless it is the
/// index. The hole begins with the row before the block, after which a scan reads the block.
fn locate<'a>(layer: &Tree, index: Option<&'a Block>, block: BlockId) -> (Hole, Option<&'a [u8]>) {
    const FIRST_ENTRY: usize = 1;
    let (first, last) = places_of(layer.files()[0].keys());
    let mut hole = Hole { block, first, last };
    let Some(index) = index else { return (hole, None) };
    let is_earlier = |entry| index.entry(entry).is_ok_and(|(bytes, _)| bytes.start < block.1);
    let entry = index.partition_point(FIRST_ENTRY..index.count(), is_earlier);
    if entry > FIRST_ENTRY {
        hole.first = first.max(rows::place_of(index.pair(entry - 1).0));
    }
    let (name, _) = index.pair(entry);
    hole.last = last.min(rows::place_of(name));
    (hole, Some(name))
}

/// Returns the first and the last place of a file's rows.
fn places_of(keys: &Bounds) -> (u64, u64) {
    let last = match keys.end.as_deref() {
        // A cut ends a file before a place. Otherwise the file ends after a row.
        Some(place) if place.len() == size_of::<u64>() => rows::place_of(place) - 1,
        Some(name) => rows::place_of(name),
        None => u64::MAX,
    };
    (rows::place_of(&keys.start), last)
}
