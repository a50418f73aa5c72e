//! Locks the rows that a snapshot has shown, and whole tables.
//!
//! A row may have changed by the time that it is locked. Its latest version then replaces it, and
//! must pass the statement's conditions again. A serializable scan locks as it reads instead,
//! unless it skips locked rows: see `store/skipping.rs`. So does a plain update of one row at READ
//! COMMITTED, which saves a round trip.

use std::collections::HashSet;

use bytes::Bytes;
use spanner_keys::Lock;
use spanner_syntax::ast::{LockStrength, LockWait, Name, TableLock};
use spanner_values::{Error, Result, Row, Value, fail};

use super::large_values::{Decoded, RowReader};
use super::{Context, Operator};
use crate::Task;
use crate::catalog::Relation;
use crate::logical::{Conditions, LockedTable, Locking, RowLock};
use crate::plan::{KeyValue, Plan};
use crate::store::{
    Access, Entry, LockSpace, Locked, Mode, concurrent_update, key_lock, prefix_span, removal_lock,
    row_is_locked,
};

/// The rows that SKIP LOCKED first tests in one call, once it has met a locked one.
const FIRST_PEEK: usize = 16;

impl Operator {
    /// Locks no more rows than its reader wants.
    pub(super) async fn lock(
        &mut self,
        locking: &Locking,
        context: &mut Context,
        want: usize,
    ) -> Result<()> {
        if context.needs_no_snapshot(locking, &self.inputs[0].plan) {
            self.inputs[0].keeps_all = true;
            context.frame.locks_found_row = true;
            let rows = self.pull(context, want).await;
            context.frame.locks_found_row = false;
            self.output.extend(rows?);
            return Ok(());
        }
        // A rollback may have released what the scans of a cursor have locked ahead.
        let is_stale = context.frame.suspension.is_some() && context.transaction.releases > 0;
        let is_due =
            |it: &&LockedTable| !context.locks_in_scan(it.lock) || is_stale && !it.is_nullable;
        let tables = Vec::from_iter(locking.tables.iter().filter(is_due));
        if tables.iter().any(|it| it.is_nullable) {
            return Err(Error::unsupported("a row lock on the nullable side of an outer join"));
        }
        self.inputs[0].keeps_all = !tables.is_empty() || context.frame.suspension.is_some();
        let mut rows = self.pull(context, want).await?;
        let mut skips = false;
        for table in tables.iter().filter(|it| it.lock.wait == LockWait::SkipLocked) {
            let is_streamed = is_streamed(&self.inputs[0].plan);
            context.transaction.note_skipping_scan(table.table.oid, is_streamed);
            context.transaction.note_candidates(&row_keys(table, &rows));
            skips = true;
        }
        if locking.is_of_select && context.frame.view.is_some() {
            // Its own functions, or the statements after a cursor's, may have changed a row.
            for table in locking.tables.iter().filter(|it| !it.is_nullable) {
                let written = context.written_since_start(&row_keys(table, &rows)).await?;
                let mut written = written.into_iter();
                rows.retain(|_| written.next() == Some(false));
            }
        }
        for table in &tables {
            rows = context.lock_rows(table, locking, rows).await?;
        }
        if let Some(table) = tables.first()
            && table.lock.wait == LockWait::SkipLocked
            && rows.is_empty()
            && !self.is_done
            && !context.frame.is_row_by_row
        {
            self.skip_locked_rows(table, context).await?;
        }
        if skips && (self.is_done || !rows.is_empty()) {
            context.transaction.end_candidates(self.is_done).await?;
        }
        context.note_locked_rows(locking, &rows).await?;
        self.output.extend(rows);
        Ok(())
    }

