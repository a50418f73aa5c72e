//! Users, roles and permissions. They are a part of the replicated state.
//!
//! A user has roles, and a role has permissions to read or write ranges of keys. The user `root`
//! with the role of the same name may do everything. Nothing is checked until authentication is
//! enabled.
//!
//! Each node checks a request when it arrives. The state may change before the request is executed,
//! so a command carries the revision of this state, and is refused if that is an old one.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt::{self, Display};

use serde::{Deserialize, Serialize};

use super::keys::Keys;

/// The user, and the role, that may do everything.
pub const ROOT: &str = "root";

/// The size in bytes at which the users and roles stop growing. They travel in one part of a state,
/// which must fit into a message of 64 MiB together with a change and a value of 10 MiB each.
const MAX_SIZE: usize = 32 << 20;

/// A user.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct User {
    /// The hash of the password, or an empty string if the user was added without one.
    pub password: String,
    /// The names of the user's roles.
    pub roles: BTreeSet<String>,
}

/// The permission to use the keys of a range.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Permission {
    /// The keys.
    pub keys: Keys,
    /// Whether they may be read.
    pub read: bool,
    /// Whether they may be written and deleted.
    pub write: bool,
}

/// The users and roles.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Auth {
    /// Whether requests are checked.
    pub is_enabled: bool,
    /// The number of changes of users, roles and permissions so far.
    pub revision: u64,
    /// The secret with which the nodes sign tokens.
    pub secret: [u64; 4],
    /// The users by name.
    pub users: BTreeMap<String, User>,
    /// The permissions of each role, by name.
    pub roles: BTreeMap<String, Vec<Permission>>,
}

/// A change of the users and roles.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the comment of a variant explains its fields")]
pub enum AuthChange {
    /// Enables authentication, with a random secret for tokens.
    Enable { secret: [u64; 4] },
    /// Disables authentication.
    Disable,
    /// Adds a user with the hash of a password.
    AddUser { name: String, password: String },
    /// Deletes a user.
    DeleteUser { name: String },
    /// Changes the password of a user.
    ChangePassword { name: String, password: String },
    /// Gives a role to a user.
    GrantRole { user: String, role: String },
    /// Takes a role from a user.
    RevokeRole { user: String, role: String },
    /// Adds a role without permissions.
    AddRole { name: String },
    /// Deletes a role.
    DeleteRole { name: String },
    /// Gives a permission to a role.
    GrantPermission { role: String, permission: Permission },
    /// Takes the permission for exactly this range from a role.
    RevokePermission { role: String, keys: Keys },
}

/// The reason why a change or a request was refused. The texts are those of etcd.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the texts below explain them")]
pub enum AuthError {
    RootMissing,
    RootRoleMissing,
    RootNeeded,
    UserExists,
    UserNotFound,
    UserEmpty,
    RoleExists,
    RoleNotFound,
    RoleEmpty,
    RoleNotGranted,
    PermissionNotGranted,
    PermissionDenied,
    OldRevision,
    NotEnabled,
    WrongPassword,
    InvalidToken,
    VerifyOnly,
}

impl Auth {
    /// Executes a change.
    ///
    /// # Errors
    /// Returns why it is not possible. Nothing changes then.
    pub fn apply(&mut self, change: AuthChange) -> Result<(), AuthError> {
        // Stored commands name revisions, so the way of counting can never change.
        let counts = !matches!(change, AuthChange::Enable { .. } | AuthChange::Disable);
        self.change(change)?;
        self.revision += u64::from(counts);
        Ok(())
    }

    /// Returns whether a change would add to users and roles that have reached their limit. A node
    /// asks before it proposes the change, so that stored commands keep their effect.
    pub fn is_too_full_for(&self, change: &AuthChange) -> bool {
        use AuthChange::{AddRole, AddUser, GrantPermission, GrantRole};
        let size = || postcard::serialized_size(self).unwrap_or(usize::MAX);
        matches!(
            change,
            AddUser { .. } | AddRole { .. } | GrantRole { .. } | GrantPermission { .. }
        ) && size() >= MAX_SIZE
    }

