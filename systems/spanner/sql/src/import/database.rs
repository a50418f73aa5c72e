//! The definitions of a whole database under another name.

use spanner_values::{Result, fail};

use super::{Definitions, Renumbering, check_name};
use crate::catalog::{Class, Kind, Namespace, Object, Role};

/// Returns all that is in the database of a namespace, except its temporary objects.
pub fn copy(name: &str, names: &Namespace, oids: &mut Renumbering) -> Result<Definitions> {
    check_name(name)?;
    if oids.target.object_named(Class::Database, name).is_some() {
        fail!(DUPLICATE_OBJECT, "database \"{name}\" already exists");
    }
    let source = oids.source;
    let database = names.scope.database;
    let is_inside = |schema: u32| {
        source.database_of(schema) == database
            && !source.object(schema).is_some_and(Object::is_temporary_schema)
    };
    let objects = source.objects.values().filter(|it| match it.class() {
        Class::Database => it.oid == database,
        Class::Role | Class::FormerRole => false,
        Class::Schema(_) => is_inside(it.oid),
        Class::Extension(own) => own == database,
        Class::Type(schema) | Class::Routine(schema) => is_inside(schema),
    });
    objects.clone().for_each(|object| oids.add(object));
    let mut definitions = Definitions::default();
    for object in objects {
        let mut object = oids.object(Object::clone(object));
        if object.class() == Class::Database {
            object.name = name.into();
            definitions.subject = object.oid;
        }
        definitions.objects.push(object);
    }
    for relation in source.relations.values().filter(|it| is_inside(it.properties().schema)) {
        definitions.relations.push(oids.relation(relation.clone()));
    }
    for object in source.objects.values() {
        let Some(role) = object.role() else { continue };
        let mut part = role.clone();
        part.settings.retain(|it| it.database == database);
        part.default_grants.retain(|it| it.place == database || is_inside(it.place));
        if !part.settings.is_empty() || !part.default_grants.is_empty() {
            definitions.objects.extend(extend_role(object.oid, part, oids));
        }
    }
    Ok(definitions)
}

/// Returns a role of the target with the settings and default grants that it had in the database.
fn extend_role(mut oid: u32, mut part: Role, oids: &mut Renumbering) -> Option<Object> {
    part.settings.iter_mut().for_each(|it| oids.oid(&mut it.database));
    for defaults in &mut part.default_grants {
        oids.oid(&mut defaults.oid);
        oids.oid(&mut defaults.place);
        oids.grants(&mut defaults.grants);
    }
    // The import fails if the role is missing.
    oids.role(&mut oid);
    let mut object = oids.target.object(oid)?.clone();
    let Kind::Role(role) = &mut object.kind else { return None };
    role.settings.extend(part.settings);
    role.default_grants.extend(part.default_grants);
    Some(object)
}
