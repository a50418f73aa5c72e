//! The commands, queries and replies of the database. Logs keep them, so variants are only added.

use alloc::string::String;
use alloc::vec::Vec;
use core::fmt::{self, Display};

use bytes::Bytes;
use model::named;
use serde::{Deserialize, Serialize};

use super::recent::Proof;
use crate::principal::Principal;

/// What all nodes of a cluster must have alike.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Realm {
    /// The version of the database's format.
    pub format: u8,
    /// The name, such as `SYNOD.TEST`.
    pub name: String,
    /// A keyed hash that identifies the master key.
    pub key_check: [u8; 16],
}

/// A principal as a node has read it. A command takes effect only if that still holds.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Identity {
    /// Its name.
    pub name: String,
    /// Its [`Principal::id`].
    pub id: u64,
    /// The version of its keys.
    pub version: u32,
}

/// When wrong passwords lock a principal.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Lockout {
    /// The number of wrong passwords in a row that lock it. With 0, none does.
    pub failures: u8,
    /// The seconds after the last of them for which they count, and for which the lock lasts.
    pub seconds: u32,
}

/// A change of the database.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Command {
    /// Creates the realm with its first principals, unless there is one. The reply is the realm.
    Found(Realm, Vec<(String, Principal)>),
    /// Asks whether a client that has proved its key may log in.
    Login(Identity, Proof),
    /// Counts a wrong password.
    Fail {
        /// The principal.
        client: Identity,
        /// A digest of the attempt.
        guess: u64,
        /// The node's time in seconds since 1970.
        now: i64,
        /// The node's rule.
        lockout: Lockout,
    },
    /// Changes principals on behalf of a client, at most once.
    Change(Identity, Proof, Change),
    /// Moves a realm from format 1 to format 2. Every member must know that format.
    Upgrade,
    /// Forgets the wrong passwords whose time is over, and so ends their locks.
    Expire,
}

/// What a client changes. Only [`Change::OwnKeys`] needs no administrator.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Change {
    /// Sets the keys of the client's new password.
    OwnKeys(Bytes),
    /// Adds a principal.
    Add(String, Principal),
    /// Sets the next version of a principal's keys, and unlocks it.
    Keys {
        /// The principal.
        name: String,
        /// The encrypted keys.
        keys: Bytes,
        /// Whether they come from a password.
        has_password: bool,
    },
    /// Removes a principal.
    Remove(String),
    /// Forgets a principal's wrong passwords.
    Unlock(String),
    /// Adds or replaces principals from a backup.
    Restore(Vec<(String, Principal)>),
}

/// A question to the database.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Query {
    /// Reads the principals with these names.
    Get(Vec<String>),
    /// Reads a page of the principals after this name.
    List(String),
}

/// The answer of the database.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Reply {
    /// The realm.
    Realm(Realm),
    /// A record for each name that has one.
    Principals(Vec<Option<Principal>>),
    /// Principals in the order of their names. Only the last page is empty.
    Page(Vec<(String, Principal)>),
    /// The outcome of a command, and the time at which its request first arrived.
    Outcome(Outcome, i64),
}

named! {
    /// How a command has ended.
    pub enum Outcome {
        /// It has taken effect.
        Done,
        /// The client has new keys, or is gone, since a node has read it.
        Outdated,
        /// The client has had too many wrong passwords.
        Locked,
        /// The proof has been used in another request.
        Replay,
        /// The time in the proof is too far from the node's, or older than the database remembers.
        Skew,
        /// The database cannot remember a further proof now.
        Busy,
        /// The client is no administrator.
        Denied,
        /// A principal has this name.
        Exists,
        /// No principal has this name.
        Unknown,
        /// The database cannot take a further principal.
        Full,
    }
}

impl Identity {
    /// Returns the identity that a principal has now.
    pub fn of(name: &str, principal: &Principal) -> Identity {
        Identity { name: name.into(), id: principal.id, version: principal.version }
    }
}

impl Display for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Command::Found(realm, _) => write!(f, "found {}", realm.name),
            Command::Upgrade => f.write_str("upgrade"),
            Command::Expire => f.write_str("expire"),
            Command::Login(client, _) => write!(f, "login {} v{}", client.name, client.version),
            Command::Fail { client, guess, .. } => {
                write!(f, "fail {} v{} #{:02x}", client.name, client.version, *guess as u8)
            }
            Command::Change(author, _, change) => match change {
                Change::OwnKeys(_) => write!(f, "password of {}", author.name),
                Change::Add(name, _) => write!(f, "add {name}"),
                Change::Keys { name, .. } => write!(f, "keys of {name}"),
                Change::Remove(name) => write!(f, "remove {name}"),
                Change::Unlock(name) => write!(f, "unlock {name}"),
                Change::Restore(page) => write!(f, "restore {} principals", page.len()),
            },
        }
    }
}

impl Display for Query {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Query::Get(names) => write!(f, "get {}", names.join(" ")),
            Query::List(after) => write!(f, "list after {after:?}"),
        }
    }
}

impl Display for Reply {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let state = |it: &Principal| alloc::format!("v{}/{}", it.version, it.failures.len());
        let items: Vec<String> = match self {
            Reply::Realm(realm) => return write!(f, "realm {}", realm.name),
            Reply::Outcome(outcome, _) => return write!(f, "{outcome}"),
            Reply::Principals(all) => {
                all.iter().map(|it| it.as_ref().map_or("none".into(), state)).collect()
            }
            Reply::Page(page) => {
                page.iter().map(|(name, it)| alloc::format!("{name} {}", state(it))).collect()
            }
        };
        write!(f, "[{}]", items.join(", "))
    }
}
