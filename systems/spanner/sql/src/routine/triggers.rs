//! Fires triggers. The code that changes rows calls each of these steps, also without triggers.
//!
//! A change of a table's triggers fences the table, as any change of its definition does. So no
//! transaction commits rows that it has written without a trigger that exists by then.

use std::sync::Arc;

use bytes::Bytes;
use spanner_syntax::ast::Operation;
use spanner_values::stored::decode_row;
use spanner_values::{Expr, Record, Result, Row, Type, Value, error};

use super::activation::{Activation, TransitionTable};
use super::instance::Variant;
use crate::Task;
use crate::bind::{Rules, Typed};
use crate::catalog::{Object, Relation, RowType, Table, Trigger};
use crate::run::{Context, RowChange};

/// The prefix of PostgreSQL's triggers for foreign keys. Triggers fire in the order of their names.
const KEY_TRIGGERS: &str = "RI_ConstraintTrigger_";

/// The operation of a statement on a table.
#[derive(Clone, Copy)]
pub struct Event<'a> {
    pub operation: Operation,
    /// The columns that an UPDATE sets.
    pub columns: &'a [usize],
}

/// One call of a trigger.
#[derive(Clone)]
pub struct Firing {
    pub table: Arc<Table>,
    pub trigger: Arc<Trigger>,
    operation: Operation,
    pub old: Option<Row>,
    pub new: Option<Row>,
}

/// The triggers that wait for the end of a statement.
#[derive(Default)]
pub struct TriggerQueue {
    /// The tables and operations whose triggers for the whole statement are dealt with.
    begun: Vec<(u32, Operation)>,
    waiting: Vec<Firing>,
    /// Those for whole statements, which follow the ones for rows.
    closing: Vec<Firing>,
    transitions: Vec<Transition>,
}

/// The old and the new rows of one operation on one table, without dropped columns.
struct Transition {
    subject: (u32, Operation),
    old: Arc<Vec<Row>>,
    new: Arc<Vec<Row>>,
}

impl Context {
    /// Returns whether each row must be applied before the next is computed, because a routine
    /// could tell the difference.
    pub fn applies_each_row(&self, rules: &Rules) -> bool {
        let is_volatile = |it: &Expr| matches!(it, Expr::Routine(..)) && it.is_volatile_call();
        let mut stored = rules.defaults.iter().chain(&rules.checks);
        self.frame.calls_volatile_routine
            || self.enabled(&rules.table).any(|it| it.is_before && it.is_for_rows)
            || stored.any(|it| it.contains(&mut |part| is_volatile(part)))
    }

    /// Fires the triggers BEFORE a statement, and notes those AFTER it.
    pub async fn begin_triggers(&mut self, table: &Arc<Table>, event: Event<'_>) -> Result<()> {
        let queue = &mut self.frame.triggers;
        if table.triggers.is_empty() || queue.begun.contains(&(table.oid, event.operation)) {
            return Ok(());
        }
        queue.begun.push((table.oid, event.operation));
        if event.operation != Operation::Truncate {
            // The action of a foreign key follows the whole statement that has caused it.
            queue.waiting.extend(queue.closing.extract_if(.., |it| it.table.oid != table.oid));
        }
        let before = self.frame.triggers.closing.iter().position(|it| it.table.oid == table.oid);
        let mut closing = Vec::new();
        for trigger in self.enabled(table).filter(|it| !it.is_for_rows).cloned() {
            let operation = event.operation;
            let firing = Firing { table: table.clone(), trigger, operation, old: None, new: None };
            if !self.applies(&firing, event).await? {
                continue;
            } else if firing.trigger.is_before {
                self.fire(&firing, &[]).await?;
            } else {
                closing.push(firing);
            }
        }
        // With ON CONFLICT, those of UPDATE fire before those of INSERT.
        let all = &mut self.frame.triggers.closing;
        let place = before.unwrap_or(all.len());
        all.splice(place..place, closing);
        Ok(())
    }

    /// Fires the triggers BEFORE a row. Returns the row to write or to delete, or `None` if a
    /// trigger has dropped the change.
    pub async fn before_row(
        &mut self,
        table: &Arc<Table>,
        event: Event<'_>,
        old: Option<&(Bytes, Row)>,
        mut new: Option<Row>,
    ) -> Result<Option<Row>> {
        let has_routines = !table.triggers.is_empty() || self.frame.view.is_some();
        for trigger in self.enabled(table).filter(|it| it.is_before && it.is_for_rows).cloned() {
            if let Some(row) = &mut new {
                // These are computed after the triggers.
                let generated = table.live_columns().filter(|it| it.1.is_generated);
                generated.for_each(|(place, _)| row[place] = Value::Null);
            }
            let table = table.clone();
            let operation = event.operation;
            let firing = Firing { table, trigger, operation, old: old.map(|it| it.1.clone()), new };
            new = if self.applies(&firing, event).await? {
                let Some(returned) = self.fire(&firing, &[]).await? else { return Ok(None) };
                firing.new.and(Some(returned))
            } else {
                firing.new
            };
        }
        if let (true, Some((key, row))) = (has_routines, old) {
            self.check_unmodified(table, key, row)?;
        }
        Ok(new.or_else(|| old.map(|it| it.1.clone())))
    }

