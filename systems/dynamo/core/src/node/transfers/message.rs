//! The messages about large keys.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::fmt::{self, Display};

use dynamo_types::{Part, Section, VersionVector};
use serde::{Deserialize, Serialize};

use crate::key::Key;
use crate::node::{Message, Page};
use crate::store::Update;

/// A message about a large key. A new variant goes at the end.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[allow(missing_docs)] // Each variant explains its fields.
pub enum Transfer {
    /// It stands for a repair.
    Outline(Outline),
    /// The answer to a pull. The page ends with these keys, and lacks their states.
    Page { pull: u64, page: Page, outlines: Vec<Outline> },
    /// Asks for a part.
    Fetch(Fetch),
    /// The answer.
    Part(Delivery),
    /// The receiver has ended the transfer with this number, and its key has this digest.
    End { number: u64, key: Key, digest: u64 },
    /// The changes of a key since its versions had the digest `before`.
    Sequel { before: u64, update: Update },
}

/// The state of a key without its versions.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Outline {
    pub(crate) key: Key,
    pub(crate) digest: u64,
    pub(crate) context: VersionVector,
}

/// The question for one part.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Fetch {
    /// The number of the transfer, and that of the part in it.
    pub(super) number: u64,
    pub(super) index: u64,
    pub(super) key: Key,
    /// The context of the receiver at the beginning.
    pub(super) seen: VersionVector,
    pub(super) section: Section,
}

/// One part, with the numbers of its question.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Delivery {
    pub(super) number: u64,
    pub(super) index: u64,
    /// The digest and the context of the clone from which it comes.
    pub(super) source: (u64, VersionVector),
    pub(super) part: Part,
}

impl Transfer {
    /// Returns the one key that it names.
    pub(in crate::node) fn key(&self) -> Option<&Key> {
        match self {
            Transfer::Outline(Outline { key, .. })
            | Transfer::Fetch(Fetch { key, .. })
            | Transfer::End { key, .. }
            | Transfer::Sequel { update: Update { key, .. }, .. } => Some(key),
            Transfer::Page { .. } | Transfer::Part(_) => None,
        }
    }

    /// Returns whether its receiver may learn of a write that no earlier message has shown it.
    #[cfg(feature = "lab")]
    pub(crate) fn has_news(&self) -> bool {
        match self {
            Transfer::Fetch(_) | Transfer::End { .. } => false,
            Transfer::Part(delivery) => delivery.index == 0,
            Transfer::Outline(_) | Transfer::Page { .. } | Transfer::Sequel { .. } => true,
        }
    }
}

impl From<Transfer> for Message {
    fn from(message: Transfer) -> Message {
        Message::Transfer(Box::new(message))
    }
}

impl Display for Transfer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Transfer::Outline(Outline { key, context, .. }) => write!(f, "Outline {key} {context}"),
            Transfer::Page { page, outlines, .. } => {
                write!(f, "Page of {}, and {} outlines", page.states.len(), outlines.len())
            }
            Transfer::Fetch(Fetch { key, index, .. }) => write!(f, "Fetch part {index} of {key}"),
            Transfer::Part(Delivery { index, source, .. }) => {
                write!(f, "Part {index} {}", source.1)
            }
            Transfer::End { key, .. } => write!(f, "End of the transfer of {key}"),
            Transfer::Sequel { update, .. } => write!(f, "Sequel {update}"),
        }
    }
}
