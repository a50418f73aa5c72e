//! The rows of the tables that describe schemas, databases, roles, extensions and comments.

use std::collections::BTreeMap;

use spanner_values::{Row, Value};

use super::privileges::acl;
use super::{Names, constraints, policies, triggers};
use crate::catalog::layout::class;
use crate::catalog::{
    ALL_DATABASES, Class, EXTENSIONS, Kind, Object, PG_CATALOG, Relation, Role, SUPERUSER, Setting,
    TEMPLATE_DATABASE,
};

/// The extension that every database has, with its version and its description.
const PLPGSQL: (&str, &str, &str) = ("plpgsql", "1.0", "PL/pgSQL procedural language");
const PLPGSQL_OID: u32 = 13_559;

pub fn schemas(names: &Names) -> Vec<Row> {
    let schemas = names.objects().filter(|it| matches!(it.kind, Kind::Schema { .. }));
    schemas.map(|it| owned(names, it)).collect()
}

pub fn databases(names: &Names) -> Vec<Row> {
    let describe = |it: &Object| {
        let is_template = it.oid == TEMPLATE_DATABASE;
        row![it.oid, &it.name, it.properties.owner, is_template, acl(names, &it.properties)]
    };
    names.objects().filter(|it| it.class() == Class::Database).map(|it| describe(it)).collect()
}

pub fn extensions(names: &Names) -> Vec<Row> {
    let rows = names.objects().filter_map(|it| {
        let Kind::Extension { version, .. } = &it.kind else { return None };
        Some(row![it.oid, &it.name, it.properties.owner, it.properties.schema, true, version])
    });
    let (name, version, _) = PLPGSQL;
    [row![PLPGSQL_OID, name, SUPERUSER, PG_CATALOG, false, version]]
        .into_iter()
        .chain(rows)
        .collect()
}

pub fn available_extensions(names: &Names) -> Vec<Row> {
    let describe = |(name, version, comment)| {
        row![name, version, names.extension(name).map(|_| version), comment]
    };
    let (name, version, comment) = PLPGSQL;
    [row![name, version, version, comment]].into_iter().chain(EXTENSIONS.map(describe)).collect()
}

pub fn roles(names: &Names) -> Vec<Row> {
    let rows = all_roles(names).map(|(object, it)| {
        row![
            &object.name,
            it.is_superuser,
            it.inherits,
            it.creates_roles,
            it.creates_databases,
            it.logs_in,
            it.replicates,
            it.valid_until,
            it.bypasses_policies,
            by_database(&it.settings).remove(&ALL_DATABASES),
            object.oid,
        ]
    });
    rows.collect()
}

pub fn roles_with_verifiers(names: &Names) -> Vec<Row> {
    let rows = all_roles(names).map(|(object, it)| {
        row![
            object.oid,
            &object.name,
            it.is_superuser,
            it.inherits,
            it.creates_roles,
            it.creates_databases,
            it.logs_in,
            it.replicates,
            it.bypasses_policies,
            it.verifier.as_ref(),
            it.valid_until,
        ]
    });
    rows.collect()
}

pub fn users(names: &Names) -> Vec<Row> {
    let rows = all_roles(names).filter(|it| it.1.logs_in).map(|(object, it)| {
        row![
            &object.name,
            object.oid,
            it.creates_databases,
            it.is_superuser,
            it.replicates,
            it.bypasses_policies,
            it.valid_until,
            by_database(&it.settings).remove(&ALL_DATABASES),
        ]
    });
    rows.collect()
}

pub fn memberships(names: &Names) -> Vec<Row> {
    let mut rows = Vec::new();
    for (member, attributes) in all_roles(names) {
        for role in attributes.member_of.iter().filter_map(|it| names.catalog.object(*it)) {
            let is_admin = role.properties.administrators().any(|it| it == member.oid);
            rows.push(row![role.oid, member.oid, is_admin]);
        }
    }
    rows
}

pub fn stored_settings(names: &Names) -> Vec<Row> {
    let mut rows = Vec::new();
    for object in names.objects() {
        match &object.kind {
            Kind::Database { settings } => {
                rows.extend(by_database(settings).into_values().map(|it| row![object.oid, 0, it]));
            }
            Kind::Role(role) => {
                let lists = by_database(&role.settings).into_iter();
                rows.extend(lists.map(|(database, list)| row![database, object.oid, list]));
            }
            _ => {}
        }
    }
    rows
}

