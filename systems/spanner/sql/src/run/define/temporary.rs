//! The temporary schema of a session, and the effects of a commit on its tables.

use std::collections::BTreeSet;
use std::fmt::Display;
use std::sync::Arc;

use spanner_values::{Error, Result, fail};

use crate::catalog::{Kind, Object, OnCommit, Properties, Relation, SUPERUSER, Table, privilege};
use crate::run::{Context, SessionState};
use crate::store::prefix_span;
use crate::sync::lock;

impl Context {
    /// Obeys ON COMMIT.
    pub async fn end_temporary_rows(&mut self) -> Result<()> {
        if lock(&self.transaction.database.login.temporary).is_none() {
            return Ok(());
        }
        let names = self.namespace();
        let mut dropped = BTreeSet::new();
        for table in names.tables().filter(|it| Some(it.properties.schema) == names.scope.temporary)
        {
            let prefix = table.oid.to_be_bytes();
            let buffer = &mut self.transaction.buffer;
            match table.on_commit {
                // Its rows are never stored, so only the buffer has any.
                OnCommit::DeleteRows if buffer.may_have_writes_in(&prefix_span(&prefix)) => {
                    buffer.clear(&prefix)
                }
                OnCommit::Drop => _ = dropped.insert(table.oid),
                _ => {}
            }
        }
        if !dropped.is_empty() {
            let notices = self.notices.len();
            Box::pin(self.drop_relations(dropped, "table", true)).await?;
            Box::pin(self.drop_references(&names.stored(), true)).await?;
            self.notices.truncate(notices);
        }
        Ok(())
    }

    /// Drops the temporary schemas that sessions of this node have left, so they block no DROP.
    pub(super) async fn drop_abandoned_schemas(&mut self) -> Result<()> {
        let before = self.namespace().stored();
        let database = &self.transaction.database;
        let is_abandoned = |it: &&Arc<Object>| {
            it.is_temporary_schema() && database.is_in_use(&it.name) == Some(false)
        };
        let schemas =
            Vec::from_iter(before.objects().filter(is_abandoned).map(|it| Object::clone(it)));
        if !schemas.is_empty() {
            let notices = self.notices.len();
            Box::pin(self.drop_objects(&schemas, true)).await?;
            Box::pin(self.drop_references(&before, true)).await?;
            self.notices.truncate(notices);
        }
        Ok(())
    }

    /// Fails if a permanent definition names a temporary object of the session, since other
    /// sessions would then use that object.
    pub(super) fn check_temporary_references(&self) -> Result<()> {
        let Some(schema) = lock(&self.transaction.database.login.temporary).clone() else {
            return Ok(());
        };
        // A stored text has the schema of each temporary object, and the name of that is random.
        let has_reference = |mut it: Table| it.texts().iter().any(|text| text.contains(&schema));
        let catalog = self.catalog();
        let committed = &self.transaction.committed_catalog().relations;
        let mut changed = catalog.relations.values().filter(|it| {
            committed.get(&it.oid()) != Some(it) && !catalog.is_temporary(it.properties())
        });
        let is_in_relation = changed.any(|relation| match relation {
            Relation::Table(table) => {
                has_reference(Table::clone(table))
                    || table.query().is_some_and(|it| it.text.contains(&schema))
            }
            Relation::View(view) => view.text.contains(&schema),
            Relation::Sequence(_) => false,
        });
        let mut domains = catalog.objects.values().filter_map(|it| it.domain());
        if is_in_relation || domains.any(|it| has_reference(it.as_table())) {
            return Err(Error::unsupported("a temporary object in a permanent definition"));
        }
        Ok(())
    }
}

impl SessionState {
    /// Fails in a read-only transaction, unless that reads the present and the write is to a
    /// temporary relation.
    pub fn check_may_write(&self, action: impl Display, is_shared: bool) -> Result<()> {
        if self.is_read_only && (is_shared || self.transaction.reads_past) {
            fail!(READ_ONLY, "cannot execute {action} in a read-only transaction");
        }
        Ok(())
    }

    /// Returns the session's temporary schema, which this may create.
    pub(super) fn temporary_schema(&mut self) -> Result<u32> {
        self.check_database_right(privilege::TEMPORARY)?;
        if let Some(schema) = self.namespace().scope.temporary {
            return Ok(schema);
        }
        let database = self.transaction.database.clone();
        let login = &database.login;
        // An OID would not do as the name: after a rollback, another session can get it.
        let new_name = || format!("pg_temp_{}", database.map.random());
        let name = lock(&login.temporary).get_or_insert_with(new_name).clone();
        database.own_schema(name.clone());
        let kind = Kind::Schema { database: login.database, is_temporary: true };
        let schema = self.add_object(&name, Properties::new(0, SUPERUSER), kind);
        self.transaction.renew_lease(schema).map(|()| schema)
    }
}
