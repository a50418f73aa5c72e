//! The locks that a change of the catalog needs, as far as they follow from its result.
//!
//! Two changes whose locks are compatible have the same result in either order:
//!
//! | a change of | locks | and shares |
//! |---|---|---|
//! | a relation | its names, and those of the tables above it | each name that it begins to use |
//! | a new or temporary type, routine or schema | its name | the same |
//! | any other of those, or an extension | its database | |
//! | a database | that | |
//! | a role | the cluster | |
//!
//! Each also shares its schema's name, its database and the cluster. So no lock needs to name the
//! types, routines and roles that a definition uses. A use that existed before needs no lock
//! either: a drop or a rename of the used object finds it, and changes the user or fails.

use std::collections::BTreeMap;

use spanner_keys::Lock;

use super::{
    ALL_DATABASES, Catalog, Class, FIRST_OID, Key, Kind, Language, Object, Relation, Routine, View,
};

/// The container of the names of databases.
const CLUSTER: u32 = 0;

/// A part of the catalog. Transactions lock these in their order.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Target {
    Cluster,
    Database(u32),
    /// A name in a schema, a database or the cluster. It may be free.
    Name {
        container: u32,
        name: String,
    },
    /// The use of a relation by transactions that will need the header. Only a commit excludes it.
    Use(u32),
}

/// Targets, each with its strongest mode.
#[derive(Clone, Default, Debug)]
pub struct CatalogLocks(BTreeMap<Target, Lock>);

impl CatalogLocks {
    /// Returns the locks of the changes between two catalogs. Other transactions can use only the
    /// objects in `committed`.
    pub fn of_changes(before: &Catalog, after: &Catalog, committed: &Catalog) -> CatalogLocks {
        let mut locks = CatalogLocks::default();
        for oid in before.changed_relations(after) {
            let old = before.relations.get(&oid);
            if let Some(old) = old {
                locks.add_relation(before, old);
            }
            if let Some(new) = after.relations.get(&oid) {
                locks.add_relation(after, new);
                locks.share_new_uses(after, old, new);
            }
        }
        for oid in before.changed_objects(after) {
            let is_new = committed.object(oid).is_none();
            for catalog in [before, after] {
                if let Some(object) = catalog.object(oid) {
                    locks.add_object(catalog, object, is_new);
                }
            }
        }
        locks
    }

