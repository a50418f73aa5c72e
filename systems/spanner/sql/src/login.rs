//! The identity of a session.

use std::sync::{Mutex, PoisonError};

use crate::catalog::{FIRST_DATABASE, SUPERUSER};

pub const INVALID_AUTHORIZATION: &str = "28000";

/// The OIDs that the names of a login had when it began. They stay, even if their objects go.
pub struct Login {
    pub database: u32,
    /// The role of `session_user`.
    pub role: u32,
    /// The name of its temporary schema, once it has asked for one.
    pub temporary: Mutex<Option<String>>,
}

impl Default for Login {
    fn default() -> Login {
        Login { database: FIRST_DATABASE, role: SUPERUSER, temporary: Mutex::default() }
    }
}

impl Login {
    /// Hides its temporary tables. Its node then drops them.
    pub fn abandon_temporary_schema(&self) {
        *self.temporary.lock().unwrap_or_else(PoisonError::into_inner) = None;
    }
}
