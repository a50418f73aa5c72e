//! Questions about predicates, and the predicates that follow from others.

use std::collections::BTreeSet;
use std::ops::Range;

use spanner_values::{Comparison, Expr, Type, Volatility};

/// The most predicates of an arm that are sought in the other arms of an OR.
const MAX_COMMON_PREDICATES: usize = 64;

/// The most arms of an OR from which the predicates of single tables are derived.
const MAX_IMPLYING_ARMS: usize = 16;

/// The most equalities of columns from which further ones are derived. They imply at most 120.
const MAX_IMPLYING_EQUALITIES: usize = 16;

/// Returns the predicates of a conjunction. They include those that all arms of an OR have.
pub fn simplify(predicates: Vec<Expr>) -> Vec<Expr> {
    predicates.into_iter().flat_map(Expr::into_terms).flat_map(factor).collect()
}

/// Returns a predicate on some columns that an OR over several tables implies. For `(a.x = 1 AND
/// b.y = 2) OR (a.x = 3 AND b.y = 4)` and the columns of `a`, that is `a.x = 1 OR a.x = 3`.
pub fn implied_predicate(predicate: &Expr, columns: &Range<usize>) -> Option<Expr> {
    let columns = std::slice::from_ref(columns);
    let all = arms(predicate);
    if !(2..=MAX_IMPLYING_ARMS).contains(&all.len()) || is_within(predicate, columns) {
        return None;
    }
    // The new predicate is also tested for rows that the other tables would reject.
    let is_own = |it: &&Expr| is_within(it, columns) && !it.columns().is_empty() && !may_fail(it);
    let own_part = |arm| Expr::all_of(conjuncts(arm).into_iter().filter(is_own).cloned().collect());
    all.into_iter().map(own_part).collect::<Option<_>>().map(Expr::Or)
}

/// Returns the columns that a predicate equates, if it does only that.
pub fn equal_columns(predicate: &Expr) -> Option<[usize; 2]> {
    match (predicate, predicate.arguments()) {
        (Expr::Compare(Comparison::Equal, _), [Expr::Column(a), Expr::Column(b)]) => Some([*a, *b]),
        _ => None,
    }
}

/// Returns the equalities that follow from those of columns: `a = c` from `a = b AND b = c`.
/// Returns `None` if there are too many.
pub fn implied_equalities(predicates: &[Expr]) -> Option<Vec<Expr>> {
    let pairs = Vec::from_iter(predicates.iter().filter_map(equal_columns));
    if pairs.len() > MAX_IMPLYING_EQUALITIES {
        return None;
    }
    let mut classes: Vec<BTreeSet<usize>> = Vec::new();
    for pair in &pairs {
        let touched = classes.extract_if(.., |class| pair.iter().any(|it| class.contains(it)));
        let joined = touched.flatten().chain(*pair).collect();
        classes.push(joined);
    }
    let mut implied = Vec::new();
    for class in classes {
        for (&a, &b) in class.iter().flat_map(|a| class.range(a + 1..).map(move |b| (a, b))) {
            if !pairs.contains(&[a, b]) && !pairs.contains(&[b, a]) {
                let operands = [Expr::Column(a), Expr::Column(b)];
                implied.push(Expr::Compare(Comparison::Equal, operands.into()));
            }
        }
    }
    Some(implied)
}

/// Returns the predicates of nested ANDs, or else the expression itself.
pub fn conjuncts(expr: &Expr) -> Vec<&Expr> {
    if let Expr::And(all) = expr { all.iter().flat_map(conjuncts).collect() } else { vec![expr] }
}

/// Returns whether some row could make an expression fail. An operation on no column fails for all
/// rows or for none.
pub fn may_fail(expr: &Expr) -> bool {
    let is_safe = match expr {
        Expr::Subquery(..) | Expr::Record(..) | Expr::Routine(..) => false,
        Expr::Column(_) | Expr::Compare(..) | Expr::Any(..) | Expr::Distinct(_) => true,
        Expr::And(_) | Expr::Or(_) | Expr::Not(_) | Expr::IsNull(_) | Expr::Coalesce(_) => true,
        Expr::Cast(from, to, _) if from.is_stored_as(*to) => true,
        Expr::Cast(from, to, _) if from.is_string() && to.is_string() => true,
        _ => expr.columns().is_empty(),
    };
    !is_safe || expr.arguments().iter().any(may_fail)
}

