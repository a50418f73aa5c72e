//! Decides what a role may do.

use std::collections::BTreeSet;

use spanner_values::{Result, fail};

use super::namespace::Namespace;
use super::object::{DATABASE_OWNER, Object, READ_ALL_DATA, Role, WRITE_ALL_DATA};
use super::relation::{Relation, Table};
use super::rights::privilege::{DELETE, INSERT, MAINTAIN, SELECT, UPDATE, USAGE};
use super::rights::{EVERYONE, Properties, SUPERUSER, Securable};

impl Namespace {
    pub fn is_superuser(&self, role: u32) -> bool {
        role == SUPERUSER || self.role_has(role, |it| it.is_superuser)
    }

    /// Returns whether a role exists and has an attribute.
    pub fn role_has(&self, role: u32, test: impl FnOnce(&Role) -> bool) -> bool {
        self.catalog.object(role).and_then(Object::role).is_some_and(test)
    }

    /// Returns whether a role may become another with SET ROLE.
    pub fn is_member(&self, role: u32, of: u32) -> bool {
        self.is_superuser(role) || self.memberships(role, false).contains(&of)
    }

    /// Returns whether a role has the rights of another as it is.
    pub fn has_rights_of(&self, role: u32, of: u32) -> bool {
        self.is_superuser(role) || self.memberships(role, true).contains(&of)
    }

    /// Returns whether a role has ADMIN OPTION on another.
    pub fn administers(&self, role: u32, other: u32) -> bool {
        let Some(other) = self.catalog.object(other) else { return false };
        self.is_superuser(role)
            || other.properties.administrators().any(|it| self.has_rights_of(role, it))
    }

    /// Returns whether a role has a privilege on an object.
    pub fn allows(&self, role: u32, object: &Properties, kind: Securable, privilege: char) -> bool {
        if self.is_superuser(role) {
            return true;
        }
        let roles = self.memberships(role, true);
        let has_all = |role| roles.contains(&role);
        let is_implied = match (kind, privilege) {
            (Securable::Schema, USAGE) => has_all(READ_ALL_DATA) || has_all(WRITE_ALL_DATA),
            (Securable::Table | Securable::Sequence, SELECT) => has_all(READ_ALL_DATA),
            (Securable::Table | Securable::Sequence, INSERT | UPDATE | DELETE) => {
                has_all(WRITE_ALL_DATA)
            }
            (Securable::Table, MAINTAIN) => has_all(object.owner),
            _ => false,
        };
        is_implied
            || object.effective_grants(kind).iter().any(|grant| {
                grant.privileges.contains(privilege)
                    && (grant.grantee == EVERYONE || roles.contains(&grant.grantee))
            })
    }

    /// Fails unless a role has one of some privileges on a relation.
    pub fn check_relation(&self, role: u32, relation: &Relation, any_of: &[char]) -> Result<()> {
        let properties = relation.properties();
        if !any_of.iter().any(|it| self.allows(role, properties, relation.securable(), *it)) {
            let name = relation.identity().0;
            fail!(PRIVILEGE, "permission denied for {} {name}", relation.noun());
        }
        Ok(())
    }

    /// Returns whether a role sees and writes only the rows that a table's policies allow.
    pub fn has_policies_for(&self, role: u32, table: &Table) -> bool {
        table.has_row_security
            && !self.is_superuser(role)
            && !self.role_has(role, |it| it.bypasses_policies)
            && (table.forces_row_security || !self.has_rights_of(role, table.properties.owner))
    }

    /// Returns whether a role may pass on a privilege.
    pub fn may_grant(&self, role: u32, object: &Properties, privilege: char) -> bool {
        let mut options =
            object.grants.iter().flatten().filter(|it| it.options.contains(privilege));
        self.has_rights_of(role, object.owner)
            || options.any(|it| self.has_rights_of(role, it.grantee))
    }

    /// Fails unless the current role has a privilege on an object.
    pub fn check_object(&self, object: &Object, privilege: char) -> Result<()> {
        if !self.allows(self.scope.role, &object.properties, object.securable(), privilege) {
            fail!(PRIVILEGE, "permission denied for {} {}", object.noun(), object.name);
        }
        Ok(())
    }

    /// Fails unless the current role has the rights of an object's owner.
    pub fn check_owner(&self, object: &Properties, noun: &str, name: &str) -> Result<()> {
        if !self.has_rights_of(self.scope.role, object.owner) {
            fail!(PRIVILEGE, "must be owner of {noun} {name}");
        }
        Ok(())
    }

    /// Fails unless the current role owns a table, or has MAINTAIN on it.
    pub fn check_maintainer(&self, table: &Properties, noun: &str, name: &str) -> Result<()> {
        if self.allows(self.scope.role, table, Securable::Table, MAINTAIN) {
            return Ok(());
        }
        self.check_owner(table, noun, name)
    }

    /// Returns a role and those of which it is a member, or only those from which it inherits.
    pub fn memberships(&self, role: u32, must_inherit: bool) -> BTreeSet<u32> {
        let database = self.catalog.object(self.scope.database);
        let mut found = BTreeSet::new();
        let mut waiting = vec![role];
        while let Some(next) = waiting.pop() {
            let Some(attributes) = self.catalog.object(next).and_then(Object::role) else {
                continue;
            };
            if found.insert(next) && (attributes.inherits || !must_inherit) {
                waiting.extend(&attributes.member_of);
                if database.is_some_and(|it| it.properties.owner == next) {
                    waiting.push(DATABASE_OWNER);
                }
            }
        }
        found
    }
}
