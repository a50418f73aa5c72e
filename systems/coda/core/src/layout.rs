//! The way in which versions of a file share their bytes in GFS.
//!
//! A *plain* blob has one file in GFS for each piece. Any other blob has a *layout*: it names the
//! write that has last changed each piece, and leaves out the pieces that are holes. Such a write
//! stores only the changed ranges, as a *layer* over those of earlier writes. The piece's *recipe*
//! says which layer has which range.
//!
//! A new layer takes in the ones below it that are at most twice its size. So a piece has few
//! layers, and a byte is sent again only when its layer grows by half.

use alloc::vec;
use alloc::vec::Vec;
use core::ops::Range;

use serde::{Deserialize, Serialize};

pub use crate::checksum::Sum;
use crate::object::{Blob, MAX_FILE_BYTES, Piece};
use crate::spans::{self, MAX_SPANS, Span, Spans};
use crate::version::Id;

/// The number of pieces in one [`Derivation`]: below 1 MiB, with 512 ranges of 8 bytes in each.
pub const MAX_EDITS: usize = 128;

/// The file in GFS that one write has stored for one piece.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Layer {
    /// The piece, which names the file.
    pub piece: Piece,
    /// The bytes of the file.
    pub size: u32,
}

/// The places of the bytes of one piece.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Recipe {
    /// The piece's share in the checksum, unless it was written as part of a plain blob.
    pub(crate) sum: Option<Sum>,
    /// The layers, the oldest first.
    pub(crate) layers: Vec<Layer>,
    /// The offsets count through all layers.
    pub(crate) spans: Spans,
}

/// A piece of a blob that is no hole.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Summary {
    /// The number of pieces before it.
    pub index: u32,
    /// The write that has last changed it.
    pub writer: Id,
    /// Its share in the checksum, if that is known.
    pub sum: Option<Sum>,
    /// Its bytes, without holes.
    pub bytes: u32,
}

/// A part of the layout of a new blob. A client sends these before it uploads the blob.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Derivation {
    pub(crate) blob: Blob,
    pub(crate) origin: Option<Origin>,
    pub(crate) edits: Vec<PieceEdit>,
}

/// The version from which a blob has all that it does not change.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(crate) struct Origin {
    pub blob: Blob,
    /// The file that has had it.
    pub object: Id,
    /// The number of its pieces that no truncation has removed.
    pub pieces: u32,
}

/// A piece that differs from the origin. Outside its ranges it has holes.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(crate) struct PieceEdit {
    pub index: u32,
    pub sum: Option<Sum>,
    /// The ranges that have the bytes of the origin.
    pub kept: Vec<Range<u32>>,
    pub written: Vec<Range<u32>>,
}

impl Recipe {
    /// Returns the recipe of a piece of a plain blob.
    pub fn plain(piece: Piece) -> Recipe {
        let size = piece.size() as u32;
        let spans = Spans::from_iter([Span::new(0..size, 0, 0)]);
        Recipe { sum: None, layers: vec![Layer { piece, size }], spans }
    }

    /// Returns its layers, the oldest first.
    pub fn layers(&self) -> &[Layer] {
        &self.layers
    }

    /// Returns the bytes of a piece, given those of all its layers in order. Returns `None` if they
    /// do not fit this recipe.
    pub fn assemble(&self, piece: Piece, layers: &[u8]) -> Option<Vec<u8>> {
        if layers.len() as u64 != size_of(&self.layers) {
            return None;
        }
        let mut bytes = vec![0; piece.size()];
        for span in self.spans.iter() {
            let stored = layers.get(span.offset as usize..span.end_offset() as usize)?;
            bytes.get_mut(span.start as usize..span.end as usize)?.copy_from_slice(stored);
        }
        Some(bytes)
    }

    /// Returns the layer that the write of this piece has stored, if any.
    pub(crate) fn layer_of(&self, piece: Piece) -> Option<Layer> {
        self.layers.iter().copied().find(|layer| layer.piece == piece)
    }

    /// Returns the ranges whose bytes, in this order, are that layer.
    pub(crate) fn ranges_of(&self, piece: Piece) -> Vec<Range<u32>> {
        let own = self.layer_of(piece).map_or(0, |layer| layer.size.into());
        spans::ranges(self.spans.stored_from(size_of(&self.layers) - own))
    }

    /// Returns the recipe after an edit. Layers of up to `small` bytes are always taken in, and
    /// others while the piece has more than `max_spans` spans.
    pub(crate) fn edit(
        &self,
        piece: Piece,
        edit: &PieceEdit,
        small: u32,
        max_spans: usize,
    ) -> Recipe {
        let mut layers = self.layers.clone();
        let mut kept =
            Spans::from_iter(edit.kept.iter().flat_map(|it| self.spans.within(it.clone())));
        let mut own = Spans::from_iter(edit.written.iter().map(|it| Span::new(it.clone(), 0, 0)));
        while let Some(top) = layers.last() {
            let below = size_of(&layers) - u64::from(top.size);
            let is_used = kept.stored_from(below).next().is_some();
            let is_small = own.count() > 0 && top.size <= small.max(2 * own.size());
            if is_used && !is_small && kept.count() + own.count() <= max_spans {
                break;
            }
            own = own.iter().chain(kept.stored_from(below)).collect();
            kept = kept.stored_before(below).collect();
            layers.pop();
        }
        let mut offset = size_of(&layers);
        let mut spans = Vec::from_iter(kept.iter());
        for span in own.iter() {
            spans.push(Span { offset, ..span });
            offset += u64::from(span.size());
        }
        if own.count() > 0 {
            layers.push(Layer { piece, size: own.size() });
        }
        Recipe { sum: edit.sum, layers, spans: spans.into_iter().collect() }
    }
}

impl Derivation {
    /// Returns the derivation of a blob without an origin, and without pieces so far.
    pub fn new(blob: Blob) -> Derivation {
        Derivation { blob, origin: None, edits: Vec::new() }
    }

    /// Adds a piece that has bytes in these ranges, and holes elsewhere.
    pub fn add(&mut self, index: u32, sum: Sum, written: Vec<Range<u32>>) {
        self.edits.push(PieceEdit { index, sum: Some(sum), kept: Vec::new(), written });
    }

    /// Returns whether a correct client could have made it.
    pub(crate) fn is_valid(&self) -> bool {
        let fits = |edit: &PieceEdit| {
            let size = Piece { blob: self.blob, index: edit.index }.size() as u32;
            let mut all = Vec::from_iter(edit.kept.iter().chain(&edit.written));
            all.sort_unstable_by_key(|range| range.start);
            size > 0
                && all.len() <= 2 * MAX_SPANS
                && all.iter().all(|range| range.start < range.end && range.end <= size)
                && all.windows(2).all(|pair| pair[0].end <= pair[1].start)
        };
        self.blob.size <= MAX_FILE_BYTES
            && self.edits.len() <= MAX_EDITS
            && self.edits.iter().all(fits)
    }
}

/// Returns the bytes of some layers together.
pub(crate) fn size_of(layers: &[Layer]) -> u64 {
    layers.iter().map(|layer| u64::from(layer.size)).sum()
}
