//! Drops the work for columns that nothing reads.

use spanner_values::{Expr, Type};

use crate::logical::predicates::is_volatile;
use crate::logical::{FromItem, Select, Source, TableSource};

/// Replaces the outputs that the enclosing query does not read by NULL.
pub fn prune_outputs(select: &mut Select, is_read: &[bool]) {
    for (index, output) in select.outputs.iter_mut().enumerate().take(select.shown) {
        let is_key = select.distinct.is_some() || select.order.iter().any(|it| it.column == index);
        if !is_read[index] && !is_key && !is_volatile(output) {
            *output = Expr::Constant(Default::default(), Type::Unknown);
        }
    }
}

/// Stops decoding the columns that only the outputs of `EXISTS (SELECT * FROM table ..)` read.
pub fn prune_for_exists(select: &mut Select) {
    let is_unlocked_table =
        |it: &FromItem| matches!(it.source, Source::Table(TableSource { lock: None, .. }));
    let is_bare = |it: &Expr| matches!(it, Expr::Column(_));
    let is_simple = select.is_plain() && select.distinct.is_none() && select.order.is_empty();
    let from = &mut select.from;
    if is_simple
        && from.tree.items.iter().all(is_unlocked_table)
        && select.outputs.iter().all(is_bare)
    {
        from.used.fill(false);
        from.tree
            .predicates
            .iter()
            .flat_map(Expr::columns)
            .for_each(|column| from.used[column] = true);
        select.outputs.fill(Expr::Constant(Default::default(), Type::Unknown));
    }
}
