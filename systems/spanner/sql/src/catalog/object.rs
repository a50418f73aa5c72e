//! The objects that are not relations: databases, roles, schemas, types, extensions and routines.

use serde::{Deserialize, Serialize};
use spanner_values::Enumeration;

use super::citext::CITEXT;
use super::composite::Composite;
use super::format::is_default;
use super::relation::Method;
use super::relation::{Check, Column, Table};
use super::rights::{DefaultGrants, EVERYONE, Grant, PUBLIC, Properties, SUPERUSER, Securable};
use super::routine::Routine;

/// The database `postgres`.
pub const FIRST_DATABASE: u32 = 5;
/// The database `template1`. It stays empty, so every new database is a copy of it.
pub const TEMPLATE_DATABASE: u32 = 1;
/// Its schema `public`.
const TEMPLATE_PUBLIC: u32 = 12_999;
/// The database of the system's schemas, and of a setting that applies in each.
pub const ALL_DATABASES: u32 = 0;
pub const PG_CATALOG: u32 = 11;
pub const INFORMATION_SCHEMA: u32 = 13_000;
/// The role whose only member is the owner of the current database.
pub const DATABASE_OWNER: u32 = 6171;
pub const READ_ALL_DATA: u32 = 6181;
pub const WRITE_ALL_DATA: u32 = 6182;
pub const READ_ALL_STATS: u32 = 3375;
pub const SIGNAL_BACKEND: u32 = 4200;

/// The extension of trigrams.
pub const TRIGRAMS: &str = "pg_trgm";

/// Its operator classes, with their access methods.
pub const TRIGRAM_CLASSES: [(Method, &str); 2] =
    [(Method::Gin, "gin_trgm_ops"), (Method::Gist, "gist_trgm_ops")];

/// The extension that counts statements, and its view.
pub const STATEMENTS: &str = "pg_stat_statements";

/// Each extension with its version and its description.
pub const EXTENSIONS: [(&str, &str, &str); 6] = [
    ("btree_gin", "1.3", "support for indexing common datatypes in GIN"),
    (CITEXT, "1.6", "data type for case-insensitive character strings"),
    (STATEMENTS, "1.10", "track planning and execution statistics of all SQL statements executed"),
    (TRIGRAMS, "1.6", "text similarity measurement and index searching based on trigrams"),
    ("pgcrypto", "1.3", "cryptographic functions"),
    ("uuid-ossp", "1.1", "generate universally unique identifiers (UUIDs)"),
];

pub fn is_trigram_class(name: &str) -> bool {
    TRIGRAM_CLASSES.iter().any(|it| it.1 == name)
}

/// An object. The OID of a type follows the rule of `TypeOid`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Object {
    pub oid: u32,
    pub name: String,
    pub properties: Properties,
    pub kind: Kind,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum Kind {
    Database {
        settings: Vec<Setting>,
    },
    Role(Role),
    Schema {
        database: u32,
        is_temporary: bool,
    },
    Enum(Enumeration),
    Domain(Domain),
    Routine(Box<Routine>),
    Extension {
        database: u32,
        version: String,
    },
    /// The name of a role that was dropped or renamed. Without it, a node of release 5 would give
    /// every user every right in a cluster that has lost its last role.
    FormerRole,
    Composite(Composite),
}

/// The objects among which a name is unique, with the OID of their database or schema.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Class {
    Database,
    Role,
    FormerRole,
    Schema(u32),
    Extension(u32),
    Type(u32),
    /// Routines with other inputs share a name.
    Routine(u32),
}

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Role {
    pub is_superuser: bool,
    pub inherits: bool,
    pub creates_roles: bool,
    pub creates_databases: bool,
    pub logs_in: bool,
    /// The flag REPLICATION, which allows nothing here.
    pub replicates: bool,
    pub bypasses_policies: bool,
    /// The verifier of SCRAM. Only a superuser may see it.
    pub verifier: Option<String>,
    /// The end of its password, as a `timestamptz`.
    pub valid_until: Option<i64>,
    pub member_of: Vec<u32>,
    pub settings: Vec<Setting>,
    #[serde(skip_serializing_if = "is_default")]
    pub default_grants: Vec<DefaultGrants>,
}

/// A setting with which sessions start.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Setting {
    /// The database of ALTER ROLE ... IN DATABASE, or [`ALL_DATABASES`].
    pub database: u32,
    pub name: String,
    pub value: String,
}

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Domain {
    /// Its base type, NOT NULL and default, as a column with the name `value`.
    pub base: Column,
    /// Their texts read that column.
    pub checks: Vec<Check>,
}

