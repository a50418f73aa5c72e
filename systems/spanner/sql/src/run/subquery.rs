//! Subqueries in expressions.

use spanner_values::{Comparison, Result, Row, Value, fail};

use super::{Context, Operator};
use crate::plan::{Subquery, SubqueryKind};

impl Context {
    /// Runs a subquery. It returns `None` if it has made the result known for all rows.
    pub(super) async fn subquery(
        &mut self,
        number: usize,
        arguments: &[Value],
    ) -> Result<Option<Value>> {
        let all = self.frame.subqueries.clone();
        let Subquery { kind, plan, slots, is_correlated } = &all[number];
        slots
            .iter()
            .zip(arguments)
            .for_each(|(slot, value)| self.frame.slots[*slot] = value.clone());
        let most = match kind {
            SubqueryKind::Exists => 1,
            SubqueryKind::Scalar => 2,
            _ => usize::MAX,
        };
        let held = self.frame.budget.used;
        let rows = match self.frame.kept.row_sets.remove(&number) {
            Some(rows) => rows,
            None => Operator::new(plan).collect(self, most).await?,
        };
        if *is_correlated {
            self.frame.budget.shrink(held);
        }
        let column = || rows.iter().map(|row| row[0].clone());
        let value = match kind {
            SubqueryKind::Exists => (!rows.is_empty()).into(),
            SubqueryKind::Scalar if rows.len() > 1 => {
                fail!(CARDINALITY, "more than one row returned by a subquery used as an expression")
            }
            SubqueryKind::Scalar => column().next().into(),
            SubqueryKind::Array => column().collect::<Vec<_>>().into(),
            SubqueryKind::Set => {
                Vec::from_iter(column().collect::<std::collections::BTreeSet<_>>()).into()
            }
            SubqueryKind::HasRow => {
                let (value, count) = (has_row(&rows, &arguments[slots.len()..]), rows.len());
                self.frame.kept.row_sets.extend((!is_correlated).then_some((number, rows)));
                return self.tick(count / 16).await.map(|()| Some(value));
            }
        };
        Ok(if *is_correlated {
            Some(value)
        } else {
            self.frame.known[number].replace(value).and(None)
        })
    }
}

fn has_row(rows: &[Row], wanted: &[Value]) -> Value {
    let mut result = Value::Bool(false);
    for row in rows {
        let mut tests = row.iter().zip(wanted).map(|(a, b)| Comparison::Equal.apply(a, b));
        if tests.clone().all(|it| it.is_true()) {
            return true.into();
        } else if tests.all(|it| it != Value::Bool(false)) {
            result = Value::Null;
        }
    }
    result
}
