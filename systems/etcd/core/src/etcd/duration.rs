//! Estimates which requests take long, so that others need not wait for them.

use super::command::{Command, LeaseCommand, Operation, Query, Txn};
use super::keys::Keys;
use super::reply::{OperationReply, TxnReply};
use super::store::Store;

impl Command {
    /// Returns whether the command may visit more versions than a quick one.
    pub(super) fn is_long(&self, store: &Store) -> bool {
        let mut left = store.steps.quick_versions;
        match self {
            Self::Put(_) | Self::Compact(_) | Self::Member(_) | Self::Auth(_) => false,
            Self::Authorized { command, .. }
            | Self::OfUser { command, .. }
            | Self::Once { command, .. } => command.is_long(store),
            Self::Lease(LeaseCommand::Grant { .. } | LeaseCommand::KeepAlive { .. }) => false,
            Self::Lease(command) => has_many_keys(store, command.id(), left),
            // Each of the leases that expire at once can have that many keys.
            Self::Expire => {
                let first = store.leases.first_to_expire();
                first.is_some_and(|lease| has_many_keys(store, lease.id, left))
            }
            Self::DeleteRange(delete) => !visit(store, &delete.keys, &mut left),
            Self::Txn(txn) => !visit_all(store, txn, &mut left),
        }
    }
}

impl Query {
    /// Returns whether the query may visit more versions than a quick one.
    pub(super) fn is_long(&self, store: &Store) -> bool {
        let mut left = store.steps.quick_versions;
        match self {
            Self::Range(range) => !visit(store, &range.keys, &mut left),
            Self::Txn(txn) => !visit_all(store, txn, &mut left),
            Self::Leases => store.leases.from(0).nth(left).is_some(),
        }
    }
}

impl TxnReply {
    /// Returns the number of keys in the ranges of the transaction.
    pub(super) fn keys_read(&self) -> usize {
        let counts = self.responses.iter().map(|reply| match reply {
            OperationReply::Range(range) => range.count as usize,
            OperationReply::Txn(txn) => txn.keys_read(),
            OperationReply::Put(_) | OperationReply::DeleteRange(_) => 0,
        });
        counts.sum()
    }
}

/// Returns whether a lease has more keys than this.
fn has_many_keys(store: &Store, lease: i64, limit: usize) -> bool {
    store.leases.keys(lease).nth(limit).is_some()
}

/// Visits the versions of all keys that a transaction may read or delete.
fn visit_all(store: &Store, txn: &Txn, left: &mut usize) -> bool {
    let mut compared = txn.compare.iter().map(|compare| &compare.keys);
    compared.all(|keys| visit(store, keys, left))
        && txn.operations().all(|operation| match operation {
            Operation::Put(_) => true,
            Operation::Range(range) => visit(store, &range.keys, left),
            Operation::DeleteRange(delete) => visit(store, &delete.keys, left),
            Operation::Txn(txn) => visit_all(store, txn, left),
        })
}

/// Visits the versions in a range, and subtracts their number from `left`. Returns whether there
/// are at most as many.
fn visit(store: &Store, keys: &Keys, left: &mut usize) -> bool {
    if let Keys::One(_) = keys {
        return true;
    }
    let visited = store.count_versions(keys, *left + 1);
    let is_within = visited <= *left;
    *left = left.saturating_sub(visited);
    is_within
}
