//! An interval of keys.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

/// The keys from a start on, and before an end if there is one. The default has all keys.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Bounds {
    /// The first key.
    pub start: Bytes,
    /// The key after the last one.
    pub end: Option<Bytes>,
}

impl Bounds {
    /// Creates an interval.
    pub fn new(start: Bytes, end: Option<Bytes>) -> Bounds {
        Bounds { start, end }
    }

    /// Returns whether a key is before the end.
    #[inline]
    pub fn ends_after(&self, key: &[u8]) -> bool {
        self.end.as_deref().is_none_or(|end| key < end)
    }

    /// Returns whether it has a key.
    #[inline]
    pub fn contains(&self, key: &[u8]) -> bool {
        *self.start <= *key && self.ends_after(key)
    }

    /// Returns the keys that both have, if there are any.
    pub fn intersect(&self, other: &Bounds) -> Option<Bounds> {
        let start = (&self.start).max(&other.start).clone();
        let end = self.end.iter().chain(&other.end).min().cloned();
        let both = Bounds { start, end };
        both.ends_after(&both.start).then_some(both)
    }
}
