//! Orders joins greedily, and tests each condition as early as it can be.

use std::ops::Range;
use std::sync::Arc;

use spanner_syntax::ast::JoinKind;
use spanner_values::{Comparison, Error, Expr, Result, Volatility};

use super::access::{Path, ROWS};
use super::{Join, Method, Plan, Scan, SortKey, Source, Tree};

pub struct Planned {
    pub plan: Plan,
    /// Whether the rows have the order that was wanted.
    pub is_ordered: bool,
    columns: Vec<Range<usize>>,
}

/// Plans a tree whose rows must pass some terms.
pub fn plan(
    tree: Tree,
    mut terms: Vec<Expr>,
    used: &[bool],
    order: &[(Expr, SortKey)],
) -> Result<Planned> {
    match tree {
        Tree::Leaf { captures, .. } if !captures.is_empty() => {
            Err(Error::unsupported("a lateral reference in this join"))
        }
        Tree::Leaf { source, columns, .. } => leaf(source, columns, terms, used, order),
        Tree::Outer { is_full, pair, terms: condition } => {
            let [left, right] = *pair;
            let left_terms =
                if is_full { Vec::new() } else { take_within(&mut terms, &left.columns()) };
            let left = plan(left, left_terms, used, if is_full { &[] } else { order })?;
            let joined = join(
                if is_full { JoinKind::Full } else { JoinKind::Left },
                left,
                right,
                condition,
                used,
            )?;
            Ok(Planned { plan: joined.plan.filter(terms), ..joined })
        }
        Tree::Inner(..) => {
            let mut items = Vec::new();
            tree.flatten(&mut items, &mut terms);
            let mut joined = match next(&mut items, &terms, &[]) {
                Some(first) => {
                    let own = take_within(&mut terms, &first.columns());
                    plan(first, own, used, order)?
                }
                None => Planned {
                    plan: Plan::Values(vec![Vec::new()]),
                    is_ordered: false,
                    columns: Vec::new(),
                },
            };
            while let Some(item) = next(&mut items, &terms, &joined.columns) {
                let own =
                    take_within(&mut terms, &[item.columns(), joined.columns.clone()].concat());
                joined = join(JoinKind::Inner, joined, item, own, used)?;
            }
            Ok(Planned { plan: joined.plan.filter(terms), ..joined })
        }
    }
}

/// Removes the item that promises the fewest rows for each row so far.
fn next(items: &mut Vec<Tree>, terms: &[Expr], known: &[Range<usize>]) -> Option<Tree> {
    if items.len() < 2 {
        return items.pop();
    }
    let rows = |item: &Tree| {
        let (own, all) = (item.columns(), [&item.columns(), known].concat());
        let terms: Vec<&Expr> =
            terms.iter().filter(|it| is_within(it, &all) && !is_within(it, known)).collect();
        let is_linked = known.is_empty() || terms.iter().any(|it| !is_within(it, &own));
        let rows = match item.first_leaf() {
            Tree::Leaf { captures, .. } if !captures.iter().all(|it| is_within(&it.1, known)) => {
                f64::INFINITY
            }
            Tree::Leaf { source: Source::Table { indexes, .. }, columns, .. } => {
                Path::choose(indexes, columns.start, &terms, &|it| contains(known, it), &[]).rows
            }
            _ => ROWS / 10.0,
        };
        let passing =
            |it: &&Expr| if let Expr::Compare(Comparison::Equal, _) = it { 0.1 } else { 0.5 };
        rows * terms.iter().map(passing).product::<f64>().max(1e-3)
            * if is_linked { 1.0 } else { ROWS }
    };
    let best = items.iter().map(rows).enumerate().min_by(|a, b| a.1.total_cmp(&b.1))?.0;
    Some(items.remove(best))
}

fn leaf(
    source: Source,
    columns: Range<usize>,
    mut terms: Vec<Expr>,
    used: &[bool],
    order: &[(Expr, SortKey)],
) -> Result<Planned> {
    let (offset, own) = (columns.start, vec![columns.clone()]);
    let narrow: Arc<Plan> = match source {
        Source::Table { table, indexes, lock } => {
            let path = Path::choose(
                &indexes,
                offset,
                &terms.iter().collect::<Vec<_>>(),
                &|_| false,
                order,
            );
            let is_ordered = path.is_ordered;
            let plan = Plan::Scan(Scan { table, columns, used: used.to_vec(), lock, terms, path });
            return Ok(Planned { plan, is_ordered, columns: own });
        }
        Source::Query(mut query) => {
            terms.retain(|term| !query.absorb(term, offset));
            query.prune(&used[offset..]);
            query.into_plan()?.into()
        }
        Source::Plan(plan) => plan,
    };
    Ok(Planned {
        plan: Plan::Widen(narrow, offset, used.len()).filter(terms),
        is_ordered: false,
        columns: own,
    })
}

