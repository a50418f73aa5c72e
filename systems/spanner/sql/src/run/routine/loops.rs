//! The loops and the cursors of PL/pgSQL. A query computes all its rows at once, unless they have
//! effects.

use std::ops::ControlFlow::{self, Break, Continue};

use spanner_syntax::ast::program::{FragmentId, LoopHead, Source, Step, Target};
use spanner_values::{Error, Result, Type, Value, error, fail};

use super::activation::Activation;
use super::nested::Wanted;
use super::steps::Flow;
use crate::catalog::RowType;
use crate::run::Context;

/// The label and the statements of a loop.
type Body<'p> = (&'p str, &'p [Step]);

/// The rows that a loop over a query fetches first, and then each time. They are PostgreSQL's,
/// which shows in the locks and the effects of rows that the loop never reaches.
const QUERY_BATCHES: [usize; 2] = [10, 50];
const SINGLE_ROWS: [usize; 2] = [1, 1];

impl Context {
    pub(super) fn run_loop<'a>(
        &'a mut self,
        activation: &'a mut Activation,
        label: &'a str,
        head: &'a LoopHead,
        steps: &'a [Step],
    ) -> crate::Task<'a, Result<Flow>> {
        let body = (label, steps);
        match head {
            LoopHead::Forever => Box::pin(self.repeat_while(activation, None, body)),
            LoopHead::While(id) => Box::pin(self.repeat_while(activation, Some(*id), body)),
            LoopHead::Count { slot, bounds, step, is_reverse } => Box::pin(async move {
                let numbers = self.counted_numbers(activation, *bounds, *step, *is_reverse).await?;
                self.for_numbers(activation, *slot, numbers, body).await
            }),
            LoopHead::Rows(targets, source) => {
                let batches = if activation.is_single { SINGLE_ROWS } else { QUERY_BATCHES };
                Box::pin(self.for_rows(activation, targets, (source, batches), body))
            }
            LoopHead::CursorRows(target, query) => Box::pin(async move {
                let targets = std::slice::from_ref(target);
                self.for_rows(activation, targets, (&Source::Written(*query), SINGLE_ROWS), body)
                    .await
            }),
            LoopHead::Elements(targets, id) => {
                Box::pin(self.for_elements(activation, targets, *id, body))
            }
        }
    }

    pub(super) async fn open_cursor(
        &mut self,
        activation: &mut Activation,
        slot: usize,
        source: &Source,
    ) -> Result<()> {
        if activation.cursors.contains_key(&slot) {
            let name = &activation.instance.program.variables[slot].name;
            fail!(DUPLICATE_CURSOR, "cursor \"{name}\" already in use");
        }
        let mut outcome = self.query_rows(activation, source, Wanted::Fetched).await?;
        outcome.rows.reverse();
        activation.cursors.insert(slot, outcome);
        Ok(())
    }

    pub(super) async fn fetch_row(
        &mut self,
        activation: &mut Activation,
        slot: usize,
        targets: &[Target],
    ) -> Result<()> {
        let Some(cursor) = activation.cursors.get_mut(&slot) else {
            return Err(activation.closed_cursor(slot));
        };
        let row = match cursor.rows.pop() {
            None => Box::pin(self.fetch_rest(cursor, 1)).await?.pop(),
            computed => computed,
        };
        let from = cursor.row_type.clone().expect("It is a query.");
        activation.row_count = usize::from(row.is_some());
        activation.set_found(row.is_some());
        self.assign_row(activation, targets, row, &from).await
    }

    /// Runs the body of a loop once. A break holds how the whole loop ends.
    async fn round(
        &mut self,
        activation: &mut Activation,
        (label, steps): Body<'_>,
    ) -> Result<ControlFlow<Flow>> {
        let is_own = |other: Option<&str>| other.is_none_or(|it| it == label);
        Ok(match self.steps(activation, steps).await? {
            Flow::Next => Continue(()),
            Flow::Continue(other) if is_own(other.as_deref()) => Continue(()),
            Flow::Exit(other) if is_own(other.as_deref()) => Break(Flow::Next),
            flow => Break(flow),
        })
    }

    async fn repeat_while(
        &mut self,
        activation: &mut Activation,
        condition: Option<FragmentId>,
        body: Body<'_>,
    ) -> Result<Flow> {
        loop {
            if let Some(id) = condition
                && !self.holds(activation, id).await?
            {
                return Ok(Flow::Next);
            } else if let Break(flow) = self.round(activation, body).await? {
                return Ok(flow);
            }
        }
    }

    async fn counted_numbers(
        &mut self,
        activation: &mut Activation,
        [first, last]: [FragmentId; 2],
        step: Option<FragmentId>,
        is_reverse: bool,
    ) -> Result<impl Iterator<Item = i64> + use<>> {
        let first = self.value_as(activation, first, Type::Int4).await?;
        let last = self.value_as(activation, last, Type::Int4).await?;
        let step = match step {
            Some(id) => self.value_as(activation, id, Type::Int4).await?,
            None => 1.into(),
        };
        let (Value::Int(first), Value::Int(last), Value::Int(step)) = (first, last, step) else {
            fail!(NULL_NOT_ALLOWED, "the bounds and the BY value of FOR loop cannot be null");
        };
        if step <= 0 {
            fail!(INVALID_PARAMETER, "BY value of FOR loop must be greater than zero");
        }
        let sign = if is_reverse { -1 } else { 1 };
        Ok((sign * first..=sign * last).step_by(step as usize).map(move |it| sign * it))
    }

    async fn for_numbers(
        &mut self,
        activation: &mut Activation,
        slot: usize,
        numbers: impl Iterator<Item = i64>,
        body: Body<'_>,
    ) -> Result<Flow> {
        let mut has_run = false;
        for number in numbers {
            has_run = true;
            activation.values[slot] = number.into();
            if let Break(flow) = self.round(activation, body).await? {
                return Ok(activation.end_loop(true, flow));
            }
        }
        Ok(activation.end_loop(has_run, Flow::Next))
    }

    async fn for_rows(
        &mut self,
        activation: &mut Activation,
        targets: &[Target],
        (source, [first_batch, later_batch]): (&Source, [usize; 2]),
        body: Body<'_>,
    ) -> Result<Flow> {
        let mut outcome = self.query_rows(activation, source, Wanted::Fetched).await?;
        let from = outcome.row_type.clone().expect("It is a query.");
        let mut rows = std::mem::take(&mut outcome.rows);
        rows.extend(Box::pin(self.fetch_rest(&mut outcome, first_batch)).await?);
        let has_rows = !rows.is_empty();
        if !has_rows {
            self.assign_row(activation, targets, None, &from).await?;
        }
        while !rows.is_empty() {
            for row in rows {
                self.assign_row(activation, targets, Some(row), &from).await?;
                if let Break(flow) = self.round(activation, body).await? {
                    return Ok(activation.end_loop(true, flow));
                }
            }
            rows = Box::pin(self.fetch_rest(&mut outcome, later_batch)).await?;
        }
        Ok(activation.end_loop(has_rows, Flow::Next))
    }

    async fn for_elements(
        &mut self,
        activation: &mut Activation,
        targets: &[Target],
        id: FragmentId,
        body: Body<'_>,
    ) -> Result<Flow> {
        let (array, ty) = self.value_of(activation, id).await?;
        if array.is_null() {
            fail!(NULL_NOT_ALLOWED, "FOREACH expression must not be null");
        }
        let Some(element) = ty.element() else {
            fail!(TYPE_MISMATCH, "FOREACH expression must yield an array, not type {ty}");
        };
        for value in array.elements() {
            match (targets, value) {
                ([target], _) => self.assign(activation, target, (value.clone(), element)).await?,
                (_, Value::Record(record)) => {
                    let from = RowType::of_shape(record.shape());
                    self.assign_row(activation, targets, Some(record.fields().into()), &from)
                        .await?
                }
                _ => fail!(TYPE_MISMATCH, "cannot assign non-composite value to a row variable"),
            }
            if let Break(flow) = self.round(activation, body).await? {
                return Ok(activation.end_loop(true, flow));
            }
        }
        Ok(activation.end_loop(!array.elements().is_empty(), Flow::Next))
    }
}

impl Activation {
    pub(super) fn close_cursor(&mut self, slot: usize) -> Result<()> {
        self.cursors.remove(&slot).map(drop).ok_or_else(|| self.closed_cursor(slot))
    }

    fn closed_cursor(&self, slot: usize) -> Error {
        let name = &self.instance.program.variables[slot].name;
        error!(UNDEFINED_CURSOR, "cursor \"{name}\" does not exist")
    }

    /// Sets FOUND at the end of a FOR.
    fn end_loop(&mut self, has_run: bool, flow: Flow) -> Flow {
        self.set_found(has_run);
        flow
    }
}
