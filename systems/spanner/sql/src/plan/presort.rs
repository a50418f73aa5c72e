//! Lets a query with LIMIT stop early although it sorts or groups its rows.
//!
//! Rows are *presorted* if an index gives them the first keys of ORDER BY. A sort or a grouping
//! then needs only the rows that tie on those keys, before it returns their results.

use spanner_values::Expr;

use super::access::is_fixed;
use super::estimate::ASSUMED_VALUES;
use super::items::{Item, own_path};
use super::order::{Goal, JoinSearch, SECONDARY_LOOKUP_FACTOR, SORT_COST, Step};
use super::{Planner, Subqueries};
use crate::logical::{Select, SortKey};

/// The greatest part of one table that is grouped in order. The replicas can aggregate the whole
/// table, and then send only their results.
const MAX_GROUPED_FRACTION: f64 = 0.25;

/// The order of a query's results, of which any first keys help.
pub struct Presort {
    /// Its expressions read the wide row.
    order: Vec<(Expr, SortKey)>,
    /// The results that are wanted, with those that OFFSET skips.
    rows: f64,
    is_grouped: bool,
    has_having: bool,
}

/// An order of the items whose first one gives presorted rows.
struct Candidate {
    steps: Vec<Step>,
    keys: usize,
    cost: f64,
}

impl Presort {
    /// Returns that of a query which wants this many rows, if it could stop early.
    pub fn of(select: &Select, rows: f64) -> Option<Presort> {
        // A lock takes its next candidates either from a whole sort or from an index.
        let has_lock = select.from.locking.is_some();
        if rows.is_infinite() || has_lock || !select.sets.is_empty() || !select.windows.is_empty() {
            return None;
        }
        let of_key = |key: &SortKey| {
            let output = &select.outputs[key.column];
            match &select.grouping {
                Some(grouping) if grouping.sets.len() > 1 => None,
                Some(_) => Some((select.column_source(output)?.clone(), *key)),
                None => Some((output.clone(), *key)),
            }
        };
        let order = Vec::from_iter(select.order.iter().map_while(of_key));
        (!order.is_empty()).then_some(Presort {
            order,
            rows,
            is_grouped: select.grouping.is_some(),
            has_having: select.grouping.as_ref().is_some_and(|it| it.having.is_some()),
        })
    }

    /// Returns the expressions of its first keys.
    pub fn keys(&self, count: usize) -> Vec<Expr> {
        self.order[..count].iter().map(|(expr, _)| expr.clone()).collect()
    }

    /// Returns the number of its first keys by which the best path of an item is ordered.
    fn ordered_keys(&self, item: &Item, subqueries: &Subqueries) -> usize {
        let Some(table) = item.table() else { return 0 };
        let is_ordered = |count: &usize| {
            own_path(table, &item.predicates, &self.order[..*count], subqueries).is_ordered
        };
        (1..=self.order.len()).take_while(is_ordered).count()
    }

    /// Prices the steps from an item that is ordered by some keys.
    fn candidate(
        &self,
        item: &Item,
        keys: usize,
        steps: Vec<Step>,
        subqueries: &Subqueries,
    ) -> Option<Candidate> {
        let table = item.table()?;
        let order = &self.order[..keys];
        let estimator = item.estimator(subqueries);
        let varying = order.iter().filter(|(key, _)| !is_fixed(key, &item.predicates));
        let counts = varying.map(|(key, _)| estimator.distinct(key).unwrap_or(ASSUMED_VALUES));
        let values = counts.reduce(|a, b| a * b)?.min(item.estimate.rows);

        // The rows that tie with the last result are read too.
        let Step { estimate, startup, .. } = steps[steps.len() - 1];
        let results = if self.is_grouped { values } else { estimate.rows };
        let fraction = (self.rows / results + 1.0 / values).min(1.0);
        // No statistics tell how many groups HAVING rejects.
        let may_read_much = fraction > MAX_GROUPED_FRACTION || self.has_having;
        if self.is_grouped && steps.len() == 1 && may_read_much {
            return None;
        }
        let path = own_path(table, &item.predicates, order, subqueries);
        let mut read = table.cost(&path);
        if path.is_secondary() && !own_path(table, &item.predicates, &[], subqueries).is_secondary()
        {
            read *= SECONDARY_LOOKUP_FACTOR;
        }
        let all_rows = estimate.cost - item.estimate.cost + read;
        Some(Candidate { steps, keys, cost: startup + (all_rows - startup) * fraction })
    }
}

impl Planner<'_> {
    /// Replaces the steps by cheaper ones that give presorted rows, and returns their goal.
    pub(super) fn presort(
        &mut self,
        items: &[Item],
        predicates: &[Expr],
        steps: &mut Vec<Step>,
        goal: &Goal,
    ) -> Option<Goal> {
        let presort = goal.presort.as_ref()?;
        let ordered_keys = |item: usize| presort.ordered_keys(&items[item], &self.subqueries);
        if !presort.is_grouped && ordered_keys(steps[0].item) == presort.order.len() {
            return None;
        }
        let search = JoinSearch::new(items, predicates, &self.subqueries);
        let mut candidates = Vec::new();
        for first in search.firsts() {
            let keys = ordered_keys(first);
            if keys > 0
                && let Some(steps) = search.order_from(first)
            {
                self.basis.has_choice = true;
                candidates.extend(presort.candidate(&items[first], keys, steps, &self.subqueries));
            }
        }
        let best = candidates.into_iter().min_by(|a, b| a.cost.total_cmp(&b.cost))?;
        let whole = steps[steps.len() - 1].estimate;
        if best.cost >= whole.cost + whole.rows * SORT_COST {
            return None;
        }
        *steps = best.steps;
        Some(Goal::new(presort.order[..best.keys].to_vec(), presort.rows))
    }
}
