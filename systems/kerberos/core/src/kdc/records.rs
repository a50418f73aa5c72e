//! How a node reads encrypted records. It holds two master keys while the realm changes its key.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use gss::{Refusal, code};

use super::Kdc;
use crate::MasterKey;
use crate::account::{Account, Record};
use crate::crypto::{Entropy, Key};
use crate::database::Realm;
use crate::fault::Fault;
use crate::password_policy::PasswordPolicy;
use crate::principal::Principal;

impl Kdc {
    /// Returns whether this node has the realm's master key, and the one before it if that is still
    /// needed. `root` is the record of [`ROOT`](crate::principal::ROOT).
    pub fn can_read(&self, realm: &Realm, root: &Principal) -> bool {
        self.master_of(realm).is_ok() && self.masters.iter().any(|master| master.can_open(root))
    }

    /// Returns the master key that encrypts new records.
    pub(super) fn master_of(&self, realm: &Realm) -> Result<&MasterKey, Fault> {
        let found = self.masters.iter().find(|master| master.check() == realm.key_check);
        found.ok_or_else(Fault::wrong_master_key)
    }

    /// Returns the current keys and the account of a principal.
    pub(super) fn account(
        &self,
        name: &str,
        of: &Principal,
    ) -> Result<(Vec<Key>, Account), Refusal> {
        let found = self.masters.iter().find_map(|master| master.open_account(name, &of.keys));
        found.ok_or_else(unreadable)
    }

    /// Returns the keys of a principal that have the version which a ticket names.
    pub(super) fn keys_of_version(
        &self,
        name: &str,
        principal: &Principal,
        version: Option<i64>,
    ) -> Result<Vec<Key>, Refusal> {
        let sealed = match version.map(|it| principal.version.wrapping_sub(it as u32)) {
            None | Some(0) => Some(&principal.keys),
            Some(1) => principal.previous_keys.as_ref(),
            Some(_) => None,
        };
        let gone = || Refusal::new(code::BADKEYVER, "the key of the ticket is gone: log in again");
        let sealed = sealed.ok_or_else(gone)?;
        self.masters.iter().find_map(|master| master.open(name, sealed)).ok_or_else(unreadable)
    }

    pub(super) fn record(&self, name: &str, stored: &Principal) -> Result<Record, Fault> {
        let found = self.masters.iter().find_map(|master| master.open_record(name, stored));
        found.ok_or_else(Fault::wrong_master_key)
    }

    pub(super) fn password_policy(
        &self,
        name: &str,
        it: &Principal,
    ) -> Result<PasswordPolicy, Fault> {
        let found = self.masters.iter().find_map(|master| master.open_policy(name, it));
        found.ok_or_else(Fault::wrong_master_key)
    }

    /// Encrypts a record anew, with this master key.
    pub(super) fn reseal(
        &self,
        stored: &Principal,
        to: &MasterKey,
        entropy: &mut Entropy,
    ) -> Result<Principal, Fault> {
        let found = self.masters.iter().find_map(|from| to.reseal(from, stored, entropy));
        found.ok_or_else(Fault::wrong_master_key)
    }

    /// Returns a name of the database with its realm.
    pub(super) fn full_name(&self, name: &str) -> String {
        if name.contains('@') { name.into() } else { format!("{name}@{}", self.realm) }
    }
}

fn unreadable() -> Refusal {
    Refusal::new(code::GENERIC, Fault::wrong_master_key().text)
}
