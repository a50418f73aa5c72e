//! The key that a request looks up first, so that its block can be prefetched.

use super::command::{Command, Query};

impl Command {
    pub(super) fn first_key(&self) -> Option<&[u8]> {
        match self {
            Command::Put(put) => Some(&put.key),
            Command::DeleteRange(delete) => Some(delete.keys.first()),
            Command::Txn(txn) => Some(txn.compare.first()?.keys.first()),
            Command::Authorized { command, .. }
            | Command::OfUser { command, .. }
            | Command::Once { command, .. } => command.first_key(),
            Command::Compact(_)
            | Command::Lease(_)
            | Command::Expire
            | Command::Member(_)
            | Command::Auth(_) => None,
        }
    }
}

impl Query {
    pub(super) fn first_key(&self) -> Option<&[u8]> {
        match self {
            Query::Range(range) => Some(range.keys.first()),
            Query::Txn(_) | Query::Leases => None,
        }
    }
}
