//! Adds one database or table of a backup to a running cluster, under another name.
//!
//! An OID stands only at the start of a key, and of the row's key in an index entry. So an *import*
//! replaces those, and copies all else as it is. It has three steps, and each can be repeated:
//!
//! 1. It reserves the OIDs. A temporary schema gets an empty *placeholder* table for each relation.
//! 2. It loads the rows in many transactions, each of which renews the lease of that schema.
//! 3. One commit replaces the schema and its placeholders by the definitions.
//!
//! An interrupted import leaves only that schema. Any node drops it with its rows once the lease
//! has ended, as it does for a session of a dead node; see `temporary.rs`.

mod database;
mod dependencies;
mod isolation;
mod renumbering;
mod table;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use spanner_keys::{Lock, Timestamp};
use spanner_values::{Result, Type, error, fail};

pub use self::isolation::with_default_isolation;
use self::renumbering::Renumbering;
use crate::catalog::{
    Catalog, CatalogLocks, Class, FIRST_DATABASE, FIRST_OID, Kind, MAX_NAME_BYTES, Namespace,
    Object, Properties, Relation, SUPERUSER, Table, TypeOid, lease_key,
};
use crate::store::{CHUNK_INDEX, Transaction, refusal_error, related_change};
use crate::{Database, Task};

/// The time for which a step may wait. Its caller waits for 10 s.
const STEP_PATIENCE: Duration = Duration::from_secs(8);

/// The most tables and sequences. The commit that drops the placeholders clears and fences each,
/// which takes 112 bytes of the 1 MiB that the map allows for spans.
const MAX_RELATIONS: usize = 9000;

/// A part of a backup, and its new name.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Import {
    /// A random number, which all steps of one import share.
    pub number: u64,
    /// The keys of the backup's catalog.
    pub catalog: Vec<(Bytes, Bytes)>,
    /// The database in the backup.
    pub database: String,
    /// One of its tables, as `TABLE` or `SCHEMA.TABLE`.
    pub table: Option<String>,
    /// The new name of the table, in the same form, or else that of the database.
    pub name: String,
    /// The database that gets the table, if that has another name than in the backup.
    pub into_database: Option<String>,
}

/// The place of the rows of an import.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ImportPlace {
    /// The OID of its temporary schema.
    pub schema: u32,
    /// The OIDs in the cluster, by those of the tables and sequences in the backup.
    relations: BTreeMap<u32, u32>,
    /// The OID of the new database or table.
    subject: u32,
    /// A sentence about each thing that the result lacks.
    pub warnings: Vec<String>,
}

/// The definitions of an import, with their new OIDs.
#[derive(Default)]
struct Definitions {
    relations: Vec<Relation>,
    /// The new objects, and the roles that have changed.
    objects: Vec<Object>,
    subject: u32,
    warnings: Vec<String>,
}

/// The result of an import that has a schema.
struct Plan {
    definitions: Definitions,
    place: ImportPlace,
    /// The first OID after all that it uses.
    end: u32,
}

impl ImportPlace {
    /// Returns a key and a value of the backup with their new OIDs, if they belong to the import.
    pub fn renumber(&self, (key, value): (Bytes, Bytes)) -> Option<(Bytes, Bytes)> {
        let (oid, rest) = key.split_first_chunk()?;
        let new = self.relations.get(&u32::from_be_bytes(*oid))?.to_be_bytes();
        let is_index_entry = rest.first().is_some_and(|it| ![0, CHUNK_INDEX].contains(it));
        let value = match value.strip_prefix(oid) {
            Some(row_key) if is_index_entry => [&new, row_key].concat().into(),
            _ => value,
        };
        Some(([&new, rest].concat().into(), value))
    }
}

