//! The edits of one row. The log, memtables and SSTables all hold a row as a string of edits, so
//! the row itself is the result of all its strings, from the oldest to the newest.

use alloc::collections::{BTreeMap, BTreeSet, btree_map};
use alloc::vec::Vec;
use core::cmp::Reverse;
use core::iter;

use bigtable_rows::{Aggregator, Change, FamilyId, Position, Schema, Sketch, StoredCell};
use bytes::Bytes;
use lsm::table::{Decoder, put_bytes, put_number};

use super::Damaged;
use super::parts::{Place, Start, place_of};

const AGGREGATORS: [Aggregator; 3] = [Aggregator::Sum, Aggregator::Min, Aggregator::Max];

type Column<'a> = (FamilyId, &'a [u8]);

#[derive(Clone, Copy)]
pub(super) enum Value<'a> {
    Plain(&'a [u8]),
    /// An input of an aggregate family, which has no plain values.
    Input(Aggregator, i64),
    /// An input of a family that counts distinct values.
    Sketch(&'a [u8]),
    /// The sketch with this index in [`Folded::unions`].
    Union(usize),
}

#[derive(Clone, Copy)]
pub(super) enum Edit<'a> {
    Write(Column<'a>, i64, Value<'a>),
    /// Deletes the timestamps from the first to the last.
    DeleteColumn(Column<'a>, i64, i64),
    DeleteFamily(FamilyId),
    DeleteRow,
}

struct Version<'a> {
    column: Column<'a>,
    timestamp: i64,
    value: Value<'a>,
    /// The string that the qualifier and the value are part of.
    source: &'a Bytes,
}

/// The result of some consecutive strings: the cells that they leave, and the deletions that apply
/// to older strings.
#[derive(Default)]
pub struct Folded<'a> {
    deletes_row: bool,
    families: BTreeSet<FamilyId>,
    /// The last timestamp of each deleted range, by its first. Ranges do not overlap.
    ranges: BTreeMap<(Column<'a>, i64), i64>,
    versions: Vec<Version<'a>>,
    /// The sketches of the cells that had several.
    unions: Vec<Bytes>,
}

/// What a read must know of a string before it seeks.
#[derive(Default)]
pub(crate) struct Outline {
    /// The number of its edits.
    pub edits: usize,
    pub deletes_row: bool,
    pub deleted_families: BTreeSet<FamilyId>,
}

/// Returns the string of these changes.
pub fn encode(changes: &[Change]) -> Bytes {
    let size = |change: &Change| match change {
        Change::Put(cell) | Change::Unite(cell) => cell.qualifier.len() + cell.value.len() + 20,
        _ => 32,
    };
    let mut out = Vec::with_capacity(changes.iter().map(size).sum());
    for change in changes {
        let edit = match change {
            Change::Put(StoredCell { family, qualifier, timestamp, value }) => {
                Edit::Write((*family, qualifier), *timestamp, Value::Plain(value))
            }
            Change::Accumulate { family, qualifier, timestamp, with, input } => {
                Edit::Write((*family, qualifier), *timestamp, Value::Input(*with, *input))
            }
            Change::Unite(StoredCell { family, qualifier, timestamp, value }) => {
                Edit::Write((*family, qualifier), *timestamp, Value::Sketch(value))
            }
            Change::DeleteColumn { family, qualifier, time } => {
                let last = time.end.map_or(i64::MAX, |end| end.saturating_sub(1));
                Edit::DeleteColumn((*family, qualifier), time.start, last)
            }
            Change::DeleteFamily(family) => Edit::DeleteFamily(*family),
            Change::DeleteRow => Edit::DeleteRow,
        };
        edit.put(&mut out);
    }
    out.into()
}

impl<'a> Folded<'a> {
    /// Folds strings, the newest first. It leaves out the columns that are not wanted.
    pub fn new(
        strings: impl IntoIterator<Item = &'a Bytes>,
        mut is_wanted: impl FnMut(FamilyId, &[u8]) -> bool,
    ) -> Result<Folded<'a>, Damaged> {
        let mut verdict: Option<(Column<'a>, bool)> = None;
        Folded::fold(strings, |column, _| match verdict {
            Some((last, is_kept)) if last == column => is_kept,
            _ => verdict.insert((column, is_wanted(column.0, column.1))).1,
        })
    }

