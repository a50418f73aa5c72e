//! What a tree keeps in memory, and in its owner's log, about one of its files.

use alloc::format;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt::{self, Display};
use core::ops::Range;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::bounds::Bounds;
use super::version::Version;
use crate::table::{FOOTER_BYTES, Seal};

/// The version of the format of a tree's files.
pub const FORMAT: u8 = 1;

const EXTENSION: &str = ".sst";

/// The number of samples at which every other one is dropped.
const MAX_SAMPLES: usize = 32;

/// The number of a file. Its owner gives none twice.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct FileId(pub u64);

/// A tree's share of a file. The halves of a split tree have the same files, with other keys.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct File {
    pub(super) id: FileId,
    /// The keys that count.
    pub(super) keys: Bounds,
    pub(super) index: Range<u64>,
    /// A bound on the size of the versions that count.
    pub(super) share: u64,
    pub(super) contents: Arc<Contents>,
}

/// A summary of all versions in a file.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub(super) struct Contents {
    /// Their size, as a memtable counts it.
    pub size: u64,
    pub count: u64,
    /// The number of removals, and of versions that are not the latest of their keys.
    pub stale: u64,
    pub newest: i64,
    /// Some keys in ascending order, each with the size of all versions before it.
    samples: Vec<(Bytes, u64)>,
}

/// Summarises versions in their order.
#[derive(Default)]
pub(super) struct Summary {
    contents: Contents,
    first: Bytes,
    last: Vec<u8>,
    /// The least size between two samples.
    step: u64,
}

impl FileId {
    /// Returns the name of the file.
    pub fn name(self) -> String {
        format!("{self}")
    }

    /// Returns the file with a name, unless a tree gives no such name.
    pub fn of_name(name: &str) -> Option<FileId> {
        let id = FileId(u64::from_str_radix(name.strip_suffix(EXTENSION)?, 16).ok()?);
        (id.name() == name).then_some(id)
    }

    pub(super) fn seal(self) -> Seal {
        // An odd factor spreads neighbouring numbers over all bits, and keeps them distinct.
        Seal::new(FORMAT, self.0.wrapping_mul(0x9e37_79b9_7f4a_7c15))
    }
}

impl Display for FileId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}{EXTENSION}", self.0)
    }
}

impl File {
    /// Returns its number.
    pub fn id(&self) -> FileId {
        self.id
    }

    /// Returns the keys that count.
    pub fn keys(&self) -> &Bounds {
        &self.keys
    }

    /// Returns the bytes of the whole file on the disk.
    pub fn length(&self) -> u64 {
        self.index.end + FOOTER_BYTES
    }

    /// Returns the latest revision in the whole file.
    pub fn newest(&self) -> i64 {
        self.contents.newest
    }

    /// Returns its share within an interval, if it has one.
    pub(super) fn restricted(&self, keys: &Bounds) -> Option<File> {
        let keys = self.keys.intersect(keys)?;
        let samples = &self.contents.samples;
        let earlier = samples.iter().take_while(|(key, _)| *key <= keys.start).last();
        let later = samples.iter().find(|(key, _)| !keys.ends_after(key));
        let share = later.map_or(self.contents.size, |it| it.1) - earlier.map_or(0, |it| it.1);
        Some(File { keys, share, ..self.clone() })
    }

    /// Returns the part of a count of the whole file that falls to its share.
    pub(super) fn scaled(&self, count: u64) -> u64 {
        let product = u128::from(count) * u128::from(self.share);
        product.div_ceil(self.contents.size.max(1).into()) as u64
    }

    /// Divides its share at the samples. Returns the first key and the size of each part.
    pub(super) fn parts(&self) -> Vec<(&[u8], u64)> {
        let mut parts = Vec::new();
        let mut start = &*self.keys.start;
        let mut before = 0;
        let mut left = self.share;
        for (key, size) in &self.contents.samples {
            if !self.keys.ends_after(key) {
                break;
            }
            if **key > *start {
                parts.push((start, size - before));
                left -= size - before;
                start = key;
            }
            before = *size;
        }
        parts.push((start, left));
        parts
    }
}

impl Summary {
    #[inline]
    pub fn add(&mut self, version: &Version<'_>) {
        let key = version.key();
        let is_first = self.contents.count == 0;
        let is_latest = is_first || key != self.last;
        if is_first {
            self.first = Bytes::copy_from_slice(key);
        } else if is_latest {
            self.sample(key);
        }
        if is_latest {
            self.last.clear();
            self.last.extend_from_slice(key);
        }
        let contents = &mut self.contents;
        contents.size += version.cost();
        contents.count += 1;
        contents.stale += u64::from(!is_latest || version.value().is_none());
        contents.newest = contents.newest.max(version.revision());
    }

    pub fn is_empty(&self) -> bool {
        self.contents.count == 0
    }

    pub fn into_file(mut self, id: FileId, index: Range<u64>) -> File {
        self.last.push(0);
        let keys = Bounds::new(self.first, Some(self.last.into()));
        File { id, keys, index, share: self.contents.size, contents: Arc::new(self.contents) }
    }

    /// Takes a sample before a new key, if one is due.
    #[inline]
    fn sample(&mut self, key: &[u8]) {
        let Contents { size, samples, .. } = &mut self.contents;
        if *size < samples.last().map_or(0, |it| it.1) + self.step {
            return;
        }
        // The shortest key after the last one keeps the samples of long keys small.
        let common = key.iter().zip(&self.last).take_while(|(one, other)| one == other).count();
        samples.push((Bytes::copy_from_slice(&key[..=common]), *size));
        if samples.len() == MAX_SAMPLES {
            *samples = samples.iter().skip(1).step_by(2).cloned().collect();
            self.step = *size / samples.len() as u64;
        }
    }
}
