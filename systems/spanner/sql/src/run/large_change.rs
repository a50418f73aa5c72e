//! INSERT, UPDATE, DELETE and COPY of more rows than their statement can hold.
//!
//! Such a statement computes its changes in parts, and moves each part to a file. It applies them
//! once it has all, so it never sees its own writes. An UPDATE first removes all old keys, so
//! uniqueness still concerns the statement as a whole. Constraints are checked last, part by part.

use bytes::Bytes;
use spanner_values::{Result, Row, Value};

use super::kept::MemoryMark;
use super::rows::Pass;
use super::writer::Writer;
use super::{Context, Operator, RowChange, Spool};
use crate::bind::{Action, Change};
use crate::catalog::ForeignKey;
use crate::plan::Plan;
use crate::store::row_bytes;

/// The rows of a source may take this part of a statement's memory before its changes go to a file.
/// Their new versions take as much again.
const SOURCE_DIVISOR: usize = 4;

/// The changes and the results of a statement that have left its memory.
#[derive(Default)]
pub struct Spilled {
    /// Each row has the place of a batch, the old key or NULL, and the old and the new row or NULL.
    changes: Spool,
    returned: Spool,
}

impl Context {
    /// Returns whether the changes of a statement may be applied and checked in parts. Triggers and
    /// the actions of foreign keys need them all at once.
    pub(super) fn may_change_in_parts(&self, writer: &Writer, change: &Change) -> bool {
        if writer.has_routines || !self.has_temporary_files() {
            return false;
        }
        let rules = &writer.rules;
        let is_affected = |key: &ForeignKey| {
            key.parent == rules.table.oid
                || rules.bounds.iter().any(|it| it.parent.oid == key.parent)
                || writer.family.as_ref().is_some_and(|it| it.contains(key.parent))
        };
        let acts = |key: &ForeignKey| match &change.action {
            Action::Update(_) if writer.family.is_some() || !rules.bounds.is_empty() => true,
            Action::Update(assignments) => {
                let mut set = assignments.iter().chain(&rules.generated).map(|it| it.0);
                key.changes_children(true) && set.any(|it| key.parent_columns.contains(&it))
            }
            Action::Delete => key.changes_children(false),
            Action::Insert(..) | Action::Merge(_) => false,
        };
        !self.transaction.snapshot.catalog.foreign_keys().any(|(_, it)| is_affected(it) && acts(it))
    }

    /// Returns the next rows of a source, and the memory without them. A statement that may be
    /// applied in parts gets a part, and any other gets all rows, or one if it runs row by row.
    pub(super) async fn next_part(
        &mut self,
        source: &mut Operator,
        (writer, change): (&mut Writer, &Change),
    ) -> Result<Option<(Vec<Row>, MemoryMark)>> {
        if !writer.is_alone || writer.is_stepwise || self.frame.is_row_by_row {
            let rows = self.next_batch(source, writer).await?;
            return Ok(rows.map(|rows| (rows, self.memory_mark())));
        }
        let mut rows = Vec::new();
        let mut bytes = 0;
        let mut may_spill = true;
        loop {
            let batch = source.next(self, usize::MAX).await?;
            if batch.is_empty() {
                break;
            }
            let added = batch.iter().map(|row| row_bytes(row)).sum();
            self.frame.budget.take(added)?;
            bytes += added;
            rows.extend(batch);
            if bytes <= self.step_bytes() || !may_spill {
                continue;
            } else if writer.spilled.is_some() {
                break;
            }
            let share = self.transaction.database.limits.statement_bytes / SOURCE_DIVISOR;
            if bytes > share || self.must_spill(bytes) {
                may_spill = self.may_change_in_parts(writer, change);
                if may_spill {
                    writer.spilled = Some(Box::default());
                    break;
                }
            }
        }
        Ok(if rows.is_empty() { None } else { Some((rows, self.memory_mark().without(bytes))) })
    }