impl Database {
    /// Checks an import against the present catalog, and reserves its OIDs.
    pub fn begin_import<'a>(&'a self, import: &'a Import) -> Task<'a, Result<ImportPlace>> {
        Box::pin(async move {
            let mut transaction = self.import_transaction();
            transaction.refresh(Timestamp::default()).await?;
            let latest = &transaction.snapshot.catalog;
            // A schema with an odd OID needs one less.
            let unused =
                (FIRST_OID + latest.header.assigned_oids + 1).next_multiple_of(TypeOid::STRIDE);
            let count = import.plan(latest, unused)?.end - unused;
            let claim = transaction.claim_oids(count).await?;
            transaction.lock_catalog().await?;
            let mut catalog = Catalog::clone(&transaction.snapshot.catalog);
            if let Some(schema) = import.schema_in(&catalog) {
                // An earlier attempt has committed without a response.
                return Ok(import.plan(&catalog, schema.oid)?.place);
            } else if claim.start <= catalog.header.assigned_oids {
                return Err(related_change());
            }
            let Plan { place, end, .. } = import.plan(&catalog, FIRST_OID + claim.start)?;
            assert!(end <= FIRST_OID + claim.end, "An import uses only the OIDs of its claim.");
            let kind = Kind::Schema { database: FIRST_DATABASE, is_temporary: true };
            catalog.put_object(Object::new(place.schema, &import.schema_name(), kind).into());
            for &oid in place.relations.values() {
                let name = format!("restoring_{oid}");
                let properties = Properties::new(place.schema, SUPERUSER);
                catalog.put(Relation::Table(
                    Table { oid, name, properties, ..Table::default() }.into(),
                ));
            }
            catalog.header.assigned_oids = claim.end - 1;
            transaction.renew_lease(place.schema)?;
            commit_catalog(transaction, catalog).await.map(|()| place)
        })
    }

    /// Writes rows from [`ImportPlace::renumber`], and renews the lease of their import.
    pub fn load_import(&self, schema: u32, rows: Vec<(Bytes, Bytes)>) -> Task<'_, Result<()>> {
        Box::pin(async move {
            let mut transaction = self.import_transaction();
            // The commit that drops the placeholders, or replaces them, removes this key.
            if transaction.get_all(&[lease_key(schema)], Lock::Exclusive).await? == [None] {
                return Err(expired());
            }
            transaction.revalidate().await?;
            for (key, value) in rows {
                let oid = key.first_chunk().map_or(0, |it| u32::from_be_bytes(*it));
                if !is_placeholder(&transaction.snapshot.catalog, schema, oid) {
                    fail!(INTERNAL, "a row of the restore lies outside its tables");
                }
                transaction.buffer.write(key, Some(value), false)?;
            }
            transaction.renew_lease(schema)?;
            transaction.commit().await?.map(drop).map_err(refusal_error)
        })
    }

    /// Checks an import again, and makes its definitions appear.
    pub fn end_import<'a>(
        &'a self,
        import: &'a Import,
        place: &'a ImportPlace,
    ) -> Task<'a, Result<()>> {
        Box::pin(async move {
            let mut transaction = self.import_transaction();
            transaction.refresh(Timestamp::default()).await?;
            let before = transaction.snapshot.catalog.clone();
            let Some(after) = import.publish(&before, place)? else { return Ok(()) };
            // With these locks it waits for related definitions, which would otherwise fail.
            let locks = CatalogLocks::of_changes(&before, &after, &before);
            transaction.await_catalog_locks(&locks).await?;
            transaction.lock_catalog().await?;
            let Some(after) = import.publish(&transaction.snapshot.catalog, place)? else {
                return Ok(());
            };
            transaction.buffer.write(lease_key(place.schema), None, false)?;
            commit_catalog(transaction, after).await
        })
    }

    /// Removes the rows of the import with a number, unless it has ended.
    pub fn abandon_import(&self, number: u64) -> Task<'_, Result<()>> {
        Box::pin(async move {
            let name = Import { number, ..Import::default() }.schema_name();
            self.drop_temporary_schema(&name, FIRST_DATABASE).await
        })
    }

    fn import_transaction(&self) -> Transaction {
        let mut transaction = Transaction::new(self, &self.new_signal());
        transaction.deadline = Some(Timestamp(self.map.now().0 + STEP_PATIENCE.as_micros() as u64));
        transaction
    }
}

impl Import {
    fn schema_name(&self) -> String {
        format!("pg_temp_{}", self.number)
    }

