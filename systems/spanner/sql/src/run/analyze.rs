//! ANALYZE and VACUUM.

use bytes::Bytes;
use spanner_keys::Lock;
use spanner_syntax::ast::Name;
use spanner_values::stored::{Pointer, locate_columns, split_row};
use spanner_values::{Result, Value, code};

use super::SessionState;
use super::large_values::encoded;
use crate::catalog::{Table, index_prefix, layout};
use crate::statistics::sample_table;
use crate::store::{Access, Cursor, Isolation, Locked, PAGE_ROWS, prefix_span, refusal_error};

impl SessionState {
    /// Runs the statement with this command tag. Old versions are collected without VACUUM, so only
    /// FULL and ANALYZE have work to do. Without names, it covers all tables.
    pub async fn maintain(&mut self, tag: &str, names: &[Name]) -> Result<String> {
        let visible = self.namespace();
        let catalog = &visible.catalog;
        let mut tables = Vec::new();
        for name in names {
            match visible.find(name) {
                Ok((_, oid)) => tables.extend(catalog.family(oid)),
                // A system table has no stored rows.
                Err(_) if layout::find(name.schema.as_deref(), &name.name).is_some() => {}
                Err(error) => return Err(error),
            }
        }
        if names.is_empty() {
            tables.extend(visible.tables().cloned());
        }
        let command = tag.split(' ').next().unwrap_or(tag);
        if tag.contains("FULL") {
            for table in &tables {
                match visible.check_maintainer(&table.properties, "table", &table.name) {
                    Ok(()) => Box::pin(self.erase_dropped_columns(table.oid)).await?,
                    Err(error) => self.warn_of_skipped(table, &error.message),
                }
            }
        }
        if !tag.ends_with("ANALYZE") {
            return Ok(command.into());
        }
        let database = self.database.clone();
        let mut sizes = Vec::new();
        for table in tables.iter().filter(|it| !it.is_partitioned()) {
            let scan = sample_table(&database, self.transaction.id.session, table);
            match self.transaction.race(Box::pin(scan)).await? {
                Ok(sampled) => {
                    let is_known = !self.has_own_changes(table.oid);
                    sizes.push((table.oid, is_known.then(|| sampled.size())));
                    database.statistics.record(table.oid, sampled, database.map.now());
                }
                Err(error) => self.warn_of_skipped(table, &error.message),
            }
        }
        self.transaction.race(Box::pin(database.announce_sizes(&sizes))).await?;
        Ok(command.into())
    }

    /// Makes all nodes forget the sizes of truncated tables. After a rollback, they count again.
    pub(super) async fn forget_sizes(&self, oids: &[u32]) -> Result<()> {
        let known = oids.iter().filter(|oid| self.database.statistics.size(**oid).is_some());
        let sizes = Vec::from_iter(known.map(|oid| (*oid, None)));
        self.transaction.race(Box::pin(self.database.announce_sizes(&sizes))).await
    }

    /// Returns whether the transaction may have changed a table's rows, which no sample sees.
    fn has_own_changes(&self, oid: u32) -> bool {
        let rows = index_prefix(oid, 0);
        let buffer = &self.transaction.buffer;
        buffer.is_cleared(&rows) || buffer.may_have_writes_in(&prefix_span(&rows))
    }

    /// Removes the values of dropped columns, with one transaction for each page of rows. It waits
    /// for no lock, because the session's own transaction may have that.
    async fn erase_dropped_columns(&mut self, oid: u32) -> Result<()> {
        // A drop that has not committed may be rolled back.
        let Ok(table) = self.transaction.committed_catalog().table(oid).cloned() else {
            return Ok(());
        };
        if table.columns.iter().all(|it| !it.is_dropped) {
            return Ok(());
        }
        let mut busy = 0;
        let mut cursor = [Cursor::scan(prefix_span(&index_prefix(oid, 0)), false, None)];
        while !cursor[0].is_done() {
            let mut batch = self.transaction.helper();
            batch.set_isolation(Isolation::ReadCommitted);
            let page = batch.fetch(&mut cursor, PAGE_ROWS, Access::Latest).await?.remove(0);
            let mut keys = Vec::new();
            for (key, row) in &page {
                if without_dropped_values(&table, row)?.is_some() {
                    keys.push(key.clone());
                }
            }
            let outcomes = batch.lock_all(&keys, Access::Tried(Lock::Exclusive)).await?;
            for (key, outcome) in keys.into_iter().zip(outcomes) {
                match outcome {
                    Locked::Busy => busy += 1,
                    Locked::Found(None) => {}
                    Locked::Found(Some(row)) => {
                        let values = table.columns.iter().zip(split_row(&row)?);
                        let dropped = values.filter(|(column, _)| column.is_dropped);
                        for pointer in dropped.filter_map(|(_, value)| Pointer::of(value)) {
                            batch.remove_chunks(oid, pointer)?;
                        }
                        if let Some(row) = without_dropped_values(&table, &row)? {
                            batch.buffer.write(key, Some(row), false)?;
                        }
                    }
                }
            }
            batch.commit().await?.map_err(refusal_error)?;
            self.tick(page.len()).await?;
        }
        if busy > 0 {
            let name = &table.name;
            self.warn(code::WARNING, format!("skipping {busy} locked rows of \"{name}\""));
        }
        Ok(())
    }

    fn warn_of_skipped(&mut self, table: &Table, reason: &str) {
        self.warn(code::WARNING, format!("skipping \"{}\": {reason}", table.name));
    }
}

/// Returns a stored row with NULL in its dropped columns, unless it has that already. The values
/// after the table's columns stay: another transaction may be adding a column.
fn without_dropped_values(table: &Table, row: &[u8]) -> Result<Option<Bytes>> {
    let null = &encoded(&Value::Null)[..];
    let mut offsets = vec![0; table.columns.len() + 1];
    locate_columns(row, &mut offsets)?;
    let mut erased = row[..offsets[0]].to_vec();
    for (column, bounds) in table.columns.iter().zip(offsets.windows(2)) {
        let value = &row[bounds[0]..bounds[1]];
        erased.extend(if column.is_dropped && !value.is_empty() { null } else { value });
    }
    erased.extend(&row[offsets[table.columns.len()]..]);
    Ok((erased != row).then(|| erased.into()))
}
