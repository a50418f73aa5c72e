//! The changes that a statement makes to one table, row by row.
//!
//! A writer finds the partition of each row, fires its triggers, and keeps a batch of changes for
//! each table that holds rows. Its callers pass rows with the columns of the table that the
//! statement names.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use spanner_syntax::ast::Operation;
use spanner_values::{Expr, Result, Row, Value};

use super::large_change::{Effects, Spilled};
use super::rows::generate;
use super::{Context, RowChange};
use crate::logical::{Action, Family, Member, Rules};
use crate::run::routine::{Event, Firing};

const INSERT: Event = Event { operation: Operation::Insert, columns: &[] };
const DELETE: Event = Event { operation: Operation::Delete, columns: &[] };

pub struct Writer {
    pub rules: Arc<Rules>,
    pub family: Option<Arc<Family>>,
    /// They are found by the place of their table in the family, or by 0 without one.
    pub(super) batches: BTreeMap<usize, Batch>,
    /// The rows that it has changed.
    pub count: usize,
    /// Whether it applies each change at once.
    pub is_stepwise: bool,
    /// Whether a trigger or a function of a user may run. Otherwise no step of triggers is taken.
    pub has_routines: bool,
    /// The place of the table of its last change.
    last: usize,
    /// If it has routines, the changes that triggers or constraints wait for, in their order.
    pub(super) events: Vec<RowEvent>,
    /// The triggers AFTER the whole statement.
    pub(super) closing: Vec<Firing>,
    /// The kinds of its changes, while it may still begin to spill.
    pub effects: Option<Effects>,
    /// The memory that its changes count towards the statement.
    pub(super) held: usize,
    /// Its earlier changes, if they have moved to a file.
    pub spilled: Option<Box<Spilled>>,
}

/// Some changes of a writer.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Rows {
    All,
    /// The place of a batch, and that of a change in it.
    One(usize, usize),
}

/// A change with the triggers AFTER it.
pub(super) struct RowEvent {
    pub row: Rows,
    pub firings: Vec<Firing>,
}

/// The changes of one table that holds rows.
pub struct Batch {
    pub rules: Arc<Rules>,
    pub rows: Vec<RowChange>,
    /// For each deletion that moves a row to another partition, the new row in these columns.
    pub moved: BTreeMap<usize, Row>,
    /// The number of changes that the transaction's buffer has.
    applied: usize,
}

impl Writer {
    pub fn has_foreign_keys(&self) -> bool {
        self.batches.values().any(|it| !it.rules.table.foreign_keys.is_empty())
    }

    /// Returns a writer for the same tables.
    pub(super) fn without_changes(&self) -> Writer {
        let empty = |(place, batch): (&usize, &Batch)| (*place, Batch::new(batch.rules.clone()));
        Writer {
            rules: self.rules.clone(),
            family: self.family.clone(),
            batches: self.batches.iter().map(empty).collect(),
            events: Vec::new(),
            closing: Vec::new(),
            effects: None,
            held: 0,
            spilled: None,
            ..*self
        }
    }

    /// Returns whether the end of the statement may have to do anything for it.
    pub(super) fn has_later_work(&self) -> bool {
        self.has_routines
            || self.batches.values().any(|it| it.rules.is_referenced || it.is_checked_later())
    }

    /// Returns the batches that have some changes, each with the places of those.
    pub(super) fn select(&self, rows: Rows) -> impl Iterator<Item = (&Batch, Range<usize>)> {
        let batches = match rows {
            Rows::All => self.batches.range(..),
            Rows::One(place, _) => self.batches.range(place..=place),
        };
        batches.map(move |(_, batch)| match rows {
            Rows::All => (batch, 0..batch.rows.len()),
            Rows::One(_, row) => (batch, row..row + 1),
        })
    }

    /// Returns the events of a writer without routines, which has noted none.
    pub(super) fn plain_events(&self) -> Vec<RowEvent> {
        let all = self.batches.iter();
        let rows = all.flat_map(|(place, it)| (0..it.rows.len()).map(|row| Rows::One(*place, row)));
        rows.map(|row| RowEvent { row, firings: Vec::new() }).collect()
    }

