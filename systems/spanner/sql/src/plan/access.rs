//! Chooses the index through which a table is read.

use std::ops::Range;
use std::sync::Arc;

use spanner_values::{Comparison, Expr, Volatility};

use super::{RowLock, SortKey};
use crate::bind::IndexRule;
use crate::catalog::Table;

/// The assumed number of rows of every table.
pub const ROWS: f64 = 1e4;

/// A read of a table. Its bounds only narrow the read: every term is tested again.
pub struct Scan {
    pub table: Arc<Table>,
    /// Its place in the wide row. The last column is the key of the row.
    pub columns: Range<usize>,
    pub used: Vec<bool>,
    pub lock: Option<RowLock>,
    pub terms: Vec<Expr>,
    pub path: Path,
}

#[derive(Default)]
pub struct Path {
    pub index: Option<IndexRule>,
    /// The values of the first keys. With the flag, it is an array of values.
    pub equal: Vec<(Expr, bool)>,
    /// The bounds of the next key.
    pub bounds: Vec<(Bound, Expr)>,
    pub is_reversed: bool,
    pub is_ordered: bool,
    pub rows: f64,
}

#[derive(Clone, Copy, PartialEq)]
pub enum Bound {
    Compare(Comparison),
    /// The value is a pattern of LIKE.
    Pattern,
}

impl Path {
    /// Chooses a path by conditions whose other side reads only columns that are known.
    pub fn choose(
        indexes: &[IndexRule],
        offset: usize,
        terms: &[&Expr],
        is_known: &dyn Fn(usize) -> bool,
        order: &[(Expr, SortKey)],
    ) -> Path {
        let shift = |expr: &Expr| {
            let mut shifted = expr.clone();
            shifted.substitute(&|column| Expr::Column(column + offset));
            shifted
        };
        let mut best = Path { rows: ROWS, ..Path::default() };
        for index in indexes {
            let mut needed = index.predicate.iter().flat_map(|it| shift(it).into_terms());
            if needed.all(|term| terms.contains(&&term)) {
                let keys: Vec<Expr> = index.keys.iter().map(shift).collect();
                let path = Path::through(index, &keys, terms, is_known, order);
                best = if path.cost() < best.cost() { path } else { best };
            }
        }
        best
    }

    /// Returns whether each read is of one key.
    pub fn is_point(&self) -> bool {
        self.index.as_ref().is_some_and(|it| it.is_unique && it.keys.len() == self.equal.len())
    }

    pub fn is_secondary(&self) -> bool {
        self.index.as_ref().is_some_and(|it| it.number != 0)
    }

    /// Returns whether its first keys depend on the rows of another table.
    pub fn is_lookup(&self) -> bool {
        self.equal.iter().any(|it| !it.0.columns().is_empty())
    }

    fn cost(&self) -> f64 {
        self.rows
            * if self.is_secondary() { 1.5 } else { 1.0 }
            * if self.is_ordered { 0.5 } else { 1.0 }
    }

    fn through(
        index: &IndexRule,
        keys: &[Expr],
        terms: &[&Expr],
        is_known: &dyn Fn(usize) -> bool,
        order: &[(Expr, SortKey)],
    ) -> Path {
        let is_value = |it: &Expr| {
            it.volatility() != Volatility::Volatile && it.columns().into_iter().all(is_known)
        };
        let mut path = Path { index: Some(index.clone()), rows: ROWS, ..Path::default() };
        for key in keys {
            let mut found: Vec<_> =
                terms.iter().filter_map(|it| bound(it, key)).filter(|it| is_value(it.1)).collect();
            // The values of two arrays would multiply.
            found.retain(|it| !it.2 || path.equal.iter().all(|earlier| !earlier.1));
            let equal = found
                .iter()
                .filter(|it| it.0 == Bound::Compare(Comparison::Equal))
                .min_by_key(|it| it.2);
            let Some((_, value, is_array)) = equal else {
                path.bounds = found.into_iter().map(|it| (it.0, it.1.clone())).collect();
                path.rows /= 4f64.powi(path.bounds.len().min(2) as i32);
                break;
            };
            path.equal.push(((*value).clone(), *is_array));
            path.rows = path.rows.sqrt();
        }
        if path.is_point() {
            path.rows = if path.equal.iter().any(|it| it.1) { 3.0 } else { 0.4 };
        }
        let is_fixed =
            |expr: &Expr| keys.iter().zip(&path.equal).any(|(key, it)| key == expr && !it.1);
        let mut varying = keys.iter().filter(|key| !is_fixed(key));
        let mut wanted = order.iter().filter(|it| !is_fixed(&it.0)).peekable();
        let is_reversed = wanted.peek().is_some_and(|it| it.1.is_descending);
        let follows = |(expr, key): &(Expr, SortKey)| {
            varying.next() == Some(expr)
                && key.is_descending == is_reversed
                && key.has_nulls_first == is_reversed
        };
        let is_ordered = !order.is_empty() && wanted.all(follows);
        Path { is_ordered, is_reversed: is_ordered && is_reversed, ..path }
    }
}

/// Returns how a term bounds a key, by which value, and whether that is an array.
fn bound<'a>(term: &'a Expr, key: &Expr) -> Option<(Bound, &'a Expr, bool)> {
    let is_key = |it: &Expr| {
        it == key || matches!(it, Expr::Cast(a, b, inner) if a.is_stored_as(*b) && **inner == *key)
    };
    match (term, term.arguments()) {
        (Expr::Compare(Comparison::NotEqual, _), _) => None,
        (Expr::Compare(how, _), [left, right]) if is_key(left) => {
            Some((Bound::Compare(*how), right, false))
        }
        (Expr::Compare(how, _), [left, right]) if is_key(right) => {
            Some((Bound::Compare(how.mirror()), left, false))
        }
        (Expr::Any(how @ Comparison::Equal, ..), [left, right]) if is_key(left) => {
            Some((Bound::Compare(*how), right, true))
        }
        (Expr::Call(like, _), [left, right])
            if like.name == "~~"
                && like.arguments[0] == spanner_values::Type::Text
                && is_key(left) =>
        {
            Some((Bound::Pattern, right, false))
        }
        _ => None,
    }
}
