//! The client of a rehearsal. It knows which writes it has seen, and so which refusals it must get.

use std::collections::{BTreeMap, BTreeSet};

use super::history::{Catalogue, History};
use super::memory::Memory;
use crate::guarantee::Guarantee;
use crate::replica::Replica;
use crate::session::Session;
use crate::storage::View;
use crate::write::WriteId;

/// A client that takes its session from replica to replica.
#[derive(Default)]
pub struct Traveller {
    pub session: Session,
    /// The digests of the writes that its reads have shown.
    pub read: BTreeSet<u64>,
    /// Its own writes, with their digests.
    pub written: BTreeMap<WriteId, u64>,
}

impl Traveller {
    /// Returns whether a database with these writes would break one of the two guarantees.
    pub fn is_ahead(
        &self,
        writes: &[u64],
        after_writes: Guarantee,
        after_reads: Guarantee,
    ) -> bool {
        let wants = |guarantee| self.session.guarantees.contains(&guarantee);
        let shown = writes.iter().filter(|digest| self.read.contains(digest)).count();
        (wants(after_writes) && !self.written.values().all(|digest| writes.contains(digest)))
            || (wants(after_reads) && shown < self.read.len())
    }

    /// Checks what the session says about its past. The SQL layer refuses stale keys by that.
    pub fn check_memory(
        &self,
        catalogue: &Catalogue,
        replica: &Replica<Memory>,
    ) -> Result<(), String> {
        let session = &self.session;
        for write in catalogue.0.values() {
            let id = &write.id;
            let is_before_own = self.written.range(id..).any(|(own, _)| own.replica == id.replica);
            let has_seen = is_before_own || self.read.contains(&write.digest);
            if session.has_seen(id) != has_seen
                || (session.last_seen(&id.replica) >= id.stamp) != has_seen
            {
                return Err(format!("a session is wrong about whether it has seen {id}"));
            }
        }
        let writes = History::of(replica).writes(View::Tentative);
        let has_read_all = writes.iter().all(|digest| self.read.contains(digest));
        if session.has_read(&replica.state.known.vector) != has_read_all
            || session.has_reads() == self.read.is_empty()
        {
            return Err("a session is wrong about its reads".into());
        }
        let replicas = session.replicas();
        match self.written.keys().find(|id| !replicas.contains(&id.replica)) {
            Some(id) => Err(format!("a session has forgotten the replica of its write {id}")),
            None => Ok(()),
        }
    }
}
