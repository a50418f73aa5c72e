//! Keeps a transaction whose system tables are outdated to the relations that they still show.
//!
//! Statements run under the latest catalog. They amount to the same under the listed one if every
//! relation and every name that they use is the same in both.

use std::sync::Arc;

use spanner_values::Result;

use super::errors::listing_conflict;
use super::transaction::Transaction;
use crate::catalog::Catalog;

impl Transaction {
    /// Returns the catalog that the system tables show, with the transaction's own changes.
    pub fn listed_catalog(&self) -> Arc<Catalog> {
        let own = &self.snapshot.catalog;
        let Some(listing) = self.outdated_listing() else { return own.clone() };
        let Some(base) = &self.base else { return listing.catalog.clone() };
        listing.catalog.with_changes(base, own).into()
    }

    /// Fails if the system tables show another definition of a relation.
    pub fn check_listed(&self, oid: u32) -> Result<()> {
        self.check_alike(|listed, latest| listed.relations.get(&oid) == latest.relations.get(&oid))
    }

    /// Fails unless a name means the same in the system tables, or is free there and now.
    pub fn check_listed_name(&self, name: &str) -> Result<()> {
        self.check_alike(|listed, latest| {
            listed.lookup_everywhere(name).eq(latest.lookup_everywhere(name))
        })
    }

    /// Fails unless the system tables show the latest schemas, types, roles and databases.
    pub fn check_listed_objects(&self) -> Result<()> {
        self.check_alike(|listed, latest| listed.objects == latest.objects)
    }

    /// Fails unless the system tables show what it has changed since `before`, and views of that.
    pub fn check_listed_changes(&self, before: &Catalog) -> Result<()> {
        let Some(listing) = self.outdated_listing() else { return Ok(()) };
        for oid in before.changed_relations(&self.snapshot.catalog) {
            self.check_listed(oid)?;
            for view in listing.catalog.views() {
                if view.uses.iter().any(|it| it.0 == oid) {
                    self.check_listed(view.oid)?;
                }
            }
        }
        Ok(())
    }

    fn check_alike(&self, are_alike: impl FnOnce(&Catalog, &Catalog) -> bool) -> Result<()> {
        match self.outdated_listing() {
            Some(it) if !are_alike(&it.catalog, self.committed_catalog()) => {
                Err(listing_conflict())
            }
            _ => Ok(()),
        }
    }
}
