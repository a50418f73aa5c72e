//! Queries that stop between two rows while their transaction goes on, as those of cursors do.
//!
//! Such a query computes no row before it is fetched. Its scans see the transaction's writes up to
//! its start. Its volatile functions and its row locks see those up to each fetch.

use std::sync::{Arc, Weak};

use spanner_values::{Result, fail};

use super::Context;
use crate::catalog::{Catalog, Relation, Table};
use crate::store::Mark;

/// The part of a suspended query's frame that keeps its state and its tables.
pub struct Suspension {
    _view: Arc<()>,
    _claim: Arc<Claim>,
}

/// The needs of a suspended query that other statements must respect.
struct Claim {
    relations: Vec<Relation>,
}

/// The suspended queries of a session.
#[derive(Default)]
pub struct Suspensions(Vec<Weak<Claim>>);

impl Suspensions {
    fn claims(&self) -> impl Iterator<Item = Arc<Claim>> {
        self.0.iter().filter_map(Weak::upgrade)
    }
}

impl Context {
    /// Lets the query of the current frame go on after later statements.
    pub async fn suspend(&mut self, relations: &[Relation]) -> Result<()> {
        self.transaction.fix_statement_time().await?;
        if self.frame.suspension.is_some() {
            return Ok(());
        }
        let buffer = &mut self.state.transaction.buffer;
        let view = match self.frame.view {
            Some(view) => buffer.hold(view),
            None => {
                let command = buffer.begin_command()?;
                let view = buffer.hold(command);
                buffer.end_command(command);
                self.frame.view = Some(command);
                view
            }
        };
        let claim = Arc::new(Claim { relations: relations.to_vec() });
        let all = &mut self.routines.suspensions.0;
        all.retain(|it| it.strong_count() > 0);
        all.push(Arc::downgrade(&claim));
        self.frame.suspension = Some(Suspension { _view: view, _claim: claim });
        Ok(())
    }

    /// Fails if a definition has changed a table under a running or a suspended query, whose plan
    /// is fixed. `before` and `mark` are from the start of the definition.
    pub fn check_tables_in_use(&self, before: &Catalog, mark: Mark) -> Result<()> {
        let claims = Vec::from_iter(self.routines.suspensions.claims());
        let suspended = claims.iter().flat_map(|it| &it.relations);
        for relation in self.routines.in_use.iter().chain(suspended) {
            let Relation::Table(table) = relation else { continue };
            let Ok(old) = before.table(table.oid) else { continue };
            let new = self.transaction.snapshot.catalog.table(table.oid);
            if !new.is_ok_and(|new| is_alike(old, new))
                || self.transaction.buffer.has_cleared_since(mark, &table.oid.to_be_bytes())
            {
                let name = &table.name;
                fail!(OBJECT_IN_USE, "cannot change \"{name}\" because an active query uses it");
            }
        }
        Ok(())
    }
}

/// Returns whether a plan for one definition of a table is also right for another.
fn is_alike(old: &Table, new: &Table) -> bool {
    let types = |it: &Table| Vec::from_iter(it.live_columns().map(|it| (it.0, it.1.type_oid)));
    types(old) == types(new)
        && old.indexes.iter().map(|it| it.oid).eq(new.indexes.iter().map(|it| it.oid))
        && (&old.checks, &old.foreign_keys) == (&new.checks, &new.foreign_keys)
        && old.columns.iter().zip(&new.columns).all(|it| it.0.is_not_null == it.1.is_not_null)
}
