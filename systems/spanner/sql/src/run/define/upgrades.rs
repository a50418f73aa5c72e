//! Definitions while a cluster is being upgraded.
//!
//! Some earlier releases accept a clause and store nothing of it. They would refuse or misread a
//! table that has it. So while such a node may be a member, a definition stores what it would have
//! stored, and warns of that.
//!
//! The first release that obeys `COLLATE "C"` and has composite types does not announce that to its
//! peers. Only the definitions that it has made tell it from the release before.

use std::sync::Arc;

use spanner_values::{Result, code};

use crate::catalog::{Catalog, Relation, Table};
use crate::run::SessionState;

const IGNORED_COLLATION: &str = "the default collation is stored in place of this one, because \
    a node may lack it: the order is the same, but letters beyond ASCII have a case. Run the \
    definition at a node that is not upgraded, or again after the upgrade";
const IGNORED_CLAUSE: &str = "fillfactor of a table and COLLATE of an index are not stored until \
    all nodes are upgraded: they change no result, but a dump lacks them";
const RISKY_COMPOSITE: &str = "not all nodes are upgraded: one without composite types fails every \
    statement until it is upgraded, or until this type is dropped";

/// What the nodes of earlier releases among the members may lack.
#[derive(Clone, Copy, PartialEq, Default)]
pub enum OldNodes {
    /// There are none.
    #[default]
    None,
    /// They have the collations of ASCII, and composite types.
    WithCollations,
    Unknown,
}

impl SessionState {
    /// Finds out what the next definition may store.
    pub(super) async fn ask_for_old_nodes(&mut self) -> Result<()> {
        self.old_nodes = if self.transaction.has_downgrade().await? {
            OldNodes::None
        } else if needs_collating_release(self.transaction.committed_catalog()) {
            OldNodes::WithCollations
        } else {
            OldNodes::Unknown
        };
        Ok(())
    }

    /// Fails if a node surely lacks composite types, and warns if one may.
    pub(super) async fn check_composite_support(&mut self) -> Result<()> {
        self.transaction.require_feed("composite types").await?;
        if self.old_nodes == OldNodes::Unknown {
            self.warn_once(RISKY_COMPOSITE);
        }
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

    /// Fails if a table has got the collation of a language, and a node lacks those.
    pub(super) async fn check_new_collations(&self) -> Result<()> {
        let base = self.transaction.committed_catalog();
        let is_new = |relation: &Relation| {
            let Relation::Table(table) = relation else { return false };
            !base.table(table.oid).is_ok_and(|old| Arc::ptr_eq(old, table))
                && table.depends_on_collation()
        };
        if self.old_nodes == OldNodes::Unknown && self.catalog().relations.values().any(is_new) {
            self.transaction.require_feed("the collation of a language").await?;
        }
        Ok(())
    }

    fn warn_once(&mut self, message: &str) {
        if self.notices.iter().all(|it| it.1.message != message) {
            self.notify("WARNING", code::WARNING, message.into());
        }
    }
}

/// Returns whether a catalog has something that no release without those collations has made.
fn needs_collating_release(catalog: &Catalog) -> bool {
    let mut domains = catalog.objects.values().filter_map(|it| it.domain());
    catalog.tables().any(|it| it.has_ascii_collation())
        || catalog.objects.values().any(|it| it.composite().is_some())
        || domains.any(|it| it.as_table().has_ascii_collation())
}
