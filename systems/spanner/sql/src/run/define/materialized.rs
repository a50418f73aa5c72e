//! Materialized views. Each is a table that has a query, and whose rows only REFRESH changes.

use std::sync::Arc;

use spanner_syntax::ast::{self, Alteration, Name};
use spanner_values::{Result, error, fail};

use super::create::check_storable;
use crate::catalog::{Materialized, Table, View};
use crate::run::Context;

impl Context {
    /// Returns the number of rows, if the query has run.
    pub(super) async fn create_materialized_view(
        &mut self,
        new: &ast::MaterializedView,
    ) -> Result<Option<usize>> {
        let view = self.bind_view(&new.columns, &new.text)?;
        let Some(place) = self.free_place(&new.name, new.is_optional)? else { return Ok(None) };
        view.columns.iter().try_for_each(|it| check_storable(it.ty()))?;
        self.bind(|it| it.check_view_collations(&view))?;
        let mut columns = view.columns.clone();
        super::create::set_collations(&mut columns, self.view_collations(&view)?)?;
        let oid = self.new_table(&place, columns)?;
        let catalog = self.catalog();
        let mut relations = view.uses.iter().map(|it| it.0).chain([oid]);
        if relations.any(|it| catalog.properties(it).is_some_and(|it| catalog.is_temporary(it))) {
            fail!(UNSUPPORTED, "a materialized view cannot be temporary, or use a temporary table");
        }
        self.set_table_option(oid, &Alteration::SetParameters(new.parameters.clone()))?;
        let query = View { oid, ..view }.into();
        let materialized = Some(Materialized { query, is_populated: new.has_data });
        let table = self.edit_table(oid, |it| it.materialized = materialized)?;
        if new.has_data { self.populate(&table).await.map(Some) } else { Ok(None) }
    }

    /// Runs REFRESH. Readers of a snapshot never wait for it, so CONCURRENTLY only has conditions.
    pub(super) async fn refresh(
        &mut self,
        name: &Name,
        is_concurrent: bool,
        has_data: bool,
    ) -> Result<()> {
        let names = self.namespace();
        let mut table = names.find_table(name)?.clone();
        names.check_maintainer(&table.properties, "table", &table.name)?;
        let Some(Materialized { query, is_populated }) = table.materialized.clone() else {
            fail!(UNSUPPORTED, "\"{}\" is not a materialized view", table.name);
        };
        if is_concurrent {
            check_concurrent_refresh(&table, is_populated, has_data)?;
        }
        self.transaction.lock_for_change(&[table.oid]).await?;
        if is_populated != has_data {
            let materialized = Some(Materialized { query, is_populated: has_data });
            table = self.edit_table(table.oid, |it| it.materialized = materialized)?;
        }
        if has_data {
            return self.populate(&table).await.map(drop);
        }
        self.transaction.buffer.clear(&table.oid.to_be_bytes());
        Ok(())
    }

    /// Replaces the rows by those of the query, and returns their number.
    async fn populate(&mut self, table: &Arc<Table>) -> Result<usize> {
        let query = table.query().expect("It is a materialized view.");
        // The owner's functions must not run with the rights of another role that refreshes.
        let caller = self.definer.replace(table.properties.owner);
        self.update_names();
        let rows = self.rows_of(|binder| binder.materialized_rows(&query)).await;
        self.definer = caller;
        self.update_names();
        let rows = rows?;
        if self.table(table.oid).ok().as_ref() != Some(table) {
            let name = &table.name;
            fail!(OBJECT_IN_USE, "cannot change \"{name}\" while its query runs");
        }
        self.transaction.buffer.clear(&table.oid.to_be_bytes());
        let rules = self.rules(table)?;
        self.insert_spool(&rules, rows).await
    }
}

fn check_concurrent_refresh(table: &Table, is_populated: bool, has_data: bool) -> Result<()> {
    let mut plain =
        table.indexes.iter().filter(|it| it.predicate.is_none() && it.columns().is_some());
    if !is_populated {
        fail!(
            UNSUPPORTED,
            "CONCURRENTLY cannot be used when the materialized view is not populated"
        );
    } else if !has_data {
        fail!(SYNTAX, "CONCURRENTLY and WITH NO DATA options cannot be used together");
    } else if !plain.any(|it| it.is_unique) {
        let error = error!(
            PREREQUISITE,
            "cannot refresh materialized view \"{}\" concurrently", table.name
        );
        return Err(error.with_hint("Create a unique index of its columns, without WHERE."));
    }
    Ok(())
}
