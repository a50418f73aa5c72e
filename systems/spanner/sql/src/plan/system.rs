//! Finds the keys by which a query reads a system table.
//!
//! The rows of such a table are computed from the catalog, and a key spares most of that work. Its
//! values come from the query's conditions, or from the left rows of a hash join.

use std::ops::Range;

use spanner_values::Expr;

use super::Subqueries;
use super::access::{KeyValue, key_value};
use super::dependence::Constancy;
use super::items::Item;
use crate::catalog::SystemTable;
use crate::logical::predicates::stored_column;

/// A read of a system table. Its keys only narrow the read: every predicate is tested again.
pub struct SystemScan {
    pub table: &'static SystemTable,
    /// Some key columns, each with its values.
    pub keys: Vec<(usize, KeyValue)>,
}

impl SystemScan {
    /// Returns the read of a table at some columns of the wide row.
    pub(super) fn new(
        table: &'static SystemTable,
        columns: &Range<usize>,
        predicates: &[Expr],
        subqueries: &Subqueries,
    ) -> SystemScan {
        // A read for each row of an enclosing query would still pass over the whole catalog.
        let is_value = |expr: &Expr| {
            expr.columns().is_empty() && Constancy::given(&[], subqueries).holds_for_expr(expr)
        };
        let predicates = Vec::from_iter(predicates);
        let with_values = |place: &usize| {
            let key = Expr::Column(columns.start + place);
            Some((*place, key_value(&key, &predicates, &is_value, true)?))
        };
        SystemScan { table, keys: table.keys.iter().filter_map(with_values).collect() }
    }
}

impl Item {
    /// Returns whether it is a system table, and an expression is one of its key columns.
    pub(super) fn has_system_key(&self, expr: &Expr) -> bool {
        let (Some(table), Some(column)) = (self.system, stored_column(expr)) else { return false };
        table.keys.iter().any(|place| self.columns.start + place == column)
    }
}
