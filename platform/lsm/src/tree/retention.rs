//! Which versions no read needs.

use alloc::vec::Vec;

use super::bounds::Bounds;
use super::version::Version;

/// The rule for the versions that must stay.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Retention {
    /// No read is at an earlier revision.
    pub horizon: i64,
    /// Intervals, each with the revision before which all its versions are deleted.
    pub deletions: Vec<(Bounds, i64)>,
}

/// Judges versions in their order.
pub struct Collector<'a> {
    retention: &'a Retention,
    /// Whether it sees all layers. Otherwise a removal may hide a version in an older one.
    is_whole: bool,
    /// The last key that had a version up to the horizon, which hides all earlier ones.
    settled: Option<Vec<u8>>,
}

impl Retention {
    /// Creates the rule for a horizon. Later deletions do not count, because reads may be before
    /// them.
    pub fn new(horizon: i64, deletions: impl Iterator<Item = (Bounds, i64)>) -> Retention {
        let deletions = deletions.filter(|(_, revision)| *revision <= horizon).collect();
        Retention { horizon, deletions }
    }

    /// Returns a judge for all layers of a tree, or for only its newer ones.
    pub fn collector(&self, is_whole: bool) -> Collector<'_> {
        Collector { retention: self, is_whole, settled: None }
    }
}

impl Collector<'_> {
    /// Returns whether a read may need the next version.
    #[inline]
    pub fn keeps(&mut self, version: &Version<'_>) -> bool {
        let key = version.key();
        if version.revision() > self.retention.horizon {
            return true;
        }
        if self.settled.as_deref() == Some(key) {
            return false;
        }
        let settled = self.settled.get_or_insert_default();
        settled.clear();
        settled.extend_from_slice(key);
        let mut deletions = self.retention.deletions.iter();
        if deletions.any(|(keys, revision)| version.revision() < *revision && keys.contains(key)) {
            return false;
        }
        version.value().is_some() || !self.is_whole
    }
}