pub fn has_subquery(expr: &Expr) -> bool {
    expr.contains(&mut |part| matches!(part, Expr::Subquery(..)))
}

/// Returns whether a predicate has a subquery that depends on the row.
pub fn has_row_subquery(predicate: &Expr) -> bool {
    predicate.contains(&mut |part| matches!(part, Expr::Subquery(..)) && !part.columns().is_empty())
}

/// Returns the arms of nested ORs, or else the expression itself.
pub fn arms(expr: &Expr) -> Vec<&Expr> {
    if let Expr::Or(all) = expr { all.iter().flat_map(arms).collect() } else { vec![expr] }
}

pub fn is_volatile(expr: &Expr) -> bool {
    expr.volatility() == Volatility::Volatile
}

/// Returns whether an expression reads a value of an enclosing query.
pub fn reads_outer(expr: &Expr) -> bool {
    expr.contains(&mut |part| matches!(part, Expr::Outer(_)))
}

pub fn contains(columns: &[Range<usize>], column: usize) -> bool {
    columns.iter().any(|range| range.contains(&column))
}

/// Returns whether an expression can be computed from these columns alone. A volatile one must
/// wait for the whole row.
pub fn is_within(expr: &Expr, columns: &[Range<usize>]) -> bool {
    let is_outside = &mut |part: &Expr| match part {
        Expr::Column(column) => !contains(columns, *column),
        Expr::Call(..) | Expr::Routine(..) => part.is_volatile_call(),
        _ => false,
    };
    !expr.contains(is_outside)
}

/// Returns the column that an expression is, perhaps after casts.
pub fn bare_column(expr: &Expr) -> Option<usize> {
    match expr {
        Expr::Column(column) => Some(*column),
        Expr::Cast(_, _, inner) => bare_column(inner),
        _ => None,
    }
}

/// Returns the column that an expression is, perhaps after a cast that keeps its values.
pub fn stored_column(expr: &Expr) -> Option<usize> {
    match expr {
        Expr::Column(column) => Some(*column),
        Expr::Cast(from, to, inner) if from.is_stored_as(*to) => stored_column(inner),
        _ => None,
    }
}

/// Returns the operands of `operand = value` or `operand = ANY (value)`, if the value reads no
/// column.
pub fn sought_value(predicate: &Expr) -> Option<(&Expr, &Expr)> {
    let is_value = |expr: &Expr| is_within(expr, &[]);
    match predicate {
        Expr::Compare(Comparison::Equal, pair) if is_value(&pair[0]) => Some((&pair[1], &pair[0])),
        Expr::Compare(Comparison::Equal, pair) | Expr::Any(Comparison::Equal, _, pair) => {
            is_value(&pair[1]).then(|| (&pair[0], &pair[1]))
        }
        _ => None,
    }
}

/// Rewrites `(a AND b) OR (a AND c)` as `a` and `b OR c`.
fn factor(predicate: Expr) -> Vec<Expr> {
    let all = Vec::from_iter(arms(&predicate).into_iter().map(conjuncts));
    let [first, others @ ..] = &all[..] else { return vec![predicate] };
    if others.is_empty() {
        return vec![predicate];
    }
    let mut common = Vec::from_iter(first.iter().copied().take(MAX_COMMON_PREDICATES));
    common.retain(|it| !is_volatile(it) && others.iter().all(|arm| arm.contains(it)));
    if common.is_empty() {
        return vec![predicate];
    }
    let rest_of = |arm: &Vec<&Expr>| {
        Expr::all_of(arm.iter().filter(|it| !common.contains(it)).copied().cloned().collect())
    };
    // An arm with nothing else makes the rest true.
    let rest: Option<Vec<Expr>> = all.iter().map(rest_of).collect();
    common.into_iter().cloned().chain(rest.map(Expr::Or)).collect()
}

/// Returns the predicate that follows those of a table's policies. It is always true.
pub fn barrier() -> Expr {
    Expr::Constant(true.into(), Type::Void)
}

/// Returns the number of first predicates of a scan that hide rows from all other expressions.
pub fn policy_count(predicates: &[Expr]) -> usize {
    predicates.iter().position(|it| *it == barrier()).map_or(0, |it| it + 1)
}
