//! Moves each predicate as close to its tables as it can go.

use spanner_values::Expr;

use crate::logical::predicates::{has_row_subquery, implied_term, is_within};
use crate::logical::{JoinTree, Query, Select, Source};

/// Gives each item of a flat tree the predicates that read only its columns. A nested join or a
/// query takes those that it can test itself.
pub fn push_predicates(tree: &mut JoinTree) {
    let is_alone = tree.items.len() == 1;
    let pool = &mut tree.predicates;
    for item in &mut tree.items {
        let columns = std::slice::from_ref(&item.columns);
        if let Some(on) = &mut item.on {
            item.predicates.extend(on.extract_if(.., |it| is_within(it, columns)));
        } else {
            if !is_alone {
                let implied = pool.iter().filter_map(|it| implied_term(it, &item.columns));
                pool.extend(Vec::from_iter(implied));
            }
            // A subquery for each row waits for the join, which may leave few rows.
            item.predicates.extend(pool.extract_if(.., |it| {
                let is_own = is_alone || !it.columns().is_empty();
                is_own && is_within(it, columns) && !has_row_subquery(it)
            }));
        }
        match &mut item.source {
            Source::Join(inner) => inner.predicates.append(&mut item.predicates),
            Source::Query(Query::Select(select)) => item.predicates.retain(|predicate| {
                let mut predicate = predicate.clone();
                predicate.substitute(&|column| Expr::Column(column - item.columns.start));
                !push_into_select(select, predicate)
            }),
            _ => {}
        }
    }
}

/// Moves a predicate on the outputs into WHERE, and returns whether that is the same.
fn push_into_select(select: &mut Select, mut predicate: Expr) -> bool {
    let is_bare = |column: &usize| matches!(select.outputs[*column], Expr::Column(_));
    if !select.is_plain() || select.distinct.is_some() || !predicate.columns().iter().all(is_bare) {
        return false;
    }
    predicate.substitute(&|column| select.outputs[column].clone());
    select.from.tree.predicates.push(predicate);
    true
}