    /// Drops locked rows from the input until it finds a free one. Each call tests many rows.
    async fn skip_locked_rows(&mut self, table: &LockedTable, context: &mut Context) -> Result<()> {
        let input = &mut self.inputs[0];
        let mut count = FIRST_PEEK;
        loop {
            let rows = input.next(context, count).await?;
            let keys = row_keys(table, &rows);
            let access = Access::Peeked(table.lock.mode());
            let outcomes = context.transaction.lock_all(&keys, access).await?;
            let locked = outcomes.iter().take_while(|it| **it == Locked::Busy).count();
            context.transaction.note_candidates(&keys[..locked]);
            if rows.is_empty() || locked < rows.len() {
                for row in rows.into_iter().skip(locked).rev() {
                    input.output.push_front(row);
                }
                return Ok(());
            }
            count = count.saturating_mul(2);
        }
    }
}

impl Context {
    /// Returns whether a scan takes this lock itself, on all that it reads.
    pub(super) fn locks_in_scan(&self, lock: RowLock) -> bool {
        self.transaction.mode == Mode::Locking && lock.wait != LockWait::SkipLocked
    }

    /// Returns whether a statement reads only the row with some primary key, and updates any
    /// version of it. It would wait for that row's lock, and then drop what its snapshot has shown.
    fn needs_no_snapshot(&self, locking: &Locking, input: &Plan) -> bool {
        let ([table], Plan::Scan(scan)) = (&locking.tables[..], input) else { return false };
        let (path, frame) = (&scan.path, &self.frame);
        let tests_only_key = path.is_point()
            && !path.is_secondary()
            && path.equal.iter().all(|it| matches!(it, KeyValue::One(_)))
            && scan.predicates.len() == path.equal.len()
            && scan.partitions.is_none();
        let is_plain_update = !locking.is_of_select
            && !table.may_move
            && !table.lock.is_current
            && table.lock.strength == LockStrength::NoKeyUpdate
            && table.lock.wait == LockWait::Wait;
        // Routines have a view, and queries of WITH have slots.
        let reads_nothing_else =
            frame.view.is_none() && frame.subqueries.is_empty() && frame.slots.is_empty();
        self.transaction.mode == Mode::Committed
            && tests_only_key
            && is_plain_update
            && reads_nothing_else
            && frame.suspension.is_none()
    }

    /// Runs LOCK TABLE.
    pub async fn lock_tables(
        &mut self,
        names: &[Name],
        mode: TableLock,
        wait: LockWait,
    ) -> Result<()> {
        if self.is_single {
            fail!(NO_TRANSACTION, "LOCK TABLE can only be used in transaction blocks");
        }
        let catalog = self.transaction.snapshot.catalog.clone();
        let family = |oid| catalog.family(oid).into_iter().map(|it| it.oid);
        let mut oids = Vec::new();
        for name in names {
            match self.namespace().find(name)? {
                (Relation::View(view), _) => {
                    oids.extend(view.uses.iter().flat_map(|it| family(it.0)))
                }
                _ if name.is_only => oids.push(self.namespace().find_table(name)?.oid),
                _ => oids.extend(family(self.namespace().find_table(name)?.oid)),
            }
        }
        oids.retain(|oid| catalog.properties(*oid).is_none_or(|it| !catalog.is_temporary(it)));
        if oids.is_empty() || self.is_read_only && mode == TableLock::AccessShare {
            // No other session uses a temporary table, and a snapshot keeps its tables anyway.
            return Ok(());
        } else if self.is_read_only {
            fail!(READ_ONLY, "cannot execute LOCK TABLE in a read-only transaction");
        }
        self.transaction.become_patient();
        self.transaction.begin_writing()?;
        self.transaction.lock_reads().await?;
        self.transaction.mark_before_explicit_lock().await?;
        oids.retain(|oid| catalog.table(*oid).is_ok());
        let waits = wait == LockWait::Wait;
        // It holds no table's rows while it waits for another's. NOWAIT names the one that is busy.
        let group_size = if waits { oids.len().max(1) } else { 1 };
        for group in oids.chunks(group_size) {
            for oid in group {
                self.transaction.note_use(&catalog.relations[oid]);
            }
            if !self.lock_in_mode(group, mode, waits).await? {
                let name = &catalog.table(group[0])?.name;
                fail!(LOCK_NOT_AVAILABLE, "could not obtain lock on relation \"{name}\"");
            }
        }
        Ok(())
    }

