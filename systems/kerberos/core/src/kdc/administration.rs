//! What the requests of `kpasswd` and of this program's own commands do.

use alloc::string::String;
use alloc::vec::Vec;

use bytes::Bytes;

use super::Kdc;
use super::edits::{Secret, locked_down};
use super::transaction::{Stop, View};
use crate::account::Modification;
use crate::account::attribute::{DISALLOW_SVR, LOCKDOWN_KEYS};
use crate::acl::Permission;
use crate::admin::{Description, Request, Response, Standing};
use crate::audit::Event;
use crate::crypto::Key;
use crate::database::{Change, Update};
use crate::fault::{Fault, Reason};
use crate::password_policy::PasswordPolicy;
use crate::principal::{ADMIN_SERVICE, Principal, ROOT, is_reserved};

/// An authenticated request.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Task {
    Password(String, Bytes),
    Admin(Request),
}

/// The next step of a task.
pub enum Plan {
    Respond(Response),
    /// It reads the page after this name.
    List(String),
    /// It clones the database, and reads the first page of the clone.
    BeginBackup,
    /// It reads the page of that clone after this name.
    ContinueBackup(String),
    /// It logs the updates of the view.
    Write,
    /// It logs a change that every format has.
    Change(Change),
}

impl Task {
    /// Returns the name of the principal in question, or none that exists.
    pub fn subject(&self) -> &str {
        use Request::{Add, Describe, Export, Modify, Remove, SetKeys, SetPassword, Unlock};
        match self {
            Task::Password(name, _)
            | Task::Admin(Add(name, ..) | SetKeys(name, _) | Remove(name) | Unlock(name))
            | Task::Admin(Describe(name) | Export(name) | Modify(name, _))
            | Task::Admin(SetPassword(name, ..)) => name,
            Task::Admin(_) => "",
        }
    }

    pub fn is_change(&self) -> bool {
        use Request::{Backup, BackupInstant, CheckUpgraded, Describe, Export, Identify, List};
        !matches!(
            self,
            Task::Admin(
                Describe(_)
                    | Export(_)
                    | List(_)
                    | Backup(_)
                    | BackupInstant(_)
                    | CheckUpgraded
                    | Identify
            )
        )
    }

    pub fn describe(&self, kdc: &Kdc, event: &mut Event) {
        event.action = match self {
            Task::Password(..) | Task::Admin(Request::SetPassword(..)) => "password",
            Task::Admin(Request::Add(..)) => "add",
            Task::Admin(Request::SetKeys(..)) => "rekey",
            Task::Admin(Request::Remove(_)) => "remove",
            Task::Admin(Request::Unlock(_)) => "unlock",
            Task::Admin(Request::Describe(_) | Request::CheckUpgraded) => "describe",
            Task::Admin(Request::Identify) => "identify",
            Task::Admin(Request::Export(_)) => "extract",
            Task::Admin(Request::List(_)) => "list",
            Task::Admin(Request::Backup(_) | Request::BackupInstant(_)) => "backup",
            Task::Admin(Request::Restore(_)) => "restore",
            Task::Admin(Request::Modify(_, change)) => {
                event.detail = Some(change.summary());
                "modify"
            }
        };
        if !self.subject().is_empty() {
            event.subject = Some(kdc.full_name(self.subject()));
        }
    }

    pub fn plan(&self, view: &mut View) -> Result<Plan, Stop> {
        let plan = match self {
            Task::Password(name, password) => change_password(view, name, password)?,
            Task::Admin(_) if !view.author.principal.rights.is_admin => Err(Fault::denied())?,
            Task::Admin(request) => administer(view, request)?,
        };
        if matches!(plan, Plan::Write) && view.realm.format < 3 {
            return Ok(Plan::Change(self.in_format_2(view)?));
        }
        Ok(plan)
    }

    /// Returns the updates of a view as a change that a database before format 3 can take.
    fn in_format_2(&self, view: &mut View) -> Result<Change, Fault> {
        let new = view.updates.drain(..).filter_map(|(name, update)| match update {
            Update::Replace(principal) => Some((name, principal)),
            _ => None,
        });
        let mut new = Vec::from_iter(new);
        if matches!(self, Task::Admin(Request::Restore(_))) {
            let is_plain = new.iter().all(|(_, it)| view.master.is_of_format_2(it));
            return if is_plain { Ok(Change::Restore(new)) } else { Err(Fault::not_upgraded()) };
        }
        let (name, principal) = new.pop().ok_or_else(Fault::not_upgraded)?;
        Ok(match self {
            Task::Admin(Request::Add(..)) => Change::Add(name, principal),
            Task::Password(..) if name == view.identity.name => Change::OwnKeys(principal.keys),
            _ => Change::Keys { name, keys: principal.keys, has_password: principal.has_password },
        })
    }
}

