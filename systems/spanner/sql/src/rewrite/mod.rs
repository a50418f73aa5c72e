//! A *rewrite rule* changes a logical plan, keeps its rows, and needs no statistics.
//!
//! The rules reach each query after the one that encloses it, in this order:
//!
//! | rule | file |
//! |---|---|
//! | a query of WITH with one reader becomes a subquery | `inlining.rs` |
//! | plain views and subqueries become part of their query | `merging.rs` |
//! | the locks are noted, with the conditions as written | `locks.rs` |
//! | nested joins become one list, and left joins inner ones | `joins.rs` |
//! | predicates move to their items, and into views and set operations | `pushdown.rs` |
//! | columns that nothing reads are dropped | `pruning.rs` |

mod inlining;
mod joins;
mod locks;
mod merging;
mod pruning;
mod pushdown;

use spanner_values::{Comparison, Expr};

use crate::logical::predicates::{may_fail, simplify};
use crate::logical::{
    Change, FromClause, IndexRule, JoinTree, LogicalPlan, Query, Source, Subquery, SubqueryKind,
    Work, is_address, row_address,
};

pub fn statement(plan: &mut LogicalPlan) {
    inlining::inline_common_queries(plan);
    for subquery in &mut plan.subqueries {
        merging::merge_items(&mut subquery.select, &mut subquery.compared);
        if subquery.kind == SubqueryKind::Exists {
            pruning::prune_for_exists(&mut subquery.select);
        }
        subquery.search = search(subquery);
        from_clause(&mut subquery.select.from);
    }
    plan.common.iter_mut().for_each(|common| query(&mut common.query));
    work(&mut plan.work);
}

/// Turns `x IN (SELECT y ..)` into `SELECT .. WHERE y = x`, which the planner may prefer.
fn search(subquery: &Subquery) -> Option<FromClause> {
    let Subquery { select, compared, compared_slots, .. } = subquery;
    let is_whole_row = |keys: &Vec<usize>| keys.iter().copied().eq(0..select.shown);
    // As a predicate, an output would also be computed for rows that the others reject.
    if compared.is_empty()
        || compared.iter().any(may_fail)
        || !select.is_plain()
        || !select.distinct.as_ref().is_none_or(is_whole_row)
    {
        return None;
    }
    let equality = |(output, slot): (&Expr, &usize)| {
        Expr::Compare(Comparison::Equal, [output.clone(), Expr::Outer(*slot)].into())
    };
    let mut from = select.from.clone();
    from.tree.predicates.extend(compared.iter().zip(compared_slots).map(equality));
    join_tree(&mut from.tree, Vec::new(), &from.used);
    Some(from)
}

fn work(work: &mut Work<Query>) {
    match work {
        Work::Query(rows) | Work::CopyOut(rows, _) => query(rows),
        Work::Change(own) => change(own),
        Work::Direct => {}
    }
}

fn change(own: &mut Change<Query>) {
    query(&mut own.source);
    own.with.iter_mut().for_each(|it| change(&mut it.change));
}

fn query(own: &mut Query) {
    match own {
        Query::Select(select) => {
            merging::merge_items(select, &mut []);
            pushdown::push_limit(select);
            from_clause(&mut select.from);
        }
        Query::WideRows(from) => from_clause(from),
        Query::Project(input, _) | Query::Discard(input) => query(input),
        Query::Set { pair, .. } | Query::Recursive { pair, .. } => pair.iter_mut().for_each(query),
        Query::WithChanges(input, with) => {
            query(input);
            with.iter_mut().for_each(|it| change(&mut it.change));
        }
        Query::Explain(subject, _) => work(subject),
        Query::Values(_) | Query::Functions { .. } | Query::System(_) => {}
        Query::Working(_) | Query::Common(_) | Query::Slot(_) => {}
    }
}

pub fn from_clause(from: &mut FromClause) {
    locks::note_locks(from);
    join_tree(&mut from.tree, Vec::new(), &from.used);
}

fn join_tree(tree: &mut JoinTree, pushed: Vec<Expr>, used: &[bool]) {
    joins::flatten(tree, pushed);
    pushdown::push_predicates(tree);
    for item in &mut tree.items {
        match &mut item.source {
            Source::Table(source) => {
                let key = item.columns.end - 1;
                let seeks_address = |predicate: &Expr| match predicate {
                    Expr::Compare(Comparison::Equal, pair) | Expr::Any(_, _, pair) => pair
                        .iter()
                        .any(|it| is_address(it) && *it == row_address(&source.table, key)),
                    _ => false,
                };
                let all = item.on.iter().flatten().chain(&item.predicates);
                if used[key]
                    && source.family.is_none()
                    && all.chain(&tree.predicates).any(seeks_address)
                {
                    source.indexes.push(IndexRule::of_addresses(&source.table));
                }
            }
            Source::Query(inner) => {
                if let Query::Select(select) = inner {
                    pruning::prune_outputs(select, &used[item.columns.clone()]);
                }
                query(inner);
            }
            Source::Join(inner) => join_tree(inner, std::mem::take(&mut item.predicates), used),
            Source::FullJoin { pair, on } => {
                *on = simplify(std::mem::take(on));
                pair.iter_mut().for_each(|side| join_tree(side, Vec::new(), used));
            }
        }
    }
}
