//! A naive model of the store's users and roles: a list of facts that every question searches.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::etcd::{
    Auth, AuthChange, AuthError, Command, Keys, LeaseCommand, Operation, Permission, Put, Query,
    ROOT, Txn,
};

/// The users and roles.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Users {
    pub is_enabled: bool,
    /// The number of changes of users, roles and permissions.
    pub revision: u64,
    /// The password of each user.
    passwords: BTreeMap<String, String>,
    roles: BTreeSet<String>,
    /// The users with their roles.
    granted: BTreeSet<(String, String)>,
    /// The roles with their permissions.
    permissions: Vec<(String, Permission)>,
}

/// What a request needs: the keys that it reads or else writes, or the rights of `root`.
#[derive(Default)]
struct Needs {
    root: bool,
    keys: Vec<(Keys, bool)>,
}

impl Users {
    /// Executes a change.
    pub fn apply(&mut self, change: &AuthChange) -> Result<(), AuthError> {
        if let Some(error) = self.refusal(change) {
            return Err(error);
        }
        self.revision += 1;
        match change.clone() {
            AuthChange::Enable { .. } | AuthChange::Disable => {
                self.is_enabled = matches!(change, AuthChange::Enable { .. });
                self.revision -= 1;
            }
            AuthChange::AddUser { name, password }
            | AuthChange::ChangePassword { name, password } => {
                self.passwords.insert(name, password);
            }
            AuthChange::DeleteUser { name } => {
                self.passwords.remove(&name);
                self.granted.retain(|(user, _)| *user != name);
            }
            AuthChange::GrantRole { user, role } => _ = self.granted.insert((user, role)),
            AuthChange::RevokeRole { user, role } => _ = self.granted.remove(&(user, role)),
            AuthChange::AddRole { name } => _ = self.roles.insert(name),
            AuthChange::DeleteRole { name } => {
                self.roles.remove(&name);
                self.granted.retain(|(_, role)| *role != name);
                self.permissions.retain(|(role, _)| *role != name);
            }
            AuthChange::GrantPermission { role, permission } => {
                self.revoke(&role, &permission.keys);
                self.permissions.push((role, permission));
            }
            AuthChange::RevokePermission { role, keys } => self.revoke(&role, &keys),
        }
        Ok(())
    }

    /// Returns why a change is refused, if it is.
    fn refusal(&self, change: &AuthChange) -> Option<AuthError> {
        use AuthError::{
            PermissionNotGranted, RoleEmpty, RoleExists, RoleNotFound, RoleNotGranted, RootMissing,
            RootNeeded, RootRoleMissing, UserEmpty, UserExists, UserNotFound,
        };
        let has_user = |name: &String| self.passwords.contains_key(name);
        let has_role = |name: &String| self.roles.contains(name);
        let is_needed = |name: &String| self.is_enabled && name == ROOT;
        let reasons = match change {
            AuthChange::Enable { .. } => vec![
                (!self.passwords.contains_key(ROOT), RootMissing),
                (!self.has_role(ROOT, ROOT), RootRoleMissing),
            ],
            AuthChange::Disable => vec![],
            AuthChange::AddUser { name, .. } => {
                vec![(has_user(name), UserExists), (name.is_empty(), UserEmpty)]
            }
            AuthChange::DeleteUser { name } => {
                vec![(is_needed(name), RootNeeded), (!has_user(name), UserNotFound)]
            }
            AuthChange::ChangePassword { name, .. } => vec![(!has_user(name), UserNotFound)],
            AuthChange::GrantRole { user, role } => vec![
                (!has_user(user), UserNotFound),
                (!has_role(role) && role != ROOT, RoleNotFound),
            ],
            AuthChange::RevokeRole { user, role } => vec![
                (is_needed(user) && role == ROOT, RootNeeded),
                (!has_user(user), UserNotFound),
                (!self.has_role(user, role), RoleNotGranted),
            ],
            AuthChange::AddRole { name } => {
                vec![(name.is_empty(), RoleEmpty), (has_role(name), RoleExists)]
            }
            AuthChange::DeleteRole { name } => {
                vec![(is_needed(name), RootNeeded), (!has_role(name), RoleNotFound)]
            }
            AuthChange::GrantPermission { role, .. } => vec![(!has_role(role), RoleNotFound)],
            AuthChange::RevokePermission { role, keys } => {
                let is_it = |(of, permission): &(String, Permission)| {
                    of == role && permission.keys == *keys
                };
                let is_granted = self.permissions.iter().any(is_it);
                vec![(!has_role(role), RoleNotFound), (!is_granted, PermissionNotGranted)]
            }
        };
        reasons.into_iter().find_map(|(holds, reason)| holds.then_some(reason))
    }

    fn has_role(&self, user: &str, role: &str) -> bool {
        self.granted.contains(&(user.to_string(), role.to_string()))
    }

    fn revoke(&mut self, of: &str, keys: &Keys) {
        self.permissions.retain(|(role, permission)| role != of || permission.keys != *keys);
    }