/// Describes the principals of a page.
pub fn describe(
    kdc: &Kdc,
    page: &[(String, Principal)],
    now: i64,
) -> Result<Vec<Description>, Fault> {
    let describe = |(name, it): &(String, Principal)| {
        let record = kdc.record(name, it)?;
        let account = record.account;
        Ok(Description {
            name: name.clone(),
            version: it.version,
            kinds: record.keys.iter().map(Key::kind).collect(),
            has_password: it.has_password,
            rights: it.rights,
            is_locked: it.is_locked(now),
            standing: Standing {
                is_disabled: account.is_disabled(),
                is_expired: account.is_expired(now),
                needs_new_password: account.needs_new_password(now),
                expires: account.expires,
                policy: account.policy,
                delegates_to: account.delegates_to,
            },
        })
    };
    page.iter().filter(|(name, _)| PasswordPolicy::name_in(name).is_none()).map(describe).collect()
}

fn change_password(view: &mut View, name: &str, password: &Bytes) -> Result<Plan, Stop> {
    if name == view.identity.name {
        // A ticket for which the old password has paid cannot replace the new one. In format 2, the
        // database checks that.
        if view.realm.format >= 3 && view.identity.version != view.author.principal.version {
            return Err(Fault::outdated().into());
        }
        view.check_own_change()?;
    } else {
        view.require(Permission::ChangeKeys, Some(name)).map_err(|_| Fault::denied())?;
    }
    view.set_keys(name, &Secret::Password(password.clone(), Vec::new()), true)?;
    Ok(Plan::Write)
}

fn administer(view: &mut View, request: &Request) -> Result<Plan, Stop> {
    match request {
        Request::Add(name, new, rights) => {
            let added_attributes = if rights.is_login_only { DISALLOW_SVR } else { 0 };
            let is_admin = Some(rights.is_admin);
            let settings = Modification { added_attributes, is_admin, ..Modification::default() };
            view.add(name, &Secret::Keys(new.clone()), &settings)?;
        }
        Request::SetKeys(name, new) => {
            if new.has_password && view.policy_of(&view.principal(name)?)?.is_some() {
                return Ok(Plan::Respond(Response::NeedsPassword));
            }
            view.set_keys(name, &Secret::Keys(new.clone()), true)?;
        }
        Request::SetPassword(name, password, kinds) => {
            view.set_keys(name, &Secret::Password(password.clone(), kinds.clone()), true)?;
        }
        Request::Modify(name, change) => {
            view.modify(name, change)?;
            // `kadmin` only warns of that, but a misspelt name would demand nothing.
            if let Some(policy) = change.policy.as_ref().filter(|it| !it.is_empty()) {
                view.existing_policy(policy)?;
            }
        }
        Request::Remove(name) | Request::Export(name) if is_reserved(&view.kdc.realm, name) => {
            return Err(Fault::reserved(name).into());
        }
        Request::Remove(name) => return Ok(Plan::Change(Change::Remove(name.clone()))),
        Request::Unlock(name) => return Ok(Plan::Change(Change::Unlock(name.clone()))),
        Request::Describe(name) => {
            let page = [(name.clone(), view.principal(name)?.principal)];
            let described = describe(view.kdc, &page, view.now.into())?;
            return Ok(Plan::Respond(Response::Principals(described)));
        }
        Request::Export(name) => {
            let record = view.principal(name)?;
            if record.account.has(LOCKDOWN_KEYS) {
                return Err(Fault::new(Reason::LockedKeys, locked_down(name)).into());
            }
            return Ok(Plan::Respond(Response::Keys(record.principal.version, record.keys)));
        }
        Request::List(after) | Request::Backup(after) => return Ok(Plan::List(after.clone())),
        Request::BackupInstant(after) if after.is_empty() => return Ok(Plan::BeginBackup),
        Request::BackupInstant(after) => return Ok(Plan::ContinueBackup(after.clone())),
        Request::Identify => {
            return Ok(Plan::Respond(Response::Number(view.principal(ROOT)?.principal.id)));
        }
        Request::Restore(sealed) => restore(view, sealed)?,
        Request::CheckUpgraded => {
            view.require_format_3()?;
            return Ok(Plan::Respond(Response::Done));
        }
    }
    Ok(Plan::Write)
}

fn restore(view: &mut View, sealed: &[u8]) -> Result<(), Fault> {
    let kdc = view.kdc;
    let page = kdc.masters.iter().find_map(|master| master.open_page(sealed));
    let foreign = || Fault::new(Reason::Failure, "the backup is of another realm or master key");
    let (_, page) = page.filter(|(realm, _)| *realm == kdc.realm).ok_or_else(foreign)?;
    // The restoring session depends on these two, and no long-lived ticket does.
    for (name, saved) in page.into_iter().filter(|(name, _)| name != ROOT && name != ADMIN_SERVICE)
    {
        let principal = kdc.reseal(&saved, view.master, view.entropy)?;
        view.updates.push((name, Update::Replace(principal)));
    }
    Ok(())
}
