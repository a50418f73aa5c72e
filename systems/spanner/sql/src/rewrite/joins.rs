//! Turns a join tree into a list of items that the planner can join in many orders.

use std::ops::Range;

use spanner_values::Expr;

use crate::logical::predicates::{bare_column, is_volatile, simplify};
use crate::logical::{FromItem, JoinTree, Source};

/// Replaces nested joins by their items, and left joins by inner ones where that is the same.
///
/// A left join commutes with the inner joins of its left side, and with those around it: its right
/// side only has to follow the items that its condition reads.
///
/// The predicates that an enclosing join has pushed down stay first, as they may guard the others.
pub fn flatten(tree: &mut JoinTree, pushed: Vec<Expr>) {
    let nested = std::mem::replace(tree, JoinTree { items: Vec::new(), predicates: pushed });
    add_items(nested, tree);
}

fn add_items(nested: JoinTree, flat: &mut JoinTree) {
    // The predicates above a left join can make it an inner one, so they are added first. Those
    // below are tested first.
    let above = flat.predicates.len();
    flat.predicates.extend(simplify(nested.predicates));
    let below = flat.predicates.len();
    let has_left_join = nested.items.iter().any(|item| item.on.is_some());
    for item in nested.items {
        let mut item = unwrap_right_side(item);
        match (item.on.take(), item.source) {
            (Some(on), source) => {
                let item = FromItem { source, ..item };
                if flat.predicates.iter().any(|it| rejects_nulls(it, &item.columns)) {
                    add_items(JoinTree { items: vec![item], predicates: on }, flat);
                } else {
                    flat.items.push(FromItem { on: Some(simplify(on)), ..item });
                }
            }
            // A volatile predicate must run once for each row of the left side.
            (None, Source::Join(inner)) if !has_left_join || !has_volatile_predicate(&inner) => {
                add_items(inner, flat)
            }
            (None, source) => flat.items.push(FromItem { source, ..item }),
        }
    }
    flat.predicates[above..].rotate_left(below - above);
}

/// Replaces the right side of a left join by its only item, as that of a merged view. The view's
/// predicates then come first in ON.
fn unwrap_right_side(mut item: FromItem) -> FromItem {
    while let (Some(on), Source::Join(inner)) = (&mut item.on, &mut item.source)
        && inner.items.len() == 1
    {
        inner.predicates.append(on);
        let on = Some(std::mem::take(&mut inner.predicates));
        item = FromItem { on, ..inner.items.remove(0) };
    }
    item
}

/// Returns whether a predicate is never true if these columns are NULL.
fn rejects_nulls(predicate: &Expr, columns: &Range<usize>) -> bool {
    let is_null = |expr: &Expr| bare_column(expr).is_some_and(|it| columns.contains(&it));
    match predicate {
        Expr::Compare(_, pair) => pair.iter().any(is_null),
        Expr::Any(_, _, pair) => is_null(&pair[0]),
        Expr::Not(inner) => matches!(&**inner, Expr::IsNull(tested) if is_null(tested)),
        _ => false,
    }
}

pub fn has_volatile_predicate(tree: &JoinTree) -> bool {
    let is_within = |item: &FromItem| match &item.source {
        Source::Join(inner) => has_volatile_predicate(inner),
        Source::FullJoin { pair, on } => {
            on.iter().any(is_volatile) || pair.iter().any(has_volatile_predicate)
        }
        Source::Table(_) | Source::Query(_) => false,
    };
    let on = tree.items.iter().flat_map(|item| item.on.iter().flatten());
    on.chain(&tree.predicates).any(is_volatile) || tree.items.iter().any(is_within)
}