    fn change(&mut self, change: AuthChange) -> Result<(), AuthError> {
        use AuthError::{
            RoleNotFound, RoleNotGranted, RootMissing, RootNeeded, RootRoleMissing, UserExists,
        };
        match change {
            AuthChange::Enable { secret } => {
                let root = self.users.get(ROOT).ok_or(RootMissing)?;
                if !root.roles.contains(ROOT) {
                    return Err(RootRoleMissing);
                }
                (self.is_enabled, self.secret) = (true, secret);
            }
            AuthChange::Disable => self.is_enabled = false,
            AuthChange::AddUser { name, .. } if self.users.contains_key(&name) => {
                return Err(UserExists);
            }
            AuthChange::AddUser { name, .. } if name.is_empty() => {
                return Err(AuthError::UserEmpty);
            }
            AuthChange::AddUser { name, password } => {
                self.users.insert(name, User { password, ..User::default() });
            }
            AuthChange::DeleteUser { name } if self.is_enabled && name == ROOT => {
                return Err(RootNeeded);
            }
            AuthChange::DeleteUser { name } => {
                self.users.remove(&name).ok_or(AuthError::UserNotFound)?;
            }
            AuthChange::ChangePassword { name, password } => self.user(&name)?.password = password,
            AuthChange::GrantRole { user, role } => {
                let has_role = role == ROOT || self.roles.contains_key(&role);
                let user = self.user(&user)?;
                if !has_role {
                    return Err(RoleNotFound);
                }
                user.roles.insert(role);
            }
            AuthChange::RevokeRole { user, role } => {
                if self.is_enabled && user == ROOT && role == ROOT {
                    return Err(RootNeeded);
                }
                if !self.user(&user)?.roles.remove(&role) {
                    return Err(RoleNotGranted);
                }
            }
            change => return self.change_role(change),
        }
        Ok(())
    }

    /// Executes a change of a role.
    fn change_role(&mut self, change: AuthChange) -> Result<(), AuthError> {
        use AuthError::{PermissionNotGranted, RoleExists, RoleNotFound, RootNeeded};
        match change {
            AuthChange::AddRole { name } if name.is_empty() => return Err(AuthError::RoleEmpty),
            AuthChange::AddRole { name } if self.roles.contains_key(&name) => {
                return Err(RoleExists);
            }
            AuthChange::AddRole { name } => _ = self.roles.insert(name, Vec::new()),
            AuthChange::DeleteRole { name } if self.is_enabled && name == ROOT => {
                return Err(RootNeeded);
            }
            AuthChange::DeleteRole { name } => {
                self.roles.remove(&name).ok_or(RoleNotFound)?;
                self.users.values_mut().for_each(|user| _ = user.roles.remove(&name));
            }
            AuthChange::GrantPermission { role, permission } => {
                let permissions = self.roles.get_mut(&role).ok_or(RoleNotFound)?;
                match permissions.iter_mut().find(|other| other.keys == permission.keys) {
                    Some(other) => *other = permission,
                    None => permissions.push(permission),
                }
                permissions.sort_by(|one, other| one.keys.first().cmp(other.keys.first()));
            }
            AuthChange::RevokePermission { role, keys } => {
                let permissions = self.roles.get_mut(&role).ok_or(RoleNotFound)?;
                let before = permissions.len();
                permissions.retain(|permission| permission.keys != keys);
                if permissions.len() == before {
                    return Err(PermissionNotGranted);
                }
            }
            // `change` executes all others.
            _ => {}
        }
        Ok(())
    }

    fn user(&mut self, name: &str) -> Result<&mut User, AuthError> {
        self.users.get_mut(name).ok_or(AuthError::UserNotFound)
    }

    /// Checks that a user may do everything.
    ///
    /// # Errors
    /// Returns `PermissionDenied`.
    pub fn check_root(&self, user: &str) -> Result<(), AuthError> {
        let is_root = self.users.get(user).is_some_and(|user| user.roles.contains(ROOT));
        if is_root { Ok(()) } else { Err(AuthError::PermissionDenied) }
    }

