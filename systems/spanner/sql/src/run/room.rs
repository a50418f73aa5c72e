//! The statements that a node with a full disk refuses.

use spanner_syntax::ast::{Alteration, Change, ChangeKind, CommonTable, Definition, Statement};
use spanner_values::{Result, fail};

use crate::Map;

/// Fails if a statement may add data, and the map has no room for it.
pub fn check_room(map: &dyn Map, statement: &Statement) -> Result<()> {
    if adds_data(statement)
        && let Some(why) = map.lack_of_room()
    {
        fail!(DISK_FULL, "{why}");
    }
    Ok(())
}

fn adds_data(statement: &Statement) -> bool {
    let drops =
        |it: &_| matches!(it, Alteration::DropColumn { .. } | Alteration::DropConstraint { .. });
    let adds_rows = |it: &Change| !matches!(it.kind, ChangeKind::Delete(..));
    let has_new_rows = |it: &CommonTable| it.change.as_deref().is_some_and(adds_rows);
    match statement {
        Statement::Change(change) => adds_rows(change) || change.with.iter().any(has_new_rows),
        Statement::ChangingQuery(query) => query.with.iter().any(has_new_rows),
        Statement::Explain(inner) => match &**inner {
            Statement::Explained(options, inner) => options.analyzes && adds_data(inner),
            _ => false,
        },
        Statement::CopyIn(..) => true,
        Statement::Define(_, definition) => match &**definition {
            Definition::Alone(inner) => !matches!(**inner, Definition::Drop { .. }),
            Definition::Drop { .. } | Definition::Truncate { .. } => false,
            Definition::Alter { alterations, .. } => !alterations.iter().all(drops),
            _ => true,
        },
        _ => false,
    }
}
