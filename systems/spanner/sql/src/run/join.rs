//! Joins.

use std::collections::{HashMap, VecDeque};

use spanner_syntax::ast::JoinKind;
use spanner_values::{Result, Row, Value};

use super::{Context, Operator};
use crate::plan::{Join, Method, Plan, Scan};
use crate::store::PAGE_ROWS;

#[derive(Default)]
pub struct JoinState {
    /// The left rows that wait, each with its right rows if they were looked up.
    pending: VecDeque<(Row, Vec<Row>)>,
    /// The left rows so far. Each batch is at least as large.
    count: usize,
    /// The bytes of the rows that were looked up for the last batch.
    bytes: usize,
    right: Option<Hashed>,
}

#[derive(Default)]
struct Hashed {
    rows: Vec<Row>,
    is_matched: Vec<bool>,
    by_key: HashMap<Row, Vec<usize>>,
}

impl Operator {
    pub(super) async fn join(
        &mut self,
        join: &Join,
        context: &mut Context,
        want: usize,
    ) -> Result<()> {
        let mut state = self.join.take().unwrap_or_default();
        if state.pending.is_empty() {
            let rows = self.pull(context, want.max(state.count)).await?;
            state.count += rows.len();
            state.pending = rows.into_iter().map(|row| (row, Vec::new())).collect();
            match (&join.method, &*join.pair[1]) {
                (Method::Lookup, Plan::Scan(scan)) => state.look_up(scan, context).await?,
                (Method::Hash([_, keys]), _)
                    if state.right.is_none() && (!self.is_done || join.kind == JoinKind::Full) =>
                {
                    let mut right = Hashed {
                        rows: self.inputs[1].collect(context, usize::MAX).await?,
                        ..Hashed::default()
                    };
                    for (index, row) in right.rows.iter().enumerate() {
                        right
                            .by_key
                            .entry(context.evaluate(keys, row).await?)
                            .or_default()
                            .push(index);
                        context.tick(1).await?;
                    }
                    right.is_matched = vec![false; right.rows.len()];
                    state.right = Some(right);
                }
                _ => {}
            }
        }
        while let Some((left, found)) = state.pending.pop_front_if(|_| self.output.len() < want) {
            self.match_row(join, left, found, state.right.as_mut(), context).await?;
        }
        if let (true, JoinKind::Full, Some(right)) =
            (self.is_done, join.kind, state.right.take_if(|_| self.is_done))
        {
            self.output.extend(
                right.rows.into_iter().zip(right.is_matched).filter(|it| !it.1).map(|it| it.0),
            );
        }
        self.join = Some(state);
        Ok(())
    }

    async fn match_row(
        &mut self,
        join: &Join,
        left: Row,
        mut found: Vec<Row>,
        right: Option<&mut Hashed>,
        context: &mut Context,
    ) -> Result<()> {
        let (before, mut row) = (self.output.len(), left.clone());
        if let Method::Lateral(captures) = &join.method {
            for (slot, expr) in captures {
                context.frame.slots[*slot] =
                    context.evaluate(std::slice::from_ref(expr), &left).await?.remove(0);
            }
            let held = context.frame.budget.used;
            found = Operator::new(&join.pair[1]).collect(context, usize::MAX).await?;
            context.frame.budget.shrink(held);
        }
        for other in &found {
            self.try_pair(join, &mut row, other, context).await?;
        }
        if let (Method::Hash([keys, _]), Some(right)) = (&join.method, right) {
            let key = context.evaluate(keys, &left).await?;
            for index in
                right.by_key.get(&key).filter(|_| !key.contains(&Value::Null)).into_iter().flatten()
            {
                right.is_matched[*index] |=
                    self.try_pair(join, &mut row, &right.rows[*index], context).await?;
            }
        }
        if self.output.len() == before && join.kind != JoinKind::Inner {
            self.output.push_back(left);
        }
        Ok(())
    }

    async fn try_pair(
        &mut self,
        join: &Join,
        row: &mut Row,
        right: &Row,
        context: &mut Context,
    ) -> Result<bool> {
        for columns in &join.columns {
            row[columns.clone()].clone_from_slice(&right[columns.clone()]);
        }
        context.tick(1).await?;
        let passes = context.passes(join.condition.as_slice(), row).await?;
        self.output.extend(passes.then(|| row.clone()));
        Ok(passes)
    }
}

impl JoinState {
    async fn look_up(&mut self, scan: &Scan, context: &mut Context) -> Result<()> {
        context.frame.budget.shrink(context.frame.budget.used.saturating_sub(self.bytes));
        let (mut cursors, mut owners) = (Vec::new(), Vec::new());
        for (index, (row, _)) in self.pending.iter().enumerate() {
            cursors.extend(context.cursors(scan, row).await?);
            context.frame.budget.check(cursors.len() * 200)?;
            owners.resize(cursors.len(), index);
        }
        let held = context.frame.budget.used;
        let page_rows = context.transaction.page_rows();
        for (cursors, owners) in cursors.chunks_mut(page_rows).zip(owners.chunks(page_rows)) {
            while let open @ 1.. = cursors.iter().filter(|it| !it.is_done()).count() {
                for (rows, owner) in context
                    .read(scan, cursors, 16 * PAGE_ROWS / open)
                    .await?
                    .into_iter()
                    .zip(owners)
                {
                    rows.iter().try_for_each(|row| context.frame.budget.take_row(row))?;
                    self.pending[*owner].1.extend(rows);
                }
                context.tick(open).await?;
            }
        }
        self.bytes = context.frame.budget.used.saturating_sub(held);
        Ok(())
    }
}
