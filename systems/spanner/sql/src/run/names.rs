//! Finds the namespace of a session, from its login and its settings.

use std::sync::Arc;

use spanner_values::{Result, fail};

use super::Context;
use crate::catalog::{
    Catalog, Class, Namespace, SUPERUSER, Scope, Securable, TEMPORARY_SCHEMA, privilege,
};
use crate::database::lock;

/// The role of a session whose role is gone. It has only the rights of everyone.
const NO_ROLE: u32 = u32::MAX;

impl Context {
    /// Returns the session's namespace in the catalog of its transaction.
    pub fn namespace(&self) -> Arc<Namespace> {
        self.namespace_in(&self.transaction.snapshot.catalog)
    }

    /// Returns the session's namespace in any catalog, such as that of its system tables.
    pub fn namespace_in(&self, catalog: &Arc<Catalog>) -> Arc<Namespace> {
        let login = &self.transaction.database.login;
        let role = match self.chosen_role() {
            Some(name) => self.role_in(catalog, name).unwrap_or(NO_ROLE),
            None => login.role,
        };
        let find = |name: &str| catalog.object_named(Class::Schema(login.database), name);
        let temporary = lock(&login.temporary).as_deref().and_then(find).map(|it| it.oid);
        let scope = Scope { database: login.database, role, path: Vec::new(), temporary };
        let mut names = Namespace { catalog: catalog.clone(), scope };
        if role != login.role && !names.is_member(login.role, role) {
            names.scope.role = NO_ROLE;
        }
        for name in self.search_path() {
            let name = if name == "$user" { self.current_user(catalog) } else { name };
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

    /// Makes values such as `regclass` use the present catalog and settings.
    pub fn update_names(&mut self) -> Arc<Namespace> {
        self.names = self.namespace();
        self.environment.names = self.names.clone();
        self.names.clone()
    }

    /// Returns the result of `current_user`.
    pub fn current_user<'a>(&'a self, catalog: &'a Catalog) -> &'a str {
        self.chosen_role().unwrap_or_else(|| self.session_user(catalog))
    }

    /// Returns the result of `session_user`.
    pub fn session_user<'a>(&'a self, catalog: &'a Catalog) -> &'a str {
        let role = self.transaction.database.login.role;
        match catalog.object(role) {
            Some(object) if role != SUPERUSER => &object.name,
            _ => self.settings.user(),
        }
    }

    /// Fails unless SET ROLE may choose a role. The transaction's catalog must be current.
    pub fn check_role(&self, name: &str) -> Result<()> {
        let names = self.namespace();
        let Some(role) = self.role_in(&names.catalog, name) else {
            fail!(INVALID_PARAMETER, "role \"{name}\" does not exist");
        };
        if !names.is_member(self.transaction.database.login.role, role) {
            fail!(PRIVILEGE, "permission denied to set role \"{name}\"");
        }
        Ok(())
    }

    /// Returns the role with a name. A user without a role may also use its own name.
    pub fn role_in(&self, catalog: &Catalog, name: &str) -> Option<u32> {
        match catalog.object_named(Class::Role, name) {
            Some(role) => Some(role.oid),
            None if name == self.session_user(catalog) => Some(self.transaction.database.login.role),
            None => None,
        }
    }

    fn chosen_role(&self) -> Option<&str> {
        None
    }

    pub fn search_path(&self) -> impl Iterator<Item = &str> {
        ["$user", "public"].into_iter()
    }
}
