//! Subqueries in expressions.

use std::collections::{BTreeSet, HashMap, HashSet};

use spanner_values::{Comparison, Result, Row, Value, fail};

use super::record_keys::RecordKeys;
use super::{Context, Operator};
use crate::plan::{Subquery, SubqueryKind};

/// The results of one subquery are forgotten when they exceed this part of a statement's memory.
const RESULTS_DIVISOR: usize = 64;

/// The memory of one result besides its values.
const RESULT_BYTES: usize = 128;

/// The results of a correlated subquery, by its arguments.
#[derive(Default)]
pub struct Results {
    by_arguments: HashMap<Row, Value>,
    bytes: usize,
}

/// The rows of a subquery with which rows are compared.
pub struct RowSet {
    complete: HashSet<Row>,
    with_null: Vec<Row>,
    record_keys: RecordKeys,
}

impl Context {
    /// Runs a subquery. It returns `None` if it has made the result known for all rows.
    pub(super) async fn subquery(
        &mut self,
        number: usize,
        arguments: &[Value],
    ) -> Result<Option<Value>> {
        let all = self.frame.subqueries.clone();
        let subquery = &all[number];
        if !subquery.is_correlated {
            return self.run_once(number, subquery, arguments).await;
        } else if let Some(results) = self.frame.kept.results.get(&number)
            && let Some((known, value)) = results.by_arguments.get_key_value(arguments)
            && known.iter().zip(arguments).all(|(a, b)| a.is_identical(b))
        {
            return Ok(Some(value.clone()));
        }
        self.set_slots(&subquery.slots, arguments);
        let mark = self.memory_mark();
        let rows = self.subquery_rows(subquery).await?;
        self.release_since(mark);
        let value = result(subquery.kind, rows, &arguments[subquery.slots.len()..])?;
        if subquery.is_pure {
            self.keep_result(number, arguments, &value);
        }
        Ok(Some(value))
    }

    async fn run_once(
        &mut self,
        number: usize,
        subquery: &Subquery,
        wanted: &[Value],
    ) -> Result<Option<Value>> {
        if !self.frame.kept.row_sets.contains_key(&number) {
            let rows = self.subquery_rows(subquery).await?;
            if subquery.kind != SubqueryKind::HasRow {
                self.frame.known[number] = Some(result(subquery.kind, rows, wanted)?);
                return Ok(None);
            }
            let mut record_keys = RecordKeys::default();
            rows.iter().for_each(|row| record_keys.insert(row));
            let (with_null, complete): (Vec<_>, Vec<_>) =
                rows.into_iter().partition(|it| has_null(it));
            let set = RowSet { complete: complete.into_iter().collect(), with_null, record_keys };
            self.frame.kept.row_sets.insert(number, set);
        }
        let RowSet { complete, with_null, record_keys } = &self.frame.kept.row_sets[&number];
        record_keys.check(wanted)?;
        let (value, work) = if has_null(wanted) {
            (has_row(with_null.iter().chain(complete), wanted), with_null.len() + complete.len())
        } else if complete.contains(wanted) {
            (true.into(), 0)
        } else {
            (has_row(with_null, wanted), with_null.len())
        };
        // A comparison is far cheaper than the step of an operator.
        self.tick(work / 16).await?;
        Ok(Some(value))
    }

    async fn subquery_rows(&mut self, subquery: &Subquery) -> Result<Vec<Row>> {
        let most = match subquery.kind {
            SubqueryKind::Exists => 1,
            SubqueryKind::Scalar => 2,
            _ => usize::MAX,
        };
        Operator::new(&subquery.plan).collect(self, most).await
    }

    fn keep_result(&mut self, number: usize, arguments: &[Value], value: &Value) {
        let bytes = RESULT_BYTES + arguments.iter().chain([value]).map(Value::size).sum::<usize>();
        let limit = self.transaction.database.limits.statement_bytes / RESULTS_DIVISOR;
        let mut results = self.frame.kept.results.remove(&number).unwrap_or_default();
        if results.bytes > limit {
            self.release_kept(std::mem::take(&mut results).bytes);
        }
        // An entry keeps its arguments, which may be equal to these and not identical.
        if !results.by_arguments.contains_key(arguments) && self.try_to_keep(bytes) {
            results.by_arguments.insert(arguments.to_vec(), value.clone());
            results.bytes += bytes;
        }
        self.frame.kept.results.insert(number, results);
    }
}

fn result(kind: SubqueryKind, rows: Vec<Row>, wanted: &[Value]) -> Result<Value> {
    let mut column = rows.iter().map(|row| row[0].clone());
    Ok(match kind {
        SubqueryKind::Exists => (!rows.is_empty()).into(),
        SubqueryKind::Scalar if rows.len() > 1 => {
            fail!(CARDINALITY, "more than one row returned by a subquery used as an expression")
        }
        SubqueryKind::Scalar => column.next().into(),
        SubqueryKind::Array => Vec::from_iter(column).into(),
        SubqueryKind::Set => Vec::from_iter(BTreeSet::from_iter(column)).into(),
        SubqueryKind::HasRow => {
            if wanted.iter().any(Value::has_records) {
                rows.iter().try_for_each(|row| Value::check_alike(row.iter().zip(wanted)))?;
            }
            has_row(&rows, wanted)
        }
    })
}

fn has_null(row: &[Value]) -> bool {
    row.iter().any(Value::is_null)
}

/// Returns whether some row equals the wanted one, or NULL if that is unknown.
fn has_row<'a>(rows: impl IntoIterator<Item = &'a Row>, wanted: &[Value]) -> Value {
    let mut result = Value::Bool(false);
    for row in rows {
        let mut tests = row.iter().zip(wanted).map(|(a, b)| Comparison::Equal.apply(a, b));
        if tests.clone().all(|it| it.is_true()) {
            return true.into();
        } else if tests.all(|it| it != Value::Bool(false)) {
            result = Value::Null;
            if has_null(wanted) {
                break;
            }
        }
    }
    result
}
