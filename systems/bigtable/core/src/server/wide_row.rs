//! Reads a row that some layer holds in parts.
//!
//! A read takes the part at one place from each layer. The first of those parts to end bounds a
//! *window*, in which they fold to the row's cells. The filter says where the next window begins.
//!
//! A read still walks over deleted columns and versions until a compaction, and over newer versions
//! if the family limits their number.

use alloc::vec::Vec;
use core::ops::Range;

use bigtable_rows::{Cell, Family, GcRule, Name, Position, Row, Schema, Selection, StoredCell};
use bytes::Bytes;

use super::reader::{Reader, Stop};
use crate::descriptor::FileId;
use crate::format::Damaged;
use crate::format::edits::{Folded, Outline};
use crate::format::parts::{Parts, Place, Start, place_of, start_of};
use crate::format::sstable::Block;

/// The edits in a whole string from which a read folds its row only once. Each window would decode
/// them all. Only a file of version 2 has such strings: a narrow row has at most 2,048 edits.
const MAX_WHOLE_EDITS: usize = 4_096;

/// The blocks that a read takes ahead for each part that it has used. An attempt begins again at
/// the start of the row, so all attempts together cost a third more than the last.
const AHEAD_PER_PART: u64 = 3;

/// The rounds in which the parts of a filter move each other's bound, before a window is read.
const SEEK_ROUNDS: usize = 3;

/// A share of a row in one layer.
pub enum Piece<'a> {
    Whole(Bytes),
    InMemory(&'a Parts),
    InFile(StoredParts),
}

/// The parts of a row in an SSTable.
pub struct StoredParts {
    file: FileId,
    index: Block,
    /// The numbers of their blocks.
    numbers: Range<usize>,
    /// The end of the blocks after the row that a scan reads next.
    scan_end: usize,
    /// The last part that the read has used, with its number.
    current: Option<(usize, Bytes)>,
    /// The number of parts that the read has used.
    used: u64,
}

/// The way of a read through one family.
struct Walk<'a, 'b> {
    selection: &'a mut Selection<'b>,
    name: &'a Name,
    family: &'a Family,
    now: i64,
    /// The position before which nothing matters, unless nothing more does.
    next: Option<Position>,
    /// The last column, and its versions so far that are no garbage.
    column: (Bytes, usize),
}

/// Returns the cells of a row that a selection needs, unless it is cheaper to fold the whole row.
/// The newest piece is first. This drops those that a deletion of the row hides.
pub fn select(
    pieces: &mut Vec<Piece<'_>>,
    selection: Option<Selection<'_>>,
    (schema, now): (&Schema, i64),
    reader: &mut Reader<'_>,
) -> Result<Option<Row>, Stop> {
    let mut outlines = Vec::new();
    for piece in pieces.iter() {
        outlines.push(piece.outline()?);
        if outlines.last().is_some_and(|outline| outline.deletes_row) {
            break;
        }
    }
    pieces.truncate(outlines.len());
    let Some(mut selection) = selection else { return Ok(None) };
    let max_edits = MAX_WHOLE_EDITS.min(reader.max_batch);
    if !selection.is_selective() || outlines.iter().any(|it| it.edits > max_edits) {
        return Ok(None);
    }
    for (name, family) in schema.families() {
        let deleting = outlines.iter().position(|it| it.deleted_families.contains(&family.id));
        let visible = deleting.map_or(pieces.len(), |index| index + 1);
        let next = Some(Position::column(Bytes::new()));
        let column = (Bytes::new(), 0);
        let walk = Walk { selection: &mut selection, name, family, now, next, column };
        walk.run(&mut pieces[..visible], reader)?;
    }
    Ok(Some(selection.finish()))
}

impl Piece<'_> {
    /// Appends all its strings, the newest first.
    pub fn load(self, strings: &mut Vec<Bytes>, reader: &mut Reader<'_>) -> Result<(), Stop> {
        match self {
            Piece::Whole(string) => strings.push(string),
            Piece::InMemory(parts) => strings.extend(parts.strings().rev().cloned()),
            Piece::InFile(parts) => {
                let first = strings.len();
                strings.push(parts.index.head(parts.numbers.start)?);
                let end = parts.index.place(parts.numbers.end - 1)?.end;
                for number in parts.numbers.clone() {
                    let rest = end.saturating_sub(parts.index.place(number)?.end);
                    strings.push(parts.read(number, rest, reader)?);
                }
                strings[first..].reverse();
            }
        }
        Ok(())
    }

    fn outline(&self) -> Result<Outline, Damaged> {
        match self {
            Piece::Whole(string) => Outline::of(string),
            Piece::InMemory(parts) => Outline::of(&parts.head),
            Piece::InFile(parts) => Outline::of(parts.index.note(parts.numbers.start)?.head),
        }
    }

    /// Returns its string for a place, and the start of the next one.
    fn string_at(
        &mut self,
        place: Place<'_>,
        reader: &mut Reader<'_>,
    ) -> Result<(Bytes, Option<Start>), Stop> {
        match self {
            Piece::Whole(string) => Ok((string.clone(), None)),
            Piece::InMemory(Parts { list, .. }) => {
                let number = list[1..].partition_point(|(start, _)| place_of(start) <= place);
                Ok((list[number].1.clone(), list.get(number + 1).map(|(start, _)| start.clone())))
            }
            Piece::InFile(parts) => parts.string_at(place, reader),
        }
    }
}

