//! The new value of a string, as its difference from the value that it replaces.
//!
//! `APPEND`, `SETRANGE`, `SETBIT`, `BITFIELD`, and `PFADD` on a dense sketch log and send only what
//! they change.

use alloc::vec::Vec;
use core::ops::Range;

use bytes::{Bytes, BytesMut};
use serde::{Deserialize, Serialize};

use crate::causality::Dot;

/// A string that grows in place reserves one further byte for so many. Appending then copies each
/// byte about nine times in all.
const SPARE_SHARE: usize = 8;

/// A bound for the offset and the length of a run in a record, in bytes.
const RUN_BYTES: usize = 8;

/// A value that only a change has. A replica takes a change only if it has the versions of its
/// writer, and so the base. It stores the whole value, which merges as any other.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Splice {
    /// The version whose value it changes.
    pub(crate) base: Dot,
    /// The length to which zeros extend that value.
    length: u32,
    /// The bytes that it then writes, with their offsets.
    runs: Vec<(u32, Bytes)>,
}

impl Splice {
    /// Returns the splice for a value that differs from its base in some ranges, unless these
    /// are as long as the value.
    pub(crate) fn new(base: Dot, value: &[u8], ranges: &[Range<usize>]) -> Option<Splice> {
        if ranges.iter().map(ExactSizeIterator::len).sum::<usize>() >= value.len() {
            return None;
        }
        // A slice would share the memory of the value, which the next write would have to copy.
        let run = |it: &Range<usize>| (it.start as u32, Bytes::copy_from_slice(&value[it.clone()]));
        Some(Splice { base, length: value.len() as u32, runs: ranges.iter().map(run).collect() })
    }

    /// Returns a bound for the size of its runs in a record.
    pub fn bytes(&self) -> usize {
        self.runs.iter().map(|(_, run)| RUN_BYTES + run.len()).sum()
    }

    /// Returns the whole value. It copies the base only if something else shares that.
    pub(crate) fn apply(&self, base: Bytes) -> Bytes {
        let mut value = extended(base, self.length as usize);
        for (offset, run) in &self.runs {
            let rest = value.get_mut(*offset as usize..).unwrap_or_default();
            if let Some(target) = rest.get_mut(..run.len()) {
                target.copy_from_slice(run);
            }
        }
        value.freeze()
    }
}

/// Returns a string with zeros up to a length. It stays in place if nothing shares it, and it has
/// room.
pub(crate) fn extended(string: Bytes, length: usize) -> BytesMut {
    let mut value = BytesMut::from(string);
    if length > value.capacity() {
        let mut larger = BytesMut::with_capacity(length + value.len() / SPARE_SHARE);
        larger.extend_from_slice(&value);
        value = larger;
    }
    value.resize(length.max(value.len()), 0);
    value
}
