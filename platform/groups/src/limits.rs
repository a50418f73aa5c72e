//! The limits that only simulations change, to reach their ends.

/// The limits of the batches, transfers and frames of a node's groups.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Limits {
    /// The batches of a group's entries that may be in flight to one follower.
    pub batches_in_flight: u32,
    /// The states that a node sends to live peers at a time, and those that it receives.
    pub transfers: usize,
    /// The bytes of entries after which a flush ends its frame.
    pub frame_bytes: usize,
}

impl Default for Limits {
    fn default() -> Limits {
        // A frame of the log has at most 64 MiB.
        Limits { batches_in_flight: 4, transfers: 4, frame_bytes: 8 << 20 }
    }
}
