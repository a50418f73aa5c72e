//! Changes of more rows than their statement can hold.
//!
//! Such a statement computes its changes in parts, and moves each part to a file. It applies them
//! once it has all, so it never sees its own writes. It first removes all old keys, so uniqueness
//! still concerns the statement as a whole. One that applies each row at once keeps in its file
//! only the changes that triggers or constraints wait for. The queue reads the file again for each
//! of its steps.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use spanner_syntax::ast::Operation;
use spanner_values::{Result, Row, Value};

use super::foreign::Phase;
use super::kept::MemoryMark;
use super::queue::caused_change;
use super::rows::Pass;
use super::writer::{Batch, RowEvent, Rows, Writer};
use super::{Context, Operator, RowChange, Spool};
use crate::catalog::{ForeignKey, Trigger};
use crate::logical::Action;
use crate::plan::Plan;
use crate::run::routine::Firing;
use crate::store::{RowFile, row_bytes};

/// The rows of a source may take this part of a statement's memory before its changes go to a file.
/// Their new versions take as much again.
const SOURCE_DIVISOR: usize = 4;

/// The changes and the results of a statement that have left its memory.
#[derive(Default)]
pub struct Spilled {
    /// Each row has the place of a batch, the old key or NULL, the old and the new row or NULL, and
    /// the triggers of its event or NULL.
    changes: Option<RowFile>,
    pub(super) returned: Spool,
    /// The OIDs of the foreign keys whose actions the changes need.
    pub(super) acting_keys: BTreeSet<u32>,
    /// Whether a trigger waits for one of them.
    pub(super) has_firings: bool,
    /// Whether some remove keys, and whether some add keys.
    has_old_rows: bool,
    has_new_rows: bool,
}

/// The kinds of changes that a writer may make.
#[derive(Default)]
pub struct Effects {
    pub inserts: bool,
    pub deletes: bool,
    /// The columns that its updates set.
    pub updated: Vec<usize>,
}

impl Effects {
    pub fn of(action: &Action) -> Effects {
        let mut effects = Effects::default();
        effects.add(action);
        effects
    }

    fn add(&mut self, action: &Action) {
        match action {
            Action::Insert(_, conflict) => {
                self.inserts = true;
                self.updated.extend(conflict.iter().flat_map(|it| &it.assignments).map(|it| it.0));
            }
            Action::Update(assignments) => self.updated.extend(assignments.iter().map(|it| it.0)),
            Action::Delete => self.deletes = true,
            Action::Merge(merge) => {
                merge.clauses.iter().flat_map(|it| &it.action).for_each(|it| self.add(it));
            }
        }
    }

    fn updates(&self) -> bool {
        !self.updated.is_empty()
    }

    fn concerns(&self, trigger: &Trigger) -> bool {
        self.inserts && trigger.has_operation(Operation::Insert)
            || self.deletes && trigger.has_operation(Operation::Delete)
            || self.updates() && trigger.has_operation(Operation::Update)
    }
}

impl Context {
    /// Returns the next rows of a source, and the memory without them. A statement that may be
    /// applied in parts gets a part, and any other gets all rows, or one if it runs row by row.
    pub(super) async fn next_part(
        &mut self,
        source: &mut Operator,
        writer: &mut Writer,
    ) -> Result<Option<(Vec<Row>, MemoryMark)>> {
        let most = if self.frame.is_row_by_row || writer.is_stepwise { 1 } else { usize::MAX };
        let mut rows = Vec::new();
        let mut bytes = 0;
        while rows.len() < most {
            let batch = source.next(self, most).await?;
            if batch.is_empty() {
                // A statement that has had room for all its rows needs no file.
                writer.effects = None;
                break;
            }
            let added = batch.iter().map(|row| row_bytes(row)).sum();
            self.frame.budget.take(added)?;
            bytes += added;
            rows.extend(batch);
            self.review_spilling(writer, bytes)?;
            if writer.spilled.is_some() && bytes > self.step_bytes() {
                break;
            }
        }
        Ok(if rows.is_empty() { None } else { Some((rows, self.memory_mark().without(bytes))) })
    }

