//! The changes between two catalogs, which a transaction carries over to a later one.

use std::collections::{BTreeMap, BTreeSet};

use super::{Catalog, Kind, Object, Relation, TypeOid};

impl Catalog {
    /// Returns the OIDs of the relations that another catalog drops, changes or adds.
    pub fn changed_relations<'a>(&'a self, new: &'a Catalog) -> impl Iterator<Item = u32> {
        differences(&self.relations, &new.relations)
    }

    /// Returns the OIDs of the other objects that another catalog drops, changes or adds.
    pub fn changed_objects<'a>(&'a self, new: &'a Catalog) -> impl Iterator<Item = u32> {
        differences(&self.objects, &new.objects)
    }

    /// Returns the OIDs of all that another catalog changes, with those of their parts.
    pub fn changed_oids(&self, new: &Catalog) -> BTreeSet<u32> {
        let mut oids = BTreeSet::new();
        for oid in self.changed_relations(new).chain(self.changed_objects(new)) {
            oids.insert(oid);
            oids.extend(new.relations.get(&oid).into_iter().flat_map(parts_of_relation));
            oids.extend(new.object(oid).into_iter().flat_map(parts_of_object));
        }
        oids
    }

    /// Returns this catalog with the changes from `base` to `own`. Its header stays.
    pub fn with_changes(&self, base: &Catalog, own: &Catalog) -> Catalog {
        let mut merged = self.clone();
        let changed = Vec::from_iter(base.changed_relations(own).chain(base.changed_objects(own)));
        // A name can move between definitions, so all old ones go first.
        changed.iter().for_each(|oid| merged.remove(*oid));
        for relation in changed.iter().filter_map(|oid| own.relations.get(oid)) {
            let schema = relation.properties().schema;
            let is_free = relation.names().all(|(name, _)| merged.lookup(schema, name).is_none());
            assert!(is_free, "A transaction takes no name that another catalog of it has.");
            merged.put(relation.clone());
        }
        for object in changed.iter().filter_map(|oid| own.objects.get(oid)) {
            merged.put_object(object.clone());
        }
        merged
    }
}

fn parts_of_relation(relation: &Relation) -> Vec<u32> {
    let Relation::Table(table) = relation else { return Vec::new() };
    let mut oids = Vec::from_iter(table.indexes.iter().map(|it| it.oid));
    oids.extend(table.checks.iter().map(|it| it.oid));
    oids.extend(table.foreign_keys.iter().map(|it| it.oid));
    oids.extend(table.triggers.iter().map(|it| it.oid));
    oids.extend(table.policies.iter().map(|it| it.oid));
    oids
}

fn parts_of_object(object: &Object) -> Vec<u32> {
    let array = TypeOid::new(object.oid).array();
    match &object.kind {
        Kind::Enum(_) => vec![array],
        Kind::Domain(domain) => domain.checks.iter().map(|it| it.oid).chain([array]).collect(),
        Kind::Composite(composite) => vec![composite.class, array],
        _ => Vec::new(),
    }
}

fn differences<'a, T: PartialEq>(
    old: &'a BTreeMap<u32, T>,
    new: &'a BTreeMap<u32, T>,
) -> impl Iterator<Item = u32> {
    let dropped = old.keys().filter(|oid| !new.contains_key(oid));
    let changed = new.iter().filter(|(oid, it)| old.get(oid) != Some(it));
    dropped.chain(changed.map(|(oid, _)| oid)).copied()
}
