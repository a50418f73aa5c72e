//! Runs INSERT, UPDATE and DELETE.
//!
//! A statement computes all its changes before it applies any, so it never sees its own writes.
//! Only one that runs the functions of users applies each row before it computes the next.

use bytes::Bytes;
use spanner_values::{Error, Expr, Result, Row, Value};

use super::conflict::Claims;
use super::large_change::{Effects, may_repeat_rows};
use super::spill::KeySet;
use super::writer::Writer;
use super::{Context, Operator, Spool};
use crate::logical::{Action, Conflict};
use crate::plan::Change;
use crate::store::Mode;

impl Context {
    /// Runs a change. Returns the number of rows, and those of RETURNING.
    /// If `may_defer`, the commit follows at once, and checks that new keys are unique.
    pub async fn change(&mut self, change: &Change, may_defer: bool) -> Result<(usize, Spool)> {
        if !change.with.is_empty() {
            let (count, returned) = Box::pin(self.change_with_others(change)).await?;
            return Ok((count, Spool::of_rows(returned, 0)));
        }
        let (mut writer, returned) = self.compute(change, true).await?;
        // The locks of a parent must not be taken before a wait for the row's own key.
        let may_defer = may_defer
            && matches!(change.action, Action::Insert(_, None))
            && (self.transaction.mode == Mode::Locking || !writer.has_foreign_keys());
        let count = writer.count;
        let returned = if writer.spilled.is_some() {
            Box::pin(self.apply_in_parts(&mut writer, returned, may_defer)).await?;
            writer.spilled.as_mut().map(|it| std::mem::take(&mut it.returned)).unwrap_or_default()
        } else {
            self.flush(&mut writer, may_defer).await?;
            Spool::of_rows(returned, 0)
        };
        self.end_change(vec![writer]).await.map(|()| (count, returned))
    }

    /// Returns the changes of a statement, and the rows of RETURNING. If it `is_alone`, without
    /// others in a WITH, both may be in the writer's files instead.
    pub(super) async fn compute(
        &mut self,
        change: &Change,
        is_alone: bool,
    ) -> Result<(Writer, Vec<Row>)> {
        let mut writer = self.writer(change.rules.clone(), change.family.clone()).await?;
        writer.effects = is_alone.then(|| Effects::of(&change.action));
        self.begin_action(&mut writer, &change.action).await?;
        let returned = match &change.action {
            Action::Insert(exprs, None) => self.insert_all(&mut writer, change, exprs).await?,
            Action::Insert(exprs, Some(conflict)) => {
                Box::pin(self.upsert_all(&mut writer, change, exprs, conflict)).await?
            }
            Action::Update(_) | Action::Delete => self.change_all(&mut writer, change).await?,
            Action::Merge(merge) => {
                Box::pin(self.merge_all(&mut writer, &change.source, merge)).await?;
                Vec::new()
            }
        };
        Ok((writer, returned))
    }

    /// Computes a new row from given values. `left` counts it and the rows that follow.
    pub async fn new_row(&mut self, exprs: &[Expr], values: &[Value], left: usize) -> Result<Row> {
        self.sequences.expected = left;
        let row = self.evaluate(exprs, values).await;
        self.sequences.expected = 1;
        self.tick(1).await?;
        row
    }

    /// Returns the first columns of a row, after some assignments.
    pub(super) async fn assigned(
        &mut self,
        width: usize,
        assignments: &[(usize, Expr)],
        row: &[Value],
    ) -> Result<Row> {
        let mut new = row[..width].to_vec();
        for (column, expr) in assignments {
            new[*column] = self.evaluate(std::slice::from_ref(expr), row).await?.remove(0);
        }
        self.frame.budget.take_row(&new).map(|()| new)
    }

    /// Checks the last change of a writer against policies and views, and computes RETURNING.
    /// `rest` follows the row and its key.
    pub(super) async fn add_returned(
        &mut self,
        (writer, change): (&Writer, &Change),
        rest: &[Value],
        returned: &mut Vec<Row>,
    ) -> Result<()> {
        if !change.row_checks.is_empty() {
            Box::pin(self.check_row(&change.row_checks, &writer.last_row().1)).await?;
        }
        let exprs = &change.returning;
        if !exprs.is_empty() {
            let (table, row) = writer.last_row();
            // Of a key, only its start can be read, as `tableoid`.
            let key = [Value::Bytes(table.to_be_bytes().into())];
            let values = self.evaluate(exprs, &[&row[..], &key, rest].concat()).await?;
            self.frame.budget.take_row(&values)?;
            returned.push(values);
        }
        Ok(())
    }

