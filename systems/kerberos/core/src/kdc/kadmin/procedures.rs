//! What each call of `kadmin` does, and which permission it needs.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;

use super::calls::{Call, PolicyChange, VERSION_2, VERSION_4};
use crate::account::attribute::LOCKDOWN_KEYS;
use crate::account::{Modification, Record};
use crate::acl::Permission::{self, Add, ChangeKeys, Delete, Extract, Inquire, List, Modify};
use crate::crypto::Key;
use crate::database::Update;
use crate::fault::{Fault, Reason};
use crate::kdc::edits::{Secret, locked_down};
use crate::kdc::transaction::{Stop, View};
use crate::password_policy::PasswordPolicy;
use crate::principal::{ROOT, is_reserved};

/// The result of a call that succeeds.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Output {
    Nothing,
    Privileges,
    /// A name with its realm, and a record without defaults.
    Principal(String, Box<Record>),
    NewKeys(Vec<Key>),
    /// Keys with their versions and unusual salts.
    Keys(Vec<(u32, Key, Option<String>)>),
    Strings(Vec<(String, String)>),
    Policy(String, PasswordPolicy),
    Names(Listing),
}

/// The names that match a pattern. The connection adds them, a page at a time.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Listing {
    pub of_policies: bool,
    pub pattern: String,
    pub names: Vec<String>,
}

impl Listing {
    /// Returns the name after which its first page begins.
    pub fn first(&self) -> String {
        if self.of_policies { PasswordPolicy::record_of("") } else { String::new() }
    }
}

pub fn execute(view: &mut View, version: u32, call: &Call) -> Result<Output, Stop> {
    if !(VERSION_2..=VERSION_4).contains(&version) {
        return Err(Fault::new(Reason::NewerClient, "the client's version is not supported").into());
    }
    view.require_format_3()?;
    match call {
        Call::Init => {}
        Call::Privileges => return Ok(Output::Privileges),
        Call::Unsupported(fault) => return Err(fault.clone().into()),
        Call::Create(name, settings, secret) => {
            let settings = restricted(view, Add, name, settings)?;
            view.add(name, secret, &settings)?;
        }
        // `setstr` changes no setting that a restriction limits.
        Call::Modify(name, change) if change.string.is_some() => {
            view.require(Modify, Some(name))?;
            view.modify(name, change)?;
        }
        Call::Modify(name, change) => {
            let change = restricted(view, Modify, name, change)?;
            view.modify(name, &change)?;
        }
        Call::Delete(name) => {
            view.require(Delete, Some(name))?;
            view.remove(name)?;
        }
        Call::Rename(name, new_name) => {
            let may_add = view.require(Add, Some(new_name)).is_ok_and(|it| it.is_empty());
            if !may_add || view.require(Delete, Some(name)).is_err() {
                return Err(Fault::denied().into());
            }
            view.rename(name, new_name)?;
        }
        Call::SetKeys(name, secret, keeps_old) => return set_keys(view, name, secret, *keeps_old),
        Call::PurgeKeys(name, first_kept) => {
            require_unless_own(view, Modify, name)?;
            view.purge_keys(name, *first_kept)?;
        }
        Call::Get(name) => return describe(view, name),
        Call::Strings(name) => {
            require_unless_own(view, Inquire, name)?;
            return Ok(Output::Strings(
                view.principal(name)?.account.strings.into_iter().collect(),
            ));
        }
        Call::Extract(name, wanted) => return extract(view, name, *wanted),
        Call::List(pattern) | Call::ListPolicies(pattern) => {
            view.require(List, None)?;
            let of_policies = matches!(call, Call::ListPolicies(_));
            let mut pattern = pattern.clone().unwrap_or("*".into());
            if !of_policies && !pattern.contains('@') {
                pattern.push_str("@*");
            }
            return Ok(Output::Names(Listing { of_policies, pattern, names: Vec::new() }));
        }
        Call::CreatePolicy(..) | Call::ModifyPolicy(..) | Call::DeletePolicy(_) => {
            change_policy(view, call)?;
        }
        Call::GetPolicy(name) => {
            if view.author.account.policy.as_ref() != Some(name) {
                view.require(Inquire, None)?;
            }
            return Ok(Output::Policy(name.clone(), view.existing_policy(name)?));
        }
    }
    Ok(Output::Nothing)
}

