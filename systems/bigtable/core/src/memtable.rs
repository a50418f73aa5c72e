//! The recent writes of a tablet, sorted in memory (§5.3).
//!
//! A wide row is a small log-structured tree of its own. Its latest edits are whole strings, and
//! the earlier ones are in layers of parts, each more than twice as large as the next.
//!
//! [`lsm::tree::Memtable`] keeps whole versions, and a read picks one. Here all edits of a row
//! count, and are folded in place.

use alloc::collections::BTreeMap;
use alloc::sync::Arc;
use alloc::vec;
use alloc::vec::Vec;

use bigtable_rows::{ByteRange, RowSet, Schema};
use bytes::Bytes;

use crate::descriptor::clip_ranges;
use crate::format::edits::Folded;
use crate::format::parts::{EDIT_BYTES, Parts};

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

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Entry {
    /// The earlier edits of a wide row, the oldest layer first, each with the number of its edits.
    pub layers: Vec<(Arc<Parts>, usize)>,
    /// The strings of edits after those, the oldest first.
    pub strings: Vec<Bytes>,
    /// The edits in the strings that [`Entry::tidy`] has counted.
    edits: usize,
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
        let entry = entry.or_default();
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
            (key.len() + entry.all_strings().map(Bytes::len).sum::<usize>()) as u64 + WRITE_COST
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
    /// Returns the strings of its layers and then the others, the oldest first.
    pub fn all_strings(&self) -> impl DoubleEndedIterator<Item = &Bytes> {
        self.layers.iter().flat_map(|(parts, _)| parts.strings()).chain(&self.strings)
    }

    /// Counts the edits of a write, and folds the strings if that is due.
    ///
    /// It is due when the later strings have grown to half of the first, so a counter does not slow
    /// down as it is incremented. It is also due when they have as many edits as a part can, so a
    /// read decodes few edits that it does not need. A write costs logarithmic time on average.
    pub fn tidy(&mut self, edits: usize, (schema, now): (&Schema, i64), part_bytes: u64) {
        self.edits += edits;
        let part_edits = (part_bytes as usize / EDIT_BYTES).max(2);
        let has_grown =
            self.strings.len() >= MIN_FOLDED && 2 * self.tail_bytes >= self.strings[0].len();
        if !has_grown && self.edits < part_edits {
            return;
        }
        let (mut kept, mut merged_edits) = (self.layers.len(), self.edits);
        while self.edits >= part_edits && kept > 0 && self.layers[kept - 1].1 <= 2 * merged_edits {
            kept -= 1;
            merged_edits += self.layers[kept].1;
        }
        let merged = self.layers[kept..].iter().flat_map(|(parts, _)| parts.strings());
        let Ok(mut folded) = Folded::new(merged.chain(&self.strings).rev(), |_, _| true) else {
            return;
        };
        // The first few versions of a row stay until a compaction, however small parts are.
        if has_grown || merged_edits >= MIN_FOLDED {
            folded.collect_garbage(schema, now);
        }
        let count = folded.count_edits(true);
        if self.edits >= part_edits && 2 * count > part_edits {
            let parts = Arc::new(Parts::new(&folded, true, part_bytes));
            self.layers.splice(kept.., [(parts, count)]);
            self.strings.clear();
            self.edits = 0;
        } else {
            let mut string = Vec::new();
            folded.encode(true, &mut string);
            self.layers.truncate(kept);
            self.strings = vec![string.into_boxed_slice().into()];
            self.edits = count;
        }
        self.tail_bytes = 0;
    }
}
