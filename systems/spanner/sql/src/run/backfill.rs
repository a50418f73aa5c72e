//! Fills a new index or column of a table that is too large for one transaction.
//!
//! Helper transactions write in batches what no reader sees yet: the entries of an index that the
//! catalog lacks, or a value after the last column of each row. The definition stays atomic, and
//! its failure leaves only such invisible data.
//!
//! A definition may lose the lock of its table without notice. So each batch locks a *marker*
//! within the table's fence, and the definition locks and removes that before it commits.
//!
//! A temporary table first moves to the map, because no limit could refuse a batch in its session.
//!
//! The data of a failed definition stays until the table gets its next index or column.

use bytes::Bytes;
use spanner_keys::{Lock, Refusal};
use spanner_values::stored::{Pointer, encode_row, has_pointers, join_row, split_row};
use spanner_values::{Error, Expr, Result, Row, Value, code};

use super::large_values::{RowReader, encoded, outside_bytes};
use super::rows::{duplicate_key_error, pure};
use super::{Context, SessionState, TablePages};
use crate::activity::Progress;
use crate::catalog::{Column, Table, index_prefix};
use crate::database::IndexBuild;
use crate::logical::predicates::is_volatile;
use crate::logical::{IndexRule, Rules};
use crate::store::{
    Access, Cursor, Entry, Isolation, Locked, PAGE_ROWS, ROW_BYTES, RowOrigin, Transaction,
    prefix_span, refusal_error,
};

/// About the memory that a buffered write takes beside its key and value.
const WRITE_BYTES: usize = 200;

/// The assumed bytes of a row for each of its terms. A trigram takes one, and a lexeme about ten.
const TERM_BYTES: usize = 2;

/// The bytes of writes below which a table is never filled in batches.
pub(super) const LEAST_STAGED_BYTES: usize = 1 << 20;

/// The bytes of writes above which it always is, however large a transaction may be.
pub(super) const MOST_BUFFERED_BYTES: usize = 512 << 20;

/// The bytes of the largest missing value. It travels with each filter of its column, and takes up
/// to 4 KiB of its table's definition, which may have 1 MiB.
const MAX_MISSING_BYTES: usize = 1 << 10;

/// The bytes of the largest value that batches add to rows. They move no value out of its row.
const MAX_STAGED_BYTES: usize = 64 << 10;

/// The pages of rows whose index entries are one batch.
const BATCH_PAGES: usize = 4;

/// The bytes of rows above which a batch does not wait for further pages.
const BATCH_BYTES: usize = 4 << 20;

/// An index whose entries are being written in batches.
pub(super) struct Staging<'a> {
    rules: &'a Rules,
    place: usize,
    marker: Bytes,
    /// The value of the marker while no other build has begun.
    own: Locked,
    /// The rows that wait for a batch.
    rows: Vec<Entry>,
    pub origin: RowOrigin,
}

impl SessionState {
    /// Returns whether the entries of a new index may be written in batches.
    pub fn may_stage_index(&self, rules: &Rules, place: usize) -> bool {
        let (table, index) = (&rules.table, &rules.indexes[place]);
        let committed = self.transaction.committed_catalog().table(table.oid);
        committed.is_ok_and(|it| it.indexes.iter().all(|it| it.number != index.number))
            && !index.is_deferrable
            && !self.transaction.buffer.is_cleared(&index_prefix(table.oid, index.number))
    }

    /// Writes the entries of such an index, for the first rows of its table and then for the rest.
    pub async fn stage_index(
        &mut self,
        (rules, place): (&Rules, usize),
        (rows, mut rest): (Vec<Entry>, TablePages),
        progress: &mut Progress,
    ) -> Result<()> {
        let mut staging = self.begin_staging(rules, place, rows).await?;
        while let Some(page) = self.lock_page(&mut rest).await? {
            self.stage_rows(&mut staging, page, progress).await?;
        }
        self.end_staging(staging, progress).await
    }

