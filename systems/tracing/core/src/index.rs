//! What a collector keeps in memory: one Bloom filter for each extent of adjacent blocks.
//!
//! The index has no entry for a trace or a span, so its size follows the bytes on disk. A clone
//! shares nearly all memory and sees no later write, so a reader never delays the writer.

use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use crc32c::crc32c_append;

use crate::block::Summary;
use crate::id::TraceId;
use crate::limits::MAX_SCAN_BYTES;

/// The keys of an extent. With 16 bits for each and 8 probes, one look-up in 1,700 is in vain.
pub const EXTENT_KEYS: usize = 1024;

const FILTER_BITS: usize = 16 * EXTENT_KEYS;
const PROBES: usize = 8;

/// The memory for the name of a service beside its bytes, with the slack of a tree.
const NAME_OVERHEAD: usize = 64;

/// The hash of something that a question asks for. It is a part of the stored format.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Key(pub u32);

/// The segments, from the oldest to the newest.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Index {
    pub(crate) sealed: Arc<Vec<Arc<Segment>>>,
    /// The sum over the sealed segments.
    pub(crate) sealed_totals: Totals,
    pub(crate) active: Segment,
    pub(crate) steps: Steps,
}

/// How much is read at a time. Only simulations change it.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) struct Steps {
    /// The bytes after which an extent ends. A look-up reads a whole extent.
    pub extent_bytes: u64,
    /// The uncompressed bytes after which a search returns where to continue.
    pub search_bytes: usize,
}

impl Default for Steps {
    fn default() -> Steps {
        Steps { extent_bytes: 256 << 10, search_bytes: MAX_SCAN_BYTES }
    }
}

/// One file.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Segment {
    /// Its number, which is its name.
    pub number: u64,
    /// Its sizes.
    pub totals: Totals,
    pub(crate) extents: Vec<Arc<Extent>>,
    pub(crate) services: Arc<BTreeSet<String>>,
}

/// The sizes of segments.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub struct Totals {
    /// The bytes on disk.
    pub bytes: u64,
    /// Those among them that recovery has found damaged.
    pub damaged: u64,
    /// The bytes of the index.
    pub memory: u64,
    /// The spans, with repeats.
    pub spans: u64,
}

/// Adjacent blocks of a segment.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(crate) struct Extent {
    pub offset: u64,
    pub length: u64,
    /// The first and the last start of a span.
    pub starts: (u64, u64),
    /// The keys that have changed the filter.
    keys: u32,
    /// Whether it has [`Key::PART`]. The filter would also say so in some stores without parts.
    pub has_parts: bool,
    filter: [u64; FILTER_BITS / 64],
}

impl Key {
    /// The key of every span whose status is an error.
    pub const ERROR: Key = Key(0);

    /// The key of every [part](crate::otlp::Marks::is_part) of a span.
    pub(crate) const PART: Key = Key(1);

    /// Returns the key of a trace.
    pub fn trace(id: TraceId) -> Key {
        Key(crc32c_append(1, &id.0.to_be_bytes()))
    }

    /// Returns the key of a service.
    pub fn service(name: &[u8]) -> Key {
        Key(crc32c_append(2, name))
    }

    /// Returns the key of a span's name.
    pub fn name(name: &[u8]) -> Key {
        Key(crc32c_append(3, name))
    }

    /// Returns a word and a mask for each probe. They are the high bits of a linear congruential
    /// generator, with the constants of Knuth's MMIX.
    fn probes(self) -> [(usize, u64); PROBES] {
        let mut state = u64::from(self.0);
        [(); PROBES].map(|()| {
            state = state.wrapping_mul(6364136223846793005).wrapping_add(1442695040888963407);
            let bit = (state >> (64 - FILTER_BITS.ilog2())) as usize;
            (bit / 64, 1 << (bit % 64))
        })
    }
}

impl Index {
    /// Returns the segments, the oldest first.
    pub fn segments(&self) -> impl DoubleEndedIterator<Item = &Segment> {
        self.sealed.iter().map(|segment| &**segment).chain([&self.active])
    }

    /// Returns the sum over all segments.
    pub fn totals(&self) -> Totals {
        self.sealed_totals.combine(self.active.totals, |sum, more| sum + more)
    }

    /// Seals the active segment, and makes another one active.
    pub(crate) fn push(&mut self, next: Segment) {
        assert!(self.active.number < next.number, "Segments have rising numbers.");
        self.sealed_totals = self.totals();
        Arc::make_mut(&mut self.sealed).push(Arc::new(core::mem::replace(&mut self.active, next)));
    }

    /// Forgets a sealed segment.
    pub(crate) fn remove(&mut self, at: usize) {
        let removed = Arc::make_mut(&mut self.sealed).remove(at);
        self.sealed_totals = self.sealed_totals.combine(removed.totals, |sum, less| sum - less);
    }
}

impl Totals {
    fn combine(self, other: Totals, with: fn(u64, u64) -> u64) -> Totals {
        Totals {
            bytes: with(self.bytes, other.bytes),
            damaged: with(self.damaged, other.damaged),
            memory: with(self.memory, other.memory),
            spans: with(self.spans, other.spans),
        }
    }
}

impl Segment {
    pub(crate) fn new(number: u64) -> Segment {
        Segment { number, ..Segment::default() }
    }

    /// Notes that the bytes from its end up to an offset are damaged.
    pub(crate) fn skip_to(&mut self, offset: u64) {
        self.totals.damaged += offset - self.totals.bytes;
        self.totals.bytes = offset;
    }

    /// Notes a block at its end.
    pub(crate) fn add(&mut self, summary: &Summary, length: u64, steps: Steps) {
        let offset = self.totals.bytes;
        let has_room = self.extents.last().is_some_and(|last| {
            last.offset + last.length == offset
                && last.length < steps.extent_bytes
                && last.keys as usize + summary.keys.len() <= EXTENT_KEYS
        });
        if !has_room {
            self.extents.push(Arc::new(Extent {
                offset,
                length: 0,
                starts: summary.starts,
                keys: 0,
                has_parts: false,
                filter: [0; _],
            }));
            self.totals.memory += size_of::<Extent>() as u64;
        }
        let extent = Arc::make_mut(self.extents.last_mut().expect("There is an extent with room."));
        extent.length += length;
        extent.has_parts |= summary.has(Key::PART);
        let (first, last) = extent.starts;
        extent.starts = (first.min(summary.starts.0), last.max(summary.starts.1));
        for &key in &summary.keys {
            extent.keys += u32::from(!extent.may_have(Key(key)));
            Key(key).probes().into_iter().for_each(|(word, mask)| extent.filter[word] |= mask);
        }
        for service in &summary.services {
            if !self.services.contains(service) {
                Arc::make_mut(&mut self.services).insert(service.clone());
                self.totals.memory += (service.len() + NAME_OVERHEAD) as u64;
            }
        }
        self.totals.bytes += length;
        self.totals.spans += u64::from(summary.spans);
    }
}

impl Extent {
    pub fn may_have(&self, key: Key) -> bool {
        key.probes().iter().all(|(word, mask)| self.filter[*word] & mask != 0)
    }

    pub fn may_have_any(&self, keys: &BTreeSet<Key>) -> bool {
        keys.iter().any(|key| self.may_have(*key))
    }
}

impl Summary {
    pub(crate) fn has(&self, key: Key) -> bool {
        self.keys.binary_search(&key.0).is_ok()
    }
}
