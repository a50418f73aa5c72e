//! Session guarantees (Terry 1994). A client carries its session from replica to replica, and a
//! replica refuses a request if it lacks a write that the session depends on.

use alloc::collections::{BTreeMap, BTreeSet};

use model::Named;
use serde::{Deserialize, Serialize};

use crate::error::Refusal;
use crate::guarantee::Guarantee;
use crate::vector::VersionVector;
use crate::write::{ReplicaId, WriteId};

/// The writes that a client has seen and made. The default has no guarantees.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Session {
    /// The guarantees that replicas must give.
    pub guarantees: BTreeSet<Guarantee>,
    read: VersionVector,
    /// The stamp of the session's last write at each replica.
    written: BTreeMap<ReplicaId, u64>,
}

impl Session {
    /// Returns a new session with all four guarantees.
    pub fn with_all_guarantees() -> Session {
        Session { guarantees: Guarantee::ALL.iter().copied().collect(), ..Session::default() }
    }

    /// Adds what another copy of this session has seen and made.
    pub fn merge(&mut self, other: &Session) {
        self.note_read(&other.read);
        other.writes().for_each(|id| self.note_write(&id));
    }

    /// Returns whether the session has made a write, or read a database that had it.
    pub fn has_seen(&self, id: &WriteId) -> bool {
        self.read.contains(id) || self.written.get(&id.replica) >= Some(&id.stamp)
    }

    /// Returns the highest stamp of a replica that the session [has seen](Session::has_seen).
    pub fn last_seen(&self, replica: &ReplicaId) -> u64 {
        self.read.complete(replica).max(self.written.get(replica).copied().unwrap_or(0))
    }

    /// Returns the highest stamp of a replica that the session's reads have shown.
    pub fn last_read(&self, replica: &ReplicaId) -> u64 {
        self.read.complete(replica)
    }

    /// Returns the replicas that were active in its reads, or have accepted its writes.
    pub fn replicas(&self) -> BTreeSet<ReplicaId> {
        self.read.stamps().map(|(replica, _)| replica).chain(self.written.keys()).cloned().collect()
    }

    /// Returns whether one of the session's reads has shown a write.
    pub fn has_reads(&self) -> bool {
        self.read != VersionVector::default()
    }

    /// Returns whether the session's reads have shown all these writes.
    pub fn has_read(&self, writes: &VersionVector) -> bool {
        self.read.covers(writes)
    }

    /// Returns whether the session's reads have shown no other writes than these.
    pub fn has_read_only(&self, writes: &VersionVector) -> bool {
        writes.covers(&self.read)
    }

    /// Checks that a database with these writes may serve a read.
    pub(crate) fn check_read(&self, known: &VersionVector) -> Result<(), Refusal> {
        self.check(known, Guarantee::ReadYourWrites, Guarantee::MonotonicReads)
    }

    /// Checks that a replica with these writes may accept a write. Its stamp will be above theirs,
    /// and anti-entropy sends writes in order, so no replica has the new write without them.
    pub(crate) fn check_write(&self, known: &VersionVector) -> Result<(), Refusal> {
        self.check(known, Guarantee::MonotonicWrites, Guarantee::WritesFollowReads)
    }

    pub(crate) fn note_read(&mut self, known: &VersionVector) {
        self.read.merge(known);
    }

    pub(crate) fn note_write(&mut self, id: &WriteId) {
        let stamp = self.written.entry(id.replica.clone()).or_default();
        *stamp = id.stamp.max(*stamp);
    }

    fn check(
        &self,
        known: &VersionVector,
        after_writes: Guarantee,
        after_reads: Guarantee,
    ) -> Result<(), Refusal> {
        if self.guarantees.contains(&after_writes) && !self.writes().all(|id| known.contains(&id)) {
            return Err(Refusal::Behind(after_writes));
        }
        if self.guarantees.contains(&after_reads) && !known.covers(&self.read) {
            return Err(Refusal::Behind(after_reads));
        }
        Ok(())
    }

    fn writes(&self) -> impl Iterator<Item = WriteId> {
        self.written.iter().map(|(replica, &stamp)| WriteId { stamp, replica: replica.clone() })
    }
}