    /// Forgets the applied rows that the end of the statement does not need.
    pub fn forget_checked_rows(&mut self) {
        if !self.events.is_empty() {
            return; // They name rows by their places.
        }
        for batch in self.batches.values_mut().filter(|it| !it.is_checked_later()) {
            batch.rows.drain(..std::mem::take(&mut batch.applied));
        }
    }

    /// Returns the row of the last change unless it is going to be forgotten.
    pub fn last_kept_row(&self) -> Option<&Row> {
        let batch = &self.batches[&self.last];
        let is_kept = batch.is_checked_later() || !self.events.is_empty();
        if is_kept { batch.rows.last()?.new.as_ref() } else { None }
    }

    /// Returns the OID of the table of the last change, and its new row, or else its old one.
    pub(super) fn last_row(&self) -> (u32, Cow<'_, [Value]>) {
        let batch = &self.batches[&self.last];
        let RowChange { old, new } = batch.rows.last().expect("There was a change.");
        let row = new.as_ref().or(old.as_ref().map(|it| &it.1)).expect("A change has a row.");
        (batch.rules.table.oid, self.root_row(self.last, row))
    }

    pub(super) fn member(&self, place: usize) -> Option<&Member> {
        self.family.as_ref().map(|it| &it.members[place])
    }

    pub(super) fn root_row<'a>(&self, place: usize, row: &'a [Value]) -> Cow<'a, [Value]> {
        self.member(place).map_or(row.into(), |member| member.root_row(row))
    }

    fn own_row(&self, place: usize, row: Row) -> Row {
        match self.member(place) {
            Some(member) => member.own_row(row),
            None => row,
        }
    }

    fn place_of(&self, key: &[u8]) -> usize {
        self.family.as_ref().map_or(0, |it| it.place_of(key))
    }
}

impl Batch {
    fn new(rules: Arc<Rules>) -> Batch {
        Batch { rules, rows: Vec::new(), moved: BTreeMap::new(), applied: 0 }
    }

    /// Removes its changes, whose moves no foreign key may need.
    pub(super) fn take_rows(&mut self) -> Vec<RowChange> {
        std::mem::replace(self, Batch::new(self.rules.clone())).rows
    }

    /// Returns whether the transaction's buffer has all its changes.
    pub(super) fn is_applied(&self) -> bool {
        self.applied == self.rows.len()
    }

    /// Returns whether its rows are rows of a table, which may be one above its own.
    pub(super) fn is_part_of(&self, table: u32) -> bool {
        self.rules.table.oid == table || self.rules.bounds.iter().any(|it| it.parent.oid == table)
    }

    /// Returns whether the end of the statement checks its new rows.
    pub(super) fn is_checked_later(&self) -> bool {
        !self.rules.table.foreign_keys.is_empty()
            || self.rules.indexes.iter().any(|it| it.is_deferrable)
    }
}

impl Context {
    pub async fn writer(
        &mut self,
        rules: Arc<Rules>,
        family: Option<Arc<Family>>,
    ) -> Result<Writer> {
        if family.is_some() {
            Box::pin(self.meet_fence(&rules.table, false)).await?;
        }
        let below = family.iter().flat_map(|it| &it.members).map(|it| &it.table);
        let mut others = below.chain(rules.bounds.iter().map(|it| &it.parent));
        let is_stepwise = self.applies_each_row(&rules) || others.any(|it| !it.triggers.is_empty());
        let has_routines =
            is_stepwise || !rules.table.triggers.is_empty() || self.frame.view.is_some();
        Ok(Writer {
            rules,
            family,
            batches: BTreeMap::new(),
            count: 0,
            is_stepwise,
            has_routines,
            last: 0,
            events: Vec::new(),
            closing: Vec::new(),
            effects: None,
            held: 0,
            spilled: None,
        })
    }

