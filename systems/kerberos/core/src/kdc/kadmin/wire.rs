//! The results of the calls of `kadmin`, in XDR.

use alloc::vec::Vec;

use super::calls::{Call, VERSION_3, VERSION_4};
use super::procedures::Output;
use super::rpcsec::push_opaque;
use crate::account::Record;
use crate::crypto::Key;
use crate::fault::Fault;
use crate::mit::{HAS_POLICY, NORMAL_SALT, SPECIAL_SALT};
use crate::password_policy::PasswordPolicy;

const OK: u32 = 0;

/// The flag before a pointer.
const IS_PRESENT: u32 = 0;
const IS_NULL: u32 = 1;

/// MIT's server claims all privileges too, and checks each call.
const ALL_PRIVILEGES: u32 = u32::MAX;

/// The version that `getprinc` prints for the master key, which has none here.
const MASTER_VERSION: u32 = 1;

#[derive(Default)]
struct Writer(Vec<u8>);

/// Returns the result of a call in this version of the interface.
pub fn success(version: u32, output: Output) -> Vec<u8> {
    let mut out = Writer::default();
    out.numbers(&[version, OK]);
    match output {
        Output::Nothing => {}
        Output::Privileges => out.numbers(&[ALL_PRIVILEGES]),
        Output::Principal(name, record) => out.principal(&name, &record),
        Output::Policy(name, policy) => out.policy(version, &name, &policy),
        Output::NewKeys(keys) => {
            out.numbers(&[keys.len() as u32]);
            keys.iter().for_each(|key| out.key(key));
        }
        Output::Keys(keys) => {
            out.numbers(&[keys.len() as u32]);
            for (version, key, salt) in keys {
                out.numbers(&[version]);
                out.key(&key);
                out.numbers(&[if salt.is_some() { SPECIAL_SALT } else { NORMAL_SALT }]);
                push_opaque(&mut out.0, salt.unwrap_or_default().as_bytes());
            }
        }
        // These two have a count before their array, which has it again.
        Output::Strings(pairs) => {
            out.numbers(&[pairs.len() as u32; 2]);
            pairs.iter().flat_map(|(key, value)| [key, value]).for_each(|it| out.text(Some(it)));
        }
        Output::Names(listing) => {
            out.numbers(&[listing.names.len() as u32; 2]);
            listing.names.iter().for_each(|name| out.text(Some(name)));
        }
    }
    out.0
}

/// Returns the result of a call that is refused.
pub fn failure(version: u32, call: &Call, fault: &Fault) -> Vec<u8> {
    let mut out = Writer::default();
    out.numbers(&[version, fault.code()]);
    if *call == Call::Privileges {
        out.numbers(&[0]);
    }
    out.0
}

impl Writer {
    fn principal(&mut self, name: &str, record: &Record) {
        let Record { principal, keys, previous_keys, account } = record;
        self.text(Some(name));
        self.numbers(&[account.expires, account.password_changed, account.password_expires]);
        self.numbers(&[account.max_life.unwrap_or(0), IS_PRESENT]);
        self.text(Some(&account.modified_by));
        self.numbers(&[account.modified, account.attributes, principal.version, MASTER_VERSION]);
        self.text(account.policy.as_deref());
        self.numbers(&[if account.policy.is_some() { HAS_POLICY } else { 0 }]);
        // The times of the last login and of the last wrong password are in the audit log.
        let failures = principal.failures.len() as u32;
        self.numbers(&[account.max_renewable_life.unwrap_or(0), 0, 0, failures]);
        let count = (keys.len() + previous_keys.len()) as u32;
        self.numbers(&[count, 0, IS_NULL, count]);
        // The first number of a key counts the types that follow its version.
        for key in keys {
            match account.salts.contains_key(&key.kind()) {
                true => self.numbers(&[2, principal.version, key.kind() as u32, SPECIAL_SALT]),
                false => self.numbers(&[1, principal.version, key.kind() as u32]),
            }
        }
        for key in previous_keys {
            self.numbers(&[1, principal.version.wrapping_sub(1), key.kind() as u32]);
        }
    }

    fn policy(&mut self, version: u32, name: &str, policy: &PasswordPolicy) {
        let fields = policy.fields();
        let (of_passwords, of_lockout) = fields.split_at(5);
        self.text(Some(name));
        self.numbers(of_passwords);
        // Nothing counts the principals that refer to it.
        self.numbers(&[0]);
        if version >= VERSION_3 {
            self.numbers(of_lockout);
        }
        if version >= VERSION_4 {
            // It has no attributes, lifetimes, types of keys or extensions.
            self.numbers(&[0, 0, 0, 0, 0, IS_NULL]);
        }
    }

    fn key(&mut self, key: &Key) {
        self.numbers(&[key.kind() as u32]);
        push_opaque(&mut self.0, key.bytes());
    }

    fn text(&mut self, text: Option<&str>) {
        let bytes = text.map(|text| [text.as_bytes(), &[0]].concat());
        push_opaque(&mut self.0, &bytes.unwrap_or_default());
    }

    fn numbers(&mut self, numbers: &[u32]) {
        self.0.extend(numbers.iter().flat_map(|number| number.to_be_bytes()));
    }
}
