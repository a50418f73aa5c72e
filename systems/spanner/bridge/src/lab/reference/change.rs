//! Changes of rows in the reference model, with the actions of foreign keys.

use std::collections::VecDeque;

use spanner_sql::code;

use super::state::State;
use super::table::{Expected, ForeignKey, Rejection, Row, Table, require};
use crate::lab::definition::{Action, Shape};
use crate::lab::statement::{Change, Conflict, NewRow, Rows, Value};
use crate::lab::terms::{Assignment, Column, HIGH_KEY, NULL};

#[derive(Clone, Copy)]
struct RowChange {
    old: Option<Row>,
    new: Option<Row>,
}

impl State {
    pub(super) fn change(&mut self, name: usize, change: &Change) -> Expected<Rows> {
        let changes = self.changes(self.table(name)?, change)?;
        let mut returned = Rows::new();
        if !matches!(change, Change::Copy(_)) {
            returned = self.table(name)?.show(changes.iter().filter_map(|it| it.new.or(it.old)));
        }
        self.apply(name, &changes)?;
        // The order of actions can decide the outcome. It is breadth first, by the age of tables.
        let mut waiting = VecDeque::from([(name, changes)]);
        while let Some((parent, changes)) = waiting.pop_front() {
            let definitions = self.clone();
            for (child, key) in definitions.foreign_keys().filter(|it| it.1.parent == parent) {
                let caused = follow(self.table(child)?, key, &changes)?;
                if !caused.is_empty() {
                    self.apply(child, &caused)?;
                    waiting.push_back((child, caused));
                }
            }
        }
        self.check_foreign_keys().map(|()| returned)
    }

    fn changes(&self, table: &Table, change: &Change) -> Expected<Vec<RowChange>> {
        let inserted = |row: Row| RowChange { old: None, new: Some(row) };
        let deleted = |row: Row| RowChange { old: Some(row), new: None };
        Ok(match change {
            Change::Insert(rows, None) | Change::Copy(rows) => {
                self.complete(table, rows)?.into_iter().map(inserted).collect()
            }
            Change::Insert(rows, Some(conflict)) => {
                resolve(table, self.complete(table, rows)?, *conflict)?
            }
            Change::InsertFrom(source, filter) => {
                let copy = |row: Row| NewRow {
                    k: row[Column::K],
                    u: row[Column::U],
                    v: Value::Default,
                    w: None,
                };
                let mut rows =
                    Vec::from_iter(self.table(*source)?.select(filter)?.into_iter().map(copy));
                rows.dedup();
                self.complete(table, &rows)?.into_iter().map(inserted).collect()
            }
            Change::Update(filter, assignment) => {
                if let Assignment::Rotate(column) | Assignment::Set(column, _) = *assignment {
                    require(table.has(column))?;
                }
                let update = |old: Row| {
                    let mut new = old;
                    match *assignment {
                        Assignment::Rotate(column) => new.rotate(column),
                        Assignment::Set(column, value) => new[column] = value,
                        Assignment::Shift => {
                            new.rotate(Column::K);
                            new[Column::U] = old[Column::K];
                        }
                    }
                    RowChange { old: Some(old), new: Some(new) }
                };
                table.select(filter)?.into_iter().map(update).collect()
            }
            Change::Delete(filter) => table.select(filter)?.into_iter().map(deleted).collect(),
            Change::DeleteJoined => {
                let is_joined =
                    |row: &Row| table.rows.iter().any(|it| it[Column::U] == row[Column::K]);
                table.rows.iter().copied().filter(is_joined).map(deleted).collect()
            }
        })
    }

    /// Adds the defaults to new rows.
    fn complete(&self, table: &Table, rows: &[NewRow]) -> Expected<Vec<Row>> {
        let complete = |new: &NewRow| {
            let mut row = table.defaults;
            row[Column::K] = new.k;
            row[Column::U] = new.u;
            row[Column::V] = match new.v {
                Value::Given(value) => value,
                Value::Default => table.sequence.map_or(NULL, |it| it.series),
                Value::Next(name) => self.sequence(name)?.0.series,
            };
            if let Some(w) = new.w {
                require(table.has(Column::W))?;
                row[Column::W] = w;
            }
            Ok(row)
        };
        rows.iter().map(complete).collect()
    }

    fn apply(&mut self, name: usize, changes: &[RowChange]) -> Expected<()> {
        let table = self.edit(name)?;
        for old in changes.iter().filter_map(|it| it.old) {
            table.rows.remove(table.rows.binary_search(&old).expect("It was read."));
        }
        table.rows.extend(changes.iter().filter_map(|it| it.new));
        table.rows.sort();
        table.check()
    }
}

/// Returns the changes of an INSERT with ON CONFLICT.
fn resolve(table: &Table, rows: Vec<Row>, conflict: Conflict) -> Expected<Vec<RowChange>> {
    if let Conflict::Update { target, .. } = conflict {
        let shape = if target == Column::K { Shape::K } else { Shape::U };
        require(table.indexes.iter().any(|it| it.is_unique_on(shape)))?;
    }
    table.check_rows(&rows)?;
    let mut changes: Vec<RowChange> = Vec::new();
    for row in rows {
        let collides = |other: &Row| match conflict {
            Conflict::Skip => table.are_rivals(&row, other),
            Conflict::Update { target, .. } => row[target] != NULL && row[target] == other[target],
        };
        let is_taken = changes.iter().flat_map(|it| &it.new).any(collides);
        let is_unchanged = |row: &Row| changes.iter().all(|it| it.old != Some(*row));
        match (table.rows.iter().find(|it| collides(it) && is_unchanged(it)), conflict) {
            (None, _) if !is_taken => changes.push(RowChange { old: None, new: Some(row) }),
            (_, Conflict::Skip) => {}
            (Some(old), Conflict::Update { target, only_high_keys, moves }) if !is_taken => {
                let mut new = *old;
                new[target.counterpart()] = row[target.counterpart()];
                if moves {
                    new.rotate(target);
                }
                if !only_high_keys || old[Column::K] >= HIGH_KEY {
                    changes.push(RowChange { old: Some(*old), new: Some(new) });
                }
            }
            _ => return Err(Rejection::Values(vec![code::CARDINALITY])),
        }
    }
    Ok(changes)
}

/// Returns what the actions of a foreign key do to its table after changes of its parent.
fn follow(child: &Table, key: &ForeignKey, changes: &[RowChange]) -> Expected<Vec<RowChange>> {
    let referred = |row: Option<Row>| row.map(|it| it.pick(key.reference.parent_columns()));
    let mut caused = Vec::new();
    for row in &child.rows {
        let values = Some(row.pick(&key.columns)).filter(|it| !it.contains(&NULL));
        let is_moved = |it: &&RowChange| referred(it.old) == values && referred(it.new) != values;
        let Some(moved) = changes.iter().find(|it| values.is_some() && is_moved(it)) else {
            continue;
        };
        let action = if moved.new.is_some() { key.on_update } else { key.on_delete };
        let values = match action {
            Action::None => continue,
            Action::Restrict => return Err(Rejection::Values(vec![code::FOREIGN_KEY])),
            Action::Cascade => referred(moved.new),
            Action::SetNull => Some(vec![NULL; key.columns.len()]),
            Action::SetDefault => Some(child.defaults.pick(&key.columns)),
        };
        let assign = |values: Vec<i64>| {
            let mut new = *row;
            key.columns.iter().zip(values).for_each(|(column, value)| new[*column] = value);
            new
        };
        caused.push(RowChange { old: Some(*row), new: values.map(assign) });
    }
    Ok(caused)
}
