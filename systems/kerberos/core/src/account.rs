//! What administrators set for a principal beside its keys, in the terms of MIT's database.
//!
//! An account is encrypted together with the keys, so the replicated machine never reads it.
//! Times are seconds since 1970, and 0 means never.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::crypto::{Key, KeyKind};
use crate::principal::{self, ADMIN_SERVICE, PASSWORD_SERVICE, Principal};

/// The bits of [`Account::attributes`].
#[allow(missing_docs, reason = "The names are those that MIT's `getprinc` prints.")]
pub mod attribute {
    pub const DISALLOW_POSTDATED: u32 = 0x1;
    pub const DISALLOW_FORWARDABLE: u32 = 0x2;
    pub const DISALLOW_TGT_BASED: u32 = 0x4;
    pub const DISALLOW_RENEWABLE: u32 = 0x8;
    pub const DISALLOW_PROXIABLE: u32 = 0x10;
    pub const DISALLOW_DUP_SKEY: u32 = 0x20;
    pub const DISALLOW_ALL_TIX: u32 = 0x40;
    pub const REQUIRES_PRE_AUTH: u32 = 0x80;
    pub const REQUIRES_HW_AUTH: u32 = 0x100;
    pub const REQUIRES_PWCHANGE: u32 = 0x200;
    pub const DISALLOW_SVR: u32 = 0x1000;
    pub const PWCHANGE_SERVICE: u32 = 0x2000;
    pub const OK_AS_DELEGATE: u32 = 0x10_0000;
    pub const OK_TO_AUTH_AS_DELEGATE: u32 = 0x20_0000;
    pub const NO_AUTH_DATA_REQUIRED: u32 = 0x40_0000;
    pub const LOCKDOWN_KEYS: u32 = 0x80_0000;
}

/// The maximum size of the encrypted keys and account of a principal in bytes. With its name, its
/// previous keys and 255 wrong passwords, a record then has less than 6 KiB.
pub const MAX_ACCOUNT: usize = 2560;

/// The entry of [`Account::strings`] whose value `true` makes a principal with a password a
/// service. A dump for MIT keeps it.
pub const SERVICE_STRING: &str = "synod_service";

/// The settings of a principal.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Account {
    /// Some [`attribute`]s. [`Record::attributes`] adds those that follow from other fields.
    pub attributes: u32,
    /// The time from which it gets no tickets, and nobody gets one for it.
    pub expires: u32,
    /// The time from which it can only change its password.
    pub password_expires: u32,
    /// The longest life of its tickets in seconds, if that is less than the node's.
    pub max_life: Option<u32>,
    /// The seconds for which they can be renewed, if that is less than the node's.
    pub max_renewable_life: Option<u32>,
    /// The name of its password policy. One that does not exist demands nothing.
    pub policy: Option<String>,
    /// The salts of the keys that do not have [the usual one](principal::salt).
    pub salts: BTreeMap<KeyKind, String>,
    /// A key of each earlier password that its policy forbids, with an unusual salt. The oldest
    /// comes first.
    pub history: Vec<(Key, Option<String>)>,
    /// The attributes of MIT's `setstr`.
    pub strings: BTreeMap<String, String>,
    /// The services at which it may act for its own clients (S4U2Proxy).
    pub delegates_to: Vec<String>,
    /// The time of its latest keys.
    pub password_changed: u32,
    /// The time of its latest change.
    pub modified: u32,
    /// The author of that change, with its realm.
    pub modified_by: String,
}

/// A principal whose keys and account are in the clear.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Record {
    /// The principal. Its encrypted fields are replaced when the record is stored.
    pub principal: Principal,
    /// Its keys. It may have none.
    pub keys: Vec<Key>,
    /// The keys of the version before.
    pub previous_keys: Vec<Key>,
    /// Its settings.
    pub account: Account,
}

/// A change of an account. A field with its default value changes nothing.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[allow(missing_docs, reason = "Most fields are those of `Account`.")]
pub struct Modification {
    pub added_attributes: u32,
    pub removed_attributes: u32,
    pub expires: Option<u32>,
    pub password_expires: Option<u32>,
    pub max_life: Option<u32>,
    pub max_renewable_life: Option<u32>,
    /// The empty name removes the policy.
    pub policy: Option<String>,
    /// The number of the current keys.
    pub version: Option<u32>,
    /// A string to set, or to remove if it has no value.
    pub string: Option<(String, Option<String>)>,
    pub delegates_to: Option<Vec<String>>,
    pub is_admin: Option<bool>,
    /// Whether the wrong passwords are forgotten.
    pub unlocks: bool,
}

