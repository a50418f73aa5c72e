//! The master key. Every node has it, and no log, checkpoint or message between nodes does.

use alloc::string::String;
use alloc::vec::Vec;

use bytes::Bytes;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::account::{Account, Record};
use crate::crypto::{Cipher, Entropy, Key, KeyKind, digest, usage};
use crate::database::{Command, FORMAT, Realm};
use crate::password_policy::PasswordPolicy;
use crate::principal::{self, ADMIN_SERVICE, PASSWORD_SERVICE, Principal, ROOT, Rights};

/// The use of the key for policies, and for accounts that restrict a principal.
const STORED_ACCOUNTS: u32 = 1028;

/// The keys that follow from the secret of a realm.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct MasterKey {
    root: Entropy,
    stored_keys: Cipher,
    accounts: Cipher,
    backups: Cipher,
}

impl MasterKey {
    /// Returns the master key of a random secret.
    pub fn new(secret: &[u8]) -> MasterKey {
        let root = Entropy::new(digest(secret));
        let key = root.child(&[b"storage"]).key(KeyKind::Aes256Sha2);
        MasterKey {
            root,
            stored_keys: key.cipher(usage::STORED_KEYS),
            accounts: key.cipher(STORED_ACCOUNTS),
            backups: key.cipher(usage::BACKUP),
        }
    }

    /// Returns the key of the administrator [`ROOT`].
    pub fn root_key(&self) -> Key {
        self.root.child(&[b"administrator"]).key(KeyKind::Aes256Sha1)
    }

    /// Returns the realm with this name, as the database describes it.
    pub fn realm(&self, name: &str) -> Realm {
        Realm { format: FORMAT, name: name.into(), key_check: self.check() }
    }

    /// Returns a keyed hash that identifies this key.
    pub fn check(&self) -> [u8; 16] {
        self.root.child(&[b"check"]).bytes()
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
        self.open_account(name, sealed).map(|(keys, _)| keys)
    }

    /// Returns a principal as the database stores it.
    pub fn seal_record(&self, name: &str, record: &Record, entropy: &mut Entropy) -> Principal {
        let Record { keys, previous_keys: previous, account, .. } = record;
        let cipher = if account.is_descriptive() { &self.stored_keys } else { &self.accounts };
        Principal {
            keys: seal(cipher, &(name, keys, account), entropy),
            previous_keys: (!previous.is_empty()).then(|| self.seal(name, previous, entropy)),
            ..record.principal.clone()
        }
    }

    /// Reverses [`MasterKey::seal_record`].
    pub fn open_record(&self, name: &str, stored: &Principal) -> Option<Record> {
        let (keys, account) = self.open_account(name, &stored.keys)?;
        let previous = stored.previous_keys.as_ref();
        let previous_keys = previous.map_or(Some(Vec::new()), |sealed| self.open(name, sealed))?;
        Some(Record { principal: stored.clone(), keys, previous_keys, account })
    }

    /// Returns a policy as the database stores it, with the name of its record.
    pub fn seal_policy(
        &self,
        name: &str,
        policy: &PasswordPolicy,
        entropy: &mut Entropy,
    ) -> (String, Principal) {
        let record = PasswordPolicy::record_of(name);
        let sealed = seal(&self.accounts, &(&record, policy), entropy);
        (record, Principal::new(1, sealed, false, Rights::default()))
    }

    /// Reverses [`MasterKey::seal_policy`].
    pub fn open_policy(&self, name: &str, stored: &Principal) -> Option<PasswordPolicy> {
        let (record, policy): (String, _) = open(&self.accounts, &stored.keys)?;
        (PasswordPolicy::name_in(&record) == Some(name)).then_some(policy)
    }

    /// Returns whether this key has encrypted a record.
    pub fn can_open(&self, stored: &Principal) -> bool {
        self.decrypt(&stored.keys).is_some()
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

    /// Returns the keys and the account of a principal. Before format 3, the keys stand alone.
    pub(crate) fn open_account(&self, name: &str, sealed: &[u8]) -> Option<(Vec<Key>, Account)> {
        let plain = self.decrypt(sealed)?;
        let ((owner, keys), rest): ((&str, _), _) = postcard::take_from_bytes(&plain).ok()?;
        let account =
            if rest.is_empty() { Account::default() } else { postcard::from_bytes(rest).ok()? };
        (owner == name).then_some((keys, account))
    }

    /// Returns whether a release that knows only format 2 can read a record.
    pub(crate) fn is_of_format_2(&self, stored: &Principal) -> bool {
        self.stored_keys.decrypt(&stored.keys).is_some()
    }

    /// Encrypts a record of another master key with this one.
    pub(crate) fn reseal(
        &self,
        from: &MasterKey,
        stored: &Principal,
        entropy: &mut Entropy,
    ) -> Option<Principal> {
        let mut reseal = |sealed: &Bytes| -> Option<Bytes> {
            let pairs = [(&from.stored_keys, &self.stored_keys), (&from.accounts, &self.accounts)];
            let (plain, to) =
                pairs.iter().find_map(|(old, new)| Some((old.decrypt(sealed)?, new)))?;
            Some(to.encrypt(entropy.bytes(), &plain).into())
        };
        let keys = reseal(&stored.keys)?;
        let previous_keys = match &stored.previous_keys {
            Some(sealed) => Some(reseal(sealed)?),
            None => None,
        };
        Some(Principal { keys, previous_keys, ..stored.clone() })
    }

    fn decrypt(&self, sealed: &[u8]) -> Option<Vec<u8>> {
        self.stored_keys.decrypt(sealed).or_else(|| self.accounts.decrypt(sealed))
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
