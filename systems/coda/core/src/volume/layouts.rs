//! The layouts and recipes of blobs, and the holds that keep old ones.
//!
//! A layout stays until its blob is garbage and no client holds it. A recipe stays while a layout
//! names it, or while another recipe has its layer. After that, the layer is garbage.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::{Series, Volume};
use crate::interface::{Refusal, Reply};
use crate::layout::{Derivation, Origin, PieceEdit, Recipe, Summary};
use crate::merge::Tombstone;
use crate::mutant::Mutant;
use crate::object::{Blob, Piece};
use crate::rows::{Table, key};
use crate::spans::{MAX_SPANS, Span, Spans};
use crate::transaction::{Identity, TransactionId};
use crate::version::Id;

/// The number of pieces in one reply: 40 GiB of a file, in about 220 KB.
const SUMMARIES_AT_ONCE: usize = 10_000;

#[derive(Serialize, Deserialize)]
struct Layout {
    blob: Blob,
    origin: Option<Blob>,
    /// The ranges of indexes, each with the id of the write whose recipes they have.
    pieces: Spans,
    holds: u32,
    is_garbage: bool,
}

impl Volume {
    /// Adds to the layout of a staged blob. Returns the ranges that the client must upload.
    pub(super) fn derive(
        &mut self,
        id: TransactionId,
        derivation: &Derivation,
        time: u64,
    ) -> Result<Reply, Refusal> {
        match self.progress(id)? {
            None => return Ok(Reply::Committed),
            Some(staged) if staged < id.parts.max(1) => return Ok(Reply::Staged(staged)),
            Some(_) => {}
        }
        let Derivation { blob, origin, edits } = derivation;
        let known = self.names.rows.get::<Layout>(&key(Table::Layouts, blob.id.0));
        if !derivation.is_valid()
            || blob.id.client() != id.identity.client
            || known.as_ref().is_some_and(|it| it.blob != *blob)
        {
            return Err(Refusal::Malformed);
        }
        let layout = match (known, origin) {
            // An earlier part has found the origin gone, so the client must go on without it.
            (Some(known), Some(origin)) if known.origin != Some(origin.blob) => None,
            (Some(known), _) => Some(known),
            (None, _) => self.inherit(*blob, *origin),
        };
        let Some(mut layout) = layout else { return Ok(Reply::Gone) };
        let mut uploads = Vec::new();
        for edit in edits {
            let recipe = self.edit_piece(&mut layout, edit, time);
            uploads.push((edit.index, recipe.ranges_of(Piece { blob: *blob, index: edit.index })));
        }
        self.put_layout(&layout);
        Ok(Reply::Derived(uploads))
    }

    /// Replaces the blobs that a client holds. Returns those that were still there.
    pub(super) fn hold(
        &mut self,
        identity: Identity,
        serial: u64,
        blobs: &[(Id, Blob)],
        time: u64,
    ) -> Result<Reply, Refusal> {
        if let Some(superseded) = self.advance(identity, Series::Holds, serial)? {
            return Ok(superseded);
        }
        let mut held = Vec::new();
        for (object, blob) in blobs {
            if let Some(layout) = self.provide_layout(*object, *blob) {
                self.put_layout(&Layout { holds: layout.holds + 1, ..layout });
                held.push(*blob);
            }
        }
        let row = key(Table::Holds, identity.client.0.into());
        for blob in self.rows().take::<Vec<Blob>>(&row).unwrap_or_default() {
            let layout = self.layout(blob).expect("A held blob has a layout.");
            self.keep_or_drop(Layout { holds: layout.holds - 1, ..layout }, time);
        }
        if !held.is_empty() {
            self.rows().put(&row, &held);
        }
        Ok(Reply::Held(held))
    }