    /// Notes the triggers AFTER a row that is changed.
    pub async fn after_row(
        &mut self,
        table: &Arc<Table>,
        event: Event<'_>,
        change: &RowChange,
    ) -> Result<()> {
        let operation = event.operation;
        let has_tables = |it: &Arc<Trigger>| {
            it.has_operation(operation) && (it.old_table.is_some() || it.new_table.is_some())
        };
        if self.enabled(table).any(has_tables) {
            self.note_transition(table, operation, change)?;
        }
        for trigger in self.enabled(table).cloned() {
            if trigger.is_before || !trigger.is_for_rows || !trigger.has_operation(operation) {
                continue;
            }
            let old = change.old.as_ref().map(|it| it.1.clone());
            let firing =
                Firing { table: table.clone(), trigger, operation, old, new: change.new.clone() };
            if self.applies(&firing, event).await? {
                for row in firing.old.iter().chain(&firing.new) {
                    self.frame.budget.take_row(row)?;
                }
                self.frame.triggers.waiting.push(firing);
            }
        }
        Ok(())
    }

    /// Fires the first waiting triggers, as far as they precede the work of foreign keys.
    pub async fn fire_early_triggers(&mut self) -> Result<()> {
        let mut queue = std::mem::take(&mut self.frame.triggers);
        let is_early = |it: &&Firing| it.trigger.is_for_rows && *it.trigger.name < *KEY_TRIGGERS;
        let count = queue.waiting.iter().take_while(is_early).count();
        let early = queue.waiting.drain(..count).collect();
        let result = self.fire_all(early, &queue.transitions).await;
        self.frame.triggers = queue;
        result
    }

    /// Fires the triggers that have waited for the end of the statement, or defers them.
    pub async fn fire_after_triggers(&mut self) -> Result<()> {
        let TriggerQueue { mut waiting, closing, transitions, .. } =
            std::mem::take(&mut self.frame.triggers);
        waiting.extend(closing);
        self.fire_all(waiting, &transitions).await
    }

    async fn fire_all(&mut self, firings: Vec<Firing>, transitions: &[Transition]) -> Result<()> {
        for firing in firings {
            if self.is_deferred(&firing.trigger) {
                self.defer(firing)?;
                continue;
            }
            let subject = (firing.table.oid, firing.operation);
            let rows = transitions.iter().find(|it| it.subject == subject);
            let (old, new) = rows.map(|it| (it.old.clone(), it.new.clone())).unwrap_or_default();
            let named = [(&firing.trigger.old_table, old), (&firing.trigger.new_table, new)];
            let tables = named.into_iter().filter_map(|(name, rows)| Some((name.clone()?, rows)));
            self.fire(&firing, &Vec::from_iter(tables)).await?;
        }
        Ok(())
    }

