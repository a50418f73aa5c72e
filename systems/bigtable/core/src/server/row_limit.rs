//! Limits the size of a row without reading it.
//!
//! A compaction gives each large row a file of its own, so METADATA has an upper bound of its size.
//! That bound includes cells that are replaced or deleted. A row that reaches the limit therefore
//! gets a major compaction, and is refused only if it is still too large afterwards.
//!
//! A row can exceed the limit by the memtables, one request, and 8 MiB for each sorted run.

use alloc::format;

use bigtable_rows::{Change, Code, Error};
use bytes::Bytes;

use super::tablet::Tablet;
use crate::interface::RESTORE_QUALIFIER;

impl Tablet {
    /// Refuses changes that add cells to a row whose SSTables have `limit` bytes.
    pub fn admit(&mut self, key: &[u8], changes: &[Change], limit: u64) -> Result<(), Error> {
        if self.stored_bytes < limit && self.measured_rows.is_empty() {
            return Ok(());
        }
        if let [Change::DeleteColumn { qualifier, .. }, ..] = changes
            && qualifier == RESTORE_QUALIFIER
        {
            return Ok(());
        }
        let adds = |it: &Change| {
            matches!(it, Change::Put(_) | Change::Accumulate { .. } | Change::Unite(_))
        };
        if !changes.iter().any(adds) || self.descriptor.bytes_of_row(key) < limit {
            self.measured_rows.remove(key);
            return Ok(());
        }
        if self.measured_rows.insert(Bytes::copy_from_slice(key)) || self.cannot_merge {
            (self.wants_minor, self.wants_major) = (true, true);
        }
        if self.wants_major || self.merging.is_some() {
            return Err(Error::not_executed("a very large row waits for its compaction"));
        }
        let text = format!(
            "The row has reached its limit of {} MiB. Delete some of its cells first, in a write \
             that adds none.",
            limit >> 20
        );
        Err(Error::new(Code::FailedPrecondition, text))
    }
}
