//! The identity of a session.

use std::sync::Mutex;

use crate::catalog::{Catalog, Class, FIRST_DATABASE, FIRST_OID, Kind, Object, SUPERUSER};
use crate::sync::lock;

pub const INVALID_AUTHORIZATION: &str = "28000";

/// The name of a former role that marks a catalog whose users need no migration. No user has it.
/// Unlike a new field, it leaves the catalog readable for the nodes of release 4.
pub const MIGRATION_MARK: &str = "";

/// The OIDs that the names of a login had when it began. They stay, even if their objects go.
pub struct Login {
    pub database: u32,
    /// The role of `session_user`.
    pub role: u32,
    /// Whether its user had no role, and began as `postgres`. Its rights then follow its name.
    pub came_without_role: bool,
    /// The role that such a session has created for its own user, until it gives that SUPERUSER.
    /// It does not limit the session, because a dump sets the attributes in a later statement.
    pub created_role: Mutex<Option<u32>>,
    /// Whether its user has proven a password of the users file.
    pub is_listed: bool,
    /// The name of its temporary schema, once it has asked for one.
    pub temporary: Mutex<Option<String>>,
    /// The earlier ones that its transaction has discarded, and that a rollback brings back.
    pub discarded: Mutex<Vec<String>>,
}

impl Default for Login {
    fn default() -> Login {
        Login {
            database: FIRST_DATABASE,
            role: SUPERUSER,
            came_without_role: false,
            created_role: Mutex::default(),
            is_listed: false,
            temporary: Mutex::default(),
            discarded: Mutex::default(),
        }
    }
}

impl Login {
    /// Returns the role whose rights its user has in a catalog.
    pub fn role_in(&self, catalog: &Catalog, user: &str) -> Option<u32> {
        if !self.came_without_role {
            return Some(self.role);
        }
        let Some(own) = role_of_user(catalog, user) else {
            return admits_without_role(catalog, user, self.is_listed).then_some(SUPERUSER);
        };
        let keeps_rights = own.role()?.is_superuser || *lock(&self.created_role) == Some(own.oid);
        Some(if keeps_rights { SUPERUSER } else { own.oid })
    }

    /// Hides its temporary tables. Its node drops them once the transaction has committed.
    pub fn discard_temporary_schema(&self) {
        let mut discarded = lock(&self.discarded);
        discarded.extend(lock(&self.temporary).take());
    }

    /// Takes back all but this many of the transaction's calls of DISCARD.
    pub fn roll_back_discards(&self, kept: usize) {
        let mut discarded = lock(&self.discarded);
        let first = discarded.drain(kept..).next();
        if first.is_some() {
            *lock(&self.temporary) = first;
        }
    }

    /// Returns whether a temporary schema is its own, or becomes so in a rollback.
    pub fn needs_schema(&self, name: &str) -> bool {
        // The session may run on another thread. It holds this lock while a name is in neither.
        let discarded = lock(&self.discarded);
        lock(&self.temporary).as_deref() == Some(name) || discarded.iter().any(|it| it == name)
    }
}

/// Returns the role of a user. Nobody logs in as a predefined one such as `pg_read_all_data`: a
/// user with that name may be older than the role.
pub fn role_of_user<'a>(catalog: &'a Catalog, user: &str) -> Option<&'a Object> {
    catalog.object_named(Class::Role, user).filter(|it| it.oid == SUPERUSER || it.oid >= FIRST_OID)
}

/// Returns whether only users with a role may log in. That is so once a role has been created or
/// `postgres` has a password, since any other name would get around those.
pub fn needs_roles(catalog: &Catalog) -> bool {
    catalog.objects.values().any(|object| match &object.kind {
        Kind::Role(role) => object.oid >= FIRST_OID || role.verifier.is_some(),
        Kind::FormerRole => object.name != MIGRATION_MARK,
        _ => false,
    })
}

/// Returns whether `postgres` has a password. Otherwise any trusted client can get every right.
pub fn has_superuser_password(catalog: &Catalog) -> bool {
    catalog.object(SUPERUSER).and_then(Object::role).is_some_and(|it| it.verifier.is_some())
}

/// Returns whether a user without a role acts as `postgres`: in a cluster without roles, or in one
/// of a release until its users are migrated.
pub fn admits_without_role(catalog: &Catalog, user: &str, is_listed: bool) -> bool {
    if !needs_roles(catalog) {
        return true;
    }
    let is_known = is_listed || !has_superuser_password(catalog);
    is_known && is_migration_pending(catalog) && namesake(catalog, user).is_none()
}

/// Returns whether a release has made the roles, and its users may still lack theirs.
pub fn is_migration_pending(catalog: &Catalog) -> bool {
    catalog.object_named(Class::FormerRole, MIGRATION_MARK).is_none() && needs_roles(catalog)
}

/// Returns the present or former role that was meant for a user: `CREATE ROLE Ann` creates `ann`.
pub fn namesake<'a>(catalog: &'a Catalog, user: &str) -> Option<&'a Object> {
    let folded = user.to_ascii_lowercase();
    let former = |name| catalog.object_named(Class::FormerRole, name);
    former(user).or(former(&folded)).or(role_of_user(catalog, &folded))
}
