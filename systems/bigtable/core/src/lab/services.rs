//! GFS and the lock service, with the guarantees that the real ones give.

use std::collections::BTreeMap;
use std::fmt::{self, Display};

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::job::{Done, Fault, Job, Key, LeaseId};

/// The files and the keys of one database.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Services {
    /// The pieces of each file: an SSTable has one, and a log one for each record.
    pub files: BTreeMap<String, Vec<Piece>>,
    pub(super) store: Store,
    /// The changes that have not been saved.
    pub(super) changes: Vec<Change>,
}

/// Bytes, and whether every replica has them. A failed append leaves a piece that only some have.
pub type Piece = (Bytes, bool);

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Store {
    revision: u64,
    last_lease: LeaseId,
    /// The seconds of each lease.
    pub(super) leases: BTreeMap<LeaseId, u64>,
    keys: BTreeMap<String, (Key, Option<LeaseId>)>,
}

/// A durable change.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Change {
    File(String, Option<Vec<Piece>>),
    Store(Store),
}

impl Services {
    /// Executes a job. Bit *i* of `replica` says whether a read finds piece *i* of a failed append.
    /// A job that `will_fail` has its effect, although its caller does not learn of it.
    pub fn execute(&mut self, job: Job, replica: u32, will_fail: bool) -> Result<Done, Fault> {
        let file = |path: &String| self.files.get(path).ok_or(Fault::NotFound);
        match job {
            Job::Write(path, bytes) | Job::WriteMerged(path, bytes) => {
                self.change(Change::File(path, Some(vec![(bytes, true)])))
            }
            Job::Read { path, offset, length } => {
                let bytes = &file(&path)?[0].0;
                return Ok(Done::Bytes(bytes.slice(offset as usize..(offset + length) as usize)));
            }
            Job::Create(path) if self.files.contains_key(&path) => {}
            Job::Create(path) => self.change(Change::File(path, Some(Vec::new()))),
            Job::Append(path, record) => {
                let pieces = [&file(&path)?[..], &[(record, !will_fail)]].concat();
                self.change(Change::File(path, Some(pieces)));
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
            Job::Delete(path) => self.change(Change::File(path, None)),
            job => return self.execute_on_locks(job),
        }
        Ok(Done::Nothing)
    }

    /// Returns the lease that a key is bound to.
    pub fn lease_of(&self, key: &str) -> Option<LeaseId> {
        self.store.keys.get(key)?.1
    }

    pub(super) fn apply(&mut self, change: Change) {
        match change {
            Change::File(path, Some(pieces)) => _ = self.files.insert(path, pieces),
            Change::File(path, None) => _ = self.files.remove(&path),
            Change::Store(store) => self.store = store,
        }
    }

    fn change(&mut self, change: Change) {
        self.changes.push(change.clone());
        self.apply(change);
    }

    fn execute_on_locks(&mut self, job: Job) -> Result<Done, Fault> {
        let store = &mut self.store;
        let exists = |lease| store.leases.contains_key(&lease);
        let done = match job {
            Job::KeepAlive(lease) if exists(lease) => return Ok(Done::Nothing),
            Job::Range(prefix) => return Ok(store.keys(|name| name.starts_with(&prefix))),
            Job::Grant(seconds) => {
                store.last_lease += 1;
                store.leases.insert(store.last_lease, seconds);
                Done::Lease(store.last_lease)
            }
            Job::Revoke(lease) if exists(lease) => {
                store.leases.remove(&lease);
                store.keys.retain(|_, (_, bound)| *bound != Some(lease));
                store.revision += 1;
                Done::Nothing
            }
            Job::Swap { conditions, key, value, lease } if lease.is_none_or(exists) => {
                let revision = |name| store.keys.get(name).map_or(0, |(key, _)| key.revision);
                if conditions.iter().all(|(name, expected)| revision(name) == *expected) {
                    store.revision += 1;
                    let written = Key { name: key.clone(), value, revision: store.revision };
                    store.keys.insert(key.clone(), (written, lease));
                }
                store.keys(|name| name == key)
            }
            _ => return Err(Fault::NotFound),
        };
        self.changes.push(Change::Store(self.store.clone()));
        Ok(done)
    }
}

impl Store {
    fn keys(&self, is_wanted: impl Fn(&str) -> bool) -> Done {
        let keys = self.keys.values().map(|(key, _)| key).filter(|key| is_wanted(&key.name));
        Done::Keys(self.revision, keys.cloned().collect())
    }
}

impl Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Change::File(path, Some(pieces)) => write!(f, "{path} with {} pieces", pieces.len()),
            Change::File(path, None) => write!(f, "no {path}"),
            Change::Store(store) => write!(f, "locks at revision {}", store.revision),
        }
    }
}
