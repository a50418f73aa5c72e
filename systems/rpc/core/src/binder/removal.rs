//! A removal with its conditions. The log checks them, so no registration comes in between.
//!
//! `Server::unregister` sends `UNSET` with the owner `only-this-address`, which makes the binder
//! compare the address.

use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::{Key, PROGRAM, Registration, owner};

/// The owner in an `UNSET` that concerns only the address in that call. rpcbind ignores both.
pub const ONLY_THIS_ADDRESS: &str = "only-this-address";

/// A request to remove registrations.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Removal {
    key: Key,
    caller: Option<u32>,
    address: Option<String>,
}

impl Removal {
    /// Returns the request of a user. With an `address`, it spares a successor at another one.
    pub fn new(key: Key, caller: Option<u32>, address: Option<String>) -> Removal {
        Removal { key, caller, address }
    }

    /// Returns the key. An empty network stands for all.
    pub fn key(&self) -> &Key {
        &self.key
    }

    /// Returns the user who asks, if the system can tell it.
    pub fn caller(&self) -> Option<u32> {
        self.caller
    }

    /// Returns the address that a registration must have to be removed, if any.
    pub fn address(&self) -> Option<&str> {
        self.address.as_deref()
    }

    /// Returns the keys to remove among these registrations, or `None` if the caller may not.
    pub fn select(&self, mut found: Vec<Registration>) -> Option<Vec<Key>> {
        found.retain(|it| self.key.covers(&it.key));
        if let Some(address) = &self.address {
            found.retain(|it| it.address == *address);
        }
        let is_allowed = self.key.program != PROGRAM
            && found.iter().all(|it| owner::may_remove(self.caller, &it.owner));
        is_allowed.then(|| found.into_iter().map(|it| it.key).collect())
    }
}