    /// Returns whether a client that has logged in under the `earlier` users and roles still has
    /// its password, and may read all that it could then.
    pub fn keeps_reads_of(&self, user: &str, earlier: &Auth) -> bool {
        if !self.is_enabled {
            return true;
        }
        let (Some(before), Some(now)) = (earlier.users.get(user), self.users.get(user)) else {
            return false;
        };
        if !earlier.is_enabled || before.password != now.password {
            return false;
        }
        if before.roles.contains(ROOT) {
            return now.roles.contains(ROOT);
        }
        let permissions = before.roles.iter().filter_map(|role| earlier.roles.get(role)).flatten();
        permissions.filter(|it| it.read).all(|it| self.check_keys(user, &it.keys, false).is_ok())
    }

    /// Checks that a user may read, or else write, all keys of a range. As in etcd, an empty range
    /// needs the permission for the key at which it starts.
    ///
    /// # Errors
    /// Returns `PermissionDenied`.
    pub fn check_keys(&self, user: &str, keys: &Keys, write: bool) -> Result<(), AuthError> {
        if self.check_root(user).is_ok() {
            return Ok(());
        }
        let roles = self.users.get(user).into_iter().flat_map(|user| &user.roles);
        let permissions = roles.filter_map(|role| self.roles.get(role)).flatten();
        let permissions = permissions.filter(|p| if write { p.write } else { p.read });
        let mut permitted: Vec<&Keys> = permissions.map(|permission| &permission.keys).collect();
        permitted.sort_by(|one, other| one.first().cmp(other.first()));
        // Several permissions together can cover the range.
        let mut covered = keys.first().clone();
        for range in permitted {
            if *range.first() > covered {
                break;
            }
            match range.end() {
                None => return Ok(()),
                Some(end) => covered = covered.max(end),
            }
        }
        let is_covered = covered > keys.first() && keys.end().is_some_and(|end| covered >= end);
        if is_covered { Ok(()) } else { Err(AuthError::PermissionDenied) }
    }
}

impl core::error::Error for AuthError {}

impl Display for AuthError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            AuthError::RootMissing => "root user does not exist",
            AuthError::RootRoleMissing => "root user does not have root role",
            AuthError::RootNeeded => "invalid auth management",
            AuthError::UserExists => "user name already exists",
            AuthError::UserNotFound => "user name not found",
            AuthError::UserEmpty => "user name is empty",
            AuthError::RoleExists => "role name already exists",
            AuthError::RoleNotFound => "role name not found",
            AuthError::RoleEmpty => "role name is empty",
            AuthError::RoleNotGranted => "role is not granted to the user",
            AuthError::PermissionNotGranted => "permission is not granted to the role",
            AuthError::PermissionDenied => "permission denied",
            AuthError::OldRevision => "revision of auth store is old",
            AuthError::NotEnabled => "authentication is not enabled",
            AuthError::WrongPassword => "authentication failed, invalid user ID or password",
            AuthError::InvalidToken => "invalid auth token",
            AuthError::VerifyOnly => "token signing attempted with verify-only key",
        })
    }
}

impl Display for AuthChange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            AuthChange::Enable { .. } => f.write_str("Enable authentication"),
            AuthChange::Disable => f.write_str("Disable authentication"),
            AuthChange::AddUser { name, .. } => write!(f, "Add user {name}"),
            AuthChange::DeleteUser { name } => write!(f, "Delete user {name}"),
            AuthChange::ChangePassword { name, .. } => write!(f, "Change the password of {name}"),
            AuthChange::GrantRole { user, role } => write!(f, "Grant {user} the role {role}"),
            AuthChange::RevokeRole { user, role } => write!(f, "Revoke the role {role} of {user}"),
            AuthChange::AddRole { name } => write!(f, "Add role {name}"),
            AuthChange::DeleteRole { name } => write!(f, "Delete role {name}"),
            AuthChange::GrantPermission { role, permission } => {
                let access = match (permission.read, permission.write) {
                    (true, true) => "use",
                    (true, false) => "read",
                    (false, true) => "write",
                    (false, false) => "do nothing with",
                };
                write!(f, "Permit {role} to {access} {}", permission.keys)
            }
            AuthChange::RevokePermission { role, keys } => {
                write!(f, "Forbid {role} to use {keys}")
            }
        }
    }
}