    /// Returns whether a user may execute a command.
    pub fn may_change(&self, user: &str, command: &Command) -> bool {
        let mut needs = Needs::default();
        needs.add_command(command);
        self.may(user, &needs)
    }

    /// Returns whether a user may execute a query.
    pub fn may_read(&self, user: &str, query: &Query) -> bool {
        let mut needs = Needs::default();
        match query {
            Query::Range(range) => needs.keys.push((range.keys.clone(), false)),
            Query::Txn(txn) => needs.add_txn(txn),
            Query::Leases => {}
        }
        self.may(user, &needs)
    }

    fn may(&self, user: &str, needs: &Needs) -> bool {
        let may_use = |(keys, write): &(Keys, bool)| self.may_use(user, keys, *write);
        self.has_role(user, ROOT) || (!needs.root && needs.keys.iter().all(may_use))
    }

    /// Returns whether a user may read, or else write, all keys of a range. The first key that the
    /// user may not use is the first of the range, or the end of a permission.
    pub fn may_use(&self, user: &str, keys: &Keys, write: bool) -> bool {
        let is_right = |p: &Permission| if write { p.write } else { p.read };
        let own = self.permissions.iter().filter(|(role, _)| self.has_role(user, role));
        let own = || own.clone().map(|(_, permission)| permission).filter(|p| is_right(p));
        let ends = own().filter_map(|permission| permission.keys.end());
        let mut tried = ends.filter(|key| keys.contains(key)).chain([keys.first().clone()]);
        let is_permitted = |key: Bytes| own().any(|permission| permission.keys.contains(&key));
        self.has_role(user, ROOT) || tried.all(is_permitted)
    }

    /// Returns whether the machine has the same users and roles.
    pub fn equal(&self, auth: &Auth) -> bool {
        let passwords = auth.users.iter().map(|(name, user)| (name, &user.password));
        let granted = auth
            .users
            .iter()
            .flat_map(|(name, user)| user.roles.iter().map(|role| (name.clone(), role.clone())));
        let granted: BTreeSet<(String, String)> = granted.collect();
        let permissions =
            || auth.roles.iter().flat_map(|(role, all)| all.iter().map(move |p| (role, p)));
        let is_known = |(role, permission): (&String, &Permission)| {
            self.permissions.iter().any(|(of, own)| of == role && own == permission)
        };
        (auth.is_enabled, auth.revision) == (self.is_enabled, self.revision)
            && passwords.eq(&self.passwords)
            && granted == self.granted
            && auth.roles.keys().eq(&self.roles)
            && permissions().count() == self.permissions.len()
            && permissions().all(is_known)
    }
}

impl Needs {
    fn add_command(&mut self, command: &Command) {
        match command {
            Command::Put(put) => self.add_put(put),
            Command::DeleteRange(delete) => self.add_write(&delete.keys, delete.prev_kv),
            Command::Txn(txn) => self.add_txn(txn),
            Command::Lease(_) => {}
            Command::Compact(_) | Command::Auth(_) | Command::Member(_) | Command::Expire => {
                self.root = true;
            }
            Command::Authorized { command, .. }
            | Command::OfUser { command, .. }
            | Command::Once { command, .. } => {
                self.add_command(command);
            }
        }
    }

    fn add_put(&mut self, put: &Put) {
        self.add_write(&Keys::One(put.key.clone()), put.prev_kv);
    }

    fn add_write(&mut self, keys: &Keys, also_reads: bool) {
        self.keys.push((keys.clone(), true));
        self.keys.extend(also_reads.then(|| (keys.clone(), false)));
    }

    fn add_txn(&mut self, txn: &Txn) {
        self.keys.extend(txn.compare.iter().map(|compare| (compare.keys.clone(), false)));
        for operation in txn.success.iter().chain(&txn.failure) {
            match operation {
                Operation::Range(range) => self.keys.push((range.keys.clone(), false)),
                Operation::Put(put) => self.add_put(put),
                Operation::DeleteRange(delete) => self.add_write(&delete.keys, delete.prev_kv),
                Operation::Txn(txn) => self.add_txn(txn),
            }
        }
    }
}

/// Returns the leases whose keys a command reveals or changes, each with whether it changes them.
pub fn used_leases(command: &Command) -> Vec<(i64, bool)> {
    match command {
        Command::Put(put) => vec![(put.lease, true)],
        Command::Txn(txn) => leases_of(txn),
        Command::Lease(LeaseCommand::Revoke { id } | LeaseCommand::KeepAlive { id }) => {
            vec![(*id, true)]
        }
        Command::Lease(LeaseCommand::TimeToLive { id, keys: true }) => vec![(*id, false)],
        _ => vec![],
    }
}

fn leases_of(txn: &Txn) -> Vec<(i64, bool)> {
    let operations = txn.success.iter().chain(&txn.failure);
    let leases = operations.flat_map(|operation| match operation {
        Operation::Put(put) => vec![(put.lease, true)],
        Operation::Txn(txn) => leases_of(txn),
        Operation::Range(_) | Operation::DeleteRange(_) => vec![],
    });
    leases.collect()
}
