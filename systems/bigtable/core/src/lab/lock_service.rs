//! The lock service, with the guarantees that the real one gives.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::database::{
    Comparison, Error, ErrorKind, LockRequest, Operation, Response, StoredKey, Transacted,
    Transaction,
};
use crate::job::LeaseId;

/// Keys and leases. Its owner ends the leases that have expired.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct LockService {
    pub revision: u64,
    last_lease: LeaseId,
    /// The seconds of each lease.
    pub leases: BTreeMap<LeaseId, u64>,
    pub keys: BTreeMap<String, StoredKey>,
}

impl LockService {
    pub fn execute(&mut self, request: LockRequest) -> Result<Response, Error> {
        match request {
            LockRequest::Grant(seconds) => {
                self.last_lease += 1;
                self.leases.insert(self.last_lease, seconds);
                return Ok(Response::Lease(self.last_lease));
            }
            LockRequest::KeepAlive(lease) => self.check_lease(lease)?,
            LockRequest::Revoke(lease) => {
                self.check_lease(lease)?;
                self.leases.remove(&lease);
                self.keys.retain(|_, key| key.lease != Some(lease));
                self.revision += 1;
            }
            LockRequest::Transact(transaction) => {
                let has_succeeded = transaction.comparisons.iter().all(|it| self.holds(it));
                let keys = self.transact(transaction, self.revision + 1)?;
                let revision = self.revision;
                return Ok(Response::Transacted(Transacted { has_succeeded, revision, keys }));
            }
        }
        Ok(Response::Nothing)
    }

    /// Returns to an earlier state. Real leases have random numbers, so none is given out again.
    pub fn restore(&mut self, earlier: LockService) {
        *self = LockService { last_lease: self.last_lease, ..earlier };
    }

    /// Runs a transaction whose writes get this revision. Returns what its last operation has read.
    fn transact(&mut self, all: Transaction, revision: u64) -> Result<Vec<StoredKey>, Error> {
        let mut read = Vec::new();
        if !all.comparisons.iter().all(|it| self.holds(it)) {
            return Ok(read);
        }
        for operation in all.operations {
            read.clear();
            match operation {
                Operation::Get(name) => read.extend(self.keys.get(&name).cloned()),
                Operation::GetPrefix(prefix) => {
                    let keys = self.keys.values().filter(|key| key.name.starts_with(&prefix));
                    read.extend(keys.cloned());
                }
                Operation::Put(name, value, lease) => {
                    lease.map_or(Ok(()), |lease| self.check_lease(lease))?;
                    let version = self.keys.get(&name).map_or(1, |old| old.version + 1);
                    let key = StoredKey { name: name.clone(), value, revision, version, lease };
                    self.keys.insert(name, key);
                    self.revision = revision;
                }
                Operation::Nested(inner) => _ = self.transact(inner, revision)?,
            }
        }
        Ok(read)
    }

    fn holds(&self, comparison: &Comparison) -> bool {
        match comparison {
            Comparison::Revision(name, revision) => {
                self.keys.get(name).map_or(0, |key| key.revision) == *revision
            }
            Comparison::Value(name, value) => {
                self.keys.get(name).is_some_and(|key| key.value == value)
            }
        }
    }

    fn check_lease(&self, lease: LeaseId) -> Result<(), Error> {
        if self.leases.contains_key(&lease) {
            Ok(())
        } else {
            Err(Error::new(ErrorKind::NotFound, "the lease has ended"))
        }
    }
}
