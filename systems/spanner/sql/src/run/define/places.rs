//! Finds the objects that a definition names, and the places of new ones.

use std::sync::Arc;

use spanner_keys::Lock;
use spanner_syntax::ast::{Name, ObjectKind};
use spanner_values::{Error, Result, code, error, fail};

use crate::catalog::{
    ALL_DATABASES, Class, MAX_NAME_BYTES, Object, Properties, Relation, TEMPORARY_SCHEMA, Table,
    privilege,
};
use crate::run::SessionState;

/// The schema and the name of a new relation or type.
pub struct Place {
    pub schema: u32,
    pub name: String,
}

/// A relation, and the OID of the name that has found it: its own, or that of its index.
pub struct Found {
    pub relation: Relation,
    pub own: u32,
}

impl SessionState {
    /// Returns the place of a new relation. If that is taken, it is an error or a notice.
    pub(super) fn free_place(&mut self, name: &Name, is_optional: bool) -> Result<Option<Place>> {
        let schema = self.creation_schema(name.schema.as_deref())?;
        let is_free = self.is_free(schema, &name.name, is_optional)?;
        Ok(if is_free { Some(Place { schema, name: name.name.clone() }) } else { None })
    }

    /// Returns the schema with a name, or else the first of the path. The role must have CREATE.
    pub(super) fn creation_schema(&mut self, name: Option<&str>) -> Result<u32> {
        let first = self.settings.search_path().first().map(String::as_str);
        if name.or(first) == Some(TEMPORARY_SCHEMA) {
            return self.temporary_schema();
        }
        let names = self.namespace();
        let schema = match (name, names.scope.path.first()) {
            (Some(name), _) => names.find_schema(name)?,
            (None, Some(first)) => names.catalog.object(*first).expect("The path has schemas."),
            (None, None) => fail!(UNDEFINED_SCHEMA, "no schema has been selected to create in"),
        };
        if names.scope.temporary == Some(schema.oid) {
            return Ok(schema.oid);
        } else if schema.is_temporary_schema() {
            fail!(
                TABLE_DEFINITION,
                "cannot create relations in temporary schemas of other sessions"
            );
        } else if schema.class() == Class::Schema(ALL_DATABASES) {
            fail!(PRIVILEGE, "permission denied for schema {}", schema.name);
        }
        names.check_object(schema, privilege::CREATE).map(|()| schema.oid)
    }

    /// Fails unless the current role may add names to the schema of an object that it owns.
    pub(super) fn check_creation(&self, schema: u32) -> Result<()> {
        let names = self.namespace();
        match names.catalog.object(schema) {
            Some(schema) if !schema.is_temporary_schema() => {
                names.check_object(schema, privilege::CREATE)
            }
            _ => Ok(()),
        }
    }

    /// Returns the schema of SET SCHEMA.
    pub(super) fn new_schema(&mut self, object: &Properties, name: &str) -> Result<u32> {
        let schema = self.creation_schema(Some(name))?;
        let catalog = self.catalog();
        if catalog.is_temporary(object)
            || catalog.object(schema).is_some_and(Object::is_temporary_schema)
        {
            fail!(UNSUPPORTED, "cannot move objects into or out of temporary schemas");
        }
        Ok(schema)
    }

    /// Returns whether a relation can take a name. If not, that is an error or a notice.
    pub(super) fn is_free(&mut self, schema: u32, name: &str, is_optional: bool) -> Result<bool> {
        self.transaction.check_listed_name(name)?;
        let catalog = self.catalog();
        if catalog.lookup(schema, name).is_none() {
            return Ok(true);
        }
        self.transaction.taken_names.add_name(&catalog, schema, name, Lock::Shared);
        let message = format!("relation \"{name}\" already exists");
        self.skip(is_optional, code::DUPLICATE_TABLE, message).map(|()| false)
    }

    /// Prepares for a table, a view or a sequence that takes a free name.
    pub(super) fn claim(&mut self, place: &Place) -> Result<()> {
        let names = self.namespace();
        if let Some(ty) = names.catalog.object_named(Class::Type(place.schema), &place.name) {
            let is_class = ty.composite().is_some();
            let code = if is_class { code::DUPLICATE_TABLE } else { code::DUPLICATE_OBJECT };
            let message = format!("type \"{}\" already exists", place.name);
            return Err(spanner_values::Error::new(code, message));
        }
        // With the default path, sessions learn only from a fence that `$user` now hides a table.
        // Any schema may become that of a user.
        if names.scope.temporary != Some(place.schema)
            && let Some(public) = names.schema("public")
            && public.oid != place.schema
            && let Some((Relation::Table(hidden), _)) =
                names.catalog.lookup(public.oid, &place.name)
        {
            self.edit_table(hidden.oid, |_| {})?;
        }
        Ok(())
    }