impl StoredParts {
    pub fn new(file: FileId, index: Block, numbers: Range<usize>, scan_end: usize) -> StoredParts {
        assert!(!numbers.is_empty() && numbers.end <= scan_end, "A wide row has parts.");
        StoredParts { file, index, numbers, scan_end, current: None, used: 0 }
    }

    fn string_at(
        &mut self,
        place: Place<'_>,
        reader: &mut Reader<'_>,
    ) -> Result<(Bytes, Option<Start>), Stop> {
        let number = self.index.part_at(self.numbers.clone(), place);
        let string = match self.current.take() {
            Some((current, string)) if current == number => string,
            _ => {
                let ahead = AHEAD_PER_PART * self.used * reader.block_bytes;
                self.used += 1;
                let string = self.read(number, ahead, reader)?;
                reader.seeks += 1;
                string
            }
        };
        self.current = Some((number, string.clone()));
        if number + 1 == self.numbers.end {
            return Ok((string, None));
        }
        Ok((string, Some(start_of(self.index.note(number + 1)?.start))))
    }

    /// Returns a part. If it is missing, up to `ahead` bytes after it are read with it.
    fn read(&self, number: usize, ahead: u64, reader: &mut Reader<'_>) -> Result<Bytes, Stop> {
        let scan_ahead = if self.scan_end > self.numbers.end { reader.read_ahead } else { 0 };
        let later = number + 1..self.scan_end;
        Ok(reader.block(self.file, &self.index, number, later, ahead + scan_ahead)?.part()?)
    }
}

impl Walk<'_, '_> {
    fn run(mut self, pieces: &mut [Piece<'_>], reader: &mut Reader<'_>) -> Result<(), Stop> {
        let id = self.family.id;
        while let Some(first) = self.next_window() {
            let start = (id, first);
            // Every layer is asked, so that all missing blocks are read at once.
            let found = pieces.iter_mut().map(|piece| piece.string_at(place_of(&start), reader));
            let found: Vec<_> = Vec::from_iter(found).into_iter().collect::<Result<_, _>>()?;
            let ends = found.iter().filter_map(|(_, end)| end.clone());
            let end = ends.filter(|(family, _)| *family == id).map(|(_, end)| end).min();
            let strings = found.iter().map(|(string, _)| string);
            for cell in Folded::within(strings, &start, end.as_ref())?.into_cells() {
                self.offer(cell);
                if self.next.is_none() {
                    break;
                }
            }
            self.next = self.next.zip(end).map(|(next, end)| next.max(end));
        }
        Ok(())
    }

    /// Returns the start of the next window.
    fn next_window(&mut self) -> Option<Position> {
        let mut position = self.next.take()?;
        for _ in 0..SEEK_ROUNDS {
            if self.is_garbage(&position) {
                position = position.next_column();
            }
            let needed = self.selection.seek(self.name, &position)?;
            position = self.approach(position, needed);
        }
        self.next = Some(position.clone());
        Some(position)
    }

    /// Passes a cell to the selection, if it is no garbage and the filter needs it.
    fn offer(&mut self, StoredCell { qualifier, timestamp, value, .. }: StoredCell) {
        let position = Position::new(qualifier, timestamp);
        if self.next.as_ref().is_none_or(|next| position < *next) {
            return;
        }
        // A rule that collects a version collects all older ones.
        if self.is_garbage(&position) {
            self.next = Some(position.next_column());
            return;
        }
        self.column = (position.qualifier.clone(), self.newer_versions(&position) + 1);
        match self.selection.seek(self.name, &position) {
            Some(needed) if needed == position => {
                let (family, qualifier) = (self.name.clone(), position.qualifier);
                self.selection.push(Cell { family, qualifier, timestamp, value, label: None });
            }
            needed => self.next = needed.map(|needed| self.approach(position, needed)),
        }
    }

    /// Returns how far a read may skip towards a position. A rule that keeps some number of
    /// versions must see all newer ones.
    fn approach(&self, from: Position, needed: Position) -> Position {
        if counts_versions(&self.family.gc) {
            from.max(Position::column(needed.qualifier))
        } else {
            needed
        }
    }

    fn is_garbage(&self, position: &Position) -> bool {
        self.family.gc.collects(self.newer_versions(position), position.timestamp.0, self.now)
    }

    fn newer_versions(&self, position: &Position) -> usize {
        if self.column.0 == position.qualifier { self.column.1 } else { 0 }
    }
}

fn counts_versions(rule: &GcRule) -> bool {
    match rule {
        GcRule::Never | GcRule::MaxAge(_) => false,
        GcRule::MaxVersions(_) => true,
        GcRule::Intersection(rules) | GcRule::Union(rules) => rules.iter().any(counts_versions),
    }
}
