//! The reference model: a database for one client, without keys, locks or caches.
//!
//! A statement changes lists of rows, and then the constraints are checked on all rows. The
//! sequence of a table always returns its start, because its steps follow no order of transactions.

mod change;
mod schema;
mod state;
mod table;

use spanner_sql::code;
pub use state::State;
pub use table::{Expected, Rejection};

use super::statement::{Control, Query, Rows, Scratch, Statement};
use super::terms::{Filter, SCRATCH_MAX};

/// A transaction in progress.
pub struct Model {
    pub state: State,
    /// Each has a name, a state, and the number of earlier restarts of the scratch sequence.
    savepoints: Vec<(char, State, usize)>,
    cursor: Rows,
    scratch: ScratchSequence,
}

#[derive(Default)]
struct ScratchSequence {
    /// It is beyond a bound after the last value.
    next: i64,
    increment: i64,
    cycles: bool,
    /// The value of `next` before each restart. A rollback takes back restarts, but no step.
    restarted_at: Vec<i64>,
}

impl Model {
    pub fn begin(state: State) -> Model {
        let scratch = ScratchSequence::default();
        Model { state, savepoints: Vec::new(), cursor: Rows::new(), scratch }
    }

    /// Runs a statement. One that fails has no effect.
    pub fn run(&mut self, statement: &Statement) -> Expected<Rows> {
        let state = &self.state;
        let mut rows = Rows::new();
        match *statement {
            Statement::Query(table, ref query) => rows = state.query(table, query)?,
            Statement::Change(table, ref change) => {
                let mut next = state.clone();
                rows = next.change(table, change)?;
                self.state = next;
            }
            Statement::Define(table, definition) => {
                let mut next = state.clone();
                next.define(table, definition)?;
                self.state = next;
            }
            Statement::List(table, counted) => {
                let mut row = state.list(table);
                if let Some(other) = counted {
                    row.push(state.table(other)?.rows.len() as i64);
                }
                rows.push(row);
            }
            Statement::NextValue(table) => rows.push(vec![state.sequence(table)?.0.series]),
            Statement::Describe(table) => rows.push(vec![state.table(table)?.columns.len() as i64]),
            Statement::Probe(table, probe) => rows.push(vec![state.probe(table, probe)? as i64]),
            Statement::CreateCounter(_) => {}
            Statement::Call(table, _) => rows.push(vec![state.table(table)?.rows.len() as i64]),
            Statement::Scratch(scratch) => rows = self.scratch.run(scratch)?,
            Statement::Declare(table, _) => {
                self.cursor = state.query(table, &Query::Rows(Filter::default()))?;
            }
            Statement::Fetch => rows = std::mem::take(&mut self.cursor),
            Statement::Control(control) => self.control(control),
        }
        if !statement.orders_rows() {
            rows.sort();
        }
        Ok(rows)
    }

    pub fn has_savepoint(&self, name: char) -> bool {
        self.savepoints.iter().any(|it| it.0 == name)
    }

    fn control(&mut self, control: Control) {
        let find = |name| self.savepoints.iter().rposition(|it| it.0 == name).expect("It has one.");
        match control {
            Control::Savepoint(name) => {
                self.savepoints.push((name, self.state.clone(), self.scratch.restarted_at.len()));
            }
            Control::RollbackTo(name) => {
                let place = find(name);
                self.state = self.savepoints[place].1.clone();
                let undone = self.scratch.restarted_at.split_off(self.savepoints[place].2);
                self.scratch.next = undone.first().copied().unwrap_or(self.scratch.next);
                self.savepoints.truncate(place + 1);
            }
            Control::Release(name) => self.savepoints.truncate(find(name)),
            Control::ReadOnly | Control::ReadWrite | Control::Set { .. } | Control::Show => {}
        }
    }
}

impl ScratchSequence {
    fn run(&mut self, statement: Scratch) -> Expected<Rows> {
        match statement {
            Scratch::Create { increment, cycles, .. } => {
                *self = ScratchSequence { increment, cycles, ..Default::default() };
                self.next = self.first();
                Ok(Rows::new())
            }
            Scratch::Next(count) => (0..count).map(|_| Ok(vec![self.step()?])).collect(),
            Scratch::Set { value, is_called } => {
                self.next = if is_called { value + self.increment } else { value };
                Ok(vec![vec![value]])
            }
            Scratch::Restart(value) => {
                self.restarted_at.push(std::mem::replace(&mut self.next, value));
                Ok(Rows::new())
            }
            Scratch::Drop => Ok(Rows::new()),
        }
    }

    fn first(&self) -> i64 {
        if self.increment > 0 { 1 } else { SCRATCH_MAX }
    }

    fn step(&mut self) -> Expected<i64> {
        let value = match self.next {
            1..=SCRATCH_MAX => self.next,
            _ if self.cycles => self.first(),
            _ => return Err(Rejection::Values(vec![code::SEQUENCE_LIMIT])),
        };
        self.next = value + self.increment;
        Ok(value)
    }
}