    /// Keeps LOCK TABLE from a table that is being changed, in the modes that exclude the change.
    /// A change that lets readers go on counts as SHARE, and any other as ACCESS EXCLUSIVE.
    pub async fn exclude_table_locks(&mut self, table: u32, admits_readers: bool) -> Result<()> {
        let catalog = self.transaction.committed_catalog();
        if catalog.table(table).map_or(true, |it| catalog.is_temporary(&it.properties)) {
            return Ok(());
        }
        let mut modes = prefix_span(&LockSpace::Table.key(&table.to_be_bytes()));
        if admits_readers {
            modes.start = mode_area(table, TableLock::RowExclusive);
            modes.end = Some(mode_area(table, TableLock::Share));
        }
        self.transaction.mark_before_explicit_lock().await?;
        self.transaction.lock_names(modes, Lock::Shared, true).await.map(drop)
    }

    /// Locks tables. Each mode has an area of keys. A holder locks one key in its own area, and
    /// shares the areas of the weaker modes that it excludes.
    async fn lock_in_mode(&mut self, tables: &[u32], mode: TableLock, waits: bool) -> Result<bool> {
        use TableLock::*;
        let (weakest_excluded, row_lock) = match mode {
            Share | ShareRowExclusive => (RowExclusive, Some(Lock::Shared)),
            Exclusive => (RowShare, Some(Lock::Exclusive)),
            AccessExclusive => (AccessShare, Some(Lock::Exclusive)),
            _ => (mode, None),
        };
        let transaction = &mut self.transaction;
        for table in tables {
            let area = |mode| mode_area(*table, mode);
            let mut own = area(mode).to_vec();
            if matches!(mode, AccessShare | RowShare | RowExclusive | Share) {
                own.extend(transaction.database.map.random().to_be_bytes());
            }
            let mut excluded = prefix_span(&area(weakest_excluded));
            excluded.end = Some(area(mode));
            if weakest_excluded != mode
                && !transaction.lock_names(excluded, Lock::Shared, waits).await?
            {
                return Ok(false);
            }
            if !transaction.lock_name(own.into(), Lock::Exclusive, waits).await? {
                return Ok(false);
            }
        }
        match row_lock {
            Some(lock) => transaction.lock_tables(tables, lock, waits).await,
            None => Ok(true),
        }
    }

    /// Locks one table's part of wide rows. Returns the latest versions of those that still count.
    async fn lock_rows(
        &mut self,
        table: &LockedTable,
        locking: &Locking,
        rows: Vec<Row>,
    ) -> Result<Vec<Row>> {
        let keys = row_keys(table, &rows);
        let outcomes = self.take_row_locks(&keys, table.lock).await?;
        if !table.lock.is_current {
            let is_key_share = table.lock.strength == LockStrength::KeyShare;
            let is_checked = |outcome: &Locked| match outcome {
                Locked::Found(value) => !is_key_share || value.is_none(),
                Locked::Busy => false,
            };
            let checked = keys.iter().zip(&outcomes).filter(|it| is_checked(it.1));
            self.transaction
                .check_unchanged(&Vec::from_iter(checked.map(|it| it.0.clone())))
                .await?;
        }
        let keeps_versions = self.transaction.is_repeatable() && !table.lock.is_current;
        let mut kept = Vec::with_capacity(rows.len());
        let mut changed = Vec::new();
        for ((row, key), outcome) in rows.into_iter().zip(keys).zip(outcomes) {
            match outcome {
                // A query does not see a change in WITH beside it.
                _ if locking.is_of_select && self.frame.kept.computed.has_changed(&key) => {
                    kept.push(row);
                }
                Locked::Busy if table.lock.wait == LockWait::SkipLocked => {}
                Locked::Busy => return Err(row_is_locked(&table.table.name)),
                Locked::Found(None) => changed.push(key),
                Locked::Found(Some(_)) if keeps_versions => kept.push(row),
                Locked::Found(Some(value)) => {
                    let mut latest = row.clone();
                    self.renew_row(table, &(key.clone(), value), &mut latest).await?;
                    let is_same = latest.iter().zip(&row).all(|(new, old)| new.is_identical(old));
                    if locking.captured.iter().any(|it| !latest[*it].is_identical(&row[*it])) {
                        return Err(self.restart_statement());
                    }
                    if !is_same {
                        changed.push(key);
                    }
                    if is_same || self.passes_again(&locking.conditions, &mut latest).await? {
                        kept.push(latest);
                    }
                }
            }
        }
        self.follow_moved_rows(table, &changed).await?;
        if self.transaction.mode == Mode::Committed && !table.lock.is_current {
            self.drop_other_rows(table, changed, &mut kept).await?;
        }
        Ok(kept)
    }

