//! Databases, and the settings that they and roles store.

use std::sync::Arc;

use spanner_syntax::ast::{Alteration, Definition, RoleName};
use spanner_values::{Error, Result, fail, parse_bool};

use crate::catalog::{
    ALL_DATABASES, Catalog, Class, FIRST_DATABASE, Kind, Namespace, Object, Properties, Relation,
    Role, Setting, TEMPLATE_DATABASE,
};
use crate::run::SessionState;
use crate::settings::spelling;

const LOCALE_HINT: &str = "Text sorts by code points here, as in C.UTF-8, so \"Z\" is before \
    \"a\". If the application can accept that order, remove the locale from CREATE DATABASE.";

impl SessionState {
    pub(super) fn create_database(
        &mut self,
        name: &str,
        options: &[(String, String)],
    ) -> Result<()> {
        self.check_creates_databases()?;
        let mut owner = RoleName::CurrentUser;
        for (option, value) in options {
            if option == "owner" {
                owner = RoleName::Named(value.clone());
            } else if !is_obeyed(option, value)? {
                let error = Error::unsupported(format!("a database with the {option} {value}"));
                let is_of_locale = option.starts_with("lc_") || option.contains("locale");
                return Err(if is_of_locale { error.with_hint(LOCALE_HINT) } else { error });
            }
        }
        let properties = Properties::new(0, self.role_to_become(&owner)?);
        self.is_free_object(Class::Database, name, false)?;
        let database = self.add_object(name, properties, Kind::Database { settings: Vec::new() });
        let public = Object::public_schema(self.new_oid(), database);
        self.edit().put_object(public.into());
        Ok(())
    }

    pub(super) fn alter_database(
        &mut self,
        database: &Object,
        alteration: &Alteration,
    ) -> Result<()> {
        match alteration {
            Alteration::SetOwner(owner) => {
                self.check_creates_databases()?;
                self.set_object_owner(database, owner)
            }
            Alteration::Rename(name) => {
                self.check_creates_databases()?;
                self.check_other_database(database)?;
                self.is_free_object(Class::Database, name, false)?;
                self.edit_header(database.oid, |old, _| old.clone_from(name));
                Ok(())
            }
            Alteration::Configure { name, value, .. } => {
                self.configure(database.oid, ALL_DATABASES, name.as_deref(), value.as_deref())
            }
            _ => Err(Error::unsupported("this form of ALTER DATABASE")),
        }
    }

    /// Stores a setting of a database or a role, or removes it. No name stands for all.
    pub(super) fn configure(
        &mut self,
        oid: u32,
        database: u32,
        name: Option<&str>,
        value: Option<&str>,
    ) -> Result<()> {
        if let Some(name) = name {
            if name == "session_authorization" || name.starts_with("transaction_") {
                return Err(Error::unsupported(format!("a stored value of {name}")));
            } else if let ("role", Some(role)) = (name, value) {
                self.check_identity(name, role)?;
            }
            self.check_setting_right(self.names.scope.role, name, value)?;
            self.settings.clone().set(name, value)?;
        }
        let new = name.zip(value).map(|(name, value)| Setting {
            database,
            name: spelling(name).into(),
            value: value.into(),
        });
        let is_meant = |it: &Setting| {
            it.database == database && name.is_none_or(|name| it.name.eq_ignore_ascii_case(name))
        };
        self.edit_object(oid, |object| {
            let (Kind::Database { settings } | Kind::Role(Role { settings, .. })) =
                &mut object.kind
            else {
                return;
            };
            match (settings.iter().position(is_meant), new) {
                (Some(place), Some(new)) => settings[place] = new,
                (None, Some(new)) => settings.push(new),
                (_, None) => settings.retain(|it| !is_meant(it)),
            }
        });
        Ok(())
    }

    /// Removes all that is in a database, or belongs to it. The fences stop its sessions.
    pub(super) fn empty_database(&mut self, database: &Object) -> Result<()> {
        self.check_other_database(database)?;
        let names = Namespace::of_stored_texts(&self.catalog(), database.oid);
        for relation in names.relations() {
            match relation {
                Relation::Sequence(_) => self.end_sequence(relation.oid()),
                Relation::Table(_) => self.transaction.buffer.clear(&relation.oid().to_be_bytes()),
                Relation::View(_) => {}
            }
            self.edit().remove(relation.oid());
        }
        for object in names.objects() {
            match object.class() {
                Class::Role => self.configure(object.oid, database.oid, None, None)?,
                Class::Database | Class::Schema(ALL_DATABASES) => {}
                _ => self.edit().remove(object.oid),
            }
        }
        Ok(())
    }

    /// Fails if a definition has changed the contents of `template1`, which new databases would
    /// lack. Its own rights and settings can change.
    pub(super) fn check_template(
        &self,
        definition: &Definition,
        before: &Arc<Catalog>,
    ) -> Result<()> {
        let after = self.catalog();
        if self.transaction.database.login.database != TEMPLATE_DATABASE {
            return Ok(());
        }
        let old = Namespace::of_stored_texts(before, TEMPLATE_DATABASE);
        let new = Namespace::of_stored_texts(&after, TEMPLATE_DATABASE);
        let is_inside = |it: &&Arc<Object>| !matches!(it.class(), Class::Database | Class::Role);
        if matches!(definition, Definition::DefaultGrant(_))
            || old.relations().ne(new.relations())
            || old.objects().filter(is_inside).ne(new.objects().filter(is_inside))
        {
            return Err(Error::unsupported("changing the contents of template1")
                .with_hint("Run the statement in each database that needs it."));
        }
        Ok(())
    }

    fn check_creates_databases(&self) -> Result<()> {
        let names = self.namespace();
        let role = names.scope.role;
        if !names.is_superuser(role) && !names.role_has(role, |it| it.creates_databases) {
            fail!(PRIVILEGE, "permission denied to create database");
        }
        Ok(())
    }

    fn check_other_database(&self, database: &Object) -> Result<()> {
        if database.oid == self.transaction.database.login.database {
            fail!(OBJECT_IN_USE, "cannot drop or rename the currently open database");
        } else if [FIRST_DATABASE, TEMPLATE_DATABASE].contains(&database.oid) {
            let name = &database.name;
            return Err(Error::unsupported(format!("dropping or renaming the database {name}")));
        }
        Ok(())
    }
}

/// Returns whether an option of CREATE DATABASE has the value that every database has.
fn is_obeyed(option: &str, value: &str) -> Result<bool> {
    let word = value.to_ascii_lowercase().replace('-', "");
    Ok(match option {
        "template" => ["template0", "template1"].contains(&value),
        "encoding" => ["utf8", "unicode", "6"].contains(&word.as_str()),
        "locale" | "lc_ctype" | "builtin_locale" => word == "c.utf8",
        "lc_collate" => ["c.utf8", "c", "posix"].contains(&word.as_str()),
        "locale_provider" => word == "libc" || word == "builtin",
        "tablespace" => value == "pg_default",
        "strategy" => ["wal_log", "file_copy"].contains(&word.as_str()),
        "connection_limit" => value == "-1",
        "allow_connections" => parse_bool(value) == Some(true),
        "is_template" => parse_bool(value) == Some(false),
        "icu_locale" | "icu_rules" | "collation_version" | "oid" => false,
        _ => fail!(SYNTAX, "option \"{option}\" not recognized"),
    })
}