    /// Fires the triggers BEFORE a statement with an action.
    pub async fn begin_action(&mut self, writer: &mut Writer, action: &Action) -> Result<()> {
        if !writer.has_routines {
            return Ok(());
        }
        let mut actions = vec![action];
        if let Action::Merge(merge) = action {
            actions = merge.clauses.iter().flat_map(|it| &it.action).collect();
        }
        let mut operations = Vec::new();
        let mut columns = Vec::new();
        for action in actions {
            let (operation, assignments) = match action {
                Action::Insert(_, conflict) => {
                    (Operation::Insert, conflict.as_ref().map_or(&[][..], |it| &it.assignments))
                }
                Action::Update(assignments) => (Operation::Update, &assignments[..]),
                Action::Delete | Action::Merge(_) => (Operation::Delete, &[][..]),
            };
            operations.push(operation);
            columns.extend(set_columns(&writer.rules, assignments));
        }
        for operation in [Operation::Insert, Operation::Update, Operation::Delete] {
            if operations.contains(&operation)
                || operation == Operation::Update && !columns.is_empty()
            {
                let event = Event { operation, columns: &columns };
                let closing = Box::pin(self.begin_triggers(&writer.rules.table, event)).await?;
                // The triggers AFTER the operations fire in the reverse order.
                writer.closing.splice(..0, closing);
            }
        }
        Ok(())
    }

    /// Inserts a row. Returns false if a trigger has skipped it.
    pub async fn insert_row(&mut self, writer: &mut Writer, row: Row) -> Result<bool> {
        let Some((place, row)) = self.prepare_insertion(writer, row).await? else {
            return Ok(false);
        };
        self.add_insertion(writer, place, row).await.map(|()| true)
    }

    /// Returns the place of a new row's table, and the row as that table is to store it.
    pub(super) async fn prepare_insertion(
        &mut self,
        writer: &mut Writer,
        row: Row,
    ) -> Result<Option<(usize, Row)>> {
        let place = match &writer.family {
            Some(family) => self.partition_of(&writer.rules, family, &row)?,
            None => 0,
        };
        let rules = self.batch_rules(writer, place)?;
        let mut row = writer.own_row(place, row);
        if writer.has_routines {
            let Some(kept) =
                Box::pin(self.before_row(&rules.table, INSERT, None, Some(row))).await?
            else {
                return Ok(None);
            };
            row = kept;
        }
        generate(&rules, &mut row, &self.environment)?;
        Ok(Some((place, row)))
    }

    /// Inserts a result of [`Self::prepare_insertion`].
    pub(super) async fn add_insertion(
        &mut self,
        writer: &mut Writer,
        place: usize,
        row: Row,
    ) -> Result<()> {
        writer.count += 1;
        self.add_change(writer, place, INSERT, RowChange { old: None, new: Some(row) }).await
    }

    /// Updates a row, and moves it if it belongs to another partition. Returns false if a trigger
    /// has skipped it.
    pub(super) async fn update_row(
        &mut self,
        writer: &mut Writer,
        (key, old): (Bytes, Row),
        new: Row,
        assignments: &[(usize, Expr)],
    ) -> Result<bool> {
        let place = writer.place_of(&key);
        let rules = self.batch_rules(writer, place)?;
        let old = (key, writer.own_row(place, old));
        let mut new = writer.own_row(place, new);
        let mut columns = Vec::new();
        if writer.has_routines {
            columns = writer
                .rules
                .table
                .columns_in(&rules.table, &set_columns(&writer.rules, assignments));
        }
        let event = Event { operation: Operation::Update, columns: &columns };
        if writer.has_routines {
            let Some(kept) =
                Box::pin(self.before_row(&rules.table, event, Some(&old), Some(new))).await?
            else {
                return Ok(false);
            };
            new = kept;
        }
        generate(&rules, &mut new, &self.environment)?;
        if writer.family.is_some() && !self.is_within_bounds(&rules, &new)? {
            return Box::pin(self.move_row(writer, place, old, new)).await;
        }
        writer.count += 1;
        self.add_change(writer, place, event, RowChange { old: Some(old), new: Some(new) }).await?;
        Ok(true)
    }

