//! Locks whole tables, without a scan and without a wait for one part while it holds another.
//!
//! Writers take no lock on their table, which would cost them a call. So a table's lock is that of
//! its keys in all its ranges. A transaction tries to take them all. If one is busy, it releases
//! the others, and waits for the transactions that have begun by then. New writers still run.
//!
//! Steady writers never leave all ranges free at once. So it then closes a [gate](GATE), at which
//! new transactions wait while the running ones end. It opens that again after a time, which
//! doubles with each round. It therefore wins in the end, and one idle writer stalls the others
//! for at most one round.

use std::time::Duration;

use spanner_keys::{GATE, Lock, PATIENT, Read, Refusal, Request, Response, Scan, Span, Timestamp};
use spanner_keys::{View, successor};
use spanner_values::Result;

use super::chunks::CHUNK_INDEX;
use super::cursor::prefix_span;
use super::errors::refusal_error;
use super::locks::key_of;
use super::reads::Access;
use super::transaction::Transaction;
use crate::catalog::{Target, index_prefix};

/// The time for which the gate is closed in the first round.
const FIRST_GATE_TIME: Duration = Duration::from_millis(200);

/// The gate admits new transactions for this fraction of its time, while it is being closed in one
/// range after the other. They could otherwise hold a lock in one range, and wait in another.
const CLOSING_SHARE: u32 = 8;

impl Transaction {
    /// Keeps the writers from some tables that it changes, and other transactions with changes from
    /// their use. Its commit then waits for none of them.
    pub async fn lock_for_change(&mut self, tables: &[u32]) -> Result<()> {
        let mut spans = Vec::new();
        for table in tables {
            let own = self.spans_of(*table);
            if !own.is_empty() {
                let start = key_of(&Target::Use(*table));
                spans.push(Span { end: Some(successor(&start)), start });
            }
            spans.extend(own);
        }
        if spans.is_empty() {
            return Ok(());
        }
        Box::pin(self.lock_spans(&spans, Lock::Exclusive, true)).await.map(drop)
    }

    /// Locks a table for a change, at once with the other partitions that the definition needs.
    pub async fn lock_with_partitions(&mut self, table: u32) -> Result<()> {
        if !self.locked_together.contains(&table) {
            return self.lock_for_change(&[table]).await;
        }
        let tables = std::mem::take(&mut self.locked_together);
        self.lock_for_change(&tables).await
    }

    /// Locks all keys of some tables. Returns false if it does not wait, and one is taken.
    pub async fn lock_tables(&mut self, tables: &[u32], lock: Lock, waits: bool) -> Result<bool> {
        let spans = Vec::from_iter(tables.iter().flat_map(|it| self.spans_of(*it)));
        Box::pin(self.lock_spans(&spans, lock, waits)).await
    }

    /// Returns the keys of a table that other sessions may lock. The helpers of a new index write
    /// beside those.
    fn spans_of(&self, table: u32) -> Vec<Span> {
        let catalog = self.committed_catalog();
        let mut numbers = match catalog.table(table) {
            Ok(table) if !catalog.is_temporary(&table.properties) => {
                Vec::from_iter(table.indexes.iter().map(|it| it.number).chain([0, CHUNK_INDEX]))
            }
            _ => Vec::new(),
        };
        numbers.sort_unstable();
        numbers.dedup();
        numbers.into_iter().map(|number| prefix_span(&index_prefix(table, number))).collect()
    }

    async fn lock_spans(&mut self, spans: &[Span], lock: Lock, waits: bool) -> Result<bool> {
        self.lock_reads().await?;
        self.mark_before_explicit_lock().await?;
        self.mark_before_lock().await?;
        // A try waits at the gate of another transaction. A peek does not, and a gate that closes
        // after it admits this older transaction.
        if !waits && !self.take_spans(spans, Access::Peeked(lock)).await? {
            return Ok(false);
        }
        let mut gate_time = FIRST_GATE_TIME;
        let began = self.database.map.now();
        while !self.try_spans(spans, lock).await? {
            if !waits {
                return Ok(false);
            }
            let now = self.database.new_age();
            match self.await_older(spans, lock, now, None).await? {
                // Wound-wait decides, so that the oldest serializable transaction still wins.
                Err(Refusal::Deadlock) if !self.id.is_patient() => {
                    return self.take_spans(spans, Access::Locked(lock)).await;
                }
                outcome => outcome.map_err(refusal_error)?,
            }
            gate_time = self.lock_timeout.map_or(gate_time, |limit| gate_time.min(limit));
            if self.lock_behind_gate(spans, lock, gate_time).await? {
                break;
            }
            let waited = Duration::from_micros(self.database.map.now().0.saturating_sub(began.0));
            if self.lock_timeout.is_some_and(|limit| waited >= limit) {
                return Err(refusal_error(Refusal::Busy));
            }
            gate_time *= 2;
        }
        Ok(true)
    }