    /// Drops the locked rows that pass the conditions, but are not those that the statement has
    /// found: later versions if it names a `ctid`, and new rows with the key of a removed one.
    async fn drop_other_rows(
        &mut self,
        table: &LockedTable,
        changed: Vec<Bytes>,
        rows: &mut Vec<Row>,
    ) -> Result<()> {
        let RowLock { wait, strength, .. } = table.lock;
        // A call that waits for the lock of the row itself finds no new row.
        let is_tested = wait == LockWait::Wait && strength != LockStrength::KeyShare;
        if is_tested && !table.is_addressed {
            return Ok(());
        }
        let mut witnesses = row_keys(table, rows);
        let mut tested = witnesses.clone();
        if !table.is_addressed {
            // A further call for each row would slow down the workers of a queue.
            let changed = HashSet::<Bytes>::from_iter(changed);
            tested.retain(|key| wait == LockWait::Wait || changed.contains(key));
            witnesses.iter_mut().chain(&mut tested).for_each(|key| *key = removal_lock(key));
        }
        let written = Box::pin(self.transaction.written_since_snapshot(&tested)).await?;
        let mut witnesses = witnesses.iter();
        rows.retain(|_| witnesses.next().is_some_and(|it| !written.contains(it)));
        Ok(())
    }

    /// Puts the latest version of a table's row into a wide row.
    async fn renew_row(&mut self, table: &LockedTable, entry: &Entry, row: &mut Row) -> Result<()> {
        let own = &mut row[table.columns.start..table.columns.end - 1];
        own.fill(Value::Null);
        let family = table.family.as_deref();
        let reader = RowReader { family, carried: &table.carried, ..RowReader::of(&table.table) };
        let is_used = |column: usize| table.used[column];
        match self.try_to_decode(reader, entry, &is_used, own).await? {
            Decoded::Whole => Ok(()),
            // The lock of a key lets others replace a large value while it is read.
            Decoded::Outdated => Err(self.restart_statement()),
        }
    }

