//! Checks commands and queries against the permissions of a user.

use super::auth::{Auth, AuthError};
use super::command::{Command, DeleteRange, Operation, Put, Query, Range, Txn};
use super::keys::Keys;

impl Auth {
    /// Checks that a user may execute a command.
    ///
    /// # Errors
    /// Returns `PermissionDenied`.
    pub fn check_command(&self, user: &str, command: &Command) -> Result<(), AuthError> {
        match command {
            Command::Put(put) => self.check_put(user, put),
            Command::DeleteRange(delete) => self.check_delete(user, delete),
            Command::Txn(txn) => self.check_txn(user, txn),
            // What it names are keys, and those are checked when the command is executed.
            Command::Lease(_) => Ok(()),
            Command::Compact(_) | Command::Auth(_) | Command::Member(_) | Command::Expire => {
                self.check_root(user)
            }
            Command::Authorized { command, .. }
            | Command::OfUser { command, .. }
            | Command::Once { command, .. } => self.check_command(user, command),
        }
    }

    /// Checks that a user may execute a query.
    ///
    /// # Errors
    /// Returns `PermissionDenied`.
    pub fn check_query(&self, user: &str, query: &Query) -> Result<(), AuthError> {
        match query {
            Query::Range(Range { keys, .. }) => self.check_keys(user, keys, false),
            Query::Txn(txn) => self.check_txn(user, txn),
            Query::Leases => Ok(()),
        }
    }

    fn check_put(&self, user: &str, put: &Put) -> Result<(), AuthError> {
        let keys = Keys::One(put.key.clone());
        if put.prev_kv {
            self.check_keys(user, &keys, false)?;
        }
        self.check_keys(user, &keys, true)
    }

    fn check_delete(&self, user: &str, delete: &DeleteRange) -> Result<(), AuthError> {
        if delete.prev_kv {
            self.check_keys(user, &delete.keys, false)?;
        }
        self.check_keys(user, &delete.keys, true)
    }

    fn check_txn(&self, user: &str, txn: &Txn) -> Result<(), AuthError> {
        txn.compare.iter().try_for_each(|compare| self.check_keys(user, &compare.keys, false))?;
        txn.operations().try_for_each(|operation| match operation {
            Operation::Range(range) => self.check_keys(user, &range.keys, false),
            Operation::Put(put) => self.check_put(user, put),
            Operation::DeleteRange(delete) => self.check_delete(user, delete),
            Operation::Txn(txn) => self.check_txn(user, txn),
        })
    }
}
