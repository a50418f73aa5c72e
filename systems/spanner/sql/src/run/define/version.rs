//! Refuses the definitions that release 5 could not use, until the cluster has version 6.

use spanner_values::{Result, error};

use crate::catalog::{Catalog, Column, Kind, Object};
use crate::run::SessionState;

/// `tid` and its arrays. Release 5 lacks that type.
const TID_OIDS: [u32; 2] = [27, 1010];

impl SessionState {
    /// Fails if a definition has given the catalog its first `tid` during an upgrade.
    pub(super) fn check_version(&self, before: &Catalog) -> Result<()> {
        if !self.transaction.database.map.is_upgrading() {
            return Ok(());
        }
        if has_tid(&self.catalog()) && !has_tid(before) {
            let hint = "Upgrade all nodes, and start them without --hold-upgrade.";
            let error = error!(PREREQUISITE, "the type tid cannot be stored during an upgrade");
            return Err(error.with_hint(hint));
        }
        Ok(())
    }
}

/// Returns whether a permanent definition has the type. Only its own node uses a temporary one.
fn has_tid(catalog: &Catalog) -> bool {
    let mut relations = catalog.relations.values();
    let mut objects = catalog.objects.values();
    relations.any(|it| it.columns().iter().any(is_tid) && !catalog.is_temporary(it.properties()))
        || objects.any(|it| uses_tid(it) && !catalog.is_temporary(&it.properties))
}

fn uses_tid(object: &Object) -> bool {
    match &object.kind {
        Kind::Domain(domain) => is_tid(&domain.base),
        Kind::Composite(composite) => composite.attributes.iter().any(is_tid),
        Kind::Routine(routine) => {
            TID_OIDS.contains(&routine.result)
                || routine.parameters.iter().any(|it| TID_OIDS.contains(&it.type_oid))
        }
        _ => false,
    }
}

fn is_tid(column: &Column) -> bool {
    TID_OIDS.contains(&column.type_oid)
}
