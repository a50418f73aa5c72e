//! The definitions of one table under another name, with its indexes and its own sequences.
//!
//! Only the owner keeps any rights. The new schema may admit other roles than the old one, and the
//! policies, which name other tables, stay behind.

use std::collections::BTreeSet;
use std::sync::Arc;

use spanner_values::{Error, Result, error, fail};

use super::dependencies::Comparison;
use super::{Definitions, Import, Renumbering, check_name};
use crate::bind::StoredText;
use crate::catalog::{
    Catalog, Class, Kind, MAX_NAME_BYTES, Namespace, Object, Properties, Relation,
    TEMPLATE_DATABASE, Table,
};

/// The OID under which the backup's catalog gets a schema that only the target has.
const NEW_SCHEMA: u32 = u32::MAX - 1;

/// Returns the table with a name in the database of `names`.
pub fn copy(
    import: &Import,
    name: &str,
    names: &Arc<Namespace>,
    oids: &mut Renumbering,
) -> Result<Definitions> {
    let old = find(name, names)?;
    let old_schema = names.catalog.object_name(old.properties.schema);
    let (schema, name) = import.name.split_once('.').unwrap_or((old_schema, &import.name));
    check_name(name)?;
    let database = import.into_database.as_ref().unwrap_or(&import.database);
    let target = target_names(database, oids.target)?;
    let new_schema = permanent_schema(schema, &target)
        .ok_or_else(|| error!(UNDEFINED_SCHEMA, "schema \"{schema}\" does not exist"))?;
    let mut free =
        FreeNames { catalog: oids.target, schema: new_schema.oid, taken: BTreeSet::new() };
    if !free.take(name) {
        fail!(DUPLICATE_TABLE, "a relation or type \"{schema}.{name}\" already exists");
    }

    let mut moved = Catalog::clone(&names.catalog);
    let kind = Kind::Schema { database: names.scope.database, is_temporary: false };
    let stand_in = Object::new(NEW_SCHEMA, schema, kind);
    let place = permanent_schema(schema, names).unwrap_or(&stand_in);
    oids.equate(place, new_schema.oid);
    moved.put_object(place.clone().into());
    let mut definitions = Definitions::default();
    let mut table = Table { name: name.into(), ..detach(old, &mut definitions.warnings) };
    for index in &mut table.indexes {
        index.name = free.derive(&index.name, &old.name, name);
    }
    restrict(&mut table.properties, place.oid);
    for sequence in names.sequences().filter(|it| it.owner.is_some_and(|it| it.0 == old.oid)) {
        let mut sequence = Relation::Sequence(sequence.clone());
        let (own, properties) = sequence.header_mut();
        *own = free.derive(own, &old.name, name);
        restrict(properties, place.oid);
        moved.put(sequence.clone());
        definitions.relations.push(sequence);
    }
    moved.put(Relation::Table(table.clone().into()));
    let moved = Namespace::of_stored_texts(&moved.into(), names.scope.database);
    for text in table.texts() {
        let literals = StoredText::Expression(old, text).analyze(names).literals;
        *text = literals.respell(text, &moved)?;
    }

    Comparison::new(names, &target, oids).check_table(&table)?;
    definitions.relations.push(Relation::Table(table.into()));
    for relation in &mut definitions.relations {
        *relation = oids.relation(relation.clone());
        definitions.subject = relation.oid();
    }
    check_texts(&definitions, &target)?;
    Ok(definitions)
}

/// The names in a schema that nothing has yet.
struct FreeNames<'a> {
    catalog: &'a Catalog,
    schema: u32,
    taken: BTreeSet<String>,
}

