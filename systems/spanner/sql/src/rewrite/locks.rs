//! Notes the locks of a FROM clause, and its conditions as they were written.

use spanner_values::{Comparison, Expr};

use crate::catalog::Index;
use crate::logical::{
    Conditions, FromClause, FromItem, JoinTree, LockedTable, Locking, Query, Source, TableSource,
    names_address,
};

/// A row that changes while the statement waits must pass those conditions, whatever the plan.
pub fn note_locks(from: &mut FromClause) {
    let mut tables = Vec::new();
    find_tables(&from.tree, &from.used, false, &mut tables);
    for table in &mut tables {
        table.may_move &= !fixes_primary_key(&from.tree.predicates, table);
        table.is_addressed =
            from.tree.predicates.iter().any(|it| names_address(it, &table.columns));
    }
    if !tables.is_empty() {
        let captured = captured_columns(&from.tree);
        let conditions = conditions(&from.tree);
        from.locking = Some(Locking { tables, conditions, captured, is_of_select: false });
    }
}

/// PostgreSQL computes only plain subqueries again for a changed row. The others keep their rows.
fn captured_columns(tree: &JoinTree) -> Vec<usize> {
    let mut columns = Vec::new();
    for item in tree.with_nested().iter().flat_map(|it| &it.items) {
        if let Source::Query(Query::Select(select)) = &item.source
            && select.is_plain()
            && select.distinct.is_none()
            && select.order.is_empty()
        {
            columns.extend(item.captures.iter().flat_map(|it| it.value.columns()));
        }
    }
    columns
}

fn conditions(tree: &JoinTree) -> Conditions {
    let of_item = |item: &FromItem| match (&item.on, &item.source) {
        (Some(on), _) => Some(Conditions::Left(on.clone(), item.columns.clone())),
        (None, Source::Join(inner)) => Some(conditions(inner)),
        // So far an item has only the predicates of its policies.
        (None, _) if !item.predicates.is_empty() => {
            Some(Conditions::Inner(Vec::new(), item.predicates.clone()))
        }
        (None, _) => None,
    };
    Conditions::Inner(tree.items.iter().filter_map(of_item).collect(), tree.predicates.clone())
}

fn find_tables(tree: &JoinTree, used: &[bool], is_nullable: bool, tables: &mut Vec<LockedTable>) {
    for item in &tree.items {
        let is_nullable = is_nullable || item.on.is_some();
        match &item.source {
            Source::Table(TableSource { table, lock: Some(lock), family, carried, .. }) => tables
                .push(LockedTable {
                    table: table.clone(),
                    columns: item.columns.clone(),
                    used: used[item.columns.clone()].to_vec(),
                    carried: carried.clone(),
                    lock: *lock,
                    is_nullable,
                    may_move: table.primary_key().is_some()
                        || family.is_some()
                        || table.partition.is_some(),
                    is_addressed: false,
                    family: family.clone(),
                }),
            Source::Join(inner) => find_tables(inner, used, is_nullable, tables),
            Source::FullJoin { pair, .. } => {
                pair.iter().for_each(|side| find_tables(side, used, true, tables))
            }
            Source::Table(_) | Source::Query(_) => {}
        }
    }
}

/// Returns whether predicates allow only one value for each column of a table's primary key.
fn fixes_primary_key(predicates: &[Expr], locked: &LockedTable) -> bool {
    let fixes = |predicate: &Expr, column: usize| {
        let Expr::Compare(Comparison::Equal, pair) = predicate else { return false };
        let own = Expr::Column(locked.columns.start + column);
        let is_foreign = |it: &Expr| it.columns().iter().all(|it| !locked.columns.contains(it));
        pair.contains(&own) && pair.iter().any(is_foreign)
    };
    let key = locked.table.primary_key().and_then(Index::columns).unwrap_or_default();
    !key.is_empty() && key.iter().all(|column| predicates.iter().any(|it| fixes(it, *column)))
}
