//! All definitions of the cluster, by their OIDs and by their names.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use spanner_values::{Result, fail, quote_name};

use super::format::{self, Entry};
use super::object::{Class, Kind, Object};
use super::relation::{FIRST_OID, ForeignKey, Index, Relation, Sequence, Table, View};
use super::rights::Properties;
use super::routine::Routine;

/// The key of the header. The commit of every change of the catalog locks and writes it.
pub const HEADER_KEY: &[u8] = &[0; 4];

/// Every definition at one time, of all databases.
#[derive(Clone, Debug)]
pub struct Catalog {
    pub header: Header,
    pub relations: BTreeMap<u32, Relation>,
    pub objects: BTreeMap<u32, Arc<Object>>,
    /// For the name of a relation or an index, and each schema that has it, the OID of the relation
    /// that holds it, and its own.
    names: HashMap<String, BTreeMap<u32, (u32, u32)>>,
    object_names: BTreeMap<Class, BTreeMap<String, u32>>,
    /// The OIDs of the routines with each name, in all schemas.
    routine_names: BTreeMap<String, BTreeSet<u32>>,
}

#[derive(Clone, Copy, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct Header {
    /// The number of transactions that have changed the catalog.
    pub version: u64,
    pub assigned_oids: u32,
}

impl Default for Catalog {
    fn default() -> Catalog {
        let mut catalog = Catalog {
            header: Header::default(),
            relations: BTreeMap::new(),
            objects: BTreeMap::new(),
            names: HashMap::new(),
            object_names: BTreeMap::new(),
            routine_names: BTreeMap::new(),
        };
        Object::built_in().into_iter().for_each(|it| catalog.put_object(it.into()));
        catalog
    }
}

impl Catalog {
    /// Decodes the keys of the catalog.
    pub fn decode(entries: &[(Bytes, Bytes)]) -> Result<Catalog> {
        let mut catalog = Catalog::default();
        for (key, value) in entries {
            if key == HEADER_KEY {
                catalog.header = format::decode(value)?;
                continue;
            }
            match format::decode_entry(value)? {
                Entry::Relation(relation) => catalog.put(relation),
                Entry::Object(object) => catalog.put_object(object),
                Entry::Dropped(oid) => catalog.remove(oid),
            }
        }
        Ok(catalog)
    }

    /// Returns the keys of the objects that differ in another catalog, with their values.
    pub fn object_changes(&self, base: &Catalog) -> Vec<(Bytes, Option<Bytes>)> {
        let mut changes = Vec::new();
        for oid in base.objects.keys().filter(|oid| !self.objects.contains_key(oid)) {
            // A built-in object without a key would exist.
            let mark = if *oid < FIRST_OID { Some(format::encode_dropped(*oid)) } else { None };
            changes.push((relation_key(*oid), mark));
        }
        for (oid, object) in &self.objects {
            if base.objects.get(oid) != Some(object) {
                changes.push((relation_key(*oid), Some(format::encode_object(object))));
            }
        }
        changes
    }

    /// Adds or replaces a relation.
    pub fn put(&mut self, relation: Relation) {
        let oid = relation.oid();
        self.remove(oid);
        for (name, own) in relation.names() {
            let schemas = self.names.entry(name.into()).or_default();
            schemas.insert(relation.properties().schema, (oid, own));
        }
        self.relations.insert(oid, relation);
    }

    /// Adds or replaces an object.
    pub fn put_object(&mut self, object: Arc<Object>) {
        self.remove(object.oid);
        let name = object.name.clone();
        if let Class::Routine(_) = object.class() {
            self.routine_names.entry(name).or_default().insert(object.oid);
        } else {
            self.object_names.entry(object.class()).or_default().insert(name, object.oid);
        }
        self.objects.insert(object.oid, object);
    }

    /// Removes a relation or an object.
    pub fn remove(&mut self, oid: u32) {
        if let Some(old) = self.relations.remove(&oid) {
            for (name, _) in old.names() {
                let Some(schemas) = self.names.get_mut(name) else { continue };
                schemas.remove(&old.properties().schema);
                if schemas.is_empty() {
                    self.names.remove(name);
                }
            }
        } else if let Some(old) = self.objects.remove(&oid) {
            if let Some(names) = self.object_names.get_mut(&old.class())
                && names.get(&old.name) == Some(&oid)
            {
                names.remove(&old.name);
            } else if let Some(oids) = self.routine_names.get_mut(&old.name)
                && oids.remove(&oid)
                && oids.is_empty()
            {
                self.routine_names.remove(&old.name);
            }
        }
    }