    /// Returns the properties of an object that the current role creates.
    pub(super) fn new_properties(&self, schema: u32) -> Properties {
        Properties::new(schema, self.namespace().scope.role)
    }

    /// Returns a table that the current role owns.
    pub(super) fn own_table(&self, name: &Name) -> Result<Arc<Table>> {
        let names = self.namespace();
        let table = names.find_table(name)?;
        names.check_owner(&table.properties, "table", &table.name).map(|()| table.clone())
    }

    /// Returns a relation that the current role owns. If it is missing, that is an error or a
    /// notice. With `takes_any`, it may be of another kind.
    pub(super) fn own_relation(
        &mut self,
        kind: ObjectKind,
        name: &Name,
        is_optional: bool,
        takes_any: bool,
    ) -> Result<Option<Found>> {
        let names = self.namespace();
        let noun = kind.noun();
        let (relation, own) = match names.find(name) {
            Err(error) if error.code == code::UNDEFINED_TABLE => {
                let is_index = kind == ObjectKind::Index && !takes_any;
                let code = if is_index { code::UNDEFINED_OBJECT } else { error.code };
                let missing = Error::new(code, format!("{noun} \"{}\" does not exist", name.name));
                let schema = name.schema.as_ref().and_then(|it| names.find_schema(it).err());
                let error = schema.unwrap_or(missing);
                return self.skip(is_optional, error.code, error.message.clone()).map(|()| None);
            }
            found => found?,
        };
        let actual = if relation.oid() == own { relation.noun() } else { "index" };
        if actual != noun && !takes_any {
            let article = if kind == ObjectKind::Index { "an" } else { "a" };
            fail!(WRONG_OBJECT, "\"{}\" is not {article} {noun}", name.name);
        }
        names.check_owner(relation.properties(), actual, &name.name)?;
        Ok(Some(Found { relation: relation.clone(), own }))
    }

    /// Returns an object that is not a relation.
    pub(super) fn find_object(&self, kind: ObjectKind, name: &Name) -> Result<Object> {
        let names = self.namespace();
        let (class, code) = match kind {
            ObjectKind::Schema => return names.find_schema(&name.name).cloned(),
            ObjectKind::Database => (Class::Database, code::UNDEFINED_DATABASE),
            ObjectKind::Role => (Class::Role, code::UNDEFINED_OBJECT),
            ObjectKind::Extension if name.name == "plpgsql" => {
                return Err(Error::unsupported("a change of the extension plpgsql"));
            }
            ObjectKind::Extension => {
                (Class::Extension(names.scope.database), code::UNDEFINED_OBJECT)
            }
            _ => {
                let found = names.find_type(name)?;
                if kind == ObjectKind::Domain && found.domain().is_none() {
                    fail!(WRONG_OBJECT, "\"{}\" is not a domain", name.name);
                }
                return Ok(found.clone());
            }
        };
        let missing =
            || Error::new(code, format!("{} \"{}\" does not exist", class.noun(), name.name));
        names.catalog.object_named(class, &name.name).cloned().ok_or_else(missing)
    }

    /// Returns such an object if the current role owns it. The caller checks the rights to a role.
    /// If it is missing, that is an error or a notice.
    pub(super) fn own_object(
        &mut self,
        kind: ObjectKind,
        name: &Name,
        is_optional: bool,
    ) -> Result<Option<Object>> {
        let object = match self.find_object(kind, name) {
            Err(error) if error.message.ends_with("does not exist") => {
                return self.skip(is_optional, error.code, error.message.clone()).map(|()| None);
            }
            found => found?,
        };
        if object.class() == Class::Schema(ALL_DATABASES) {
            return Err(error!(UNSUPPORTED, "the schema {} cannot be changed", object.name));
        } else if kind != ObjectKind::Role {
            self.namespace().check_owner(&object.properties, object.noun(), &object.name)?;
        }
        Ok(Some(object))
    }

    /// Returns a name like `t_a_key` that no relation and no constraint of the table has.
    pub(super) fn choose_name(
        &mut self,
        table: &Table,
        columns: &[&str],
        suffix: &str,
    ) -> Result<String> {
        let stem = [&[table.name.as_str()], columns].concat().join("_");
        let catalog = self.catalog();
        let mut number = 0;
        loop {
            let end = if number == 0 { format!("_{suffix}") } else { format!("_{suffix}{number}") };
            let name =
                stem[..stem.floor_char_boundary(MAX_NAME_BYTES - end.len())].to_owned() + &end;
            self.transaction.check_listed_name(&name)?;
            let schema = table.properties.schema;
            if catalog.lookup(schema, &name).is_some() {
                self.transaction.taken_names.add_name(&catalog, schema, &name, Lock::Shared);
            } else if !table.has_constraint(&name) {
                return Ok(name);
            }
            number += 1;
        }
    }
}