impl Object {
    /// Returns the objects that a new cluster has. They are stored only once they change.
    pub fn built_in() -> Vec<Object> {
        let role = Role { inherits: true, ..Role::default() };
        let superuser = Role {
            is_superuser: true,
            creates_roles: true,
            creates_databases: true,
            logs_in: true,
            replicates: true,
            bypasses_policies: true,
            ..role.clone()
        };
        let mut database =
            Object::new(FIRST_DATABASE, "postgres", Kind::Database { settings: vec![] });
        database.properties.comment = Some("default administrative connection database".into());
        let mut template =
            Object::new(TEMPLATE_DATABASE, "template1", Kind::Database { settings: vec![] });
        template.properties.comment = Some("default template for new databases".into());
        vec![
            database,
            template,
            Object::public_schema(TEMPLATE_PUBLIC, TEMPLATE_DATABASE),
            Object::new(SUPERUSER, "postgres", Kind::Role(superuser)),
            Object::new(DATABASE_OWNER, "pg_database_owner", Kind::Role(role.clone())),
            Object::new(READ_ALL_DATA, "pg_read_all_data", Kind::Role(role.clone())),
            Object::new(READ_ALL_STATS, "pg_read_all_stats", Kind::Role(role.clone())),
            Object::new(SIGNAL_BACKEND, "pg_signal_backend", Kind::Role(role.clone())),
            Object::new(WRITE_ALL_DATA, "pg_write_all_data", Kind::Role(role)),
            Object::open_schema(PG_CATALOG, "pg_catalog", ALL_DATABASES, SUPERUSER),
            Object::open_schema(INFORMATION_SCHEMA, "information_schema", ALL_DATABASES, SUPERUSER),
            Object::public_schema(PUBLIC, FIRST_DATABASE),
        ]
    }

    /// Returns an object that is in no schema, and that `postgres` owns.
    pub fn new(oid: u32, name: &str, kind: Kind) -> Object {
        Object { oid, name: name.into(), properties: Properties::new(0, SUPERUSER), kind }
    }

    /// Returns the schema `public` of a new database.
    pub fn public_schema(oid: u32, database: u32) -> Object {
        let mut schema = Object::open_schema(oid, "public", database, DATABASE_OWNER);
        schema.properties.comment = Some("standard public schema".into());
        schema
    }

    pub fn class(&self) -> Class {
        match &self.kind {
            Kind::Database { .. } => Class::Database,
            Kind::Role(_) => Class::Role,
            Kind::FormerRole => Class::FormerRole,
            Kind::Schema { database, .. } => Class::Schema(*database),
            Kind::Extension { database, .. } => Class::Extension(*database),
            Kind::Enum(_) | Kind::Domain(_) | Kind::Composite(_) => {
                Class::Type(self.properties.schema)
            }
            Kind::Routine(_) => Class::Routine(self.properties.schema),
        }
    }

    /// Returns the word for its kind in messages.
    pub fn noun(&self) -> &'static str {
        self.routine().map_or(self.class().noun(), Routine::noun)
    }

    /// Returns its kind of privileges. Roles and extensions have no grants.
    pub fn securable(&self) -> Securable {
        match self.kind {
            Kind::Database { .. } => Securable::Database,
            Kind::Schema { .. } => Securable::Schema,
            Kind::Routine(_) => Securable::Routine,
            _ => Securable::Type,
        }
    }

    pub fn role(&self) -> Option<&Role> {
        if let Kind::Role(role) = &self.kind { Some(role) } else { None }
    }

    pub fn domain(&self) -> Option<&Domain> {
        if let Kind::Domain(domain) = &self.kind { Some(domain) } else { None }
    }

    pub fn routine(&self) -> Option<&Routine> {
        if let Kind::Routine(routine) = &self.kind { Some(routine) } else { None }
    }

    pub fn enumeration(&self) -> Option<&Enumeration> {
        if let Kind::Enum(labels) = &self.kind { Some(labels) } else { None }
    }

    pub fn composite(&self) -> Option<&Composite> {
        if let Kind::Composite(composite) = &self.kind { Some(composite) } else { None }
    }

    /// Returns whether it is a type that has arrays.
    pub fn has_arrays(&self) -> bool {
        matches!(self.kind, Kind::Enum(_) | Kind::Composite(_))
    }

    pub fn is_temporary_schema(&self) -> bool {
        matches!(self.kind, Kind::Schema { is_temporary: true, .. })
    }

    /// Returns a schema that everyone may use.
    fn open_schema(oid: u32, name: &str, database: u32, owner: u32) -> Object {
        let mut schema = Object::new(oid, name, Kind::Schema { database, is_temporary: false });
        schema.properties.owner = owner;
        schema.properties.change(Securable::Schema, &Grant::new(EVERYONE, "U"), true);
        schema
    }
}

impl Domain {
    /// Returns a table with its one column, over which its texts are bound.
    pub fn as_table(&self) -> Table {
        Table { columns: vec![self.base.clone()], checks: self.checks.clone(), ..Table::default() }
    }

    /// Reverses [`Self::as_table`].
    pub fn from_table(mut table: Table) -> Domain {
        Domain { base: table.columns.remove(0), checks: table.checks }
    }
}

impl Class {
    pub fn noun(self) -> &'static str {
        match self {
            Class::Database => "database",
            Class::Role | Class::FormerRole => "role",
            Class::Schema(_) => "schema",
            Class::Extension(_) => "extension",
            Class::Type(_) => "type",
            Class::Routine(_) => "function",
        }
    }
}
