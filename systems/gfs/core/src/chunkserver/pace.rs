//! The size and the timeout of the pieces of copies, which follow the speed of the link.
//!
//! A fetch that is repeated adds to the load of a link that is too slow already. So a timeout
//! shrinks the pieces and lengthens the next timeouts, also for later copies.

use crate::settings::{Settings, Ticks};

/// The smallest piece is a sixteenth of a whole one: a block of 64 KiB, so that holes stay whole.
const MAX_HALVINGS: u32 = 4;

/// The halvings after a timeout.
const HALVINGS_PER_TIMEOUT: u32 = 2;

/// The ratio of a timeout to the time that the last piece has taken.
const MARGIN: Ticks = 3;

/// The pace of all copies to one chunkserver. The default is that of a fast link.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Pace {
    halvings: u32,
    timeout: Ticks,
}

impl Pace {
    /// Returns the number of bytes to ask for.
    pub fn piece(self, settings: &Settings) -> usize {
        (settings.piece >> self.halvings).max(1)
    }

    /// Returns the time after which another source is asked.
    pub fn timeout(self, settings: &Settings) -> Ticks {
        self.timeout.min(settings.step).max(settings.suspicion)
    }

    pub fn note_timeout(&mut self, settings: &Settings) {
        self.halvings = (self.halvings + HALVINGS_PER_TIMEOUT).min(MAX_HALVINGS);
        self.timeout = 2 * self.timeout(settings);
    }

    /// Notes that so many bytes have arrived after so many ticks. Pieces grow or shrink until one
    /// takes a quarter to a half of the shortest timeout.
    pub fn note_piece(&mut self, length: usize, ticks: Ticks, settings: &Settings) {
        self.timeout = MARGIN * ticks;
        if 2 * ticks > settings.suspicion {
            self.halvings = (self.halvings + 1).min(MAX_HALVINGS);
        } else if 4 * ticks <= settings.suspicion && length >= self.piece(settings) {
            self.halvings = self.halvings.saturating_sub(1);
        }
    }
}
