//! Reviews the last rows that the survivor of a lost majority has received.
//!
//! A row depends on two commits that its transaction has not read: the creation of its table, and
//! the step of a sequence. The survivor may lack either, if it is in another range.
//!
//! A row can hold a value of any sequence in any form, such as a hash. So every sequence skips more
//! steps than can be lost. One with too few values left for that refuses `nextval` until an
//! operator sets it, unless its state is current or it belongs to a serial column.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use spanner_keys::Span;
use spanner_values::stored::{Pointer, decode_row, split_row};
use spanner_values::{Type, Value};

use crate::catalog::{
    self, Catalog, FIRST_OID, HEADER_KEY, Sequence, index_prefix, transaction_counter_key,
};
use crate::run::suspended_state;
use crate::store::prefix_span;

/// More steps than a sequence takes in the few seconds that a survivor may lack.
const MAX_LOST_STEPS: i128 = 1 << 24;

/// The small sequence of a serial column skips one in so many of its remaining values, for clients
/// that have taken a value and not yet inserted its row.
const SKIPPED_SHARE: i128 = 100;

/// The changes that let the recent rows of a survivor stay.
#[derive(Debug, Default)]
pub struct Review {
    /// The keys to set.
    pub rows: Vec<(Bytes, Bytes)>,
    /// The names of the sequences that then wait for `setval`.
    pub suspended: Vec<String>,
}

/// The integers in recent rows, by the OID of the table and the place of the column.
type Integers = BTreeMap<(u32, usize), BTreeSet<i64>>;

/// Returns the keys to set so that no sequence repeats a value of the `recent` rows, or `None` if
/// the catalog is older than those rows. `read` returns the survivor's rows within a span.
pub fn review_recent_rows<'a>(
    recent: impl Iterator<Item = (&'a Bytes, &'a Bytes)>,
    read: impl Fn(&Span) -> Vec<(Bytes, Bytes)>,
) -> Option<Vec<(Bytes, Bytes)>> {
    review_streamed_rows(recent.map(|(key, value)| (key.clone(), value.clone())), read)
}

/// Does the same as [`review_recent_rows`] for rows that need not be in memory together.
pub fn review_streamed_rows(
    recent: impl Iterator<Item = (Bytes, Bytes)>,
    read: impl Fn(&Span) -> Vec<(Bytes, Bytes)>,
) -> Option<Vec<(Bytes, Bytes)>> {
    review_survivor(recent, read, |_| true).map(|review| review.rows)
}

/// Reviews the `recent` rows as [`review_streamed_rows`] does. `may_lag` returns whether a key may
/// lack a write from before those rows.
pub fn review_survivor(
    recent: impl Iterator<Item = (Bytes, Bytes)>,
    read: impl Fn(&Span) -> Vec<(Bytes, Bytes)>,
    may_lag: impl Fn(&[u8]) -> bool,
) -> Option<Review> {
    let catalog = Catalog::decode(&read(&prefix_span(HEADER_KEY))).ok()?;
    let mut integers = Integers::new();
    let mut has_rows = false;
    for (key, value) in recent {
        let oid = u32::from_be_bytes(*key.first_chunk()?);
        // The last OID has the keys of a restore.
        if (FIRST_OID + catalog.header.assigned_oids + 1..u32::MAX).contains(&oid) {
            return None;
        }
        if let Ok(table) = catalog.table(oid)
            && key.starts_with(&index_prefix(oid, 0))
        {
            has_rows = true;
            let mut row = vec![Value::Null; table.columns.len()];
            let values = split_row(&value).ok()?;
            decode_row(&value, |column| Pointer::of(values[column]).is_none(), &mut row).ok()?;
            for (column, value) in row.iter().enumerate() {
                if let Value::Int(integer) = value {
                    integers.entry((oid, column)).or_default().insert(*integer);
                }
            }
        }
    }
    let mut review = Review::default();
    // The state of a temporary sequence is in its session, and ends with that.
    let permanent = catalog.sequences().filter(|it| !catalog.is_temporary(&it.properties));
    for sequence in permanent.filter(|it| has_rows && !it.cycles) {
        let (key, state) = read(&prefix_span(&index_prefix(sequence.oid, 0))).pop()?;
        let (last, is_called) = catalog::decode(&state).ok()?;
        if let Some(value) = furthest_value(sequence, last, &integers, &catalog) {
            review.rows.push((key, catalog::encode(&(value, true))));
        } else if may_lag(&key) {
            review.rows.push((key, suspended_state(last, is_called)));
            review.suspended.extend(catalog.qualified_name(sequence.oid));
        }
    }
    // Any column may hold a result of `txid_current`, so its counter skips all that may be lost.
    if let Some((key, state)) = read(&prefix_span(&transaction_counter_key())).pop() {
        let last: i64 = catalog::decode(&state).ok()?;
        review.rows.push((key, catalog::encode(&(last + MAX_LOST_STEPS as i64))));
    }
    Some(review)
}

/// Returns the furthest integer from `last` on that a sequence may have given to a row, or `None`
/// if no bound leaves it enough values.
fn furthest_value(
    sequence: &Sequence,
    last: i64,
    integers: &Integers,
    catalog: &Catalog,
) -> Option<i64> {
    let step = i128::from(sequence.increment);
    let limit = if step > 0 { sequence.max } else { sequence.min };
    let distance = |value: i64| (i128::from(value) - i128::from(last)) * step.signum();
    let remaining = distance(limit) / step.abs();
    let mut steps = MAX_LOST_STEPS;
    if remaining < 2 * MAX_LOST_STEPS {
        let values = integers.get(&serial_column(sequence, catalog)?).into_iter().flatten();
        // This rounds up, because clients such as Hibernate use the integers between two values.
        let shown = values.map(|value| (distance(*value) + step.abs() - 1) / step.abs());
        steps = shown.filter(|it| *it <= remaining).fold(remaining / SKIPPED_SHARE, i128::max);
    }
    i64::try_from(i128::from(last) + steps * step).ok()
}

/// Returns the column that owns a sequence, if it holds its values unchanged.
fn serial_column(sequence: &Sequence, catalog: &Catalog) -> Option<(u32, usize)> {
    let (oid, place) = sequence.owner?;
    let table = catalog.table(oid).ok()?;
    let column = &table.columns[place];
    let is_call = |text: &String| text.starts_with("nextval(") && text.ends_with("::regclass)");
    let is_fed = column.identity.is_some() || column.default.iter().any(is_call);
    let is_integer = matches!(column.ty(), Type::Int2 | Type::Int4 | Type::Int8);
    // The rows of a partitioned table are in other tables.
    (is_fed && is_integer && table.partitioning.is_none()).then_some((oid, place))
}