    /// Notes that the grace of a blob has ended. Returns false if it is plain.
    pub(super) fn release_layout(&mut self, blob: Blob, time: u64) -> bool {
        let Some(layout) = self.layout(blob) else { return false };
        self.keep_or_drop(Layout { is_garbage: true, ..layout }, time);
        true
    }

    /// Returns the places of the bytes of a piece. An unknown blob counts as plain.
    pub fn recipe(&self, piece: Piece) -> Recipe {
        let Some(layout) = self.layout(piece.blob) else { return Recipe::plain(piece) };
        let writer = writer_at(&layout, piece.index);
        writer.map(|writer| self.stored_recipe(writer, piece.index)).unwrap_or_default()
    }

    /// Returns the next pieces of a blob that are no holes.
    pub(super) fn summaries(&self, blob: Blob, from: u32) -> Reply {
        let layout = self.layout(blob);
        let is_plain = layout.is_none();
        let pieces = layout.map_or_else(|| own_pieces(blob), |it| it.pieces);
        let mut all = writers(&pieces, from);
        let summarize = |(writer, index)| {
            let recipe = if is_plain {
                Recipe::plain(Piece { blob, index })
            } else {
                self.stored_recipe(writer, index)
            };
            Summary { index, writer, sum: recipe.sum, bytes: recipe.spans.size() }
        };
        let at_once = self.policy.batch(SUMMARIES_AT_ONCE);
        let summaries = all.by_ref().take(at_once).map(summarize).collect();
        Reply::Layout(summaries, all.next().map(|(_, index)| index))
    }

    /// Begins the layout of a blob with the pieces of its origin, unless that is gone.
    fn inherit(&mut self, blob: Blob, origin: Option<Origin>) -> Option<Layout> {
        let mut pieces = Spans::default();
        if let Some(origin) = origin {
            let count = origin.pieces.min(blob.piece_count());
            let source = self.provide_layout(origin.object, origin.blob)?;
            pieces = source.pieces.within(0..count).collect();
        }
        writers(&pieces, 0).for_each(|(writer, index)| self.add_user(writer, index));
        Some(Layout { blob, origin: origin.map(|it| it.blob), pieces, holds: 0, is_garbage: false })
    }

    /// Returns the layout of a blob. A plain one gets a layout, if its file still has it.
    fn provide_layout(&mut self, object: Id, blob: Blob) -> Option<Layout> {
        if let Some(layout) = self.layout(blob) {
            return Some(layout);
        }
        let tombstone = self.names.rows.get::<Tombstone>(&key(Table::Tombstones, object.0));
        let contents = self.names.get(object).map(|it| it.contents);
        if contents.or(tombstone.map(|it| it.contents))?.blob() != Some(blob)
            || self.names.rows.get::<()>(&key(Table::Layouts, blob.id.0)).is_some()
        {
            return None;
        }
        for piece in blob.pieces() {
            self.rows().put(&row(Table::Recipes, blob.id, piece.index), &Recipe::plain(piece));
            self.add_user(blob.id, piece.index);
        }
        let pieces = own_pieces(blob);
        let layout = Layout { blob, origin: None, pieces, holds: 0, is_garbage: false };
        self.put_layout(&layout);
        Some(layout)
    }

    /// Gives a piece of a layout its own recipe, unless it has one, and returns that.
    fn edit_piece(&mut self, layout: &mut Layout, edit: &PieceEdit, time: u64) -> Recipe {
        let (own, index) = (layout.blob.id, edit.index);
        let former = writer_at(layout, index);
        let inherited = former.map(|it| self.stored_recipe(it, index)).unwrap_or_default();
        if former == Some(own) {
            return inherited;
        }
        let piece = Piece { blob: layout.blob, index };
        let max_spans = self.policy.batch(2 * MAX_SPANS);
        let recipe = inherited.edit(piece, edit, self.policy.small_layer, max_spans);
        layout.pieces.erase(index..index + 1);
        if !recipe.layers.is_empty() {
            lower_writers(&recipe, own).for_each(|writer| self.add_user(writer, index));
            self.add_user(own, index);
            self.rows().put(&row(Table::Recipes, own, index), &recipe);
            layout.pieces.insert(Span::new(index..index + 1, index.into(), own.0));
        }
        self.remove_users(former.map(|writer| (writer, index)).into_iter().collect(), time);
        recipe
    }