    /// Folds the cells of one family from a start on, and before an end.
    pub(crate) fn within(
        strings: impl IntoIterator<Item = &'a Bytes>,
        start: &Start,
        end: Option<&Position>,
    ) -> Result<Folded<'a>, Damaged> {
        let start = place_of(start);
        let end = end.map(|end| (start.0, &*end.qualifier, end.timestamp));
        Folded::fold(strings, |(family, qualifier), (oldest, newest)| {
            family == start.0
                && start <= (family, qualifier, Reverse(oldest))
                && end.is_none_or(|end| (family, qualifier, Reverse(newest)) < end)
        })
    }

    /// Folds strings. An edit of a column counts if it and its range of timestamps pass a test.
    fn fold(
        strings: impl IntoIterator<Item = &'a Bytes>,
        mut is_wanted: impl FnMut(Column<'a>, (i64, i64)) -> bool,
    ) -> Result<Folded<'a>, Damaged> {
        let (mut folded, mut edits) = (Folded::default(), Vec::new());
        for source in strings {
            let mut decoder = Decoder(source);
            while !decoder.0.is_empty() {
                let edit = Edit::take(&mut decoder).ok_or(Damaged)?;
                let is_kept = match edit {
                    Edit::Write(column, timestamp, _) => is_wanted(column, (timestamp, timestamp)),
                    Edit::DeleteColumn(column, first, last) => is_wanted(column, (first, last)),
                    Edit::DeleteFamily(_) | Edit::DeleteRow => true,
                };
                if is_kept {
                    edits.push(edit);
                }
            }
            edits.drain(..).rev().for_each(|edit| folded.add_older(edit, source));
            if folded.deletes_row {
                break;
            }
        }
        // The sort is stable, so the newest write of a cell stays first.
        folded.versions.sort_by_key(|it| (it.column, Reverse(it.timestamp)));
        if folded.versions.iter().any(|it| matches!(it.value, Value::Sketch(_))) {
            folded.unite_sketches()?;
        }
        folded.versions.dedup_by(|older, newer| {
            let is_same = older.timestamp == newer.timestamp && older.column == newer.column;
            if let (true, Value::Input(with, sum), Value::Input(_, input)) =
                (is_same, &mut newer.value, older.value)
            {
                *sum = with.combine(*sum, input);
            }
            is_same
        });
        Ok(folded)
    }

    /// Returns the number of its cells.
    pub fn count(&self) -> usize {
        self.versions.len()
    }

    /// Returns the cells, by family and qualifier, and the newest first. They share their bytes.
    pub fn into_cells(self) -> impl Iterator<Item = StoredCell> + 'a {
        let Folded { versions, unions, .. } = self;
        versions.into_iter().map(move |Version { column, timestamp, value, source }| {
            let value = match value {
                Value::Plain(bytes) | Value::Sketch(bytes) => source.slice_ref(bytes),
                Value::Union(index) => unions[index].clone(),
                Value::Input(with, input) => with.accumulate(None, input),
            };
            StoredCell { family: column.0, qualifier: source.slice_ref(column.1), timestamp, value }
        })
    }

    /// Drops the versions that are garbage at `now`. A rule that collects a version collects all
    /// older ones, and newer strings only add versions, so a deletion can stand for them all.
    pub fn collect_garbage(&mut self, schema: &Schema, now: i64) {
        let (mut column, mut rule, mut newer) = (None, None, 0);
        let mut collected: Vec<(Column<'a>, i64)> = Vec::new();
        self.versions.retain(|version| {
            if column != Some(version.column) {
                (column, newer) = (Some(version.column), 0);
                rule = schema.family_by_id(version.column.0).map(|(_, family)| &family.gc);
            }
            let is_kept = rule.is_none_or(|rule| !rule.collects(newer, version.timestamp, now));
            newer += usize::from(is_kept);
            if !is_kept && collected.last().is_none_or(|last| last.0 != version.column) {
                collected.push((version.column, version.timestamp));
            }
            is_kept
        });
        collected.into_iter().for_each(|(column, last)| self.delete_range(column, 0, last));
    }

    /// Appends one string with the same effect. Deletions are needless if nothing is older.
    pub fn encode(&self, keeps_deletions: bool, out: &mut Vec<u8>) {
        if keeps_deletions {
            self.encode_head(out);
        }
        for ((column, first), last) in self.kept_ranges(keeps_deletions) {
            Edit::DeleteColumn(*column, *first, *last).put(out);
        }
        self.versions.iter().for_each(|version| self.write_of(version).put(out));
    }

    /// Returns the number of its cells and of the deleted ranges that it encodes.
    pub(crate) fn count_edits(&self, keeps_deletions: bool) -> usize {
        self.count() + self.kept_ranges(keeps_deletions).len()
    }

    /// Appends the deletion of the row, or those of families.
    pub(super) fn encode_head(&self, out: &mut Vec<u8>) {
        if self.deletes_row {
            Edit::DeleteRow.put(out);
        } else {
            self.families.iter().for_each(|family| Edit::DeleteFamily(*family).put(out));
        }
    }

    /// Returns the cells and the deleted ranges by place. A range precedes the cells within it.
    pub(super) fn sorted_edits(
        &self,
        keeps_deletions: bool,
    ) -> impl Iterator<Item = (Place<'_>, Edit<'_>)> {
        let ranges = self.kept_ranges(keeps_deletions).map(|((column, first), last)| {
            ((column.0, column.1, Reverse(*last)), Edit::DeleteColumn(*column, *first, *last))
        });
        let mut ranges = Vec::from_iter(ranges);
        ranges.sort_by_key(|(place, _)| *place);
        let writes = self
            .versions
            .iter()
            .map(|it| ((it.column.0, it.column.1, Reverse(it.timestamp)), self.write_of(it)));
        let (mut ranges, mut writes) = (ranges.into_iter().peekable(), writes.peekable());
        iter::from_fn(move || match (ranges.peek(), writes.peek()) {
            (Some(range), Some(write)) if write.0 < range.0 => writes.next(),
            (Some(_), _) => ranges.next(),
            (None, _) => writes.next(),
        })
    }

    fn kept_ranges(&self, keeps_deletions: bool) -> btree_map::Iter<'_, (Column<'a>, i64), i64> {
        if keeps_deletions && !self.deletes_row { self.ranges.iter() } else { Default::default() }
    }

    fn write_of(&self, version: &Version<'a>) -> Edit<'_> {
        let value = match version.value {
            Value::Union(index) => Value::Sketch(&self.unions[index]),
            value => value,
        };
        Edit::Write(version.column, version.timestamp, value)
    }

    /// Gives the newest sketch of each cell the union of all, which is encoded only once.
    fn unite_sketches(&mut self) -> Result<(), Damaged> {
        let cells =
            self.versions.chunk_by_mut(|a, b| (a.timestamp, a.column) == (b.timestamp, b.column));
        for writes in cells.filter(|it| it.len() > 1 && matches!(it[0].value, Value::Sketch(_))) {
            let mut union = Sketch::default();
            for write in writes.iter() {
                let Value::Sketch(sketch) = write.value else { return Err(Damaged) };
                union.merge(sketch).map_err(|_| Damaged)?;
            }
            writes[0].value = Value::Union(self.unions.len());
            self.unions.push(union.encode());
        }
        Ok(())
    }

    fn add_older(&mut self, edit: Edit<'a>, source: &'a Bytes) {
        match edit {
            _ if self.deletes_row => {}
            Edit::Write(column, timestamp, value) => {
                let is_deleted = self.families.contains(&column.0)
                    || self.range_before(column, timestamp).is_some_and(|it| timestamp <= it.1);
                if !is_deleted {
                    self.versions.push(Version { column, timestamp, value, source });
                }
            }
            Edit::DeleteColumn(column, first, last) => self.delete_range(column, first, last),
            Edit::DeleteFamily(family) => _ = self.families.insert(family),
            Edit::DeleteRow => self.deletes_row = true,
        }
    }

    /// Returns the last deleted range of a column that starts at or before a timestamp.
    fn range_before(&self, column: Column<'a>, timestamp: i64) -> Option<(i64, i64)> {
        let ((found, first), last) = self.ranges.range(..=(column, timestamp)).next_back()?;
        (*found == column).then_some((*first, *last))
    }

    fn delete_range(&mut self, column: Column<'a>, mut first: i64, mut last: i64) {
        while let Some(other) = self.range_before(column, last).filter(|it| it.1 >= first) {
            self.ranges.remove(&(column, other.0));
            (first, last) = (first.min(other.0), last.max(other.1));
        }
        self.ranges.insert((column, first), last);
    }
}