    /// Returns the routines with a name, in all schemas.
    pub fn routines_named(
        &self,
        name: &str,
    ) -> impl Iterator<Item = (&Arc<Object>, &Routine)> + use<'_> {
        let objects =
            self.routine_names.get(name).into_iter().flatten().map(|it| &self.objects[it]);
        objects.filter_map(|it| Some((it, it.routine()?)))
    }

    pub fn has_routines(&self) -> bool {
        !self.routine_names.is_empty()
    }

    /// Returns the relation that has this name, or has an index with it, and the name's OID.
    pub fn lookup(&self, schema: u32, name: &str) -> Option<(&Relation, u32)> {
        let (holder, own) = self.names.get(name)?.get(&schema)?;
        Some((self.relations.get(holder)?, *own))
    }

    /// Returns the results of [`Self::lookup`] in all schemas.
    pub fn lookup_everywhere(&self, name: &str) -> impl Iterator<Item = (&Relation, u32)> {
        let places = self.names.get(name).into_iter().flat_map(BTreeMap::values);
        places.filter_map(|(holder, own)| Some((self.relations.get(holder)?, *own)))
    }

    pub fn object(&self, oid: u32) -> Option<&Object> {
        self.objects.get(&oid).map(|it| &**it)
    }

    pub fn object_named(&self, class: Class, name: &str) -> Option<&Object> {
        self.object(*self.object_names.get(&class)?.get(name)?)
    }

    /// Returns the name of a schema, a role or a database. It is empty if that is gone.
    pub fn object_name(&self, oid: u32) -> &str {
        self.object(oid).map_or("", |it| &it.name)
    }

    /// Returns the properties of a relation or an object.
    pub fn properties(&self, oid: u32) -> Option<&Properties> {
        let of_relation = self.relations.get(&oid).map(Relation::properties);
        of_relation.or_else(|| self.object(oid).map(|it| &it.properties))
    }

    /// Returns the database of a schema. One that is gone is in none that exists.
    pub fn database_of(&self, schema: u32) -> u32 {
        match self.object(schema).map(|it| &it.kind) {
            Some(Kind::Schema { database, .. }) => *database,
            _ => u32::MAX,
        }
    }

    pub fn is_temporary(&self, object: &Properties) -> bool {
        self.object(object.schema).is_some_and(Object::is_temporary_schema)
    }

    /// Returns the schema and the name of a relation, an index, a type or a routine.
    pub fn place_of(&self, oid: u32) -> Option<(u32, &str)> {
        if let Some(relation) = self.relations.get(&oid) {
            return Some((relation.properties().schema, relation.identity().0));
        } else if let Some(object) = self.object(oid) {
            let (Class::Type(schema) | Class::Routine(schema)) = object.class() else {
                return None;
            };
            return Some((schema, &object.name));
        }
        let (table, index) = self.indexes().find(|it| it.1.oid == oid)?;
        Some((table.properties.schema, &index.name))
    }

    /// Returns the quoted schema and name of a relation, an index or a type.
    pub fn qualified_name(&self, oid: u32) -> Option<String> {
        let (schema, name) = self.place_of(oid)?;
        Some(format!("{}.{}", quote_name(self.object_name(schema)), quote_name(name)))
    }

    pub fn table(&self, oid: u32) -> Result<&Arc<Table>> {
        match self.relations.get(&oid) {
            Some(Relation::Table(table)) => Ok(table),
            _ => fail!(UNDEFINED_TABLE, "table with OID {oid} does not exist"),
        }
    }

    pub fn tables(&self) -> impl Iterator<Item = &Arc<Table>> {
        self.relations
            .values()
            .filter_map(|it| if let Relation::Table(it) = it { Some(it) } else { None })
    }

    pub fn sequences(&self) -> impl Iterator<Item = &Arc<Sequence>> {
        self.relations
            .values()
            .filter_map(|it| if let Relation::Sequence(it) = it { Some(it) } else { None })
    }

    pub fn views(&self) -> impl Iterator<Item = &Arc<View>> {
        self.relations
            .values()
            .filter_map(|it| if let Relation::View(it) = it { Some(it) } else { None })
    }

    /// Returns the queries of all views and materialized views.
    pub fn queries(&self) -> impl Iterator<Item = Arc<View>> {
        self.relations.values().filter_map(Relation::query)
    }

    pub fn indexes(&self) -> impl Iterator<Item = (&Arc<Table>, &Index)> {
        self.tables().flat_map(|table| table.indexes.iter().map(move |index| (table, index)))
    }

    pub fn foreign_keys(&self) -> impl Iterator<Item = (&Arc<Table>, &ForeignKey)> {
        self.tables().flat_map(|table| table.foreign_keys.iter().map(move |key| (table, key)))
    }
}

pub fn relation_key(oid: u32) -> Bytes {
    [HEADER_KEY, &oid.to_be_bytes()].concat().into()
}

/// Returns the key with the time at which the lease of a temporary schema was renewed.
pub fn lease_key(schema: u32) -> Bytes {
    Bytes::copy_from_slice(&schema.to_be_bytes())
}

/// Returns the key with the last result of `txid_current`. It is the first after the catalog.
pub fn transaction_counter_key() -> Bytes {
    Bytes::from_static(&[0, 0, 0, 1, 0])
}