fn restricted(
    view: &View,
    permission: Permission,
    name: &str,
    change: &Modification,
) -> Result<Modification, Fault> {
    let mut change = change.clone();
    view.require(permission, Some(name))?.impose(&mut change, view.now);
    Ok(change)
}

fn require_unless_own(view: &View, permission: Permission, name: &str) -> Result<(), Fault> {
    if name == view.identity.name { Ok(()) } else { view.require(permission, Some(name)).map(drop) }
}

fn set_keys(view: &mut View, name: &str, secret: &Secret, keeps_old: bool) -> Result<Output, Stop> {
    let permitted = view.require(ChangeKeys, Some(name));
    if name == view.identity.name {
        // A ticket for which the old key has paid cannot replace the new one.
        if permitted.is_err() && view.identity.version != view.author.principal.version {
            return Err(Fault::outdated().into());
        }
        view.check_own_change()?;
    } else {
        permitted?;
    }
    let record = view.set_keys(name, secret, keeps_old)?;
    Ok(match secret {
        Secret::Random(_) if is_locked_down(view, name, &record) => Output::NewKeys(Vec::new()),
        Secret::Random(_) => Output::NewKeys(record.keys),
        _ => Output::Nothing,
    })
}

fn describe(view: &View, name: &str) -> Result<Output, Stop> {
    require_unless_own(view, Inquire, name)?;
    let mut record = view.principal(name)?;
    record.account.attributes = record.reported_attributes(name);
    let account = &mut record.account;
    account.max_life.get_or_insert(view.kdc.policy.max_life);
    account.max_renewable_life.get_or_insert(view.kdc.policy.max_renewable_life);
    if account.modified_by.is_empty() {
        account.modified_by = view.kdc.full_name(ROOT);
    }
    Ok(Output::Principal(view.kdc.full_name(name), Box::new(record)))
}

fn extract(view: &View, name: &str, wanted: u32) -> Result<Output, Stop> {
    view.require(Extract, Some(name))?;
    let record = view.principal(name)?;
    if is_locked_down(view, name, &record) {
        return Err(Fault::new(Reason::MayNotExtract, locked_down(name)).into());
    }
    let version = record.principal.version;
    let salt = |key: &Key| record.account.salts.get(&key.kind()).cloned();
    let current = record.keys.iter().map(|key| (version, *key, salt(key)));
    let previous = record.previous_keys.iter().map(|key| (version.wrapping_sub(1), *key, None));
    Ok(Output::Keys(current.chain(previous).filter(|it| wanted == 0 || it.0 == wanted).collect()))
}

fn is_locked_down(view: &View, name: &str, record: &Record) -> bool {
    is_reserved(&view.kdc.realm, name) || record.account.has(LOCKDOWN_KEYS)
}

fn change_policy(view: &mut View, call: &Call) -> Result<(), Stop> {
    match call {
        Call::CreatePolicy(name, change) => {
            view.require(Add, None)?;
            if view.policy(name)?.is_some() {
                return Err(Fault::exists(name).into());
            }
            view.store_policy(name, &changed(PasswordPolicy::default(), change))
        }
        Call::ModifyPolicy(name, change) => {
            view.require(Modify, None)?;
            let policy = view.existing_policy(name)?;
            view.store_policy(name, &changed(policy, change))
        }
        Call::DeletePolicy(name) => {
            view.require(Delete, None)?;
            view.existing_policy(name)?;
            view.updates.push((PasswordPolicy::record_of(name), Update::Remove));
            Ok(())
        }
        _ => unreachable!("The caller passes only the changes of policies."),
    }
}

fn changed(policy: PasswordPolicy, change: &PolicyChange) -> PasswordPolicy {
    let old = policy.fields();
    PasswordPolicy::from_fields(core::array::from_fn(|at| change[at].unwrap_or(old[at])))
}