    async fn insert_all(
        &mut self,
        writer: &mut Writer,
        change: &Change,
        exprs: &[Expr],
    ) -> Result<Vec<Row>> {
        let mut source = Operator::new(&change.source);
        let mut returned = Vec::new();
        while let Some((batch, mark)) = self.next_part(&mut source, writer).await? {
            for (left, values) in (1..=batch.len()).rev().zip(batch) {
                let row = self.new_row(exprs, &values, left).await?;
                if self.insert_row(writer, row).await? {
                    self.add_returned((writer, change), &[], &mut returned).await?;
                }
            }
            self.end_part(writer, &mut returned, mark).await?;
        }
        Ok(returned)
    }

    async fn upsert_all(
        &mut self,
        writer: &mut Writer,
        change: &Change,
        exprs: &[Expr],
        conflict: &Conflict,
    ) -> Result<Vec<Row>> {
        let mut source = Operator::new(&change.source);
        let mut claims = Claims::default();
        let mut rows = Vec::new();
        let mut returned = Vec::new();
        // The functions of sequences must see all new rows before any conflict is resolved.
        let is_whole = self.frame.is_row_by_row && !writer.is_stepwise;
        if is_whole {
            writer.effects = None;
        }
        while let Some((batch, mark)) = self.next_part(&mut source, writer).await? {
            for (left, values) in (1..=batch.len()).rev().zip(batch) {
                rows.push(self.new_row(exprs, &values, left).await?);
            }
            if !is_whole {
                let rows = std::mem::take(&mut rows);
                returned.extend(self.upsert(writer, (change, conflict), rows, &mut claims).await?);
                self.end_part(writer, &mut returned, mark).await?;
            }
            if writer.spilled.is_some() {
                claims.relieve(self).await?;
            }
        }
        if rows.len() > 1 && change.has_late_currval {
            let error = Error::unsupported("currval or lastval after ON CONFLICT of several rows");
            return Err(error.with_hint("Use the column instead, or insert one row at a time."));
        } else if is_whole {
            returned = self.upsert(writer, (change, conflict), rows, &mut claims).await?;
        }
        Ok(returned)
    }

    /// Runs an UPDATE or a DELETE.
    async fn change_all(&mut self, writer: &mut Writer, change: &Change) -> Result<Vec<Row>> {
        let mut source = Operator::new(&change.source);
        let width = change.rules.table.columns.len();
        let may_repeat = may_repeat_rows(&change.source);
        let mut seen = KeySet::default();
        let mut returned = Vec::new();
        while let Some((batch, mark)) = self.next_part(&mut source, writer).await? {
            for row in batch {
                let key = Bytes::copy_from_slice(row[width].bytes());
                if (!may_repeat || seen.insert(&key).await?)
                    && !self.frame.kept.computed.has_changed(&key)
                    && self.change_row(writer, &change.action, key, &row).await?
                {
                    let rest = &row[width + 1..];
                    self.add_returned((writer, change), rest, &mut returned).await?;
                }
                self.tick(1).await?;
            }
            self.end_part(writer, &mut returned, mark).await?;
            if writer.spilled.is_some() {
                seen.relieve(self).await?;
            }
        }
        Ok(returned)
    }

    /// Updates or deletes the row with a key, with which a wide row begins. Returns whether it has.
    pub(super) async fn change_row(
        &mut self,
        writer: &mut Writer,
        action: &Action,
        key: Bytes,
        row: &[Value],
    ) -> Result<bool> {
        let width = writer.rules.table.columns.len();
        let old = (key, row[..width].to_vec());
        let Action::Update(assignments) = action else { return self.delete_row(writer, old).await };
        let new = self.assigned(width, assignments, row).await?;
        self.update_row(writer, old, new, assignments).await
    }
}
