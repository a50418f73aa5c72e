//! The rows of a subquery of IN, ANY or ALL that runs once for its statement.

use std::collections::{BTreeSet, HashSet};
use std::sync::{Arc, OnceLock};

use spanner_values::{Comparison, Result, Row, Value};

use super::record_keys::RecordKeys;
use super::spill::{SortedTable, Sorter};
use super::{Context, Operator, SessionState};
use crate::store::PAGE_ROWS;

pub struct ValueSet {
    complete: Complete,
    /// The rows with a NULL, each once and in order.
    with_null: Vec<Row>,
    /// The array of all values of a file, once they have been the keys of an index.
    whole: OnceLock<Value>,
}

/// The rows without a NULL.
enum Complete {
    Memory(HashSet<Row>, RecordKeys),
    /// The rows, and the least and the greatest of their first values.
    File(Arc<SortedTable>, [Value; 2]),
}

/// The rows of a subquery, before they are a set.
pub struct Collected {
    complete: Sorter,
    with_null: Vec<Row>,
    width: usize,
}

impl Collected {
    pub async fn run(mut source: Operator, context: &mut Context) -> Result<Collected> {
        let mut rows = source.next(context, PAGE_ROWS).await?;
        let width = rows.first().map_or(0, Vec::len);
        let mut complete = Sorter::by_columns(0..width);
        let mut with_null = BTreeSet::new();
        while !rows.is_empty() {
            for row in rows.extract_if(.., |row| has_null(row)) {
                if !with_null.contains(&row) {
                    context.frame.budget.take_row(&row)?;
                    with_null.insert(row);
                }
            }
            complete.extend(rows, context).await?;
            rows = source.next(context, PAGE_ROWS).await?;
        }
        Ok(Collected { complete, with_null: with_null.into_iter().collect(), width })
    }

    pub fn has_spilled(&self) -> bool {
        self.complete.has_spilled()
    }

    /// Returns the rows of one that has not spilled.
    pub fn into_rows(mut self) -> Vec<Row> {
        let mut rows = self.complete.into_unsorted();
        rows.append(&mut self.with_null);
        rows
    }

    pub async fn into_set(self, context: &mut Context) -> Result<ValueSet> {
        let Collected { complete, with_null, width } = self;
        if !complete.has_spilled() {
            let rows = complete.into_unsorted();
            let mut record_keys = RecordKeys::default();
            rows.iter().chain(&with_null).for_each(|row| record_keys.insert(row));
            let complete = Complete::Memory(rows.into_iter().collect(), record_keys);
            return Ok(ValueSet { complete, with_null, whole: OnceLock::new() });
        }
        let table = SortedTable::write(complete.finish(context).await?, width, context).await?;
        let least = table.block(0, context).await?[0][0].clone();
        let last = table.block(table.block_count() - 1, context).await?;
        let ends = [least, last[last.len() - 1][0].clone()];
        let complete = Complete::File(table.into(), ends);
        Ok(ValueSet { complete, with_null, whole: OnceLock::new() })
    }
}

impl ValueSet {
    /// Returns whether some row equals the wanted one, or NULL if that is unknown.
    pub async fn has_row(&self, wanted: &[Value], context: &mut Context) -> Result<Value> {
        if let Complete::Memory(_, record_keys) = &self.complete {
            record_keys.check(wanted)?;
        }
        let may_equal = match &self.complete {
            Complete::Memory(rows, _) if has_null(wanted) => {
                context.count_comparisons(rows.len()).await?;
                has_row(rows, wanted).is_null()
            }
            Complete::Memory(rows, _) if rows.contains(wanted) => return Ok(true.into()),
            Complete::File(table, _) if has_null(wanted) => {
                Box::pin(may_have_row(table, wanted, context)).await?
            }
            Complete::File(table, _) if Box::pin(contains(table, wanted, context)).await? => {
                return Ok(true.into());
            }
            _ => false,
        };
        context.count_comparisons(self.with_null.len()).await?;
        Ok(if may_equal { Value::Null } else { has_row(&self.with_null, wanted) })
    }

    /// Returns a sorted array from a file of single values. Any comparison of `wanted` with ANY of
    /// its elements has the same result as with the whole set. Without `wanted`, it has all values.
    pub async fn array_for(&self, wanted: Option<&Value>, context: &mut Context) -> Result<Value> {
        let Complete::File(table, [least, greatest]) = &self.complete else {
            unreachable!("A set of single values in memory is an array already.")
        };
        if let Some(whole) = self.whole.get() {
            return Ok(whole.clone());
        }
        let mut values = vec![least.clone()];
        match wanted {
            Some(value) if contains(table, std::slice::from_ref(value), context).await? => {
                values.push(value.clone());
            }
            Some(_) => {}
            None => {
                for block in 0..table.block_count() {
                    for row in table.block(block, context).await?.iter() {
                        if values.last() != Some(&row[0]) {
                            context.frame.budget.take(row[0].size())?;
                            values.push(row[0].clone());
                        }
                    }
                }
            }
        }
        values.push(greatest.clone());
        values.dedup();
        values.extend(self.with_null.iter().map(|_| Value::Null));
        let array = Value::from(values);
        Ok(if wanted.is_some() { array } else { self.whole.get_or_init(|| array).clone() })
    }
}

impl SessionState {
    async fn count_comparisons(&mut self, count: usize) -> Result<()> {
        /// A comparison is far cheaper than the step of an operator.
        const COMPARISONS_PER_STEP: usize = 16;
        self.tick(count / COMPARISONS_PER_STEP).await
    }
}

/// Returns whether some row equals the wanted one, or NULL if that is unknown.
pub fn has_row<'a>(rows: impl IntoIterator<Item = &'a Row>, wanted: &[Value]) -> Value {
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

fn has_null(row: &[Value]) -> bool {
    row.iter().any(Value::is_null)
}

async fn contains(table: &Arc<SortedTable>, key: &[Value], context: &mut Context) -> Result<bool> {
    Ok(table.find(key, context).await?.next(context).await?.is_some())
}

/// Returns whether some row agrees with the values of a row that are not NULL.
async fn may_have_row(
    table: &SortedTable,
    wanted: &[Value],
    context: &mut Context,
) -> Result<bool> {
    for block in 0..table.block_count() {
        let rows = table.block(block, context).await?;
        if has_row(rows.iter(), wanted).is_null() {
            return Ok(true);
        }
        context.count_comparisons(rows.len()).await?;
    }
    Ok(false)
}
