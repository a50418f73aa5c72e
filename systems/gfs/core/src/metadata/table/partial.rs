//! The changes of a worker's table, which has only the entries of excerpts.

use alloc::vec::Vec;
use core::ops::Range;

use model::NodeId;

use super::{OLD_VERSION, RESTARTS, Table};
use crate::chunk::{ChunkId, Version};
use crate::metadata::excerpt::Entry;

impl Table {
    /// Takes numbers of restarts, unless it has higher ones.
    pub fn raise_restarts(&mut self, restarts: &[(NodeId, u64)]) {
        for &(server, count) in restarts {
            self.set(RESTARTS, server.0.into(), 0, Some(count.max(self.restarts(server))));
        }
    }

    pub fn forget_restarts(&mut self) {
        for server in Vec::from_iter(self.range(RESTARTS, 0).map(|(server, _)| server)) {
            self.set::<u64>(RESTARTS, server, 0, None);
        }
    }

    pub(in crate::metadata) fn set_last_old_version(&mut self, version: Option<Version>) {
        self.set(OLD_VERSION, 0, 0, version);
    }

    pub(in crate::metadata) fn replace_entries(
        &mut self,
        range: Range<ChunkId>,
        entries: &[Entry],
    ) {
        let old = self.chunks(range.start).map(|(id, _)| id).take_while(|id| *id < range.end);
        for id in Vec::from_iter(old) {
            self.set_chunk(id, None);
            self.set_watermark(id, None);
            self.lengths.remove(id, self.written(id));
            self.in_streams.remove(&id);
        }
        for entry in entries.iter().filter(|entry| range.contains(&entry.id)) {
            self.set_chunk(entry.id, Some(entry.chunk));
            self.set_watermark(entry.id, Some(entry.watermark));
            self.lengths.add(entry.id, entry.written);
            self.in_streams.extend(entry.is_streamed.then_some(entry.id));
        }
    }
}