    pub(super) async fn begin_staging<'a>(
        &mut self,
        rules: &'a Rules,
        place: usize,
        rows: Vec<Entry>,
    ) -> Result<Staging<'a>> {
        self.transaction.move_to_map(rules.table.oid).await?;
        let marker = Bytes::from(index_prefix(rules.table.oid, rules.indexes[place].number));
        // The marker names the build, because a stale one may begin after this one.
        let token = Bytes::copy_from_slice(&self.transaction.database.map.random().to_be_bytes());
        let (mut first, _) = self.begin_batch(&marker, Lock::Exclusive.into()).await?;
        first.buffer.clear(&marker);
        first.buffer.write(marker.clone(), Some(token.clone()), false)?;
        first.commit().await?.map_err(batch_error)?;
        let own = Locked::Found(Some(token));
        Ok(Staging { rules, place, marker, own, rows, origin: RowOrigin::default() })
    }

    /// Adds rows, and writes the entries once they fill a batch.
    pub(super) async fn stage_rows(
        &mut self,
        staging: &mut Staging<'_>,
        rows: Vec<Entry>,
        progress: &mut Progress,
    ) -> Result<()> {
        staging.rows.extend(rows);
        let bytes: usize = staging.rows.iter().map(|(_, row)| row.len()).sum();
        let is_full = staging.rows.len() >= BATCH_PAGES * self.transaction.page_rows();
        if is_full || bytes > BATCH_BYTES {
            self.write_batches(staging, progress).await
        } else {
            Ok(())
        }
    }

    /// Writes the last entries, and makes the transaction remove the marker.
    pub(super) async fn end_staging(
        &mut self,
        mut staging: Staging<'_>,
        progress: &mut Progress,
    ) -> Result<()> {
        self.write_batches(&mut staging, progress).await?;
        let Staging { rules, place, marker, own, .. } = staging;
        self.transaction.staged_indexes.push((rules.table.oid, rules.indexes[place].number));
        if Locked::Found(self.transaction.lock_unseen(&marker).await?) != own {
            return Err(displaced());
        }
        self.transaction.buffer.write(marker, None, false)
    }

    /// Returns the keys of a stored row in an index, each with its values if it must be unique.
    pub(super) async fn entries_of(
        &mut self,
        (rules, place): (&Rules, usize),
        entry @ (row_key, value): &Entry,
        origin: RowOrigin,
    ) -> Result<Vec<(Bytes, Option<Row>)>> {
        let mut row = vec![Value::Null; rules.table.columns.len()];
        let index = &rules.indexes[place];
        if has_pointers(value) {
            let columns = index.columns();
            let is_needed = |column| columns.contains(&column);
            let reader = RowReader { origin, ..RowReader::of(&rules.table) };
            Box::pin(self.decode_with(reader, entry, &is_needed, &mut row)).await?;
        } else {
            rules.table.decode(value, |it| !rules.table.columns[it].is_dropped, &mut row)?;
        }
        Ok(match self.index_key(rules, index, &row)? {
            None => {
                let keys = self.postings(rules, index, row_key, &row)?;
                keys.into_iter().map(|key| (key, None)).collect()
            }
            Some((key, true)) => {
                vec![(key.into(), Some(pure(&index.keys, &row, &self.environment)?))]
            }
            Some((mut key, false)) => {
                key.extend_from_slice(&row_key[crate::INDEX_PREFIX_BYTES..]);
                vec![(key.into(), None)]
            }
        })
    }

    async fn write_batches(
        &mut self,
        staging: &mut Staging<'_>,
        progress: &mut Progress,
    ) -> Result<()> {
        let Staging { rules, place, marker, own, rows, origin } = staging;
        let rows = std::mem::take(rows);
        let mut rest = &rows[..];
        while !rest.is_empty() {
            let (batch, found) = self.begin_batch(marker, Lock::Exclusive.into()).await?;
            if found != *own {
                return Err(displaced());
            }
            let outcome = self.stage_entries(batch, (rules, *place), rest, *origin).await;
            if outcome
                .as_ref()
                .is_err_and(|error| [code::UNIQUE, code::EXCLUSION].contains(&error.code))
            {
                // Otherwise the table's next index removes the entries.
                _ = self.remove_entries(marker, own).await;
            }
            let count = outcome?;
            rest = &rest[count..];
            progress.advance(count);
        }
        Ok(())
    }

    /// Writes the entries of as many rows as fill a batch, and returns the number of those rows.
    async fn stage_entries(
        &mut self,
        mut batch: Transaction,
        (rules, place): (&Rules, usize),
        rows: &[Entry],
        origin: RowOrigin,
    ) -> Result<usize> {
        let index = &rules.indexes[place];
        let mut keyed = Vec::new();
        let mut count = 0;
        let mut work = 0;
        while count < rows.len() && work < BATCH_PAGES * self.transaction.page_rows() {
            let stored = &rows[count];
            let entries = self.entries_of((rules, place), stored, origin).await?;
            count += 1;
            work += entries.len().max(1);
            self.tick(entries.len().max(1)).await?;
            for (key, unique) in entries {
                let is_unique = unique.is_some();
                if let Some(values) = unique {
                    if batch.written(&key).await?.is_some() {
                        return Err(duplicate_key_error(rules, index, &values, &self.environment));
                    }
                    keyed.push((key.clone(), values));
                }
                batch.buffer.write(key, Some(stored.0.clone()), is_unique)?;
            }
        }
        match batch.commit().await? {
            Err(Refusal::Exists(key))
                if let Some((_, values)) = keyed.iter().find(|it| it.0 == key) =>
            {
                Err(duplicate_key_error(rules, index, values, &self.environment))
            }
            outcome => outcome.map(|_| count).map_err(batch_error),
        }
    }

    async fn remove_entries(&mut self, marker: &Bytes, own: &Locked) -> Result<()> {
        let (mut last, found) = self.begin_batch(marker, Lock::Exclusive.into()).await?;
        if found == *own {
            last.buffer.clear(marker);
            last.commit().await?.map_err(batch_error)?;
        }
        Ok(())
    }

    /// Writes a value into the rows that are not locked. It never waits for a lock, because its
    /// caller may have that. Returns false if it has stopped at a row without room for the value.
    async fn stage_values(
        &mut self,
        table: &Table,
        position: usize,
        value: &Value,
        marker: &Bytes,
    ) -> Result<bool> {
        let tried = Access::Tried(Lock::Exclusive);
        // The batches stay after a rollback, so they write the missing values of this definition.
        let Ok(committed) = self.transaction.committed_catalog().table(table.oid).cloned() else {
            return Ok(true);
        };
        // A later column could not tell these values from its own.
        if committed.columns.len() != position {
            return Ok(true);
        }
        self.transaction.move_to_map(table.oid).await?;
        let session = self.transaction.signal.session;
        let mut progress =
            Progress::begin(&self.database, session, table.oid, IndexBuild::NO_INDEX, false);
        let mut cursor = [rows_of(table)];
        while !cursor[0].is_done() {
            let (mut batch, found) = self.begin_batch(marker, tried).await?;
            if found == Locked::Busy {
                return Ok(true);
            }
            let page = batch.fetch(&mut cursor, PAGE_ROWS, Access::Latest).await?.remove(0);
            let keys = Vec::from_iter(page.into_iter().map(|(key, _)| key));
            for (key, outcome) in keys.iter().zip(batch.lock_all(&keys, tried).await?) {
                if let Locked::Found(Some(row)) = outcome
                    && let Some(row) = with_value(&committed, &row, position, value)?
                {
                    if row.len() > ROW_BYTES {
                        return Ok(false);
                    }
                    batch.buffer.write(key.clone(), Some(row), false)?;
                }
            }
            batch.buffer.write(marker.clone(), Some(Bytes::from_static(b"staged")), false)?;
            batch.commit().await?.map_err(batch_error)?;
            progress.advance(keys.len());
            self.tick(keys.len()).await?;
        }
        Ok(true)
    }

    /// Returns whether a rewrite of a table's stored rows would exceed what may be buffered.
    async fn is_large(&mut self, table: &Table) -> Result<bool> {
        let prefix = index_prefix(table.oid, 0);
        let is_new = self.transaction.committed_catalog().table(table.oid).is_err();
        if is_new || self.transaction.buffer.is_cleared(&prefix) {
            return Ok(false);
        }
        let mut reader = self.transaction.helper();
        let mut cursor = [rows_of(table)];
        let mut bytes = 0;
        while !cursor[0].is_done() && bytes <= self.most_buffered_bytes() {
            let page = reader.fetch(&mut cursor, PAGE_ROWS, Access::Latest).await?.remove(0);
            let entries = WRITE_BYTES * table.indexes.len().max(1);
            for (key, row) in &page {
                bytes += entries + key.len() + row.len() + outside_bytes(row)?;
            }
            self.tick(page.len()).await?;
        }
        Ok(bytes > self.most_buffered_bytes())
    }

    pub fn most_buffered_bytes(&self) -> usize {
        let database = &self.transaction.database;
        let usual =
            (database.limits.transaction_bytes / 2).clamp(LEAST_STAGED_BYTES, MOST_BUFFERED_BYTES);
        database.sizes.staged_bytes.unwrap_or(usual)
    }

    /// Returns a helper that has tried to lock a marker, and the result of that.
    async fn begin_batch(
        &mut self,
        marker: &Bytes,
        access: Access,
    ) -> Result<(Transaction, Locked)> {
        let mut batch = self.transaction.helper();
        batch.set_isolation(Isolation::ReadCommitted);
        let found = batch.lock_all(std::slice::from_ref(marker), access).await?.remove(0);
        // The fences have shown the helper every change of the table.
        let table = u32::from_be_bytes(*marker.first_chunk().expect("It is a key of its table."));
        self.transaction.check_base(&batch.snapshot.catalog, table)?;
        Ok((batch, found))
    }
}

