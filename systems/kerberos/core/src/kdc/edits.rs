//! The changes of principals and policies, whichever protocol asks for them.
//!
//! The caller has checked the author's permission. These functions check all other rules.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use bytes::Bytes;

use super::transaction::{Stop, View};
use super::{Derivation, standing};
use crate::account::attribute::{LOCKDOWN_KEYS, REQUIRES_PWCHANGE};
use crate::account::{Modification, Record};
use crate::admin::NewKeys;
use crate::crypto::{Key, KeyKind};
use crate::database::Update;
use crate::fault::{Fault, Reason};
use crate::password_policy::PasswordPolicy;
use crate::principal::{self, MAX_NAME, ROOT, is_management, is_reserved};

/// The seconds that a ticket for the services of administrators lasts at least.
const MIN_MANAGEMENT_LIFE: u32 = 180;

/// The source of new keys. Without any types, a principal keeps those that it has, or gets all.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Secret {
    Password(Bytes, Vec<KeyKind>),
    Random(Vec<KeyKind>),
    Keys(NewKeys),
    None,
}

impl View<'_> {
    pub fn add(&mut self, name: &str, secret: &Secret, change: &Modification) -> Result<(), Stop> {
        self.check_free(name)?;
        let mut record = Record::new(u64::from_be_bytes(self.entropy.bytes()));
        record.account.policy = change.policy.clone().filter(|policy| !policy.is_empty());
        if *secret == Secret::None {
            // Its first keys get the version 1.
            record.principal.version = 0;
        }
        self.replace_keys(name, &mut record, secret)?;
        self.apply(name, &mut record, change)?;
        self.store(name, record, true)
    }

    pub fn modify(&mut self, name: &str, change: &Modification) -> Result<(), Stop> {
        self.require_format_3()?;
        let mut record = self.principal(name)?;
        self.apply(name, &mut record, change)?;
        // Without these principals, nobody could undo the change.
        let is_closed = standing::check_service(&record.account, i64::MAX).is_err()
            || record.account.max_life.is_some_and(|life| life < MIN_MANAGEMENT_LIFE)
            || record.principal.rights.is_login_only;
        if name == ROOT || is_management(name) && is_closed {
            return Err(Fault::reserved(name).into());
        }
        self.store(name, record, change.unlocks)
    }

    /// Sets the next version of a principal's keys, and unlocks it. Returns its new record.
    pub fn set_keys(&mut self, name: &str, to: &Secret, keeps_old: bool) -> Result<Record, Stop> {
        let mut record = self.principal(name)?;
        if name == ROOT || is_reserved(&self.kdc.realm, name) && to.has_password() {
            return Err(Fault::reserved(name).into());
        }
        // The author would know keys that it has chosen.
        if !matches!(to, Secret::Random(_)) && name != self.identity.name {
            self.check_not_locked_down(name, &record, to)?;
        }
        record.previous_keys = if keeps_old { record.keys.clone() } else { Vec::new() };
        record.principal.version = record.principal.version.wrapping_add(1);
        self.replace_keys(name, &mut record, to)?;
        self.store(name, record.clone(), true)?;
        Ok(record)
    }

    /// Checks that the author's password is old enough for it to choose another one.
    pub fn check_own_change(&self) -> Result<(), Stop> {
        let account = &self.author.account;
        let min_life = self.policy_of(&self.author)?.map_or(0, |policy| policy.min_life);
        let wait = account.password_changed.saturating_add(min_life).saturating_sub(self.now);
        if min_life > 0 && wait > 0 && !account.has(REQUIRES_PWCHANGE) {
            let text = format!("the password was changed too recently: wait for {wait} seconds");
            return Err(Fault::new(Reason::TooSoon, text).into());
        }
        Ok(())
    }

    /// Removes the keys before a version. Without one, only the current keys stay.
    pub fn purge_keys(&mut self, name: &str, first_kept: Option<u32>) -> Result<(), Stop> {
        let mut record = self.principal(name)?;
        let version = record.principal.version;
        let first_kept = first_kept.unwrap_or(version);
        if name == ROOT || first_kept > version && is_reserved(&self.kdc.realm, name) {
            return Err(Fault::reserved(name).into());
        }
        if first_kept >= version {
            record.previous_keys.clear();
        }
        if first_kept > version {
            record.keys.clear();
        }
        self.store(name, record, false)
    }

    pub fn remove(&mut self, name: &str) -> Result<Record, Stop> {
        let record = self.principal(name)?;
        if is_reserved(&self.kdc.realm, name) {
            return Err(Fault::reserved(name).into());
        }
        // A new principal of this name would have keys that the author knows.
        if record.account.has(LOCKDOWN_KEYS) {
            return Err(Fault::new(Reason::MayNotDelete, locked_down(name)).into());
        }
        self.updates.push((name.into(), Update::Remove));
        Ok(record)
    }

    /// Gives a principal another name. Its keys keep their salts, so its password stays valid.
    pub fn rename(&mut self, name: &str, new_name: &str) -> Result<(), Stop> {
        self.check_free(new_name)?;
        let mut record = self.remove(name)?;
        if record.principal.is_locked(self.now.into()) {
            return Err(Fault::new(Reason::Failure, format!("{name} is locked: unlock it")).into());
        }
        // The list would go to a name over which the author may have more power.
        if !record.account.delegates_to.is_empty() && !self.author.principal.rights.is_admin {
            return Err(Fault::denied().into());
        }
        let salt = principal::salt(&self.kdc.realm, name);
        for key in &record.keys {
            record.account.salts.entry(key.kind()).or_insert_with(|| salt.clone());
        }
        for (_, unusual) in &mut record.account.history {
            unusual.get_or_insert_with(|| salt.clone());
        }
        record.principal.id = u64::from_be_bytes(self.entropy.bytes());
        self.store(new_name, record, true)
    }

    pub fn store_policy(&mut self, name: &str, policy: &PasswordPolicy) -> Result<(), Stop> {
        if !(1..=MAX_NAME / 2).contains(&name.len()) || name.contains(char::is_control) {
            let text = format!("a policy's name has 1 to {} printable bytes", MAX_NAME / 2);
            return Err(Fault::new(Reason::BadPolicyName, text).into());
        }
        policy.check()?;
        let (record, sealed) = self.master.seal_policy(name, policy, self.entropy);
        self.updates.push((record, Update::Replace(sealed)));
        Ok(())
    }

    fn check_free(&self, name: &str) -> Result<(), Stop> {
        principal::check_name_in(&self.kdc.realm, name)
            .map_err(|text| Fault::new(Reason::BadName, text))?;
        if principal::is_built_in(name) {
            self.require_format_3()?;
        }
        match self.stored(name)? {
            // In format 2, the database checks that, and recognises a retransmission.
            Some(_) if self.realm.format >= 3 => Err(Fault::exists(name).into()),
            _ => Ok(()),
        }
    }

    fn check_not_locked_down(&self, name: &str, it: &Record, to: &Secret) -> Result<(), Fault> {
        // Only `rekey` sends keys, and it is the one way to rotate those of a built-in principal.
        let is_rotation = is_reserved(&self.kdc.realm, name) && matches!(to, Secret::Keys(_));
        if it.account.has(LOCKDOWN_KEYS) && !is_rotation {
            return Err(Fault::new(Reason::MayNotChangeKeys, locked_down(name)));
        }
        Ok(())
    }

    fn apply(&self, name: &str, record: &mut Record, change: &Modification) -> Result<(), Stop> {
        let old = record.attributes(name);
        let new = old & !change.removed_attributes | change.added_attributes;
        if old & !new & LOCKDOWN_KEYS != 0 && !self.author.principal.rights.is_admin {
            return Err(Fault::new(Reason::MayNotModify, locked_down(name)).into());
        }
        record.set_attributes(new);
        if let Some(policy) = &change.policy {
            record.account.policy = if policy.is_empty() { None } else { Some(policy.clone()) };
            // The age of a password from before format 3 is unknown.
            let changed = Some(record.account.password_changed).filter(|&time| time != 0);
            // A misspelt policy must not revive an expired password.
            if let Some(policy) = self.policy_of(record)? {
                record.account.password_expires = policy.expiry(changed.unwrap_or(self.now));
            } else if policy.is_empty() {
                record.account.password_expires = 0;
            }
        }
        let Record { principal, account, .. } = record;
        account.expires = change.expires.unwrap_or(account.expires);
        account.password_expires = change.password_expires.unwrap_or(account.password_expires);
        account.max_life = change.max_life.or(account.max_life).filter(|&life| life != 0);
        account.max_renewable_life = change.max_renewable_life.or(account.max_renewable_life);
        principal.rights.is_admin = change.is_admin.unwrap_or(principal.rights.is_admin);
        if let Some(services) = &change.delegates_to {
            account.delegates_to.clone_from(services);
        }
        match change.string.clone() {
            Some((key, Some(value))) => _ = account.strings.insert(key, value),
            Some((key, None)) => _ = account.strings.remove(&key),
            None => {}
        }
        if let Some(version) = change.version.filter(|&it| it != principal.version) {
            principal.version = version;
            record.previous_keys.clear();
        }
        Ok(())
    }

    fn replace_keys(&mut self, name: &str, record: &mut Record, to: &Secret) -> Result<(), Stop> {
        let policy = self.policy_of(record)?;
        let usual = Vec::from_iter(record.keys.iter().map(Key::kind));
        let choose = |wanted: &[KeyKind]| {
            let choices = [wanted, &usual, &KeyKind::ALL];
            choices.into_iter().find(|kinds| !kinds.is_empty()).unwrap_or_default().to_vec()
        };
        let mut history = core::mem::take(&mut record.account.history);
        // An import only guesses which keys come from a password.
        if (record.principal.has_password || to.has_password())
            && let Some(key) = record.keys.first()
        {
            history.push((*key, record.account.salts.get(&key.kind()).cloned()));
        }
        let forbidden = policy.map_or(0, |policy| policy.history as usize);
        history.drain(..history.len().saturating_sub(forbidden));
        record.keys = match to {
            Secret::Password(password, kinds) => {
                self.check_password(name, password, policy)?;
                let salt = principal::salt(&self.kdc.realm, name);
                let new = Derivation { password: password.clone(), salt, kinds: choose(kinds) };
                self.derive_unless_reused(new, &history)?
            }
            Secret::Random(kinds) => {
                choose(kinds).into_iter().map(|kind| self.entropy.key(kind)).collect()
            }
            Secret::Keys(new) => check_keys(&new.keys)?,
            Secret::None => Vec::new(),
        };
        // The new password is one of those that the policy counts.
        history.drain(..history.len().saturating_sub(forbidden.saturating_sub(1)));
        record.principal.has_password = to.has_password();
        let account = &mut record.account;
        account.history = history;
        account.salts.clear();
        account.attributes &= !REQUIRES_PWCHANGE;
        account.password_changed = self.now;
        account.password_expires = policy.map_or(0, |policy| policy.expiry(self.now));
        Ok(())
    }

    fn check_password(
        &self,
        name: &str,
        password: &[u8],
        policy: Option<PasswordPolicy>,
    ) -> Result<(), Fault> {
        principal::check_password(password).map_err(|it| Fault::new(Reason::BadPassword, it))?;
        let Some(policy) = policy else { return Ok(()) };
        policy.check_password(password)?;
        let word = String::from_utf8_lossy(password).to_lowercase();
        let mut parts = name.split('/').chain([self.kdc.realm.as_str()]);
        if self.kdc.dictionary.contains(&word) || parts.any(|part| part.to_lowercase() == word) {
            let text = "the password is in the dictionary, or a part of the name: choose another";
            return Err(Fault::new(Reason::InDictionary, text));
        }
        Ok(())
    }

    fn derive_unless_reused(
        &self,
        new: Derivation,
        history: &[(Key, Option<String>)],
    ) -> Result<Vec<Key>, Stop> {
        let keys = self.derive(new.clone())?;
        for (old, salt) in history {
            let is_reused = if salt.is_none() && new.kinds.contains(&old.kind()) {
                keys.contains(old)
            } else {
                let salt = salt.clone().unwrap_or(new.salt.clone());
                let again = Derivation { salt, kinds: Vec::from([old.kind()]), ..new.clone() };
                self.derive(again)?.contains(old)
            };
            if is_reused {
                let text = "the password has been used before: choose another";
                return Err(Fault::new(Reason::Reused, text).into());
            }
        }
        Ok(keys)
    }
}

impl Secret {
    fn has_password(&self) -> bool {
        matches!(self, Secret::Password(..) | Secret::Keys(NewKeys { has_password: true, .. }))
    }
}

/// Returns the sentence for a request that would reveal keys.
pub fn locked_down(name: &str) -> String {
    format!("{name} has the attribute lockdown_keys")
}

fn check_keys(keys: &[Key]) -> Result<Vec<Key>, Fault> {
    let count = |kind| keys.iter().filter(|key| key.kind() == kind).count();
    if keys.is_empty() || KeyKind::ALL.into_iter().any(|kind| count(kind) > 1) {
        let text = "a principal has at least one key, and no two of one type";
        return Err(Fault::new(Reason::BadKeys, text));
    }
    Ok(keys.to_vec())
}
