//! The rows that a cursor has locked and may not have returned yet.
//!
//! A rollback releases them like all locks since its savepoint. The cursor's next fetch locks them
//! again, and fails if one has changed, because the cursor has already computed its results.

use std::sync::Arc;

use bytes::Bytes;
use spanner_keys::Timestamp;
use spanner_syntax::ast::{LockStrength, LockWait};
use spanner_values::{Result, Row};

use super::lock::row_keys;
use super::{Context, Frame, Operator};
use crate::catalog::Table;
use crate::logical::{Locking, RowLock};
use crate::plan::Plan;
use crate::store::{Access, Budget, LockEra, Locked, concurrent_update, row_is_locked};

/// About the memory that a key takes beside its bytes.
const KEY_BYTES: usize = 64;

/// The rows that a query has locked within a savepoint, since it last had returned all of those.
#[derive(Default)]
pub struct LockedAhead {
    /// Whether the query may stop before its end.
    pub may_stop: bool,
    batches: Vec<LockedRows>,
    /// The number of the transaction's releases when it last had all these locks.
    releases: u64,
}

struct LockedRows {
    table: Arc<Table>,
    lock: RowLock,
    keys: Vec<Bytes>,
    era: LockEra,
    /// A time after the last change of the rows, and before the release of their locks.
    time: Timestamp,
    _memory: Budget,
}

impl Operator {
    /// Returns whether it may have locked rows that it has not returned yet. The locks of a scan
    /// do not count, because [`Self::lock`] takes them again after a release.
    fn has_locked_ahead(&self) -> bool {
        if !self.has_started || self.is_exhausted() || !has_lock(&self.plan) {
            return false;
        }
        !self.output.is_empty()
            || self.rest.is_some()
            || match &*self.plan {
                Plan::Project(..) | Plan::Limit(..) | Plan::Filter(..) | Plan::Widen(..) => {
                    self.inputs[0].has_locked_ahead()
                }
                Plan::Lock(input, _) => has_lock(input),
                _ => true,
            }
    }
}

impl Frame {
    /// Forgets the locked rows of the frame's query if that has returned them all.
    pub fn forget_returned_rows(&mut self, query: &Operator) {
        if !self.locked_ahead.batches.is_empty()
            && !query.has_locked_ahead()
            && !self.subqueries.iter().any(|it| has_lock(&it.plan))
        {
            self.locked_ahead.batches.clear();
        }
    }
}

impl LockedAhead {
    /// Takes the locks again that a rollback has released.
    pub async fn renew(&mut self, context: &mut Context) -> Result<()> {
        if self.releases == context.transaction.releases {
            return Ok(());
        }
        for batch in &mut self.batches {
            if !context.transaction.has_locks_of(batch.era) {
                Box::pin(batch.lock_again(context)).await?;
            }
        }
        self.releases = context.transaction.releases;
        Ok(())
    }
}

impl LockedRows {
    async fn lock_again(&mut self, context: &mut Context) -> Result<()> {
        // The cursor can no longer skip a row.
        let wait =
            if self.lock.wait == LockWait::SkipLocked { LockWait::NoWait } else { self.lock.wait };
        let found = context.transaction.find_spilled(&self.keys).await?;
        self.keys.retain(|key| context.transaction.buffer.is_stored(key, &found));
        let outcomes = context.take_row_locks(&self.keys, RowLock { wait, ..self.lock }).await?;
        if outcomes.contains(&Locked::Busy) {
            let may_skip = self.lock.wait == LockWait::SkipLocked;
            return Err(if may_skip {
                concurrent_update()
            } else {
                row_is_locked(&self.table.name)
            });
        } else if outcomes.contains(&Locked::Found(None)) {
            return Err(concurrent_update());
        } else if self.lock.strength != LockStrength::KeyShare {
            context.transaction.get_all(&self.keys, Access::Unchanged(self.time)).await?;
        }
        self.era = context.transaction.lock_era().unwrap_or(self.era);
        Ok(())
    }
}

impl Context {
    /// Notes wide rows that the current query has locked, if a rollback may release them before
    /// the query returns them.
    pub(super) async fn note_locked_rows(&mut self, locking: &Locking, rows: &[Row]) -> Result<()> {
        let may_stop = self.frame.locked_ahead.may_stop || self.frame.suspension.is_some();
        let Some(era) = self.transaction.lock_era() else { return Ok(()) };
        if !may_stop || rows.is_empty() {
            return Ok(());
        }
        let time = self.transaction.passed_time().await?;
        for table in locking.tables.iter().filter(|it| !it.is_nullable) {
            let keys = row_keys(table, rows);
            let memory =
                self.database.reserve(keys.iter().map(|key| KEY_BYTES + key.len()).sum())?;
            self.frame.locked_ahead.batches.push(LockedRows {
                table: table.table.clone(),
                lock: table.lock,
                keys,
                era,
                time,
                _memory: memory,
            });
        }
        Ok(())
    }
}

fn has_lock(plan: &Plan) -> bool {
    // A query of WITH is not searched, since its readers could make that take exponential time.
    matches!(plan, Plan::Lock(..) | Plan::Shared(..)) || plan.inputs().iter().any(|it| has_lock(it))
}