    /// Locks the keys of rows, and returns their latest values.
    pub(super) async fn take_row_locks(
        &mut self,
        keys: &[Bytes],
        lock: RowLock,
    ) -> Result<Vec<Locked>> {
        let mode = lock.mode();
        let transaction = &mut self.transaction;
        let access = match lock.wait {
            LockWait::Wait if lock.is_current => Access::Locked(mode),
            LockWait::Wait => Access::Lasting(mode),
            LockWait::NoWait | LockWait::SkipLocked => Access::Tried(mode),
        };
        match lock.strength {
            LockStrength::KeyShare if transaction.mode != Mode::Locking => {
                let locks = Vec::from_iter(keys.iter().map(|key| key_lock(key)));
                let outcomes = transaction.lock_all(&locks, access).await?;
                let values = transaction.get_all(keys, Access::Latest).await?;
                let with_value = |(outcome, value)| match outcome {
                    Locked::Busy => Locked::Busy,
                    Locked::Found(_) => Locked::Found(value),
                };
                Ok(outcomes.into_iter().zip(values).map(with_value).collect())
            }
            LockStrength::Update => {
                let pairs =
                    Vec::from_iter(keys.iter().flat_map(|key| [key.clone(), key_lock(key)]));
                let outcomes = transaction.lock_all(&pairs, access).await?;
                let of_pair = |pair: &[Locked]| match pair[1] {
                    Locked::Busy => Locked::Busy,
                    Locked::Found(_) => pair[0].clone(),
                };
                Ok(outcomes.chunks(2).map(of_pair).collect())
            }
            _ => transaction.lock_all(keys, access).await,
        }
    }

    /// Fails if one of these changed rows lives on under another primary key, where the statement
    /// would miss it. The statement then begins again, if it can.
    async fn follow_moved_rows(&mut self, table: &LockedTable, changed: &[Bytes]) -> Result<()> {
        if table.lock.is_current {
            self.frame.has_missed_row |= !changed.is_empty();
        } else if table.may_move
            && table.lock.wait != LockWait::SkipLocked
            && self.transaction.has_moved(changed).await?
        {
            return Err(self.restart_statement());
        }
        Ok(())
    }

    /// Returns for each row whether the transaction has changed it since the statement has begun,
    /// other than by a change in WITH.
    async fn written_since_start(&mut self, keys: &[Bytes]) -> Result<Vec<bool>> {
        let Some(start) = self.frame.view else { return Ok(vec![false; keys.len()]) };
        let found = self.transaction.find_spilled(keys).await?;
        let is_written = |key| {
            self.transaction.buffer.get(key, &found).is_some_and(|it| it.is_written_since(start))
        };
        Ok(keys
            .iter()
            .map(|key| is_written(key) && !self.frame.kept.computed.has_changed(key))
            .collect())
    }

    /// Returns the error that makes the statement begin again, or fails it if it cannot.
    fn restart_statement(&mut self) -> Error {
        self.must_restart = self.may_restart && !self.sequences.has_set;
        concurrent_update()
    }

    fn passes_again<'a>(
        &'a mut self,
        conditions: &'a Conditions,
        row: &'a mut Row,
    ) -> Task<'a, Result<bool>> {
        Box::pin(async move {
            match conditions {
                Conditions::Inner(parts, predicates) => {
                    for part in parts {
                        if !self.passes_again(part, row).await? {
                            return Ok(false);
                        }
                    }
                    self.passes(predicates, row).await
                }
                Conditions::Left(predicates, right_columns) => {
                    if !self.passes(predicates, row).await? {
                        row[right_columns.clone()].fill(Value::Null);
                    }
                    Ok(true)
                }
            }
        })
    }
}

/// Returns whether a plan passes on the rows of one index in the order in which it reads them.
fn is_streamed(plan: &Plan) -> bool {
    match plan {
        Plan::Scan(scan) => {
            scan.path.arms.is_empty() && scan.path.search.is_none() && scan.partitions.is_none()
        }
        Plan::Widen(input, ..) | Plan::Filter(input, _) | Plan::Project(input, _) => {
            is_streamed(input)
        }
        _ => false,
    }
}

/// Returns the prefix of the keys that the holders of a table in a mode lock.
fn mode_area(table: u32, mode: TableLock) -> Bytes {
    LockSpace::Table.key(&[&table.to_be_bytes()[..], &[mode as u8]].concat())
}

/// Returns the keys of one table's parts of wide rows.
pub(super) fn row_keys(table: &LockedTable, rows: &[Row]) -> Vec<Bytes> {
    rows.iter().map(|row| Bytes::copy_from_slice(row[table.columns.end - 1].bytes())).collect()
}
