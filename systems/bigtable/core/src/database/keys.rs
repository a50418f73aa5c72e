//! Turns the jobs on the keys of one database into requests to the lock service.

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec;
use alloc::vec::Vec;

use bytes::Bytes;

use super::identity::{self, Identity};
use super::refusal::Refusal;
use super::request::{
    Comparison, ErrorKind, LockRequest, Operation, Response, StoredKey, Transacted, Transaction,
};
use super::script::{Halt, Script};
use crate::job::{Done, Fault, Job, Key, LeaseId};

/// The keys of a database. Every transaction also compares the identity of the database, so a lock
/// service that was replaced or wiped never looks like one without tables.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Keys {
    pub identity: Identity,
    identity_key: String,
    identity_value: Bytes,
    /// The beginning of all other keys.
    prefix: String,
    /// The lease that the node has last renewed or written a key with.
    pub lease: Option<LeaseId>,
    /// The highest revision of any response.
    revision: u64,
}

impl Keys {
    pub fn new(root: &str, identity: Identity) -> Keys {
        Keys {
            identity,
            identity_key: identity::key(root),
            identity_value: identity.to_string().into(),
            prefix: identity.folder(root) + "/",
            lease: None,
            revision: 0,
        }
    }

    pub fn run(&mut self, job: &Job, script: &mut Script<'_>) -> Result<Done, Halt> {
        let first_revision = self.identity.first_revision();
        let operations = match job {
            Job::Grant(seconds) => {
                return match ask(LockRequest::Grant(*seconds), script)? {
                    Response::Lease(lease) => Ok(Done::Lease(lease)),
                    _ => Err(Halt::unexpected()),
                };
            }
            Job::KeepAlive(lease) => {
                ask(LockRequest::KeepAlive(*lease), script)?;
                self.lease = Some(*lease);
                return Ok(Done::Nothing);
            }
            Job::Revoke(lease) => {
                return ask(LockRequest::Revoke(*lease), script).map(|_| Done::Nothing);
            }
            Job::Range(prefix) => vec![Operation::GetPrefix(self.whole(prefix))],
            Job::Swap { conditions, key, value, lease } => {
                if lease.is_some() && script.is_first_pass() {
                    self.lease = *lease;
                }
                let comparisons = conditions.iter().map(|(key, revision)| {
                    Comparison::Revision(self.whole(key), revision.saturating_sub(first_revision))
                });
                let operations = vec![Operation::Put(self.whole(key), value.clone(), *lease)];
                let swap = Transaction { comparisons: comparisons.collect(), operations };
                vec![Operation::Nested(swap), Operation::Get(self.whole(key))]
            }
            other => unreachable!("`{other}` is a job for GFS."),
        };
        let Transacted { revision, keys, .. } = self.transact(operations, script)?;
        let relative = |key: StoredKey| Key {
            name: key.name.get(self.prefix.len()..).unwrap_or_default().into(),
            value: key.value,
            revision: first_revision + key.revision,
        };
        Ok(Done::Keys(first_revision + revision, keys.into_iter().map(relative).collect()))
    }

    /// Counts a node that joins, and returns how many have joined with it.
    pub fn count_join(&mut self, script: &mut Script<'_>) -> Result<u64, Halt> {
        let key = format!("{}/joins", self.identity_key);
        let count = vec![Operation::Put(key.clone(), Bytes::new(), None), Operation::Get(key)];
        Ok(self.transact(count, script)?.keys.first().map_or(0, |key| key.version))
    }

    fn transact(
        &mut self,
        operations: Vec<Operation>,
        script: &mut Script<'_>,
    ) -> Result<Transacted, Halt> {
        let seen = script.note(|| self.revision);
        let guard = Comparison::Value(self.identity_key.clone(), self.identity_value.clone());
        let guarded = LockRequest::Transact(Transaction { comparisons: vec![guard], operations });
        let Response::Transacted(result) = ask(guarded, script)? else {
            return Err(Halt::unexpected());
        };
        if !result.has_succeeded {
            let why = format!(
                "the key {} of the lock service has changed: the service has lost its data, \
                 --locks names nodes of two services, or another cluster now serves the database",
                self.identity_key
            );
            // Only the next search can tell these causes apart.
            let refusal = Refusal::needs_recovery(&why, self.identity.database);
            return Err(Refusal { remedy: None, ..refusal }.into());
        }
        if result.revision < seen {
            return Err(Refusal::rollback(self.identity.database, result.revision, seen).into());
        }
        self.revision = self.revision.max(result.revision);
        Ok(result)
    }

    fn whole(&self, key: &str) -> String {
        format!("{}{key}", self.prefix)
    }
}

fn ask(request: LockRequest, script: &mut Script<'_>) -> Result<Response, Halt> {
    script.ask_locks(request)?.map_err(|error| match error.kind {
        ErrorKind::NotFound => Halt::Fault(Fault::NotFound),
        _ => Halt::failed(format!("the lock service: {error}")),
    })
}
