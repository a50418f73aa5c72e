//! The encoding of the calls of `kadmin`, as MIT's client sends them.

use super::interface::{Account, Call, EXPIRY, Status};
use crate::account::attribute::DISALLOW_ALL_TIX;
use crate::lab::kadmin::opaque;
use crate::lab::realm::{REALM, START};

/// The numbers of the procedures.
const DELETE: u32 = 2;
const MODIFY: u32 = 3;
const RENAME: u32 = 4;
const SET_PASSWORD: u32 = 6;
const PURGE_KEYS: u32 = 22;
const SET_STRING: u32 = 24;

/// The version of the interface, with which all arguments and results begin.
const VERSION: u32 = 0x1234_5704;

/// The bits that say which fields of a principal are meant.
const EXPIRES: u32 = 0x2;
const ATTRIBUTES: u32 = 0x10;

/// The flag before a null pointer.
const IS_NULL: u32 = 1;

/// The argument of `purgekeys` that keeps only the current keys.
const ALL_BUT_CURRENT: u32 = u32::MAX;

/// Returns the procedure and the arguments of a call.
pub fn encode(account: Account, call: Call) -> (u32, Vec<u8>) {
    let own = name(account.principal());
    let other = name(&account.other_name());
    let (procedure, first, second) = match call {
        Call::Set(status) => (MODIFY, own, settings(status)),
        Call::SetPassword(secret) => (SET_PASSWORD, own, text(&secret.to_string())),
        Call::PurgeKeys => (PURGE_KEYS, own, numbers(&[ALL_BUT_CURRENT])),
        Call::Delete => (DELETE, own, Vec::new()),
        Call::RenameAway => (RENAME, own, other),
        Call::RenameBack => (RENAME, other, own),
    };
    (procedure, [numbers(&[VERSION]), first, second].concat())
}

/// Returns the procedure and the arguments of `setstr`.
pub fn set_string(account: Account, key: &str, value: &str) -> (u32, Vec<u8>) {
    (SET_STRING, [numbers(&[VERSION]), name(account.principal()), text(key), text(value)].concat())
}

/// Returns whether a result reports no error.
pub fn is_success(result: &[u8]) -> bool {
    result.starts_with(&numbers(&[VERSION, 0]))
}

/// Returns the fields of a principal after its name, and their mask.
fn settings(status: Status) -> Vec<u8> {
    let expires = if status == Status::Expiring { (START + EXPIRY) as u32 } else { 0 };
    let attributes = if status == Status::Disabled { DISALLOW_ALL_TIX } else { 0 };
    let times = [expires, 0, 0, 0];
    let author_attributes_and_versions = [IS_NULL, 0, attributes, 0, 0];
    let policy_and_logins = [0; 6];
    let extensions_and_keys = [0, 0, IS_NULL, 0];
    let fields =
        [&times[..], &author_attributes_and_versions, &policy_and_logins, &extensions_and_keys];
    [numbers(&fields.concat()), numbers(&[EXPIRES | ATTRIBUTES])].concat()
}

fn name(local: &str) -> Vec<u8> {
    text(&format!("{local}@{REALM}"))
}

fn text(text: &str) -> Vec<u8> {
    opaque(format!("{text}\0").as_bytes())
}

fn numbers(numbers: &[u32]) -> Vec<u8> {
    numbers.iter().flat_map(|number| number.to_be_bytes()).collect()
}
