//! The *address* of a row is its key as a value, which SQL calls `ctid`.

use spanner_values::{Expr, Type, overloads};

use super::IndexRule;

const FUNCTION: &str = "key/row";

/// Returns the address of the row whose key is in a column. It is a call, because the filter of a
/// replica has no such column, and gets no predicate with a function that it does not know.
pub fn row_address(key: usize) -> Expr {
    Expr::Call(&overloads(FUNCTION)[0], vec![Expr::Column(key)])
}

impl IndexRule {
    /// Returns the rows of a table with this many columns as a unique index of their addresses.
    pub fn of_addresses(width: usize) -> IndexRule {
        IndexRule {
            name: "ctid".into(),
            is_unique: true,
            has_entries: true,
            keys: vec![row_address(width)],
            types: vec![Type::Bytea],
            ..IndexRule::default()
        }
    }

    pub fn is_of_addresses(&self) -> bool {
        self.number == 0 && matches!(&self.keys[..], [Expr::Call(it, _)] if it.name == FUNCTION)
    }
}