    /// Calls the function of a trigger, with transition tables. Returns the row that it returns.
    pub(super) fn fire<'a>(
        &'a mut self,
        firing: &'a Firing,
        tables: &'a [(String, Arc<Vec<Row>>)],
    ) -> Task<'a, Result<Option<Row>>> {
        Box::pin(async move {
            self.check_catalog_once().await?;
            let object = self.find_routine(firing.trigger.function)?;
            let caller = self.enter(Some(&object))?;
            self.routines.trigger_depth += 1;
            self.routines.in_use.push(Relation::Table(firing.table.clone()));
            let result = self.run_trigger(&object, firing, tables).await;
            self.routines.in_use.pop();
            self.routines.trigger_depth -= 1;
            self.leave(caller, object.routine()).and(result)
        })
    }

    /// Returns the triggers of a table that fire, in their order.
    fn enabled<'t>(&self, table: &'t Table) -> impl Iterator<Item = &'t Arc<Trigger>> + use<'t> {
        let is_replica = self.settings.is_replica();
        table.triggers.iter().filter(move |it| it.is_enabled(is_replica))
    }

    /// Returns whether the operation, the columns and the condition of a trigger fit.
    async fn applies(&mut self, firing: &Firing, event: Event<'_>) -> Result<bool> {
        let Firing { table, trigger, .. } = firing;
        let has_column = event.operation != Operation::Update
            || trigger.columns.is_empty()
            || trigger.columns.iter().any(|it| event.columns.contains(it));
        if !trigger.has_operation(event.operation) || !has_column {
            return Ok(false);
        }
        let Some(text) = &trigger.condition else { return Ok(true) };
        let condition = self.kept_expression((trigger.oid, table.oid as usize), |binder| {
            Ok(Typed::new(binder.stored_condition(table, text)?, Type::Bool))
        })?;
        let row_type = self.row_type(table)?.row.expect("A row has fields.");
        let mut wide = Row::new();
        for (row, sides) in [&firing.old, &firing.new].into_iter().zip(1..) {
            wide.extend(row.iter().flatten().cloned());
            wide.resize(sides * (table.columns.len() + 1), Value::Null);
        }
        for row in [&firing.old, &firing.new] {
            wide.push(as_record(table, &row_type, row.as_ref())?);
        }
        Box::pin(self.passes(std::slice::from_ref(&condition.expr), &wide)).await
    }

    async fn run_trigger(
        &mut self,
        object: &Object,
        firing: &Firing,
        tables: &[(String, Arc<Vec<Row>>)],
    ) -> Result<Option<Row>> {
        let Firing { table, trigger, .. } = firing;
        let instance = self.instance(object, Variant::Trigger(trigger.oid, table.oid))?;
        let mut activation = Activation::new(instance, &self.transaction.database)?;
        let declared = self.row_type(table)?;
        let row_type = declared.row.clone().expect("A row has fields.");
        let (time, level) = trigger.keywords();
        let keyword = Trigger::OPERATIONS.iter().find(|it| it.0 == firing.operation);
        let arguments = Vec::from_iter(trigger.arguments.iter().map(Value::from));
        let values = [
            as_record(table, &row_type, firing.new.as_ref())?,
            as_record(table, &row_type, firing.old.as_ref())?,
            (&trigger.name).into(),
            time.into(),
            level.into(),
            keyword.map(|it| it.1).into(),
            table.oid.into(),
            (&table.name).into(),
            (&table.name).into(),
            self.transaction.snapshot.catalog.object_name(table.properties.schema).into(),
            arguments.len().into(),
            if arguments.is_empty() { Value::Null } else { arguments.into() },
        ];
        // The slots are those of `TRIGGER_VARIABLES`, after FOUND.
        for (value, slot) in values.into_iter().zip(1..) {
            activation.store(slot, value)?;
        }
        activation.types[1..=2].fill(declared.clone());
        if trigger.is_before && trigger.is_for_rows {
            activation.result_type = declared;
        }
        for (name, rows) in tables.iter().cloned() {
            activation.tables.push(TransitionTable { name, row_type: row_type.clone(), rows });
        }
        self.run_procedural(&mut activation).await?;
        let Some(Value::Record(record)) = activation.results.pop() else { return Ok(None) };
        let mut row = vec![Value::Null; table.columns.len()];
        for ((place, _), value) in table.live_columns().zip(record.fields()) {
            row[place] = value.clone();
        }
        Ok(Some(row))
    }

    fn note_transition(
        &mut self,
        table: &Table,
        operation: Operation,
        change: &RowChange,
    ) -> Result<()> {
        let all = &mut self.frame.triggers.transitions;
        let subject = (table.oid, operation);
        if all.iter().all(|it| it.subject != subject) {
            all.push(Transition { subject, old: Arc::default(), new: Arc::default() });
        }
        let Transition { old, new, .. } =
            all.iter_mut().find(|it| it.subject == subject).expect("It was added.");
        for (rows, row) in [(old, change.old.as_ref().map(|it| &it.1)), (new, change.new.as_ref())]
        {
            if let Some(row) = row {
                self.frame.budget.take_row(row)?;
                Arc::make_mut(rows).push(live_values(table, row));
            }
        }
        Ok(())
    }

    /// Fails if a routine has changed a row since the statement has read it. The statement would
    /// otherwise undo that change, and leave wrong entries in the indexes.
    fn check_unmodified(&self, table: &Table, key: &Bytes, row: &Row) -> Result<()> {
        let Some(pending) = self.transaction.buffer.get(key) else { return Ok(()) };
        if let Some(bytes) = &pending.value {
            let mut latest = vec![Value::Null; table.columns.len()];
            decode_row(bytes, |_| true, &mut latest)?;
            if table.live_columns().all(|(place, _)| latest[place].is_identical(&row[place])) {
                return Ok(());
            }
        }
        let error = error!(
            TRIGGERED_CHANGE,
            "the row was already modified by an operation triggered by the current command"
        );
        Err(error.with_hint("Use an AFTER trigger to change other rows."))
    }
}

fn live_values(table: &Table, row: &Row) -> Row {
    table.live_columns().map(|(place, _)| row[place].clone()).collect()
}

fn as_record(table: &Table, row_type: &RowType, row: Option<&Row>) -> Result<Value> {
    row.map_or(Ok(Value::Null), |row| Record::value(&row_type.shape, live_values(table, row)))
}
