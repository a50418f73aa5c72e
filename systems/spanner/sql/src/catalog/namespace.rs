//! The catalog as one session sees it: one database, a search path, and the rights of a role.
//!
//! Stored texts are read in [`Namespace::stored`], which no session can change.

use std::sync::Arc;

use spanner_syntax::ast::Name;
use spanner_values::{Error, Result, Type, error, fail, quote_name};

use super::object::{ALL_DATABASES, Class, FIRST_DATABASE, INFORMATION_SCHEMA, Object, PG_CATALOG};
use super::relation::{ForeignKey, Index, Relation, Sequence, Table, View};
use super::rights::{PUBLIC, SUPERUSER, Securable, privilege};
use super::stored::Catalog;

/// The name that stands for the session's temporary schema.
pub const TEMPORARY_SCHEMA: &str = "pg_temp";

/// The system tables that hide a relation with their name. Earlier releases let users take the
/// names of all others, so those yield. The list never grows.
const HIDING_TABLES: &str = "pg_am pg_attrdef pg_attribute pg_auth_members pg_class pg_collation \
    pg_constraint pg_database pg_depend pg_description pg_enum pg_extension pg_index pg_indexes \
    pg_inherits pg_namespace pg_opclass pg_partitioned_table pg_policy pg_proc pg_publication \
    pg_publication_namespace pg_publication_rel pg_range pg_roles pg_sequence pg_settings \
    pg_statistic_ext pg_tables pg_tablespace pg_trigger pg_type pg_views";

/// The tables of PostgreSQL's `information_schema`. They hide a relation later in the path.
const STANDARD_TABLES: &str = "administrable_role_authorizations applicable_roles attributes \
    character_sets check_constraint_routine_usage check_constraints \
    collation_character_set_applicability collations column_column_usage column_domain_usage \
    column_options column_privileges column_udt_usage columns constraint_column_usage \
    constraint_table_usage data_type_privileges domain_constraints domain_udt_usage domains \
    element_types enabled_roles foreign_data_wrapper_options foreign_data_wrappers \
    foreign_server_options foreign_servers foreign_table_options foreign_tables \
    information_schema_catalog_name key_column_usage parameters referential_constraints \
    role_column_grants role_routine_grants role_table_grants role_udt_grants role_usage_grants \
    routine_column_usage routine_privileges routine_routine_usage routine_sequence_usage \
    routine_table_usage routines schemata sequences sql_features sql_implementation_info \
    sql_parts sql_sizing table_constraints table_privileges tables transforms \
    triggered_update_columns triggers udt_privileges usage_privileges user_defined_types \
    user_mapping_options user_mappings view_column_usage view_routine_usage view_table_usage \
    views";

/// The facts of a session on which the meaning of a name depends. Equal ones can share a plan.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Scope {
    pub database: u32,
    /// The role of `current_user`.
    pub role: u32,
    /// The schemas of `search_path` that exist, and that the role may use.
    pub path: Vec<u32>,
    /// The session's temporary schema, once it has one.
    pub temporary: Option<u32>,
    /// Whether it is that of stored texts, and not of a session.
    pub is_stored: bool,
    /// Whether `search_path` names a schema before `pg_catalog`, even one that does not exist.
    pub may_hide_built_ins: bool,
    /// Whether `row_security` is off, so that a statement fails instead of obeying policies.
    pub refuses_policies: bool,
}

#[derive(Clone, Debug)]
pub struct Namespace {
    pub catalog: Arc<Catalog>,
    pub scope: Scope,
}

impl Default for Scope {
    fn default() -> Scope {
        let path = vec![PUBLIC];
        Scope {
            database: FIRST_DATABASE,
            role: SUPERUSER,
            path,
            temporary: None,
            is_stored: false,
            may_hide_built_ins: false,
            refuses_policies: false,
        }
    }
}

impl Namespace {
    /// Returns the namespace of the stored texts of this database: its path is `public`.
    pub fn stored(&self) -> Arc<Namespace> {
        Namespace::of_stored_texts(&self.catalog, self.scope.database)
    }

    pub fn of_stored_texts(catalog: &Arc<Catalog>, database: u32) -> Arc<Namespace> {
        let public = catalog.object_named(Class::Schema(database), "public");
        let path = public.iter().map(|it| it.oid).collect();
        let scope = Scope { database, path, is_stored: true, ..Scope::default() };
        Arc::new(Namespace { catalog: catalog.clone(), scope })
    }