pub fn descriptions(names: &Names) -> Vec<Row> {
    let mut rows = vec![row![PLPGSQL_OID, class::EXTENSION, 0, PLPGSQL.2]];
    let mut add = |oid: u32, class: u32, number: usize, comment: Option<&String>| {
        rows.extend(comment.map(|text| row![oid, class, number, text]));
    };
    for relation in names.relations() {
        add(relation.oid(), class::RELATION, 0, relation.properties().comment.as_ref());
        for (place, it) in relation.columns().iter().enumerate().filter(|it| !it.1.is_dropped) {
            add(relation.oid(), class::RELATION, place + 1, it.comment.as_ref());
        }
    }
    for (_, index) in names.indexes() {
        add(index.oid, class::RELATION, 0, index.comment.as_ref());
    }
    for constraint in constraints::all(names) {
        add(constraint.oid, class::CONSTRAINT, 0, constraint.comment());
    }
    for (_, trigger) in triggers::all(names) {
        add(trigger.oid, class::TRIGGER, 0, trigger.comment.as_ref());
    }
    for (_, policy) in policies::all(names) {
        add(policy.oid, policies::CLASS, 0, policy.comment.as_ref());
    }
    for object in names.objects().filter(|it| !is_shared(it)) {
        add(object.oid, class_of(object), 0, object.properties.comment.as_ref());
    }
    rows
}

pub fn shared_descriptions(names: &Names) -> Vec<Row> {
    let shared = names.objects().filter(|it| is_shared(it));
    shared
        .filter_map(|it| Some(row![it.oid, class_of(it), it.properties.comment.as_ref()?]))
        .collect()
}

/// Returns the grants that the system's schemas begin with. pg_dump writes only what differs.
pub fn initial_privileges(names: &Names) -> Vec<Row> {
    let schemas = Object::built_in().into_iter().filter(|it| class_of(it) == class::SCHEMA);
    schemas.map(|it| row![it.oid, acl(names, &it.properties)]).collect()
}

/// Returns the comment on the object with an OID. Without a class, it can be of any kind.
pub fn comment(
    names: &Names,
    oid: u32,
    wanted: Option<u32>,
    is_of_cluster: bool,
) -> Option<&String> {
    let accepts = |class| wanted.is_none_or(|it| it == class);
    if let Some(object) = names.catalog.object(oid) {
        let is_wanted = accepts(class_of(object)) && is_shared(object) == is_of_cluster;
        return if is_wanted { object.properties.comment.as_ref() } else { None };
    } else if is_of_cluster {
        return None;
    } else if let Some((_, trigger)) = triggers::all(names).find(|it| it.1.oid == oid) {
        return if accepts(class::TRIGGER) { trigger.comment.as_ref() } else { None };
    } else if let Some((_, policy)) = policies::all(names).find(|it| it.1.oid == oid) {
        return if accepts(policies::CLASS) { policy.comment.as_ref() } else { None };
    } else if !accepts(class::RELATION) {
        return constraints::all(names)
            .find(|it| it.oid == oid && accepts(class::CONSTRAINT))?
            .comment();
    }
    match names.catalog.relations.get(&oid).map(Relation::properties) {
        Some(properties) => properties.comment.as_ref(),
        None => match names.indexes().find(|it| it.1.oid == oid) {
            Some((_, index)) => index.comment.as_ref(),
            None => constraints::all(names).find(|it| it.oid == oid && wanted.is_none())?.comment(),
        },
    }
}

pub fn class_of(object: &Object) -> u32 {
    match object.class() {
        Class::Database => class::DATABASE,
        Class::Role | Class::FormerRole => class::ROLE,
        Class::Schema(_) => class::SCHEMA,
        Class::Extension(_) => class::EXTENSION,
        Class::Type(_) => class::TYPE,
        Class::Routine(_) => class::ROUTINE,
    }
}

fn is_shared(object: &Object) -> bool {
    matches!(object.class(), Class::Database | Class::Role)
}

fn owned(names: &Names, object: &Object) -> Row {
    row![object.oid, &object.name, object.properties.owner, acl(names, &object.properties)]
}

fn all_roles(names: &Names) -> impl Iterator<Item = (&Object, &Role)> {
    names.objects().filter_map(|it| Some((&**it, it.role()?)))
}

/// Returns settings as `NAME=VALUE`, by the database in which they apply.
fn by_database(settings: &[Setting]) -> BTreeMap<u32, Vec<Value>> {
    let mut lists = BTreeMap::<u32, Vec<Value>>::new();
    for it in settings {
        let name = crate::settings::spelling(&it.name);
        lists.entry(it.database).or_default().push(format!("{name}={}", it.value).into());
    }
    lists
}
