//! The files of MIT's `kdb5_util dump`, with which a realm moves here, and back.
//!
//! A dump has one line for each principal and policy, with tabs between its fields. MIT's master
//! key encrypts the keys in it. That key is itself one of the principal `K/M`.

mod export;
mod import;
mod lines;

use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;

use crate::account::Record;
use crate::crypto::{Key, KeyKind};
use crate::keytab;
use crate::password_policy::PasswordPolicy;
pub use export::Exporter;
pub use import::import;

/// The types of salts.
pub(crate) const NORMAL_SALT: u32 = 0;
pub(crate) const SPECIAL_SALT: u32 = 4;

/// The bit that says that a principal has a policy.
pub(crate) const HAS_POLICY: u32 = 0x800;

/// The types of the extensions of a principal.
const PASSWORD_CHANGED: u32 = 1;
const MODIFIED: u32 = 2;
const ADMINISTRATION: u32 = 3;
const MASTER_VERSION: u32 = 8;
const ACTIVE_MASTER_VERSIONS: u32 = 9;
const LATEST_MASTER_KEY: u32 = 10;
const STRINGS: u32 = 11;

/// The first number of the extension [`ADMINISTRATION`].
const ADMINISTRATION_VERSION: u32 = 0x1234_5c01;

/// The principal of the master key.
const MASTER: &str = "K/M";

/// The use of the master key for other keys.
const KEY_USAGE: u32 = 0;

/// The way to MIT's master key.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum MasterSecret {
    /// The content of the stash file.
    Stash(Vec<u8>),
    /// The master password.
    Password(String),
}

/// The content of a dump, in the clear.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Imported {
    /// The name of the realm.
    pub realm: String,
    /// The principals, by their names in the database.
    pub principals: Vec<(String, Record)>,
    /// The policies.
    pub policies: Vec<(String, PasswordPolicy)>,
    /// A sentence for each principal that would stop working, or rule that would stop holding.
    pub losses: Vec<String>,
    /// The policies that some principal names, and that the dump lacks. MIT's KDC allows that, but
    /// a dump ends with its policies, so it is also the only sign of one that is cut between lines.
    pub missing_policies: BTreeSet<String>,
    /// The number of keys that are left out, because they are not AES, or too old.
    pub dropped_keys: usize,
}

impl MasterSecret {
    /// Returns the keys that it may stand for, with their versions, the usual or newest one first.
    fn keys(&self, realm: &str) -> Vec<(u32, Key)> {
        let stash = match self {
            MasterSecret::Stash(stash) => stash,
            MasterSecret::Password(password) => {
                return password_keys(password, realm, &KeyKind::ALL[..1]);
            }
        };
        if let Some((entries, _)) = keytab::decode(stash) {
            let mut keys = Vec::from_iter(entries.into_iter().map(|it| (it.version, it.key)));
            keys.sort_by_key(|&(version, _)| core::cmp::Reverse(version));
            return keys;
        }
        // Before release 1.7, a stash had a type and a length in the machine's order, and the key.
        let old = stash.split_first_chunk::<6>().and_then(|(header, key)| {
            Key::new(KeyKind::from_number(header[0].max(header[1]).into())?, key)
        });
        Vec::from_iter(old.map(|key| (1, key)))
    }
}

fn password_keys(password: &str, realm: &str, kinds: &[KeyKind]) -> Vec<(u32, Key)> {
    let salt = crate::principal::salt(realm, MASTER);
    let derive = |&kind| (1, Key::from_password(kind, password.as_bytes(), salt.as_bytes()));
    kinds.iter().map(derive).collect()
}
