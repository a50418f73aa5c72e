//! Finds the namespace of a session, from its login and its settings.

use std::sync::Arc;

use spanner_values::{Error, Result, fail};

use super::SessionState;
use crate::catalog::{
    Catalog, Class, Namespace, Relation, SUPERUSER, Scope, Securable, TEMPORARY_SCHEMA, Table,
    privilege,
};
use crate::settings::{REPLICATION_ROLE, TEMP_FILE_LIMIT};
use crate::sync::lock;

/// The role of a session whose role is gone. It has only the rights of everyone.
const NO_ROLE: u32 = u32::MAX;

impl SessionState {
    /// Returns the session's namespace in the catalog of its transaction.
    pub fn namespace(&self) -> Arc<Namespace> {
        self.namespace_in(&self.transaction.snapshot.catalog)
    }

    /// Returns the session's namespace in any catalog, such as that of its system tables.
    pub fn namespace_in(&self, catalog: &Arc<Catalog>) -> Arc<Namespace> {
        let login = &self.transaction.database.login;
        let definer = self.definer;
        let own = login.role;
        let role =
            definer.or_else(|| self.session_role(catalog, self.settings.user())).unwrap_or(NO_ROLE);
        let find = |name: &str| catalog.object_named(Class::Schema(login.database), name);
        let temporary = lock(&login.temporary).as_deref().and_then(find).map(|it| it.oid);
        let place = self.settings.search_path().iter().position(|it| it == "pg_catalog");
        let may_hide_built_ins = place.is_some_and(|it| it > 0);
        let scope = Scope {
            database: login.database,
            role,
            path: Vec::new(),
            temporary,
            is_stored: false,
            may_hide_built_ins,
            refuses_policies: self.settings.refuses_policies(),
        };
        let mut names = Namespace { catalog: catalog.clone(), scope };
        if definer.is_none() && role != own && !names.is_member(own, role) {
            names.scope.role = NO_ROLE;
        }
        for name in self.settings.search_path().iter() {
            let name = if name == "$user" { self.current_user() } else { name };
            let Some(schema) = names.schema(name) else { continue };
            let role = names.scope.role;
            let is_usable = name == TEMPORARY_SCHEMA
                || !schema.is_temporary_schema()
                    && names.allows(role, &schema.properties, Securable::Schema, privilege::USAGE);
            let oid = schema.oid;
            if is_usable && !names.scope.path.contains(&oid) {
                names.scope.path.push(oid);
            }
        }
        names.into()
    }

    /// Returns `current_user`.
    pub fn current_user(&self) -> &str {
        let catalog = &self.transaction.snapshot.catalog;
        self.definer.map_or(self.settings.user(), |it| catalog.object_name(it))
    }

    /// Makes a role the current one. Returns the argument of [`Self::set_definer`] that ends that.
    pub(super) fn act_as(&mut self, role: u32) -> Option<u32> {
        let caller = self.definer;
        if role != self.names.scope.role {
            self.set_definer(Some(role));
        }
        caller
    }

    /// Sets the role that overrides the one of the session.
    pub fn set_definer(&mut self, definer: Option<u32>) {
        if std::mem::replace(&mut self.definer, definer) != definer {
            self.update_names();
        }
    }

    /// Fails if a value would turn off triggers and foreign keys, or would change the limit of
    /// temporary files, unless a role is a superuser.
    pub fn check_setting_right(&self, role: u32, name: &str, value: Option<&str>) -> Result<()> {
        if name.eq_ignore_ascii_case(TEMP_FILE_LIMIT) && !self.names.is_superuser(role) {
            fail!(PRIVILEGE, "permission denied to set parameter \"{TEMP_FILE_LIMIT}\"");
        } else if value.is_some() && name.eq_ignore_ascii_case(REPLICATION_ROLE) {
            let mut changed = self.settings.clone();
            changed.set(name, value)?;
            if changed.is_replica() && !self.names.is_superuser(role) {
                fail!(PRIVILEGE, "permission denied to set parameter \"{REPLICATION_ROLE}\"");
            }
        }
        Ok(())
    }

    /// Makes values such as `regclass` use the present catalog and settings.
    pub fn update_names(&mut self) -> Arc<Namespace> {
        self.names = self.namespace();
        self.environment.names = self.names.clone();
        self.names.clone()
    }

    /// Returns whether a change of the meaning of a table's name, or of the rights to it, always
    /// fences that table. No fence shows a new membership, or a new table earlier in the path.
    pub fn has_fenced_names(&self) -> bool {
        let is_usual = |name: &String| name == "$user" || name == "public";
        self.names.scope.role == SUPERUSER
            && self.names.scope.path.len() == 1
            && self.settings.search_path().iter().all(is_usual)
    }

    /// Gives an error the name of its table's schema.
    pub fn name_schema(&self, error: &mut Error) {
        let catalog = &self.transaction.snapshot.catalog;
        if let Some(schema) = error.schema_oid.and_then(|it| catalog.object(it)) {
            error.schema = Some(schema.name.clone());
        }
    }

    /// Removes the values from the violation of a constraint, unless the role may read its tables.
    pub fn hide_unreadable_values(&self, error: &mut Error) {
        let Some(name) = error.table.clone() else { return };
        let names = self.namespace();
        if names.is_superuser(names.scope.role) {
            return;
        }
        let mut oids = Vec::new();
        // The error names no schema, so each table with that name counts.
        for table in names.tables().filter(|it| it.name == name) {
            let keys = table.foreign_keys.iter();
            let violated = keys.filter(|key| error.constraint.as_ref() == Some(&key.name));
            oids.extend(violated.map(|key| key.parent).chain([table.oid]));
        }
        let role = names.scope.role;
        // A statement that names a partitioned table obeys only the policies of that.
        let has_policies = |table: &Table| {
            names.has_policies_for(role, table)
                || names.catalog.ancestors(table).iter().any(|it| names.has_policies_for(role, it))
        };
        let is_hidden = |it: &Relation| {
            names.check_relation(role, it, &[privilege::SELECT]).is_err()
                || matches!(it, Relation::Table(table) if has_policies(table))
        };
        if oids.iter().filter_map(|oid| names.catalog.relations.get(oid)).any(is_hidden) {
            error.detail = None;
        }
    }

    /// Fails unless the session may give `role` or `session_authorization` a value.
    pub fn check_identity(&self, setting: &str, name: &str) -> Result<()> {
        let names = self.namespace();
        let login = self.transaction.database.login.role;
        let Some(role) = self.session_role(&names.catalog, name) else {
            fail!(INVALID_PARAMETER, "role \"{name}\" does not exist");
        };
        let is_allowed = if setting == "role" {
            let user = self.session_role(&names.catalog, self.settings.session_user());
            user.is_some_and(|user| names.is_member(user, role))
        } else {
            role == login || names.is_superuser(login)
        };
        if !is_allowed {
            fail!(PRIVILEGE, "permission denied to set {} \"{name}\"", setting.replace('_', " "));
        }
        Ok(())
    }

    /// Returns the role with a name. The name of the login keeps its meaning after a rename.
    pub fn session_role(&self, catalog: &Catalog, name: &str) -> Option<u32> {
        if name == self.settings.authenticated_user() {
            return Some(self.transaction.database.login.role);
        }
        catalog.object_named(Class::Role, name).map(|it| it.oid)
    }
}
