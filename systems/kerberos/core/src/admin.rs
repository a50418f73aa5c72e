//! The requests of administrators. They travel in an [`envelope`](crate::envelope).

use alloc::string::String;
use alloc::vec::Vec;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::crypto::{Key, KeyKind};
use crate::principal::Rights;

/// What an administrator asks. Names have no realm.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Request {
    /// Adds a principal.
    Add(String, NewKeys, Rights),
    /// Sets the next version of a principal's keys.
    SetKeys(String, NewKeys),
    /// Removes a principal.
    Remove(String),
    /// Lets a locked principal log in again.
    Unlock(String),
    /// Describes one principal.
    Describe(String),
    /// Returns the current keys of a principal.
    Export(String),
    /// Describes a page of the principals after this name.
    List(String),
    /// Returns such a page, encrypted with the master key.
    Backup(String),
    /// Adds or replaces the principals of such a page.
    Restore(Bytes),
}

/// The keys that an administrator has made, so that no node sees a password.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct NewKeys {
    /// One key for each of some types. Tickets are encrypted with the first.
    pub keys: Vec<Key>,
    /// Whether they come from a password.
    pub has_password: bool,
}

/// The response to a request that has succeeded.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Response {
    /// The change has taken effect.
    Done,
    /// Keys and their version.
    Keys(u32, Vec<Key>),
    /// Principals in the order of their names. Only the last page is empty.
    Principals(Vec<Description>),
    /// An encrypted page, with its last name and the number of its principals.
    Page(Bytes, String, u32),
}

/// What an administrator sees of a principal.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Description {
    /// Its name.
    pub name: String,
    /// The version of its keys.
    pub version: u32,
    /// Their types.
    pub kinds: Vec<KeyKind>,
    /// Whether they come from a password.
    pub has_password: bool,
    /// What it may do.
    pub rights: Rights,
    /// Whether it has had too many wrong passwords.
    pub is_locked: bool,
}
