//! Plans the clauses of a query that follow FROM and WHERE.

use spanner_values::{AggregateKind, Expr, Result, Type, Value, Volatility};

use super::estimate::Estimate;
use super::order::Goal;
use super::{Grouping, Locking, Plan, Planner, Query, SortKey, Tree};
use crate::statistics::PlanBasis;

/// The assumed number of rows of a LIMIT that is not a constant.
const ASSUMED_LIMIT: f64 = 50.0;

/// The assumed number of rows in a group.
const GROUP_ROWS: f64 = 10.0;

/// The last steps of a query.
struct Ending {
    /// The first `shown` are the result, and the rest are keys.
    outputs: Vec<Expr>,
    shown: usize,
    /// The keys by which the rows must still be sorted.
    order: Vec<SortKey>,
    /// The counts of the rows that the sort keeps, or none for all.
    kept: Vec<Expr>,
    distinct: Option<Vec<usize>>,
    /// The keys and the counts of FETCH FIRST WITH TIES.
    ties: Option<(Vec<SortKey>, [Expr; 2])>,
}

impl Query {
    /// Plans a FROM clause that has no subquery, without statistics.
    pub fn plan_rows(from: Tree, used: &[bool]) -> Result<Plan> {
        Planner::new(&mut Vec::new(), &mut PlanBasis::default(), false).rows(from, used)
    }

    /// Returns the order in which its FROM clause should return rows, and how many are needed.
    fn goal(&self) -> Goal {
        if let Some(grouping) = &self.grouping {
            let order = Vec::from_iter(grouping.extreme());
            let rows = if order.is_empty() { f64::INFINITY } else { 1.0 };
            return Goal { order, rows };
        } else if !self.sets.is_empty() || !self.windows.is_empty() {
            return Goal::ALL;
        }
        let order = self.order.iter().map(|key| (self.outputs[key.column].clone(), *key));
        Goal { order: order.collect(), rows: self.assumed_limit() }
    }

    fn assumed_limit(&self) -> f64 {
        match &self.limit {
            Some(Expr::Constant(Value::Int(count), _)) => (*count).max(1) as f64,
            Some(Expr::Constant(..)) | None => f64::INFINITY,
            Some(_) => ASSUMED_LIMIT,
        }
    }
}

impl Planner<'_> {
    /// Plans the wide rows of a FROM clause, with their locks.
    pub fn rows(&mut self, from: Tree, used: &[bool]) -> Result<Plan> {
        let locking = Locking::of(&from, used);
        let plan = self.tree(from, Vec::new(), used, &Goal::ALL)?.plan;
        Ok(match locking {
            Some(locking) => Plan::Lock(plan.into(), locking.into()),
            None => plan,
        })
    }

    pub fn query(&mut self, query: Query) -> Result<(Plan, Estimate)> {
        let goal = query.goal();
        let most_rows = query.assumed_limit();
        let Query { from, used, grouping, windows, sets, outputs, shown, distinct, .. } = query;
        let Query { mut order, limit, offset, has_ties, .. } = query;
        // A changed row must pass the conditions as they were written, whatever the plan.
        let locking = Locking::of(&from, &used);
        let planned = self.tree(from, Vec::new(), &used, &goal)?;
        let mut plan = planned.plan;
        let mut estimate = planned.estimate;
        let is_limited = limit.is_some() || offset.is_some();
        let counts = [limit.unwrap_or_else(no_count), offset.unwrap_or_else(no_count)];
        let ties = has_ties.then(|| (order.clone(), counts.clone()));
        if let Some(grouping) = grouping {
            estimate.rows = if grouping.keys.is_empty() { 1.0 } else { estimate.rows / GROUP_ROWS };
            if let (true, [(extreme, _)]) = (planned.is_ordered, &goal.order[..]) {
                let present =
                    plan.filter(vec![Expr::Not(Expr::IsNull(extreme.clone().into()).into())]);
                let one = Expr::Constant(1.into(), Type::Int8);
                plan = Plan::Limit(present.into(), [one, no_count()]);
            }
            let having = Vec::from_iter(grouping.having.clone());
            plan = Plan::Group(plan.into(), grouping, used.len()).filter(having);
        } else if planned.is_ordered {
            order.clear();
        }
        plan = windows.into_iter().fold(plan, |plan, window| Plan::Window(plan.into(), window));
        if !sets.is_empty() {
            plan = Plan::Expand { input: plan.into(), calls: sets, is_numbered: false };
        }
        let is_steady = counts.iter().all(|it| it.volatility() != Volatility::Volatile);
        let is_top = is_limited && is_steady && distinct.is_none() && !has_ties;
        let kept = if is_top { counts.to_vec() } else { Vec::new() };
        plan = match locking {
            Some(locking) => locking.plan((plan, used.len()), (outputs, shown), order, kept),
            None => Ending { outputs, shown, order, kept, distinct, ties }.plan(plan),
        };
        if is_limited && !has_ties {
            plan = Plan::Limit(plan.into(), counts);
        }
        estimate.rows = estimate.rows.min(most_rows).max(1.0);
        Ok((plan, estimate))
    }
}

impl Ending {
    fn plan(self, input: Plan) -> Plan {
        let Ending { mut outputs, shown, order, kept, distinct, ties } = self;
        if order.is_empty() && distinct.is_none() && ties.is_none() {
            outputs.truncate(shown);
        }
        let mut last = Vec::from_iter((0..shown).map(Expr::Column));
        let is_postponed =
            !order.is_empty() && distinct.is_none() && postpone(&mut outputs, &mut last, &order);
        let needs_last = outputs.len() > shown || is_postponed;
        let mut plan = Plan::Project(input.into(), outputs);
        if !order.is_empty() {
            plan = Plan::Sort(plan.into(), order, kept);
        }
        if distinct.is_some() {
            plan = Plan::Distinct(plan.into(), distinct);
        }
        if let Some((keys, counts)) = ties {
            plan = Plan::Ties(plan.into(), keys, counts);
        }
        if needs_last { Plan::Project(plan.into(), last) } else { plan }
    }
}

fn no_count() -> Expr {
    Expr::Constant(Value::Null, Type::Int8)
}

/// Moves the volatile outputs that are no keys to the projection after the sort, so that `nextval`
/// counts the returned rows in their order. Returns whether there are any.
fn postpone(outputs: &mut Vec<Expr>, last: &mut [Expr], order: &[SortKey]) -> bool {
    let mut has_any = false;
    for (index, late) in last.iter_mut().enumerate() {
        if outputs[index].volatility() == Volatility::Volatile
            && order.iter().all(|it| it.column != index)
        {
            *late = std::mem::replace(
                &mut outputs[index],
                Expr::Constant(Default::default(), Type::Unknown),
            );
            let (mut columns, first) = (late.columns(), outputs.len());
            columns.sort_unstable();
            late.substitute(&|column| {
                Expr::Column(first + columns.partition_point(|it| *it < column))
            });
            outputs.extend(columns.into_iter().map(Expr::Column));
            has_any = true;
        }
    }
    has_any
}

impl Grouping {
    /// If it is a single `min` or `max`, returns the order in which the first row decides it.
    fn extreme(&self) -> Option<(Expr, SortKey)> {
        let ([], [only]) = (&self.keys[..], &self.aggregates[..]) else { return None };
        let is_descending = only.kind == AggregateKind::Greatest;
        let key = SortKey { column: 0, is_descending, has_nulls_first: is_descending };
        let is_extreme = is_descending || only.kind == AggregateKind::Least;
        (is_extreme && only.filter.is_none()).then(|| (only.inputs[0].clone(), key))
    }
}