/// Joins a tree to the rows so far. Every method but a full join keeps their order.
fn join(
    kind: JoinKind,
    left: Planned,
    right: Tree,
    mut terms: Vec<Expr>,
    used: &[bool],
) -> Result<Planned> {
    let (columns, is_full) = (right.columns(), kind == JoinKind::Full);
    let own = if is_full { Vec::new() } else { take_within(&mut terms, &columns) };
    let lookup = match &right {
        Tree::Leaf { source: Source::Table { indexes, .. }, columns, .. } if !is_full => {
            let all: Vec<&Expr> = own.iter().chain(&terms).collect();
            Some(Path::choose(indexes, columns.start, &all, &|it| contains(&left.columns, it), &[]))
                .filter(Path::is_lookup)
        }
        _ => None,
    };
    let (method, plan) = match (right, lookup) {
        (Tree::Leaf { source: Source::Table { table, lock, .. }, columns, .. }, Some(path)) => (
            Method::Lookup,
            Plan::Scan(Scan { table, columns, used: used.to_vec(), lock, terms: own, path }),
        ),
        (Tree::Leaf { source, columns, captures }, _)
            if !captures.is_empty()
                && !is_full
                && captures.iter().all(|it| is_within(&it.1, &left.columns)) =>
        {
            (Method::Lateral(captures), leaf(source, columns, own, used, &[])?.plan)
        }
        (right, _) => {
            let mut keys = [Vec::new(), Vec::new()];
            terms.retain(|term| {
                let Expr::Compare(Comparison::Equal, pair) = term else { return true };
                let fits = |side: &usize| {
                    is_within(&pair[*side], &left.columns) && is_within(&pair[1 - side], &columns)
                };
                let Some(side) = (0..2).find(fits) else { return true };
                keys[0].push(pair[side].clone());
                keys[1].push(pair[1 - side].clone());
                false
            });
            (Method::Hash(keys), plan(right, own, used, &[])?.plan)
        }
    };
    let all = [left.columns, columns.clone()].concat();
    let join = Join {
        kind,
        pair: [left.plan.into(), plan.into()],
        method,
        columns,
        condition: Expr::all_of(terms),
    };
    Ok(Planned { plan: Plan::Join(join.into()), is_ordered: left.is_ordered, columns: all })
}

impl Tree {
    pub(super) fn columns(&self) -> Vec<Range<usize>> {
        match self {
            Tree::Leaf { columns, .. } => vec![columns.clone()],
            Tree::Inner(items, _) => items.iter().flat_map(Tree::columns).collect(),
            Tree::Outer { pair, .. } => pair.iter().flat_map(Tree::columns).collect(),
        }
    }

    fn first_leaf(&self) -> &Tree {
        if let Tree::Outer { pair, .. } = self { pair[0].first_leaf() } else { self }
    }

    fn flatten(self, items: &mut Vec<Tree>, terms: &mut Vec<Expr>) {
        let Tree::Inner(inner, own) = self else { return items.push(self) };
        inner.into_iter().for_each(|item| item.flatten(items, terms));
        terms.extend(own);
    }
}

fn contains(columns: &[Range<usize>], column: usize) -> bool {
    columns.iter().any(|range| range.contains(&column))
}

/// Returns whether an expression can be computed from these columns alone. A volatile one must
/// wait for the whole row.
fn is_within(expr: &Expr, columns: &[Range<usize>]) -> bool {
    let is_outside = &mut |part: &Expr| match part {
        Expr::Column(column) => !contains(columns, *column),
        Expr::Call(function, _) => function.volatility == Volatility::Volatile,
        _ => false,
    };
    !expr.contains(is_outside)
}

fn take_within(terms: &mut Vec<Expr>, columns: &[Range<usize>]) -> Vec<Expr> {
    terms.extract_if(.., |term| is_within(term, columns)).collect()
}
