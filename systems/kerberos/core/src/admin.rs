//! The requests of administrators. They travel in an [`envelope`](crate::envelope).

use alloc::string::String;
use alloc::vec::Vec;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::account::Modification;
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
    /// Returns such a page, encrypted with the master key. Each page is of another instant.
    Backup(String),
    /// Adds or replaces the principals of such a page.
    Restore(Bytes),
    /// Changes the settings of a principal.
    Modify(String, Modification),
    /// Sets a password under the principal's policy, with keys of these types.
    SetPassword(String, Bytes, Vec<KeyKind>),
    /// Succeeds if the database has format 3.
    CheckUpgraded,
    /// Returns such an encrypted page of the database as it was when this connection asked for the
    /// first page, whose name is empty.
    BackupInstant(String),
    /// Returns [`Response::Number`].
    Identify,
}

/// The keys that an administrator has made, so that no node sees a password without need.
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
    /// The principal has a policy, so a node must see its password: send [`Request::SetPassword`].
    NeedsPassword,
    /// A random number from the founding of the realm. No restore changes it.
    Number(u64),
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
    /// Its settings. They follow the [encoded response](Response::encode).
    #[serde(skip)]
    pub standing: Standing,
}

/// What an administrator sees of an [`Account`](crate::account::Account).
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[allow(missing_docs, reason = "The fields are those of the account.")]
pub struct Standing {
    pub is_disabled: bool,
    pub is_expired: bool,
    pub needs_new_password: bool,
    pub expires: u32,
    pub policy: Option<String>,
    pub delegates_to: Vec<String>,
}

impl Response {
    /// Returns the encoding. The standings come last, and an old backup lacks them.
    pub fn encode(&self) -> Vec<u8> {
        let mut bytes = crate::pack(self);
        if let Response::Principals(all) = self {
            bytes.extend(crate::pack(&Vec::from_iter(all.iter().map(|it| &it.standing))));
        }
        bytes
    }

    /// Decodes the response of this release, or of an earlier one.
    pub fn decode(bytes: &[u8]) -> Option<Response> {
        let (mut response, rest) = postcard::take_from_bytes(bytes).ok()?;
        if let Response::Principals(all) = &mut response
            && !rest.is_empty()
        {
            let standings: Vec<Standing> = postcard::from_bytes(rest).ok()?;
            all.iter_mut().zip(standings).for_each(|(it, standing)| it.standing = standing);
        }
        Some(response)
    }
}
