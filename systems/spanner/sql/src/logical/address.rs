//! The *address* of a row is its key with a digest of its columns. SQL calls it `ctid`.

use std::ops::Range;

use spanner_values::{Comparison, Expr, Type, overloads};

use super::IndexRule;
use crate::catalog::Table;

const FUNCTION: &str = "key/row";

/// Returns the address of a row of a table. Its key is in this column, which follows all others.
pub fn row_address(table: &Table, key: usize) -> Expr {
    let first = key - table.columns.len();
    let columns = table.live_columns().map(|(place, _)| first + place);
    let arguments = [key].into_iter().chain(columns).map(Expr::Column).collect();
    Expr::Call(&overloads(FUNCTION)[0], arguments)
}

/// Returns whether a predicate is an equality or an IN of the address of the row in these columns.
pub fn names_address(predicate: &Expr, columns: &Range<usize>) -> bool {
    let (Expr::Compare(Comparison::Equal, pair) | Expr::Any(Comparison::Equal, _, pair)) =
        predicate
    else {
        return false;
    };
    pair.iter().any(|it| is_address(it) && it.columns().contains(&(columns.end - 1)))
}

/// Returns whether an expression is the address of a row.
pub fn is_address(expr: &Expr) -> bool {
    matches!(expr, Expr::Call(function, _) if function.name == FUNCTION)
}

impl IndexRule {
    /// Returns the rows of a table as a unique index of their addresses.
    pub fn of_addresses(table: &Table) -> IndexRule {
        IndexRule {
            name: "ctid".into(),
            is_unique: true,
            has_entries: true,
            keys: vec![row_address(table, table.columns.len())],
            types: vec![Type::Tid],
            ..IndexRule::default()
        }
    }

    pub fn is_of_addresses(&self) -> bool {
        self.number == 0 && matches!(&self.keys[..], [key] if is_address(key))
    }
}