impl FreeNames<'_> {
    fn take(&mut self, name: &str) -> bool {
        self.catalog.lookup(self.schema, name).is_none()
            && self.catalog.object_named(Class::Type(self.schema), name).is_none()
            && self.taken.insert(name.into())
    }

    /// Takes a name for an index or a sequence: `new_pkey` for `old_pkey`.
    fn derive(&mut self, name: &str, old_table: &str, new_table: &str) -> String {
        let suffix = name.strip_prefix(&format!("{old_table}_")).unwrap_or(name);
        let stem = format!("{new_table}_{suffix}");
        let mut number = 0;
        loop {
            let end = if number == 0 { String::new() } else { number.to_string() };
            let name =
                stem[..stem.floor_char_boundary(MAX_NAME_BYTES - end.len())].to_owned() + &end;
            if self.take(&name) {
                return name;
            }
            number += 1;
        }
    }
}

fn find<'a>(written: &str, names: &'a Namespace) -> Result<&'a Table> {
    let (schema, name) = written.split_once('.').unwrap_or(("public", written));
    let found = permanent_schema(schema, names).and_then(|it| names.catalog.lookup(it.oid, name));
    let table = match found {
        Some((Relation::Table(table), oid)) if oid == table.oid && table.materialized.is_none() => {
            table
        }
        Some(_) => fail!(WRONG_OBJECT, "\"{schema}.{name}\" is not a table"),
        None => fail!(UNDEFINED_TABLE, "the backup has no table \"{schema}.{name}\""),
    };
    if table.is_partitioned() {
        fail!(UNSUPPORTED, "\"{name}\" is partitioned: restore one partition, or its database");
    }
    Ok(table)
}

fn target_names(name: &str, target: &Catalog) -> Result<Arc<Namespace>> {
    let Some(database) = target.object_named(Class::Database, name) else {
        fail!(UNDEFINED_DATABASE, "database \"{name}\" does not exist");
    };
    if database.oid == TEMPLATE_DATABASE {
        return Err(Error::unsupported("changing the contents of template1"));
    }
    Ok(Namespace::of_stored_texts(&target.clone().into(), database.oid))
}

fn permanent_schema<'a>(name: &str, names: &'a Namespace) -> Option<&'a Object> {
    let schema = names.catalog.object_named(Class::Schema(names.scope.database), name)?;
    if schema.is_temporary_schema() { None } else { Some(schema) }
}

/// Returns a table without its ties to others, and names each of those in a warning.
fn detach(old: &Table, warnings: &mut Vec<String>) -> Table {
    let mut table = old.clone();
    let mut lacks = |what: String| warnings.push(format!("the new table lacks {what}"));
    table.foreign_keys.drain(..).for_each(|it| lacks(format!("the foreign key {}", it.name)));
    table.triggers.drain(..).for_each(|it| lacks(format!("the trigger {}", it.name)));
    table.policies.drain(..).for_each(|it| lacks(format!("the policy {}", it.name)));
    if table.properties.grants.iter().flatten().any(|it| it.grantee != old.properties.owner) {
        lacks("the grants to others than its owner".into());
    }
    if table.partition.take().is_some() {
        lacks("the bounds of its partition, and belongs to no partitioned table".into());
    }
    table.indexes.iter_mut().for_each(|it| it.inherited_from = None);
    table
}

/// Moves a relation to a schema, and leaves only its owner's rights.
fn restrict(properties: &mut Properties, schema: u32) {
    properties.schema = schema;
    if let Some(grants) = &mut properties.grants {
        grants.retain(|it| it.grantee == properties.owner && it.grantor.is_none());
    }
}

/// Fails if an expression of the new table names something that the target lacks.
fn check_texts(definitions: &Definitions, target: &Namespace) -> Result<()> {
    let mut catalog = Catalog::clone(&target.catalog);
    definitions.relations.iter().for_each(|relation| catalog.put(relation.clone()));
    let names = Namespace::of_stored_texts(&catalog.into(), target.scope.database);
    let table = names.catalog.table(definitions.subject)?;
    for text in Table::clone(table).texts() {
        if !StoredText::Expression(table, text).analyze(&names).is_valid {
            fail!(
                UNDEFINED_OBJECT,
                "the expression {text} needs something that the target database lacks. Create \
                 that, or restore the whole database"
            );
        }
    }
    Ok(())
}
