//! REINDEX. It builds each secondary index again under another number, so a large one is written in
//! batches. A primary key holds the rows, and has nothing to be rebuilt from.

use std::sync::Arc;

use spanner_keys::Timestamp;
use spanner_syntax::ast::{Definition, Name, Reindex, ReindexScope};
use spanner_values::{Result, fail};

use crate::catalog::{Index, Namespace, Relation, SUPERUSER, Table, index_prefix, layout};
use crate::run::Context;
use crate::store::{Isolation, refusal_error};

/// An index with entries.
struct Target {
    table: Arc<Table>,
    index: Index,
}

impl Context {
    /// Rebuilds the indexes in the session's transaction.
    pub(super) async fn reindex(&mut self, reindex: &Reindex) -> Result<()> {
        for Target { table, index } in targets(&self.namespace(), reindex)? {
            self.check_nothing_pending(table.oid, "REINDEX").await?;
            self.exclude_table_locks(table.oid, true).await?;
            // The functions of an index never run with the rights of another role.
            let caller = self.act_as(table.properties.owner);
            let outcome = self.rebuild(table.oid, index).await;
            self.set_definer(caller);
            outcome?;
        }
        Ok(())
    }

    /// Rebuilds each index in a transaction of its own, so that writers wait for one at a time.
    /// Others may rename, move or drop the indexes in between.
    pub(super) async fn reindex_apart(&mut self, reindex: &Reindex) -> Result<()> {
        self.transaction.refresh(Timestamp::default()).await?;
        let names = self.namespace();
        for Target { table, index } in targets(&names, reindex)? {
            let schema = Some(names.catalog.object_name(table.properties.schema).into());
            let name = Name { schema, name: index.name, ..Name::default() };
            let one = Definition::Reindex(Reindex { scope: ReindexScope::Oid(index.oid), name });
            let mut own = self.transaction.helper();
            own.set_isolation(Isolation::ReadCommitted);
            let outer = std::mem::replace(&mut self.transaction, own);
            // The owner of a schema or a database need not own its tables.
            let caller = self.act_as(SUPERUSER);
            let outcome = self.define_and_commit(&Definition::Alone(one.into())).await;
            self.transaction = outer;
            self.set_definer(caller);
            outcome?;
        }
        Ok(())
    }

    async fn define_and_commit(&mut self, definition: &Definition) -> Result<()> {
        self.transaction.begin_defining().await?;
        Box::pin(self.define_with_locks(definition)).await?;
        self.check_deferred(true).await?;
        self.deferred = Default::default();
        self.transaction.lock_catalog_for_commit().await?;
        self.transaction.place_temporary_rows().await?;
        self.transaction.commit().await?.map(drop).map_err(refusal_error)
    }

    async fn rebuild(&mut self, oid: u32, mut index: Index) -> Result<()> {
        let table = self.table(oid)?;
        let place = table.indexes.iter().take_while(|it| it.oid != index.oid).count();
        // No batch can write under the number of a committed index.
        let committed = self.transaction.committed_catalog().table(oid).unwrap_or(&table);
        let free = (1..=u8::MAX).filter(|it| self.is_free_number(&table, *it));
        let Some(number) = free.min_by_key(|it| !self.is_free_number(committed, *it)) else {
            fail!(LIMIT_EXCEEDED, "table \"{}\" has no room for one more index", table.name);
        };
        self.transaction.buffer.clear(&index_prefix(oid, index.number));
        index.number = number;
        // Release 4 has made no entries for such an index.
        let types = self.rules(&table)?.indexes.swap_remove(place).types;
        if types.iter().enumerate().any(|(key, ty)| index.term_class(key, *ty).is_some()) {
            index.is_inverted = true;
        }
        self.edit_table(oid, |it| it.indexes[place] = index)?;
        self.fill_index(oid, place).await
    }
}

/// Returns the indexes that a statement means, if the current role may rebuild them.
fn targets(names: &Namespace, Reindex { scope, name }: &Reindex) -> Result<Vec<Target>> {
    let catalog = &names.catalog;
    let mut parts = None;
    let tables = match scope {
        ReindexScope::Index | ReindexScope::Table => {
            let Some((table, oid)) = named_table(names, *scope, name)? else {
                return Ok(Vec::new());
            };
            if oid != table.oid {
                parts = Some(catalog.with_inheritors(table, oid));
            }
            catalog.family(table.oid)
        }
        ReindexScope::Oid(oid) => {
            parts = Some(vec![*oid]);
            let own = names.indexes().filter(|(_, index)| index.oid == *oid);
            own.map(|(table, _)| table.clone()).collect()
        }
        ReindexScope::Schema => {
            let schema = names.find_schema(&name.name)?;
            names.check_owner(&schema.properties, "schema", &schema.name)?;
            names.tables().filter(|it| it.properties.schema == schema.oid).cloned().collect()
        }
        ReindexScope::Database | ReindexScope::System => {
            let own = catalog.object(names.scope.database);
            let Some(database) = own.filter(|it| it.name == name.name) else {
                fail!(UNSUPPORTED, "can only reindex the currently open database");
            };
            names.check_owner(&database.properties, "database", &database.name)?;
            // A system table has no stored index.
            if *scope == ReindexScope::System {
                Vec::new()
            } else {
                names.tables().cloned().collect()
            }
        }
    };
    let mut targets = Vec::new();
    for table in tables {
        let is_of_other_session = catalog.is_temporary(&table.properties)
            && names.scope.temporary != Some(table.properties.schema);
        if table.is_partitioned() || is_of_other_session {
            continue;
        }
        for index in table.indexes.iter().filter(|it| it.number != 0) {
            if parts.as_ref().is_none_or(|it| it.contains(&index.oid)) {
                targets.push(Target { table: table.clone(), index: index.clone() });
            }
        }
    }
    Ok(targets)
}

/// Returns the table that has a name or an index with it, and the name's OID. It returns `None` for
/// a table of the system.
fn named_table<'a>(
    names: &'a Namespace,
    scope: ReindexScope,
    name: &Name,
) -> Result<Option<(&'a Arc<Table>, u32)>> {
    let wants_index = scope == ReindexScope::Index;
    match names.find(name) {
        Ok((Relation::Table(table), oid)) if wants_index == (oid != table.oid) => {
            let noun = if wants_index { "index" } else { table.noun() };
            names.check_maintainer(&table.properties, noun, &name.name)?;
            Ok(Some((table, oid)))
        }
        Ok(_) if wants_index => fail!(WRONG_OBJECT, "\"{}\" is not an index", name.name),
        Ok(_) => fail!(WRONG_OBJECT, "\"{}\" is not a table or materialized view", name.name),
        Err(error) => match layout::find(name.schema.as_deref(), &name.name) {
            Some(table) if !wants_index => {
                names.check_owner(&table.properties, "table", table.name).map(|()| None)
            }
            _ => Err(error),
        },
    }
}