    pub fn iter(&self) -> impl Iterator<Item = (&Target, Lock)> {
        self.0.iter().map(|(target, lock)| (target, *lock))
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns whether another transaction could not have the others at the same time.
    pub fn excludes(&self, others: &CatalogLocks) -> bool {
        let is_excluded = |(target, lock): (&Target, Lock)| {
            self.0.get(target).is_some_and(|own| lock.max(*own) == Lock::Exclusive)
        };
        others.iter().any(is_excluded)
    }

    /// Removes the locks that some others cover.
    pub fn without(mut self, held: &CatalogLocks) -> CatalogLocks {
        self.0.retain(|target, lock| held.0.get(target).is_none_or(|own| *own < *lock));
        self
    }

    pub fn extend(&mut self, others: CatalogLocks) {
        others.0.into_iter().for_each(|(target, lock)| self.add(target, lock));
    }

    pub fn add_database(&mut self, database: u32, lock: Lock) {
        self.add(Target::Cluster, if database == ALL_DATABASES { lock } else { Lock::Shared });
        self.add(Target::Database(database), lock);
    }

    /// Adds a name in a schema, which must then stay.
    pub fn add_name(&mut self, catalog: &Catalog, schema: u32, name: &str, lock: Lock) {
        let database = catalog.database_of(schema);
        self.add_database(database, Lock::Shared);
        self.add(Target::name(database, catalog.object_name(schema)), Lock::Shared);
        self.add(Target::name(schema, name), lock);
    }

    /// Adds the locks for any change of a relation.
    pub fn add_relation(&mut self, catalog: &Catalog, relation: &Relation) {
        for (name, _) in relation.names() {
            self.add_name(catalog, relation.properties().schema, name, Lock::Exclusive);
        }
        if let Relation::Table(table) = relation {
            for above in catalog.ancestors(table) {
                self.add_name(catalog, above.properties.schema, &above.name, Lock::Exclusive);
            }
        }
    }

    pub fn add_use(&mut self, relation: u32, lock: Lock) {
        self.add(Target::Use(relation), lock);
    }

    fn add(&mut self, target: Target, lock: Lock) {
        let own = self.0.entry(target).or_insert(lock);
        *own = lock.max(*own);
    }

    fn add_object(&mut self, catalog: &Catalog, object: &Object, is_new: bool) {
        let database = match object.class() {
            Class::Role | Class::FormerRole => return self.add(Target::Cluster, Lock::Exclusive),
            Class::Database => {
                self.add(Target::name(CLUSTER, &object.name), Lock::Exclusive);
                return self.add_database(object.oid, Lock::Exclusive);
            }
            Class::Extension(database) => return self.add_database(database, Lock::Exclusive),
            Class::Schema(database) => {
                self.add(Target::name(database, &object.name), Lock::Exclusive);
                database
            }
            Class::Type(schema) | Class::Routine(schema) => {
                self.add_name(catalog, schema, &object.name, Lock::Exclusive);
                catalog.database_of(schema)
            }
        };
        let is_temporary = object.is_temporary_schema() || catalog.is_temporary(&object.properties);
        if !is_new && !is_temporary {
            return self.add_database(database, Lock::Exclusive);
        }
        self.add_database(database, Lock::Shared);
        match &object.kind {
            Kind::Routine(routine) => {
                routine.types().for_each(|oid| self.share(catalog, oid));
                self.share_names(catalog, database, routine_texts(routine));
            }
            Kind::Domain(domain) => {
                let texts = domain.checks.iter().map(|it| &it.text).chain(&domain.base.default);
                self.share_names(catalog, database, texts.collect());
            }
            _ => {}
        }
    }

    fn share_new_uses(&mut self, catalog: &Catalog, old: Option<&Relation>, new: &Relation) {
        let database = catalog.database_of(new.properties().schema);
        let old_texts = old.map(relation_texts).unwrap_or_default();
        let mut texts = relation_texts(new);
        texts.retain(|it| !old_texts.contains(it));
        self.share_names(catalog, database, texts);
        let old_uses = old.map(used_relations).unwrap_or_default();
        for oid in used_relations(new).into_iter().filter(|it| !old_uses.contains(it)) {
            self.share(catalog, oid);
        }
        // It must fence a table of `public` that it hides.
        if let Some(public) = catalog.object_named(Class::Schema(database), "public")
            && !catalog.is_temporary(new.properties())
            && old.is_none_or(|it| it.identity() != new.identity())
        {
            self.add(Target::name(public.oid, new.identity().0), Lock::Shared);
        }
    }

    /// Shares the name of the object with an OID, if a user has created one.
    fn share(&mut self, catalog: &Catalog, oid: u32) {
        if (FIRST_OID..=FIRST_OID + catalog.header.assigned_oids).contains(&oid)
            && let Some((schema, name)) = catalog.place_of(oid)
        {
            self.add(Target::name(schema, name), Lock::Shared);
        }
    }

    /// Shares all that the words of stored texts may mean. A free name counts too, because a new
    /// function with it could take over a call.
    fn share_names<'a>(&mut self, catalog: &'a Catalog, database: u32, mut texts: Vec<&'a String>) {
        let mut inlined = Vec::new();
        while let Some(text) = texts.pop() {
            for word in spanner_syntax::possible_names(text) {
                if let Ok(oid) = word.name.parse() {
                    self.share(catalog, oid);
                }
                let schema = word.schema.as_deref().unwrap_or("public");
                let Some(schema) = catalog.object_named(Class::Schema(database), schema) else {
                    continue;
                };
                self.add(Target::name(schema.oid, &word.name), Lock::Shared);
                // An index may hold the results of a function's body.
                for (object, routine) in catalog.routines_named(&word.name) {
                    if object.properties.schema == schema.oid && !inlined.contains(&object.oid) {
                        inlined.push(object.oid);
                        texts.extend(routine_texts(routine));
                    }
                }
            }
        }
    }
}

impl Target {
    fn name(container: u32, name: &str) -> Target {
        Target::Name { container, name: name.into() }
    }
}

/// Returns the texts of a routine on which a definition can depend. PL/pgSQL is never inlined.
fn routine_texts(routine: &Routine) -> Vec<&String> {
    let mut texts = Vec::from_iter(routine.parameters.iter().flat_map(|it| &it.default));
    if routine.language == Language::Sql {
        texts.push(&routine.body);
    }
    texts
}

fn relation_texts(relation: &Relation) -> Vec<&String> {
    let mut texts = Vec::from_iter(query_of(relation).map(|it| &it.text));
    let Relation::Table(table) = relation else { return texts };
    let index_keys = table.indexes.iter().flat_map(|it| &it.keys).map(|(key, _)| key);
    for key in index_keys.chain(table.partitioning.iter().flat_map(|it| &it.keys)) {
        if let Key::Expression(text) = key {
            texts.push(text);
        }
    }
    texts.extend(table.indexes.iter().flat_map(|it| &it.predicate));
    texts.extend(table.checks.iter().map(|it| &it.text));
    texts.extend(table.columns.iter().flat_map(|it| &it.default));
    texts.extend(table.policies.iter().flat_map(|it| it.conditions()));
    texts.extend(table.triggers.iter().flat_map(|it| &it.condition));
    texts
}

/// Returns the relations that a definition names by their OIDs.
fn used_relations(relation: &Relation) -> Vec<u32> {
    let uses = query_of(relation).into_iter().flat_map(|it| &it.uses);
    let mut oids = Vec::from_iter(uses.map(|(oid, _)| *oid));
    match relation {
        Relation::Table(table) => oids.extend(table.foreign_keys.iter().map(|it| it.parent)),
        Relation::Sequence(sequence) => oids.extend(sequence.owner.map(|(table, _)| table)),
        Relation::View(_) => {}
    }
    oids
}

fn query_of(relation: &Relation) -> Option<&View> {
    match relation {
        Relation::Table(table) => table.materialized.as_ref().map(|it| &*it.query),
        Relation::View(view) => Some(view),
        Relation::Sequence(_) => None,
    }
}