    /// Counts the memory since a mark as that of a writer, and frees all that if it is too much.
    #[inline]
    pub async fn end_part(
        &mut self,
        writer: &mut Writer,
        returned: &mut Vec<Row>,
        mark: MemoryMark,
    ) -> Result<()> {
        writer.held += self.memory_since(mark);
        self.review_spilling(writer, writer.held)?;
        if writer.spilled.is_some() && writer.held > self.step_bytes() {
            Box::pin(self.spill_changes(writer, std::mem::take(returned))).await?;
        }
        Ok(())
    }

    /// Moves the changes of a writer that spills to its file, with rows of RETURNING.
    pub async fn spill_changes(&mut self, writer: &mut Writer, returned: Vec<Row>) -> Result<()> {
        let references = self.departures(writer, Rows::All, Phase::Action)?;
        let mut spilled = writer.spilled.take().expect("Only a writer that spills has a file.");
        let acting = references.iter().filter(|it| !it.departures.is_empty());
        spilled.acting_keys.extend(acting.map(|it| it.key.oid));
        spilled.has_firings |= writer.events.iter().any(|it| !it.firings.is_empty());
        for change in writer.batches.values().flat_map(|it| &it.rows) {
            spilled.has_old_rows |= change.old.is_some();
            spilled.has_new_rows |= change.new.is_some();
        }
        for records in take_records(writer).chunks(self.transaction.page_rows()) {
            let file = match &mut spilled.changes {
                Some(file) => file,
                none => none.insert(RowFile::create(&self.transaction).await?),
            };
            file.append(records, &self.disk()).await?;
            self.tick(records.len()).await?;
        }
        self.frame.budget.release(std::mem::take(&mut writer.held));
        spilled.returned.extend(returned, self).await?;
        writer.spilled = Some(spilled);
        Ok(())
    }

    /// Moves the last changes of a writer that spills to its file, and applies all that are there.
    pub(super) async fn apply_in_parts(
        &mut self,
        writer: &mut Writer,
        returned: Vec<Row>,
        may_defer: bool,
    ) -> Result<()> {
        self.spill_changes(writer, returned).await?;
        let is_mixed = writer.spilled.as_ref().is_some_and(|it| it.has_old_rows && it.has_new_rows);
        let passes: &[Pass] = match (writer.is_stepwise, is_mixed) {
            (true, _) => &[],
            (false, true) => &[Pass::Removals, Pass::Additions],
            (false, false) => &[Pass::Both],
        };
        for pass in passes {
            let mut next = 0;
            while let Some(part) = self.load_part(writer, &mut next).await? {
                for batch in part.batches.values() {
                    self.apply_pass(&batch.rules, &batch.rows, *pass, may_defer).await?;
                }
            }
        }
        Ok(())
    }

    /// Returns a writer with the changes of a file from the block `next` on, and advances that.
    pub(super) async fn load_part(
        &mut self,
        writer: &Writer,
        next: &mut usize,
    ) -> Result<Option<Writer>> {
        let file = writer.spilled.as_ref().and_then(|it| it.changes.as_ref());
        let Some(file) = file.filter(|it| *next < it.block_count()) else { return Ok(None) };
        let mut part = writer.without_changes();
        let mut bytes = 0;
        while *next < file.block_count() && bytes <= self.step_bytes() {
            let records = file.read(*next, &self.transaction).await?;
            *next += 1;
            for record in &records {
                add_record(&mut part, record);
                bytes += row_bytes(record);
            }
            self.tick(records.len()).await?;
        }
        part.batches.retain(|_, batch| !batch.rows.is_empty());
        Ok(Some(part))
    }

    /// Lets a writer spill from now on, if it holds too many bytes and may do so.
    #[inline]
    fn review_spilling(&self, writer: &mut Writer, bytes: usize) -> Result<()> {
        let share = self.transaction.database.limits.statement_bytes / SOURCE_DIVISOR;
        if bytes > self.step_bytes()
            && (bytes > share || self.must_spill(bytes))
            && let Some(effects) = writer.effects.take()
            && self.may_change_in_parts(writer, &effects)?
        {
            writer.spilled = Some(Box::default());
        }
        Ok(())
    }