    /// Returns whether it has got the locks while it has kept new transactions out for some time.
    async fn lock_behind_gate(
        &mut self,
        spans: &[Span],
        lock: Lock,
        time: Duration,
    ) -> Result<bool> {
        if self.try_spans(spans, lock).await? {
            return Ok(true);
        }
        let began = self.database.new_age();
        let mut gate = Box::new(self.helper());
        gate.id.number |= GATE | PATIENT;
        gate.id.age = Timestamp(began.0 + (time / CLOSING_SHARE).as_micros() as u64);
        let mut rest = spans.to_vec();
        while !rest.is_empty() {
            let view = View::Tried(gate.id, lock);
            let Ok(later) = gate.pass_ranges(view, &rest).await? else { return Ok(false) };
            rest = later;
        }
        let deadline = Timestamp(began.0 + time.as_micros() as u64);
        let limit = self.lock_timeout;
        loop {
            let outcome = self.await_older(spans, lock, Timestamp(u64::MAX), Some(deadline)).await;
            self.lock_timeout = limit;
            match outcome? {
                Ok(()) if self.try_spans(spans, lock).await? => return Ok(true),
                Ok(()) => {}
                // The deadlock may be with a transaction at the gate.
                Err(Refusal::Busy | Refusal::Deadlock) => return Ok(false),
                Err(refusal) => return Err(refusal_error(refusal)),
            }
        }
    }

    /// Takes all locks or none, and returns which.
    async fn try_spans(&mut self, spans: &[Span], lock: Lock) -> Result<bool> {
        let mark = self.race(self.database.map.call(Request::Mark)).await?;
        if self.take_spans(spans, Access::Tried(lock)).await? {
            return Ok(true);
        }
        // After a failure the locks stay, and the search for deadlocks covers them.
        if let Ok(Response::Mark(mark)) = mark {
            _ = self.race(self.database.map.call(Request::Unlock(self.id, mark))).await?;
        }
        Ok(false)
    }

    /// Locks one range after the other. Returns false if it has stopped at a busy one.
    async fn take_spans(&mut self, spans: &[Span], access: Access) -> Result<bool> {
        let mut rest = spans.to_vec();
        while !rest.is_empty() {
            let reads = Vec::from_iter(rest.iter().map(read_of_locks));
            self.lock_marks.ignores_reads = true;
            let pages = self.read_past_fences(&reads, access).await;
            self.lock_marks.ignores_reads = false;
            let pages = pages?;
            if reads.iter().zip(&pages).any(|(read, page)| page.is_skipped(read)) {
                return Ok(false);
            }
            rest = pages.into_iter().filter_map(|page| page.rest).collect();
        }
        Ok(true)
    }

    /// Waits in one range after the other for the holders that are older than a time. With a
    /// deadline it changes `lock_timeout`, which limits only one call.
    async fn await_older(
        &mut self,
        spans: &[Span],
        lock: Lock,
        age: Timestamp,
        deadline: Option<Timestamp>,
    ) -> Result<Result<(), Refusal>> {
        let view = View::Present(spanner_keys::Transaction { age, ..self.id }, lock);
        for span in spans {
            let mut rest = vec![span.clone()];
            while !rest.is_empty() {
                if let Some(deadline) = deadline {
                    let Some(left) = deadline.0.checked_sub(self.database.map.now().0) else {
                        return Ok(Err(Refusal::Busy));
                    };
                    self.lock_timeout = Some(Duration::from_micros(left));
                }
                match self.pass_ranges(view, &rest).await? {
                    Ok(later) => rest = later,
                    Err(refusal) => return Ok(Err(refusal)),
                }
            }
        }
        Ok(Ok(()))
    }

    /// Makes one call to the first range of each span. Returns the parts in the further ranges.
    async fn pass_ranges(
        &mut self,
        view: View,
        spans: &[Span],
    ) -> Result<Result<Vec<Span>, Refusal>> {
        let reads = spans.iter().map(read_of_locks).collect();
        let outcome = self.call_read(view, Timestamp(u64::MAX), reads).await?;
        Ok(outcome.map(|(_, pages)| pages.into_iter().filter_map(|page| page.rest).collect()))
    }
}

fn read_of_locks(span: &Span) -> Read {
    Read::Scan(Scan { span: span.clone(), is_reversed: false, limit: 0, filter: None })
}
