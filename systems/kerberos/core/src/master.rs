//! The master key. Every node has it, and no log, checkpoint or message between nodes does.

use alloc::string::String;
use alloc::vec::Vec;

use bytes::Bytes;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::crypto::{Cipher, Entropy, Key, KeyKind, digest, usage};
use crate::database::{Command, FORMAT, Realm};
use crate::principal::{self, ADMIN_SERVICE, PASSWORD_SERVICE, Principal, ROOT, Rights};

/// The keys that follow from the secret of a realm.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct MasterKey {
    root: Entropy,
    stored_keys: Cipher,
    backups: Cipher,
}

impl MasterKey {
    /// Returns the master key of a random secret.
    pub fn new(secret: &[u8]) -> MasterKey {
        let root = Entropy::new(digest(secret));
        let key = root.child(&[b"storage"]).key(KeyKind::Aes256Sha2);
        let (stored_keys, backups) = (key.cipher(usage::STORED_KEYS), key.cipher(usage::BACKUP));
        MasterKey { root, stored_keys, backups }
    }

    /// Returns the key of the administrator [`ROOT`].
    pub fn root_key(&self) -> Key {
        self.root.child(&[b"administrator"]).key(KeyKind::Aes256Sha1)
    }

    /// Returns the realm with this name, as the database describes it.
    pub fn realm(&self, name: &str) -> Realm {
        Realm { format: FORMAT, name: name.into(), key_check: self.root.child(&[b"check"]).bytes() }
    }

    /// Returns the command that creates a realm with its built-in principals.
    pub fn found(&self, realm: &str, entropy: &mut Entropy) -> Command {
        let names = [&principal::ticket_service(realm), PASSWORD_SERVICE, ADMIN_SERVICE, ROOT];
        let create = |name: &str| {
            let keys = match name {
                ROOT => [self.root_key()].to_vec(),
                _ => KeyKind::ALL.map(|kind| entropy.key(kind)).to_vec(),
            };
            let rights = Rights { is_admin: name == ROOT, is_login_only: name == ROOT };
            let (id, keys) = (u64::from_be_bytes(entropy.bytes()), self.seal(name, &keys, entropy));
            (name.into(), Principal::new(id, keys, false, rights))
        };
        Command::Found(self.realm(realm), names.map(create).into())
    }

    /// Encrypts the keys of a principal together with its name, so that they fit no other one.
    pub fn seal(&self, name: &str, keys: &[Key], entropy: &mut Entropy) -> Bytes {
        seal(&self.stored_keys, &(name, keys), entropy)
    }

    /// Returns the keys of a principal, unless they were sealed otherwise.
    pub fn open(&self, name: &str, sealed: &[u8]) -> Option<Vec<Key>> {
        let (owner, keys): (String, _) = open(&self.stored_keys, sealed)?;
        (owner == name).then_some(keys)
    }

    /// Encrypts a page of a backup.
    pub fn seal_page(
        &self,
        realm: &str,
        page: &[(String, Principal)],
        with: &mut Entropy,
    ) -> Bytes {
        seal(&self.backups, &(realm, page), with)
    }

    /// Returns the realm and the principals of such a page.
    pub fn open_page(&self, sealed: &[u8]) -> Option<(String, Vec<(String, Principal)>)> {
        open(&self.backups, sealed)
    }

    /// Returns the secret from which session keys are derived.
    pub(crate) fn sessions(&self) -> Entropy {
        self.root.child(&[b"sessions"])
    }
}

fn seal(cipher: &Cipher, value: &impl Serialize, entropy: &mut Entropy) -> Bytes {
    cipher.encrypt(entropy.bytes(), &crate::pack(value)).into()
}

fn open<T: DeserializeOwned>(cipher: &Cipher, sealed: &[u8]) -> Option<T> {
    postcard::from_bytes(&cipher.decrypt(sealed)?).ok()
}