    /// Returns the schemas in which a name is looked up, as `current_schemas(true)` does.
    pub fn search_order(&self) -> impl Iterator<Item = u32> {
        let path = &self.scope.path;
        let implicit = self.scope.temporary.into_iter().chain([PG_CATALOG]);
        implicit.filter(|it| !path.contains(it)).chain(path.iter().copied())
    }

    /// Returns a schema of this database, or of the system.
    pub fn schema(&self, name: &str) -> Option<&Object> {
        if name == TEMPORARY_SCHEMA {
            return self.catalog.object(self.scope.temporary?);
        }
        let find = |database| self.catalog.object_named(Class::Schema(database), name);
        find(self.scope.database).or_else(|| find(ALL_DATABASES))
    }

    pub fn find_schema(&self, name: &str) -> Result<&Object> {
        self.schema(name)
            .ok_or_else(|| error!(UNDEFINED_SCHEMA, "schema \"{name}\" does not exist"))
    }

    /// Returns the relation that has a name, or has an index with it, and the name's own OID.
    pub fn find(&self, name: &Name) -> Result<(&Relation, u32)> {
        let find = |schema| {
            if has_hiding_table(schema, &name.name) {
                return Some(Err(Error::unsupported("this statement on a system table")));
            }
            self.catalog.lookup(schema, &name.name).map(Ok)
        };
        if let Some(found) = self.search(name, find)? {
            return found;
        }
        let find_type = |schema| self.catalog.object_named(Class::Type(schema), &name.name);
        if self.search(name, find_type)?.is_some_and(|it| it.composite().is_some()) {
            return Err(Error::unsupported("a composite type as a relation"));
        }
        Err(undefined(name))
    }

    pub fn find_table(&self, name: &Name) -> Result<&Arc<Table>> {
        match self.find(name)? {
            (Relation::Table(table), oid) if oid == table.oid => Ok(table),
            (Relation::View(_), _) => Err(Error::unsupported("this statement on a view")),
            _ => fail!(WRONG_OBJECT, "\"{}\" is not a table", name.name),
        }
    }

    /// Returns an enum, a domain or a composite type.
    pub fn find_type(&self, name: &Name) -> Result<&Object> {
        let find = |schema| self.catalog.object_named(Class::Type(schema), &name.name);
        if let Some(found) = self.search(name, find)? {
            return Ok(found);
        } else if let Some(schema) = &name.schema {
            self.find_schema(schema)?;
        }
        if self.find(name).is_ok_and(|(it, own)| it.oid() == own) {
            return Err(Error::unsupported("a table as a type"));
        }
        let error = error!(UNDEFINED_OBJECT, "type \"{}\" does not exist", written(name));
        Err(if name.position > 0 { error.at(name.position) } else { error })
    }

    /// Returns whether a type or a table that is earlier in the path has a built-in type's name.
    pub fn hides(&self, ty: Type) -> bool {
        self.search_order().take_while(|it| *it != PG_CATALOG).any(|schema| {
            let name = ty.name();
            let relation = self.catalog.lookup(schema, &name);
            self.catalog.object_named(Class::Type(schema), &name).is_some()
                || relation.is_some_and(|(it, own)| {
                    it.oid() == own && !matches!(it, Relation::Sequence(_))
                })
        })
    }

    /// Returns all built-in types that it hides.
    pub fn hidden_types(&self) -> Vec<Type> {
        let all = Type::all().flat_map(|ty| ty.array().into_iter().chain([ty]));
        all.filter(|ty| self.hides(*ty)).collect()
    }

    /// Returns whether a text that names these types without a schema still has the meaning that
    /// it had while the others were hidden.
    pub fn hides_the_same(&self, named: &[Type], hidden: &[Type]) -> bool {
        named.iter().all(|ty| self.hides(*ty) == hidden.contains(ty))
    }

    /// Returns the name of a built-in type in SQL, with its schema if it needs that.
    pub fn built_in_name(&self, ty: Type) -> String {
        let name = ty.to_string();
        if !self.hides(ty.scalar()) {
            return name;
        }
        let is_bare = spanner_syntax::parse_bare_types(&name).is_ok_and(|it| !it.is_empty());
        if is_bare { format!("pg_catalog.{name}") } else { name }
    }

    pub fn extension(&self, name: &str) -> Option<&Object> {
        self.catalog.object_named(Class::Extension(self.scope.database), name)
    }

    /// Returns whether a relation, an index or a type is found by its name alone.
    pub fn is_visible(&self, oid: u32) -> Option<bool> {
        let has_class = |it: &&Arc<Object>| it.composite().is_some_and(|own| own.class == oid);
        let Some((schema, name)) = self.catalog.place_of(oid) else {
            return self.is_visible(self.catalog.objects.values().find(has_class)?.oid);
        };
        let has_name = |schema: &u32| match self.catalog.object(oid) {
            Some(_) => self.catalog.object_named(Class::Type(*schema), name).is_some(),
            None => self.catalog.lookup(*schema, name).is_some() || has_hiding_table(*schema, name),
        };
        Some(self.search_order().find(has_name) == Some(schema))
    }