    fn keep_or_drop(&mut self, layout: Layout, time: u64) {
        let is_held = layout.holds > 0 && self.policy.mutant != Some(Mutant::IgnoresHolds);
        if is_held || !layout.is_garbage {
            return self.put_layout(&layout);
        }
        if layout.holds > 0 {
            self.put_layout(&Layout { pieces: Spans::default(), ..layout });
        } else {
            self.rows().remove(&key(Table::Layouts, layout.blob.id.0));
        }
        self.remove_users(writers(&layout.pieces, 0).collect(), time);
    }

    fn add_user(&mut self, writer: Id, index: u32) {
        let row = row(Table::Users, writer, index);
        let users = self.names.rows.get::<u64>(&row).unwrap_or(0);
        self.rows().put(&row, &(users + 1));
    }

    /// Takes one user from each of some recipes, and discards those that have none left.
    fn remove_users(&mut self, mut pending: Vec<(Id, u32)>, time: u64) {
        let mut unused = BTreeMap::<Blob, Vec<u32>>::new();
        while let Some((writer, index)) = pending.pop() {
            let counter = row(Table::Users, writer, index);
            let users: u64 = self.rows().take(&counter).expect("A recipe counts its users.");
            if users > 1 {
                self.rows().put(&counter, &(users - 1));
                if self.policy.mutant != Some(Mutant::CollectsSharedLayers) {
                    continue;
                }
            }
            let recipe = self.stored_recipe(writer, index);
            if let Some(own) = recipe.layers.last().filter(|it| it.piece.blob.id == writer) {
                unused.entry(own.piece.blob).or_default().push(index);
            }
            if users == 1 {
                self.rows().remove(&row(Table::Recipes, writer, index));
                pending.extend(lower_writers(&recipe, writer).map(|lower| (lower, index)));
            }
        }
        unused.into_iter().for_each(|(blob, indexes)| self.discard_layers(blob, &indexes, time));
    }

    fn layout(&self, blob: Blob) -> Option<Layout> {
        self.names.rows.get(&key(Table::Layouts, blob.id.0)).filter(|it: &Layout| it.blob == blob)
    }

    fn put_layout(&mut self, layout: &Layout) {
        self.rows().put(&key(Table::Layouts, layout.blob.id.0), layout);
    }

    fn stored_recipe(&self, writer: Id, index: u32) -> Recipe {
        let recipe = self.names.rows.get(&row(Table::Recipes, writer, index));
        recipe.expect("A recipe stays while it has users.")
    }
}

fn row(table: Table, writer: Id, index: u32) -> Vec<u8> {
    [&key(table, writer.0)[..], &index.to_be_bytes()].concat()
}

fn own_pieces(blob: Blob) -> Spans {
    Spans::from_iter([Span::new(0..blob.piece_count(), 0, blob.id.0)])
}

fn writer_at(layout: &Layout, index: u32) -> Option<Id> {
    layout.pieces.within(index..index.saturating_add(1)).next().map(|span| Id(span.write))
}

/// Returns the writer and the index of each piece from an index on.
fn writers(pieces: &Spans, from: u32) -> impl Iterator<Item = (Id, u32)> {
    pieces.within(from..u32::MAX).flat_map(|it| it.range().map(move |index| (Id(it.write), index)))
}

/// Returns the other writes whose layers a recipe uses.
fn lower_writers(recipe: &Recipe, own: Id) -> impl Iterator<Item = Id> {
    recipe.layers.iter().map(|layer| layer.piece.blob.id).filter(move |writer| *writer != own)
}