    fn schema_in<'a>(&self, catalog: &'a Catalog) -> Option<&'a Object> {
        catalog.object_named(Class::Schema(FIRST_DATABASE), &self.schema_name())
    }

    /// Returns its result with the OIDs after that of a schema. Those do not depend on `target`.
    fn plan(&self, target: &Catalog, schema: u32) -> Result<Plan> {
        let source = Arc::new(Catalog::decode(&self.catalog)?);
        let Some(database) = source.object_named(Class::Database, &self.database) else {
            fail!(UNDEFINED_DATABASE, "the backup has no database \"{}\"", self.database);
        };
        let names = Namespace::of_stored_texts(&source, database.oid);
        let first = (schema + 1).next_multiple_of(TypeOid::STRIDE);
        let mut oids = Renumbering::new(&source, target, first);
        let mut definitions = match &self.table {
            Some(table) => table::copy(self, table, &names, &mut oids)?,
            None => database::copy(&self.name, &names, &mut oids)?,
        };
        oids.check_roles()?;
        if oids.stored.len() > MAX_RELATIONS {
            fail!(LIMIT_EXCEEDED, "the database has over {MAX_RELATIONS} tables and sequences");
        }
        let mut warnings = std::mem::take(&mut definitions.warnings);
        warnings.extend(definitions.relations.iter().flat_map(warn_of_oids));
        let end = oids.next;
        let place =
            ImportPlace { schema, relations: oids.stored, subject: definitions.subject, warnings };
        Ok(Plan { definitions, place, end })
    }

    /// Returns a catalog with its definitions, or `None` if an earlier attempt has added them.
    fn publish(&self, before: &Catalog, place: &ImportPlace) -> Result<Option<Catalog>> {
        if self.schema_in(before).is_none() && before.properties(place.subject).is_some() {
            return Ok(None);
        }
        let is_whole = place.relations.values().all(|it| is_placeholder(before, place.schema, *it));
        if self.schema_in(before).is_none() || !is_whole {
            return Err(expired());
        }
        let plan = self.plan(before, place.schema)?;
        if plan.place.relations != place.relations {
            fail!(INTERNAL, "the rows of the restore have other OIDs than its definitions");
        }
        let mut after = before.clone();
        after.remove(place.schema);
        plan.definitions.relations.into_iter().for_each(|relation| after.put(relation));
        plan.definitions.objects.into_iter().for_each(|object| after.put_object(object.into()));
        Ok(Some(after))
    }
}

async fn commit_catalog(mut transaction: Transaction, mut catalog: Catalog) -> Result<()> {
    catalog.header.version += 1;
    transaction.snapshot.catalog = catalog.into();
    transaction.commit().await?.map(drop).map_err(refusal_error)
}

fn is_placeholder(catalog: &Catalog, schema: u32, oid: u32) -> bool {
    catalog.table(oid).is_ok_and(|table| table.properties.schema == schema)
}

fn expired() -> spanner_values::Error {
    error!(PREREQUISITE, "the restore has paused for too long, and its rows are gone: run it again")
}

fn check_name(name: &str) -> Result<()> {
    if !(1..=MAX_NAME_BYTES).contains(&name.len()) {
        fail!(INVALID_NAME, "the name \"{name}\" must have 1 to {MAX_NAME_BYTES} bytes");
    }
    Ok(())
}

/// Returns a warning for each column whose values name objects by their OIDs.
fn warn_of_oids(relation: &Relation) -> Vec<String> {
    use Type::{Regclass, Regnamespace, Regproc, Regprocedure, Regrole, Regtype};
    let Relation::Table(table) = relation else { return Vec::new() };
    let mut warnings = Vec::new();
    for (_, column) in table.live_columns() {
        let ty = column.ty().scalar();
        if matches!(ty, Regclass | Regnamespace | Regproc | Regprocedure | Regrole | Regtype) {
            let name = format!("{}.{}", table.name, column.name);
            warnings.push(format!("the column {name} keeps the OIDs that its objects had"));
        }
    }
    warnings
}
