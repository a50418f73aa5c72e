//! Definitions while a cluster is being upgraded.
//!
//! Release 3 accepts some clauses and stores nothing of them. It would refuse or misread a table
//! that has them. So while such a node is a member, a definition stores what that would have
//! stored, and warns of it.
//!
//! A member that is silent counts as upgraded, so a table may get `COLLATE "C"` before an old node
//! returns. Its collations then stay, because removing them would change results.

use std::sync::Arc;

use spanner_values::{Result, code};

use crate::catalog::{Catalog, Relation, Table};
use crate::run::SessionState;

const IGNORED_COLLATION: &str = "the default collation is stored in place of this one, because \
    a node may lack it: the order is the same, but letters beyond ASCII have a case. Run the \
    definition at a node that is not upgraded, or again after the upgrade";
const IGNORED_CLAUSE: &str = "fillfactor of a table and COLLATE of an index are not stored until \
    all nodes are upgraded: they change no result, but a dump lacks them";

/// Whether members run release 3, and what a definition must then remove.
#[derive(Clone, Copy, PartialEq, Default)]
pub enum OldNodes {
    /// There are none.
    #[default]
    None,
    /// The catalog already has collations of ASCII, which stay.
    WithCollations,
    /// It has none, and gets none.
    WithoutCollations,
}

impl SessionState {
    /// Finds out what the next definition may store.
    pub(super) async fn ask_for_old_nodes(&mut self) -> Result<()> {
        self.old_nodes = if self.transaction.is_upgraded().await? {
            OldNodes::None
        } else if has_ascii_collation(self.transaction.committed_catalog()) {
            OldNodes::WithCollations
        } else {
            OldNodes::WithoutCollations
        };
        Ok(())
    }

    /// Removes from a table what another node might refuse or misread.
    pub(super) fn adapt_to_old_nodes(&mut self, table: &mut Table) -> Result<()> {
        if self.old_nodes == OldNodes::None {
            return Ok(());
        }
        let fillfactors = table.options.extract_if(.., |it| it.starts_with("fillfactor=")).count();
        if fillfactors > 0 || table.indexes.iter().any(|it| !it.collations.is_empty()) {
            table.indexes.iter_mut().for_each(|it| it.collations.clear());
            self.warn_once(IGNORED_CLAUSE);
        }
        if self.old_nodes == OldNodes::WithCollations || !table.has_ascii_collation() {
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
        self.warn_once(IGNORED_COLLATION);
        Ok(())
    }

    /// Fails if a definition has got the collation of a language or a type of text search, and a
    /// node lacks those.
    pub(super) async fn check_new_collations(&self) -> Result<()> {
        let base = self.transaction.committed_catalog();
        if needs_release_5(&self.catalog()) && !needs_release_5(base) {
            self.transaction.require_release_5("text search").await?;
        }
        let is_new = |relation: &Relation| {
            let Relation::Table(table) = relation else { return false };
            !base.table(table.oid).is_ok_and(|old| Arc::ptr_eq(old, table))
                && table.depends_on_collation()
        };
        if self.old_nodes == OldNodes::WithoutCollations
            && self.catalog().relations.values().any(is_new)
        {
            self.transaction.require_upgrade("the collation of a language").await?;
        }
        Ok(())
    }

    fn warn_once(&mut self, message: &str) {
        if self.notices.iter().all(|it| it.1.message != message) {
            self.notify("WARNING", code::WARNING, message.into());
        }
    }
}

fn needs_release_5(catalog: &Catalog) -> bool {
    catalog.relations.values().any(Relation::needs_release_5)
        || catalog.objects.values().any(|it| it.needs_release_5())
}

fn has_ascii_collation(catalog: &Catalog) -> bool {
    let mut domains = catalog.objects.values().filter_map(|it| it.domain());
    catalog.tables().any(|it| it.has_ascii_collation())
        || domains.any(|it| it.as_table().has_ascii_collation())
}
