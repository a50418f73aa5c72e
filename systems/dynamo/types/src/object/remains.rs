//! Frees deleted keys bit by bit. Millions of fields would take seconds at once.

use alloc::vec::Vec;

use super::{Object, Scores, Versions};
use crate::entry::Field;
use crate::tree::Tree;

/// The most entries that are freed at once. That takes a few milliseconds.
const PIECE_ENTRIES: usize = 32 << 10;

/// The memory of large objects that nothing needs any more.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Remains {
    fields: Vec<Tree<Field, Versions>>,
    scores: Vec<Scores>,
}

impl Remains {
    /// Keeps the memory of an object, if it has many fields.
    pub fn keep(&mut self, object: &Object) {
        if object.field_count() > PIECE_ENTRIES {
            object.fields.clone().cut(PIECE_ENTRIES, &mut self.fields);
            if let Some(scores) = &object.scores {
                Scores::clone(scores).cut(PIECE_ENTRIES, &mut self.scores);
            }
        }
    }

    /// Frees about so many entries. Returns whether any are left.
    pub fn free(&mut self, count: usize) -> bool {
        let mut freed = 0;
        while freed < count {
            freed += match self.scores.pop() {
                Some(piece) => piece.len(),
                None => self.fields.pop().map_or(count, |piece| piece.len()),
            };
        }
        !self.fields.is_empty()
    }
}
