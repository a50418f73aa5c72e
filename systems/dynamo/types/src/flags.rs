//! What the writer of a version knew. The upper four bits of a stamp's tag store it.
//!
//! Tags of format 1 or 2 never have the highest bit, so their versions have no flags.

use crate::entry::Stamp;

/// The bit that marks a tag with flags.
const HAS_FLAGS: u64 = 1 << 63;

/// The bits that such a tag has for the number of its request.
const REQUEST_BITS: u64 = (1 << 60) - 1;

/// A fact about a version, with the number of its bit.
#[derive(Clone, Copy)]
pub(crate) enum Flag {
    /// Its write is acknowledged only after it has read and written a majority of the homes.
    Majority = 62,
    /// It stems from a write that took its field for absent.
    IfAbsent = 61,
    /// Its writer knew of no expiry before the time of its stamp.
    Unexpired = 60,
}

impl Stamp {
    /// Returns the stamp of a value that merges a counter with its reset. No request has written
    /// it, so its tag holds its rank among concurrent resolutions, and none of the flags.
    pub(crate) fn of_resolution(time: u64, rank: u64) -> Stamp {
        Stamp { time, tag: HAS_FLAGS | (rank & REQUEST_BITS) }
    }

    pub(crate) fn is_resolution(self) -> bool {
        self.tag & !REQUEST_BITS == HAS_FLAGS
    }

    /// Returns its tag without flags.
    pub(crate) fn request(self) -> u64 {
        if self.tag & HAS_FLAGS == 0 { self.tag } else { self.tag & REQUEST_BITS }
    }

    pub(crate) fn has(self, flag: Flag) -> bool {
        self.tag & HAS_FLAGS != 0 && self.tag & (1 << flag as u32) != 0
    }

    /// Adds a flag, unless a node of format 1 or 2 has chosen a tag that leaves no room.
    pub(crate) fn set(&mut self, flag: Flag) {
        if self.request() <= REQUEST_BITS {
            self.tag |= HAS_FLAGS | (1 << flag as u32);
        }
    }
}