impl Account {
    /// Returns whether it has any of these attributes.
    pub fn has(&self, attributes: u32) -> bool {
        self.attributes & attributes != 0
    }

    /// Returns whether an administrator has disabled it.
    pub fn is_disabled(&self) -> bool {
        self.has(attribute::DISALLOW_ALL_TIX)
    }

    /// Returns whether it has expired.
    pub fn is_expired(&self, now: i64) -> bool {
        self.expires != 0 && now >= self.expires.into()
    }

    /// Returns whether it must change its password before it gets any other ticket.
    pub fn needs_new_password(&self, now: i64) -> bool {
        self.has(attribute::REQUIRES_PWCHANGE)
            || self.password_expires != 0 && now >= self.password_expires.into()
    }

    /// Returns the salt of one of its keys.
    pub fn salt(&self, kind: KeyKind, realm: &str, name: &str) -> String {
        self.salts.get(&kind).cloned().unwrap_or_else(|| principal::salt(realm, name))
    }

    /// Returns whether it only describes the principal, so that a database of format 2 can take it.
    pub(crate) fn is_descriptive(&self) -> bool {
        let Account { password_changed, modified, .. } = *self;
        let modified_by = self.modified_by.clone();
        *self == Account { password_changed, modified, modified_by, ..Account::default() }
    }
}

impl Record {
    /// Returns a principal without keys, and with the usual settings.
    pub fn new(id: u64) -> Record {
        Record {
            principal: Principal::new(id, Default::default(), false, Default::default()),
            keys: Vec::new(),
            previous_keys: Vec::new(),
            account: Account::default(),
        }
    }

    /// Returns all attributes that hold for it, given its name.
    pub fn attributes(&self, name: &str) -> u32 {
        use attribute::{DISALLOW_SVR, DISALLOW_TGT_BASED, LOCKDOWN_KEYS, PWCHANGE_SERVICE};
        let of_name = match name {
            ADMIN_SERVICE => DISALLOW_TGT_BASED | LOCKDOWN_KEYS,
            PASSWORD_SERVICE => DISALLOW_TGT_BASED | LOCKDOWN_KEYS | PWCHANGE_SERVICE,
            _ => 0,
        };
        let of_rights = if self.principal.rights.is_login_only { DISALLOW_SVR } else { 0 };
        self.account.attributes | of_name | of_rights
    }

    /// Returns its attributes for MIT's programs. Here every login needs preauthentication, and
    /// there it must go on protecting a password.
    pub fn reported_attributes(&self, name: &str) -> u32 {
        let of_keys = if self.principal.has_password { attribute::REQUIRES_PRE_AUTH } else { 0 };
        self.attributes(name) | of_keys
    }

    /// Replaces its attributes.
    pub fn set_attributes(&mut self, attributes: u32) {
        self.principal.rights.is_login_only = attributes & attribute::DISALLOW_SVR != 0;
        self.account.attributes = attributes & !attribute::DISALLOW_SVR;
    }
}

impl Modification {
    /// Returns the settings that it changes, for the audit log. It omits the value of a string.
    pub(crate) fn summary(&self) -> String {
        let bits = |bits: u32| (bits != 0).then(|| format!("{bits:#x}"));
        let number = |number: Option<u32>| number.map(|it| format!("{it}"));
        let fields = [
            ("added_attributes", bits(self.added_attributes)),
            ("removed_attributes", bits(self.removed_attributes)),
            ("expires", number(self.expires)),
            ("password_expires", number(self.password_expires)),
            ("max_life", number(self.max_life)),
            ("max_renewable_life", number(self.max_renewable_life)),
            ("policy", self.policy.clone()),
            ("version", number(self.version)),
            ("string", self.string.as_ref().map(|(key, _)| key.clone())),
            ("delegates_to", self.delegates_to.as_ref().map(|all| all.join(","))),
            ("admin", self.is_admin.map(|it| format!("{it}"))),
            ("unlocks", self.unlocks.then(|| "true".into())),
        ];
        let set = fields.into_iter().filter_map(|(name, value)| Some(format!("{name}={}", value?)));
        Vec::from_iter(set).join(" ")
    }
}