    /// Returns whether the work after some changes has the same result if it takes them in parts.
    /// Triggers could tell the parts apart if they mix with the actions of foreign keys.
    fn may_change_in_parts(&self, writer: &Writer, effects: &Effects) -> Result<bool> {
        let rules = &writer.rules;
        let members = writer.family.iter().flat_map(|it| &it.members).map(|it| &it.table);
        let triggers = Vec::from_iter(members.chain([&rules.table]).flat_map(|it| &it.triggers));
        let has_tables = triggers.iter().any(|it| it.old_table.is_some() || it.new_table.is_some());
        if has_tables || !self.has_temporary_files() {
            return Ok(false);
        }
        let is_affected = |key: &ForeignKey| {
            key.parent == rules.table.oid
                || rules.bounds.iter().any(|it| it.parent.oid == key.parent)
                || writer.family.as_ref().is_some_and(|it| it.contains(key.parent))
        };
        let generated = rules.generated.iter().map(|it| &it.0);
        let set = Vec::from_iter(effects.updated.iter().chain(generated));
        let for_rows = || triggers.iter().filter(|it| it.is_for_rows && effects.concerns(it));
        let may_set_any = for_rows().any(|it| it.is_before);
        let mut acts = false;
        let mut reached = Vec::new();
        let keys = self.transaction.snapshot.catalog.foreign_keys();
        for (child, key) in keys.filter(|(_, key)| is_affected(key)) {
            if effects.updates() && (writer.family.is_some() || !rules.bounds.is_empty()) {
                // The file does not keep the moves between partitions.
                return Ok(false);
            }
            let sets_key = may_set_any || set.iter().any(|it| key.parent_columns.contains(it));
            let kinds = [(false, effects.deletes), (true, effects.updates() && sets_key)];
            for (is_update, _) in kinds.into_iter().filter(|(_, occurs)| *occurs) {
                acts |= key.action(is_update) != 'a';
                reached.extend(caused_change(key, is_update).map(|it| (child.oid, it)));
            }
        }
        // With the inserts of a routine, the same key could depart in two parts.
        let may_depart_twice = writer.is_stepwise && effects.inserts;
        let has_firings = for_rows().any(|it| !it.is_before);
        Ok(!acts || !(has_firings || may_depart_twice || self.may_reach_triggers(reached)?))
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

/// Removes the changes of a writer, and returns those that are still needed as rows of its file.
fn take_records(writer: &mut Writer) -> Vec<Row> {
    let needs_only_events = writer.has_routines && writer.batches.values().all(Batch::is_applied);
    let batches = writer.batches.iter_mut().map(|(place, batch)| (*place, batch.take_rows()));
    let mut batches = BTreeMap::from_iter(batches);
    let events = std::mem::take(&mut writer.events).into_iter().map(|event| match event.row {
        Rows::One(place, row) => ((place, row), event.firings),
        Rows::All => unreachable!("An event has one change."),
    });
    let mut records = Vec::new();
    if needs_only_events {
        for ((place, row), firings) in events {
            let rows = batches.get_mut(&place).expect("An event has a batch.");
            records.push(take_record(place, &mut rows[row], Some(firings)));
        }
        return records;
    }
    let mut events = BTreeMap::from_iter(events);
    for (place, rows) in &mut batches {
        for (row, change) in rows.iter_mut().enumerate() {
            records.push(take_record(*place, change, events.remove(&(*place, row))));
        }
    }
    records
}

fn take_record(place: usize, change: &mut RowChange, firings: Option<Vec<Firing>>) -> Row {
    let (key, old) = change.old.take().map(|(key, row)| (key.to_vec(), row)).unzip();
    let firings = firings.map(|all| Vec::from_iter(all.iter().map(Firing::to_value)));
    vec![place.into(), key.into(), old.into(), change.new.take().into(), firings.into()]
}

fn add_record(writer: &mut Writer, record: &[Value]) {
    let [place, key, old, new, firings] = record else { unreachable!("A change has five values.") };
    let place = place.int() as usize;
    let row_of = |it: &Value| if it.is_null() { None } else { Some(it.elements().to_vec()) };
    let old = row_of(old).map(|row| (Bytes::copy_from_slice(key.bytes()), row));
    let change = RowChange { old, new: row_of(new) };
    let batch = writer.batches.get_mut(&place).expect("It has had a change.");
    if !firings.is_null() {
        let firing = |value: &Value| Firing::of_value(value, &batch.rules.table, &change);
        let firings = firings.elements().iter().map(firing).collect();
        writer.events.push(RowEvent { row: Rows::One(place, batch.rows.len()), firings });
    }
    batch.rows.push(change);
}
