//! Files and keys at the level of jobs, for tests that drive nodes and edit files by hand.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use model::Fingerprint;

use super::lock_service::LockService;
use crate::database::{Comparison, LockRequest, Operation, Response, StoredKey, Transaction};
use crate::job::{Done, Fault, Job, Key};

/// The files and the keys of one database.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Services {
    /// The pieces of each file: an SSTable has one, and a log one for each record.
    pub files: BTreeMap<String, Vec<Piece>>,
    sealed: BTreeSet<String>,
    locks: LockService,
}

/// Bytes, and whether every replica has them. A failed append leaves a piece that only some have.
pub type Piece = (Bytes, bool);

impl Services {
    /// Executes a job. Bit *i* of `replica` says whether a read finds piece *i* of a failed append.
    /// A job that `will_fail` has its effect, although its caller does not learn of it.
    pub fn execute(&mut self, job: Job, replica: u32, will_fail: bool) -> Result<Done, Fault> {
        let file = |path: &String| self.files.get(path).ok_or(Fault::NotFound);
        match job {
            Job::Write(path, bytes) | Job::WriteMerged(path, bytes) => {
                self.files.insert(path, vec![(bytes, true)]);
            }
            Job::Read { path, offset, length } => {
                let bytes = &file(&path)?[0].0;
                return Ok(Done::Bytes(bytes.slice(offset as usize..(offset + length) as usize)));
            }
            Job::Create(path) => _ = self.files.entry(path).or_default(),
            Job::Append(path, _) | Job::AppendToLog(path, _) if self.sealed.contains(&path) => {
                return Err(Fault::Sealed);
            }
            Job::AppendToLog(path, record) => {
                let id = Fingerprint::of(&path);
                return self
                    .execute(Job::Append(path, record), replica, will_fail)
                    .map(|_| Done::Logged(id));
            }
            Job::SealAndRead(path) => {
                let records = self.execute(Job::ReadRecords(path.clone()), replica, will_fail)?;
                self.sealed.insert(path);
                return Ok(records);
            }
            Job::Seal(path) => _ = self.execute(Job::SealAndRead(path), replica, will_fail)?,
            Job::Append(path, record) => {
                self.files.get_mut(&path).ok_or(Fault::NotFound)?.push((record, !will_fail));
            }
            Job::ReadRecords(path) => {
                let pieces = file(&path)?.iter().enumerate();
                let found = pieces.filter(|(index, it)| it.1 || replica >> (index % 8) & 1 == 1);
                return Ok(Done::Records(found.map(|(_, it)| it.0.clone()).collect()));
            }
            Job::List(folder) => {
                let names = self.files.keys().filter_map(|it| it.strip_prefix(&folder));
                let names = names.filter_map(|rest| rest.strip_prefix('/'));
                return Ok(Done::Names(names.map(String::from).collect()));
            }
            Job::Delete(path) => _ = self.files.remove(&path),
            job => return self.execute_on_locks(job),
        }
        Ok(Done::Nothing)
    }

    fn execute_on_locks(&mut self, job: Job) -> Result<Done, Fault> {
        let transact =
            |operations| LockRequest::Transact(Transaction { comparisons: Vec::new(), operations });
        let request = match job {
            Job::Grant(seconds) => LockRequest::Grant(seconds),
            Job::KeepAlive(lease) => LockRequest::KeepAlive(lease),
            Job::Revoke(lease) => LockRequest::Revoke(lease),
            Job::Range(prefix) => transact(vec![Operation::GetPrefix(prefix)]),
            Job::Swap { conditions, key, value, lease } => {
                let comparisons = conditions.into_iter().map(|it| Comparison::Revision(it.0, it.1));
                let operations = vec![Operation::Put(key.clone(), value, lease)];
                let swap = Transaction { comparisons: comparisons.collect(), operations };
                transact(vec![Operation::Nested(swap), Operation::Get(key)])
            }
            other => unreachable!("`{other}` is a job for GFS."),
        };
        Ok(match self.locks.execute(request).map_err(|_| Fault::NotFound)? {
            Response::Lease(lease) => Done::Lease(lease),
            Response::Transacted(result) => {
                let key = |StoredKey { name, value, revision, .. }| Key { name, value, revision };
                Done::Keys(result.revision, result.keys.into_iter().map(key).collect())
            }
            _ => Done::Nothing,
        })
    }
}
