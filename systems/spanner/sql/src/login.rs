//! The identity of a session.

use std::sync::Mutex;

use crate::catalog::{Catalog, Class, FIRST_DATABASE, FIRST_OID, Kind, Object, SUPERUSER};
use crate::sync::lock;

pub const INVALID_AUTHORIZATION: &str = "28000";

/// The name of a former role that is stored with a cluster's first role. Without it, a node of
/// release 5 would give a role with SUPERUSER to each user of its file who has none.
pub const MIGRATION_MARK: &str = "";

/// The OIDs that the names of a login had when it began. They stay, even if their objects go.
pub struct Login {
    pub database: u32,
    /// The role of `session_user`.
    pub role: u32,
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
            is_listed: false,
            temporary: Mutex::default(),
            discarded: Mutex::default(),
        }
    }
}

impl Login {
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

/// Returns the role of a user. Nobody logs in as a predefined one such as `pg_read_all_data`.
pub fn role_of_user<'a>(catalog: &'a Catalog, user: &str) -> Option<&'a Object> {
    catalog.object_named(Class::Role, user).filter(|it| it.oid == SUPERUSER || it.oid >= FIRST_OID)
}

/// Returns whether a role has ever been created, or `postgres` has a password.
pub fn has_own_roles(catalog: &Catalog) -> bool {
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
