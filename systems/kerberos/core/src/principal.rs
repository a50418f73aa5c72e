//! What the database knows about a user or a service.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::messages::Name;

/// The maximum length of a name in bytes: a service's name and a host's, which has at most 253.
pub const MAX_NAME: usize = 512;

/// The maximum length of a password in bytes. MIT's programs read no more.
pub const MAX_PASSWORD: usize = 1024;

/// The service that changes passwords.
pub const PASSWORD_SERVICE: &str = "kadmin/changepw";

/// The service that takes the commands of administrators.
pub const ADMIN_SERVICE: &str = "kadmin/admin";

/// The administrator whose key follows from the master key.
pub const ROOT: &str = "kadmin/root";

/// The [`Principal::id`] of every principal that was imported from MIT's KDC.
pub const IMPORTED: u64 = 0;

/// The record of a principal.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Principal {
    /// A random number. It tells this principal from an earlier one with the same name.
    pub id: u64,
    /// The version of its keys, from 1.
    pub version: u32,
    /// Its keys and its [account](crate::account), which the master key has encrypted.
    pub keys: Bytes,
    /// The keys of the version before, for tickets that are still valid. No login uses them.
    pub previous_keys: Option<Bytes>,
    /// Whether the keys come from a password. Random keys cannot be guessed, and are never locked.
    pub has_password: bool,
    /// What it may do.
    pub rights: Rights,
    /// The digests of the wrong guesses since its last login. A retransmission adds none.
    pub failures: Vec<u64>,
    /// The time at which those are forgotten, in seconds since 1970. With `i64::MAX`, the database
    /// forgets them by the time of its log.
    pub failures_until: i64,
    /// Whether they have reached the limit.
    pub has_too_many_failures: bool,
}

/// What a principal may do.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Rights {
    /// Whether it may manage all principals.
    pub is_admin: bool,
    /// Whether nobody gets a ticket in its key, with which they could guess its password offline.
    pub is_login_only: bool,
}

impl Principal {
    /// Returns a new principal with encrypted keys.
    pub fn new(id: u64, keys: Bytes, has_password: bool, rights: Rights) -> Principal {
        Principal {
            id,
            version: 1,
            keys,
            previous_keys: None,
            has_password,
            rights,
            failures: Vec::new(),
            failures_until: 0,
            has_too_many_failures: false,
        }
    }

    /// Returns whether it cannot log in at this time.
    pub fn is_locked(&self, now: i64) -> bool {
        self.has_too_many_failures && now < self.failures_until
    }

    pub(crate) fn forget_failures(&mut self) {
        (self.failures, self.failures_until, self.has_too_many_failures) = (Vec::new(), 0, false);
    }
}

/// Returns the name of the ticket-granting service of a realm.
pub fn ticket_service(realm: &str) -> String {
    format!("krbtgt/{realm}")
}

/// Returns whether a name belongs to the KDC: a principal that every realm has, or a trust.
pub fn is_built_in(name: &str) -> bool {
    name.starts_with("krbtgt/") || [PASSWORD_SERVICE, ADMIN_SERVICE, ROOT].contains(&name)
}

/// Returns whether a name is that of a principal which this realm needs.
pub fn is_reserved(realm: &str, name: &str) -> bool {
    name.strip_prefix("krbtgt/") == Some(realm) || name == ROOT || is_management(name)
}

/// Returns whether a name is a user's, such as `alice` or `alice/admin`. The name of a service has
/// a host, as `HTTP/www` does.
pub(crate) fn is_name_of_user(name: &str) -> bool {
    match name.split_once('/') {
        Some((_, instance)) => ["admin", "root"].contains(&instance),
        None => true,
    }
}

/// Returns whether a service takes only tickets that come straight from a login.
pub(crate) fn is_management(service: &str) -> bool {
    service == PASSWORD_SERVICE || service == ADMIN_SERVICE
}

/// Returns the name in the database for a name in a message. Only the names of policies and of
/// trusts have an @ there, so one with an @ gets the empty name, which no record has.
pub(crate) fn stored_name(name: &Name) -> String {
    if name.parts.iter().any(|part| part.contains('@')) { String::new() } else { name.text() }
}

/// Returns whether a login for this service is one for [`ADMIN_SERVICE`], if no principal has the
/// name. Ambari and older releases of `kadmin` ask for `kadmin/HOST`. A principal of that name is
/// an ordinary service, because the holder of its keys could forge the ticket of any administrator.
pub(crate) fn is_admin_alias(service: &str) -> bool {
    service.starts_with("kadmin/") && !is_built_in(service)
}

/// Returns the text that makes the keys of one password differ between principals.
pub fn salt(realm: &str, name: &str) -> String {
    let (name, realm) = name.split_once('@').unwrap_or((name, realm));
    [realm].into_iter().chain(name.split('/')).collect()
}

/// Checks the name of a new principal, without its realm.
///
/// # Errors
/// Returns what is wrong with it.
pub fn check_name(name: &str) -> Result<(), String> {
    if name.len() > MAX_NAME || name.split('/').any(str::is_empty) {
        return Err(format!("a name has 1 to {MAX_NAME} bytes, and no empty part between slashes"));
    }
    if name.contains(|it: char| it.is_control() || it == '@' || it == '\\') {
        return Err("a name has no control character, backslash or further @".into());
    }
    match is_built_in(name) {
        true => Err(format!("{name} is reserved for the key distribution centre")),
        false => Ok(()),
    }
}

/// Checks the name of a new principal of a realm. It may be a trust: `krbtgt/OTHER` leads to
/// another realm, and `krbtgt/REALM@OTHER` comes from there.
///
/// # Errors
/// Returns what is wrong with it.
pub fn check_name_in(realm: &str, name: &str) -> Result<(), String> {
    let Some(instance) = name.strip_prefix("krbtgt/") else { return check_name(name) };
    let other = match instance.split_once('@') {
        Some((to, from)) if to == realm => from,
        Some(_) => return Err(format!("a trust from another realm is krbtgt/{realm}@OTHER")),
        None => instance,
    };
    if other == realm {
        return Err(format!("{name} is reserved for the key distribution centre"));
    }
    check_name(other)
}

/// Checks a new password.
///
/// # Errors
/// Returns what is wrong with it.
pub fn check_password(password: &[u8]) -> Result<(), String> {
    match (1..=MAX_PASSWORD).contains(&password.len()) && !password.contains(&0) {
        true => Ok(()),
        false => Err(format!("a password has 1 to {MAX_PASSWORD} bytes, and none of them is zero")),
    }
}
