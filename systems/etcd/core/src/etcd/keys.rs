//! Ranges of keys.

use core::fmt::{self, Display};

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::text::Text;

/// A range of keys, which are ordered byte by byte.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Keys {
    /// Only this key.
    One(Bytes),
    /// This key and all later ones.
    From(Bytes),
    /// All keys from the first (inclusive) to the second (exclusive). The range is empty if the
    /// second key is not greater.
    Between(Bytes, Bytes),
}

impl Keys {
    /// Converts `key` and `range_end` of etcd's API. An empty end means only the key, an end of one
    /// zero byte means all keys from `key` on, and any other end is exclusive. The keys with a
    /// common prefix thus lie between the prefix and *the prefix plus one*, and all keys are those
    /// from `\0` on.
    pub fn new(key: Bytes, range_end: Bytes) -> Self {
        match &range_end[..] {
            [] => Self::One(key),
            [0] => Self::From(key),
            _ => Self::Between(key, range_end),
        }
    }

    /// Returns the range of all keys.
    pub fn all() -> Self {
        Self::From(Bytes::new())
    }

    /// Returns the start of the range, even if the range is empty.
    pub fn first(&self) -> &Bytes {
        match self {
            Self::One(key) | Self::From(key) | Self::Between(key, _) => key,
        }
    }

    /// Returns the exclusive end of the range, or `None` if it has none.
    pub fn end(&self) -> Option<Bytes> {
        match self {
            Self::One(key) => Some([key, &[0][..]].concat().into()),
            Self::From(_) => None,
            Self::Between(_, end) => Some(end.clone()),
        }
    }

    /// Returns whether the range contains `key`.
    pub fn contains(&self, key: &[u8]) -> bool {
        match self {
            Self::One(only) => only == key,
            Self::From(first) => first <= key,
            Self::Between(first, end) => first <= key && end > key,
        }
    }
}

impl Display for Keys {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::One(key) => write!(f, "{}", Text(key)),
            Self::From(key) => write!(f, "[{}..]", Text(key)),
            Self::Between(first, end) => write!(f, "[{}..{})", Text(first), Text(end)),
        }
    }
}
