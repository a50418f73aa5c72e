//! Rows whose largest values are stored outside them, in the chunks of `store/chunks.rs`.
//!
//! A value is loaded when its row is decoded, if the reader needs its column. So no other step of a
//! plan meets a pointer. An update keeps the chunks of a value that it does not change.
//!
//! A change does not load a value that it only carries, because neither it nor a rule of the table
//! reads that. Its rows have a *stand-in* there: an empty record, which no column can hold.

use std::borrow::Cow;
use std::cmp::Reverse;
use std::collections::VecDeque;
use std::sync::{Arc, LazyLock};

use bytes::Bytes;
use spanner_values::stored::{Pointer, encode_row, has_pointers, join_row, split_row};
use spanner_values::{
    MAX_ROW_BYTES, MAX_VALUE_BYTES, Origin, Record, Result, Row, Shape, Value, error, fail,
};

use super::{Context, SessionState, null_row};
use crate::catalog::Table;
use crate::logical::Family;
use crate::plan::Scan;
use crate::store::{Access, CHUNK_INDEX, Entry, RowOrigin, concurrent_update, row_bytes};

/// The bytes of large values after which a scan or a join passes its rows on.
pub(super) const BATCH_BYTES: usize = 4 << 20;

static STAND_IN: LazyLock<Value> = LazyLock::new(|| {
    let shape = Arc::new(Shape { columns: Vec::new(), origin: Origin::Constructor });
    Record::value(&shape, Vec::new()).expect("An empty record is within all limits.")
});

/// The way in which stored rows are decoded.
#[derive(Clone, Copy)]
pub struct RowReader<'a> {
    pub table: &'a Table,
    /// The tables that have the rows, if `table` is partitioned.
    pub family: Option<&'a Family>,
    /// The columns whose large values get stand-ins.
    pub carried: &'a [usize],
    pub origin: RowOrigin,
}

impl RowReader<'_> {
    /// Returns one for the latest rows of a table.
    pub fn of(table: &Table) -> RowReader<'_> {
        RowReader { table, family: None, carried: &[], origin: RowOrigin::default() }
    }
}

/// The version of a row that an update replaces, if that has pointers.
#[derive(Clone, Copy)]
pub(super) struct Replaced<'a> {
    pub stored: &'a [u8],
    pub values: &'a [Value],
}

/// The outcome of decoding a stored row.
#[must_use]
pub(super) enum Decoded {
    Whole,
    /// The row had neither a lock nor a snapshot, and a large value has been replaced since.
    Outdated,
}

impl SessionState {
    /// Returns a stored row in which the needed columns have no pointers, unless it is outdated.
    async fn load_values(
        &mut self,
        table: &Table,
        (key, stored): &Entry,
        is_needed: &(dyn Fn(usize) -> bool + Sync),
        origin: RowOrigin,
    ) -> Result<Option<Bytes>> {
        self.transaction.has_met_pointers = true;
        let mut memory = self.transaction.database.reserve(0)?;
        let mut values = Vec::from_iter(split_row(stored)?.into_iter().map(Cow::from));
        for (place, (value, column)) in values.iter_mut().zip(&table.columns).enumerate() {
            let Some(pointer) = Pointer::of(value) else { continue };
            if column.is_dropped {
                *value = encoded(&Value::Null).into();
            } else if is_needed(place) {
                memory.take(pointer.bytes)?;
                let Some(loaded) = self.transaction.read_chunks(table.oid, pointer, origin).await?
                else {
                    self.transaction.confirm_kept_locks().await?;
                    let keys = std::slice::from_ref(key);
                    if self.transaction.get_all(keys, Access::Latest).await?[0].as_ref()
                        != Some(stored)
                    {
                        return Ok(None);
                    }
                    fail!(DATA_CORRUPTED, "a value of table \"{}\" lacks a chunk", table.name);
                };
                *value = loaded.into();
            }
        }
        Ok(Some(join_row(&values).into()))
    }

    /// Decodes the needed columns of a stored row into their places, with their large values. It
    /// fails with `40001` if the row is [`Decoded::Outdated`].
    #[inline]
    pub async fn decode_row(
        &mut self,
        table: &Table,
        entry: &Entry,
        is_needed: impl Fn(usize) -> bool + Sync,
        row: &mut [Value],
    ) -> Result<()> {
        if !has_pointers(&entry.1) {
            return table.decode(&entry.1, is_needed, row);
        }
        let load = self.load_values(table, entry, &is_needed, RowOrigin::default());
        table.decode(&Box::pin(load).await?.ok_or_else(concurrent_update)?, is_needed, row)
    }

