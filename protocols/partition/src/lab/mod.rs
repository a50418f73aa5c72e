//! Partitioning in the lab: keys on several nodes, and lookups on a ring.

use exhibit::{Entry, exhibit};

use crate::chord::Chord;
use crate::keys::PartitionedKeys;

/// The protocols of this family.
pub const PROTOCOLS: &[Entry] = &[exhibit::<PartitionedKeys>(), exhibit::<Chord>()];