impl Outline {
    pub fn of(string: &[u8]) -> Result<Outline, Damaged> {
        let (mut outline, mut decoder) = (Outline::default(), Decoder(string));
        while !decoder.0.is_empty() {
            outline.edits += 1;
            match Edit::take(&mut decoder).ok_or(Damaged)? {
                Edit::DeleteRow => outline.deletes_row = true,
                Edit::DeleteFamily(family) => _ = outline.deleted_families.insert(family),
                Edit::Write(..) | Edit::DeleteColumn(..) => {}
            }
        }
        Ok(outline)
    }
}

impl<'a> Edit<'a> {
    /// Returns the bytes of the value that it writes, unless that is a number.
    pub fn value_bytes(self) -> usize {
        match self {
            Edit::Write(.., Value::Plain(bytes) | Value::Sketch(bytes)) => bytes.len(),
            _ => 0,
        }
    }

    pub fn put(self, out: &mut Vec<u8>) {
        let mut head = |tag: u8, (family, qualifier): Column<'_>, timestamp: i64| {
            out.push(tag);
            put_number(out, family.into());
            put_bytes(out, qualifier);
            put_number(out, timestamp as u64);
        };
        match self {
            Edit::DeleteRow => out.push(0),
            Edit::DeleteFamily(family) => {
                out.push(1);
                put_number(out, family.into());
            }
            Edit::DeleteColumn(column, first, last) => {
                head(2, column, first);
                put_number(out, last as u64);
            }
            Edit::Write(column, timestamp, Value::Plain(value)) => {
                head(3, column, timestamp);
                put_bytes(out, value);
            }
            Edit::Write(column, timestamp, Value::Sketch(sketch)) => {
                head(7, column, timestamp);
                put_bytes(out, sketch);
            }
            Edit::Write(.., Value::Union(_)) => unreachable!("A union is encoded as its sketch."),
            Edit::Write(column, timestamp, Value::Input(with, input)) => {
                let index = AGGREGATORS.iter().take_while(|it| **it != with).count();
                head(4 + index as u8, column, timestamp);
                put_number(out, input as u64);
            }
        }
    }

    fn take(decoder: &mut Decoder<'a>) -> Option<Edit<'a>> {
        let tag = decoder.number()?;
        if tag == 0 {
            return Some(Edit::DeleteRow);
        }
        let family = FamilyId::try_from(decoder.number()?).ok()?;
        if tag == 1 {
            return Some(Edit::DeleteFamily(family));
        }
        let (column, timestamp) = ((family, decoder.bytes()?), decoder.number()? as i64);
        Some(match tag {
            2 => Edit::DeleteColumn(column, timestamp, decoder.number()? as i64),
            3 => Edit::Write(column, timestamp, Value::Plain(decoder.bytes()?)),
            4..7 => {
                let value = Value::Input(AGGREGATORS[tag as usize - 4], decoder.number()? as i64);
                Edit::Write(column, timestamp, value)
            }
            7 => Edit::Write(column, timestamp, Value::Sketch(decoder.bytes()?)),
            _ => return None,
        })
    }
}
