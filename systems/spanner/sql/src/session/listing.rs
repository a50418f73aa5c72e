//! Moves a transaction to newer system tables if its queries cannot tell them from the old ones.

use std::sync::Arc;

use spanner_values::{Result, Row, Value, code};

use super::Session;
use crate::Database;
use crate::catalog::{Catalog, Relation};
use crate::plan::{Plan, Subquery, Work};
use crate::prepared::Compiled;
use crate::run::{Context, Frame, Operator};
use crate::settings::Settings;
use crate::store::{Budget, Transaction};

/// A query that has read only system tables.
pub struct CatalogQuery {
    plan: Arc<Plan>,
    subqueries: Arc<[Subquery]>,
    slots: usize,
    parameters: Vec<Value>,
    settings: Settings,
    _memory: Budget,
}

impl Session {
    /// Notes that a statement reads system tables. Returns the catalog that they show.
    pub(super) async fn list_catalog(
        &mut self,
        compiled: &Compiled,
        parameters: &[Value],
    ) -> Result<Arc<Catalog>> {
        if self.context.transaction.listing.is_none() {
            self.catalog_queries.clear();
            self.context.transaction.list_catalog().await?;
        }
        let memory = self.database.reserve(parameters.iter().map(Value::size).sum())?;
        if let Some(listing) = &mut self.context.transaction.listing {
            if let Work::Query(plan) | Work::CopyOut(plan, _) = &compiled.plan.work
                && compiled.footprint.relations.iter().all(|it| matches!(it, Relation::View(_)))
                && !compiled.footprint.calls_routines
                && self.catalog_queries.len() < self.database.sizes.catalog_queries
            {
                self.catalog_queries.push(CatalogQuery {
                    plan: plan.clone(),
                    subqueries: compiled.plan.subqueries.clone(),
                    slots: compiled.footprint.slots,
                    parameters: parameters.to_vec(),
                    settings: self.context.settings.clone(),
                    _memory: memory,
                });
            } else {
                listing.is_fixed = true;
            }
        }
        Ok(self.context.transaction.listed_catalog())
    }

    /// Replaces an outdated listing if all queries have the same results, and otherwise fixes it.
    pub(super) async fn renew_listing(&mut self) -> Result<()> {
        let transaction = &mut self.context.transaction;
        let old = match transaction.outdated_listing() {
            Some(listing) if !listing.is_fixed => listing.catalog.clone(),
            _ => return Ok(()),
        };
        for query in &self.catalog_queries {
            let before = query.run(&self.database, &old, transaction).await?;
            let after =
                query.run(&self.database, transaction.committed_catalog(), transaction).await?;
            if before.is_none() || before != after {
                transaction.listing.as_mut().expect("It has an outdated one.").is_fixed = true;
                return Ok(());
            }
        }
        transaction.list_catalog().await
    }
}

impl CatalogQuery {
    /// Returns the rows under a catalog, or `None` if the query fails there. It has no effects.
    async fn run(
        &self,
        database: &Database,
        catalog: &Arc<Catalog>,
        caller: &Transaction,
    ) -> Result<Option<Vec<Row>>> {
        let mut transaction = Transaction::new(database, &caller.signal);
        transaction.deadline = caller.deadline;
        transaction.is_replay = true;
        transaction.snapshot.catalog = catalog.clone();
        let mut context = Context::new(database, transaction, &self.settings);
        context.is_read_only = true;
        context.frame =
            Frame::new(database, self.subqueries.clone(), self.slots, self.parameters.clone());
        match Operator::new(&self.plan).collect(&mut context, usize::MAX).await {
            Err(error) if error.code == code::CANCELED => Err(error),
            rows => Ok(rows.ok()),
        }
    }
}