impl Context {
    /// Returns the value of a new column in all rows, if it may be the column's missing value.
    pub async fn missing_value(
        &mut self,
        table: &Table,
        column: &Column,
        default: &Expr,
    ) -> Result<Option<Value>> {
        if !is_uniform(column, default) || table.is_partitioned() {
            return Ok(None);
        }
        // After a failed definition, rows go on beyond the last column. This read takes no lock,
        // which would keep the batches from replacing those values.
        let marker = column_marker(table);
        let found = self.transaction.get_all(std::slice::from_ref(&marker), Access::Latest).await?;
        if found != [None] {
            return Ok(None);
        }
        let value = self.evaluate(std::slice::from_ref(default), &[]).await?.remove(0);
        if value.is_null() && column.is_not_null
            || encode_row(std::slice::from_ref(&value)).len() > MAX_MISSING_BYTES
            || self.transaction.lock_unseen(&marker).await?.is_some()
        {
            return Ok(None);
        }
        Ok(Some(value))
    }

    /// Gives all rows their value of a new column in place, if the table needs and allows that.
    /// Returns whether it has. `default` is `None` for a column that needs no rewrite: its rows may
    /// still have the values of a definition that has failed.
    pub async fn stage_column(
        &mut self,
        table: &Table,
        position: usize,
        default: Option<&Expr>,
    ) -> Result<bool> {
        let marker = column_marker(table);
        let markers = [marker.clone()];
        let column = &table.columns[position];
        let mut value = Value::Null;
        if let Some(expr) = default {
            if !is_uniform(column, expr) || !self.is_large(table).await? {
                return Ok(false);
            }
            value = self.evaluate(std::slice::from_ref(expr), &[]).await?.remove(0);
            if value.is_null() && column.is_not_null || encoded(&value).len() > MAX_STAGED_BYTES {
                return Ok(false);
            }
            if !self.stage_values(table, position, &value, &marker).await? {
                return Ok(false);
            }
        } else if self.transaction.get_all(&markers, Access::Latest).await? != [None] {
            // NULL takes less room than the value that it replaces.
            self.stage_values(table, position, &value, &marker).await?;
        }
        let is_marked = self.transaction.lock_unseen(&marker).await?.is_some();
        if default.is_none() && !is_marked {
            return Ok(false);
        }
        // The batches have skipped locked rows, and others have written since.
        self.transaction.lock_for_change(&[table.oid]).await?;
        let mut cursor = [rows_of(table)];
        while !cursor[0].is_done() {
            let page = self.transaction.fetch(&mut cursor, PAGE_ROWS, Lock::Exclusive.into());
            let page = page.await?.remove(0);
            self.tick(page.len()).await?;
            for (key, row) in page {
                if let Some(row) = with_value(table, &row, position, &value)? {
                    if row.len() > ROW_BYTES {
                        // Only a rewrite moves values out of a row. It clears all that is staged.
                        return Ok(false);
                    }
                    self.transaction.buffer.write(key, Some(row), false)?;
                    self.relieve_buffer().await?;
                }
            }
        }
        self.transaction.buffer.write(marker, None, false).map(|()| true)
    }
}

