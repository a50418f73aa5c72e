//! The collations of ASCII in definitions, while a cluster is being upgraded.
//!
//! Some earlier releases accept `COLLATE "C"` and store nothing of it. They would misread a table
//! that has it, and compute other entries for its indexes. So while such a node may be a member, a
//! definition stores what it would have stored, which has the same order.

use std::sync::Arc;

use spanner_values::{Result, code};

use crate::catalog::{Catalog, Relation, Table};
use crate::run::Context;

const IGNORED: &str = "the default collation is used until all nodes are upgraded: the order is \
    the same, but letters beyond ASCII have a case";

impl Context {
    /// Decides whether the next definition stores the collations of ASCII.
    pub(super) async fn choose_collations(&mut self) -> Result<()> {
        // The first release that obeys them does not announce it, so only its tables tell.
        self.ignores_collations =
            !self.transaction.has_downgrade().await? && !has_ascii_collation(&self.catalog());
        Ok(())
    }

    /// Removes the collations of ASCII from a table, if another node might misread them.
    pub(super) fn adapt_collations(&mut self, table: &mut Table) -> Result<()> {
        if !self.ignores_collations || !table.has_ascii_collation() {
            return Ok(());
        }
        for column in table.columns.iter_mut().filter(|it| !it.has_language()) {
            column.collation = None;
        }
        let plain = table.clone();
        for text in table.texts().into_iter().filter(|it| Table::has_collate(it)) {
            let typed = self.bind(|binder| {
                binder.keeps_collate = false;
                binder.stored(&plain, text)
            })?;
            *text = self.deparse(&plain, &typed.expr)?;
        }
        if self.notices.iter().all(|it| it.1.message != IGNORED) {
            self.notify("WARNING", code::WARNING, IGNORED.into());
        }
        Ok(())
    }

    /// Fails if a table has got the collation of a language, and a node lacks those.
    pub(super) async fn check_new_collations(&self) -> Result<()> {
        let base = self.transaction.committed_catalog();
        let is_new = |relation: &Relation| {
            let Relation::Table(table) = relation else { return false };
            !base.table(table.oid).is_ok_and(|old| Arc::ptr_eq(old, table))
                && table.depends_on_collation()
        };
        if self.ignores_collations && self.catalog().relations.values().any(is_new) {
            self.transaction.require_feed("the collation of a language").await?;
        }
        Ok(())
    }
}

fn has_ascii_collation(catalog: &Catalog) -> bool {
    let mut domains = catalog.objects.values().filter_map(|it| it.domain());
    catalog.tables().any(|it| it.has_ascii_collation())
        || domains.any(|it| it.as_table().has_ascii_collation())
}