    /// Deletes a row. Returns false if a trigger has skipped it.
    pub(super) async fn delete_row(
        &mut self,
        writer: &mut Writer,
        (key, old): (Bytes, Row),
    ) -> Result<bool> {
        let place = writer.place_of(&key);
        let old = (key, writer.own_row(place, old));
        let is_deleted = self.remove_row(writer, place, old).await?;
        writer.count += usize::from(is_deleted);
        Ok(is_deleted)
    }

    /// Applies the changes that are left. If `may_defer`, the commit checks that new keys are
    /// unique.
    pub async fn flush(&mut self, writer: &mut Writer, may_defer: bool) -> Result<()> {
        for batch in writer.batches.values_mut() {
            self.flush_batch(batch, may_defer).await?;
        }
        Ok(())
    }

    /// Returns the rules of the table at a place, which then has a batch.
    pub(super) fn batch_rules(&mut self, writer: &mut Writer, place: usize) -> Result<Arc<Rules>> {
        if let Some(batch) = writer.batches.get(&place) {
            return Ok(batch.rules.clone());
        }
        let rules = match writer.member(place) {
            Some(member) => self.partition_rules(member)?,
            None => writer.rules.clone(),
        };
        writer.batches.insert(place, Batch::new(rules.clone()));
        Ok(rules)
    }

    /// Deletes a row from the partition at a place, and inserts its new version into another.
    async fn move_row(
        &mut self,
        writer: &mut Writer,
        place: usize,
        old: (Bytes, Row),
        new: Row,
    ) -> Result<bool> {
        let key = old.0.clone();
        if !self.remove_row(writer, place, old).await? {
            return Ok(false);
        }
        self.mark_as_moved(&key).await?;
        let is_inserted =
            self.insert_row(writer, writer.root_row(place, &new).into_owned()).await?;
        if is_inserted {
            // A trigger of the other partition may have changed the row again.
            let new = writer.own_row(place, writer.last_row().1.into_owned());
            let batch = writer.batches.get_mut(&place).expect("The update has begun it.");
            batch.moved.insert(batch.rows.len() - 1, new);
        }
        Ok(is_inserted)
    }

    async fn remove_row(
        &mut self,
        writer: &mut Writer,
        place: usize,
        old: (Bytes, Row),
    ) -> Result<bool> {
        let rules = self.batch_rules(writer, place)?;
        if writer.has_routines
            && Box::pin(self.before_row(&rules.table, DELETE, Some(&old), None)).await?.is_none()
        {
            return Ok(false);
        }
        self.add_change(writer, place, DELETE, RowChange { old: Some(old), new: None }).await?;
        Ok(true)
    }

    async fn add_change(
        &mut self,
        writer: &mut Writer,
        place: usize,
        event: Event<'_>,
        change: RowChange,
    ) -> Result<()> {
        writer.last = place;
        let batch = writer.batches.get_mut(&place).expect("The change has begun it.");
        batch.rows.push(change);
        if writer.is_stepwise {
            Box::pin(self.flush_batch(batch, false)).await?;
        }
        if let (true, Some(change)) = (writer.has_routines, batch.rows.last()) {
            let firings = Box::pin(self.after_row(&batch.rules.table, event, change)).await?;
            let may_depart = batch.rules.is_referenced && change.old.is_some();
            if may_depart || batch.is_checked_later() || !firings.is_empty() {
                let row = Rows::One(place, batch.rows.len() - 1);
                writer.events.push(RowEvent { row, firings });
            }
        }
        Ok(())
    }

    async fn flush_batch(&mut self, batch: &mut Batch, may_defer: bool) -> Result<()> {
        let first = std::mem::replace(&mut batch.applied, batch.rows.len());
        self.apply(&batch.rules, &batch.rows[first..], may_defer).await
    }
}

/// Returns the columns that assignments set, and the generated ones that read those.
fn set_columns(rules: &Rules, assignments: &[(usize, Expr)]) -> Vec<usize> {
    let set = Vec::from_iter(assignments.iter().map(|it| it.0));
    let follows = |(_, expr): &&(usize, Expr)| expr.columns().iter().any(|it| set.contains(it));
    rules.generated.iter().filter(follows).map(|it| it.0).chain(set.iter().copied()).collect()
}
