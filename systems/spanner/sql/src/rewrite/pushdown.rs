//! Moves each predicate as close to its tables as it can go.

use spanner_syntax::ast::SetOperator;
use spanner_values::Expr;

use super::merging::has_guard;
use crate::logical::predicates::{
    has_row_subquery, implied_predicate, is_within, may_fail, reads_outer,
};
use crate::logical::{JoinTree, Query, Source};

/// Gives each item of a flat tree the predicates that read only its columns. A query takes those
/// that read only bare columns into its own WHERE.
pub fn push_predicates(tree: &mut JoinTree) {
    let is_alone = tree.items.len() == 1;
    let pool = &mut tree.predicates;
    for item in &mut tree.items {
        let columns = std::slice::from_ref(&item.columns);
        if let Some(on) = &mut item.on {
            item.predicates.extend(on.extract_if(.., |it| is_within(it, columns)));
        } else {
            if !is_alone {
                let implied = pool.iter().filter_map(|it| implied_predicate(it, &item.columns));
                pool.extend(Vec::from_iter(implied));
            }
            // A subquery for each row waits for the join, which may leave few rows.
            item.predicates.extend(pool.extract_if(.., |it| {
                let is_own = is_alone || !it.columns().is_empty();
                is_own && is_within(it, columns) && !has_row_subquery(it)
            }));
        }
        if let Source::Query(Query::Select(select)) = &mut item.source
            && select.is_plain()
            && select.distinct.is_none()
        {
            // A join tests a predicate without a column after those that it may guard.
            let is_guarded = has_guard(&select.from.tree);
            let output = |column: usize| &select.outputs[column - item.columns.start];
            let is_bare = |column: usize| matches!(output(column), Expr::Column(_));
            let is_movable = |it: &mut Expr| {
                it.columns().into_iter().all(is_bare) && !(is_guarded && may_fail(it))
            };
            for mut predicate in item.predicates.extract_if(.., is_movable) {
                predicate.substitute(&|column| output(column).clone());
                select.from.tree.predicates.push(predicate);
            }
        } else if let Source::Query(union @ Query::Set { .. }) = &mut item.source {
            // With an outer value, one hash table could no longer serve all rows of its query.
            for predicate in item.predicates.iter().filter(|it| !may_fail(it) && !reads_outer(it)) {
                let mut copy = predicate.clone();
                copy.substitute(&|column| Expr::Column(column - item.columns.start));
                copy_into_arms(union, &copy);
            }
        }
    }
}

/// Adds a predicate on the result of a UNION ALL to those arms that can test it in their WHERE.
fn copy_into_arms(query: &mut Query, predicate: &Expr) {
    let through = |outputs: &[Expr]| {
        let mut copy = predicate.clone();
        copy.substitute(&|column| outputs[column].clone());
        let is_bare = |column: usize| matches!(outputs[column], Expr::Column(_));
        predicate.columns().into_iter().all(is_bare).then_some(copy)
    };
    match query {
        Query::Set { operator: SetOperator::Union, is_all: true, pair } => {
            pair.iter_mut().for_each(|arm| copy_into_arms(arm, predicate));
        }
        Query::Project(input, exprs) => {
            through(exprs).into_iter().for_each(|copy| copy_into_arms(input, &copy));
        }
        Query::Select(select) if select.is_plain() && select.distinct.is_none() => {
            select.from.tree.predicates.extend(through(&select.outputs));
        }
        _ => {}
    }
}
