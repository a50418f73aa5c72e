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
    /// Its write is acknowledged only after it has read and written a majority of the primaries.
    Majority = 62,
    /// It stems from a write that took its field for absent.
    IfAbsent = 61,
    /// Its writer knew of no expiry before the time of its stamp.
    Unexpired = 60,
}

impl Stamp {
    /// The stamp of a counter's view. No request has written it.
    pub(crate) const VIEW: Stamp = Stamp { time: 0, tag: HAS_FLAGS | REQUEST_BITS };

    pub(crate) fn is_view(self) -> bool {
        self == Stamp::VIEW
    }

    /// Returns whether it is that of a resolution of format 4, whose tag holds its rank.
    pub(crate) fn is_resolution(self) -> bool {
        self.tag & !REQUEST_BITS == HAS_FLAGS && !self.is_view()
    }

    pub(crate) fn has_flags(self) -> bool {
        self.tag & HAS_FLAGS != 0
    }

    /// Returns its tag without flags.
    pub(crate) fn request(self) -> u64 {
        if self.tag & HAS_FLAGS == 0 { self.tag } else { self.tag & REQUEST_BITS }
    }

    pub(crate) fn has(self, flag: Flag) -> bool {
        self.tag & HAS_FLAGS != 0 && self.tag & (1 << flag as u32) != 0
    }

    /// Returns it without a flag.
    pub(crate) fn without(self, flag: Flag) -> Stamp {
        let stamp = Stamp { tag: self.tag & !(1 << flag as u32), ..self };
        match (self.has(flag), stamp.is_resolution()) {
            (false, _) => self,
            (true, false) => stamp,
            (true, true) => Stamp { tag: self.request(), ..self },
        }
    }

    /// Adds a flag, unless the tag is of format 1 or 2, and leaves no room.
    pub(crate) fn set(&mut self, flag: Flag) {
        if self.request() <= REQUEST_BITS {
            self.tag |= HAS_FLAGS | (1 << flag as u32);
        }
    }
}
