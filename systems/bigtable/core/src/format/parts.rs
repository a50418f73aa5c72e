//! The parts of a wide row, which let a read seek to a column or to a version.
//!
//! A part is a string of edits. It has the cells from its start to that of the next part, and the
//! deleted ranges that reach them. A range ends at the start of its part, so it deletes nothing of
//! an earlier one. The head and then all parts therefore have the effect of the whole row.

use alloc::vec::Vec;
use core::cmp::Reverse;
use core::{iter, mem};

use bigtable_rows::{FamilyId, Position};
use bytes::Bytes;
use lsm::table::{Decoder, put_bytes, put_number};

use super::Damaged;
use super::edits::{Edit, Folded};

/// The bytes that an edit counts beside its own. A read or a compaction needs that much for it.
pub const EDIT_BYTES: usize = 64;

/// A place in a stored row.
pub type Start = (FamilyId, Position);

/// A place that borrows its qualifier. It has the order of [`Start`].
pub type Place<'a> = (FamilyId, &'a [u8], Reverse<i64>);

/// A folded row in parts.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Parts {
    /// The string that deletes the row, or some of its families, from older strings.
    pub head: Bytes,
    /// The parts in ascending order. The first starts before every cell.
    pub list: Vec<(Start, Bytes)>,
}

/// The entry of a part in an index. Only that of the first part has the head.
pub struct Note<'a> {
    pub start: Place<'a>,
    pub head: &'a [u8],
}

/// Cuts a row's edits into parts.
struct Cutter<'a> {
    list: Vec<(Start, Bytes)>,
    start: Place<'a>,
    open: Vec<u8>,
    /// The number of edits in the open part.
    count: usize,
    /// The last deleted range, which may reach the next part.
    range: Option<Edit<'a>>,
}

/// Returns a start as a place.
pub fn place_of((family, position): &Start) -> Place<'_> {
    (*family, &position.qualifier, position.timestamp)
}

/// Returns a place as a start, with a copy of its qualifier.
pub fn start_of((family, qualifier, timestamp): Place<'_>) -> Start {
    (family, Position::new(Bytes::copy_from_slice(qualifier), timestamp.0))
}

impl Parts {
    /// Cuts a row into parts that count about `part_bytes`. A larger cell gets a part that reaches
    /// no other place, so that only its own readers pay for it.
    pub fn new(folded: &Folded<'_>, keeps_deletions: bool, part_bytes: u64) -> Parts {
        let mut head = Vec::new();
        if keeps_deletions {
            folded.encode_head(&mut head);
        }
        let start = (0, &[][..], Reverse(i64::MAX));
        let mut cutter =
            Cutter { list: Vec::new(), start, open: Vec::new(), count: 0, range: None };
        let mut previous = start;
        for (place, edit) in folded.sorted_edits(keeps_deletions) {
            let is_large = edit.value_bytes() as u64 >= part_bytes.max(1);
            if is_large {
                cutter.cut(place);
            } else if (cutter.open.len() + EDIT_BYTES * cutter.count) as u64 >= part_bytes {
                cutter.cut(separator(previous, place));
            }
            cutter.add(edit);
            if is_large {
                cutter.cut((place.0, place.1, Reverse(place.2.0.saturating_sub(1))));
            }
            previous = place;
        }
        cutter.end_part();
        Parts { head: head.into(), list: cutter.list }
    }

    /// Returns strings with the effect of the row, the oldest first.
    pub fn strings(&self) -> impl DoubleEndedIterator<Item = &Bytes> {
        iter::once(&self.head).chain(self.list.iter().map(|(_, edits)| edits))
    }
}

impl<'a> Note<'a> {
    /// Returns its bytes, which are never empty.
    pub fn encode(&self) -> Vec<u8> {
        let (family, qualifier, Reverse(timestamp)) = self.start;
        let mut out = Vec::new();
        put_number(&mut out, family.into());
        put_bytes(&mut out, qualifier);
        // Most parts start with a column, whose timestamp then takes one byte.
        put_number(&mut out, (i64::MAX ^ timestamp) as u64);
        out.extend_from_slice(self.head);
        out
    }

    pub fn decode(bytes: &'a [u8]) -> Result<Note<'a>, Damaged> {
        let mut decoder = Decoder(bytes);
        let family = decoder.number().and_then(|it| it.try_into().ok()).ok_or(Damaged)?;
        let qualifier = decoder.bytes().ok_or(Damaged)?;
        let timestamp = i64::MAX ^ decoder.number().ok_or(Damaged)? as i64;
        Ok(Note { start: (family, qualifier, Reverse(timestamp)), head: decoder.0 })
    }
}

impl<'a> Cutter<'a> {
    fn add(&mut self, edit: Edit<'a>) {
        if let Edit::DeleteColumn(..) = edit {
            self.range = Some(edit);
        }
        edit.put(&mut self.open);
        self.count += 1;
    }

    /// Begins a part at a place, unless the open one begins there.
    fn cut(&mut self, start: Place<'a>) {
        if start <= self.start {
            return;
        }
        self.end_part();
        self.start = start;
        let (family, qualifier, Reverse(newest)) = start;
        if let Some(Edit::DeleteColumn(column, first, last)) = self.range
            && column == (family, qualifier)
            && first <= newest
        {
            self.add(Edit::DeleteColumn(column, first, last.min(newest)));
        }
    }

    fn end_part(&mut self) {
        let edits = mem::take(&mut self.open).into_boxed_slice();
        self.list.push((start_of(self.start), edits.into()));
        self.count = 0;
    }
}

/// Returns a short start for a part that begins with `next`. It divides a column only if it must.
fn separator<'a>(previous: Place<'_>, next: Place<'a>) -> Place<'a> {
    let (family, qualifier, _) = next;
    if previous.0 != family {
        return (family, &[], Reverse(i64::MAX));
    }
    if previous.1 == qualifier {
        return next;
    }
    let shared = previous.1.iter().zip(qualifier).take_while(|(a, b)| a == b).count();
    (family, &qualifier[..=shared], Reverse(i64::MAX))
}
