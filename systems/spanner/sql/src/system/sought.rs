//! The values that a query seeks in the key columns of a system table.

use std::collections::BTreeSet;

use spanner_values::Value;

use crate::catalog::SystemTable;

/// A source may skip the rows with other values. It need not, since the query tests each row.
#[derive(Default)]
pub struct Sought {
    by_column: Vec<(&'static str, BTreeSet<Value>)>,
}

impl Sought {
    pub fn add(&mut self, column: &'static str, values: impl IntoIterator<Item = Value>) {
        self.by_column.push((column, values.into_iter().collect()));
    }

    /// Returns whether the query may want a row with this value in a column.
    pub(super) fn allows(&self, column: &str, value: impl Into<Value> + Copy) -> bool {
        self.by_column
            .iter()
            .all(|(name, values)| *name != column || values.contains(&value.into()))
    }

    /// Returns whether the query may want a whole row of a table.
    pub(super) fn allows_row(&self, table: &SystemTable, row: &[Value]) -> bool {
        self.by_column.iter().all(|(name, values)| {
            let mut keys = table.keys.iter().filter(|it| table.columns[**it].name == *name);
            keys.all(|place| values.contains(&row[*place]))
        })
    }
}