/// Estimates the size of an index's build for some rows: the memory of their buffered entries, and
/// the large values that it may load.
pub fn index_bytes(index: &IndexRule, rows: &[Entry]) -> Result<usize> {
    let mut bytes = 0;
    for (key, row) in rows {
        let outside = outside_bytes(row)?;
        let entries = if index.is_inverted() { 1 + (row.len() + outside) / TERM_BYTES } else { 1 };
        bytes += entries * (WRITE_BYTES + 3 * key.len()) + outside;
    }
    Ok(bytes)
}

/// Returns whether a default gives all rows one value, which no constraint of a domain tests.
fn is_uniform(column: &Column, default: &Expr) -> bool {
    let is_plain = column.domain.is_none() && !column.is_generated;
    is_plain && !is_volatile(default) && default.columns().is_empty()
}

fn column_marker(table: &Table) -> Bytes {
    Bytes::copy_from_slice(&table.oid.to_be_bytes())
}

fn rows_of(table: &Table) -> Cursor {
    Cursor::scan(prefix_span(&index_prefix(table.oid, 0)), false, None)
}

/// Returns a stored row that ends with a value at a position, unless it has that value already.
fn with_value(
    table: &Table,
    stored: &[u8],
    position: usize,
    value: &Value,
) -> Result<Option<Bytes>> {
    let mut row: Row = vec![Value::Null; position + 1];
    let old = if has_pointers(stored) { split_row(stored)? } else { Vec::new() };
    let pointer = |place: usize| old.get(place).copied().filter(|it| Pointer::of(it).is_some());
    table.decode(stored, |place| pointer(place).is_none(), &mut row)?;
    if row[position].is_identical(value) {
        return Ok(None);
    }
    row[position] = value.clone();
    let new = encode_row(&row);
    if !has_pointers(stored) {
        return Ok(Some(new.into()));
    }
    let values = split_row(&new)?.into_iter().enumerate();
    let values = Vec::from_iter(values.map(|(place, value)| pointer(place).unwrap_or(value)));
    Ok(Some(join_row(&values).into()))
}

/// Returns the error of a batch. Its outcome does not matter, since the definition fails.
fn batch_error(refusal: Refusal) -> Error {
    match refusal {
        Refusal::Unknown(reason) => refusal_error(Refusal::Aborted(reason)),
        _ => refusal_error(refusal),
    }
}

fn displaced() -> Error {
    refusal_error(Refusal::Aborted("another transaction has begun to build the same index".into()))
}