    /// Works like [`Self::decode_row`] for any reader.
    pub(super) async fn decode_with(
        &mut self,
        reader: RowReader<'_>,
        entry: &Entry,
        is_needed: &(dyn Fn(usize) -> bool + Sync),
        row: &mut [Value],
    ) -> Result<()> {
        match self.try_to_decode(reader, entry, is_needed, row).await? {
            Decoded::Whole => Ok(()),
            Decoded::Outdated => Err(concurrent_update()),
        }
    }

    /// Works like [`Self::decode_with`], and leaves an outdated row to its caller.
    pub(super) async fn try_to_decode(
        &mut self,
        RowReader { table: root, family, carried, origin }: RowReader<'_>,
        entry: &Entry,
        is_needed: &(dyn Fn(usize) -> bool + Sync),
        row: &mut [Value],
    ) -> Result<Decoded> {
        assert!(family.is_none() || carried.is_empty(), "A row may move to another partition.");
        let mut stored = entry.1.clone();
        let mut skipped = Vec::new();
        if has_pointers(&stored) {
            for (place, value) in split_row(&stored)?.into_iter().enumerate() {
                if Pointer::of(value).is_some() && carried.contains(&place) && is_needed(place) {
                    row[place] = STAND_IN.clone();
                    skipped.push(place);
                }
            }
        }
        let is_loaded = |place| is_needed(place) && !skipped.contains(&place);
        if has_pointers(&stored) {
            let (table, needed) = match family {
                Some(family) => family.needed_columns(&entry.0, is_loaded),
                None => (root, (0..root.columns.len()).map(is_loaded).collect()),
            };
            match Box::pin(self.load_values(table, entry, &|it| needed[it], origin)).await? {
                Some(loaded) => stored = loaded,
                None => return Ok(Decoded::Outdated),
            }
        }
        match family {
            Some(family) => family.decode((&entry.0, &stored), is_loaded, row)?,
            None => root.decode(&stored, is_loaded, row)?,
        }
        Ok(Decoded::Whole)
    }

    /// Returns a row with the values of some columns of a stored one, and NULL in the others.
    pub async fn partial_row(
        &mut self,
        table: &Table,
        entry: &Entry,
        columns: &[usize],
    ) -> Result<Row> {
        let mut row = null_row(table.columns.len());
        self.decode_row(table, entry, |it| columns.contains(&it), &mut row).await?;
        Ok(row)
    }

    /// Works like [`Self::partial_row`] for a row of any state.
    pub async fn partial_row_from(
        &mut self,
        origin: RowOrigin,
        table: &Table,
        entry: &Entry,
        columns: &[usize],
    ) -> Result<Row> {
        let mut row = null_row(table.columns.len());
        let reader = RowReader { origin, ..RowReader::of(table) };
        self.decode_with(reader, entry, &|it| columns.contains(&it), &mut row).await?;
        Ok(row)
    }

    /// Returns all values of a stored row, with NULL in its dropped columns.
    pub async fn whole_row(&mut self, table: &Table, entry: &Entry) -> Result<Row> {
        let mut row = null_row(table.columns.len());
        self.decode_row(table, entry, |it| !table.columns[it].is_dropped, &mut row).await?;
        Ok(row)
    }

    /// Returns the stored form of a row, given the result of [`encode_loaded`]. It buffers the
    /// chunks of its new large values, and the removal of those that are `replaced`.
    pub(super) async fn store_large_row(
        &mut self,
        table: &Table,
        (row, whole): (&[Value], Vec<u8>),
        replaced: Option<Replaced<'_>>,
    ) -> Result<Bytes> {
        let limit = self.transaction.database.sizes.row_bytes;
        let mut values = Vec::from_iter(split_row(&whole)?.into_iter().map(Cow::from));
        if values.iter().any(|value| value.len() > MAX_VALUE_BYTES) {
            fail!(LIMIT_EXCEEDED, "a value may have at most {MAX_VALUE_BYTES} bytes");
        }
        let mut total = whole.len();
        if let Some(Replaced { stored, values: old }) = replaced {
            for (place, value) in split_row(stored)?.into_iter().enumerate() {
                let Some(pointer) = Pointer::of(value) else { continue };
                if is_stand_in(&row[place]) {
                    total += pointer.bytes;
                } else if row[place].is_null() || !row[place].is_identical(&old[place]) {
                    self.transaction.remove_chunks(table.oid, pointer)?;
                    continue;
                }
                values[place] = value.into();
            }
        }
        let is_inside = |place: &usize| Pointer::of(&values[*place]).is_none();
        let mut places = Vec::from_iter((0..values.len()).filter(is_inside));
        if places.iter().any(|place| is_stand_in(&row[*place])) {
            // The row has changed since it was read, so the transaction has lost its lock.
            return Err(concurrent_update());
        } else if total > MAX_ROW_BYTES {
            fail!(LIMIT_EXCEEDED, "a row may have at most {MAX_ROW_BYTES} bytes");
        } else if places.len() == values.len() && whole.len() <= limit {
            return Ok(whole.into());
        }
        check_room_for_chunks(table)?;
        places.retain(|place| !row[*place].is_null());
        places.sort_by_key(|place| Reverse(values[*place].len()));
        let mut size = encode_row(&[]).len() + values.iter().map(|it| it.len()).sum::<usize>();
        for place in places {
            if size <= limit {
                break;
            }
            let pointer = self.transaction.write_chunks(table.oid, &values[place])?;
            size = size - values[place].len() + pointer.len();
            values[place] = pointer.into();
            self.relieve_buffer().await?;
        }
        Ok(join_row(&values).into())
    }

