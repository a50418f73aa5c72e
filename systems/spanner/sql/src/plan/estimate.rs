//! Estimates the selectivity of predicates. It takes values to be uniform and independent.

use spanner_values::{Comparison, Expr, Value};

use super::access::StoredTable;
use super::{Plan, Subqueries};
use crate::logical::predicates::bare_column;

/// The assumed number of rows of a table without statistics.
pub const ASSUMED_ROWS: f64 = 1e4;

/// The assumed number of different values of a column without statistics.
pub const ASSUMED_VALUES: f64 = 1.0 / EQUAL_SELECTIVITY;

/// The assumed numbers of rows of other sources, and of elements of an array.
const SOURCE_ROWS: f64 = 1e3;
const SERIES_ROWS: f64 = 100.0;
const ARRAY_LENGTH: f64 = 3.0;

/// The assumed selectivities, if no statistics tell more.
const EQUAL_SELECTIVITY: f64 = 0.01;
const RANGE_SELECTIVITY: f64 = 0.3;
const PATTERN_SELECTIVITY: f64 = 0.1;
pub const SEARCH_SELECTIVITY: f64 = 0.005;
const OTHER_SELECTIVITY: f64 = 0.5;

/// PostgreSQL's `cpu_tuple_cost`, the unit in which EXPLAIN shows the cost of one row.
const POSTGRES_ROW_COST: f64 = 0.01;

/// The width that EXPLAIN shows for a column. The statistics have none.
const ASSUMED_COLUMN_BYTES: usize = 8;

/// No predicate is assumed to reject all rows.
const MIN_SELECTIVITY: f64 = 1e-9;

#[derive(Clone, Copy, Debug)]
pub struct Estimate {
    pub rows: f64,
    /// The work for all rows. Scanning one row of a table costs 1.
    pub cost: f64,
}

/// Knows the columns of some tables.
pub struct Estimator<'a> {
    pub tables: Vec<&'a StoredTable>,
    pub subqueries: &'a Subqueries,
}

impl Estimate {
    /// Returns the estimate of a source that was planned on its own, such as a query of WITH.
    pub(super) fn assumed(plan: &Plan) -> Estimate {
        let rows = match plan {
            Plan::Values(rows) => rows.len().max(1) as f64,
            Plan::Expand { .. } | Plan::Working(_) => SERIES_ROWS,
            _ => SOURCE_ROWS,
        };
        Estimate { rows, cost: rows }
    }

    /// Returns it in PostgreSQL's form, which `postgres_fdw` reads.
    pub(super) fn describe(self, columns: usize) -> String {
        let cost = self.cost * POSTGRES_ROW_COST;
        let width = columns * ASSUMED_COLUMN_BYTES;
        format!("  (cost=0.00..{cost:.2} rows={:.0} width={width})", self.rows)
    }

    /// Returns the estimate for the rows that pass a filter.
    pub(super) fn filtered(self, selectivity: f64) -> Estimate {
        Estimate { rows: (self.rows * selectivity).max(1.0), cost: self.cost }
    }
}

impl Estimator<'_> {
    /// Returns the selectivity of a conjunction.
    pub fn joint_selectivity<'e>(&self, predicates: impl IntoIterator<Item = &'e Expr>) -> f64 {
        predicates.into_iter().map(|it| self.selectivity(it)).product()
    }

    pub fn selectivity(&self, predicate: &Expr) -> f64 {
        let selectivity = match predicate {
            Expr::Compare(Comparison::Equal, pair) => {
                self.equal_selectivity(&pair[..]) * self.present_selectivity(&pair[..])
            }
            Expr::Compare(Comparison::NotEqual, pair) => 1.0 - self.equal_selectivity(&pair[..]),
            Expr::Compare(..) => RANGE_SELECTIVITY,
            Expr::Any(Comparison::Equal, _, pair) => {
                let selectivity =
                    self.equal_selectivity(&pair[..1]) * array_length(&pair[1], self.subqueries);
                selectivity.min(OTHER_SELECTIVITY) * self.present_selectivity(&pair[..1])
            }
            Expr::IsNull(tested) => self.null_selectivity(tested).unwrap_or(OTHER_SELECTIVITY),
            Expr::Call(function, _) if function.name.starts_with("~~") => PATTERN_SELECTIVITY,
            Expr::Call(function, _) if function.name == "@@" => SEARCH_SELECTIVITY,
            Expr::Not(inner) => 1.0 - self.selectivity(inner),
            Expr::And(predicates) => self.joint_selectivity(predicates),
            Expr::Or(arms) => {
                1.0 - arms.iter().map(|it| 1.0 - self.selectivity(it)).product::<f64>()
            }
            _ => OTHER_SELECTIVITY,
        };
        selectivity.clamp(MIN_SELECTIVITY, 1.0)
    }

    /// Returns the number of different values of an expression, if it is a column of a table.
    pub fn distinct(&self, expr: &Expr) -> Option<f64> {
        let (table, column) = self.find(expr)?;
        Some(match table.column(column) {
            _ if table.is_unique(column) => table.rows(),
            Some(statistics) => statistics.distinct.max(1.0),
            None => ASSUMED_VALUES,
        })
    }

    fn equal_selectivity(&self, sides: &[Expr]) -> f64 {
        let distinct = sides.iter().filter_map(|side| self.distinct(side)).reduce(f64::max);
        distinct.map_or(EQUAL_SELECTIVITY, f64::recip)
    }

    /// Returns the fraction of the rows in which no operand of a comparison is NULL.
    fn present_selectivity(&self, sides: &[Expr]) -> f64 {
        sides.iter().map(|side| 1.0 - self.null_selectivity(side).unwrap_or(0.0)).product()
    }

    fn null_selectivity(&self, expr: &Expr) -> Option<f64> {
        let (table, column) = self.find(expr)?;
        Some(table.column(column)?.nulls / table.rows())
    }

    fn find(&self, expr: &Expr) -> Option<(&StoredTable, usize)> {
        let column = bare_column(expr)?;
        Some((self.tables.iter().find(|table| table.columns.contains(&column))?, column))
    }
}

pub fn array_length(array: &Expr, subqueries: &Subqueries) -> f64 {
    match array {
        Expr::Constant(Value::Array(elements), _) => elements.len().max(1) as f64,
        Expr::Array(_, elements) => elements.len().max(1) as f64,
        Expr::Subquery(number, _) => subqueries.get(*number).map_or(1.0, |it| it.estimate.rows),
        _ => ARRAY_LENGTH,
    }
}