    /// Returns the quoted name of a relation, an index or a type, with its schema if it needs that.
    pub fn name_of(&self, oid: u32) -> Option<String> {
        let (schema, name) = self.catalog.place_of(oid)?;
        if !self.has_schema(schema) {
            return None;
        } else if let Some(object) = self.catalog.object(oid).filter(|it| it.routine().is_some()) {
            return self.name_of_routine(object);
        }
        // A table of the system, or a built-in type, comes first.
        let may_be_hidden = match self.catalog.object(oid) {
            Some(_) => spanner_syntax::is_built_in_type(name),
            None => name.starts_with("pg_"),
        };
        if self.is_visible(oid)? && !may_be_hidden {
            return Some(quote_name(name));
        }
        self.catalog.qualified_name(oid)
    }

    /// Returns whether a schema is in this database.
    pub fn has_schema(&self, schema: u32) -> bool {
        [self.scope.database, ALL_DATABASES].contains(&self.catalog.database_of(schema))
    }

    /// Returns all databases and roles, and the schemas, types and extensions of this database.
    pub fn objects(&self) -> impl Iterator<Item = &Arc<Object>> {
        self.catalog.objects.values().filter(|it| match it.class() {
            Class::Database | Class::Role => true,
            Class::FormerRole => false,
            Class::Schema(_) => self.has_schema(it.oid),
            Class::Extension(database) => database == self.scope.database,
            Class::Type(schema) | Class::Routine(schema) => self.has_schema(schema),
        })
    }

    /// Returns the relations of this database.
    pub fn relations(&self) -> impl Iterator<Item = &Relation> {
        self.catalog.relations.values().filter(|it| self.has_schema(it.properties().schema))
    }

    pub fn tables(&self) -> impl Iterator<Item = &Arc<Table>> {
        self.catalog.tables().filter(|it| self.has_schema(it.properties.schema))
    }

    pub fn sequences(&self) -> impl Iterator<Item = &Arc<Sequence>> {
        self.catalog.sequences().filter(|it| self.has_schema(it.properties.schema))
    }

    /// Returns the queries of its views and materialized views.
    pub fn queries(&self) -> impl Iterator<Item = Arc<View>> {
        self.catalog.queries().filter(|it| self.has_schema(it.properties.schema))
    }

    pub fn indexes(&self) -> impl Iterator<Item = (&Arc<Table>, &Index)> {
        self.catalog.indexes().filter(|it| self.has_schema(it.0.properties.schema))
    }

    pub fn foreign_keys(&self) -> impl Iterator<Item = (&Arc<Table>, &ForeignKey)> {
        self.catalog.foreign_keys().filter(|it| self.has_schema(it.0.properties.schema))
    }

    /// Looks in the schema of a name, or else in those of the path.
    pub(super) fn search<T>(
        &self,
        name: &Name,
        find: impl Fn(u32) -> Option<T>,
    ) -> Result<Option<T>> {
        let Some(schema) = &name.schema else { return Ok(self.search_order().find_map(find)) };
        let Some(schema) = self.schema(schema) else { return Ok(None) };
        if self.scope.temporary != Some(schema.oid) && !self.scope.is_stored {
            if schema.is_temporary_schema() {
                return Err(Error::unsupported(
                    "access to the temporary tables of another session",
                ));
            }
            let properties = &schema.properties;
            if !self.allows(self.scope.role, properties, Securable::Schema, privilege::USAGE) {
                fail!(PRIVILEGE, "permission denied for schema {}", schema.name);
            }
        }
        Ok(find(schema.oid))
    }
}

fn has_hiding_table(schema: u32, name: &str) -> bool {
    let tables = match schema {
        PG_CATALOG if name.starts_with("pg_") => HIDING_TABLES,
        INFORMATION_SCHEMA => STANDARD_TABLES,
        _ => return false,
    };
    tables.split(' ').any(|it| it == name)
}

pub fn undefined(name: &Name) -> Error {
    let error = error!(UNDEFINED_TABLE, "relation \"{}\" does not exist", written(name));
    if name.position > 0 { error.at(name.position) } else { error }
}

fn written(name: &Name) -> String {
    match &name.schema {
        Some(schema) => format!("{schema}.{}", name.name),
        None => name.name.clone(),
    }
}
