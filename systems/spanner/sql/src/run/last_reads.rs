//! The last read of each probe through a secondary index.
//!
//! Consecutive rows of an enclosing query often ask for the same part of the index, and differ only
//! in other predicates. A statement sees one state, so one read serves them all.

use std::collections::HashMap;
use std::sync::Arc;

use foldhash::fast::RandomState;

use crate::plan::Plan;
use crate::store::{Cursor, Entry};

/// The size of the largest read that is kept: a few hundred rows. The call of a larger one costs
/// little beside its rows.
const MAX_BYTES: usize = 64 << 10;

/// They are found by the address of their plan, which each keeps alive.
#[derive(Default)]
pub struct LastReads(HashMap<usize, (Arc<Plan>, Read), RandomState>);

/// The rows that some cursors have returned, before any predicate is tested.
pub struct Read {
    cursors: Vec<Cursor>,
    entries: Vec<Entry>,
    pub bytes: usize,
}

impl Read {
    pub fn begin(cursors: Vec<Cursor>) -> Read {
        let bytes = size_of_val(&cursors[..]);
        Read { cursors, entries: Vec::new(), bytes }
    }

    /// Adds a page. Returns `None` if the read is then too large to keep.
    pub fn with_page(mut self, page: &[Entry]) -> Option<Read> {
        for (key, value) in page {
            self.bytes += size_of::<Entry>() + key.len() + value.len();
        }
        if self.bytes > MAX_BYTES {
            return None;
        }
        self.entries.extend_from_slice(page);
        Some(self)
    }
}

impl LastReads {
    /// Returns the rows of a scan's last read, if that began with these cursors.
    pub fn find(&self, scan: &Arc<Plan>, cursors: &[Cursor]) -> Option<&[Entry]> {
        let (_, read) = self.0.get(&Arc::as_ptr(scan).addr())?;
        (read.cursors == cursors).then_some(&read.entries[..])
    }

    /// Keeps a complete read. Returns the size of the one that it replaces.
    pub fn replace(&mut self, scan: &Arc<Plan>, read: Read) -> usize {
        let old = self.0.insert(Arc::as_ptr(scan).addr(), (scan.clone(), read));
        old.map_or(0, |(_, read)| read.bytes)
    }
}
