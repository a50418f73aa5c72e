//! Reads a whole piece from GFS.
//!
//! Most pieces are one file, so a reading tries that first. If the file is missing or shorter, the
//! piece has holes or layers, and the volume has its recipe.

use alloc::vec::Vec;
use core::ops::ControlFlow::{self, Break, Continue};

use bytes::Bytes;
use replica::Operation;

use super::{FileCall, Outcome, Paths, Step};
use crate::interface::{Query, Reply};
use crate::layout::Recipe;
use crate::object::Piece;

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Reading {
    volume: u64,
    piece: Piece,
    recipe: Option<Recipe>,
    /// The number of layers that it has read, and their bytes.
    layers: usize,
    bytes: Vec<u8>,
}

impl Reading {
    pub fn new(volume: u64, piece: Piece) -> Reading {
        Reading { volume, piece, recipe: None, layers: 0, bytes: Vec::new() }
    }

    pub fn begin(&self, paths: &Paths) -> Step {
        let path = paths.piece(self.volume, self.piece);
        Step::Files(FileCall::Read(path, self.piece.size() as u64))
    }

    /// Returns the next step, or else the piece if GFS has it.
    pub fn resume(&mut self, paths: &Paths, outcome: Outcome) -> ControlFlow<Option<Bytes>, Step> {
        match (outcome, &self.recipe) {
            (Outcome::Bytes(Some(bytes)), None) if bytes.len() == self.piece.size() => {
                return Break(Some(bytes));
            }
            (Outcome::Bytes(_), None) => {
                return Continue(Step::Volume(Operation::Read(Query::Recipe(self.piece))));
            }
            (Outcome::Reply(Reply::Recipe(recipe)), _) => self.recipe = Some(recipe),
            (Outcome::Bytes(Some(bytes)), Some(_)) => {
                self.layers += 1;
                self.bytes.extend_from_slice(&bytes);
            }
            _ => return Break(None),
        }
        let recipe = self.recipe.as_ref().expect("Layers are read by a recipe.");
        let Some(layer) = recipe.layers().get(self.layers) else {
            return Break(recipe.assemble(self.piece, &self.bytes).map(Bytes::from));
        };
        let path = paths.piece(self.volume, layer.piece);
        Continue(Step::Files(FileCall::Read(path, layer.size.into())))
    }
}
