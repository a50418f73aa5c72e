//! The few entries of the state that a worker reads, in place of a replica of all of it.
//!
//! A worker keeps them in a [`Metadata`] without names and files, so its roles run the code of a
//! seated node. Its entries may be stale, like those of a replica that lags. Where a role
//! needs a recent one, the worker asks for it first; see `node/worker.rs`.

use alloc::vec::Vec;
use core::ops::Range;

use gfs_names::inodes::RequestId;
use model::NodeId;
use serde::{Deserialize, Serialize};

use super::{Chunk, Metadata};
use crate::chunk::{ChunkId, Version, Watermark};

/// The entries that a worker asks for.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Needs {
    /// The chunks of its replicas.
    pub(crate) chunks: Vec<ChunkId>,
    /// The chunkservers of a mutation, whose restarts it counts.
    pub(crate) servers: Vec<NodeId>,
    /// A request of NFS, which may have a result.
    pub(crate) request: Option<RequestId>,
    /// The chunks of a snapshot, whose leases must end.
    pub(crate) revoked: Vec<ChunkId>,
}

/// The answer to [`Needs`].
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Excerpt {
    base: ChunkId,
    last_old_version: Option<Version>,
    chunks: Vec<Entry>,
    restarts: Vec<(NodeId, u64)>,
    /// The request, if it has a result.
    result: Option<RequestId>,
    /// The chunks whose leases have not ended.
    pub(crate) revoked: Vec<ChunkId>,
}

/// All that a chunkserver checks a replica against.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(super) struct Entry {
    pub id: ChunkId,
    pub chunk: Chunk,
    pub written: u64,
    pub watermark: Watermark,
    pub is_streamed: bool,
}

impl Metadata {
    /// Returns the state of a worker that has asked for nothing yet.
    pub(crate) fn of_worker() -> Metadata {
        let mut metadata = Metadata::default();
        metadata.table.begin_format_8();
        metadata
    }

    /// Returns whether the log has the result of a request of NFS.
    pub(crate) fn has_result(&self, id: &RequestId) -> bool {
        self.names.has_result(id) || self.results.contains(id)
    }

    pub(super) fn excerpt(&self, needs: &Needs) -> Excerpt {
        let table = &self.table;
        let mut streamed = if needs.chunks.is_empty() { Vec::new() } else { table.streamed() };
        streamed.sort_unstable();
        let entry = |&id: &ChunkId| {
            let (written, watermark) = (table.written(id), table.watermark(id));
            let is_streamed = streamed.binary_search(&id).is_ok();
            Some(Entry { id, chunk: table.chunk(id)?, written, watermark, is_streamed })
        };
        Excerpt {
            base: table.totals.base,
            last_old_version: table.last_old_version(),
            chunks: needs.chunks.iter().filter_map(entry).collect(),
            restarts: self.restarts(&needs.servers),
            result: needs.request.filter(|id| self.names.has_result(id)),
            revoked: needs.revoked.iter().copied().filter(|id| table.is_revoked(*id)).collect(),
        }
    }

    /// Returns the numbers of restarts of those chunkservers that have had one.
    pub(crate) fn restarts(&self, servers: &[NodeId]) -> Vec<(NodeId, u64)> {
        let all = servers.iter().map(|server| (*server, self.table.restarts(*server)));
        all.filter(|(_, count)| *count > 0).collect()
    }

    /// Takes an excerpt, whose chunks replace those in a range.
    pub(crate) fn absorb(&mut self, excerpt: &Excerpt, replaced: Range<ChunkId>) {
        self.table.totals.base = excerpt.base;
        self.table.set_last_old_version(excerpt.last_old_version);
        self.table.replace_entries(replaced, &excerpt.chunks);
        self.table.raise_restarts(&excerpt.restarts);
        self.results.extend(excerpt.result);
    }

    /// Forgets the results of the requests that a worker no longer runs.
    pub(crate) fn retain_results(&mut self, is_running: impl Fn(&RequestId) -> bool) {
        self.results.retain(is_running);
    }
}
