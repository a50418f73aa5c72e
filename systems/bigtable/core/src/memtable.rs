//! The recent writes of a tablet, sorted in memory (§5.3).

use alloc::collections::BTreeMap;
use alloc::vec;
use alloc::vec::Vec;

use bigtable_rows::{ByteRange, RowSet, Schema};
use bytes::Bytes;

use crate::descriptor::clip_ranges;
use crate::format::edits::Folded;

/// The memory of a write beside its bytes: a slot in the tree, and three allocations.
const WRITE_COST: u64 = 200;

/// The number of strings from which a row may be folded into one.
const MIN_FOLDED: usize = 8;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Memtable {
    pub rows: BTreeMap<Bytes, Entry>,
    /// The rows that it deletes from older memtables and runs.
    pub dropped: Vec<ByteRange>,
    /// The end in the log of the last such deletion.
    pub dropped_at: u64,
    /// The offset in the log of its first write.
    pub first: Option<u64>,
    /// A bound on its memory.
    pub bytes: u64,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Entry {
    /// The strings of edits, the oldest first.
    pub strings: Vec<Bytes>,
    /// The bytes of all strings but the first.
    tail_bytes: usize,
    /// The end in the log of the last write. A response that shows the row waits for that.
    pub logged_at: u64,
}

impl Memtable {
    pub fn is_empty(&self) -> bool {
        self.rows.is_empty() && self.dropped.is_empty()
    }

    /// Adds edits to a row. Returns its entry.
    pub fn add(&mut self, key: &[u8], edits: Bytes, logged_at: u64) -> &mut Entry {
        self.bytes += (key.len() + edits.len()) as u64 + WRITE_COST;
        // The key is copied, so that it does not keep its whole request in memory.
        let entry = self.rows.entry(Bytes::copy_from_slice(key));
        let entry = entry.or_insert(Entry { strings: Vec::new(), tail_bytes: 0, logged_at });
        match entry.strings.is_empty() {
            true => entry.strings.reserve_exact(1),
            false => entry.tail_bytes += edits.len(),
        }
        entry.strings.push(edits);
        entry.logged_at = logged_at;
        entry
    }

    pub fn drop_rows(&mut self, range: ByteRange, logged_at: u64) {
        let mut rest = self.rows.split_off(&range.start);
        if let Some(end) = &range.end {
            self.rows.append(&mut rest.split_off(end));
        }
        self.bytes += 2 * range.start.len() as u64 + WRITE_COST;
        self.dropped = RowSet::from_iter(self.dropped.drain(..).chain([range])).ranges().to_vec();
        self.dropped_at = logged_at;
    }

    /// Returns the rows from a key on, and keeps the others.
    pub fn split_off(&mut self, key: &Bytes) -> Memtable {
        let after = ByteRange { start: key.clone(), end: None };
        let (rows, dropped) = (self.rows.split_off(key), clip_ranges(&self.dropped, &after));
        let size = |(key, entry): (&Bytes, &Entry)| {
            (key.len() + entry.strings[0].len() + entry.tail_bytes) as u64 + WRITE_COST
        };
        let mut second = Memtable { bytes: rows.iter().map(size).sum(), rows, dropped, ..*self };
        self.dropped = clip_ranges(&self.dropped, &ByteRange::new(Bytes::new(), key.clone()));
        self.bytes = self.bytes.saturating_sub(second.bytes);
        for half in [self, &mut second].into_iter().filter(|half| half.is_empty()) {
            (half.first, half.bytes) = (None, 0);
        }
        second
    }
}

impl Entry {
    /// Folds the strings when the later ones have grown to half of the first. A write then costs
    /// constant time on average, and a counter does not slow down as it is incremented.
    pub fn tidy(&mut self, schema: &Schema, now: i64) {
        if self.strings.len() < MIN_FOLDED || 2 * self.tail_bytes < self.strings[0].len() {
            return;
        }
        let Ok(mut folded) = Folded::new(self.strings.iter().rev(), |_, _| true) else { return };
        let mut string = Vec::new();
        folded.collect_garbage(schema, now);
        folded.encode(true, &mut string);
        (self.strings, self.tail_bytes) = (vec![string.into_boxed_slice().into()], 0);
    }
}