    /// Buffers the removal of all chunks of a stored row.
    pub(super) fn remove_values(&mut self, table: u32, stored: &[u8]) -> Result<()> {
        let mut pointers = split_row(stored)?.into_iter().filter_map(Pointer::of);
        pointers.try_for_each(|pointer| self.transaction.remove_chunks(table, pointer))
    }
}

impl Context {
    /// Removes the first stored rows of a scan, and returns the wide rows of those that pass.
    pub(super) async fn next_large_rows(
        &mut self,
        scan: &Scan,
        waiting: &mut VecDeque<Entry>,
    ) -> Result<Vec<Row>> {
        let mut page = Vec::new();
        let mut bytes = 0;
        while bytes < BATCH_BYTES
            && let Some(entry) = waiting.pop_front()
        {
            bytes += outside_bytes(&entry.1)?;
            page.push(entry);
        }
        self.passing_large_rows(scan, &page).await
    }

    /// Returns the wide rows that pass a scan's predicates. The others load only the values that
    /// those read.
    async fn passing_large_rows(&mut self, scan: &Scan, page: &[Entry]) -> Result<Vec<Row>> {
        let first = scan.columns.start;
        let last = scan.columns.end - 1;
        let tested = Vec::from_iter(scan.predicates.iter().flat_map(|it| it.columns()));
        let is_tested = |column: usize| tested.contains(&(first + column));
        let is_other = |column: usize| scan.used[first + column] && !is_tested(column);
        let reader = RowReader {
            table: &scan.table,
            family: scan.partitions.as_ref().map(|it| &*it.family),
            carried: &scan.carried,
            origin: RowOrigin { view: self.frame.view, time: None },
        };
        let mut rows = Vec::new();
        let mut bytes = 0;
        for entry in page {
            let mut row = null_row(scan.used.len());
            if scan.used[last] {
                row[last] = Value::Bytes(entry.0[..].into());
            }
            self.decode_with(reader, entry, &is_tested, &mut row[first..last]).await?;
            if self.passes(&scan.predicates, &row).await? {
                self.decode_with(reader, entry, &is_other, &mut row[first..last]).await?;
                bytes += row_bytes(&row);
                self.frame.budget.check(bytes)?;
                rows.push(row);
            }
        }
        Ok(rows)
    }
}

/// Returns the bytes that a stored row has outside itself.
pub(super) fn outside_bytes(stored: &[u8]) -> Result<usize> {
    if !has_pointers(stored) {
        return Ok(0);
    }
    Ok(split_row(stored)?.into_iter().filter_map(Pointer::of).map(|it| it.bytes).sum())
}

/// Returns whether a value of a row stands for a large one that was not loaded.
#[inline]
pub(super) fn is_stand_in(value: &Value) -> bool {
    matches!(value, Value::Record(_))
}

/// Encodes a row with NULL for its stand-ins.
pub(super) fn encode_loaded(row: &[Value]) -> Vec<u8> {
    let loaded = |value: &Value| if is_stand_in(value) { Value::Null } else { value.clone() };
    encode_row(&Vec::from_iter(row.iter().map(loaded)))
}

/// Returns a value as a row has it.
pub(super) fn encoded(value: &Value) -> Vec<u8> {
    encode_row(std::slice::from_ref(value)).split_off(encode_row(&[]).len())
}

/// Fails if release 4 has given an index the number of the chunks.
fn check_room_for_chunks(table: &Table) -> Result<()> {
    if let Some(index) = table.indexes.iter().find(|it| it.number == CHUNK_INDEX) {
        let error = error!(
            LIMIT_EXCEEDED,
            "an index of table \"{}\" takes the place of its large values", table.name
        );
        let hint = format!("Rebuild index \"{}\" with REINDEX, or drop it.", index.name);
        return Err(error.with_hint(hint));
    }
    Ok(())
}