    /// Frees the memory of a part, if its statement is applied in parts.
    pub(super) async fn end_part(
        &mut self,
        writer: &mut Writer,
        returned: &mut Vec<Row>,
        mark: MemoryMark,
    ) -> Result<()> {
        if writer.spilled.is_some() {
            self.release_since(mark);
            Box::pin(self.spill_changes(writer, std::mem::take(returned))).await?;
        }
        Ok(())
    }

    /// Moves the changes of a writer to its file, with rows of RETURNING.
    pub async fn spill_changes(&mut self, writer: &mut Writer, returned: Vec<Row>) -> Result<()> {
        let spilled = writer.spilled.get_or_insert_default();
        spilled.changes.spill(self).await?;
        for (place, batch) in &mut writer.batches {
            for RowChange { old, new } in batch.take_rows() {
                let (key, old) = old.map(|(key, row)| (key.to_vec(), row)).unzip();
                let row = vec![(*place).into(), key.into(), old.into(), new.into()];
                spilled.changes.extend([row], self).await?;
                self.tick(1).await?;
            }
        }
        spilled.returned.extend(returned, self).await
    }

    /// Applies and checks the changes in the file of a writer. Returns the rows of RETURNING.
    pub(super) async fn finish_in_parts(
        &mut self,
        mut writer: Writer,
        action: &Action,
        may_defer: bool,
    ) -> Result<Spool> {
        let mut spilled = writer.spilled.take().expect("It has spilled.");
        let is_update = matches!(action, Action::Update(_));
        for pass in if is_update { &[Pass::Removals, Pass::Additions][..] } else { &[Pass::Both] } {
            let mut next = 0;
            while let Some(part) = self.load_part(&writer, &mut spilled, &mut next).await? {
                for batch in part.batches.values() {
                    self.apply_pass(&batch.rules, &batch.rows, *pass, may_defer).await?;
                }
            }
        }
        self.check_in_parts(&writer, &mut spilled).await?;
        Ok(spilled.returned)
    }

    /// Checks the constraints of changes that are applied.
    pub async fn check_in_parts(&mut self, writer: &Writer, spilled: &mut Spilled) -> Result<()> {
        let mut next = 0;
        while writer.has_later_work()
            && let Some(part) = self.load_part(writer, spilled, &mut next).await?
        {
            let mark = self.memory_mark();
            self.end_change(vec![part]).await?;
            self.release_since(mark);
        }
        Ok(())
    }

    /// Returns a writer with the changes from the number `next` on, and advances that.
    async fn load_part(
        &mut self,
        writer: &Writer,
        spilled: &mut Spilled,
        next: &mut usize,
    ) -> Result<Option<Writer>> {
        let count = spilled.changes.len();
        if *next == count {
            return Ok(None);
        }
        let mut part = writer.without_changes();
        let mut bytes = 0;
        while *next < count && bytes <= self.step_bytes() {
            let row = spilled.changes.get(*next, self).await?;
            let [place, key, old, new] = &row[..] else {
                unreachable!("A change has four values.")
            };
            let row_of =
                |it: &Value| if it.is_null() { None } else { Some(it.elements().to_vec()) };
            let old = row_of(old).map(|row| (Bytes::copy_from_slice(key.bytes()), row));
            let batch =
                part.batches.get_mut(&(place.int() as usize)).expect("It has had a change.");
            batch.rows.push(RowChange { old, new: row_of(new) });
            bytes += row_bytes(row);
            *next += 1;
            self.tick(1).await?;
        }
        part.batches.retain(|_, batch| !batch.rows.is_empty());
        Ok(Some(part))
    }
}

/// Returns whether the source of an UPDATE or a DELETE may return a row of its table twice.
pub(super) fn may_repeat_rows(plan: &Plan) -> bool {
    match plan {
        Plan::Scan(_) => false,
        Plan::Filter(input, _) | Plan::Project(input, _) | Plan::Widen(input, ..) => {
            may_repeat_rows(input)
        }
        Plan::Lock(input, _) | Plan::Semi(input, _) => may_repeat_rows(input),
        _ => true,
    }
}
